//! The negotiation of all extensions of Apache's protocol between servers
//! (docs/reference/protocol.md §4.13).
//!
//! A learner offers its latest feature level, and the leader answers with the latest one that both
//! know. Both numbers stand in the field for the protocol's version, of which other servers only
//! check that it is not too low. So nobody gets a byte that it does not expect. To add an
//! extension, raise [`FeatureLevel::LATEST`], name it in [`Extension`], and use it only behind
//! [`FeatureLevel::has`].

use super::quorum::{LeaderInfo, LearnerInfo, PROTOCOL_VERSION};
use crate::zxid::{ServerId, Zxid};

/// A set of extensions. Each feature level contains all earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeatureLevel(u8);

/// A departure from Apache's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extension {
    /// The leader answers a sync or a question about a session once a quorum has confirmed it, so
    /// perhaps after later commits.
    ConfirmedAnswers,
    /// The leader logs a transaction when a client moves to another server with its session.
    RecordedMoves,
    /// The leader pings a learner that is still synchronizing.
    EarlyPings,
    /// The leader's pings grant leases.
    Leases,
    /// One ACK stands for all earlier proposals.
    CumulativeAcks,
    /// ACKEPOCH and TRUNC carry a transaction's header, which tells two histories apart.
    Headers,
    /// A learner that gets a snapshot drops its own log.
    SnapshotReplacesLog,
    /// A leader that steps down on purpose says so.
    HandoverNotice,
    /// The leader takes ClickHouse's writes.
    ClickHouseWrites,
    /// A handover notice can name the next leader.
    Successor,
    /// A server whose pings or answers are held up says that it is alive.
    Alive,
    /// Servers tell the limits of their memory, and compare their trees. A learner applies a long
    /// DIFF while it arrives.
    Health,
    /// A learner tells with its digest when its tree has agreed with others, and what it has
    /// copied. No repair begins without that.
    Witnesses,
    /// A learner's requests name their [route](super::quorum::Route), so it can keep its clients
    /// when it comes back within an epoch.
    Routes,
}

impl FeatureLevel {
    /// No extension.
    pub const APACHE: Self = Self(0);
    /// The oldest set of extensions.
    pub const FIRST: Self = Self(1);
    /// All extensions that this release knows.
    pub const LATEST: Self = Self(6);

    /// True if both sides of a connection with this feature level know the extension.
    #[must_use]
    pub fn has(self, extension: Extension) -> bool {
        let since = match extension {
            Extension::ConfirmedAnswers
            | Extension::RecordedMoves
            | Extension::EarlyPings
            | Extension::Leases
            | Extension::CumulativeAcks
            | Extension::Headers
            | Extension::SnapshotReplacesLog
            | Extension::HandoverNotice => 1,
            Extension::ClickHouseWrites => 2,
            Extension::Successor => 3,
            Extension::Alive | Extension::Health => 4,
            Extension::Witnesses => 5,
            Extension::Routes => 6,
        };
        self.0 >= since
    }

    /// The answer by which a leader agrees to this feature level.
    #[must_use]
    pub fn answer(self) -> LeaderInfo {
        LeaderInfo {
            protocol: self.protocol(),
            records_moves: false,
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
            late_syncs: false,
            wants_master: false,
        }
    }

    /// The feature level to use with this learner.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        FeatureLevel::shared_with(self.protocol)
    }

    /// Our leader's answer.
    #[must_use]
    pub fn answer(&self) -> LeaderInfo {
        self.feature_level().answer()
    }
}

impl LeaderInfo {
    /// The feature level to use with this leader.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        FeatureLevel::shared_with(self.protocol)
    }
}

/// Feature level N is sent as this plus N. It leaves Apache room for minor versions, and does not
/// claim its next major one.
const FIRST_VERSION: i32 = 0x1_7a00;
