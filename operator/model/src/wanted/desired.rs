//! `ValidSpec` → what the members of each role should run with. Pure.
//!
//! A template holds what all members of a role share, and its hash tells whether a running member
//! is up to date. [`crate::wanted::render`] adds what differs between members (ports, folders) and
//! the membership. These are not part of the hash, so neither a promotion nor a new member causes
//! restarts.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ResourceRequirements;
use serde::Serialize;
use sha1::{Digest, Sha1};

use crate::membership::Role;
use crate::stage::TlsStage;
use crate::wanted::valid_spec::{RoleSpec, ValidSpec};

/// The templates of both roles.
#[derive(Clone, Debug, PartialEq)]
pub struct Desired {
    /// For voters.
    pub voter: Template,
    /// For observers.
    pub observer: Template,
}

/// The settings that all members of a role share.
#[derive(Clone, Debug, PartialEq)]
pub struct Template {
    /// Settings of `zoo.cfg`.
    pub keys: BTreeMap<String, String>,
    /// The stage of TLS that the keys are for.
    pub stage: TlsStage,
    /// Changes if a member has to restart to follow the template.
    pub hash: String,
    /// Changes if a restart is needed because of the manifest. Other restarts come from the
    /// operator's release.
    pub manifest_hash: String,
    /// Like `hash`, but without CPU and memory, which a pod may get in place.
    pub shape_hash: String,
}

impl Desired {
    /// The longest timeout that a member gives a session.
    pub(crate) fn session_timeout_max(&self) -> Duration {
        let of = |template: &Template| {
            let number = |key: &str| template.keys.get(key)?.parse::<u32>().ok().map(u64::from);
            number("maxSessionTimeout").or(number("tickTime").map(|tick| tick * 20))
        };
        Duration::from_millis(of(&self.voter).max(of(&self.observer)).unwrap_or_default())
    }

    /// The template of one role.
    pub fn template(&self, role: Role) -> &Template {
        match role {
            Role::Voter => &self.voter,
            Role::Observer => &self.observer,
        }
    }
}

impl Template {
    /// Lets servers call from this place, besides those that the manifest or the server's default
    /// allows.
    pub fn allow_from(&mut self, origin: &str) {
        let key = zoo::keys::find("quorum.allowFrom").expect("the key is in the table");
        let list = self
            .keys
            .entry(key.name.into())
            .or_insert(key.default.into());
        *list = format!("{list},{origin}");
    }

    /// How long a voter that has lost its data may have to wait for its vote after its start: twice
    /// `initLimit`.
    pub fn vote_returns_within(&self) -> Duration {
        let number = |key: &str| self.keys.get(key).and_then(|value| value.parse().ok());
        let ticks: u64 = number("initLimit").unwrap_or_default();
        let tick_ms = number("tickTime").unwrap_or_default();
        Duration::from_millis(ticks.saturating_mul(tick_ms).saturating_mul(2))
    }
}

/// Computes the templates.
pub fn desired(spec: &ValidSpec) -> Desired {
    Desired {
        voter: template(spec, Role::Voter),
        observer: template(spec, Role::Observer),
    }
}

fn template(valid_spec: &ValidSpec, role: Role) -> Template {
    let spec = valid_spec.role(role);
    let mut keys: BTreeMap<String, String> = DEFAULTS
        .iter()
        .map(|(key, value)| ((*key).into(), (*value).into()))
        .collect();
    keys.extend(spec.config.clone());
    if role == Role::Voter {
        // A future voter begins as an observer. It must have the data on disk before a quorum
        // depends on it.
        keys.remove("syncEnabled");
        keys.remove("observer.syncEnabled");
    }
    keys.extend(valid_spec.mixed_keys());
    add_own_words(&mut keys);
    keys.extend(valid_spec.sasl.as_ref().map(|_| super::sasl::setting()));
    if keys["admin.enableServer"].eq_ignore_ascii_case("true") {
        // The AdminServer has no TLS here, and these commands are open to everybody while `/` has
        // its first ACL.
        for command in ["snapshot", "restore", "shed"] {
            let key = format!("admin.{command}.enabled");
            keys.entry(key).or_insert("false".into());
        }
    }
    let tls_keys = valid_spec.tls.keys();
    keys.extend(
        tls_keys
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into())),
    );
    let (hash, manifest_hash) = hashes(valid_spec, role, &keys, spec.resources.as_ref());
    let (shape_hash, _) = hashes(valid_spec, role, &keys, None);
    Template {
        keys,
        stage: valid_spec.tls.stage,
        hash,
        manifest_hash,
        shape_hash,
    }
}

