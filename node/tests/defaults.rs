//! Compares the default of every key with those of Apache's two newest lines of releases.

use std::collections::BTreeMap;

use zoo::keys::{KEYS, Support};

#[test]
fn each_default_is_apaches_or_has_its_reason_in_the_docs() {
    let mut apaches = BTreeMap::new();
    for line in include_str!("golden/apache-defaults.txt").lines() {
        if let Some((names, values)) = line.split_once(':').filter(|_| !line.starts_with('#')) {
            let both = values.split_once('|').unwrap_or((values, values));
            let both = <[_; 2]>::from(both).map(str::trim);
            apaches.extend(names.split(' ').map(|name| (name, both)));
        }
    }
    let docs = include_str!("../../docs/reference/compatibility.md");
    let (_, table) = docs.split_once("## Defaults").unwrap();
    let (table, _) = table.split_once("\n## ").unwrap();
    let mut problems = Vec::new();
    for key in KEYS.iter().filter(|key| key.support == Support::Used) {
        let (name, own) = (key.name, key.default);
        let Some(both) = apaches.remove(name) else {
            problems.push(format!("{name} has no line in apache-defaults.txt"));
            continue;
        };
        // A key that a release lacks changes nothing if it is off here, or as in the other release.
        let is_harmless = ["", "0", "false"].contains(&own) || both.contains(&own);
        let is_same = |it: &str| it == own || it == "unknown" && is_harmless;
        let is_listed = table.contains(&format!("`{name}`"));
        if !both.into_iter().all(is_same) && !is_listed {
            problems.push(format!(
                "{name} is {own:?}, not {both:?}: say why in compatibility.md"
            ));
        }
    }
    problems.extend(
        apaches
            .keys()
            .map(|name| format!("{name} is not a key in use")),
    );
    assert!(problems.is_empty(), "{problems:#?}");
}

/// What deletes data or ends sessions follows 3.9, whatever the docs say.
#[test]
fn a_container_that_never_had_a_child_stays() {
    let key = zoo::keys::find("znode.container.maxNeverUsedIntervalMs");
    assert_eq!(key.unwrap().default, "0");
}
