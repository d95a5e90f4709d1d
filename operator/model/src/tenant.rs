//! The rules for a `ZooKeeperAccess`: its subtree, identity and quota, and when it may be handed
//! out.
//!
//! Subtree and identity follow from namespace and name alone. So they survive a restore, and no
//! field can point at another's.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use sha1::{Digest, Sha1};
use zoo::answers::Conf;

use crate::crd::sharing::{IdentityKind, Quota, QuotaSpec};
use crate::membership::{Address, Membership, ServerId};
use crate::observed::certificates::Holder;
use crate::stage::Clients;
use crate::wanted::valid_spec::{CONFINEMENT, ValidSpec};
use crate::wanted::validate::bytes;

/// The parent of all grants.
pub const GRANTS: &str = "/zookeeper/grants";
/// The name of an access's grant is this and its [user](Tenant::user).
pub const GRANT_PREFIX: &str = "access.";

/// The application behind an access. Its names are safe in a path, a subject and a grant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tenant {
    namespace: String,
    name: String,
}

/// The reason why an access is not ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotReady {
    /// The reason of the condition.
    pub reason: &'static str,
    /// The cause and its fix.
    pub message: String,
}

/// The members that are not known to confine identities.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Enforcement {
    lacking: Vec<ServerId>,
    silent: Vec<ServerId>,
    /// The members that do.
    pub enforcing: Vec<ServerId>,
}

impl Tenant {
    /// Takes the names of an access; `None` if Kubernetes should have refused them.
    pub fn new(namespace: &str, name: &str) -> Option<Self> {
        let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let is_label = |text: &str| !text.is_empty() && text.chars().all(fits);
        (is_label(namespace) && name.split('.').all(is_label)).then(|| Self {
            namespace: namespace.into(),
            name: name.into(),
        })
    }

    /// The reverse of [`Self::user`].
    pub fn of_user(user: &str) -> Option<Self> {
        let (namespace, name) = user.split_once('.')?;
        Self::new(namespace, name)
    }

    /// The namespace of its access.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The name of its access.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Both names as one word. It is unique, because a namespace has no dot.
    pub fn user(&self) -> String {
        format!("{}.{}", self.namespace, self.name)
    }

    /// The node of its namespace. `/zookeeper` is the servers' own, and no namespace has an
    /// underscore.
    pub fn parent(&self) -> String {
        match self.namespace.as_str() {
            "zookeeper" => "/_zookeeper".into(),
            namespace => format!("/{namespace}"),
        }
    }

    /// The root of its subtree. All roots have the same depth, so none is inside another.
    pub fn path(&self) -> String {
        format!("{}/{}", self.parent(), self.name)
    }

    /// Its identity as `scheme:name`, without anything secret.
    pub fn identity(&self, kind: IdentityKind) -> String {
        match kind {
            IdentityKind::Certificate => format!("x509:CN={},O={}", self.name, self.namespace),
            IdentityKind::Password => format!("digest:{}", self.user()),
        }
    }

    /// Its identity with a password, as grants and ACLs have it.
    pub fn digest(&self, password: &str) -> String {
        let hash = Sha1::digest(format!("{}:{password}", self.user()).as_bytes());
        format!(
            "{}:{}",
            self.identity(IdentityKind::Password),
            BASE64_STANDARD.encode(hash)
        )
    }

    /// Checks that the ensemble lets it ask.
    pub fn check_allowed(&self, spec: &ValidSpec) -> Result<(), NotReady> {
        let Self { namespace, name } = self;
        let is_own = *namespace == spec.namespace;
        let mut listed = spec.access.iter().flat_map(|it| &it.namespaces);
        if !(is_own && spec.access.is_some() || listed.any(|it| it == "*" || it == namespace)) {
            let message = format!(
                "the ensemble does not allow this; its owner must add {namespace:?} to spec.access.namespaces"
            );
            return Err(NotReady::new(NOT_ALLOWED, message));
        }
        let holder = name.strip_prefix(&format!("{}-", spec.name));
        match is_own && holder.and_then(Holder::named).is_some() {
            true => Err(NotReady::new(
                NOT_ALLOWED,
                "one of the ensemble's own certificates has this name; choose another",
            )),
            false => Ok(()),
        }
    }
}

