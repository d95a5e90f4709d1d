//! Compares the program with the record of what releases offer, in `.ci/offers`, and with its
//! reference.

use crate::backups::Shipping;
use crate::stage::{Stage, ZKE};

#[test]
fn all_that_a_release_has_offered_is_there() {
    let stage = Stage::new();
    let ship = Shipping::start(&stage, "");
    ship.wait(|it| it.proved.is_some() && it.oldest.is_some());
    let metrics = ship.get("/metrics");
    let names = metrics
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE "))
        .map(|name| format!("metric {name}"));
    offers::check(
        ZKE.as_ref(),
        concat!(env!("CARGO_MANIFEST_DIR"), "/src").as_ref(),
        names.collect(),
    )
    .unwrap();
}

#[test]
fn the_reference_has_the_help_of_each_command() {
    let stage = Stage::without_server();
    let help = stage.ok("zke -h");
    let mut page = format!("{HEAD}\n```text\n{help}```\n");
    let commands = help
        .lines()
        .skip_while(|line| *line != "Commands:")
        .skip(1)
        .map_while(|line| line.split_whitespace().next());
    for name in commands.filter(|name| *name != "help") {
        let own = stage.ok(&format!("zke {name} -h | grep -v -e '-h, --help'"));
        let (about, rest) = own.split_once("\n\n").unwrap();
        let parts = rest.split("\n\n").filter(|part| {
            ["Usage:", "Arguments:", "Options:\n"]
                .iter()
                .any(|it| part.starts_with(it))
        });
        page += &format!(
            "\n## {name}\n\n{about}.\n\n```text\n{}\n```\n",
            Vec::from_iter(parts).join("\n\n")
        );
    }
    expect_test::expect_file![concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../docs/reference/zke.md"
    )]
    .assert_eq(&page);
}

#[test]
fn the_help_has_the_name_by_which_it_was_called() {
    let stage = Stage::without_server();
    assert!(
        stage
            .ok("ln -s \"$(command -v zke)\" kubectl-zke; ./kubectl-zke ls -h")
            .contains("Usage: kubectl zke ls")
    );
    assert!(
        stage
            .ok("source <(zke completions bash); complete -p zke")
            .contains("_zke")
    );
}

const HEAD: &str = "# zke

This page is generated from the help. [The command line](../guide/command-line.md) shows the commands at work.
The flags in the first block may stand before or after any command.
";
