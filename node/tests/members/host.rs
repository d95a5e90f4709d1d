//! What a server's machine does to it: a log that nobody reads, logrotate, and a job that removes
//! old files.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use rustix::process::Signal;

use crate::ensemble::wait;
use crate::program::Program;

/// An output without room for another byte, and its other end.
fn blocked() -> (Stdio, UnixStream) {
    let (mut output, reader) = UnixStream::pair().unwrap();
    output.set_nonblocking(true).unwrap();
    while output.write(&[b'\n'; 1024]).is_ok() {}
    output.set_nonblocking(false).unwrap();
    (OwnedFd::from(output).into(), reader)
}

#[test]
fn a_server_whose_logs_nobody_reads_serves_and_stops() {
    let ((log, _log_reader), (audit, _audit_reader)) = (blocked(), blocked());
    let mut server = Program::start_with("audit.enable=true\n", |command| {
        command.env("RUST_LOG", "trace").stderr(log).stdout(audit);
    });
    server.create("/a");
    server.signal(Signal::TERM);
    assert_eq!(server.exit_code(), Some(0));
}

#[test]
fn a_late_reader_gets_the_last_words() {
    let (log, mut reader) = blocked();
    let mut server = Program::start_with("", |command| {
        command.env("RUST_LOG", "info").stderr(log);
    });
    server.signal(Signal::TERM);
    wait("it stops", || !server.probe("ready").status.success());
    let mut text = String::new();
    reader.read_to_string(&mut text).unwrap();
    assert_eq!(server.exit_code(), Some(0));
    assert!(text.contains("data loaded"), "{}", text.trim());
    assert!(text.contains("flushes its log"), "{}", text.trim());
}

#[test]
fn an_audit_pipe_without_a_reader_does_not_hold_up_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let pipe = dir.path().join("audit");
    assert!(
        Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    let settings = format!("audit.enable=true\naudit.file={}\n", pipe.display());
    let server = Program::start(&settings, "info");
    server.create("/a");
    server.signal(Signal::TERM);
    assert!(fs::read_to_string(pipe).unwrap().contains("znode=/a"));
}

#[test]
fn the_audit_log_is_rotated_with_or_without_a_signal() {
    let mut server = Program::start("audit.enable=true\naudit.file=audit\n", "info");
    let file = server.dir().join("audit");
    let has = |words| fs::read_to_string(&file).is_ok_and(|text| text.contains(words));
    wait("the first line", || has("serverStart"));
    for (path, hangs_up) in [("/plain", false), ("/signalled", true)] {
        fs::rename(&file, server.dir().join("audit.1")).unwrap();
        if hangs_up {
            server.signal(Signal::HUP);
            wait("the signal", || server.logged("SIGHUP") == 1);
        }
        server.create(path);
        wait("a line in the new file", || has(path));
    }
    server.signal(Signal::TERM);
    assert_eq!(server.exit_code(), Some(0));
}

#[test]
fn notes_come_back_and_never_look_older_than_the_data() {
    let server = Program::start("", "info");
    let notes = ["marks", "log-place", "alone"];
    let notes = notes.map(|it| {
        server
            .dir()
            .join(format!("data/version-2/zookeeper-node.{it}"))
    });
    let long_ago = SystemTime::now() - Duration::from_secs(1_000_000);
    let is_fresh = |note: &Path| {
        let time = note.metadata().and_then(|it| it.modified());
        time.is_ok_and(|time| time > long_ago + Duration::from_secs(10))
    };
    for note in &notes {
        File::open(note).unwrap().set_modified(long_ago).unwrap();
    }
    server.create("/a");
    wait("fresh notes", || notes.iter().all(|note| is_fresh(note)));
    notes.iter().for_each(|note| fs::remove_file(note).unwrap());
    wait("new notes", || server.logged("wrote it again") == 3);
    assert!(notes.iter().all(|note| is_fresh(note)));
}