impl NotReady {
    /// Joins the two parts.
    pub fn new(reason: &'static str, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { reason, message }
    }
}

impl Enforcement {
    /// Judges the answers to `conf` of all pods. Servers in their membership count, too. An answer
    /// of another server is none.
    pub fn of(
        answers: &BTreeMap<ServerId, Option<String>>,
        address_of: impl Fn(ServerId) -> Address,
    ) -> Self {
        let mut all: BTreeMap<ServerId, Option<bool>> =
            answers.keys().map(|id| (*id, None)).collect();
        for (id, text) in answers {
            let conf = Conf(text.as_deref().unwrap_or_default());
            let membership = conf.membership().and_then(|it| Membership::parse(it).ok());
            let servers = membership.unwrap_or_default().servers;
            let is_ours = servers
                .iter()
                .any(|(id, it)| it.address.is_same_place(&address_of(*id)));
            if !is_ours || conf.server_id() != Some(id.0) {
                continue;
            }
            for other in servers.into_keys() {
                all.entry(other).or_default();
            }
            let is_on =
                |line: &str| matches!(line.split_once('='), Some((CONFINEMENT, "granted" | "all")));
            all.insert(*id, Some(conf.0.lines().any(is_on)));
        }
        let with =
            |state: Option<bool>| all.keys().copied().filter(|id| all[id] == state).collect();
        Self {
            lacking: with(Some(false)),
            silent: with(None),
            enforcing: with(Some(true)),
        }
    }

    /// Checks that an identity that is in use may be renewed. A member that is down must not let
    /// certificates expire.
    pub fn check_for_renewal(&self) -> Result<(), NotReady> {
        if let Some(id) = self.lacking.first() {
            let message = format!(
                "member {id} does not confine clients yet; wait for its restart, or give the ensemble a newer spec.image"
            );
            return Err(NotReady::new(NOT_ENFORCED, message));
        }
        match self.enforcing.is_empty() {
            true => Err(NotReady::new(
                NOT_ENFORCED,
                "no member serves; see the status of the ensemble",
            )),
            false => Ok(()),
        }
    }

    /// Checks that a new identity may be handed out.
    pub fn check_for_new(&self) -> Result<(), NotReady> {
        self.check_for_renewal()?;
        self.silent.first().map_or(Ok(()), |id| {
            let message = format!(
                "member {id} has not confirmed that it confines clients; wait until it serves"
            );
            Err(NotReady::new(NOT_ENFORCED, message))
        })
    }
}

/// The kind of identity: the `chosen` one, or else the best that the ensemble offers.
pub fn identity_kind(
    spec: &ValidSpec,
    chosen: Option<IdentityKind>,
) -> Result<IdentityKind, NotReady> {
    let refuse = |words: &str| Err(NotReady::new("WrongIdentity", words));
    match (chosen, spec.tls.target().clients) {
        (Some(IdentityKind::Certificate), Clients::Plain) => refuse(
            "the ensemble has no TLS for clients; set its spec.tls, or identity: Password here",
        ),
        (Some(IdentityKind::Password), Clients::TlsOnly) if !spec.tls.anonymous_clients => {
            refuse("the ensemble requires certificates; set identity: Certificate")
        }
        (Some(kind), _) => Ok(kind),
        (None, Clients::Plain) => Ok(IdentityKind::Password),
        (None, Clients::AcceptBoth | Clients::TlsOnly) => Ok(IdentityKind::Certificate),
    }
}

/// The limits in force: the lower of what an access asks for and what the ensemble allows.
pub fn quota(spec: &ValidSpec, asked: &QuotaSpec) -> Quota {
    let both = || spec.access.iter().map(|it| &it.max_quota).chain([asked]);
    let size = |it: &QuotaSpec| Some(bytes(it.bytes.as_ref()?)? as i64);
    Quota {
        nodes: both().filter_map(|it| it.nodes).min(),
        bytes: both().filter_map(size).min(),
    }
}

/// The reason of an access that the ensemble refuses.
pub const NOT_ALLOWED: &str = "NotAllowed";
/// The reason of one that waits for the members.
pub const NOT_ENFORCED: &str = "NotEnforced";
