//! Restores a tree, or a part of it, into a running ensemble.
//!
//! The steps are ordinary transactions, so other clients work on, and their watches fire. It is not
//! atomic. Whatever goes wrong, read the present tree again and repeat it: only what still differs
//! is written.

use std::collections::VecDeque;
use std::time::Duration;

use node_client::{Client, ErrorCode, Pending};
use node_core::limits;
use node_core::proto::client::{Request, Response, Restore};
use node_core::replica::path;
pub use node_core::replica::tree::Scope;
use node_core::replica::tree::{Comparison, DataTree, Owner, Restoration, Task};
use tokio::time::{Instant, sleep, timeout};

/// The way from the present tree to the wanted one. Both must be read with extended types, or TTL
/// nodes look ephemeral.
#[derive(Clone, Copy, Debug)]
pub struct Plan<'a> {
    wanted: &'a DataTree,
    present: &'a DataTree,
    scope: Scope<'a>,
}

/// The effect that a plan would have. All paths are sorted. A node that changes its kind is both
/// deleted and created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preview {
    /// New nodes.
    pub create: Vec<String>,
    /// Nodes that get other data, another ACL or higher numbers.
    pub change: Vec<String>,
    /// Nodes that go.
    pub delete: Vec<String>,
    /// The wanted tree's ephemeral nodes, which are not restored.
    pub left_out: Vec<String>,
    /// Nodes that are not deleted or replaced, because a live ephemeral node is at or below them.
    pub blocked: Vec<String>,
    /// The number of writes.
    pub steps: u64,
    /// True if all other sessions end, because the whole tree is restored.
    pub ends_sessions: bool,
}

/// The state of a running restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// This many of [`Preview::steps`] are done.
    Written(u64),
    /// All is written. Sessions with ephemeral nodes take their timeout to end.
    EndingSessions,
}

/// The reason why a restore has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The root of the scope is no path.
    #[error("{0:?} is not a valid path: it must begin with / and must not end with one")]
    Path(String),
    /// There is nothing to restore.
    #[error("{0} did not exist at that point. Choose another point or path")]
    Missing(String),
    /// The client lacks the rights.
    #[error("nothing was changed: only the superuser may restore")]
    Forbidden,
    /// A server does not know the steps.
    #[error(
        "nothing was changed: this server and its leader must be zookeeper-node, not Apache's, and must answer"
    )]
    Unsupported,
    /// Only one runs at a time.
    #[error(
        "nothing was changed: another restore is running, or its session has not expired yet. Try again later"
    )]
    Busy,
    /// The leader has changed, or does not answer.
    #[error(
        "the restore broke off at {0}, because the leader has changed or is too busy. A part may be done: run it again"
    )]
    Interrupted(String),
    /// A step was refused, or the connection was lost.
    #[error(
        "the restore broke off at {0}: {1}. A part may be done: run it again. If it stops there again, check jute.maxbuffer and extendedTypesEnabled"
    )]
    Step(String, node_client::Error),
    /// All other steps are done. These paths are sorted.
    #[error("clients have changed {} of the nodes meanwhile, first {}. The others are restored: run it again", .0.len(), .0[0])]
    Changed(Vec<String>),
    /// All steps are done.
    #[error(
        "the nodes are restored, but some old sessions have not ended. Restart the clients of servers that are not zookeeper-node"
    )]
    SessionsLeft,
}

impl<'a> Plan<'a> {
    /// The scope's floors should come from all transactions between the two trees.
    pub fn new(
        wanted: &'a DataTree,
        present: &'a DataTree,
        scope: Scope<'a>,
    ) -> Result<Self, Error> {
        path::validate(scope.root).map_err(|_| Error::Path(scope.root.into()))?;
        let deletes = scope.prune && present.get(scope.root).is_some();
        if wanted.get(scope.root).is_none() && !deletes {
            return Err(Error::Missing(scope.root.into()));
        }
        Ok(Self {
            wanted,
            present,
            scope,
        })
    }

    /// Finds what [`apply`](Self::apply) would do.
    #[must_use]
    pub fn preview(&self) -> Preview {
        let mut comparison = Comparison::within(self.wanted, self.scope).only();
        let mut all = Preview::default();
        while let Some((path, step)) = comparison.next(self.present) {
            let Some(step) = step else { continue };
            all.steps += 1;
            match step {
                Restore::Create(..) => all.create.push(path),
                Restore::Delete => all.delete.push(path),
                _ if self.present.get(&path).is_some() => all.change.push(path),
                _ => {}
            }
        }
        all.blocked = comparison.blocked().to_vec();
        let ephemerals = self
            .wanted
            .ephemeral_owners()
            .flat_map(|owner| self.wanted.ephemerals(owner));
        all.left_out = ephemerals.filter(|path| self.is_lost(path)).collect();
        for paths in [
            &mut all.create,
            &mut all.change,
            &mut all.delete,
            &mut all.left_out,
            &mut all.blocked,
        ] {
            paths.sort_unstable();
            paths.dedup();
        }
        all.change
            .retain(|path| all.create.binary_search(path).is_err());
        all.ends_sessions = self.is_whole();
        all
    }

