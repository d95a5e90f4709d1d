//! Reads the repository for the tests that check the project's own rules.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

pub mod house;
pub mod imports;
pub mod markdown;

use std::fs;
use std::path::{Path, PathBuf};

/// A handwritten file.
#[derive(Debug)]
pub struct Source {
    /// Path relative to the root of the repository.
    pub path: String,
    /// Content of the file.
    pub text: String,
}

/// The root of the repository.
#[must_use]
pub fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.canonicalize().unwrap()
}

/// All handwritten files of the repository, sorted by path.
#[must_use]
pub fn sources() -> Vec<Source> {
    read(|name, extension| name == "run" || WRITTEN.contains(&extension))
}

/// The [`sources`], and also scripts, templates, dashboards and workflows.
#[must_use]
pub fn texts() -> Vec<Source> {
    let others = ["", "html", "json", "sh", "tpl", "yml"];
    read(|_, extension| WRITTEN.contains(&extension) || others.contains(&extension))
}

/// Reads the files that are wanted by their name and extension.
fn read(is_wanted: impl Fn(&str, &str) -> bool) -> Vec<Source> {
    let root = root();
    let mut sources = Vec::new();
    let mut folders = vec![root.clone()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            if path.is_dir() {
                let hidden = name.starts_with('.') && name != ".ci" && name != ".github";
                let made = ["golden", "target", "__pycache__"].contains(&name.as_str());
                if !hidden && !made && !name.ends_with(".zke") {
                    folders.push(path);
                }
                continue;
            }
            let extension = path.extension().unwrap_or_default().to_string_lossy();
            if is_wanted(&name, &extension) {
                // A file without an extension may be binary, such as an input for fuzzing.
                let text = String::from_utf8_lossy(&fs::read(&path).unwrap()).into_owned();
                let path = path.strip_prefix(&root).unwrap();
                let path = path.to_string_lossy().into_owned();
                sources.push(Source { path, text });
            }
        }
    }
    assert!(
        sources.len() > 100,
        "too few files were found in the repository"
    );
    sources.sort_by(|a, b| a.path.cmp(&b.path));
    sources
}

/// All handwritten Rust files.
pub fn rust() -> impl Iterator<Item = Source> {
    let is_rust = |source: &Source| source.path.ends_with(".rs");
    sources().into_iter().filter(is_rust)
}

/// The lines of a text with their numbers, except comment lines.
pub fn code(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let numbered = text.lines().enumerate().map(|(at, line)| (at + 1, line));
    numbered.filter(|(_, line)| !line.trim_start().starts_with("//"))
}

/// Panics with a list of all problems, if there are any.
pub fn check(problems: &[String]) {
    assert!(problems.is_empty(), "\n{}\n", problems.join("\n"));
}

const WRITTEN: &[&str] = &["rs", "toml", "md", "py", "yaml", "txt"];
