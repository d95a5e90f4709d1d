//! The keys of `zoo.cfg` that a running server follows. A new one is a field of [`Live`] and a row
//! of [`KEYS`].

use std::path::Path;

use node_core::zxid::ServerId;
use zoo::keys::{self, HOLD_WRITES, LOG_LEVEL, NEAR_SERVERS, SESSION_GRACE, ZONE};
use zoo::site::{Admission, SITES, SITES_PORT};

use super::site::AdmittedSites;
use super::{ConfigError, Problem, dynamic, properties, values};

/// Their values, apart from the log level, which has a thread of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Live {
    pub(crate) zone: Option<String>,
    pub(crate) session_grace: u32,
    pub(crate) holds_writes: bool,
    pub(crate) near_servers: Vec<ServerId>,
    pub(crate) sites: AdmittedSites,
}

/// Takes a key's value, which is valid, or `None` if the file does not set it.
type Take = fn(&mut Live, Option<&str>);

const KEYS: [(&str, Take); 6] = [
    (HOLD_WRITES, |live, value| {
        live.holds_writes = value.is_some_and(|it| it.eq_ignore_ascii_case("true"));
    }),
    (ZONE, |live, value| live.zone = value.map(str::to_owned)),
    (SESSION_GRACE, |live, value| {
        live.session_grace = value.and_then(|it| it.parse().ok()).unwrap_or(0);
    }),
    (NEAR_SERVERS, |live, value| {
        let ids = value.and_then(keys::server_ids).unwrap_or_default();
        live.near_servers = ids.into_iter().map(ServerId).collect();
    }),
    (SITES_PORT, |live, value| {
        let port = value.and_then(|it| keys::number(it)?.try_into().ok());
        live.sites.port = port.unwrap_or(zoo::site::PORT);
    }),
    (SITES, |live, value| {
        live.sites.sites = value.and_then(Admission::parse_all).unwrap_or_default();
    }),
];

impl Default for Live {
    fn default() -> Self {
        Self {
            zone: None,
            session_grace: 0,
            holds_writes: false,
            near_servers: Vec::new(),
            sites: AdmittedSites {
                port: zoo::site::PORT,
                sites: Vec::new(),
            },
        }
    }
}

impl Live {
    /// Takes the values of a `zoo.cfg`, and returns what is wrong with any. A wrong value does not
    /// count as absent: a typo in one entry of `sites` would lock out all sites. Nor does it hold
    /// up the other keys, which may revoke a site.
    pub(crate) fn follow(&mut self, path: &Path) -> Result<Vec<Problem>, ConfigError> {
        let entries = values::read_file(path)?;
        let mut problems = Vec::new();
        for (key, take) in KEYS {
            match value(path, &entries, key) {
                Ok(value) => take(self, value),
                Err(problem) => problems.push(problem),
            }
        }
        Ok(problems)
    }
}

/// Reads only `logLevel` from a `zoo.cfg`; `None` if that does not set it.
pub(crate) fn log_level(path: &Path) -> Result<Option<tracing::Level>, ConfigError> {
    let entries = values::read_file(path)?;
    let level = value(path, &entries, LOG_LEVEL).map_err(|it| ConfigError::Problems(vec![it]))?;
    Ok(level.and_then(|it| it.parse().ok()))
}

/// `None` if the file does not set the key.
fn value<'a>(
    path: &Path,
    entries: &'a [properties::Entry],
    name: &str,
) -> Result<Option<&'a str>, Problem> {
    let entry = entries.iter().rfind(|it| dynamic::bare_key(it) == name);
    let Some(entry) = entry.filter(|it| !it.value.is_empty()) else {
        return Ok(None);
    };
    let key = keys::find(name).expect("the key is in the table");
    let Some(complaint) = key.complaint(&entry.value) else {
        return Ok(Some(&entry.value));
    };
    let text = format!("{name} {complaint}");
    Err(Problem::at(path, Some(entry.line), text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_key_keeps_its_value_and_holds_up_no_other() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut live = Live::default();
        let mut follow = |text: &str| {
            std::fs::write(&file, text).unwrap();
            let problems = live.follow(file.path()).unwrap().len();
            (problems, live.sites.sites.len(), live.session_grace)
        };
        let sites = format!("sites=eu/108-127/{}\n", "a".repeat(64));
        assert_eq!(follow(&format!("{sites}sessionGrace=101")), (1, 1, 0));
        assert_eq!(follow("sites=eu/108-127/abc\nsessionGrace=3"), (1, 1, 3));
        assert_eq!(follow("sessionGrace=101"), (1, 0, 3));
        assert_eq!(follow(""), (0, 0, 0));
    }
}
