//! The shipper: copies an ensemble's committed transactions into a bucket. It is a client, and keeps nothing on a disk.

mod chain;
mod lineage;
mod proof;
mod retention;
mod rounds;

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use node_core::zxid::Zxid;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep_until, timeout};

use crate::archive::Archive;
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::member::Member;
use crate::stored::Stored;
use crate::work::Progress;
pub use rounds::Ensemble;
use rounds::Rounds;

/// Ships one ensemble into one bucket. Several may run at once.
pub struct Shipper {
    bucket: Bucket,
    options: ShipOptions,
    rounds: Mutex<Rounds>,
    state: watch::Sender<ShipState>,
}

/// The settings of a shipper.
#[derive(Clone)]
pub struct ShipOptions {
    /// The time between two pieces: 5 s by default.
    pub interval: Duration,
    /// The time between two snapshots, each with its proof: an hour by default.
    pub prove_every: Duration,
    /// Every point of this much time can be restored. By default nothing expires.
    pub keep: Option<Duration>,
    /// Consent that any ensemble may begin a new history after this one; see [`Error::Stranger`].
    pub abandon: Option<u32>,
    /// The receiver of the progress of snapshots and proofs.
    pub progress: Progress,
}

/// The facts for metrics and status. Counts begin with the shipper.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShipState {
    /// The number of the current history.
    pub history: Option<u32>,
    /// The last transaction in it.
    pub last_zxid: Option<Zxid>,
    /// It has every write that was acknowledged before this. That also advances while nobody writes.
    pub complete_until: Option<Timestamp>,
    /// The latest time that a restore accepts. While nobody writes, it is up to a minute behind.
    pub recorded_until: Option<Timestamp>,
    /// The last proof that succeeded. That also advances while nobody writes.
    pub proved: Option<Timestamp>,
    /// It can be restored to any time from this on. Known after the first proof.
    pub oldest: Option<Timestamp>,
    /// The number of histories that were begun because of a gap or damage.
    pub gaps: u64,
    /// The number of failed rounds and proofs.
    pub errors: u64,
    /// The error of the last round, if it failed.
    pub last_error: Option<String>,
    /// The error of the last proof or its deletions, if they failed.
    pub proof_error: Option<String>,
}

impl Default for ShipOptions {
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(5),
            prove_every: Duration::from_hours(1),
            keep: None,
            abandon: None,
            progress: Progress::default(),
        }
    }
}

impl Shipper {
    /// A shipper that has done nothing yet.
    pub fn new(ensemble: Arc<dyn Ensemble>, bucket: Bucket, options: ShipOptions) -> Self {
        let rounds = Mutex::new(Rounds::new(bucket.clone(), ensemble, options.abandon));
        Self {
            bucket,
            options,
            rounds,
            state: watch::Sender::default(),
        }
    }

    /// The state, now and whenever it changes.
    pub fn state(&self) -> watch::Receiver<ShipState> {
        self.state.subscribe()
    }

    /// Ships and proves until `stop`, whatever fails. Then it ships a last piece, and returns the result of that.
    pub async fn run(&self, stop: impl Future<Output = ()>) -> Result<()> {
        let ship = async {
            loop {
                let next = Instant::now() + self.options.interval;
                if let Err(error) = self.ship(Timestamp::now()).await {
                    tracing::error!(%error, "could not ship; the members keep their logs, and the next round tries again");
                }
                sleep_until(next).await;
            }
        };
        tokio::select! {
            () = stop => {}
            () = ship => {}
            () = self.keep_proving() => {}
        }
        let last = async {
            self.ship(Timestamp::now()).await?;
            let mut rounds = self.rounds.lock().await;
            rounds
                .chain
                .as_mut()
                .ok_or(Error::Stopped)?
                .write_head(SignedDuration::ZERO)
                .await
        };
        timeout(LAST_PIECE, last)
            .await
            .unwrap_or(Err(Error::Stopped))
    }

    /// One round: ships every write that was acknowledged before `now`. A new history gets its first snapshot.
    pub async fn ship(&self, now: Timestamp) -> Result<()> {
        let shipped = self.round(now).await.map(drop);
        self.state.send_modify(|state| {
            state.errors += u64::from(shipped.is_err());
            state.last_error = shipped.as_ref().err().map(ToString::to_string);
        });
        shipped
    }

