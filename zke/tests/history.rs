//! Finds a mistake with `history`, and undoes it with `restore`.

use expect_test::expect;
use node_client::{CreateMode, op};

use crate::reading::with_nodes;
use crate::stage::Stage;

#[test]
fn multis_and_the_ends_of_sessions_are_unfolded() {
    for settings in ["", "closeSessionTxn.enabled=false"] {
        let mut stage = Stage::without_server();
        stage.start(settings);
        let create = |path| op::create(path, "", CreateMode::Persistent);
        assert!(stage.multi([
            create("/a"),
            create("/ab"),
            create("/a/b"),
            op::set("/a", "1", None),
            op::set("/a", "2", None)
        ]));
        assert!(!stage.multi([create("/a/never"), create("/a")]));
        stage.ok(r"printf 'create /a/gone --ephemeral\nrm -y /a/gone\ncreate /a/lock --ephemeral' | zke shell");
        stage.replay(expect![[r#"
            $ zke -s data history /a --since 1h
            YYYY-MM-DD hh:mm:ss  0x2                       session SESSION  created 2 nodes in /a
            YYYY-MM-DD hh:mm:ss  0x2                       session SESSION  set /a 2 times
            YYYY-MM-DD hh:mm:ss  0x5                       session SESSION  created /a/gone
            YYYY-MM-DD hh:mm:ss  0x6                       session SESSION  deleted /a/gone
            YYYY-MM-DD hh:mm:ss  0x7                       session SESSION  created /a/lock
            YYYY-MM-DD hh:mm:ss  0x8                       session SESSION  ended, and with it /a/lock
            8 changes in the log from YYYY-MM-DD hh:mm:ss (0x1) on
            $ zke -s $ZKE_SOURCE/a --super history --each --at 0x2
            YYYY-MM-DD hh:mm:ss  0x2                       session SESSION  created /  (ADDRESS)
            YYYY-MM-DD hh:mm:ss  0x2                       session SESSION  created /b  (ADDRESS)
            YYYY-MM-DD hh:mm:ss  0x2                       session SESSION  set /  (ADDRESS)
            YYYY-MM-DD hh:mm:ss  0x2                       session SESSION  set /  (ADDRESS)
            4 changes in the log from YYYY-MM-DD hh:mm:ss (0x1) on
        "#]]);
    }
}

#[test]
fn a_deleted_subtree_comes_back() {
    let stage = with_nodes();
    stage.ok("zke rm -ry /app/conf; zke create -p /app/conf/newer");
    stage.replay(expect![[r#"
        $ zke --super history /app/conf --since 0x2
        YYYY-MM-DD hh:mm:ss  0x4..0x6                  session SESSION  deleted 3 nodes in /app/conf  (ADDRESS)
        YYYY-MM-DD hh:mm:ss  0x9..0xa                  session SESSION  created 2 nodes in /app/conf  (ADDRESS)
        5 changes in the log from YYYY-MM-DD hh:mm:ss (0x3) on
        $ zke --super restore /app/conf
        error: say what to go back to: --before ZXID, --at POINT or --from SOURCE. `history` shows the zxids
        [2]
        $ zke --super restore /app --before 0x4 --prune --dry-run
        + /app/conf/db.json
        + /app/conf/two words
        ~ /app/conf
        - /app/conf/newer
        would create 2 nodes, change 1, delete 1
        $ zke --super restore /app/conf --before 0x4
        + /app/conf/db.json
        + /app/conf/two words
        ~ /app/conf
        would create 2 nodes, change 1, delete 0
        Go on? [y/N]
        error: nothing was changed: there is no terminal to ask. Add --yes to agree
        [6]
        $ zke --super restore /app/conf --before 0x4 -y
        + /app/conf/db.json
        + /app/conf/two words
        ~ /app/conf
        about to create 2 nodes, change 1, delete 0
        to undo it: restore /app/conf --at 0x14 --prune
        restored /app/conf to 0x3: created 2 nodes, changed 1, deleted 0
        $ zke --super diff --before 0x4
        + /app/conf/newer
        [7]
        $ zke --super restore /app/conf --before 0x4
        nothing to restore in /app/conf; --prune would delete any newer nodes
        $ zke --super restore /typo --before 0x4
        error: /typo did not exist at that point. Choose another point or path
        [3]
    "#]]);
}

#[test]
fn a_restore_from_a_backup_gives_no_number_again_and_can_be_undone() {
    let stage = with_nodes();
    stage.ok("zke --super backup --to backup; zke create --sequential /app/raw/; zke set /app/raw x; zke rm -ry /app/raw");
    let (code, said) = stage.run("zke --super restore /app/raw --at 1h");
    assert!(code == 3 && said.contains("--from BACKUP"), "{said}");
    let restored =
        stage.json("zke -s $ZKE_SOURCE/app --super restore /raw --from backup -y -o json");
    assert_eq!(stage.ok("zke diff --with backup"), "");
    assert_eq!(
        stage.json("zke stat /app/raw -o json")["stat"]["version"],
        2
    );
    assert_eq!(
        stage.ok("zke create --sequential /app/raw/"),
        "/app/raw/0000000001\n"
    );
    stage.ok(&format!(
        "zke --super restore /app/raw -y --prune --at {}",
        restored["undoAt"]
    ));
    assert_eq!(stage.run("zke stat /app/raw").0, 3);
}

#[test]
fn a_restore_fails_if_the_servers_would_delete_its_nodes() {
    for kind in ["--container", "--ttl 1h"] {
        let stage = with_nodes();
        stage.ok(&format!(
            "zke rm -ry /app/conf; zke create /app/conf {kind}"
        ));
        assert!(stage.multi([op::create("/app/conf/worker", "", CreateMode::Ephemeral)]));
        let restore = "zke --super restore /app/conf --at 0x2 -y";
        // The second one has nothing left to write.
        for flags in ["", "--prune"] {
            let (code, said) = stage.run(&format!("{restore} {flags}"));
            assert!(code == 5 && said.contains("first /app/conf,"), "{said}");
        }
        let diff = "zke --super diff /app/conf --at 0x2";
        assert_eq!(
            stage.run(diff),
            (7, "~ /app/conf (kind)\n+ /app/conf/worker\n".into())
        );
        stage.ok("zke rm -y /app/conf/worker");
        assert_eq!(stage.run(restore).0, 5);
        stage.ok(&format!("{restore} --prune; {diff}"));
    }
}

#[test]
fn a_time_in_the_future_is_refused() {
    let stage = with_nodes();
    let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_mins(10);
    for command in [
        "--super restore /app -y --at",
        "-s data get /app --at",
        "-s data seed --into new --token one --at",
        "-s data diff --at 0x2 --until",
        "-s data history --since",
    ] {
        let (code, said) = stage.run(&format!("zke {command} {soon}"));
        assert!(code == 3 && said.contains("in the future"), "{said}");
    }
}

#[test]
fn an_erased_tenant_comes_back_closed_to_others_and_open_to_itself_in_either_order() {
    let stage = Stage::new();
    let grant = |password: &str| {
        let id = node_core::replica::acl::digest_id(&format!("ann:{password}"));
        format!("$'/ann\\ndigest:{id}'")
    };
    let (first, second) = (grant("first"), grant("second"));
    stage.ok(&format!(
        "zke create /ann; zke --super create -p /zookeeper/grants/ann {first}; export ZKE_PASSWORD=first
         zke --digest ann create /ann/open open; zke --digest ann create /ann/own own --acl auth::cdrwa"
    ));
    let good = stage.json("zke --super stat /ann/own -o json")["stat"]["czxid"].take();
    let erase = "zke --super rm -ry /ann; zke --super rm -y /zookeeper/grants/ann";
    let restore = format!("zke --super restore /ann --at {good} -y");
    let create = format!("zke --super create /zookeeper/grants/ann {second}");
    let set = format!("zke --super set /zookeeper/grants/ann {second}");
    for steps in [[&restore, &set], [&create, &restore]] {
        stage.ok(erase);
        for step in steps {
            stage.ok(step);
            let (code, said) = stage.run("zke get /ann/open");
            assert_eq!(code, 4, "{step}\n{said}");
        }
        stage.ok("export ZKE_PASSWORD=second; zke --digest ann get /ann/own; zke --digest ann set /ann/open x");
        assert_eq!(
            stage
                .run("ZKE_PASSWORD=first zke --digest ann get /ann/own")
                .0,
            4
        );
    }
}

#[test]
fn a_restore_of_everything_does_not_open_the_newer_nodes_of_a_grant_that_has_moved() {
    let stage = Stage::new();
    stage.ok("zke create /old; zke --super create -p /zookeeper/grants/ann /old");
    let good = stage.json("zke --super stat /zookeeper/grants/ann -o json")["stat"]["czxid"].take();
    stage.ok("zke create -p /new/secret; zke --super set /zookeeper/grants/ann /new");
    let (code, said) = stage.run(&format!("zke --super restore / --at {good} -y"));
    assert!(code != 0 && said.contains("Add --prune"), "{said}");
    assert_eq!(stage.run("zke get /new/secret").0, 4);
    let (code, said) = stage.run(&format!(
        "zke --super restore / --at {good} --prune --dry-run"
    ));
    assert!(code == 0 && said.contains("/new/secret"), "{said}");
}
