//! The commands that read, on each source.

use expect_test::expect;
use node_client::{CreateMode, op};

use crate::stage::{Stage, free_port};

/// The nodes are created by the transaction 0x2.
pub(crate) fn with_nodes() -> Stage {
    let stage = Stage::new();
    let nodes: [(_, &[u8]); 6] = [
        ("/app", b""),
        ("/app/conf", b"a\nb\nc\n"),
        ("/app/conf/db.json", b"{\"pool\": 5}"),
        ("/app/conf/two words", "grün".as_bytes()),
        ("/app/conf-old", &[b'x'; 2000]),
        ("/app/raw", b"\xff\x00\x1b[2J"),
    ];
    let writes = nodes.map(|(path, data)| op::create(path, data, CreateMode::Persistent));
    assert!(stage.multi(writes.into_iter().chain([op::create(
        "/app/leader",
        "me",
        CreateMode::Ephemeral
    )])));
    stage
}

#[test]
fn one_node_is_shown() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ zke ls
        app
        zookeeper
        $ zke ls -l /app/
        KIND              SIZE  CHILDREN   VERSION  CHANGED              NAME
        persistent         6 B         2         0  YYYY-MM-DD hh:mm:ss  conf
        persistent     2.0 KiB         0         0  YYYY-MM-DD hh:mm:ss  conf-old
        ephemeral          2 B         0         0  YYYY-MM-DD hh:mm:ss  leader
        persistent         6 B         0         0  YYYY-MM-DD hh:mm:ss  raw
        $ zke stat /app/leader
        kind            ephemeral
        czxid           0x2
        mzxid           0x2
        pzxid           0x2
        ctime           YYYY-MM-DD hh:mm:ss
        mtime           YYYY-MM-DD hh:mm:ss
        version         0
        cversion        0
        aversion        0
        ephemeralOwner  SESSION
        dataLength      2
        numChildren     0
        $ zke get /app/raw | od -An -tx1
         ff 00 1b 5b 32 4a
        $ zke get /app/raw -o json | sed -E 's/[0-9]{13}/0/g'
        {"path":"/app/raw","base64":"/wAbWzJK","kind":"persistent","stat":{"czxid":"0x2","mzxid":"0x2","pzxid":"0x2","ctime":0,"mtime":0,"version":0,"cversion":0,"aversion":0,"ephemeralOwner":"0x0","dataLength":6,"numChildren":0}}
        $ zke get /nothing
        error: /nothing does not exist
        [3]
        $ zke get ''
        error: the path is empty
        [2]
        $ zke get $'/\e[2J'
        error: "/\u{1b}[2J" has a character that ZooKeeper forbids in paths
        [2]
    "#]]);
}

