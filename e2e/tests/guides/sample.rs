//! The samples of output in the guides: a block of the language `output` shows what the block
//! before it prints.
//!
//! Each of its lines must be printed, apart from the figures in it. `UPDATE_EXPECT=1` puts the real
//! output on the page.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use crate::page::{Page, REPOSITORY};

/// Compares the sample behind the block with these `words`, if there is one, with what that block
/// has printed.
pub(crate) fn check(path: &str, words: &str, output: &str) -> Result<()> {
    // An update moves the lines, so the page is read anew.
    let page = Page::read(path)?;
    let Some(sample) = page.sample_of(page.block(words)?) else {
        return Ok(());
    };
    let missing = missing(&sample.text, output);
    if missing.is_empty() && !sample.text.is_empty() {
        return Ok(());
    }
    ensure!(
        std::env::var_os("UPDATE_EXPECT").is_some(),
        "{path}:{}: these lines are not printed: {missing:#?}\nRun the test with UPDATE_EXPECT=1. It has printed:\n{output}",
        sample.line
    );
    let file = Path::new(REPOSITORY).join(path);
    let text = fs::read_to_string(&file)?;
    let mut lines = Vec::from_iter(text.lines());
    let old = sample.line..sample.line + sample.text.lines().count();
    lines.splice(old, output.trim_end().lines().map(str::trim_end));
    Ok(fs::write(file, lines.join("\n") + "\n")?)
}

/// The lines of a sample that an output lacks. It may have more, and in another order: who leads
/// differs from run to run.
fn missing<'a>(sample: &'a str, output: &str) -> Vec<&'a str> {
    let printed = Vec::from_iter(output.lines().map(shape));
    let lines = sample.lines().filter(|it| !["", "…"].contains(&it.trim()));
    lines.filter(|it| !printed.contains(&shape(it))).collect()
}

/// The words and signs of a line, with `#` for each word that has a digit.
fn shape(line: &str) -> String {
    let part = |part: &str| {
        let word = part.trim_end_matches(|it: char| !it.is_alphanumeric());
        match word.contains(|it: char| it.is_ascii_digit()) {
            true => part.replacen(word, "#", 1),
            false => part.to_owned(),
        }
    };
    let parts = line.split_inclusive(|it: char| !it.is_alphanumeric());
    Vec::from_iter(String::from_iter(parts.map(part)).split_whitespace()).join(" ")
}

#[test]
fn a_sample_may_differ_only_in_figures_spaces_and_order() -> Result<()> {
    let sample = "demo-1  leader  2m3s\n…\ndemo-2  follower  0x1f\n";
    assert!(missing(sample, "demo-1 follower 0xa0\nmore\ndemo-2 leader 45s\n").is_empty());
    let renamed = missing(sample, "demo-1 leads 9s\ndemo-2 follower 0x0\n");
    assert_eq!(renamed, ["demo-1  leader  2m3s"]);
    Ok(())
}
