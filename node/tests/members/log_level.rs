//! The log level of a running server follows `zoo.cfg`.

use std::io::{Read, Write};
use std::net::TcpStream;

use rustix::process::Signal;

use crate::ensemble::wait;
use crate::program::Program;

/// Sends a handshake that is too short. The line about that has the level `debug`.
fn provoke(server: &Program) {
    let mut stream = TcpStream::connect(("127.0.0.1", server.port)).unwrap();
    stream.write_all(&[0, 0, 0, 1, 0]).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
}

/// The number of those lines. They are written a moment later, but before any later line.
fn debugged(server: &Program) -> usize {
    server.logged("cannot decode a handshake")
}

fn wait_for_line(server: &Program, words: &str) {
    wait(words, || server.logged(words) == 1);
}

#[test]
fn the_key_wins_over_the_environment_until_it_is_removed() {
    let server = Program::start("logLevel=Error\n", "debug");
    provoke(&server);
    for (settings, name, earlier) in [
        ("zookeeper.logLevel=TRACE\n", "TRACE", 0),
        ("logLevel=warn\n", "WARN", 1),
        ("", "RUST_LOG", 1),
    ] {
        server.configure(settings);
        wait_for_line(&server, &format!("the log level has changed to {name}"));
        assert_eq!(debugged(&server), earlier, "before {name}");
        provoke(&server);
    }
    wait("the last line", || debugged(&server) == 2);
    let log = std::fs::read_to_string(server.dir().join("log")).unwrap();
    let (at_error, _) = log.split_once("INFO").unwrap();
    let (before_trace, _) = log.split_once("changed to TRACE").unwrap();
    assert_eq!(at_error.lines().count(), before_trace.lines().count());
}

#[test]
fn a_bad_value_or_a_missing_file_is_one_warning_and_the_level_stays() {
    let mut server = Program::start("logLevel=debug\n", "info");
    server.configure("logLevel=loud\n");
    let complaint = "zoo.cfg:4: logLevel is \"loud\", but it must be one of: error, warn";
    wait_for_line(&server, complaint);
    provoke(&server);
    server.unmount();
    wait_for_line(&server, "cannot read zoo.cfg");
    assert_eq!(debugged(&server), 1);
    provoke(&server);
    server.configure("logLevel=info\n");
    wait_for_line(&server, "the log level has changed");
    assert_eq!(debugged(&server), 2);
    provoke(&server);
    server.signal(Signal::TERM);
    assert_eq!(server.exit_code(), Some(0));
    assert_eq!(debugged(&server), 2);
    assert_eq!(server.logged("the log level stays"), 2);
}
