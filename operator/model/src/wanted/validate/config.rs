//! The `zoo.cfg` keys that a manifest may set, those that it may not, and why.
//!
//! The server's own table (`zoo::keys`) defines which keys exist and which values they take.

use std::collections::BTreeMap;

use zoo::keys::{self, Allowed, Support};

use super::{Config, Problem};
use crate::crd::Setting;

/// Validates a `config` map and returns its values as text.
pub(super) fn check(
    path: &str,
    config: &Config,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, String> {
    let mut checked = BTreeMap::new();
    for (written, setting) in config {
        // Servers accept both spellings. Only one is kept, so that they cannot contradict each
        // other.
        let key = written.strip_prefix("zookeeper.").unwrap_or(written);
        let (path, value) = (format!("{path}.{written}"), text_of(key, setting));
        let problem = match setting {
            Setting::Wrong(_) => Some(format!(
                "is {value}; expected a string, a number, true or false"
            )),
            Setting::Switch(_) | Setting::Number(_) | Setting::Text(_) => problem_of(key, &value),
        };
        match problem {
            Some(message) => problems.push(Problem::new(&path, message)),
            None if checked.insert(key.to_owned(), value).is_some() => {
                problems.push(Problem::new(
                    &path,
                    format!("{key} is given twice, with and without \"zookeeper.\""),
                ));
            }
            None => {}
        }
    }
    checked
}

/// Checks pairs of keys that can only be wrong together.
pub(super) fn check_together(
    path: &str,
    config: &BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) {
    let number = |key: &str| config.get(key).and_then(|value| keys::number(value));
    // A session timeout of 0 or less selects the default.
    let timeout = |key: &str| number(key).filter(|ms| *ms > 0);
    let tick = number("tickTime").unwrap_or(2000);
    let pairs = [
        (
            ("minSessionTimeout", "maxSessionTimeout"),
            timeout("minSessionTimeout").unwrap_or(2 * tick),
            timeout("maxSessionTimeout").unwrap_or(20 * tick),
            "2 and 20 times tickTime",
        ),
        (
            (
                "fastleader.minNotificationInterval",
                "fastleader.maxNotificationInterval",
            ),
            number("fastleader.minNotificationInterval").unwrap_or(200),
            number("fastleader.maxNotificationInterval").unwrap_or(60_000),
            "200 and 60000",
        ),
    ];
    for ((low, high), min, max, defaults) in pairs {
        if min > max {
            let message = format!(
                "{low} ({min} ms) is greater than {high} ({max} ms); the defaults are {defaults}"
            );
            let path = path.rsplit_once('.').map_or(path, |_| "spec.config");
            problems.push(Problem::new(path, message));
        }
    }
}

/// The key and value that a setting would have in `zoo.cfg`, if a new manifest may not have it.
pub(crate) fn refused_line(written: &str, setting: &Setting) -> Option<(String, String)> {
    let key = written.strip_prefix("zookeeper.").unwrap_or(written);
    let value = text_of(key, setting);
    problem_of(key, &value).map(|_| (key.to_owned(), value))
}

/// A value as written in `zoo.cfg`.
fn text_of(key: &str, value: &Setting) -> String {
    let is_yes_or_no = keys::find(key).is_some_and(|key| key.allowed == Allowed::YesNo);
    match value {
        // Some YAML parsers read an unquoted yes as true.
        Setting::Switch(true) if is_yes_or_no => "yes".to_owned(),
        Setting::Switch(false) if is_yes_or_no => "no".to_owned(),
        _ => value.to_string(),
    }
}

fn problem_of(key: &str, value: &str) -> Option<String> {
    // A server would take that prefix off, too, and find a key that was not checked here.
    if key.starts_with("zookeeper.") {
        return Some("a key may begin with \"zookeeper.\" only once".into());
    }
    if let Some((_, reason)) = OWNED.iter().find(|(owned, _)| is_owned(key, owned)) {
        return Some(format!(
            "managed by the operator, because {reason}; remove it"
        ));
    }
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if !key.chars().all(fits) {
        return Some("keys of zoo.cfg consist of letters, digits, \".\", \"_\" and \"-\"".into());
    }
    if value.contains(['\n', '\r']) {
        return Some("a value must be a single line".into());
    }
    if let Some((_, what)) = MISSING.iter().find(|(family, _)| key.starts_with(family)) {
        return Some(format!("the operator does not support {what}; remove it"));
    }
    let lacks = || Some("the servers do not support it; remove it".to_owned());
    match (keys::find(key), keys::find_family(key)) {
        (Some(known), _) if known.is_refused(value) => lacks(),
        (Some(known), _) => known.complaint(value),
        (None, Some(Support::Refused)) if !keys::is_off(value) => lacks(),
        // Users choose the names in these families, such as `superUser.1`.
        (None, Some(Support::Used)) => None,
        (None, Some(_)) if keys::nearest(key).is_none() => None,
        (None, _) => Some(match keys::nearest(key) {
            Some(near) => format!("zoo.cfg has no such key; did you mean {near:?}?"),
            None => "zoo.cfg has no such key".into(),
        }),
    }
}

/// The keys for the chart, whose admission policy makes the API server reject invalid ones.
pub fn keys_yaml() -> String {
    let mut known: Vec<&str> = keys::KEYS.iter().map(|key| key.name).collect();
    known.sort_unstable();
    let families: Vec<&str> = keys::FAMILIES.iter().map(|(family, _)| *family).collect();
    let used = keys::FAMILIES
        .iter()
        .filter(|(_, support)| *support == Support::Used);
    let open: Vec<&str> = used.map(|(family, _)| *family).collect();
    let owned: BTreeMap<&str, &str> = OWNED.into();
    let missing: BTreeMap<&str, &str> = MISSING.into();
    let keys = serde_json::json!({ "known": known, "families": families, "open": open, "owned": owned, "missing": missing });
    serde_yaml::to_string(&keys).expect("keys are plain data")
}

/// True if `owned` is this key, or its family (`server.`).
fn is_owned(key: &str, owned: &str) -> bool {
    if owned.ends_with('.') {
        key.starts_with(owned)
    } else {
        key == owned
    }
}

/// Keys that the operator manages, and why. A name that ends in `.` stands for all keys that begin
/// with it.
const OWNED: [(&str, &str); 40] = [
    ("ssl.", TLS),
    ("sslQuorum", TLS),
    ("portUnification", TLS),
    ("client.portUnification", TLS),
    ("client.plainFrom", TLS),
    ("standby", FOLLOW),
    ("standby.promoteAt", FOLLOW),
    ("clientPort", SAME_PORT),
    ("clientPortAddress", SERVICE),
    ("secureClientPort", SAME_PORT),
    ("secureClientPortAddress", SERVICE),
    (
        "db.autocreate",
        "only the operator knows whether there is already a history",
    ),
    (
        "history.",
        "the operator records how far the history has come",
    ),
    ("dataDir", "each member's data lives on its own volume"),
    ("dataLogDir", "each member's data lives on its own volume"),
    (
        "server.",
        "members join and leave with spec.voters.replicas and spec.observers.replicas",
    ),
    ("group.", MAJORITY),
    ("weight.", MAJORITY),
    ("site.dir", SITES),
    ("site.formerHome", SITES),
    ("sites", SITES),
    ("sites.port", SITES),
    ("dynamicConfigFile", RECONFIG),
    ("reconfigEnabled", RECONFIG),
    (
        "standaloneEnabled",
        "one voter is a quorum of one, so that it can grow",
    ),
    (
        "peerType",
        "voters come from spec.voters, observers from spec.observers",
    ),
    (
        "electionAlg",
        "the servers have only one election algorithm",
    ),
    ("DigestAuthenticationProvider.superDigest", SUPERUSER),
    ("DigestAuthenticationProvider.superDigestPath", SUPERUSER),
    ("sessionSecret", "it creates one for each ensemble"),
    ("sessionSecretPath", "it creates one for each ensemble"),
    ("DigestAuthenticationProvider.enabled", SUPERUSER),
    ("DigestAuthenticationProvider.digestAlg", SUPERUSER),
    ("metricsProvider.className", METRICS),
    ("metricsProvider.httpHost", METRICS),
    ("metricsProvider.httpPort", METRICS),
    ("metricsProvider.httpsPort", METRICS),
    (
        "admin.serverPort",
        "members on the same machine need different ports",
    ),
    (
        "quorumListenOnAllIPs",
        "members must listen where the others connect",
    ),
    (
        "testingonly.initialZxid",
        "it is only for ZooKeeper's own tests",
    ),
];

const SITES: &str = "spec.sites and spec.follow connect a site and its home";
const FOLLOW: &str = "spec.follow makes and promotes a standby";
const SAME_PORT: &str = "all members must have the same client port";
const SERVICE: &str = "members must listen where their Service sends clients";
const MAJORITY: &str = "the quorum is the majority of spec.voters.replicas";
const RECONFIG: &str = "the membership changes by reconfiguration only";
const SUPERUSER: &str = "it reconfigures the ensemble as the superuser";
const METRICS: &str = "metrics are always served, for its alerts";
const TLS: &str = "spec.tls turns TLS on and off in safe steps";

/// Keys and families that need files which a manifest cannot supply, or that could lock the
/// operator out. Ignoring them would leave users with a false sense of security.
const MISSING: [(&str, &str); 10] = [
    ("enforce.auth.", "enforced authentication"),
    ("authProvider.", "authentication plugins"),
    (
        "SASLAuthenticationProvider.",
        "a SASL password outside spec.sasl",
    ),
    (
        "java.security.auth.",
        "a JAAS file other than that of spec.sasl",
    ),
    ("quorum.auth.", "SASL between servers"),
    ("sessionRequireClientSASLAuth", "enforced authentication"),
    ("metricsProvider.ssl.", "TLS for the metrics"),
    ("admin.forceHttps", "TLS for the AdminServer"),
    ("admin.portUnification", "TLS for the AdminServer"),
    ("admin.needClientAuth", "TLS for the AdminServer"),
];
