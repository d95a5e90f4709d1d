//! A container's environment as a value. An empty variable counts as absent, as in the images'
//! scripts. So does the address of a Service: for one named `zookeeper-client`, Kubernetes sets
//! `ZOOKEEPER_CLIENT_PORT=tcp://…`.

use std::collections::BTreeMap;

use super::wrong;
use crate::config::{ConfigError, encoding};

/// Values by their names.
pub struct Variables(BTreeMap<String, String>);

impl<T: Into<String>> FromIterator<(T, T)> for Variables {
    fn from_iter<I: IntoIterator<Item = (T, T)>>(pairs: I) -> Self {
        let pairs = pairs.into_iter();
        Self(
            pairs
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
        )
    }
}

impl Variables {
    /// Gives each variable `X` the content of the file that `X_FILE` names. Bitnami skips a file
    /// that it cannot read; that could leave a server open.
    pub fn with_files(
        mut self,
        read: impl Fn(&str) -> Result<Vec<u8>, ConfigError>,
    ) -> Result<Self, ConfigError> {
        let mut supplied = Vec::new();
        for (name, path) in self.below("") {
            let Some(target) = name.strip_suffix("_FILE").filter(|it| may_be_in_file(it)) else {
                continue;
            };
            let bytes = read(path).map_err(|error| wrong(format!("{name}: {error}")))?;
            let text = encoding::text(&bytes);
            if text.contains(['\0', '\u{fffd}']) {
                return Err(wrong(format!("{name}: save {path} as UTF-8")));
            }
            supplied.push((target.to_owned(), text));
        }
        self.0.extend(supplied);
        Ok(self)
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let is_service = |value: &str| name.ends_with("_PORT") && value.contains("://");
        Some(self.0.get(name)?.trim()).filter(|value| !value.is_empty() && !is_service(value))
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, ConfigError> {
        self.get(name)
            .ok_or_else(|| wrong(format!("{name} is needed, but has no value; set it")))
    }

    /// The variables whose names begin like this, without that beginning.
    pub(super) fn below(&self, start: &str) -> impl Iterator<Item = (&str, &str)> {
        let names = self.0.keys();
        names.filter_map(move |name| name.strip_prefix(start).zip(self.get(name)))
    }

    /// A server's number; 1 if it is absent.
    pub(super) fn id(&self, name: &str) -> Result<String, ConfigError> {
        let text = self.get(name).unwrap_or("1");
        match text.parse::<u64>() {
            Ok(id) => Ok(id.to_string()),
            Err(_) => Err(wrong(format!(
                "{name} is {text:?}, but it must be this server's number in {}_SERVERS",
                name.split('_').next().unwrap_or_default()
            ))),
        }
    }

    /// A switch that concerns protection. Bitnami takes an unknown word for no; here it is an
    /// error.
    pub(super) fn switch(&self, name: &str) -> Result<Option<bool>, ConfigError> {
        let unknown = |text| wrong(format!("{name} is {text:?}, but it must be yes or no"));
        self.get(name)
            .map(|text| truth(text).ok_or_else(|| unknown(text)))
            .transpose()
    }

    /// The parts between commas, semicolons and blanks.
    pub(super) fn list(&self, name: &str) -> Vec<&str> {
        let text = self.get(name).unwrap_or_default();
        let parts = text.split(|c: char| c == ',' || c == ';' || c.is_ascii_whitespace());
        parts.filter(|part| !part.is_empty()).collect()
    }

    /// The parts between blanks.
    pub(super) fn words(&self, name: &str) -> Vec<&str> {
        self.get(name)
            .unwrap_or_default()
            .split_ascii_whitespace()
            .collect()
    }
}

pub(super) fn truth(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "yes" | "true" | "1" => Some(true),
        "no" | "false" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// False for the variables of other programs, and where the name with `_FILE` has a meaning of its
/// own.
fn may_be_in_file(name: &str) -> bool {
    match name.strip_prefix("ZOO_") {
        Some("CONF" | "LOG" | "PID") => false,
        Some(rest) => !rest.ends_with("STORE") && !rest.starts_with("CFG_"),
        None => ["JVMFLAGS", "ALLOW_ANONYMOUS_LOGIN", "ALLOW_EMPTY_PASSWORD"].contains(&name),
    }
}
