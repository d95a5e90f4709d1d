//! Wrong calls of `zookeeper-node`: exit code 2 and a message that helps.

use std::fs;
use std::process::Command;

use expect_test::{Expect, expect};

/// Runs the server in an empty directory with this `zoo.cfg`, and expects exit code 2 and this
/// message.
fn wrong(arguments: &[&str], zoo_cfg: &str, expected: Expect) {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("zoo.cfg"), zoo_cfg).unwrap();
    ends(&dir, arguments, 2, expected);
}

/// Runs the server in this directory, and expects this exit code and this message.
fn ends(dir: &tempfile::TempDir, arguments: &[&str], code: i32, expected: Expect) {
    let mut call = Command::new(env!("CARGO_BIN_EXE_zookeeper-node"));
    let output = call
        .args(arguments)
        .current_dir(dir)
        .env_remove("RUST_LOG")
        .output()
        .unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    let said = said.replace(dir.path().to_str().unwrap(), "DIR");
    let said: Vec<&str> = said
        .lines()
        .filter(|line| !line.contains(" node::") && !line.contains(" node_storage::"))
        .collect();
    expected.assert_eq(&(said.join("\n") + "\n"));
    assert_eq!(output.status.code(), Some(code));
    assert_eq!(output.stdout, b"");
}

