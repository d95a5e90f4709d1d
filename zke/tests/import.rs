//! `import`, with files as `export` and as people write them.

use expect_test::expect;
use node_client::{CreateMode, op};

use crate::reading::with_nodes;
use crate::stage::Stage;

#[test]
fn an_export_is_imported_and_overwrites_only_with_approval() {
    let stage = with_nodes();
    stage.ok("zke create /app/brief --ttl 1h --acl world:anyone:r; zke -s data export /app > file; zke create /copy");
    stage.replay(expect![[r#"
        $ zke -s $ZKE_SOURCE/copy import file
        left out, as ephemeral or in /zookeeper: 1 node
        + /app
        + /app/brief
        + /app/conf
        + /app/conf/db.json
        + /app/conf/two words
        + /app/conf-old
        + /app/raw
        sequence numbers go up by 1 in 1 node, so that none is given twice
        created 7 nodes, changed 0
        $ zke diff /app --with $ZKE_SOURCE/copy
        - /app/leader
        [7]
        $ zke -s data export /copy/app/brief | sed 's/,"stat.*//'
        {"path":"/copy/app/brief","data":"","acl":["world:anyone:r"],"kind":"ttl","ttlMs":3600000
        $ zke set /app/raw x; zke import file
        /app/raw has version 1
        left out, as ephemeral or in /zookeeper: 1 node
        ~ /app/raw
        would create 0 nodes, change 1. Go on? [y/N]
        error: nothing was changed: there is no terminal to ask. Add --yes to agree
        [6]
        $ zke import file --dry-run -o json
        left out, as ephemeral or in /zookeeper: 1 node
        {"change":["/app/raw"],"create":[],"done":false}
        $ zke import -y - < file; zke import file
        left out, as ephemeral or in /zookeeper: 1 node
        ~ /app/raw
        created 0 nodes, changed 1
        left out, as ephemeral or in /zookeeper: 1 node
        created 0 nodes, changed 0
    "#]]);
}

#[test]
fn files_are_read_as_editors_and_shells_save_them() {
    let stage = Stage::new();
    let (a, b) = (
        r#"{"path": "/p/a/b", "data": "grün"}"#,
        r#"{"path": "/p/a"}"#,
    );
    let windows = format!("\u{feff}{a}\r\n\r\n\u{feff}{b}");
    for file in [
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        windows.into_bytes(),
        format!("```json\n# mine\n{a}\n  // {a}\n```").into_bytes(),
        format!("[{a}, {b}]").replace(' ', "\n\t").into_bytes(),
    ] {
        stage.write("file", file);
        stage.ok("zke import file");
        assert_eq!(stage.ok("zke get /p/a/b"), "grün");
        stage.ok("zke rm -ry /p");
    }
}

#[test]
fn a_bad_file_changes_nothing() {
    let stage = Stage::new();
    stage.replay(expect![[r#"
        $ printf '{"path":"/a"}\n{"path":"/b","data":"gr\xfcn"}' | zke import -
        error: cannot import -: line 2 is not text in UTF-8. Unpack the file, or save it as UTF-8
        [1]
        $ printf '{"path":"/a"}\n{"path":"/b","da' | zke import -
        error: cannot import -: it is not JSON as `export` writes it: EOF while parsing a string at line 2 column 16
        [1]
        $ zke import - <<< '{"path":"/a","\u001b[2J":"x"}'
        error: cannot import -: it is not JSON as `export` writes it: unknown field `\x1b[2J`, expected one of `path`, `data`, `base64`, `acl`, `kind`, `ttlMs`, `stat` at line 1 column 24
        [1]
        $ zke import - <<< '{"path":"/a"} {"path":"/a"}'
        error: cannot import -: it has /a twice. Keep one
        [1]
        $ zke import - <<< '{"path":"a"}'
        error: cannot import -: node "a": a path begins with /, does not end with one, and has no control characters
        [1]
        $ zke import - <<< '{"path":"/a","acl":["digest:alice:x:r"]}'
        error: cannot import -: node "/a": the server has masked this digest, so nobody could log in. Read it with the right `a`
        [1]
        $ zke import /dev/null
        error: cannot import /dev/null: it has no nodes
        [1]
        $ zke ls
        zookeeper
    "#]]);
}

#[test]
fn a_copy_gives_no_sequence_number_twice() {
    let stage = Stage::new();
    stage.ok("zke create -p /app/queue; zke create /copy");
    let item = || op::create("/app/queue/", "", CreateMode::PersistentSequential);
    assert!(stage.multi((0..1500).map(|_| item())));
    assert!(stage.multi((0..1499).map(|it| op::delete(&format!("/app/queue/{it:010}"), None))));
    stage.replay(expect![[r#"
        $ zke export /app > file; zke -s $ZKE_SOURCE/copy import file
        + /app
        + /app/queue
        + /app/queue/0000001499
        sequence numbers go up by 1499 in 1 node, so that none is given twice
        created 3 nodes, changed 0
        $ zke -s $ZKE_SOURCE/copy import file; zke create --sequential /copy/app/queue/
        created 0 nodes, changed 0
        /copy/app/queue/0000001500
        $ zke cp /app/queue /second; zke create --sequential /second/; zke ls /second
        + /second
        + /second/0000001499
        sequence numbers go up by 1499 in 1 node, so that none is given twice
        created 2 nodes, changed 0
        /second/0000001500
        0000001499
        0000001500
        $ zke import - <<< '{"path":"/closed","acl":["world:anyone:r"],"stat":{"cversion":2}}'
        + /closed
        sequence numbers go up by 1 in 1 node, so that none is given twice
        error: the nodes are written, but sequence numbers may be given again (--no-sequence accepts that): /closed: this client has no permission (NOAUTH). Log in with --digest, --sasl, --cert or --super, and check the password
        [4]
        $ zke import - <<< '{"path":"/busy","stat":{"cversion":2000000000}}'
        + /busy
        sequence numbers go up by 1000000000 in 1 node, so that none is given twice
        warning: each number takes two writes. `restore --from` is quicker, and --no-sequence leaves this out
        would create 1 node, change 0. Go on? [y/N]
        error: nothing was changed: there is no terminal to ask. Add --yes to agree
        [6]
        $ zke import - --no-sequence <<< '{"path":"/busy","stat":{"cversion":2000000000}}'
        + /busy
        created 1 node, changed 0
    "#]]);
}

#[test]
fn a_subtree_is_copied_with_its_acls_or_not_at_all() {
    let stage = with_nodes();
    stage.ok("zke --digest bob acl -y /app/raw auth::a world:anyone:r; zke rm -ry /app/conf");
    stage.replay(expect![[r#"
        $ zke cp /app /new
        error: nothing was copied: node "/new/raw": the server has masked this digest, so nobody could log in. Read it with the right `a`
        [1]
        $ zke --digest bob cp -r /app/raw /new; zke --super acl /new; zke get /new | od -An -tx1
        + /new
        created 1 node, changed 0
        digest:bob:fyVmFCwVbTJYrznoSu1koqYEYF0=:a
        world:anyone:r
         ff 00 1b 5b 32 4a
        $ zke --super cp --at 0x2 /app/conf /old/conf; zke get /old/conf/db.json
        + /old
        + /old/conf
        + /old/conf/db.json
        + /old/conf/two words
        created 4 nodes, changed 0
        {"pool": 5}
        $ zke cp /typo /other
        error: nothing was copied: /typo does not exist
        [3]
        $ zke export /new > file
        error: the server has masked digests in 1 ACL. Log in with the right `a`, or import with --no-acl
        [4]
    "#]]);
}

#[test]
fn an_odd_node_is_named() {
    let stage = Stage::new();
    let large = "x".repeat(1_100_000);
    stage.write(
        "file",
        format!(r#"{{"path":"/a"}} {{"path":"/large","data":"{large}"}}"#),
    );
    let (code, said) = stage.run("zke import file");
    assert!(
        code == 1 && said.contains("bytes to /large") && said.contains("jute.maxbuffer"),
        "{said}"
    );
    stage.replay(expect![[r#"
        $ zke import - <<< '{"path":"/slip","acl":["digest:bob:plain:r"]}'; zke --super acl /slip
        warning: no login matches a digest that has a password in place of its hash. It is copied to 1 node, first /slip; `acl` changes it
        + /slip
        created 1 node, changed 0
        digest:bob:plain:r
    "#]]);
}

#[test]
fn a_copy_that_would_not_last_is_refused() {
    let stage = Stage::new();
    stage.ok("zke create -p /app/a x; zke create /box --container; zke create /brief; zke create /brief/a x --ttl 1h");
    stage.write("file", r#"{"path": "/box", "data": "x"}"#);
    stage.replay(expect![[r#"
        $ zke cp /app /box -y
        error: nothing was changed: the servers would delete the copy in 1 node, first /box, which is a container or has a TTL. Remove it first
        [5]
        $ zke cp /app /brief -y
        error: nothing was changed: the servers would delete the copy in 1 node, first /brief/a, which is a container or has a TTL. Remove it first
        [5]
        $ zke import file -y
        error: nothing was changed: the servers would delete the copy in 1 node, first /box, which is a container or has a TTL. Remove it first
        [5]
        $ zke cp /app /zookeeper/app
        error: nothing was written: ephemeral nodes and those in /zookeeper cannot be copied. Choose other nodes, or another place
        [1]
        $ zke tree /box
        /box
        $ zke cp /app /box/app
        + /box/app
        + /box/app/a
        created 2 nodes, changed 0
        $ zke export /brief | sed 's/"x"/"y"/' | zke import - -y
        ~ /brief/a
        created 0 nodes, changed 1
    "#]]);
}

#[test]
fn export_import_and_cp_say_when_they_drop_a_grant() {
    let stage = Stage::new();
    stage.ok(
        "zke create -p /ann/a; zke create /free; zke --super create -p /zookeeper/grants/ann /ann",
    );
    for (command, drops) in [
        ("export / > all.json", true),
        ("import all.json", true),
        ("export /ann/a", true),
        ("export /free", false),
        ("cp -r /ann /copy", true),
        ("cp -r /ann/a /ann/b", false),
    ] {
        let (code, said) = stage.run(&format!("zke --super {command}"));
        assert_eq!(
            (code, said.contains("drops 1 grant, first that of /ann")),
            (0, drops),
            "{command}: {said}"
        );
    }
}
