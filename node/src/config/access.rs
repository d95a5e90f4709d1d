//! The settings for identities: how clients and servers prove who they are, and who may do
//! everything (docs/internals/protocol.md §10).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_core::member::session::Secret;
use node_core::proto::data::Id;
use node_core::replica::acl::{DigestScheme, Hash};
use node_core::replica::confinement::Confinement;
use sasl::jaas::Jaas;
use sasl::{Acceptor, Initiator, Keytab, Password, Rules, Service, Shortening};

use super::encoding;
use super::rule::Feature;
use super::tls::Needs;
use super::values::{Values, read_bytes};
use super::{ConfigError, FourLetterWords, Problem};

/// Rights of clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// True if ACLs are not checked.
    pub skip_acl: bool,
    /// The meaning of grants.
    pub confinement: Confinement,
    /// True if hard quotas refuse writes.
    pub enforce_quota: bool,
    /// True if clients may use ClickHouse's operations.
    pub extensions: bool,
    /// The scheme `digest`; `None` if it is off.
    pub digest: Option<DigestScheme>,
    /// The identities of the schemes `sasl` and `x509` that may do everything.
    pub super_users: Vec<Id>,
    /// The id in ACLs that every SASL user matches.
    pub any_sasl_user: Option<String>,
    /// True if a session belongs to the SASL user who first writes with it.
    pub binds_sessions: bool,
    /// The names for the scheme `ensemble`. Empty if clients may ask for any.
    pub ensemble_names: Vec<String>,
    /// A client must have an identity of one of these schemes. Empty if it needs none.
    pub required_schemes: Vec<String>,
    /// Secret from which passwords of sessions are derived; `None` to use the session's id alone,
    /// as Apache does.
    pub session_secret: Option<Secret>,
    /// True if new sessions get passwords that Apache's servers accept.
    pub apache_passwords: bool,
    /// The four-letter words that are answered.
    pub four_letter_words: FourLetterWords,
}

/// Settings for SASL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sasl {
    /// Checks clients; `None` if they cannot use SASL.
    pub clients: Option<Arc<Acceptor>>,
    /// True if a client may stay after a failed exchange.
    pub keeps_failed_clients: bool,
    /// Turns a client's principal into its identity.
    pub shortening: Shortening,
    /// The rules for the first component of that.
    pub rules: Rules,
    /// Checks other servers; `None` if they cannot use SASL.
    pub servers: Option<Arc<Acceptor>>,
    /// True if they must.
    pub is_required_of_servers: bool,
    /// This server's own proof; `None` if it gives none.
    pub learner: Option<Initiator>,
    /// The principal of the other servers, with `_HOST` for the host of each.
    pub server_principal: String,
}

impl Access {
    /// True if a client with these identities may send requests.
    #[must_use]
    pub fn is_enough(&self, ids: &[Id]) -> bool {
        self.required_schemes.is_empty()
            || ids
                .iter()
                .any(|id| self.required_schemes.contains(&id.scheme))
    }

    /// True if this scheme is among those that are required.
    #[must_use]
    pub fn requires(&self, scheme: &str) -> bool {
        self.required_schemes
            .iter()
            .any(|required| required == scheme)
    }

    /// The identities that a client gets for a name that it has proved by SASL or by a certificate.
    #[must_use]
    pub fn identities(&self, scheme: &str, name: String) -> Vec<Id> {
        let id = Id {
            scheme: scheme.into(),
            id: name,
        };
        let all_rights = self
            .super_users
            .contains(&id)
            .then(node_core::replica::acl::super_id);
        let any = self.any_sasl_user.as_deref().filter(|_| scheme == "sasl");
        let any = any.map(node_core::replica::acl::any_sasl_id);
        all_rights.into_iter().chain([id]).chain(any).collect()
    }
}

impl Sasl {
    /// The variables that the Kerberos library needs in the environment to find this server's keys.
    #[must_use]
    pub fn environment(&self) -> Vec<(&'static str, PathBuf)> {
        let accepting = self
            .keytabs()
            .next()
            .map(|keytab| ("KRB5_KTNAME", keytab.path.clone()));
        let initiating = match &self.learner {
            // The tickets stay in this process.
            Some(Initiator::Kerberos(keytab)) => vec![
                ("KRB5_CLIENT_KTNAME", keytab.path.clone()),
                ("KRB5CCNAME", "MEMORY:zookeeper".into()),
            ],
            Some(Initiator::Digest(..)) | None => Vec::new(),
        };
        accepting.into_iter().chain(initiating).collect()
    }

