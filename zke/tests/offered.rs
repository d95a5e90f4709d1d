//! Compares the program with the record of what releases offer, in `.ci/offers`, and with its
//! reference.

use std::collections::BTreeMap;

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
        &[concat!(env!("CARGO_MANIFEST_DIR"), "/src")],
        names.collect(),
    )
    .unwrap();
}

#[test]
fn the_reference_has_the_help_of_each_command() {
    let stage = Stage::without_server();
    let help = stage.ok("zke -h");
    let (before, list) = help.split_once("Commands:\n").unwrap();
    let (list, after) = list.split_once("\n\n").unwrap();
    let names = list.lines().filter_map(|it| it.split_whitespace().next());
    let commands = Vec::from_iter(names.filter(|name| *name != "help").map(|name| {
        let own = stage.ok(&format!("zke {name} -h | grep -v -e '-h, --help'"));
        (name, own)
    }));
    // The commands that have each argument, by its line without the padding.
    let words = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
    let mut shared: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (name, own) in &commands {
        for line in parts(own).flat_map(|part| part.lines().skip(1)) {
            shared.entry(words(line)).or_default().push(name);
        }
    }
    shared.retain(|_, names| names.len() > 5);

    let mut page = format!("{HEAD}\n```text\n{before}{after}```\n");
    page += "\n| shared argument | commands |\n|---|---|\n";
    for (line, names) in &shared {
        let (argument, meaning) = line.split_at(start_of_meaning(line));
        let (argument, names) = (argument.trim().replace('|', "\\|"), names.join(", "));
        page += &format!("| `{argument}`: {meaning} | {names} |\n");
    }
    for (name, own) in &commands {
        let about = own.split_once("\n\n").unwrap().0;
        let parts = parts(own).filter_map(|part| {
            let lines = Vec::from_iter(part.lines().filter(|it| !shared.contains_key(&words(it))));
            (part.starts_with("Usage:") || lines.len() > 1).then(|| lines.join("\n"))
        });
        let parts = Vec::from_iter(parts).join("\n\n");
        page += &format!("\n## {name}\n\n{about}.\n\n```text\n{parts}\n```\n");
    }
    expect_test::expect_file![concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../docs/reference/zke.md"
    )]
    .assert_eq(&page);
}

/// The parts of a command's help that are its own.
fn parts(help: &str) -> impl Iterator<Item = &str> {
    let headings = ["Usage:", "Arguments:", "Options:\n"];
    let parts = help.split("\n\n");
    parts.filter(move |part| headings.iter().any(|it| part.starts_with(it)))
}

/// The place of the first word that is no flag or placeholder.
fn start_of_meaning(line: &str) -> usize {
    let argument = line
        .split(' ')
        .take_while(|it| it.starts_with(['-', '<', '[']));
    argument.map(|word| word.len() + 1).sum()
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
