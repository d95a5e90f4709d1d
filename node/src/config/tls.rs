//! The settings for TLS: which port takes it, and with which stores
//! (docs/internals/protocol.md §10.1). The stores themselves are read later, and again whenever
//! they change.

use std::path::PathBuf;

use sasl::Password;
use tls::{ClientAuth, Rules, Version};
use zoo::answers::{CLIENT_TLS, QUORUM_TLS};
use zoo::network::Network;

use super::values::Values;

/// The TLS of each kind of port; `None` where there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tls {
    /// For `secureClientPort`, and for `clientPort` if that takes both.
    pub clients: Option<Stores>,
    /// For the quorum port and the election port.
    pub servers: Option<Stores>,
    /// For the AdminServer.
    pub admin: Option<Stores>,
    /// For the metrics.
    pub metrics: Option<Stores>,
    /// The connections that `clientPort` takes.
    pub client_port: Accepts,
    /// The connections that the ports for servers take.
    pub server_ports: Accepts,
    /// True if this server calls others with TLS.
    pub dials: bool,
    /// The places from which `clientPort` takes plain connections, if it takes both.
    pub plain_from: Vec<Network>,
    /// True if a client's certificate must name its address.
    pub checks_client_address: bool,
}

/// The connections that a port takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Accepts {
    /// Only those without TLS.
    #[default]
    Plain,
    /// Both kinds. The first byte tells them apart.
    Both,
    /// Only TLS.
    Tls,
}

impl Accepts {
    pub(super) fn of(both: bool, tls: bool) -> Self {
        match (both, tls) {
            (true, _) => Self::Both,
            (false, true) => Self::Tls,
            (false, false) => Self::Plain,
        }
    }
}

/// The files and rules of one family of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stores {
    /// The start of its keys, such as `ssl.quorum.`.
    pub family: &'static str,
    /// The server's own key and certificate.
    pub key_store: StoreFile,
    /// A file with the key, if that is not in the key store.
    pub key: Option<StoreFile>,
    /// The certificates that it trusts.
    pub trust_store: Option<StoreFile>,
    /// The certificates that it trusts in callers, if those are others.
    pub callers: Option<StoreFile>,
    /// The key and certificate with which it calls, if those are others.
    pub dialing: Option<StoreFile>,
    /// Versions, suites and the demand on callers.
    pub rules: Rules,
}

/// A store on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreFile {
    /// Its place.
    pub path: PathBuf,
    /// Its password, unless there is a `password_path`.
    pub password: Password,
    /// A file whose first line is its password.
    pub password_path: Option<PathBuf>,
}

/// The user of a family of keys. It decides which of the separate stores of Apache 3.10 count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Port {
    Clients,
    Servers,
    Http,
}

/// The ports that are open, as far as the keys for TLS do not tell.
pub(super) struct Needs {
    pub(super) secure_client_port: bool,
    pub(super) ensemble: bool,
    pub(super) admin: bool,
    pub(super) metrics: bool,
}

pub(super) fn read(values: &mut Values, needs: &Needs) -> Tls {
    let client_port = Accepts::of(values.flag("client.portUnification"), false);
    let dials = needs.ensemble && values.flag("sslQuorum");
    let server_ports = Accepts::of(needs.ensemble && values.flag("portUnification"), dials);
    let of_clients = match values.word("ssl.clientAuth") {
        Some("none") => ClientAuth::None,
        Some("want") => ClientAuth::Want,
        _ => ClientAuth::Need,
    };
    let of_admin = client_auth(values.flag("admin.needClientAuth"), false);
    let of_metrics = client_auth(
        values.flag("metricsProvider.ssl.need.client.auth"),
        values.flag("metricsProvider.ssl.want.client.auth"),
    );
    let mut stores = |is_used: bool, family, port, client_auth| {
        is_used
            .then(|| stores(values, family, port, client_auth))
            .flatten()
    };
    let tls = Tls {
        clients: stores(
            needs.secure_client_port || client_port == Accepts::Both,
            CLIENT_TLS,
            Port::Clients,
            of_clients,
        ),
        servers: stores(
            server_ports != Accepts::Plain,
            QUORUM_TLS,
            Port::Servers,
            ClientAuth::Need,
        ),
        admin: stores(needs.admin, QUORUM_TLS, Port::Http, of_admin),
        metrics: stores(
            needs.metrics,
            "metricsProvider.ssl.",
            Port::Http,
            of_metrics,
        ),
        client_port,
        server_ports,
        dials,
        plain_from: plain_from(values, client_port),
        checks_client_address: values.flag("ssl.hostnameVerification")
            && values.flag("ssl.clientHostnameVerification"),
    };
    for (family, is_used, fix) in [
        (
            CLIENT_TLS,
            needs.secure_client_port || client_port == Accepts::Both,
            "secureClientPort or client.portUnification",
        ),
        (
            QUORUM_TLS,
            needs.admin || server_ports != Accepts::Plain,
            "sslQuorum or portUnification",
        ),
    ] {
        if let Some(line) = values
            .line(&format!("{family}keyStore.location"))
            .filter(|_| !is_used)
        {
            values.warn(
                Some(line),
                format!("{family}keyStore.location has no effect: no port uses it; set {fix}"),
            );
        }
    }
    tls
}

