//! A restore into a running ensemble, as the session that makes it sees it. It has no I/O and no
//! clock: a driver sends the steps, passes on the answers, and decides how long to wait.
//!
//! ```text
//!   New ──End──► Probing ──Begin──► Beginning ──► Walking ──► Written ──EndSessions──► Ending ──► Finishing
//!                                                  ▲   │         ▲                       │
//!                                                  └───┘         └──── SessionsLeft ◄────┘
//! ```
//!
//! Only a restore of the whole tree ends sessions. That comes after the writes, so that none is
//! left that has seen the earlier tree. `Finishing` restores what their ephemeral nodes were in the
//! way of, if it can see that they are gone.

use std::collections::VecDeque;

use bytes::BytesMut;

use super::{Comparison, DataTree, Floors, Scope};
use crate::jute::Jute;
use crate::limits;
use crate::proto::client::{Request, Restore};
use crate::proto::code::ErrorCode;

/// One restore; see the module.
#[derive(Debug)]
pub struct Restoration<'a> {
    wanted: &'a DataTree,
    scope: Scope<'a>,
    /// True if the tree that it compares with shows its own writes.
    is_live: bool,
    state: State,
    walk: Option<Comparison<'a>>,
    /// The path and the weight of each unanswered step, and the sum of the weights.
    in_flight: VecDeque<(String, usize)>,
    bytes: usize,
    changed: Vec<String>,
    blocked: VecDeque<String>,
}

/// The next task of a driver.
#[derive(Debug)]
pub enum Task {
    /// None. It may release the tree for a moment.
    Continue,
    /// Send this request.
    Send(Request),
    /// Pass on the answer to the oldest request, or to several.
    Receive,
    /// The leader has admitted the restore. Nothing is written yet.
    Begun,
    /// All is written, and the other sessions are to end.
    Written,
    /// Wait for [`limits::RESTORE_POLL`], or give up: some of them are left.
    Pause,
    /// The restore is over. Clients have kept these sorted paths from being restored.
    Done(Vec<String>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    New,
    Probing,
    Beginning,
    /// With the number of walks that have begun.
    Walking(usize),
    Written,
    Ending,
    SessionsLeft,
    Finishing,
}

impl<'a> Restoration<'a> {
    /// Makes one walk through a copy of the present tree.
    #[must_use]
    pub fn against_copy(wanted: &'a DataTree, scope: Scope<'a>) -> Self {
        Self {
            wanted,
            scope,
            is_live: false,
            state: State::New,
            walk: None,
            in_flight: VecDeque::new(),
            bytes: 0,
            changed: Vec::new(),
            blocked: VecDeque::new(),
        }
    }

    /// Walks through the whole tree of the session's own server, until nothing differs.
    #[must_use]
    pub fn against_replica(wanted: &'a DataTree) -> Self {
        Self {
            is_live: true,
            ..Self::against_copy(wanted, Scope::ALL)
        }
    }

    /// Replaces the floors of the scope. At [`Task::Begun`], the log has all that clients were told
    /// before.
    pub fn stay_above(&mut self, floors: &'a Floors) {
        self.scope.floors = floors;
    }

    /// Does a small piece of work.
    pub fn next(&mut self, tree: &DataTree) -> Task {
        let window = match self.is_live {
            true => limits::RESTORE_BATCH_BYTES,
            false => limits::RESTORE_WINDOW_BYTES,
        };
        if self.bytes < window
            && let Some((path, step)) = self.walk.as_mut().and_then(|walk| walk.next(tree))
        {
            return step.map_or(Task::Continue, |step| self.send(path, step));
        }
        if !self.in_flight.is_empty() {
            return Task::Receive;
        }
        let before = self.state;
        let (state, task) = match before {
            State::New => (State::Probing, self.send("/".into(), Restore::End)),
            State::Probing => (State::Beginning, self.send("/".into(), Restore::Begin)),
            State::Beginning => (State::Walking(0), Task::Begun),
            State::Walking(walks) if walks == 0 || self.still_differs(tree) && walks < WALKS => {
                let walk = Comparison::within(self.wanted, self.scope);
                self.walk = Some(match (self.is_live, walks) {
                    (true, 0) => walk.first(),
                    (true, _) => walk,
                    (false, _) => walk.only(),
                });
                (State::Walking(walks + 1), Task::Continue)
            }
            State::Walking(_) if self.scope.root == "/" => (State::Written, Task::Written),
            State::Written => (State::Ending, self.send("/".into(), Restore::EndSessions)),
            State::SessionsLeft => (State::Written, Task::Pause),
            State::Walking(_) | State::Ending | State::Finishing => {
                (State::Finishing, self.finish())
            }
        };
        self.state = state;
        task
    }

    /// Takes the answer to the oldest request. Fails with that code if it ends the restore.
    pub fn answered(&mut self, code: ErrorCode) -> Result<(), ErrorCode> {
        let (path, weight) = self.in_flight.pop_front().expect("a step was sent");
        self.bytes -= weight;
        match self.state {
            _ if code == ErrorCode::OK => {}
            _ if code == ErrorCode::UNKNOWN_SESSION && mutant!(RestoreOutlivesLeader) => {}
            State::Ending if code == ErrorCode::NOT_EMPTY => self.state = State::SessionsLeft,
            // In a replica, the next walk shows if the node still differs.
            State::Walking(_) | State::Finishing if Restore::is_conflict(code) => {
                self.changed.extend((!self.is_live).then_some(path))
            }
            _ => return Err(code),
        }
        Ok(())
    }

    fn send(&mut self, path: String, step: Restore) -> Task {
        let mut encoded = BytesMut::new();
        step.write(&mut encoded);
        let weight = path.len() + encoded.len() + limits::DECODED_PART_BYTES;
        self.bytes += weight;
        self.in_flight.push_back((path.clone(), weight));
        Task::Send(Request::Restore { path, step })
    }

    /// Notes the outcome of a walk through a replica. Returns true if another one is due.
    fn still_differs(&mut self, tree: &DataTree) -> bool {
        let Some(walk) = self.walk.take().filter(|_| self.is_live) else {
            return false;
        };
        let root = (!Comparison::has_same_root(self.wanted, tree)).then_some("/");
        self.changed = Vec::from_iter(walk.difference().or(root).map(String::from));
        if self.changed.is_empty() {
            self.blocked = walk.blocked().to_vec().into();
        }
        !self.changed.is_empty()
    }

    fn finish(&mut self) -> Task {
        if let Some(root) = self.blocked.pop_front() {
            self.walk = Some(Comparison::within(self.wanted, self.scope).at(root));
            return Task::Continue;
        }
        self.changed.sort_unstable();
        self.changed.dedup();
        Task::Done(self.changed.clone())
    }
}

/// The first walk writes, the second raises some sequence numbers, and the third finds no
/// difference. The others are for what clients change in between.
const WALKS: usize = 5;
