//! Checks for forbidden words, in parts of the code or anywhere.

use std::path::Path;

use tidy::{Source, check, code, root, rust, sources};

/// Words that must not occur in the core and in the crates that it uses, because these do no I/O.
const IMPURE: &[&str] = &[
    "async fn",
    ".await",
    "tokio",
    "std::fs",
    "std::net::Tcp",
    "std::net::Udp",
    "std::thread",
    "std::sync::Mutex",
    "println!",
];

/// Words that must not occur in a certain part of the code.
const ABSENT: &[(&str, &[&str])] = &[
    ("node/core/src", IMPURE),
    ("node/wire/src", IMPURE),
    ("node/zoo/src", IMPURE),
    ("node/storage/src", &["println!(", "process::exit"]),
    ("node/src", &["println!(", "process::exit"]),
    ("operator/model/src", IMPURE),
    // The first four let a test pass without running: call `e2e::needs`. The last one hides it from
    // `e2e::harness`.
    (
        "e2e/tests",
        &[
            "SKIPPED",
            "return stage.passed(",
            "in depth::pick(&[]",
            "in depth::pick(vec![]",
            "tokio::test",
        ],
    ),
];

/// Words that must not occur anywhere. They are split in two, so that the test does not find them
/// in this list.
const LEFTOVERS: &[(&str, &str)] = &[
    ("TO", "DO"),
    ("FIX", "ME"),
    ("XX", "X:"),
    ("todo", "!("),
    ("dbg", "!("),
    ("<<<<", "<<<"),
    // An ignored test must give its reason.
    ("#[ign", "ore]"),
    // Download sites, which differ between machines.
    ("pypi", ".org"),
    ("repo1", ".maven"),
    ("repo.", "maven"),
    ("static.", "crates.io"),
    ("proxy.", "golang"),
    ("npm", "js.org"),
];

#[test]
fn what_must_be_absent_is_absent() {
    let mut problems = Vec::new();
    for (part, words) in ABSENT {
        for source in rust().filter(|source| source.path.starts_with(part)) {
            for (number, line) in code(&source.text) {
                for word in words.iter().filter(|word| line.contains(*word)) {
                    let allowed = *word == "println!(" && line.contains("eprintln!(");
                    if !allowed {
                        problems.push(format!(
                            "{}:{number}: {word:?} is not allowed in {part}",
                            source.path
                        ));
                    }
                }
            }
        }
    }
    check(&problems);
}

/// A path into this clone or into a home folder works on one machine only. The rule asks the
/// machine on which it runs, which is where such a path would have been written.
#[test]
fn no_path_of_this_machine_is_written_down() {
    let folders = [Some(root()), std::env::home_dir()].into_iter().flatten();
    let folders = Vec::from_iter(folders.map(|folder| format!("{}/", folder.display())));
    let mut problems = Vec::new();
    for Source { path, text } in sources() {
        for (number, line) in text.lines().enumerate() {
            for folder in folders.iter().filter(|it| names_file_in(line, it)) {
                problems.push(format!("{path}:{}: a path in {folder}", number + 1));
            }
        }
    }
    check(&problems);
}

/// True if a line has an absolute path that leads to something in `folder`. A clone may be in
/// `/src` or `/zookeeper`, so neither the end of a longer path counts, nor a znode for which there
/// is no file.
fn names_file_in(line: &str, folder: &str) -> bool {
    let is_in_path = |c: char| c.is_alphanumeric() || "/._-}".contains(c);
    let rests = line
        .split(|c| !is_in_path(c))
        .filter_map(|word| word.strip_prefix(folder));
    rests
        .filter_map(|rest| rest.split('/').next())
        .any(|name| !name.trim_matches('.').is_empty() && Path::new(folder).join(name).exists())
}

#[test]
fn only_a_whole_path_to_a_file_counts() {
    let folder = format!("{}/", root().display());
    assert!(names_file_in(
        &format!("see `{folder}node/new.rs`"),
        &folder
    ));
    assert!(!names_file_in(&format!("other{folder}docs"), &folder));
    assert!(!names_file_in(&format!("get {folder}config"), &folder));
}

#[test]
fn nothing_is_left_over() {
    let mut problems = Vec::new();
    for Source { path, text } in sources() {
        for (number, line) in text.lines().enumerate() {
            for (a, b) in LEFTOVERS {
                if line.contains(&format!("{a}{b}")) {
                    problems.push(format!("{path}:{}: {a}{b}", number + 1));
                }
            }
        }
    }
    check(&problems);
}
