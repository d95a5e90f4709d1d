//! The commands that change nodes, and `watch`.

use expect_test::expect;

use crate::reading::with_nodes;
use crate::running::Running;
use crate::stage::Stage;

#[test]
fn nodes_are_created_and_set() {
    let stage = Stage::new();
    stage.replay(expect![[r#"
        $ zke create /a/b/c
        error: /a/b does not exist. Add -p to create it, too
        [3]
        $ zke create -p /a/b/c -1
        /a/b/c
        $ zke create /a
        error: /a: the node exists already (NODEEXISTS)
        [5]
        $ zke create /a/ --sequential; zke create /a/box --container; zke create /a/brief --ttl 1h
        /a/0000000001
        /a/box
        /a/brief
        $ zke create /a/e --ephemeral
        error: an ephemeral node would end with this command: create it in `shell`
        [2]
        $ zke -s data tree /a
        /a
        ├── 0000000001
        ├── b
        │   └── c
        ├── box (container)
        └── brief (ttl)
        $ printf 'x\0' | zke set /a -f - --if-version 0; zke get /a | od -An -tx1
        /a has version 1
         78 00
        $ zke set /a y --if-version 0
        error: /a: the version does not match (BADVERSION)
        [5]
        $ zke set /a
        error: give the data, or -f FILE, or -f - for stdin
        [2]
    "#]]);
    assert!(
        stage
            .run("head -c 2000000 /dev/zero | zke set /a -f -")
            .1
            .contains("jute.maxbuffer")
    );
}

#[test]
fn nothing_is_destroyed_without_approval() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ zke rm /app/raw <<< y
        Delete /app/raw? [y/N]
        error: nothing was changed: there is no terminal to ask. Add --yes to agree
        [6]
        $ zke acl /app world:anyone:r
        ~ /app
        Replace the ACL of 1 node with world:anyone:r? [y/N]
        error: nothing was changed: there is no terminal to ask. Add --yes to agree
        [6]
        $ zke acl -y /app digest:alice:password:r
        error: invalid value 'digest:alice:password:r' for '[SCHEME:ID:RIGHTS]...': a digest is USER:HASH, not a password. Log in with --digest, and write auth::r

        For more information, try '--help'.
        [2]
        $ zke rm -y /app
        error: /app has children. Add -r to delete them, too
        [5]
        $ zke rm -ry /
        error: / cannot be deleted. Name a node of your own
        [2]
        $ zke rm -y /app/raw --if-version 3
        error: /app/raw: the version does not match (BADVERSION)
        [5]
        $ zke acl -ry /app/conf world:anyone:rd ip:10.0.0.0/8:a; zke acl /app/conf/db.json
        ~ /app/conf
        ~ /app/conf/db.json
        ~ /app/conf/two words
        set the ACL of 3 nodes
        world:anyone:dr
        ip:10.0.0.0/8:a
        $ zke rm -ry /app; zke ls
        - /app
        - /app/conf
        - /app/conf/db.json
        - /app/conf/two words
        - /app/conf-old
        - /app/leader
        - /app/raw
        warning: this includes 1 ephemeral node of running clients, such as locks
        deleted 7 nodes
        zookeeper
    "#]]);
}

#[test]
fn an_edit_is_saved_unless_the_node_has_changed() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ EDITOR='echo 6 >' zke edit /app/conf/db.json; zke get /app/conf/db.json | wc -c
        /app/conf/db.json has version 1
        1
        $ EDITOR=true zke edit /app/conf
        nothing was changed
        $ EDITOR=false zke edit /app/conf
        error: nothing was changed: the editor "false" has failed (exit status: 1). Set EDITOR to choose another
        [1]
        $ EDITOR=true zke edit /app/raw
        error: /app/raw is not text, and an editor may damage it. Use `get` and `set -f`
        [1]
    "#]]);
    for meanwhile in ["zke rm -y /app/conf-old; zke create", "zke set"] {
        let (code, said) = stage.run(&format!(
            "EDITOR='{meanwhile} /app/conf-old theirs; echo mine >' zke edit /app/conf-old"
        ));
        assert!(code == 5 && said.contains("your text is kept in"), "{said}");
        assert_eq!(
            stage.ok("cat zke-*; rm zke-*; zke get /app/conf-old"),
            "mine\ntheirs"
        );
    }
}

#[test]
fn a_watch_prints_each_change_at_once() {
    let stage = Stage::new();
    let mut watch = Running::start(&stage, "zke watch -r /a -c 3");
    watch.until("watching /a");
    stage.ok("zke create -p /a/b");
    watch.until("created   /a/b\n");
    stage.ok("zke set /a/b x");
    watch.until("set       /a/b\n");
    assert_eq!(watch.exit_code(), 0);
}

#[test]
fn a_script_stops_at_its_first_error() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ printf 'cd app/conf\r\n\n# note\nget "two words"\ncd ..\npwd\ncd typo\nrm -y raw\n' | zke shell
        grün
        /app
        error: stopped at line 7: /app/typo does not exist
        [3]
        $ printf 'du raw -o json\ndu raw\nexit\nls\n' | zke -s $ZKE_SOURCE/app shell
        {"bytes":6,"nodes":1,"path":"/raw"}
              DATA     NODES  PATH
               6 B         1  /raw
        $ zke shell <<< 'gett /app'
        error: unrecognized subcommand 'gett'

          tip: some similar subcommands exist: 'set', 'get'

        Usage: [OPTIONS] <COMMAND>

        For more information, try '--help'.
        error: stopped at line 1
        [2]
    "#]]);
}

#[test]
fn a_parent_whose_children_fit_into_no_reply_is_deleted() {
    let mut stage = Stage::without_server();
    stage.start("clientMemoryLimitInMb=4\n");
    stage.ok("zke create -p /jobs/wide/deep/leaf; zke create /other");
    let create = |n| {
        node_client::op::create(
            &format!("/jobs/wide/{n:020000}"),
            "",
            node_client::CreateMode::Persistent,
        )
    };
    (0..10).for_each(|part| assert!(stage.multi((30 * part..30 * part + 30).map(create))));
    assert_eq!(stage.run("zke ls /jobs/wide").0, 1);
    assert_eq!(stage.run("zke rm -r /jobs").0, 6);
    assert!(
        stage
            .ok("zke rm -r --yes /jobs")
            .ends_with("deleted 304 nodes\n")
    );
    assert_eq!(stage.ok("zke ls /"), "other\nzookeeper\n");
}