fn client_auth(need: bool, want: bool) -> ClientAuth {
    match (need, want) {
        (true, _) => ClientAuth::Need,
        (false, true) => ClientAuth::Want,
        (false, false) => ClientAuth::None,
    }
}

fn plain_from(values: &mut Values, client_port: Accepts) -> Vec<Network> {
    let (origins, line) = (
        values.origins("client.plainFrom"),
        values.line("client.plainFrom"),
    );
    if !origins.hosts.is_empty() {
        values.problem(
            line,
            "client.plainFrom takes addresses and networks, but no host names",
        );
    }
    if line.is_some() && client_port != Accepts::Both {
        values.problem(line, "client.plainFrom needs client.portUnification=true");
    }
    origins.networks
}

fn stores(
    values: &mut Values,
    family: &'static str,
    port: Port,
    client_auth: ClientAuth,
) -> Option<Stores> {
    let file = |store: &str, location: &str| {
        let text = |end: &str| values.text(&format!("{family}{store}.{end}"));
        Some(StoreFile {
            path: text(location)?.into(),
            password: Password(text("password").unwrap_or_default()),
            password_path: text("passwordPath").map(PathBuf::from),
        })
    };
    let (key_store, key, trust_store) = (
        file("keyStore", "location"),
        file("keyStore", "keyLocation"),
        file("trustStore", "location"),
    );
    let separate = |is_used: bool, store| is_used.then(|| file(store, "location")).flatten();
    let callers = separate(port != Port::Http, "server.trustStore");
    let dialing = separate(port == Port::Servers, "client.keyStore");
    if key_store.is_none() {
        values.problem(None, format!("{family}keyStore.location is missing: TLS needs a file with this server's key and certificate"));
    }
    let needs_trust = port == Port::Servers || callers.is_none() && client_auth != ClientAuth::None;
    if trust_store.is_none() && needs_trust {
        values.problem(None, format!("{family}trustStore.location is missing: it names the CAs whose certificates callers must have"));
    }
    let rules = Rules {
        versions: versions(values, family),
        suites: suites(values, family),
        client_auth,
    };
    Some(Stores {
        family,
        key_store: key_store?,
        key,
        trust_store,
        callers,
        dialing,
        rules,
    })
}

fn versions(values: &mut Values, family: &str) -> Vec<Version> {
    let version = |name: &str| match name {
        "TLSv1.2" => Some(Version::Tls12),
        "TLSv1.3" => Some(Version::Tls13),
        _ => None,
    };
    let listed = supported(
        values,
        &format!("{family}enabledProtocols"),
        "TLSv1.2 and TLSv1.3",
        version,
    );
    listed.unwrap_or_else(|| match values.word(&format!("{family}protocol")) {
        Some("TLSv1.2") => vec![Version::Tls12],
        Some("TLSv1.3") => vec![Version::Tls13],
        _ => vec![Version::Tls13, Version::Tls12],
    })
}

fn suites(values: &mut Values, family: &str) -> Option<Vec<String>> {
    let suite = |name: &str| tls::is_supported_suite(name).then(|| name.to_owned());
    let which = "the suites of TLS 1.3, and those with ECDHE and GCM or CHACHA20";
    supported(values, &format!("{family}ciphersuites"), which, suite)
}

/// The entries of a list that are supported. The others cause a warning, or an error if none is
/// left.
fn supported<T>(
    values: &mut Values,
    key: &str,
    which: &str,
    parse: impl Fn(&str) -> Option<T>,
) -> Option<Vec<T>> {
    let text = values.text(key)?;
    let entries = || text.split(',').map(str::trim);
    let kept: Vec<T> = entries().filter_map(&parse).collect();
    let others: Vec<&str> = entries().filter(|entry| parse(entry).is_none()).collect();
    if kept.is_empty() {
        values.problem(
            values.line(key),
            format!("{key} has nothing that this server supports; it supports {which}"),
        );
    } else if !others.is_empty() {
        values.warn(
            values.line(key),
            format!(
                "{key}: this server never uses {}; it supports {which}",
                others.join(", ")
            ),
        );
    }
    Some(kept)
}