    /// Writes the differences as the superuser. If you drop the future, close the session: until
    /// then no other restore can begin, and no container expires.
    pub async fn apply(
        &self,
        client: &Client,
        progress: impl FnMut(Progress),
    ) -> Result<(), Error> {
        let mut restoration = Restoration::against_copy(self.wanted, self.scope);
        let begun = self.drive(&mut restoration, client, drop).await;
        begun.map_err(Error::before_begin)?;
        let outcome = self.drive(&mut restoration, client, progress).await;
        let (path, step) = ("/".into(), Restore::End);
        let ended = client.request(Request::Restore { path, step });
        outcome.and(wait(ended, "/".into(), |_| false).await)
    }

    /// Goes on until the restore has begun, or is done.
    async fn drive(
        &self,
        restoration: &mut Restoration<'_>,
        client: &Client,
        mut progress: impl FnMut(Progress),
    ) -> Result<(), Error> {
        let (mut in_flight, mut done, mut until) = (VecDeque::new(), 0, None);
        loop {
            match restoration.next(self.present) {
                Task::Continue => {}
                Task::Send(request) => {
                    let path = request.path().unwrap_or("/").to_owned();
                    in_flight.push_back((client.request(request), path));
                }
                Task::Receive => {
                    let (reply, path) = in_flight.pop_front().expect("a step was sent");
                    wait(reply, path, |code| restoration.answered(code).is_ok()).await?;
                    if until.is_none() {
                        done += 1;
                        progress(Progress::Written(done));
                    }
                }
                Task::Written => {
                    until = Some(Instant::now() + SESSIONS_TIME_LIMIT);
                    progress(Progress::EndingSessions);
                }
                Task::Pause if Some(Instant::now()) > until => return Err(Error::SessionsLeft),
                Task::Pause => sleep(limits::RESTORE_POLL).await,
                Task::Done(changed) if !changed.is_empty() => return Err(Error::Changed(changed)),
                Task::Begun | Task::Done(_) => return Ok(()),
            }
        }
    }

    fn is_whole(&self) -> bool {
        self.scope.root == "/"
    }

    /// True if an ephemeral node of the wanted tree is in the scope, and will not be there
    /// afterwards.
    fn is_lost(&self, path: &str) -> bool {
        let owner = self.present.get(path).map(|node| node.owner());
        let stays = matches!(owner, Some(Owner::Session(_))) && !self.is_whole();
        !stays && path::ancestors(path).any(|above| above == self.scope.root)
    }
}

impl Error {
    fn before_begin(self) -> Self {
        match &self {
            // Apache's leader drops a request that it does not know.
            Self::Interrupted(_) => Self::Unsupported,
            Self::Step(_, error) => match error.code() {
                Some(ErrorCode::NO_AUTH) => Self::Forbidden,
                Some(ErrorCode::RECONFIG_IN_PROGRESS) => Self::Busy,
                Some(ErrorCode::UNIMPLEMENTED) => Self::Unsupported,
                _ => self,
            },
            _ => self,
        }
    }
}

/// Waits for an answer, and passes its code to `accepts`. Fails if it is an error that is not
/// accepted.
async fn wait(
    reply: Pending<Response>,
    path: String,
    accepts: impl FnOnce(ErrorCode) -> bool,
) -> Result<(), Error> {
    let Ok(answer) = timeout(limits::RESTORE_TIME_LIMIT, reply).await else {
        return Err(Error::Interrupted(path));
    };
    let refusal = answer.err();
    let code = refusal.as_ref().map_or(Some(ErrorCode::OK), |it| it.code());
    let is_accepted = code.is_some_and(accepts);
    match refusal.filter(|_| !is_accepted) {
        None => Ok(()),
        Some(_) if code == Some(ErrorCode::UNKNOWN_SESSION) => Err(Error::Interrupted(path)),
        Some(error) => Err(Error::Step(path, error)),
    }
}

/// A client does not know the servers' `maxSessionTimeout`. This is longer than any usual one.
const SESSIONS_TIME_LIMIT: Duration = Duration::from_secs(600);