    /// The host in another server's principal. `None` unless its service and realm are those of one
    /// of this server's own two.
    #[must_use]
    pub fn host_of<'a>(&self, principal: &'a str) -> Option<&'a str> {
        let as_learner = match &self.learner {
            Some(Initiator::Kerberos(keytab)) => Some(keytab),
            Some(Initiator::Digest(..)) | None => None,
        };
        let mut own = self
            .servers
            .as_ref()?
            .keytab()
            .into_iter()
            .chain(as_learner);
        own.find_map(|keytab| keytab.host_of(principal))
    }

    /// Fails if a keytab lacks the key of its principal. Needs the
    /// [`environment`](Self::environment).
    pub fn check_keytabs(&self) -> Result<(), ConfigError> {
        for acceptor in self.clients.iter().chain(&self.servers) {
            if let (Some(keytab), Err(why)) = (acceptor.keytab(), acceptor.begin(Service::Clients))
            {
                let text = format!("cannot be used for {}: {why}", keytab.principal);
                let problem = Problem::at(&keytab.path, None, text);
                return Err(ConfigError::Problems(vec![problem]));
            }
        }
        Ok(())
    }

    fn keytabs(&self) -> impl Iterator<Item = &Keytab> {
        self.clients
            .iter()
            .chain(&self.servers)
            .filter_map(|acceptor| acceptor.keytab())
    }
}

/// Minimum length of the secret, because a shorter one can be guessed.
const SECRET_CHARACTERS: usize = 16;

pub(super) const SUPER_DIGEST: &str = "DigestAuthenticationProvider.superDigest";
const JAAS_FILE: &str = "java.security.auth.login.config";

pub(super) fn access(values: &mut Values) -> Access {
    // An empty value is too short, not absent. It may come from a template whose variable is not
    // set.
    let line = values
        .line("sessionSecretPath")
        .or(values.line("sessionSecret"));
    let is_empty = line.is_some() && values.text("sessionSecretPath").is_none();
    let session_secret = secret(values, "sessionSecret").or(is_empty.then(String::new));
    if session_secret
        .as_ref()
        .is_some_and(|text| text.len() < SECRET_CHARACTERS)
    {
        let text = format!(
            "sessionSecret must have at least {SECRET_CHARACTERS} random characters, the same on all servers"
        );
        values.problem(line, text);
    }
    let skip_acl = values.flag("skipACL");
    if skip_acl {
        values.warn(
            values.line("skipACL"),
            "skipACL=yes: every client may read and change everything",
        );
    }
    let named = |scheme: &str, id: String| Id {
        scheme: scheme.into(),
        id,
    };
    let by_sasl = values
        .text("superUser")
        .into_iter()
        .chain(values.family("superUser.").map(|entry| entry.value.clone()));
    let by_x509 = values
        .text("X509AuthenticationProvider.superUser")
        .map(|name| named("x509", name));
    let super_users = by_sasl
        .map(|name| named("sasl", name))
        .chain(by_x509)
        .collect();
    check_providers(values);
    Access {
        skip_acl,
        confinement: confinement(values),
        enforce_quota: values.flag("enforceQuota"),
        extensions: values.flag("clickHouseExtensions"),
        digest: digest(values),
        super_users,
        any_sasl_user: values.text("letAnySaslUserDoX"),
        binds_sessions: values.flag("sasl.bindSessions"),
        ensemble_names: ensemble_names(values),
        required_schemes: required_schemes(values),
        session_secret: session_secret.as_deref().map(Secret::new),
        apache_passwords: values.flag("apacheSessionPasswords"),
        four_letter_words: four_letter_words(
            &values.text("4lw.commands.whitelist").unwrap_or_default(),
        ),
    }
}

fn confinement(values: &Values) -> Confinement {
    match values.word("confinement") {
        Some("granted") => Confinement::Granted,
        Some("all") => Confinement::All,
        Some("off") => Confinement::Off,
        _ => Confinement::Auto,
    }
}

fn ensemble_names(values: &Values) -> Vec<String> {
    let list = values.text("ensembleAuthName").unwrap_or_default();
    list.split_terminator(',')
        .map(|name| name.trim().to_owned())
        .collect()
}

/// The value of a key, or the content of the file that the key with `Path` at its end names.
pub(super) fn secret(values: &mut Values, key: &str) -> Option<String> {
    let path_key = format!("{key}Path");
    let Some(path) = values.text(&path_key) else {
        return values.text(key);
    };
    text_of(values, &path_key, Path::new(&path)).map(|text| text.trim().to_owned())
}

