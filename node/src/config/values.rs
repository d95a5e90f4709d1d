//! The values of one `zoo.cfg`, checked against the table of keys. Collects all problems, not just
//! the first.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::encoding;
use super::properties::{self, Entry};
use super::rule::{self, Feature, Verdict};
use super::{ConfigError, Problem, Warning};
use node_core::limits;
use zoo::keys::{self, Allowed, Key, Support};
use zoo::network::Origins;

/// Reads a properties file.
pub(super) fn read_file(path: &Path) -> Result<Vec<Entry>, ConfigError> {
    parse(path, &read_bytes(path)?)
}

/// Reads the content of a configuration file.
pub(super) fn read_bytes(path: &Path) -> Result<Vec<u8>, ConfigError> {
    let io_error = |source| ConfigError::Io {
        act: "read",
        path: path.to_owned(),
        source,
    };
    let mut bytes = Vec::new();
    let mut file = fs::File::open(path)
        .map_err(io_error)?
        .take(limits::CONFIG_FILE_BYTES + 1);
    file.read_to_end(&mut bytes).map_err(io_error)?;
    if bytes.len() as u64 > limits::CONFIG_FILE_BYTES {
        return Err(io_error(io::Error::new(
            io::ErrorKind::FileTooLarge,
            "too long for a configuration",
        )));
    }
    Ok(bytes)
}

/// Parses the content of a properties file.
pub(super) fn parse(path: &Path, bytes: &[u8]) -> Result<Vec<Entry>, ConfigError> {
    if encoding::plain(bytes).contains(&0) {
        let text = "it has zero bytes, like UTF-16 without a byte order mark; save it as UTF-8";
        return Err(ConfigError::Problems(vec![Problem::at(
            path,
            None,
            text.to_owned(),
        )]));
    }
    properties::parse(bytes)
        .map_err(|e| ConfigError::Problems(vec![Problem::at(path, Some(e.line), e.to_string())]))
}

/// The values of a file, and the problems found so far.
pub(super) struct Values {
    path: PathBuf,
    known: BTreeMap<&'static str, Entry>,
    /// The keys whose value was replaced by the default.
    defaulted: Vec<&'static str>,
    /// The entries of families whose keys all count, such as `superUser.1`.
    numbered: Vec<Entry>,
    /// Problems that count only if a feature is used, each with its entry.
    refusals: Vec<(Feature, Entry, String)>,
    pub(super) problems: Vec<Problem>,
    pub(super) warnings: Vec<Warning>,
}

impl Values {
    /// Takes the last entry of each key, and applies the [`rule`] to it.
    pub(super) fn new(path: &Path, entries: Vec<Entry>) -> Self {
        let mut values = Self {
            path: path.to_owned(),
            known: BTreeMap::new(),
            defaulted: Vec::new(),
            numbered: Vec::new(),
            refusals: Vec::new(),
            problems: Vec::new(),
            warnings: Vec::new(),
        };
        let mut unknown = Vec::new();
        for entry in entries {
            let line = Some(entry.line);
            let Some(key) = keys::find(&entry.key) else {
                unknown.push(entry);
                continue;
            };
            if let Some(before) = values.known.insert(key.name, entry) {
                values.warn(line, set_again(key.name, before.line));
            }
        }
        for (name, mut entry) in std::mem::take(&mut values.known) {
            let verdict = rule::known(key(name), &entry.value);
            if matches!(verdict, Verdict::Instead(value, _) if value == key(name).default) {
                values.defaulted.push(name);
            }
            values.follow(verdict, &mut entry);
            values.known.insert(name, entry);
        }
        for mut entry in unknown {
            let is_set = |name: &str| values.line(name).is_some();
            let verdict = rule::unknown(&entry.key, &entry.value, is_set);
            values.follow(verdict, &mut entry);
            if keys::find_family(&entry.key) == Some(Support::Used) {
                values.numbered.retain(|before| before.key != entry.key);
                values.numbered.push(entry);
            }
        }
        values
    }

    fn follow(&mut self, verdict: Verdict, entry: &mut Entry) {
        let line = Some(entry.line);
        match verdict {
            Verdict::Fine => {}
            Verdict::Note(text) => self.note(line, text),
            Verdict::Doubt(text) => self.warn(line, text),
            Verdict::Instead(value, text) => {
                value.clone_into(&mut entry.value);
                self.warn(line, text);
            }
            Verdict::Refusal(feature, text) => self.refusals.push((feature, entry.clone(), text)),
        }
    }

    /// Adds a problem with a key that is set. It counts only if the feature is used.
    pub(super) fn refuse(&mut self, feature: Feature, name: &str, text: String) {
        let entry = self.known.get(name).cloned();
        self.refusals
            .extend(entry.map(|entry| (feature, entry, text)));
    }

    /// Turns each refusal into a problem, or into a warning if there is a reason why its feature is
    /// unused.
    pub(super) fn settle(&mut self, why_unused: impl Fn(Feature) -> Option<&'static str>) {
        for (feature, Entry { line, key, .. }, text) in std::mem::take(&mut self.refusals) {
            match why_unused(feature) {
                Some(why) => self.warn(Some(line), format!("{key} has no effect: {why}")),
                None => self.problem(Some(line), text),
            }
        }
    }

