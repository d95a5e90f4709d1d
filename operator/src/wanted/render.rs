//! Renders a member's `zoo.cfg`. Pure: text from a template, the member's own settings and a membership.

use std::fmt::Write as _;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use sha1::{Digest, Sha1};

use crate::membership::{Membership, Role};
use crate::wanted::desired::Template;

/// The settings in a `zoo.cfg` that are a member's own.
#[derive(Clone, Debug, PartialEq)]
pub struct Place<'a> {
    /// Folder of its data.
    pub data_dir: &'a str,
    /// Folder of its transaction log, if that is separate.
    pub log_dir: Option<&'a str>,
    /// Address that it listens on for clients.
    pub client_host: &'a str,
    /// Port for clients.
    pub client_port: u16,
    /// Port for metrics.
    pub metrics_port: u16,
    /// `super:…`, made by [`super_digest`].
    pub super_digest: &'a str,
}

/// Where a member gets the membership from when it starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipSource {
    /// From `server.N` lines, for a member that starts for the first time.
    Servers(Membership),
    /// The lines of its previous file: `server.N`, `group.N`, `weight.N` and `dynamicConfigFile`. Once a member has
    /// run, what it wrote there is authoritative; with any other list it might form a quorum of its own.
    Kept(Vec<String>),
}

/// Renders the whole file.
pub fn zoo_cfg(
    template: &Template,
    place: &Place<'_>,
    role: Role,
    source: &MembershipSource,
) -> String {
    let mut text =
        String::from("# Written by zookeeper-operator: change the ensemble's manifest instead.\n");
    for (key, value) in &template.keys {
        line(&mut text, key, value);
    }
    line(
        &mut text,
        "DigestAuthenticationProvider.superDigest",
        place.super_digest,
    );
    line(
        &mut text,
        "sessionSecret",
        &session_secret(place.super_digest),
    );
    line(&mut text, "clientPort", &place.client_port.to_string());
    line(&mut text, "clientPortAddress", place.client_host);
    line(&mut text, "dataDir", place.data_dir);
    if let Some(log_dir) = place.log_dir {
        line(&mut text, "dataLogDir", log_dir);
    }
    line(&mut text, "metricsProvider.className", PROMETHEUS);
    line(&mut text, "metricsProvider.httpHost", place.client_host);
    line(
        &mut text,
        "metricsProvider.httpPort",
        &place.metrics_port.to_string(),
    );
    if role == Role::Observer {
        line(&mut text, "peerType", "observer");
    }
    let lines = match source {
        MembershipSource::Servers(membership) => &membership.lines(),
        MembershipSource::Kept(lines) => lines,
    };
    for membership in lines {
        text.push_str(membership);
        text.push('\n');
    }
    text
}

/// A new `zoo.cfg` with the session secret of the ensemble's `existing` files, if there are any. It must outlast the superuser's
/// password: a member with another secret tells each client that comes back that its session has expired.
pub fn with_kept_session_secret(
    zoo_cfg: &str,
    mut existing: impl Iterator<Item = impl AsRef<str>>,
) -> String {
    let secret_line = |file: &str| {
        let found = file.lines().find(|line| line.starts_with("sessionSecret="));
        found.map(str::to_owned)
    };
    let kept = existing.find_map(|file| secret_line(file.as_ref()));
    match secret_line(zoo_cfg).zip(kept) {
        Some((new, kept)) => zoo_cfg.replace(new.as_str(), &kept),
        None => zoo_cfg.to_owned(),
    }
}

/// The lines of an existing `zoo.cfg` that define the membership.
pub fn membership_lines(zoo_cfg: &str) -> Vec<String> {
    let lines = zoo_cfg.lines().map(str::trim);
    let about = |line: &str| MEMBERSHIP_KEYS.iter().any(|key| line.starts_with(key));
    lines
        .filter(|line| about(line))
        .map(str::to_owned)
        .collect()
}

/// The role in an existing `zoo.cfg`: an observer if it says `peerType=observer`.
pub fn peer_type(zoo_cfg: &str) -> Role {
    let observer = zoo_cfg
        .lines()
        .any(|line| line.trim() == "peerType=observer");
    if observer {
        Role::Observer
    } else {
        Role::Voter
    }
}

/// The digest by which a server recognises the superuser: `super:base64(SHA1("super:PASSWORD"))`.
pub fn super_digest(password: &str) -> String {
    let digest = Sha1::digest(format!("super:{password}").as_bytes());
    format!("super:{}", BASE64_STANDARD.encode(digest))
}

/// The secret from which the passwords of a new ensemble's sessions are derived. Anyone who may know the digest may know
/// it too.
fn session_secret(super_digest: &str) -> String {
    BASE64_STANDARD.encode(Sha1::digest(
        format!("sessions of {super_digest}").as_bytes(),
    ))
}

/// One line, with backslashes escaped as a properties file requires.
fn line(text: &mut String, key: &str, value: &str) {
    let value = value.replace('\\', "\\\\");
    writeln!(text, "{key}={value}").expect("a String takes all that is written to it");
}

/// The setting that keeps a server with an empty disk from beginning a history, even if no voter has one.
pub const NO_NEW_HISTORY: (&str, &str) = ("db.autocreate", "false");

const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
const MEMBERSHIP_KEYS: [&str; 4] = ["server.", "group.", "weight.", "dynamicConfigFile"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_superusers_digest_is_apaches() {
        assert_eq!(super_digest("test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    }
}
