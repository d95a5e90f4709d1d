//! Validates labels and annotations. With one that Kubernetes refuses, no lost member could come
//! back.

use std::collections::BTreeMap;

use super::Problem;
use crate::crd::pod::is_own;

pub(super) fn check_labels(
    path: &str,
    labels: &BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) {
    check_keys(&format!("{path}.labels"), "a label", labels, problems);
    for (key, value) in labels
        .iter()
        .filter(|(_, it)| !it.is_empty() && !is_word(it, "-_."))
    {
        let message = format!(
            "{value:?} is not a value of a label; write {WORD}, with a letter or digit at each end, or use an annotation"
        );
        problems.push(Problem::new(&format!("{path}.labels.{key}"), message));
    }
}

pub(super) fn check_annotations(
    path: &str,
    annotations: &BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) {
    check_keys(
        &format!("{path}.annotations"),
        "an annotation",
        annotations,
        problems,
    );
}

fn check_keys(
    path: &str,
    noun: &str,
    texts: &BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) {
    for key in texts.keys() {
        let message = match (is_own(key), is_key(key)) {
            (true, _) => OWN.into(),
            (false, false) => {
                format!("is not a key of {noun}; write NAME or DOMAIN/NAME, with {WORD} in NAME")
            }
            (false, true) => continue,
        };
        problems.push(Problem::new(&format!("{path}.{key}"), message));
    }
}

fn is_key(key: &str) -> bool {
    match key.split_once('/') {
        Some((domain, name)) => {
            domain.split('.').all(|it| is_word(it, "-")) && is_word(name, "-_.")
        }
        None => is_word(key, "-_."),
    }
}

fn is_word(word: &str, inner: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric();
    word.len() <= 63
        && word.starts_with(plain)
        && word.ends_with(plain)
        && word.chars().all(|c| plain(c) || inner.contains(c))
}

pub(super) const OWN: &str = "managed by the operator, which finds members by it; remove it";
const WORD: &str = "up to 63 letters, digits, \"-\", \"_\" and \".\"";
