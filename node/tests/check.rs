//! `zookeeper-node check`, as a person calls it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::SystemTime;

use expect_test::expect;
use node::config::Config;
use node::storage::files::{FileSystem, RealFiles};
use node::storage::store;
use node::storage::txn_log::TxnLog;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{SessionId, Zxid};
use tempfile::TempDir;

/// A stopped standalone server with one transaction, without its lock files. Its snapshots are in
/// `data`.
fn stopped(log: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let (root, zoo_cfg) = (dir.path().display(), dir.path().join("zoo.cfg"));
    let text =
        format!("dataDir={root}/data\ndataLogDir={root}/{log}\nclientPort=2181\npreAllocSize=4\n");
    fs::write(&zoo_cfg, text).unwrap();
    let config = Config::read(&zoo_cfg).unwrap();
    let options = node::disk::store_options(&config, Default::default());
    let opened = store::open(&(Arc::new(RealFiles) as Arc<dyn FileSystem>), &options).unwrap();
    let log = TxnLog::open(opened.dirs.log_dir(), config.storage.log).unwrap();
    let mut log = log.with_marks(opened.marks).unwrap();
    let entry = TxnEntry::new(SessionId(1), 1, Zxid(1), 1, Txn::Error { code: -1 });
    log.append(Zxid(1), &entry.encode());
    log.flush().unwrap();
    log.close().unwrap();
    let paths = state(dir.path()).into_keys();
    let locks = paths.filter(|path| path.ends_with(".zookeeper-node.lock"));
    locks.for_each(|lock| fs::remove_file(lock).unwrap());
    dir
}

/// Time of the last change, and content, of everything at and below `path`.
fn state(path: &Path) -> BTreeMap<PathBuf, (SystemTime, Option<Vec<u8>>)> {
    let time = path.metadata().unwrap().modified().unwrap();
    let mut all = BTreeMap::from([(path.to_owned(), (time, fs::read(path).ok()))]);
    for entry in fs::read_dir(path).into_iter().flatten() {
        all.extend(state(&entry.unwrap().path()));
    }
    all
}

/// Expects this exit code, and that nothing changes. Returns the output.
fn check(dir: &TempDir, arguments: &str, code: i32) -> String {
    let before = state(dir.path());
    let mut call = Command::new(env!("CARGO_BIN_EXE_zookeeper-node"));
    call.arg("check").args(arguments.split(' '));
    let output = call.current_dir(dir).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{said}");
    assert_eq!(state(dir.path()), before);
    said.replace(dir.path().to_str().unwrap(), "DIR")
}

#[test]
fn whole_data_is_found_by_any_of_its_paths() {
    let dir = stopped("log");
    let said = check(&dir, "zoo.cfg", 0);
    expect![[r#"
        Server:    standalone
        Snapshots: 1, up to DIR/data/version-2/snapshot.0
        Log files: 1, up to DIR/log/version-2/log.1
        A start would go like this:
          - there is data: read the snapshot and the log
          - nothing is known to be missing: start
        Verdict:   The server would start with 5 nodes, at zxid 0x1 in epoch 0.
        Next:      Start it.
    "#]]
    .assert_eq(&said);
    for paths in [
        "data --log-dir log",
        "data/version-2/ --log-dir log/version-2",
    ] {
        assert!(check(&dir, paths, 0).ends_with(&said));
    }
    for half in ["data", "log"] {
        assert!(check(&dir, half, 1).contains("only half of the data"));
    }
}

#[test]
fn damage_stops_a_standalone_server_and_costs_a_member_its_vote() {
    let dir = stopped("data");
    fs::remove_file(dir.path().join("data/version-2/log.1")).unwrap();
    expect![[r#"
        Server:    standalone
        Snapshots: 1, up to DIR/data/version-2/snapshot.0
        Log files: none in DIR/data/version-2
        A start would go like this:
          - there is data: read the snapshot and the log
          - the only copy of the data is damaged: refuse to start
        zookeeper-node: the transaction log in DIR/data/version-2 ends with 0x0, but it was flushed up to 0x1: its end is lost; no other server votes, so none has a good copy: empty the data directories, and restore a backup into them or start without data
    "#]].assert_eq(&check(&dir, "zoo.cfg", 3));
    fs::write(dir.path().join("data/myid"), "1").unwrap();
    expect![[r#"
        Without zoo.cfg, the settings are the defaults, and a file myid means that there are other voters.
        Server:    a member of an ensemble with other voters
        Snapshots: 1, up to DIR/data/version-2/snapshot.0
        Log files: none in DIR/data/version-2
        A start would go like this:
          - there is data: read the snapshot and the log
          - the data is damaged, and other voters may have a copy: set it aside
          - the transaction log in DIR/data/version-2 ends with 0x0, but it was flushed up to 0x1: its end is lost
          - this server has lost its data: start without a vote
        Verdict:   The server would start without data and without a vote.
        Next:      If a disk is missing, mount it. If the other voters are a quorum, start it: their leader sends it everything.
                   Otherwise keep all its files. They may be the last copy.
    "#]].assert_eq(&check(&dir, "data --log-dir data", 4));
    std::os::unix::fs::symlink("data", dir.path().join("link")).unwrap();
    check(&dir, "data --log-dir link", 4);
}

#[test]
fn missing_directories_are_not_created() {
    let dir = stopped("data");
    fs::remove_dir_all(dir.path().join("data")).unwrap();
    assert!(check(&dir, "zoo.cfg", 0).contains("start as new"));
    assert!(check(&dir, "data", 2).contains("cannot read data"));
    assert!(check(&dir, ".", 1).contains(". has no version-2"));
}
