//! The rule for settings that the table of keys does not allow: where Apache starts, this server
//! starts, and means the same.
//!
//! It refuses where Apache does, and where going on would protect less than the file asks for. Even
//! that counts only if the server uses the key's [`Feature`]. The operator does not use this rule:
//! it holds manifests to the table.

use zoo::keys::{self, Allowed, Key, Support};

use super::encoding::as_typed;

/// The outcome for one setting. Each text is a whole message.
pub(super) enum Verdict {
    /// The value counts as it is.
    Fine,
    /// The setting is harmless, and there is something good to know.
    Note(String),
    /// The server warns, and goes on with this value.
    Instead(&'static str, String),
    /// The server warns, and goes on.
    Doubt(String),
    /// The server does not start if it uses this feature.
    Refusal(Feature, String),
}

/// A part of the server that a configuration may leave unused.
#[derive(Clone, Copy)]
pub(super) enum Feature {
    Always,
    Ensemble,
    ClientTls,
    QuorumTls,
    MetricsTls,
    Admin,
    ClientSasl,
}

impl Feature {
    /// The feature that a key belongs to.
    fn of(name: &str) -> Self {
        let found = FEATURES.iter().find(|(start, _)| name.starts_with(start));
        found.map_or(Self::Always, |(_, feature)| *feature)
    }
}

/// Judges the value of a known key.
pub(super) fn known(key: &Key, value: &str) -> Verdict {
    let name = key.name;
    let refusal = |text| Verdict::Refusal(Feature::of(name), text);
    let setting = format!("{name}={}", shown(value));
    match (key.support, key.allowed.admits(value)) {
        (Support::Meaningless(why), _) => meaningless(name, why),
        (Support::Used, true) => match slip(value) {
            Some(slip) => Verdict::Doubt(format!("{name} is taken as it is written ({slip})")),
            None => Verdict::Fine,
        },
        _ if !value.is_empty() && value.eq_ignore_ascii_case(key.default) => Verdict::Fine,
        (_, true) if value == key.default => Verdict::Fine,
        (Support::Used | Support::NotYet, false) => not_allowed(key, value),
        (Support::Never(why), _) if asks_for_protection(key, value) => {
            refusal(format!("{setting} is refused: {why}"))
        }
        (Support::Never(why), _) => {
            Verdict::Instead(key.default, format!("{setting} has no effect: {why}"))
        }
        (Support::Refused, _) if asks_for_protection(key, value) => refusal(format!(
            "{setting} is not supported yet; remove it, if this server may run without it"
        )),
        (Support::NotYet | Support::Refused, _) => {
            Verdict::Doubt(format!("{setting} is not supported yet and has no effect"))
        }
    }
}

/// Judges a key that is not in the table. `is_set` tells if the file has a known key. The value may
/// be a secret.
pub(super) fn unknown(name: &str, value: &str, is_set: impl Fn(&str) -> bool) -> Verdict {
    let near = keys::nearest(name).and_then(keys::find);
    let meant = near.map(|near| format!("; did you mean {}?", near.name));
    let hint = hint(name) + &meant.unwrap_or_default();
    let missed = near.filter(|near| {
        !is_set(near.name)
            && !value.eq_ignore_ascii_case(near.default)
            && asks_for_protection(near, value)
    });
    match (keys::find_family(name), missed) {
        (Some(Support::Used), _) => Verdict::Fine,
        (Some(Support::Meaningless(why)), _) => meaningless(name, why),
        (Some(Support::Refused), Some(near)) => Verdict::Refusal(
            Feature::of(near.name),
            format!("{name} is unknown, and a key for protection is never ignored{hint}"),
        ),
        (Some(Support::Never(why)), _) if near.is_none() => {
            Verdict::Doubt(format!("{name} has no effect: {why}{hint}"))
        }
        (Some(Support::NotYet | Support::Never(_) | Support::Refused) | None, _) => {
            let name = as_typed(name);
            Verdict::Doubt(format!("the key {name} is unknown and has no effect{hint}"))
        }
    }
}

/// The likely cause of a wrong text, to append to a message; empty if there is none.
pub(super) fn hint(text: &str) -> String {
    let foreign = "it has a character outside ASCII, perhaps an invisible one";
    let is_foreign = !text.is_ascii() && !text.contains('#');
    let cause = is_foreign.then_some(foreign).or(slip(text));
    let cause = cause.or(text.contains('#').then_some(COMMENT));
    cause.map(|cause| format!(" ({cause})")).unwrap_or_default()
}

/// A habit from other kinds of files that changes a value in this one.
fn slip(value: &str) -> Option<&'static str> {
    if value.contains(" #") || value.contains("\t#") {
        Some(COMMENT)
    } else if value.starts_with(QUOTES) && value.ends_with(QUOTES) {
        Some("quotes are part of the value")
    } else if value.contains("${") {
        Some("variables are not replaced")
    } else if as_typed(value) != value || value.ends_with(['\u{c2}', '\u{c3}']) {
        // Trimming takes the second byte of a no-break space, and of some letters.
        Some("the file is read as ISO 8859-1, not UTF-8; write characters outside ASCII as \\uXXXX")
    } else {
        None
    }
}

/// A value for a message, without the text of a comment.
fn shown(value: &str) -> String {
    match value.split_once('#') {
        Some((before, _)) => format!("{}# …", as_typed(before)),
        None => as_typed(value),
    }
}

