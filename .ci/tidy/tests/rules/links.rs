//! Checks that the links in Markdown, and the pages that any file names, exist. It follows no link
//! out of the repository.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::fs;
use std::path::Path;

use tidy::markdown::{anchors, links};
use tidy::{Source, check, root, sources, texts};

#[test]
fn relative_links_lead_somewhere() {
    let mut problems = Vec::new();
    let mut count = 0;
    for Source { path, text } in sources().iter().filter(|it| it.path.ends_with(".md")) {
        for (number, link) in links(text).iter().filter(|(_, link)| !link.contains(':')) {
            count += 1;
            if let Err(why) = follow(&root().join(path), link) {
                problems.push(format!("{path}:{number}: {link}: {why}"));
            }
        }
    }
    assert!(count > 100, "only {count} links were found");
    check(&problems);
}

#[test]
fn pages_that_files_name_exist() {
    let top = root().join("README.md");
    let mut problems = Vec::new();
    let mut count = 0;
    for Source { path, text } in texts() {
        for (number, line) in (1..).zip(text.lines()) {
            for page in named_pages(line) {
                count += 1;
                if let Err(why) = follow(&top, page) {
                    problems.push(format!("{path}:{number}: {page}: {why}"));
                }
            }
        }
    }
    assert!(count > 50, "only {count} names were found");
    check(&problems);
}

#[test]
fn a_missing_file_or_heading_is_noticed() {
    let page = root().join("docs/internals/style.md");
    assert_eq!(follow(&page, "#words"), Ok(()));
    assert_eq!(follow(&page, "../runbooks"), Ok(()));
    assert_eq!(follow(&page, "style.md#gone"), Err("no such heading"));
    assert_eq!(follow(&page, "gone.md"), Err("no such file"));
}

#[test]
fn links_and_anchors_are_found_outside_of_code() {
    let page = "# A `b.c`?\n[`x`](one) `[y](no)` <img src=\"two\">\n```\n# no\n[z](no)\n```\n## A bc\n[w]\n\n[w]: #three\n\n<a id=\"d\">";
    let expected = [(2, "one"), (2, "two"), (8, "#three")];
    assert_eq!(links(page), expected.map(|(at, to)| (at, to.to_owned())));
    assert_eq!(Vec::from_iter(anchors(page)), ["a-bc", "a-bc-1", "d"]);
}

#[test]
fn a_name_ends_before_a_full_stop_and_a_pattern_is_none() {
    let line = "Not docs/runbooks/{name}.md, but ../docs/internals/style.md#words.";
    let pages: Vec<_> = named_pages(line).collect();
    assert_eq!(pages, ["docs/internals/style.md#words"]);
}

fn follow(page: &Path, link: &str) -> Result<(), &'static str> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => page.to_owned(),
        _ => page.with_file_name(file),
    };
    if !target.exists() {
        return Err("no such file");
    }
    let is_there = anchor.is_empty()
        || target.is_file() && anchors(&fs::read_to_string(target).unwrap()).contains(anchor);
    is_there.then_some(()).ok_or("no such heading")
}

/// The paths of pages below `docs` in a line, with their anchors.
fn named_pages(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_alphanumeric() && !"/.-_#".contains(c))
        .filter_map(|word| Some(word[word.find("docs/")?..].trim_end_matches('.')))
        .filter(|path| path.ends_with(".md") || path.contains(".md#"))
}