fn text_of(values: &mut Values, key: &str, path: &Path) -> Option<String> {
    let bytes = read_bytes(path)
        .inspect_err(|error| values.problem(values.line(key), format!("{key}: {error}")));
    Some(encoding::text(&bytes.ok()?))
}

fn digest(values: &mut Values) -> Option<DigestScheme> {
    let super_digest = secret(values, SUPER_DIGEST);
    if super_digest
        .as_ref()
        .is_some_and(|digest| !digest.contains(':'))
    {
        let text = format!(
            "{SUPER_DIGEST} must have the form super:DIGEST, with the base64 of the SHA-1 of super:PASSWORD; nobody matches this one"
        );
        values.warn(values.line(SUPER_DIGEST), text);
    }
    let hash = match values.word("DigestAuthenticationProvider.digestAlg") {
        Some("SHA-256" | "SHA256") => Hash::Sha256,
        Some("SHA-384" | "SHA384") => Hash::Sha384,
        Some("SHA-512" | "SHA512") => Hash::Sha512,
        Some("SHA3-256") => Hash::Sha3_256,
        Some("SHA3-384") => Hash::Sha3_384,
        Some("SHA3-512") => Hash::Sha3_512,
        _ => Hash::Sha1,
    };
    values
        .flag("DigestAuthenticationProvider.enabled")
        .then_some(DigestScheme { hash, super_digest })
}

/// The usual schemes are always there, and no others can be added.
fn check_providers(values: &mut Values) {
    let is_built_in = |class: &str| {
        let kind = class
            .rsplit('.')
            .next()
            .and_then(|name| name.strip_suffix("AuthenticationProvider"));
        matches!(kind, Some("SASL" | "X509" | "Digest" | "IP" | "Ensemble"))
    };
    let foreign: Vec<_> = values
        .family("authProvider.")
        .filter(|entry| !is_built_in(&entry.value))
        .cloned()
        .collect();
    for entry in foreign {
        let text = format!(
            "{} has no effect: this server cannot load Java classes, so authentication with that scheme fails",
            entry.key
        );
        values.warn(Some(entry.line), text);
    }
}

fn required_schemes(values: &mut Values) -> Vec<String> {
    let (only_sasl, is_enabled) = (
        values.flag("sessionRequireClientSASLAuth"),
        values.flag("enforce.auth.enabled"),
    );
    if let Some(line) = values
        .line("enforce.auth.schemes")
        .filter(|_| only_sasl || !is_enabled)
    {
        let why = if only_sasl {
            "sessionRequireClientSASLAuth overrides it"
        } else {
            "set enforce.auth.enabled=true"
        };
        values.warn(
            Some(line),
            format!("enforce.auth.schemes has no effect: {why}"),
        );
    }
    if only_sasl || !is_enabled {
        return Vec::from_iter(only_sasl.then(|| "sasl".into()));
    }
    let text = values.text("enforce.auth.schemes").unwrap_or_default();
    let (schemes, others): (Vec<String>, Vec<String>) = text
        .split_terminator(',')
        .map(|scheme| scheme.trim().to_owned())
        .partition(|scheme| ["sasl", "x509", "digest", "ip"].contains(&scheme.as_str()));
    let line = values
        .line("enforce.auth.schemes")
        .or(values.line("enforce.auth.enabled"));
    if schemes.is_empty() {
        values.problem(line, "enforce.auth.enabled needs enforce.auth.schemes, a list of some of: sasl, x509, digest, ip");
    } else if !others.is_empty() {
        let text = format!("enforce.auth.schemes: no client can authenticate with {others:?}");
        values.warn(line, text);
    }
    schemes
}

fn four_letter_words(list: &str) -> FourLetterWords {
    let mut words: Vec<String> = list.split(',').map(|word| word.trim().to_owned()).collect();
    if words.iter().any(|word| word == "*") {
        return FourLetterWords::All;
    }
    words.retain(|word| !word.is_empty());
    if !words.iter().any(|word| word == "srvr") {
        words.push("srvr".to_owned());
    }
    FourLetterWords::Only(words)
}

