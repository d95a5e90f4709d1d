//! One member's record and process.

use std::path::Path;
use std::time::{Duration, Instant};

use crate::folders::{MemberRecord, last_words};
use crate::process::Process;
use operator_model::stage::TlsStage;
use operator_reconcile::observed::{Instance, State, Trouble, TroubleKind};

#[derive(Debug)]
pub(crate) struct LocalMember {
    pub(crate) record: MemberRecord,
    pub(crate) process: Process,
    /// The stage of TLS that its process was started with.
    pub(crate) stage: TlsStage,
    /// How its process has died, until it serves again.
    trouble: Option<Trouble>,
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

    /// Tells how its process has died, if it has since the last call.
    pub(crate) fn check(&mut self, log: &Path) -> Option<String> {
        let exit = self.process.check()?;
        let words = last_words(log).map(|words| format!("; last log line: {words}"));
        let end = format!("({exit}){}", words.unwrap_or_default());
        // Only a server that has given up has said why.
        self.trouble = exit.code().map(|_| Trouble {
            kind: TroubleKind::Crash,
            words: format!("its process has ended {end}"),
        });
        Some(end)
    }

    pub(crate) fn trouble(&self) -> Option<Trouble> {
        let has_failed = self.process.instance(true) == Instance::Failed;
        self.trouble.clone().filter(|_| has_failed)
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
