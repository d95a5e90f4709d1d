//! Limits the length of files and functions, and requires a module doc in each file. Comments count
//! against no limit, so that nobody shortens an explanation to make room for code.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use tidy::{Source, check, code, rust};

const FILE_LINES_MAX: usize = 600;
const FUNCTION_LINES_MAX: usize = 70;
/// The width of rustfmt, which does not wrap comments on stable Rust.
const COMMENT_COLUMNS_MAX: usize = 100;

/// Files that may exceed the limit because they are tables, each with its reason.
const TABLES: &[(&str, &str)] = &[("e2e/src/faults/rows.rs", "one row for each fault")];

/// Functions that may exceed the limit because they are tables, each with its own limit.
const LONG_FUNCTIONS: &[(&str, &str, usize)] = &[
    // One arm for each operation or packet of the protocol, and nothing else.
    ("node/wire/src/proto/quorum.rs", "from_wire", 85),
    ("node/wire/src/proto/quorum.rs", "to_wire", 79),
];

#[test]
fn files_are_short() {
    let long = rust().filter_map(|Source { path, text }| {
        let lines = code(&text).count();
        let is_long = lines > FILE_LINES_MAX;
        match TABLES.iter().any(|(table, _)| *table == path) {
            true => (!is_long).then(|| format!("{path} is short: remove it from TABLES")),
            false => {
                is_long.then(|| format!("{path}: {lines} lines, the limit is {FILE_LINES_MAX}"))
            }
        }
    });
    check(&long.collect::<Vec<_>>());
}

/// The name and length of every function. Relies on rustfmt: a function ends at the closing brace
/// with the same indentation.
fn functions(text: &str) -> Vec<(String, usize)> {
    let lines: Vec<&str> = code(text).map(|(_, line)| line).collect();
    let mut functions = Vec::new();
    for (start, line) in lines.iter().enumerate() {
        let trimmed = line.trim_start();
        let indent = &line[..line.len() - trimmed.len()];
        let qualifiers = ["pub", "pub(crate)", "pub(super)", "async", "const", "fn"];
        let mut words = trimmed
            .split(' ')
            .skip_while(|word| *word != "fn" && qualifiers.contains(word));
        let (Some("fn"), Some(rest)) = (words.next(), words.next()) else {
            continue;
        };
        if trimmed.ends_with(['}', ';']) {
            continue;
        }
        let ends = |line: &&str| {
            line.strip_prefix(indent)
                .is_some_and(|l| l == "}" || l.starts_with(')') && l.ends_with(';'))
        };
        let length = lines[start..].iter().position(ends).unwrap() + 1;
        let name = rest.split(['(', '<']).next().unwrap().to_owned();
        functions.push((name, length));
    }
    functions
}

#[test]
fn comments_do_not_make_a_function_longer() {
    let text = "fn one() {\n    // The reason.\n    work();\n}\n";
    assert_eq!(functions(text), [("one".to_owned(), 3)]);
}

#[test]
fn functions_fit_a_screen() {
    let mut problems = Vec::new();
    let mut known: Vec<_> = LONG_FUNCTIONS.to_vec();
    for Source { path, text } in rust() {
        for (name, lines) in functions(&text)
            .into_iter()
            .filter(|(_, lines)| *lines > FUNCTION_LINES_MAX)
        {
            let at = known
                .iter()
                .position(|(file, function, _)| *file == path && *function == name);
            let allowed = at.map_or(FUNCTION_LINES_MAX, |at| known.swap_remove(at).2);
            if lines > allowed {
                problems.push(format!(
                    "{path}: {name} has {lines} lines, the limit is {allowed}"
                ));
            }
        }
    }
    for (path, name, _) in known {
        problems.push(format!(
            "{path}: {name} is short: remove it from LONG_FUNCTIONS"
        ));
    }
    check(&problems);
}

/// The numbers of the comment lines that are too wide. Drawings, examples and tables cannot be
/// wrapped, so they may be wider.
fn wide_comments(text: &str) -> Vec<usize> {
    let mut is_fenced = false;
    let mut wide = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let Some(comment) = line.trim_start().strip_prefix("//") else {
            continue;
        };
        let comment = comment.trim_start_matches(['/', '!']);
        is_fenced ^= comment.starts_with(" ```");
        let is_prose = !is_fenced && !comment.starts_with(" |") && !comment.starts_with("     ");
        if is_prose && line.chars().count() > COMMENT_COLUMNS_MAX {
            wide.push(index + 1);
        }
    }
    wide
}

#[test]
fn only_prose_must_be_wrapped() {
    let long = "word ".repeat(20);
    let text = format!("//! ```text\n//! {long}\n//! ```\n/// | {long}\n    // {long}\n");
    assert_eq!(wide_comments(&text), [5]);
}

#[test]
fn comments_are_wrapped() {
    let wide = rust().flat_map(|Source { path, text }| {
        let lines = wide_comments(&text).into_iter();
        lines.map(move |line| format!("{path}:{line}: wrap it at {COMMENT_COLUMNS_MAX} columns"))
    });
    check(&wide.collect::<Vec<_>>());
}

#[test]
fn every_file_says_what_it_is() {
    let silent = rust().filter(|source| !source.text.starts_with("//!"));
    check(
        &silent
            .map(|source| format!("{}: no module doc at the top", source.path))
            .collect::<Vec<_>>(),
    );
}