pub(super) fn sasl(values: &mut Values, access: &Access, needs: &Needs) -> Sasl {
    let [is_enabled, as_learner, as_server] = sasl_of_servers(values, needs);
    let rules = rules(values);
    let Some(jaas) = jaas(values, is_enabled || access.requires("sasl")) else {
        return Sasl::default();
    };
    let has_clients =
        access.requires("sasl") || values.line("sasl.serverconfig").is_some() || jaas.has("Server");
    let clients = has_clients.then(|| clients(values, &jaas)).flatten();
    let servers = is_enabled.then(|| {
        section(values, "quorum.auth.server.saslLoginContext", |name| {
            jaas.acceptor(name)
        })
    });
    let learner = as_learner.then(|| {
        section(values, "quorum.auth.learner.saslLoginContext", |name| {
            jaas.initiator(name)
        })
    });
    let sasl = Sasl {
        clients: clients.map(Arc::new),
        keeps_failed_clients: values.flag("allowSaslFailedClients"),
        shortening: Shortening {
            without_host: values.flag("kerberos.removeHostFromPrincipal"),
            without_realm: values.flag("kerberos.removeRealmFromPrincipal"),
        },
        rules,
        servers: servers.flatten().map(Arc::new),
        is_required_of_servers: as_server,
        learner: learner.flatten(),
        server_principal: values
            .text("quorum.auth.kerberos.servicePrincipal")
            .unwrap_or_default(),
    };
    if let [first, second] = sasl.keytabs().collect::<Vec<_>>()[..]
        && first.path != second.path
    {
        values.problem(values.line(JAAS_FILE), "the sections for clients and for servers must name the same keyTab; merge the two with ktutil");
    }
    sasl
}

pub(super) fn clients(values: &mut Values, jaas: &Jaas) -> Option<Acceptor> {
    let mut clients = section(values, "sasl.serverconfig", |name| jaas.acceptor(name))?;
    if let (Acceptor::Digest(users), Some(password)) = (
        &mut clients,
        values.text("SASLAuthenticationProvider.superPassword"),
    ) {
        users.insert("super".into(), Password(password));
    }
    Some(clients)
}

fn rules(values: &mut Values) -> Rules {
    const KEY: &str = "security.auth_to_local";
    let parsed = values.text(KEY).map(|text| Rules::parse(&text));
    if let Some(Err(why)) = &parsed {
        values.refuse(Feature::ClientSasl, KEY, format!("{KEY}: {why}"));
    }
    parsed.and_then(Result::ok).unwrap_or_default()
}

/// The switches for SASL between servers: at all, when calling, and when called.
fn sasl_of_servers(values: &mut Values, needs: &Needs) -> [bool; 3] {
    let switches @ [is_enabled, as_learner, as_server] =
        ["enableSasl", "learnerRequireSasl", "serverRequireSasl"]
            .map(|end| values.flag(&format!("quorum.auth.{end}")));
    if as_learner && !is_enabled || as_server && !as_learner {
        let text = "quorum.auth.serverRequireSasl needs quorum.auth.learnerRequireSasl, and that needs quorum.auth.enableSasl";
        values.problem(
            values
                .line("quorum.auth.serverRequireSasl")
                .or(values.line("quorum.auth.learnerRequireSasl")),
            text,
        );
    }
    if is_enabled && !needs.ensemble {
        let text = "quorum.auth.enableSasl has no effect: this server runs alone";
        values.warn(values.line("quorum.auth.enableSasl"), text);
    }
    switches.map(|is_on| is_on && needs.ensemble)
}

pub(super) fn jaas(values: &mut Values, is_needed: bool) -> Option<Jaas> {
    let Some(path) = values.text(JAAS_FILE).map(PathBuf::from) else {
        if is_needed {
            values.problem(
                None,
                format!(
                    "SASL needs a JAAS file; add a line like {JAAS_FILE}=/etc/zookeeper/jaas.conf"
                ),
            );
        }
        return None;
    };
    let parsed = Jaas::parse(&text_of(values, JAAS_FILE, &path)?);
    let problem =
        |error: sasl::jaas::SyntaxError| Problem::at(path, Some(error.line), error.to_string());
    parsed
        .map_err(|error| values.problems.push(problem(error)))
        .ok()
}

/// Reads the section of the JAAS file that `key` names.
fn section<T>(
    values: &mut Values,
    key: &str,
    read: impl Fn(&str) -> Result<T, String>,
) -> Option<T> {
    let found = read(&values.text(key).unwrap_or_default());
    found
        .map_err(|why| values.problem(values.line(JAAS_FILE), format!("in the JAAS file, {why}")))
        .ok()
}
