//! Checks the rules for imports. The diagrams in `docs/internals/architecture.md` show the imports;
//! `UPDATE_EXPECT=1` redraws them.

use std::fs;

use tidy::house::{draw, floors};
use tidy::imports::{Imports, Module, circle, imports};
use tidy::{check, root, sources};

const CRATES: &[&str] = &[
    "e2e/src",
    "node/backup/src",
    "node/client/src",
    "node/core/src",
    "node/checker/src",
    "node/src",
    "node/storage/src",
    "node/wire/src",
    "node/zoo/src",
    "operator/local/src",
    "operator/model/src",
    "operator/reconcile/src",
    "operator/src",
    "zke/src",
];

/// Imports that are forbidden although they would not be circular: a crate, a module, and the
/// module that it must not use.
const STRANGERS: &[(&str, &str, &str)] = &[
    // `peer` agrees on a history, and does not know what is in a transaction. `replica` holds the
    // tree, and does not know that there are other servers.
    ("node/core/src", "peer", "replica"),
    ("node/core/src", "replica", "peer"),
    // A leader's checks do not know about elections.
    ("node/core/src", "member::prep", "peer"),
    // The wanted state and the observed state do not depend on each other.
    ("operator/model/src", "wanted", "observed"),
    ("operator/model/src", "observed", "wanted"),
];

#[test]
fn no_modules_import_each_other_in_a_circle() {
    let sources = sources();
    let circles = CRATES.iter().filter_map(|folder| {
        let names = circle(&imports(&sources, folder))?;
        let names: Vec<String> = names.iter().map(|module| module.join("::")).collect();
        Some(format!("{folder}: {} -> {}", names.join(" -> "), names[0]))
    });
    check(&circles.collect::<Vec<_>>());
}

#[test]
fn nor_do_the_folders_of_the_kubernetes_backend() {
    let folder = |module: &Module| {
        module
            .get(..2)
            .filter(|it| it[0] == "kubernetes")
            .map(<[_]>::to_vec)
    };
    let mut folders = Imports::new();
    for (module, used) in imports(&sources(), "operator/src") {
        if let Some(own) = folder(&module) {
            let others = used.iter().filter_map(folder).filter(|it| *it != own);
            folders.entry(own.clone()).or_default().extend(others);
        }
    }
    assert!(folders.len() > 5, "{folders:?}");
    assert_eq!(circle(&folders), None);
}

#[test]
fn strangers_stay_strangers() {
    let sources = sources();
    let mut problems = Vec::new();
    for (folder, from, to) in STRANGERS {
        let path = |name: &str| name.split("::").map(str::to_owned).collect::<Vec<_>>();
        let (from, to) = (path(from), path(to));
        let imports = imports(&sources, folder);
        assert!(
            imports.contains_key(&from) && imports.contains_key(&to),
            "{from:?}, {to:?}"
        );
        for (module, used) in imports
            .iter()
            .filter(|(module, _)| module.starts_with(&from))
        {
            if used.iter().any(|other| other.starts_with(&to)) {
                problems.push(format!("{folder}: {module:?} must not use {to:?}"));
            }
        }
    }
    check(&problems);
}

#[test]
fn the_pictures_show_the_imports() {
    let path = root().join("docs/internals/architecture.md");
    let before = fs::read_to_string(&path).unwrap();
    let sources = sources();
    let mut text = before.clone();
    for folder in [
        "node/core/src",
        "node/src",
        "operator/model/src",
        "operator/reconcile/src",
    ] {
        let head = format!("```text\n{folder}\n");
        let start = text.find(&head).unwrap() + head.len();
        let end = start + text[start..].find("\n```").unwrap();
        text.replace_range(start..end, &draw(&floors(&imports(&sources, folder))));
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(&path, &text).unwrap();
        return;
    }
    let drawn = text
        .lines()
        .zip(before.lines())
        .find(|(new, old)| new != old);
    assert!(
        text == before,
        "docs/internals/architecture.md does not show the current imports. If they are as intended, run with UPDATE_EXPECT=1: {drawn:?}"
    );
}