#[test]
fn a_subtree_is_shown() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ zke tree /app
        /app
        ├── conf
        │   ├── db.json
        │   └── two words
        ├── conf-old
        ├── leader (ephemeral)
        └── raw
        $ zke tree -d 1
        /
        ├── app (+4)
        └── zookeeper (+2)
        $ zke du /app
              DATA     NODES  PATH
               2 B         1  /app/leader
               6 B         1  /app/raw
              22 B         3  /app/conf
           2.0 KiB         1  /app/conf-old
           2.0 KiB         7  /app
        $ zke du /app -d 0 -o json
        {"bytes":2030,"nodes":7,"path":"/app"}
        $ zke find --name '*.json'
        /app/conf/db.json
        $ zke find --larger 1k
        /app/conf-old
        $ zke find --contains ün
        /app/conf/two words
        $ zke find --ephemeral --newer 1h
        /app/leader
        $ zke find /app --older '10m ago'
        $ zke export /app/conf | sed 's/,"stat.*//'
        {"path":"/app/conf","data":"a\nb\nc\n","acl":["world:anyone:cdrwa"],"kind":"persistent"
        {"path":"/app/conf/db.json","data":"{\"pool\": 5}","acl":["world:anyone:cdrwa"],"kind":"persistent"
        {"path":"/app/conf/two words","data":"grün","acl":["world:anyone:cdrwa"],"kind":"persistent"
        $ zke du /nothing
        error: /nothing does not exist
        [3]
    "#]]);
}

#[test]
fn every_source_gives_the_same_output_for_the_same_point() {
    let stage = with_nodes();
    stage.write(
        "script",
        "cd app\nls -l\nget conf\nstat leader\ntree\nfind\ndu\nexport\nacl raw\n",
    );
    let read = |flags: &str| stage.ok(&format!("zke {flags} shell < script"));
    let old = read("");
    stage.ok("zke --super backup --to backup");
    let time = jiff::Timestamp::now();
    let change = stage.json("zke set /app/conf new -o json")["stat"]["mzxid"].clone();
    stage.ok("zke rm -y /app/conf-old; zke --super backup --to backup");
    let new = read("");
    assert_ne!(old, new);
    for source in ["--super", "-s data", "-s backup"] {
        assert_eq!(read(source), new);
        assert_eq!(read(&format!("{source} --at now")), new);
        assert_eq!(read(&format!("{source} --before {change}")), old);
        assert_eq!(
            read(&format!("{source} --at {time}"))
                .split_once('\n')
                .unwrap()
                .1,
            old
        );
        assert!(
            stage
                .ok(&format!("zke {source} history /app"))
                .contains("deleted /app/conf-old")
        );
        assert_eq!(
            stage.run(&format!("zke {source} diff --before {change}")),
            (7, "~ /app/conf (data)\n- /app/conf-old\n".into())
        );
    }
}

#[test]
fn a_source_says_what_it_cannot_do() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ ZKE_SOURCE= zke ls
        error: name a source: -s HOST:PORT, -s DIRECTORY, -s BACKUP or -e ENSEMBLE
        [2]
        $ zke -n prod ls
        error: the flags for Kubernetes do not apply to ZKE_SOURCE. Name the ensemble with -e
        [2]
        $ zke -s dta ls
        error: there is no folder dta. A server needs its port, like dta:2181
        [2]
        $ zke -s ./dta ls
        error: cannot open ./dta: No such file or directory (os error 2)
        [1]
        $ zke -s zoo.cfg ls
        error: cannot use "zoo.cfg": it is no snapshot. Name a snapshot, or the folder of a server or a backup
        [2]
        $ mkdir empty; zke -s empty ls
        error: there is no backup in empty
        [3]
        $ zke -s data --at 0x99 ls
        error: data does not have the tree at 0x99: it ends with 0x2. Choose another point or source
        [3]
        $ zke -s data set /app x
        error: this command needs running servers; a data directory or backup is only read. Give -s HOST:PORT or -e ENSEMBLE
        [2]
        $ zke --at 0x2 set /app x
        error: this command does not work in the past: leave out --at and --before
        [2]
        $ zke --at 0x2 ls --before 0x2
        error: give either --at or --before
        [2]
        $ zke --at 0x2 ls
        error: cannot read from the ensemble: only the superuser may read snapshots and the log. Log in as the superuser (--super), and check the password
        [4]
        $ zke --at 1400 ls
        error: invalid value '1400' for '--at <POINT>': a zxid is written in hex, like 0x500001a2c

        For more information, try '--help'.
        [2]
        $ zke -s $ZKE_SOURCE/app/conf --super --at 0x2 find
        /
        /db.json
        /two words
        $ zke -s $ZKE_SOURCE/app --super backup --to backup
        error: this takes the whole tree: leave out the chroot
        [2]
    "#]]);
}

#[test]
fn times_are_read_in_the_local_zone() {
    let stage = with_nodes();
    let now = jiff::Timestamp::now();
    let meant = |text: &str| {
        stage
            .run(&format!(
                "TZ=CET-1CEST,M3.5.0,M10.5.0/3 zke -s data --at '{text}' ls"
            ))
            .1
    };
    assert!(meant("2020-01-31 14:00").contains("2020-01-31T13:00:00Z"));
    assert!(meant("2020-01-31T14:00-05:00").contains("2020-01-31T19:00:00Z"));
    assert!(meant("2020-10-25 02:30").contains("the clocks were changed"));
    assert!(meant("14:00+02:00").contains("write a zxid or time"));
    for text in [
        "2020-01-31 13:00:00 UTC",
        "2020-01-31T13:00 UTC",
        "2020-01-31 14:00 +0100",
        "1580475600",
        "1580475600.000",
        "1580475600000",
    ] {
        assert!(meant(text).contains("2020-01-31T13:00:00Z"), "{text}");
    }
    for text in [
        "2020-01-31 14:00 EST",
        "Fri, 31 Jan 2020 14:00:00 +0100",
        "Fri Jan 31 13:00:00 UTC 2020",
    ] {
        assert!(meant(text).contains("write a zxid or time"), "{text}");
    }
    assert!(meant("4294967298").contains("written in hex"));
    for hours in [1, 23] {
        let then = now - jiff::SignedDuration::from_hours(hours);
        let said = stage
            .run(&format!("zke -s data --at {} ls", then.strftime("%-H:%M")))
            .1;
        assert!(
            said.contains(&then.strftime("%FT%H:%M:00Z").to_string()),
            "{said}"
        );
    }
}

#[test]
fn differences_are_shown() {
    let stage = with_nodes();
    stage.ok(r"zke set /app/conf $'a\nB\e\nc\n'; zke create /app/conf/new x; zke -y acl /app/raw world:anyone:r");
    stage.replay(expect![[r#"
        $ zke --super diff --at 0x2 -p
        ~ /app/conf (data)
            - b
            + B\x1b
        + /app/conf/new
            + x
        ~ /app/raw (ACL)
            - world:anyone:cdrwa
            + world:anyone:r
        [7]
        $ zke --super diff --at 0x2 --until 0x4
        ~ /app/conf (data)
        [7]
        $ zke diff --with data
        $ zke diff
        error: both sides are the same: give --at, --before or --with
        [2]
    "#]]);
}

#[test]
fn a_walk_says_what_acls_hide() {
    let stage = with_nodes();
    stage.ok("zke --digest alice -y acl /app/conf auth::cdrwa");
    stage.replay(expect![[r#"
        $ zke tree /app
        warning: no permission to read /app/conf
        /app
        ├── conf (hidden)
        ├── conf-old
        ├── leader (ephemeral)
        └── raw
        error: ACLs hide 1 node and all below. Log in with --digest, --sasl, --cert or --super, and check the password
        [4]
        $ zke diff --with data
        warning: no permission to read /app/conf
        error: ACLs hide 1 node and all below. Log in with --digest, --sasl, --cert or --super, and check the password
        [4]
        $ zke rm -ry /app
        warning: no permission to read /app/conf
        error: nothing was changed: ACLs hide 1 node and all below. Log in with --digest, --sasl, --cert or --super, and check the password
        [4]
        $ zke get /app/conf
        error: the ACL of /app/conf forbids reading it. Log in with --digest, --sasl, --cert or --super, and check the password
        [4]
        $ zke watch /app/conf
        error: the ACL of /app/conf forbids reading it. Log in with --digest, --sasl, --cert or --super, and check the password
        [4]
        $ zke --digest alice ls /app/conf
        db.json
        two words
    "#]]);
}

#[test]
fn a_walk_keeps_its_order_across_batches_and_ends_quietly_at_a_closed_pipe() {
    let (stage, mut paths) = (Stage::new(), vec!["/t".to_owned()]);
    for top in 0..1200 {
        paths.push(format!("/t/{top:04}"));
        for below in 0..if top == 7 { 1100 } else { top % 3 } {
            paths.extend(["", "/leaf"].map(|leaf| format!("/t/{top:04}/{below:04}{leaf}")));
        }
    }
    for part in paths.chunks(500) {
        assert!(
            stage.multi(
                part.iter()
                    .map(|path| op::create(path, "x", CreateMode::Persistent))
            )
        );
    }
    for source in ["", "-s data"] {
        assert_eq!(
            Vec::from_iter(stage.ok(&format!("zke {source} find /t")).lines()),
            paths
        );
    }
    assert_eq!(stage.run("zke export | head -c 1"), (141, "{".into()));
    assert_eq!(stage.json("zke rm -ry /t -o json")["deleted"], paths.len());
    assert_eq!(stage.ok("zke ls"), "zookeeper\n");
}

#[test]
fn the_queue_of_a_lock_is_sorted_by_number() {
    let stage = with_nodes();
    let names = ["z__rlock__", "y__rlock__", "x__lock__"];
    assert!(stage.multi(names.map(|name| op::create(
        &format!("/app/raw/{name}"),
        "host",
        CreateMode::EphemeralSequential
    ))));
    stage.replay(expect![[r#"
        $ zke lock /app/raw | tr -s ' '
        STATE ASKED SESSION ADDRESS NODE DATA
        holds YYYY-MM-DD hh:mm:ss SESSION ADDRESS z__rlock__0000000000 host
        holds YYYY-MM-DD hh:mm:ss SESSION ADDRESS y__rlock__0000000001 host
        waits YYYY-MM-DD hh:mm:ss SESSION ADDRESS x__lock__0000000002 host
        $ zke -s data lock /app/leader | tr -s ' '
        STATE ASKED SESSION ADDRESS NODE DATA
        holds YYYY-MM-DD hh:mm:ss SESSION - leader me
        $ zke lock /app/conf
        nobody holds /app/conf: it has no ephemeral nodes
    "#]]);
}

#[test]
fn the_holders_of_a_semaphore_are_shown() {
    let stage = with_nodes();
    stage.ok("zke create -p /mutex/leases; zke create /mutex/locks; zke create /sem");
    let create = |path| assert!(stage.multi([op::create(path, "", CreateMode::Ephemeral)]));
    create("/sem/0a1b2c3d4e5f60718293a4b5c6d7e8fa");
    create("/sem/fa1b2c3d4e5f60718293a40000000001");
    create("/mutex/leases/_c_a-lease-0000000000");
    create("/mutex/locks/_c_b-lock-0000000001");
    create("/mutex/leases/_c_b-lease-0000000001");
    create("/mutex/locks/_c_c-lock-0000000002");
    stage.replay(expect![[r#"
        $ zke lock /sem | awk 'NR > 1 {print $1, $6}'
        holds 0a1b2c3d4e5f60718293a4b5c6d7e8fa
        holds fa1b2c3d4e5f60718293a40000000001
        $ zke lock /mutex | awk 'NR > 1 {print $1, $6}'
        holds _c_a-lease-0000000000
        waits _c_b-lease-0000000001
        waits _c_c-lock-0000000002
        $ zke lock /app
        error: /app has an unknown layout, with ephemeral nodes like /app/leader. `find --ephemeral` lists them
        [1]
    "#]]);
}

#[test]
fn one_snapshot_is_a_source_under_any_name() {
    let stage = with_nodes();
    stage
        .ok("zke --super backup --to b; cp b/*/version-2/snapshot.* packed; zcat < packed > plain");
    let tree = stage.ok("zke -s b export");
    for file in ["packed", "plain"] {
        assert_eq!(stage.ok(&format!("zke -s {file} export")), tree);
    }
    stage.replay(expect![[r#"
        $ zke -s plain check
        plain: intact
          read    1 snapshot, 0 transactions
          from    -  0x3
          until   -  0x3
        $ zke rm -y /app/raw; zke --super restore /app/raw --from plain -y | tail -1
        deleted 1 node
        + /app/raw
        about to create 1 node, change 0, delete 0
        to undo it: restore /app/raw --at 0x8 --prune
        restored /app/raw to 0x3: created 1 node, changed 0, deleted 0
        $ zke -s plain history
        error: plain has no log. If the server has a dataLogDir, add --log-dir
        [3]
        $ head -c 99 plain > cut; zke -s cut check | sed -n 1p
        error: the source is damaged or incomplete
        cut: DAMAGED
        [7]
    "#]]);
}

#[test]
fn a_linearizable_read_takes_only_the_present_of_running_servers() {
    with_nodes().replay(expect![[r#"
        $ zke get --linearizable /app/conf/db.json
        {"pool": 5}
        $ zke -s "$ZKE_SOURCE/app" get --linearizable /conf/db.json
        {"pool": 5}
        $ zke -s data get --linearizable /app/conf/db.json
        error: this command needs running servers; a data directory or backup is only read. Give -s HOST:PORT or -e ENSEMBLE
        [2]
        $ zke get --linearizable --at 0x3 /app
        error: this command does not work in the past: leave out --at and --before
        [2]
    "#]]);
}

#[test]
fn a_server_without_a_quorum_is_read_with_a_warning() {
    let mut stage = with_nodes();
    stage.stop();
    stage.write("data/myid", "1");
    let server = |id| format!("server.{id}=127.0.0.1:{}:{}\n", free_port(), free_port());
    stage.start(&format!(
        "{}{}{}initLimit=5\nsyncLimit=5\ntickTime=100\nreadonlymode.enabled=true",
        server(1),
        server(2),
        server(3)
    ));
    stage.replay(expect![[r#"
        $ zke --connect-timeout 1s get /app/conf/db.json
        warning: the server has no quorum and is read-only, so its data may be old
        {"pool": 5}
        $ zke --connect-timeout 1s get --linearizable /app/conf/db.json
        error: /: the server answered NOTREADONLY(-119). It has no quorum, and only serves reads of the present. Start the other servers
        [1]
        $ zke --connect-timeout 1s set /app x
        error: /: the server answered NOTREADONLY(-119). It has no quorum, and only serves reads of the present. Start the other servers
        [1]
    "#]]);
}