    /// The first line with a known key that begins like this.
    pub(super) fn first_line(&self, start: &str) -> Option<usize> {
        let found = self
            .known
            .iter()
            .filter(|(name, _)| name.starts_with(start));
        found.map(|(_, entry)| entry.line).min()
    }

    /// Adds a problem.
    pub(super) fn problem(&mut self, line: Option<usize>, text: impl Into<String>) {
        self.problems.push(Problem::at(&self.path, line, text));
    }

    /// Adds a warning.
    pub(super) fn warn(&mut self, line: Option<usize>, text: impl Into<String>) {
        self.warnings.push(Warning {
            problem: Problem::at(&self.path, line, text),
            serious: true,
        });
    }

    fn note(&mut self, line: Option<usize>, text: String) {
        self.warnings.push(Warning {
            problem: Problem::at(&self.path, line, text),
            serious: false,
        });
    }

    /// A line for each key that is set, except for those that may hold a secret.
    pub(super) fn without_secrets(&self) -> String {
        let is_secret = |name: &str| {
            ["Secret", "assword", "superDigest"]
                .iter()
                .any(|part| name.contains(part))
        };
        let shown = self.known.iter().filter(|(name, _)| !is_secret(name));
        shown
            .map(|(name, entry)| format!("{name}={}\n", entry.value))
            .collect()
    }

    /// The entries of the family whose keys begin like this.
    pub(super) fn family(&self, start: &str) -> impl Iterator<Item = &Entry> {
        self.numbered.iter().filter(move |entry| {
            entry
                .key
                .trim_start_matches("zookeeper.")
                .starts_with(start)
        })
    }

    /// Line on which a key is set.
    pub(super) fn line(&self, name: &str) -> Option<usize> {
        self.known.get(name).map(|entry| entry.line)
    }

    /// True if a key is set, and its value counts.
    pub(super) fn is_chosen(&self, name: &str) -> bool {
        self.line(name).is_some() && !self.defaulted.contains(&name)
    }

    /// A text; `None` if it is empty, or missing without a default.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        let written = self.known.get(name).map(|entry| entry.value.clone());
        let value = written.unwrap_or_else(|| key(name).default.to_owned());
        (!value.is_empty()).then_some(value)
    }

    /// Reads the value of a key with `parse`. If it is not allowed, uses the default, so that one
    /// wrong value does not cause more problems.
    fn checked<T>(&self, name: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let written = self.known.get(name).and_then(|entry| parse(&entry.value));
        written.or_else(|| parse(key(name).default))
    }

    /// A number; `None` if there is neither a valid value nor a default.
    pub(super) fn number(&self, name: &str) -> Option<i64> {
        let Allowed::Number(min, max) = key(name).allowed else {
            unreachable!("{name} is a number in the table")
        };
        self.checked(name, |text| {
            keys::number(text).filter(|n| (min..=max).contains(n))
        })
    }

    /// A number that the table limits to 32 bits; 0 if there is neither a valid value nor a
    /// default.
    pub(super) fn count(&self, name: &str) -> u32 {
        self.number(name)
            .and_then(|n| u32::try_from(n).ok())
            .unwrap_or(0)
    }

    /// A number that must be present.
    pub(super) fn required_count(&mut self, name: &str, why: &str) -> u32 {
        if self.line(name).is_none() {
            let key = key(name);
            let text = format!(
                "{name} is missing: {why}; add a line like {name}=… ({})",
                key.allowed.describe(key.unit)
            );
            self.problem(None, text);
        }
        self.count(name)
    }

    /// A number that may have a fraction.
    pub(super) fn decimal(&self, name: &str) -> f64 {
        self.checked(name, keys::decimal).unwrap_or_default()
    }

    /// A size in KiB, in bytes; `None` for 0 or less.
    pub(super) fn kib(&self, name: &str) -> Option<u64> {
        let kib = self
            .number(name)
            .and_then(|n| u64::try_from(n).ok())
            .filter(|n| *n > 0)?;
        Some(kib * 1024)
    }

    /// A truth value: `true` or `false`, or `yes` or `no`, as the table says.
    pub(super) fn flag(&self, name: &str) -> bool {
        let allowed = key(name).allowed;
        self.checked(name, |text| allowed.truth(text))
            .unwrap_or(false)
    }

    /// One of the words that the table lists.
    pub(super) fn word(&self, name: &str) -> Option<&'static str> {
        let Allowed::OneOf(words) = key(name).allowed else {
            unreachable!("{name} is a word in the table")
        };
        self.checked(name, |text| {
            words
                .iter()
                .find(|word| word.eq_ignore_ascii_case(text))
                .copied()
        })
    }

    /// A duration, in hours unless it has a unit; `None` for zero.
    pub(super) fn interval(&self, name: &str) -> Option<Duration> {
        self.checked(name, keys::interval)
            .filter(|interval| !interval.is_zero())
    }

    /// A list of networks and host names.
    pub(super) fn origins(&self, name: &str) -> Origins {
        self.checked(name, Origins::parse).unwrap_or_default()
    }

    /// Adds the problems of another file.
    pub(super) fn extend(&mut self, problems: Vec<Problem>) {
        self.problems.extend(problems);
    }
}

/// The warning for a key that an earlier line has set, too.
pub(super) fn set_again(name: &str, before: usize) -> String {
    format!("{name} was already set on line {before}; this one counts")
}

fn key(name: &str) -> &'static Key {
    keys::find(name).expect("every key that is read is in the table")
}
