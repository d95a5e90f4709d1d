//! Finds the links and anchors of a Markdown page. It knows only the forms that this repository
//! uses.

use std::collections::BTreeSet;

/// The targets of all links and images, with their line numbers. Code has no links.
#[must_use]
pub fn links(page: &str) -> Vec<(usize, String)> {
    let mut links = Vec::new();
    for (number, line) in prose(page) {
        let line: String = line.split('`').step_by(2).collect();
        let defined = line.strip_prefix('[').and_then(|it| it.split_once("]: "));
        let defined = defined.map(|(_, target)| target);
        let targets = between(&line, "](", ')')
            .chain(between(&line, " src=\"", '"'))
            .chain(between(&line, " href=\"", '"'))
            .chain(defined.filter(|target| !target.contains(' ')));
        links.extend(targets.map(|target| (number, target.to_owned())));
    }
    links
}

/// The anchors that GitHub makes of the headings, and those that are written as HTML.
#[must_use]
pub fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in prose(page) {
        let written = between(line, "<a id=\"", '"').chain(between(line, "<a name=\"", '"'));
        anchors.extend(written.map(str::to_owned));
        if line.starts_with('#') {
            let first = anchor(line.trim_start_matches('#').trim());
            let mut name = first.clone();
            let mut repeats = 0;
            while !anchors.insert(name) {
                repeats += 1;
                name = format!("{first}-{repeats}");
            }
        }
    }
    anchors
}

/// The anchor that GitHub makes of a heading.
#[must_use]
pub fn anchor(title: &str) -> String {
    let kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    let anchor: String = title.to_lowercase().chars().filter(kept).collect();
    anchor.replace(' ', "-")
}

/// The numbered lines outside of code blocks.
fn prose(page: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_code = false;
    (1..).zip(page.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        !in_code && !is_fence
    })
}

fn between<'a>(line: &'a str, open: &'a str, close: char) -> impl Iterator<Item = &'a str> {
    let rests = line.split(open).skip(1);
    rests.filter_map(move |rest| Some(rest.split_once(close)?.0))
}
