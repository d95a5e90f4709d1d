//! Keeps secrets out of a report. The free text of a manifest is hidden where it stands, and
//! wherever a message or a log quotes it. So is all that has the form of a secret. Names and paths
//! of znodes are not secrets.

use std::cmp::Reverse;

use serde_json::Value;
use zoo::keys::{self, Allowed};

/// The values that a manifest may hold in confidence.
#[derive(Default)]
pub struct Redactor {
    /// The longest comes first, because it may contain another.
    hidden: Vec<String>,
}

impl Redactor {
    /// Cleans an object of Kubernetes, and remembers its secrets for all that follows.
    pub fn object(&mut self, mut object: Value) -> Value {
        self.hide_fields(&mut object);
        self.hidden.sort_by_key(|it| Reverse(it.len()));
        each_leaf(&mut object, &mut |leaf| {
            if let Value::String(text) = leaf {
                *text = self.text(text);
            }
        });
        object
    }

    /// Cleans a log or a message.
    pub fn text(&self, text: &str) -> String {
        let text = self.hidden.iter().fold(without_pem(text), |text, secret| {
            without_word(&text, secret)
        });
        let line = |line: &str| {
            let words: Vec<String> = line.split(' ').map(clean_word).collect();
            without_assignment(words.join(" "))
        };
        text.split('\n').map(line).collect::<Vec<_>>().join("\n")
    }

    fn hide_fields(&mut self, value: &mut Value) {
        for item in value.as_array_mut().into_iter().flatten() {
            self.hide_fields(item);
        }
        for (name, field) in value.as_object_mut().into_iter().flatten() {
            match name.as_str() {
                "annotations" | "value" | "args" | "command" => self.hide(field, QUOTED_BYTES_MIN),
                "config" => {
                    for (key, setting) in field.as_object_mut().into_iter().flatten() {
                        if !is_harmless(key, setting) {
                            self.hide(
                                setting,
                                if names_secret(key) {
                                    1
                                } else {
                                    QUOTED_BYTES_MIN
                                },
                            );
                        }
                    }
                }
                "overrides" | "acceptedSpec" | "workingTemplate" | "managedFields" => {
                    let inner = field.as_str().and_then(|it| serde_json::from_str(it).ok());
                    self.hide_fields(&mut inner.unwrap_or_else(|| field.take()));
                    *field = HIDDEN.into();
                }
                _ => self.hide_fields(field),
            }
        }
    }

    fn hide(&mut self, value: &mut Value, bytes_min: usize) {
        each_leaf(value, &mut |leaf| {
            let text = plain(leaf);
            if text.len() >= bytes_min {
                let quoted = format!("{text:?}");
                self.hidden
                    .extend([quoted[1..quoted.len() - 1].to_owned(), text]);
                self.hidden.dedup();
            }
            *leaf = HIDDEN.into();
        });
    }
}

fn each_leaf(value: &mut Value, visit: &mut impl FnMut(&mut Value)) {
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|it| each_leaf(it, visit)),
        Value::Array(items) => items.iter_mut().for_each(|it| each_leaf(it, visit)),
        leaf => visit(leaf),
    }
}

fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// True if this is a valid number or choice for a known key of `zoo.cfg`.
fn is_harmless(key: &str, value: &Value) -> bool {
    keys::find(key)
        .is_some_and(|key| key.allowed != Allowed::Text && key.allowed.admits(&plain(value)))
}

fn names_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace(['_', '-'], "");
    SECRET_NAMES.iter().any(|part| name.contains(part))
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Leaves longer words alone, so that an annotation "zookeeper" does not spoil the names of all
/// metrics.
fn without_word(text: &str, secret: &str) -> String {
    let (mut clean, mut from) = (String::new(), 0);
    for (at, _) in text.match_indices(secret) {
        let end = at + secret.len();
        if !text[..at].ends_with(is_in_word) && !text[end..].starts_with(is_in_word) {
            clean.extend([&text[from..at], HIDDEN]);
            from = end;
        }
    }
    clean + &text[from..]
}

fn without_pem(text: &str) -> String {
    let mut parts = text.split("-----BEGIN ");
    let mut clean = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        clean.extend([HIDDEN, part.find("-----END ").map_or("", |at| &part[at..])]);
    }
    clean
}

/// Hides the user and the query of a URL, and the hash in an identity `user:HASH`.
fn clean_word(word: &str) -> String {
    if let Some((scheme, rest)) = word.split_once("://") {
        let query = rest.find(['?', '#']).unwrap_or(rest.len());
        let host = rest.rfind('@').unwrap_or(0);
        // An `@` after a `?` may end a password or be part of the query. Then nothing is kept.
        let mark = |is_cut: bool| if is_cut { HIDDEN } else { "" };
        let middle = rest.get(host..query).unwrap_or_default();
        return format!(
            "{scheme}://{}{middle}{}",
            mark(host > 0),
            mark(query < rest.len())
        );
    }
    let is_hash = |text: &str| {
        let rest = text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "+/".contains(c));
        text.len() - rest.len() >= SHA1_DIGITS && rest.starts_with('=')
    };
    match word
        .match_indices(':')
        .find(|(at, _)| is_hash(&word[at + 1..]))
    {
        Some((at, _)) => format!("{}:{HIDDEN}", &word[..at]),
        None => word.to_owned(),
    }
}

/// Cuts a line after `password=`, `"token":` or `<Signature>`. Nothing tells where such a value
/// ends.
fn without_assignment(line: String) -> String {
    let is_secret = |at: usize| {
        let before = line[..at].trim_end_matches(['"', '\'', '\\', ' ']);
        before
            .rsplit(|c| !is_in_word(c) && c != '-')
            .next()
            .is_some_and(names_secret)
    };
    match line
        .match_indices(['=', ':', '>'])
        .map(|(at, _)| at)
        .find(|at| is_secret(*at))
    {
        Some(at) => format!("{}{HIDDEN}", &line[..=at]),
        None => line,
    }
}

const HIDDEN: &str = "[hidden]";
/// Shorter values, such as "true", would match all over a log.
const QUOTED_BYTES_MIN: usize = 6;
/// The shortest hash of a password, in Base64 without its padding.
const SHA1_DIGITS: usize = 27;
const SECRET_NAMES: [&str; 11] = [
    "passw",
    "secret",
    "token",
    "credential",
    "signature",
    "authorization",
    "accesskey",
    "accountkey",
    "privatekey",
    "superdigest",
    "canonicalrequest",
];
