//! One member's record and process.

use std::time::{Duration, Instant};

use crate::folders::MemberRecord;
use crate::process::Process;
use operator_model::stage::TlsStage;
use operator_reconcile::observed::{State, Trouble};

#[derive(Debug)]
pub(crate) struct LocalMember {
    pub(crate) record: MemberRecord,
    pub(crate) process: Process,
    /// The stage of TLS that its process was started with.
    pub(crate) stage: TlsStage,
    /// How its process has died, until it serves again.
    pub(crate) trouble: Option<Trouble>,
    /// When it last reported that it serves.
    served: Option<Instant>,
}

impl LocalMember {
    pub(crate) fn new(record: MemberRecord) -> Self {
        Self {
            record,
            process: Process::default(),
            stage: TlsStage::default(),
            trouble: None,
            served: None,
        }
    }

    /// Imitates a readiness probe: a member that stops serving still counts as ready for a while.
    pub(crate) fn ready(&mut self, state: Option<State>) -> Option<bool> {
        match state {
            Some(State::NotServing) => {
                let lately = |at: Instant| at.elapsed() < READY_FOR;
                Some(self.served.is_some_and(lately))
            }
            Some(State::Leader | State::Follower | State::Observer | State::Unconfirmed) => {
                (self.served, self.trouble) = (Some(Instant::now()), None);
                None
            }
            None => None,
        }
    }
}

/// About as long as a pod's readiness probe takes to fail.
const READY_FOR: Duration = Duration::from_secs(10);
