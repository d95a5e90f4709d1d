//! The shell, questions and escapes in a pseudo-terminal.

use crate::reading::with_nodes;
use crate::running::Running;

/// The shell switches bracketed paste on when it begins to read a line.
const READING: &str = "\x1b[?2004h";

#[test]
fn the_shell_completes_survives_errors_and_remembers_no_secret() {
    let stage = with_nodes();
    let mut shell = Running::in_terminal(&stage, "zke shell");
    shell.until(READING);
    for (keys, answer) in [
        ("cd a\t\r", ""),
        ("pw\t\r", "\n/app\r\n"),
        ("get 'conf/tw\t\r", "grün"),
        ("find --eph\t\r", "/app/leader"),
        ("addauth digest me:hunter2\r", "--digest"),
        ("create mine hunter2 --ephemeral\r", "/app/mine"),
    ] {
        let seen = shell.send(keys).until(READING);
        assert!(seen.contains(answer), "{seen:?}");
    }
    shell.send("watch\r").until("Ctrl-C stops");
    shell.send("\x03").until(READING);
    shell.send("rm raw\r").until("[y/N]");
    shell.send("\x03").until(READING);
    assert!(
        shell
            .send("ls /app\r")
            .until(READING)
            .contains("mine\r\nraw")
    );
    assert_eq!(shell.send("\x04").exit_code(), 0);
    let saved = stage.ok("stat -c %a .local/state/zke/history; cat .local/state/zke/history");
    assert!(
        saved.starts_with("600") && saved.contains("cd app/") && !saved.contains("hunter2"),
        "{saved}"
    );

    let mut shell = Running::in_terminal(&stage, "zke shell");
    shell.until(READING);
    assert!(
        shell
            .send("\x1b[A\r")
            .until(READING)
            .contains("leader\r\nraw")
    );
    assert_eq!(shell.send("exit\r").exit_code(), 0);
}

#[test]
fn only_a_yes_is_approval() {
    let stage = with_nodes();
    for (answer, code, afterwards) in [("\r", 6, 0), ("y\r", 0, 3)] {
        let mut rm = Running::in_terminal(&stage, "zke rm /app/raw");
        rm.until("Delete /app/raw? [y/N]");
        assert_eq!(rm.send(answer).exit_code(), code);
        assert_eq!(stage.run("zke stat /app/raw").0, afterwards);
    }
}

#[test]
fn control_characters_are_escaped() {
    let stage = with_nodes();
    Running::in_terminal(&stage, "zke get /app/raw").until("\\xff\\x00\\x1b[2J\r\n");
    assert!(
        stage
            .run("zke set /app two '\u{202e}words'")
            .1
            .contains("\\u{202e}words")
    );
    let name = "/a\u{202e}b";
    assert_eq!(
        stage.ok(&format!("zke create {name} '\u{9b}\x7f'")),
        "/a\\u{202e}b\n"
    );
    assert!(
        stage
            .ok(&format!("zke get {name} -o json"))
            .starts_with(r#"{"path":"/a\u202eb","data":"\u009b\u007f""#)
    );
}
