//! Checks that all citations of `docs/internals/protocol.md`, and the links within it, lead to
//! existing sections.

use std::collections::BTreeMap;

use tidy::markdown::anchor;
use tidy::{Source, check, sources};

/// Path of the description. In a citation, the section sign and a number follow it, or a range of
/// two sections.
const PROTOCOL: &str = "docs/internals/protocol.md";
const SECTION: char = '\u{a7}';

/// The sections of the protocol's description: their numbers, and the anchors that GitHub generates
/// from their headings.
fn protocol_sections(text: &str) -> BTreeMap<&str, String> {
    let headings = text.lines().filter(|line| line.starts_with("##"));
    let titles = headings.map(|line| line.trim_start_matches('#').trim());
    let numbered = titles.filter(|title| title.starts_with(|c: char| c.is_ascii_digit()));
    numbered
        .map(|title| (section_number(title), anchor(title)))
        .collect()
}

/// The section number at the start of a text, without the full stop of a sentence or a heading.
fn section_number(text: &str) -> &str {
    let end = text.find(|c: char| c != '.' && !c.is_ascii_digit());
    text[..end.unwrap_or(text.len())].trim_end_matches('.')
}

#[test]
fn cited_sections_of_the_protocol_exist() {
    let sources = sources();
    let book = sources.iter().find(|source| source.path == PROTOCOL);
    let book = &book.unwrap().text;
    let sections = protocol_sections(book);
    let mut problems = Vec::new();
    let mut cited = 0;
    for Source { path, text } in &sources {
        for (number, line) in text.lines().enumerate() {
            let mut parts = line.split(SECTION);
            let mut before = parts.next().unwrap();
            for after in parts {
                let named = before.ends_with(&format!("{PROTOCOL} "));
                let range = before.strip_suffix('–');
                let range = range.is_some_and(|from| sections.contains_key(from));
                if path != PROTOCOL && !named && !range {
                    problems.push(format!(
                        "{path}:{}: cite as {PROTOCOL} {SECTION}1.2",
                        number + 1
                    ));
                }
                if !sections.contains_key(section_number(after)) {
                    problems.push(format!("{path}:{}: no section {after}", number + 1));
                }
                cited += 1;
                before = after;
            }
        }
    }
    assert!(cited > 100, "only {cited} citations were found");
    check(&problems);
}

#[test]
fn links_within_the_protocol_lead_somewhere() {
    let sources = sources();
    let book = sources.iter().find(|source| source.path == PROTOCOL);
    let book = &book.unwrap().text;
    let sections = protocol_sections(book);
    let mut problems = Vec::new();
    for (number, anchor) in &sections {
        let link = format!("[{SECTION}{number}]");
        if book.contains(&link) && !book.contains(&format!("\n{link}: #{anchor}\n")) {
            problems.push(format!("{PROTOCOL}: no line {link}: #{anchor}"));
        }
    }
    for link in book.split("](#").skip(1) {
        let anchor = link.split(')').next().unwrap();
        if !sections.values().any(|known| known == anchor) {
            problems.push(format!("{PROTOCOL}: no heading for #{anchor}"));
        }
    }
    check(&problems);
}
