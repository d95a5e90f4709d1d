//! What a peer remembers from one role to the next, by subject. The rules that use it need the rest
//! of [`PeerCore`](super::PeerCore), too, and so stand there.

use std::collections::{BTreeMap, BTreeSet};

use crate::peer::core::history_state::Word;
use crate::peer::core::lists::List;
use crate::peer::election::vote::Vote;
use crate::peer::timing::Timing;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

/// The epochs that this server has promised and reached.
pub(crate) struct Epochs {
    pub(crate) accepted: Epoch,
    pub(crate) current: Epoch,
    /// The latest promise that a voter reported after this server had chosen its epoch. The next
    /// epoch that it chooses is later, because that voter may always come too late.
    pub(crate) late_promise: Epoch,
    /// True if it has begun to keep a disk, and the current epoch is not there yet.
    pub(crate) owes_current: bool,
}

/// What the last elections, and the roles that followed them, mean for the next one.
pub(crate) struct Elections {
    /// The round of the last election; 0 when the process starts.
    pub(crate) round: i64,
    /// The vote that won the last election.
    pub(crate) vote: Vote,
    /// State of the election connections, as reported by the shell. Servers not yet reported are
    /// absent.
    pub(crate) links: BTreeMap<ServerId, bool>,
    /// Servers that have sent a message since their election connection came up.
    pub(crate) heard_from: BTreeSet<ServerId>,
    /// A leader whose epoch is older than this server's: its id, its round, and when we first heard
    /// of it.
    pub(crate) older_leader: Option<(ServerId, i64, Time)>,
    /// The last leader whose epoch or snapshot this server has refused, with the time until which
    /// it does not join that one again.
    pub(crate) refused: Option<(ServerId, Time)>,
    /// On a standby: how often it has refused its source since it last served.
    pub(crate) refusals: u32,
    /// Leaders that this server has lost, each with the time until which it does not vote for them.
    pub(crate) avoided: BTreeMap<ServerId, Time>,
    /// The leader behind a master that has fallen silent, and until when it is no master.
    pub(crate) last_leader: Option<(ServerId, Time)>,
    /// The voter that the last leader has handed over to, until the next election takes it, and
    /// until when to wait for that voter.
    pub(crate) successor: Option<(ServerId, Time)>,
    /// Consecutive attempts to follow or lead that ended before this server could serve.
    pub(crate) setbacks: u32,
    /// The same, but connections that come up do not reset it, because a slow disk stays slow.
    pub(crate) slow_attempts: u32,
    /// The lists that the others have sent with their votes.
    pub(super) lists: BTreeMap<ServerId, List>,
}

impl Elections {
    pub(super) fn new() -> Self {
        Self {
            round: 0,
            vote: Vote::NONE,
            links: BTreeMap::new(),
            heard_from: BTreeSet::new(),
            older_leader: None,
            refused: None,
            refusals: 0,
            avoided: BTreeMap::new(),
            last_leader: None,
            successor: None,
            setbacks: 0,
            slow_attempts: 0,
            lists: BTreeMap::new(),
        }
    }
}

/// What decides if and when a server votes that may have lost its disk.
pub(crate) struct Loss {
    /// Voters that have said they have no history.
    pub(crate) known_empty: BTreeSet<ServerId>,
    /// From this time on, no leader can still rely on a promise that this server made before it
    /// restarted.
    pub(crate) votes_from: Time,
    /// Servers that have said since this one started that they do not lead.
    pub(crate) not_leading: BTreeMap<ServerId, Word>,
    /// Voters that have said since then that they have lost their own disks.
    pub(crate) forgetful: BTreeSet<ServerId>,
    /// Those of them that have said so on their current connection.
    pub(crate) still_forgetful: BTreeSet<ServerId>,
    /// When this server last asked the others for that.
    pub(crate) asked_at: Time,
    /// True once a leader has restored everything that this server may have lost before its
    /// restart.
    pub(crate) is_restored: bool,
    /// True once it has given up its vote, because a quorum follows a leader with an older epoch.
    pub(crate) is_overruled: bool,
    /// When this process started.
    pub(crate) started_at: Time,
    /// True if its files are a copy, until it has been in step with a quorum.
    pub(crate) is_copy: bool,
    /// On a copy: the positions of the voters that look for a leader.
    pub(crate) positions: BTreeMap<ServerId, Zxid>,
    /// The greatest of those, once it has heard all.
    pub(crate) floor: Zxid,
}

impl Loss {
    pub(super) fn new(now: Time, is_copy: bool) -> Self {
        Self {
            known_empty: BTreeSet::new(),
            votes_from: now,
            not_leading: BTreeMap::new(),
            forgetful: BTreeSet::new(),
            still_forgetful: BTreeSet::new(),
            asked_at: now,
            is_restored: false,
            is_overruled: false,
            started_at: now,
            is_copy,
            positions: BTreeMap::new(),
            floor: Zxid::ZERO,
        }
    }

    /// Promises were made under this server's id that it does not know of. It waits until no leader
    /// can still rely on one.
    pub(super) fn forget_promises(&mut self, now: Time, timing: &Timing) {
        // The other server's clock may run at half the speed of this one's.
        self.votes_from = now.after(2 * timing.init_ms());
        self.not_leading.clear();
        self.is_restored = false;
    }
}