#[test]
fn a_call_without_a_file_says_what_is_missing() {
    wrong(
        &["serve"],
        "",
        expect![[r#"
        error: the following required arguments were not provided:
          <ZOO_CFG>

        Usage: zookeeper-node serve <ZOO_CFG>

        For more information, try '--help'.
    "#]],
    );
    wrong(
        &["zoo.cfg"],
        "",
        expect![[r#"
        error: unrecognized subcommand 'zoo.cfg'

        Usage: zookeeper-node <COMMAND>

        For more information, try '--help'.
    "#]],
    );
}

#[test]
fn a_file_that_cannot_be_read_is_named_once() {
    wrong(
        &["serve", "nowhere.cfg"],
        "",
        expect![[r#"
        zookeeper-node: cannot read nowhere.cfg: No such file or directory (os error 2)
    "#]],
    );
    wrong(
        &["serve", "."],
        "",
        expect![[r#"
        zookeeper-node: cannot read .: Is a directory (os error 21)
    "#]],
    );
}

#[test]
fn everything_that_is_wrong_in_the_file_is_said_at_once() {
    let zoo_cfg = "clientPort=abc\ntickTime=0\noraclePath=oracle\nssl.crl=true\nsecureClientPort=2281\n\
        server.1=a:1:2\nstandaloneEnabled=false\n";
    wrong(
        &["serve", "zoo.cfg"],
        zoo_cfg,
        expect![[r#"
            zookeeper-node: zoo.cfg: dataDir is missing; add a line like dataDir=/var/lib/zookeeper
            zookeeper-node: zoo.cfg: ssl.keyStore.location is missing: TLS needs a file with this server's key and certificate
            zookeeper-node: zoo.cfg: ssl.trustStore.location is missing: it names the CAs whose certificates callers must have
            zookeeper-node: zoo.cfg:1: clientPort is "abc", but it must be a whole number from 0 to 65535
            zookeeper-node: zoo.cfg:2: tickTime is "0", but it must be a whole number of milliseconds from 1 to 2147483647
            zookeeper-node: zoo.cfg:3: oraclePath=oracle is not supported yet; remove it, if this server may run without it
            zookeeper-node: zoo.cfg:4: ssl.crl=true is refused: revocation is not checked here; use certificates with a short life
        "#]],
    );
}

#[test]
fn a_mistyped_key_is_named_beside_the_one_that_is_missing() {
    wrong(
        &["serve", "zoo.cfg"],
        "datadir=data\nclientPort=2181\n",
        expect![[r#"
            zookeeper-node: zoo.cfg: dataDir is missing; add a line like dataDir=/var/lib/zookeeper
            zookeeper-node: zoo.cfg:1: the key datadir is unknown and has no effect; did you mean dataDir?
        "#]],
    );
}

#[test]
fn two_servers_with_the_same_port_are_named() {
    let zoo_cfg = "dataDir=.\nclientPort=2181\ninitLimit=10\nsyncLimit=5\n\
        server.1=a:2888:3888\nserver.2=a:2889:3888\nserver.3=b:2888:3888\n";
    wrong(
        &["serve", "zoo.cfg"],
        zoo_cfg,
        expect![[r#"
            zookeeper-node: zoo.cfg:6: server.2 and server.1 have the same port a:3888, so only one of them can run
            zookeeper-node: ./myid: the file is missing; it must hold this server's number in the server list (1, 2, 3): echo N > ./myid
        "#]],
    );
}

#[test]
fn a_probe_wants_an_address() {
    wrong(
        &["ready", "2181"],
        "",
        expect![[r#"
        error: invalid value '2181' for '[ADDRESS]': it must be HOST:PORT

        For more information, try '--help'.
    "#]],
    );
    wrong(
        &["alive", "localhost:0"],
        "",
        expect![[r#"
        error: invalid value 'localhost:0' for '[ADDRESS]': it must be HOST:PORT

        For more information, try '--help'.
    "#]],
    );
    wrong(
        &["serve", "zoo.cfg", "--id", "one"],
        "",
        expect![[r#"
        error: invalid value 'one' for '--id <N>': invalid digit found in string

        For more information, try '--help'.
    "#]],
    );
}

/// Creates the directory of a server with this file damaged.
fn damaged(file: &str, content: &[u8]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("version-2")).unwrap();
    fs::write(dir.path().join("version-2").join(file), content).unwrap();
    fs::write(dir.path().join("zoo.cfg"), "dataDir=.\nclientPort=0\n").unwrap();
    dir
}

#[test]
fn damaged_storage_has_an_exit_code_of_its_own() {
    let serve = ["serve", "zoo.cfg"];
    let snapshot = damaged("snapshot.5", b"not a snapshot");
    ends(
        &snapshot,
        &serve,
        3,
        expect![[r#"
            zookeeper-node: none of the 1 snapshots in ./version-2 can be loaded; the newest: the snapshot ./version-2/snapshot.5 is not usable: it is not complete: its writer was interrupted; no other server votes, so none has a good copy: empty the data directories, and restore a backup into them or start without data
        "#]],
    );
    let epoch = damaged("currentEpoch", b"");
    ends(
        &epoch,
        &serve,
        3,
        expect![[r#"
            zookeeper-node: the files in ./version-2 show that this server has run before, but it has neither a snapshot nor a log; no other server votes, so none has a good copy: empty the data directories, and restore a backup into them or start without data
        "#]],
    );
    // The log has a whole header, then garbage, and much more data after that.
    let mut bytes = b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0".to_vec();
    bytes.resize(40 << 20, 7);
    let log = damaged("log.1", &bytes);
    ends(
        &log,
        &serve,
        3,
        expect![[r#"
            zookeeper-node: the transaction log is damaged: ./version-2/log.1 at byte 16: a record of 117901063 bytes does not fit into the 41943012 bytes left, and more data follows than a crash can leave behind (the last whole record before it is 0x0); without the rest, acknowledged writes could be lost; no other server votes, so none has a good copy: empty the data directories, and restore a backup into them or start without data
        "#]],
    );
}

#[test]
fn other_failures_to_start_are_no_damage() {
    let dir = damaged("snapshot", b"ignored");
    fs::remove_dir_all(dir.path().join("version-2")).unwrap();
    fs::write(dir.path().join("version-2"), b"a file is in the way").unwrap();
    ends(
        &dir,
        &["serve", "zoo.cfg"],
        1,
        expect![[r#"
        zookeeper-node: cannot create the directory ./version-2: File exists (os error 17)
    "#]],
    );
}
