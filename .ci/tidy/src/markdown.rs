//! Finds the links and anchors of a Markdown page.

use std::collections::BTreeSet;

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

/// The targets of all links and images, with their line numbers.
#[must_use]
pub fn links(page: &str) -> Vec<(usize, String)> {
    let mut links = Vec::new();
    for (event, range) in Parser::new_ext(page, Options::ENABLE_TABLES).into_offset_iter() {
        let mut add = |target: &str| {
            let line = 1 + page[..range.start].matches('\n').count();
            links.push((line, target.to_owned()));
        };
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                add(&dest_url)
            }
            Event::Html(html) | Event::InlineHtml(html) => {
                attributes(&html, " src=\"")
                    .chain(attributes(&html, " href=\""))
                    .for_each(add);
            }
            _ => {}
        }
    }
    links
}

/// The anchors that GitHub makes of the headings, and those that are written as HTML.
#[must_use]
pub fn anchors(page: &str) -> BTreeSet<String> {
    let (mut anchors, mut title) = (BTreeSet::new(), String::new());
    for event in Parser::new_ext(page, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Heading { .. }) => title.clear(),
            Event::Text(text) | Event::Code(text) => title.push_str(&text),
            Event::End(TagEnd::Heading(_)) => {
                let first = anchor(&title);
                let (mut name, mut repeats) = (first.clone(), 0);
                while !anchors.insert(name) {
                    repeats += 1;
                    name = format!("{first}-{repeats}");
                }
            }
            Event::Html(html) | Event::InlineHtml(html) => {
                anchors.extend(attributes(&html, "<a id=\"").map(str::to_owned));
            }
            _ => {}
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

fn attributes<'a>(html: &'a str, open: &'a str) -> impl Iterator<Item = &'a str> {
    let rests = html.split(open).skip(1);
    rests.filter_map(|rest| Some(rest.split_once('"')?.0))
}
