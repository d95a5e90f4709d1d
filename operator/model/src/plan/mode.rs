//! The modes of an ensemble, each with its list of rules. A pause and a suspension are no modes,
//! since they combine with them.

use super::{
    Rule, password, recovery, repair, replacement, rollout, standby, suspension, take_over, tls,
};
use crate::crd::take_over::Phase;
use crate::observed::Observed;
use crate::wanted::valid_spec::ValidSpec;

/// The way in which an ensemble is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It has a history and a membership of its own.
    Normal,
    /// Its servers call each other by the host names of a StatefulSet, so the membership must stay
    /// as it is.
    TakingOver(Phase),
    /// Its members observe an ensemble elsewhere.
    Standby,
    /// No member may run until one copy of the data begins a new history.
    Recovering,
}

impl Mode {
    /// The mode of an ensemble.
    pub fn of(spec: &ValidSpec, observed: &Observed) -> Self {
        match spec.take_over_phase() {
            _ if observed.standby().is_some() => Self::Standby,
            Some(phase) if phase < Phase::Renamed => Self::TakingOver(phase),
            _ if observed.recovery.under_way().is_some() => Self::Recovering,
            _ => Self::Normal,
        }
    }

    /// Its rules, by rank.
    pub(super) fn rules(self) -> &'static [Rule] {
        match self {
            Self::Normal | Self::Standby | Self::TakingOver(Phase::Renamed) => NORMAL,
            Self::TakingOver(Phase::Watching) => take_over::WATCHING,
            Self::TakingOver(Phase::Moving) => take_over::MOVING,
            Self::TakingOver(Phase::Finishing) => take_over::FINISHING,
            Self::Recovering => recovery::RULES,
        }
    }
}

/// The rows that name another mode begin it, or do what it has left to do.
const NORMAL: &[Rule] = &[
    standby::keep_from_leading, // the manifest says to follow, but the volumes have a history
    recovery::begin,            // the manifest approves a copy
    recovery::clear_away,       // members of an earlier history return
    suspension::rule,           // all members are to stop
    standby::rule,              // nothing names the source, or the promotion is approved
    recovery::restore,          // a new ensemble may have a backup
    standby::convert,           // members have yet to learn of their promotion
    repair::cancel_wrong_volumes, // claims wait for a volume that is no longer asked for
    super::bootstrap,           // the first members have no volumes
    tls::certify,               // certificates must be made or changed
    tls::shift,                 // all are ready for the next stage of TLS
    super::start,               // members are down, and only they can restore a quorum
    super::stop_unscheduled,    // pods wait for a node, but must not run
    rollout::restart_to_repair, // members serve nobody, and the new template may help
    super::grow_full,           // disks may be full, and all else may wait for them
    super::growth::rule,        // volumes or pods can grow without a restart
    super::lead,                // there is no leader
    super::render,              // a `zoo.cfg` would not lead to the current voters
    repair::rule,               // the data of a member is lost
    password::rule,             // no member knows the superuser's password
    replacement::rule,          // members are to leave, vote, join, be created or be replaced
    take_over::paced_rollout,   // members run with an old template
    repair::discard,            // replaced members have left their data
    super::grow,                // volumes are too small
    standby::reach_source,      // no member of a standby has a leader
    super::rest_unless_excused, // members are not ready
    repair::rest,               // a member needs help
    super::leader::rule,        // the manifest wants another leader
    super::rest,                // observers are excused
    repair::await_deletion,     // finalizers keep the claims of former members
    tls::rest,                  // certificates wait for others
    rollout::update_slot,       // only the operator's new release is missing
    take_over::guard,           // old servers could start
    take_over::end,             // the record is no longer needed
];
