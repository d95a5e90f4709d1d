//! A standby observes another ensemble, its source, which does not list it. A promotion makes the
//! standbys an ensemble of their own.
//!
//! A standby may be the last copy. So it never truncates, and takes transactions only from a leader
//! that compares their histories. Otherwise it asks for a snapshot, and
//! [checks](crate::replica::tree::DataTree::lost_in) that before it gives up its own tree.
//!
//! A promotion changes nothing on disk, so it can be interrupted and repeated. All of it follows
//! from the last zxid that the two ensembles share:
//!
//! ```text
//!   … shared history … at │ lost: only the source may have these │ floor … the promoted ensemble's epochs …
//! ```

use crate::limits;
use crate::peer::cause::LeaveCause;
use crate::peer::core::PeerCore;
use crate::peer::effect::{Effect, Effects, HOME, Leave};
use crate::proto::election::Notification;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

/// The relation of a server to a source; see the module.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Standby {
    /// It has none.
    #[default]
    No,
    /// It observes the source.
    Following,
    /// It continues the source's history from this zxid.
    PromotedAt(Zxid),
}

impl Standby {
    /// A promotion at this zxid; `None` if the zxid is negative, or leaves no room for later
    /// epochs.
    #[must_use]
    pub fn promoted_at(zxid: Zxid) -> Option<Self> {
        let room = 0..i64::from(i32::MAX) - 2 * limits::PROMOTION_EPOCHS;
        room.contains(&zxid.epoch().0)
            .then_some(Self::PromotedAt(zxid))
    }

    /// All epochs of this server's own ensemble are above this one.
    pub(crate) fn floor(self) -> Epoch {
        match self {
            Self::No | Self::Following => Epoch(0),
            Self::PromotedAt(at) => Epoch(at.epoch().0 + limits::PROMOTION_EPOCHS),
        }
    }

    /// True if this zxid, or a configuration of this version, comes from the former source.
    pub(crate) fn is_of_source(self, zxid: Zxid) -> bool {
        matches!(self, Self::PromotedAt(_)) && zxid.epoch() <= self.floor()
    }

    /// True if the promotion has left this zxid behind.
    pub(crate) fn has_lost(self, zxid: Zxid) -> bool {
        matches!(self, Self::PromotedAt(at) if at < zxid && self.is_of_source(zxid))
    }
}

impl PeerCore {
    /// True if this server observes a source.
    pub(crate) fn is_standby(&self) -> bool {
        self.options.standby == Standby::Following
    }

    /// True if it does so as a site.
    pub(crate) fn is_site(&self) -> bool {
        self.options.is_site && self.is_standby()
    }

    /// The end of the history on disk, as a leader would show it: an epoch without transactions
    /// counts with its start.
    pub(crate) fn position(&self) -> Zxid {
        self.history.flushed().max(self.epochs.current.start())
    }

    /// The zxid of the promotion, if this server does not have it yet. Then it must not lead.
    pub(crate) fn lacks_for_promotion(&self) -> Option<Zxid> {
        match self.options.standby {
            Standby::PromotedAt(at) if self.position() < at => Some(at),
            _ => None,
        }
    }

    /// Logs why this server is no candidate, if the promotion is the reason.
    pub(crate) fn explain_promotion(&self, effects: &mut Effects) {
        if let Some(at) = self.lacks_for_promotion().filter(|_| self.is_whole()) {
            effects.push(Effect::Warn(format!(
                "standby.promoteAt is {at}, but this server's history ends at {}: it waits for a leader that has the rest. If no member has it, follow the source again, or accept the loss with a lower zxid",
                self.position()
            )));
        }
    }

    /// True if this is a standby, and that leader would replace its history by an older one.
    pub(crate) fn outlives_source(&self, leader: &Notification) -> bool {
        self.is_standby() && leader.peer_epoch < self.epochs.current
    }

    /// Logs that, once for each such leader.
    pub(crate) fn explain_older_source(
        &mut self,
        leader: ServerId,
        theirs: Epoch,
        effects: &mut Effects,
    ) {
        self.elections.refusals = self.elections.refusals.max(1);
        let (source, ours) = (source_under(leader), self.epochs.current);
        self.warn(leader, format!(
            "{source} with epoch {theirs}, and this standby is of epoch {ours}: it does not follow. If this lasts, the source has lost data, or this server was promoted. {FIX}"
        ), effects);
    }

    /// Stays away from a leader whose snapshot lacks something. Each attempt costs it another one,
    /// so the pauses grow. Those of a site grow further, because its link may be slow or metered.
    pub(crate) fn refuse_source(
        &mut self,
        now: Time,
        leader: ServerId,
        path: &str,
        effects: &mut Effects,
    ) -> Leave {
        let pause_ms = self
            .timing
            .doubled(self.timing.connect_ms, self.elections.slow_attempts);
        let times = match self.is_site() {
            true => u64::from(self.elections.refusals).clamp(1, SITE_PAUSES_MAX),
            false => 1,
        };
        self.elections.refusals = self.elections.refusals.saturating_add(1);
        self.elections.refused = Some((leader, now.after(times * pause_ms)));
        let source = source_under(leader);
        self.warn(leader, format!(
            "{source}, but lacks what this standby has at {path:?}: it does not follow. If this lasts, the source has lost data, or is another ensemble. {FIX}"
        ), effects);
        Leave::look(
            LeaveCause::SourceBehind,
            "the source lacks data of this standby",
        )
    }
}

fn source_under(leader: ServerId) -> String {
    match leader {
        HOME => "home answers".into(),
        _ => format!("server {leader} leads the source"),
    }
}

/// Five minutes with the usual `initLimit`.
const SITE_PAUSES_MAX: u64 = 15;

const FIX: &str = "To keep the standby's data, stop the source and promote the standby. To accept the source's, stop this server and empty its version-2 directories";