/// [`Template::hash`] and [`Template::manifest_hash`].
fn hashes(
    spec: &ValidSpec,
    role: Role,
    keys: &BTreeMap<String, String>,
    resources: Option<&ResourceRequirements>,
) -> (String, String) {
    // Running pods follow some keys, labels, annotations and tolerations.
    let RoleSpec {
        config,
        mut pod,
        overrides,
        ..
    } = spec.role(role).clone();
    let (config, keys) = (
        super::live::restarting(&config),
        &super::live::restarting(keys),
    );
    pod.labels.clear();
    pod.annotations.clear();
    pod.tolerations = None;
    let manifest = (
        &config,
        &spec.image,
        &spec.restarted_at,
        resources,
        &pod,
        &overrides,
    );
    let restart = (
        TEMPLATE_VERSION,
        keys,
        spec.image.as_ref().or(spec.release_image.as_ref()),
        &spec.restarted_at,
        resources,
        &pod,
        &overrides,
    );
    // Without TLS both hashes are those of releases that had none, so that an upgrade restarts
    // nobody.
    let stage = spec.tls.stage;
    let (hash, manifest_hash) = match stage.has_tls() {
        true => (
            hash_of(&(restart, stage)),
            hash_of(&(manifest, stage, spec.tls.keys())),
        ),
        false => (hash_of(&restart), hash_of(&manifest)),
    };
    [hash, manifest_hash]
        .map(|it| with_sessions(spec, with_sasl(spec, it)))
        .into()
}

/// Another Secret or principal needs a restart, though no key changes.
fn with_sasl(spec: &ValidSpec, hash: String) -> String {
    match &spec.sasl {
        Some(sasl) => hash_of(&(hash, sasl)),
        None => hash,
    }
}

/// A member reads the session secret when it starts. With another one than its home's, it would
/// tell the clients that move to it that their sessions have expired.
fn with_sessions(spec: &ValidSpec, hash: String) -> String {
    match spec.home.as_ref().and_then(|it| it.session_hash.as_ref()) {
        Some(secret) => hash_of(&(hash, secret)),
        None => hash,
    }
}

/// A short hash of some data.
pub fn hash_of(data: &impl Serialize) -> String {
    let text = serde_json::to_string(data).expect("it is plain data");
    hex::encode(&Sha1::digest(text.as_bytes())[..5])
}

/// The operator queries the members by four-letter words, so a user's whitelist must not lock it
/// out.
fn add_own_words(keys: &mut BTreeMap<String, String>) {
    let list = keys.entry("4lw.commands.whitelist".into()).or_default();
    if list.trim() == "*" {
        return;
    }
    for word in OWN_WORDS {
        if !list.split(',').any(|other| other.trim() == word) {
            if !list.is_empty() {
                list.push(',');
            }
            list.push_str(word);
        }
    }
}

/// Increase this when pods are created differently and running ones must be replaced. A newer
/// operator alone restarts nobody.
const TEMPLATE_VERSION: u32 = 1;

/// Four-letter words that the operator needs.
const OWN_WORDS: [&str; 6] = ["conf", "isro", "mntr", "ruok", "srvr", "stat"];

/// The settings of every member unless the manifest overrides them, including those that an
/// ensemble needs to work with this operator.
const DEFAULTS: [(&str, &str); 8] = [
    ("admin.enableServer", "false"),
    ("autopurge.purgeInterval", "1"),
    ("autopurge.snapRetainCount", "3"),
    ("initLimit", "10"),
    ("reconfigEnabled", "true"),
    ("standaloneEnabled", "false"),
    ("syncLimit", "5"),
    ("tickTime", "2000"),
];
