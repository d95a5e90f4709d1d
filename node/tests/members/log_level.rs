//! The log level of a running server follows `zoo.cfg`.

use std::io::{Read, Write};
use std::net::TcpStream;

use crate::ensemble::wait;
use crate::program::Program;

/// Sends a handshake that is too short. Returns true if the line about that, which has the level `debug`, is in the log.
fn debugs(server: &Program) -> bool {
    let lines = || server.logged("cannot decode a handshake");
    let before = lines();
    let mut stream = TcpStream::connect(("127.0.0.1", server.port)).unwrap();
    stream.write_all(&[0, 0, 0, 1, 0]).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    lines() > before
}

fn wait_for_line(server: &Program, words: &str) {
    wait(words, || server.logged(words) == 1);
}

#[test]
fn the_key_wins_over_the_environment_until_it_is_removed() {
    let server = Program::start("logLevel=Error\n", "debug");
    assert!(!debugs(&server));
    assert_eq!(server.logged("INFO"), 0);
    for (settings, name, is_debug) in [
        ("zookeeper.logLevel=TRACE\n", "TRACE", true),
        ("logLevel=warn\n", "WARN", false),
        ("", "RUST_LOG", true),
    ] {
        server.configure(settings);
        wait_for_line(&server, &format!("the log level has changed to {name}"));
        assert_eq!(debugs(&server), is_debug, "{name}");
    }
}

#[test]
fn a_bad_value_or_a_missing_file_is_one_warning_and_the_level_stays() {
    let server = Program::start("logLevel=debug\n", "info");
    server.configure("logLevel=loud\n");
    let complaint = "zoo.cfg:4: logLevel is \"loud\", but it must be one of: error, warn";
    wait_for_line(&server, complaint);
    assert!(debugs(&server));
    server.unmount();
    wait_for_line(&server, "cannot read zoo.cfg");
    assert!(debugs(&server));
    server.configure("logLevel=info\n");
    wait_for_line(&server, "the log level has changed");
    assert!(!debugs(&server));
    assert_eq!(server.logged("the log level stays"), 2);
}
