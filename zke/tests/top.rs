//! `top` with one server: its refusals, the terminal, and text that clients choose.

use crate::running::Running;
use crate::stage::Stage;

#[test]
fn only_the_superuser_may_ask_even_without_acls() {
    let mut stage = Stage::without_server();
    stage.start("skipACL=yes");
    for (script, exit, words) in [
        ("zke top", 4, "Add --super"),
        ("ZKE_PASSWORD=wrong zke top --super", 4, "the password"),
        ("zke top --super --interval 2m", 2, "from 100ms to 1m"),
        ("zke top --super -s $ZKE_SOURCE/app", 2, "the chroot"),
        ("zke top --super -s data", 2, "needs running servers"),
        ("zke top --super --interval 100ms", 0, "on 1 of 1 member\n"),
        (
            "zke top --super --interval 100ms --count 2 -o json | wc -l",
            0,
            "2\n",
        ),
    ] {
        let (code, said) = stage.run(script);
        assert!(
            code == exit && said.contains(words),
            "{script}: {code}, {said}"
        );
    }
}

#[test]
fn the_terminal_is_repainted_escapes_the_text_of_clients_and_outlasts_a_restart() {
    let mut stage = Stage::new();
    let mut top = Running::in_terminal(&stage, "zke top --super --interval 1s");
    top.until("on 1 of 1 member");
    let mut client = Running::start(&stage, "zke shell --digest $'me\\e[2J'");
    client.send("create /a\u{202e}b --ephemeral\n").until("b\n");
    let seen = top.until("EPHEMERALS") + &top.until("me\\x1b[2J");
    assert!(
        seen.contains("\x1b[H") && !seen.contains("\x1b[2J") && !seen.contains('\u{202e}'),
        "{seen:?}"
    );
    stage.stop();
    top.until("on 0 of 1 member");
    stage.start("");
    top.until("on 1 of 1 member");
    assert_eq!(top.send("\x03").exit_code(), 130);
}
