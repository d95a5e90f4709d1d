//! Checks the page of advisories: each row names tests that exist, or says why there is none, and
//! the server announces no newer release than the page covers.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::fs;

use tidy::{check, root};

/// The cells of each row: advisory, fixed in, flaw, our side, tests.
fn rows() -> Vec<Vec<String>> {
    let page = fs::read_to_string(root().join("docs/reference/advisories.md")).unwrap();
    let rows = page.lines().filter(|line| line.starts_with("| [CVE-"));
    let cells =
        |row: &str| Vec::from_iter(row.trim_matches('|').split('|').map(|it| it.trim().into()));
    let rows = Vec::from_iter(rows.map(cells));
    assert!(rows.len() >= 19, "the table was not understood");
    rows
}

#[test]
fn each_row_names_a_test_that_runs_or_says_why_there_is_none() {
    let mut problems = Vec::new();
    for row in rows() {
        let (advisory, tests) = (&row[0], &row[4]);
        let links = Vec::from_iter(tests.split("[`").skip(1));
        if links.is_empty() && !tests.starts_with("None: ") {
            problems.push(format!(
                "{advisory}: name a test, or write \"None: \" and why"
            ));
        }
        for link in links {
            let (name, rest) = link.split_once("`](../../").unwrap();
            let file = rest.split(')').next().unwrap();
            let text = fs::read_to_string(root().join(file)).unwrap_or_default();
            let lines = Vec::from_iter(text.lines().map(str::trim));
            let runs = |it: &[&str]| {
                let is_test = it[1] == "#[test]" && it[2].starts_with(&format!("fn {name}("));
                is_test && !it[0].starts_with("#[") && !it[3].starts_with("needs::")
            };
            if !lines.windows(4).any(runs) {
                problems.push(format!(
                    "{advisory}: {file} has no test {name} that always runs"
                ));
            }
        }
    }
    check(&problems);
}

#[test]
fn the_server_announces_the_newest_release_that_the_page_covers() {
    let patch = |row: &Vec<String>| row[1].strip_prefix("3.9.")?.parse::<u32>().ok();
    let newest = rows().iter().filter_map(patch).max().unwrap();
    let status = fs::read_to_string(root().join("node/src/status.rs")).unwrap();
    assert!(status.contains(&format!("\"3.9.{newest}-zookeeper-node-\"")));
}
