//! Compares the server with the record of what releases offer, in `.ci/offers`.

use node::admin::commands::COMMANDS;
use node::admin::four_letter::Command;
use node::config::CounterNames;
use node::metrics::table::TABLE;
use node_core::member::Clock;
use node_core::server::{Output, Server};
use zoo::keys::KEYS;

/// A released name must still compile.
const _: fn(&mut Server, Clock, usize, &mut Output) = Server::end_turn;

#[test]
fn all_that_a_release_has_offered_is_there() {
    let mut all: Vec<String> = KEYS.iter().map(|key| format!("key {}", key.name)).collect();
    let commands = COMMANDS.iter().flat_map(|command| command.names);
    all.extend(commands.map(|name| format!("route /commands/{name}")));
    let words =
        (0..26_u32.pow(4)).map(|n| [1, 26, 676, 17_576].map(|unit| b'a' + (n / unit % 26) as u8));
    let words = words.filter(|word| Command::parse(*word).is_some());
    all.extend(words.map(|word| format!("word {}", word.escape_ascii())));
    for metric in TABLE {
        let names = metric.names(CounterNames::Both).into_iter();
        all.extend(names.map(|name| format!("metric {name} {}", metric.type_name())));
    }
    let program = env!("CARGO_BIN_EXE_zookeeper-node");
    offers::check(
        program.as_ref(),
        &[concat!(env!("CARGO_MANIFEST_DIR"), "/src")],
        all,
    )
    .unwrap();
}

#[test]
fn the_version_comes_with_the_name_of_the_program() {
    let mut program = std::process::Command::new(env!("CARGO_BIN_EXE_zookeeper-node"));
    let said = String::from_utf8(program.arg("--version").output().unwrap().stdout).unwrap();
    assert_eq!(
        said,
        concat!("zookeeper-node ", env!("CARGO_PKG_VERSION"), "\n")
    );
}
