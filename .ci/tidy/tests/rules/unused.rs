//! Finds unused public functions, constants and types. The compiler reports only private ones.

use std::collections::BTreeMap;

use tidy::{check, code, rust};

#[test]
fn every_public_name_is_used() {
    let sources: Vec<_> = rust().collect();
    let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
    for (_, line) in sources.iter().flat_map(|source| code(&source.text)) {
        for word in line.split(|c: char| c != '_' && !c.is_alphanumeric()) {
            *uses.entry(word).or_default() += 1;
        }
    }
    let mut problems = Vec::new();
    for source in &sources {
        for (number, line) in code(&source.text) {
            let mut words = line.trim_start().split(' ').filter(|word| *word != "async");
            let is_public = words.next().is_some_and(|word| word.starts_with("pub"));
            if let (true, Some("fn" | "const" | "type"), Some(rest)) =
                (is_public, words.next(), words.next())
            {
                let name = rest.split(['(', '<', ':']).next().unwrap_or(rest);
                if uses.get(name) == Some(&1) {
                    problems.push(format!("{}:{number}: {name} is never used", source.path));
                }
            }
        }
    }
    check(&problems);
}
