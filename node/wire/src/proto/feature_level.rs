//! The negotiation of the extensions of Apache's protocol between servers
//! (docs/internals/protocol.md §4.13).
//!
//! A learner offers its latest feature level, and the leader answers with the latest one that both
//! know. Both numbers stand in the field for the protocol's version, of which other servers only
//! check that it is not too low. So nobody gets a byte that it does not expect. To add an
//! extension, raise [`FeatureLevel::LATEST`], and use it only behind a method that asks for it.

use super::quorum::{FIRST_VERSION, LeaderInfo, LearnerInfo, PROTOCOL_VERSION};
use crate::zxid::{ServerId, Zxid};

/// A set of extensions. Each feature level contains all earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeatureLevel(u8);

impl FeatureLevel {
    /// No extension.
    pub const APACHE: Self = Self(0);
    /// That of [`zoo::FLOOR`], the oldest release that this one works with.
    pub const FLOOR: Self = Self(6);
    /// All extensions that this release knows.
    pub const LATEST: Self = Self(7);

    /// True if both sides of a connection are our servers, and so know leases, cumulative ACKs,
    /// headers in ACKEPOCH and TRUNC, routes, and the packets HANDOVER, ALIVE and HEALTH.
    #[must_use]
    pub fn is_extended(self) -> bool {
        self >= Self::FLOOR
    }

    /// True if both sides know the packet IDENTITY.
    #[must_use]
    pub fn has_identities(self) -> bool {
        self >= Self(7)
    }

    /// True if both sides know the packet FLUSHED.
    #[must_use]
    pub fn has_early_commits(self) -> bool {
        self >= Self(7)
    }

    /// True if the other side is one of our servers that is too old. It must not pass for
    /// Apache's, because it would use some extensions regardless.
    #[must_use]
    pub fn is_below_floor(self) -> bool {
        Self::APACHE < self && self < Self::FLOOR
    }

    /// The answer by which a leader agrees to this feature level.
    #[must_use]
    pub fn answer(self) -> LeaderInfo {
        LeaderInfo {
            protocol: self.protocol(),
        }
    }

    /// The latest feature level that we share with a server that sends this version.
    fn shared_with(protocol: i32) -> Self {
        let theirs = u8::try_from(protocol.saturating_sub(FIRST_VERSION));
        theirs.map_or(Self::APACHE, Self).min(Self::LATEST)
    }

    fn protocol(self) -> i32 {
        match self {
            Self::APACHE => PROTOCOL_VERSION,
            Self(number) => FIRST_VERSION + i32::from(number),
        }
    }
}

impl LearnerInfo {
    /// Our learner's first packet.
    #[must_use]
    pub fn offer(id: ServerId, config_version: Zxid) -> Self {
        Self {
            id,
            protocol: FeatureLevel::LATEST.protocol(),
            config_version,
            wants_master: false,
            identity: None,
        }
    }

    /// The feature level to use with this learner.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        FeatureLevel::shared_with(self.protocol)
    }
}

impl LeaderInfo {
    /// The feature level to use with this leader.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        FeatureLevel::shared_with(self.protocol)
    }
}
