//! The command line of `zookeeper-local`. The operator's tests of `local` cover what it runs.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::process::Command;

/// The exit code, and all that it prints.
fn call(arguments: &[&str]) -> (i32, String) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_zookeeper-local"));
    let output = program.args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[test]
fn the_help_has_the_options_of_local_and_no_hidden_command() {
    let (code, help) = call(&["--help"]);
    assert_eq!(code, 0);
    assert!(
        help.contains("--base-port") && !help.contains("launch"),
        "{help}"
    );
}

#[test]
fn a_wrong_call_says_what_is_missing() {
    for (arguments, words) in [
        (&[][..], "<FILE>"),
        (&["--base-port", "2180"], "<FILE>"),
        (&["absent.yaml"], "zookeeper-local: absent.yaml"),
    ] {
        let (code, said) = call(arguments);
        assert!(code == 2 && said.contains(words), "{code}: {said}");
    }
}

#[test]
fn it_becomes_a_task_of_its_parent() {
    let parent = std::process::id().to_string();
    let said = call(&["launch-task", &parent, "echo", "--", "--shipped"]);
    assert_eq!(said, (0, "--shipped\n".into()));
}
