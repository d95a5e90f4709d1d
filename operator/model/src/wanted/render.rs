//! Renders a member's `zoo.cfg`. Pure: text from a template, the member's own settings and a
//! membership.

use std::fmt::Write as _;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use sha1::{Digest, Sha1};
use zoo::answers::{CLIENT_TLS, QUORUM_TLS};

use crate::membership::{Membership, Role};
use crate::stage::{Clients, Servers, TlsStage};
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
    /// Folder from which it reads that digest and the session secret; `None` if they are to stand
    /// in `zoo.cfg`.
    pub secrets_dir: Option<&'a str>,
    /// File with its key and certificate.
    pub key_store: &'a str,
    /// File with the trusted CAs.
    pub trust_store: &'a str,
    /// Addresses of its probes, which need no TLS even if all clients do.
    pub probes_from: &'a str,
}

/// Where a member gets the membership from when it starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipSource {
    /// From `server.N` lines, for a member that starts for the first time.
    Servers(Membership),
    /// The lines of its previous file: `server.N`, `group.N`, `weight.N` and `dynamicConfigFile`.
    /// Once a member has run, what it wrote there is authoritative; with any other list it might
    /// form a quorum of its own.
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
    secret_lines(&mut text, place);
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
    tls_lines(&mut text, template.stage, place);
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

/// The session secret in the ensemble's `existing` files, if one has it. It must outlast the
/// superuser's password: a member with another secret tells each client that comes back that its
/// session has expired.
pub fn kept_session_secret(mut existing: impl Iterator<Item = impl AsRef<str>>) -> Option<String> {
    existing.find_map(|file| {
        let mut pairs = file
            .as_ref()
            .lines()
            .filter_map(|line| line.split_once('='));
        let found = pairs.find(|(key, _)| *key == SESSION_SECRET);
        found.map(|(_, secret)| secret.to_owned())
    })
}

/// A new `zoo.cfg` with the `kept` session secret in place of its own, if there are both.
pub fn with_session_secret(zoo_cfg: &str, kept: Option<&str>) -> String {
    match kept_session_secret([zoo_cfg].iter()).zip(kept) {
        Some((own, kept)) => zoo_cfg.replace(&own, kept),
        None => zoo_cfg.to_owned(),
    }
}

/// An existing `zoo.cfg` with this digest of the superuser. `None` if it has that one, or names a
/// file for it.
pub fn with_super_digest(zoo_cfg: &str, digest: &str) -> Option<String> {
    let mut pairs = zoo_cfg.lines().filter_map(|line| line.split_once('='));
    let (_, own) = pairs.find(|(key, own)| *key == SUPER_DIGEST && *own != digest)?;
    Some(zoo_cfg.replace(
        &format!("{SUPER_DIGEST}={own}"),
        &format!("{SUPER_DIGEST}={digest}"),
    ))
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

/// The secret from which the passwords of a new ensemble's sessions are derived. Anyone who may
/// know the digest may know it too.
pub fn session_secret(super_digest: &str) -> String {
    BASE64_STANDARD.encode(Sha1::digest(
        format!("sessions of {super_digest}").as_bytes(),
    ))
}

fn secret_lines(text: &mut String, place: &Place<'_>) {
    let Some(dir) = place.secrets_dir else {
        line(text, SUPER_DIGEST, place.super_digest);
        return line(text, SESSION_SECRET, &session_secret(place.super_digest));
    };
    for key in [SUPER_DIGEST, SESSION_SECRET] {
        line(text, &format!("{key}Path"), &format!("{dir}/{key}"));
    }
}

/// The keys for TLS that depend on where a member runs.
fn tls_lines(text: &mut String, stage: TlsStage, place: &Place<'_>) {
    let families = [
        (stage.servers != Servers::Plain).then_some(QUORUM_TLS),
        (stage.clients != Clients::Plain).then_some(CLIENT_TLS),
    ];
    for family in families.into_iter().flatten() {
        for (store, file) in [
            ("keyStore", place.key_store),
            ("trustStore", place.trust_store),
        ] {
            line(text, &format!("{family}{store}.location"), file);
            line(text, &format!("{family}{store}.type"), "PEM");
        }
    }
    if stage.clients == Clients::TlsOnly {
        line(text, "client.plainFrom", place.probes_from);
    }
}

/// A value as a properties file requires it. Servers read ISO 8859-1, so all but printable ASCII is
/// escaped.
pub fn escaped(value: &str) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(b'\\') => "\\\\".to_owned(),
        Ok(plain @ b' '..=b'~') => char::from(plain).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    value.encode_utf16().map(escape).collect()
}

fn line(text: &mut String, key: &str, value: &str) {
    let value = escaped(value);
    writeln!(text, "{key}={value}").expect("a String takes all that is written to it");
}

/// The setting that keeps a server with an empty disk from beginning a history, even if no voter
/// has one.
pub const NO_NEW_HISTORY: (&str, &str) = ("db.autocreate", "false");

/// The key of the superuser's digest, and the name of its file in [`Place::secrets_dir`].
pub const SUPER_DIGEST: &str = "DigestAuthenticationProvider.superDigest";
/// The same for the session secret.
pub const SESSION_SECRET: &str = "sessionSecret";

const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
const MEMBERSHIP_KEYS: [&str; 4] = ["server.", "group.", "weight.", "dynamicConfigFile"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_character_beyond_16_bits_takes_two_escapes_as_in_java() {
        assert_eq!(escaped("a\u{1f4be}"), "a\\ud83d\\udcbe");
    }

    #[test]
    fn the_superusers_digest_is_apaches() {
        assert_eq!(super_digest("test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    }
}