    /// A whole backup: ships, stores a snapshot if anything has changed, proves it, and deletes what has expired.
    /// If the proof finds damage, this begins a new history before it fails.
    pub async fn back_up(&self, now: Timestamp) -> Result<()> {
        let proved = self.prove(now).await;
        self.state.send_modify(|state| {
            state.errors += u64::from(proved.is_err());
            state.proof_error = proved.as_ref().err().map(ToString::to_string);
        });
        proved
    }

    /// Proves at the start, in each new history, and then at its pace.
    async fn keep_proving(&self) {
        let (mut state, every) = (self.state(), self.options.prove_every);
        let mut retry = FIRST_RETRY;
        while let Ok(history) = state
            .wait_for(|state| state.history.is_some() && state.last_error.is_none())
            .await
            .map(|state| state.history)
        {
            if let Err(error) = self.back_up(Timestamp::now()).await {
                tracing::error!(%error, "could not prove the backup, or delete its old objects; trying again later");
                tokio::time::sleep(retry.min(every)).await;
                retry = every.min(retry * 2);
                continue;
            }
            retry = FIRST_RETRY;
            tokio::select! {
                () = tokio::time::sleep(every) => {}
                _ = state.wait_for(|state| state.history != history) => {}
            }
        }
    }

    /// Returns the history, its last transaction, and the member that has sent it.
    async fn round(&self, now: Timestamp) -> Result<(Folder, Zxid, Member)> {
        let mut rounds = self.rounds.lock().await;
        let shipped = rounds.round(now, &self.options.progress).await;
        self.state.send_modify(|state| state.gaps = rounds.gaps);
        shipped?;
        let (chain, member) = rounds
            .chain
            .as_ref()
            .zip(rounds.member.clone())
            .expect("the round has succeeded");
        self.state.send_modify(|state| {
            if state.history.replace(chain.folder.number) != Some(chain.folder.number) {
                state.oldest = None;
            }
            state.last_zxid = Some(chain.head.last.zxid);
            state.complete_until = state.complete_until.max(Some(now));
            state.recorded_until = chain.recorded_until().or(state.recorded_until);
        });
        Ok((chain.folder.clone(), chain.head.last.zxid, member))
    }

    async fn prove(&self, now: Timestamp) -> Result<()> {
        let (progress, began) = (&self.options.progress, Instant::now());
        let (folder, last, member) = self.round(now).await?;
        let stored = Stored::open(folder.clone()).await?;
        let mut snapshot = stored.snapshot(last)?.unwrap_or(stored.oldest());
        let first_proof = stored.listing.proofs.first().map(|(_, at)| *at);
        drop(stored);
        // The first snapshot of a history is proved before there is a second.
        if snapshot != last && first_proof.is_some() {
            let file;
            (snapshot, file) = member.snapshot_now().await?;
            folder.put_snapshot(progress, snapshot, file).await?;
            if self.round(now).await?.0.number != folder.number {
                return Err(Error::ensemble(
                    "a new history began during the proof. Try again",
                ));
            }
        }
        // Retention takes a snapshot to be no later than its proof, and catching up may have taken long.
        let at = now
            .checked_add(began.elapsed() + Duration::from_secs(1))
            .unwrap_or(now);
        let proved = proof::prove(at, progress, &folder, snapshot).await;
        if proved.as_ref().is_err_and(Error::is_damage) {
            self.rounds.lock().await.damaged = Some(folder.number);
            if let Err(error) = self.round(now).await {
                tracing::error!(%error, "could not begin a new history after a damaged one");
            }
        }
        proved?;
        self.state.send_modify(|state| {
            (state.proved, state.oldest) = (Some(now), first_proof.or(Some(at)))
        });
        if let Some(keep) = self.options.keep {
            let oldest = proof::expire(now, &self.bucket, keep).await?;
            self.state.send_modify(|state| state.oldest = oldest);
        }
        Ok(())
    }
}

/// The time for the last piece. Kubernetes kills a pod after 30 s.
const LAST_PIECE: Duration = Duration::from_secs(20);

/// The pause after a failed proof. It doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_secs(60);