fn meaningless(name: &str, why: &str) -> Verdict {
    Verdict::Note(format!("{name} has no meaning in this server: {why}"))
}

fn not_allowed(key: &Key, value: &str) -> Verdict {
    let complaint = key.complaint(&shown(value)).unwrap_or_default();
    let text = format!("{} {complaint}{}", key.name, hint(value));
    match stand_in(key, value) {
        None => Verdict::Refusal(Feature::of(key.name), text),
        Some("") => Verdict::Instead("", format!("{text}; it is ignored")),
        Some(other) => Verdict::Instead(other, format!("{text}; it counts as {other}")),
    }
}

/// The value that counts for one that is not allowed; `None` if there is none to go on with.
fn stand_in(key: &Key, value: &str) -> Option<&'static str> {
    let least = RAISED.iter().find(|(name, _)| *name == key.name);
    if let (Some((_, least)), Some(number)) = (least, keys::number(value))
        && Some(number) < keys::number(least)
    {
        return Some(least);
    }
    if PARSED.contains(&key.name) || asks_for_protection(key, value) {
        return None;
    }
    Some(match key.allowed {
        // Apache opens this port for all but `false`, also for `no`. A port that the file wants
        // closed stays closed here.
        Allowed::TrueFalse if key.name == "admin.enableServer" && !means_off(value) => "true",
        // Java takes all but `true` for false.
        Allowed::TrueFalse => "false",
        _ => key.default,
    })
}

/// True if a setting may ask for protection that the server would not give by ignoring it.
fn asks_for_protection(key: &Key, value: &str) -> bool {
    let name = key.name.trim_start_matches("metricsProvider.");
    match name.replace("ssl.quorum.", "ssl.").as_str() {
        // The default allows TLS 1.2 and nothing older.
        "ssl.protocol" => value.contains("1.3"),
        name if !PROTECTING.contains(&name) => false,
        _ if key.allowed == Allowed::TrueFalse => !means_off(value),
        _ if key.allowed == Allowed::Origins => true,
        _ => !keys::is_off(value),
    }
}

/// True if a person who wrote this wanted something off.
fn means_off(value: &str) -> bool {
    let word = value.split('#').next().unwrap_or_default();
    let word = word.trim_matches(|c: char| !c.is_ascii_alphanumeric());
    ["", "false", "no", "off", "0"].contains(&word.to_ascii_lowercase().as_str())
}

const COMMENT: &str = "# begins a comment only at the start of a line";

const QUOTES: [char; 2] = ['"', '\''];

/// The used keys whose wrong values stop Apache, too (docs/internals/protocol.md §7.2). It reads
/// the others as Java's system properties, which fall back in silence.
const PARSED: &[&str] = &[
    "clientPort",
    "secureClientPort",
    "tickTime",
    "initLimit",
    "syncLimit",
    "minSessionTimeout",
    "maxSessionTimeout",
    "maxClientCnxns",
    "peerType",
    "syncEnabled",
    "electionAlg",
    "quorumListenOnAllIPs",
    "standaloneEnabled",
    "reconfigEnabled",
    "sslQuorum",
    "portUnification",
    "autopurge.snapRetainCount",
    "autopurge.purgeInterval",
];

/// The keys for which every lower number means the same as this one.
const RAISED: &[(&str, &str)] = &[
    ("autopurge.snapRetainCount", "3"),
    ("autopurge.purgeInterval", "0"),
    ("maxClientCnxns", "0"),
    ("minSessionTimeout", "0"),
    ("snapCount", "2"),
    ("snapSizeLimitInKb", "-1"),
    ("admin.rateLimiterIntervalInMS", "0"),
];

/// The keys that protect data or access. `ssl.` stands for all three families of TLS.
const PROTECTING: &[&str] = &[
    "oraclePath",
    "standby",
    "sites",
    "confinement",
    "quorum.allowFrom",
    "quorum.auth.enableSasl",
    "quorum.auth.learnerRequireSasl",
    "quorum.auth.serverRequireSasl",
    "sslQuorum",
    "client.plainFrom",
    "ssl.enabledProtocols",
    "ssl.ciphersuites",
    "ssl.hostnameVerification",
    "ssl.clientHostnameVerification",
    "ssl.crl",
    "ssl.ocsp",
    "ssl.authProvider",
    "ssl.context.supplier.class",
    "ssl.need.client.auth",
    "httpsPort",
    "admin.forceHttps",
    "admin.needClientAuth",
    "sessionRequireClientSASLAuth",
    "enforce.auth.enabled",
    "sasl.bindSessions",
    "DigestAuthenticationProvider.digestAlg",
];

/// The features of keys, by how their names begin. The first match counts.
const FEATURES: &[(&str, Feature)] = &[
    ("ssl.quorum.", Feature::QuorumTls),
    ("ssl.", Feature::ClientTls),
    ("metricsProvider.ssl.", Feature::MetricsTls),
    ("admin.", Feature::Admin),
    ("quorum", Feature::Ensemble),
    ("sslQuorum", Feature::Ensemble),
    ("initLimit", Feature::Ensemble),
    ("syncLimit", Feature::Ensemble),
    ("syncEnabled", Feature::Ensemble),
    ("electionAlg", Feature::Ensemble),
    ("oraclePath", Feature::Ensemble),
];
