//! The state of an ensemble's certificates, as far as the planner and the status need it. It holds
//! no key.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use k8s_openapi::jiff::Timestamp;

use crate::membership::ServerId;

/// The result of comparing the stored certificates with the manifest, the clock and the members'
/// reports.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Certificates {
    /// The next thing to do for them.
    pub chore: Option<CertStep>,
    /// True if the last step was for the certificates, and failed. Another step then comes first.
    pub has_failed: bool,
    /// The reason why they are not as they should be, if no step can change that.
    pub waits_for: Option<Awaited>,
    /// Members without a valid certificate.
    pub lacking: BTreeSet<ServerId>,
    /// The phase of a change of the CA.
    pub phase: Option<Phase>,
    /// The end of the time that clients get in this phase, unless it is over.
    pub grace_ends: Option<Timestamp>,
    /// When the first one expires.
    pub expiry: Option<Timestamp>,
    /// Fingerprints of the trusted CAs.
    pub trusted: Vec<String>,
    /// The sites that have a key.
    pub sites: Vec<zoo::site::Admission>,
    /// True if Certificates of cert-manager exist or are about to.
    pub uses_cert_manager: bool,
}

/// A change of the stored certificates. CAs are named by their fingerprints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertStep {
    /// Make a CA, and trust it beside the others.
    MakeCa,
    /// Trust these CAs beside the others, and make the clients' files agree with that.
    Trust(Vec<String>),
    /// Give new certificates to these holders.
    Issue(BTreeMap<Holder, Source>),
    /// Stop trusting these CAs, and delete their keys.
    Distrust(Vec<String>),
    /// Delete the certificates of holders that are gone.
    Forget(Vec<Holder>),
    /// Bring the keys of the sites in line with the manifest.
    Admit {
        /// The sites that get a new key.
        new: Vec<String>,
        /// The sites that are no longer listed.
        gone: Vec<String>,
    },
    /// Ask cert-manager for certificates with these host names.
    Request(BTreeMap<Holder, Vec<String>>),
    /// Delete the Certificates that ask cert-manager on behalf of these holders.
    Cancel(Vec<Holder>),
}

/// The owner of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// A member.
    Member(ServerId),
    /// The operator, as a client of the members.
    Operator,
    /// The applications.
    Client,
}

/// The origin of a new certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// One of the operator's CAs signs it.
    Own {
        /// Fingerprint of the CA.
        ca: String,
        /// The host names in the certificate.
        names: Vec<String>,
    },
    /// cert-manager has issued it.
    CertManager,
}

/// Something that others have to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// These members have not reported that they use the stored certificates.
    Members(Vec<ServerId>),
    /// cert-manager has not issued or renewed the certificates of these holders.
    CertManager(Vec<Holder>),
    /// The members' Secret has no room for the certificates of these observers.
    Room(Vec<ServerId>),
}

/// The phases of a change of the CA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Members and clients learn to trust the new CA, too.
    TrustingBoth,
    /// They load certificates of the new CA.
    ReplacingCertificates,
    /// Members stop trusting the old CA.
    DroppingOld,
}

/// The certificates that a member uses for one kind of connections, by their fingerprints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loaded {
    /// The one that it shows.
    pub own: String,
    /// The CAs that it trusts.
    pub trusted: BTreeSet<String>,
}

impl Holder {
    /// The holder that is displayed as `name`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "operator" => Some(Self::Operator),
            "client" => Some(Self::Client),
            id => id.parse().ok().map(ServerId).map(Self::Member),
        }
    }

    /// The server id, if it is a member.
    pub fn id(self) -> Option<ServerId> {
        match self {
            Self::Member(id) => Some(id),
            Self::Operator | Self::Client => None,
        }
    }
}

/// Its part in the names of files and objects.
impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Member(id) => id.fmt(f),
            Self::Operator => f.write_str("operator"),
            Self::Client => f.write_str("client"),
        }
    }
}

impl Phase {
    /// The name in the status.
    pub fn name(self) -> &'static str {
        match self {
            Self::TrustingBoth => "TrustingBoth",
            Self::ReplacingCertificates => "ReplacingCertificates",
            Self::DroppingOld => "DroppingOld",
        }
    }
}
