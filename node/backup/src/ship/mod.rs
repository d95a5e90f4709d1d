//! The shipper: copies an ensemble's committed transactions into a bucket. It is a client, and
//! keeps nothing on a disk.

mod chain;
mod proof;
mod retention;
mod rounds;
mod succession;

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use node_core::zxid::Zxid;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::archive::Archive;
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::member::Member;
use crate::stored::Stored;
use crate::timelines::Timelines;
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
    /// The time between two segments: 5 s by default.
    pub interval: Duration,
    /// The time between two snapshots, each with its proof: an hour by default.
    pub prove_every: Duration,
    /// How far back a restore can reach, apart from gaps in the backup. By default nothing expires.
    pub keep: Option<Duration>,
    /// Histories that are to end, so that a restore does not ask for a choice between them and
    /// this ensemble's. They stay readable.
    pub abandon: Vec<u32>,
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
    /// It has every write that was acknowledged before this. That also advances while nobody
    /// writes.
    pub complete_until: Option<Timestamp>,
    /// The latest time that a restore accepts. While nobody writes, it is up to a minute behind.
    pub recorded_until: Option<Timestamp>,
    /// The last proof that succeeded. That also advances while nobody writes.
    pub proved: Option<Timestamp>,
    /// The earliest time that can be restored, in this history or an older one. Known after the
    /// first proof.
    pub oldest: Option<Timestamp>,
    /// The number of histories that were begun because of a gap or damage.
    pub gaps: u64,
    /// The number of failed rounds, heads and proofs.
    pub errors: u64,
    /// The error of the last round, if it failed.
    pub last_error: Option<String>,
    /// The error of the last proof or its deletions, if they failed.
    pub proof_error: Option<String>,
    /// Trouble that does not stop shipping: a head that cannot be written, a recent gap, or the
    /// open history of another ensemble.
    pub warning: Option<String>,
}

impl Default for ShipOptions {
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(5),
            prove_every: Duration::from_hours(1),
            keep: None,
            abandon: Vec::new(),
            progress: Progress::default(),
        }
    }
}

impl Shipper {
    /// A shipper that has done nothing yet.
    pub fn new(ensemble: Arc<dyn Ensemble>, bucket: Bucket, options: ShipOptions) -> Self {
        let abandon = options.abandon.clone();
        let rounds = Mutex::new(Rounds::new(bucket.clone(), ensemble, abandon));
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

    /// Ships and proves until `stop`, whatever fails. Then it ships a last segment, and returns the
    /// result of that.
    pub async fn run(&self, stop: impl Future<Output = ()>) -> Result<()> {
        let ship = async {
            let mut warned = None;
            loop {
                let next = Instant::now() + self.options.interval;
                if let Err(error) = self.ship(Timestamp::now()).await {
                    tracing::error!(%error, "could not ship; the members keep their logs, and the next round tries again");
                }
                let warning = self.state.borrow().warning.clone();
                if let (None, Some(warning)) = (&warned, &warning) {
                    tracing::warn!("{warning}");
                }
                warned = warning;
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
                .write_head(Duration::ZERO)
                .await
        };
        timeout(LAST_SEGMENT, last)
            .await
            .unwrap_or(Err(Error::Stopped))
    }

    /// One round: ships every write that was acknowledged before `now`. A new history gets its
    /// first snapshot.
    pub async fn ship(&self, now: Timestamp) -> Result<()> {
        let shipped = self.round(now).await.map(drop);
        self.state.send_modify(|state| {
            state.errors += u64::from(shipped.is_err());
            state.last_error = shipped.as_ref().err().map(ToString::to_string);
        });
        shipped
    }

    /// A whole backup: ships, stores a snapshot if anything has changed, proves it, and deletes
    /// what has expired. If the proof finds damage, this begins a new history before it fails.
    pub async fn back_up(&self, now: Timestamp) -> Result<()> {
        let proved = self.prove(now).await;
        self.state.send_modify(|state| {
            state.errors += u64::from(proved.is_err());
            state.proof_error = proved.as_ref().err().map(ToString::to_string);
        });
        proved
    }

    /// Ends its session. A program that just exits would leave that to expire.
    pub async fn close(&self) {
        if let Some(member) = self.rounds.lock().await.member.take() {
            member.close().await;
        }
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
            let proved = self.back_up(Timestamp::now()).await;
            let pause = if let Err(error) = &proved {
                tracing::error!(%error, "could not prove the backup, or delete its old objects; trying again later");
                let pause = retry.min(every);
                retry = pause * 2;
                pause
            } else {
                retry = FIRST_RETRY;
                every
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = self.keep_listing(Folder::new(&self.bucket, history.unwrap_or_default())) => {}
                _ = state.wait_for(|state| state.history != history || state.proved.is_none()), if proved.is_ok() => {}
            }
        }
    }

    /// Returns the history, its last transaction, and the member that has sent it.
    async fn round(&self, now: Timestamp) -> Result<(Folder, Zxid, Member)> {
        let mut rounds = self.rounds.lock().await;
        let shipped = rounds.round(now, &self.options.progress).await;
        self.state.send_modify(|state| {
            state.gaps = rounds.gaps;
            if std::mem::take(&mut rounds.has_lost) {
                // The next proof finds out if anything older is left.
                (state.proved, state.oldest) = (None, Some(now));
            }
        });
        shipped?;
        let (chain, member) = rounds
            .chain
            .as_ref()
            .zip(rounds.member.clone())
            .expect("the round has succeeded");
        let gap = rounds
            .last_gap
            .clone()
            .filter(|(at, _)| now < *at + GAP_SHOWN);
        let rival = rounds.rivals.last().map(|other| {
            format!(
                "this ensemble ships to history {}, but history {other} is another's, so a restore must name one. If that one is gone, or is a copy that you have stopped, abandon history {other} (backup.abandonHistory, or --abandon)",
                chain.folder.number
            )
        });
        self.state.send_modify(|state| {
            state.history = Some(chain.folder.number);
            state.errors += u64::from(chain.head_error.is_some());
            state.warning = chain
                .head_error
                .clone()
                .or(gap.map(|(_, said)| said))
                .or(rival);
            state.last_zxid = Some(chain.head.last.zxid);
            state.complete_until = state.complete_until.max(Some(now));
            state.recorded_until = chain.recorded_until().or(state.recorded_until);
        });
        Ok((chain.folder.clone(), chain.head.last.zxid, member))
    }

    async fn prove(&self, now: Timestamp) -> Result<()> {
        let (progress, began) = (&self.options.progress, Instant::now());
        let (folder, last, member) = self.round(now).await?;
        let listed = self.list(&folder).await;
        let stored = self.leave_if_damaged(now, &folder, listed).await?;
        let mut snapshot = stored.snapshot(last)?.unwrap_or(stored.oldest());
        let has_proof = !stored.listing.proofs.is_empty();
        drop(stored);
        // The first snapshot of a history is proved before there is a second.
        if snapshot != last && has_proof {
            let file;
            (snapshot, file) = member.snapshot_now().await?;
            folder.put_snapshot(progress, snapshot, file).await?;
            if self.round(now).await?.0.number != folder.number {
                return Err(Error::ensemble(
                    "a new history began during the proof. Try again",
                ));
            }
        }
        // Retention takes a snapshot to be no later than its proof, and catching up may have taken
        // long.
        let at = now
            .checked_add(began.elapsed() + Duration::from_secs(1))
            .unwrap_or(now);
        let proved = proof::prove(at, progress, &folder, snapshot).await;
        self.leave_if_damaged(now, &folder, proved).await?;
        if let Some(chain) = self.rounds.lock().await.chain_in(&folder) {
            chain.write_head(Duration::ZERO).await?;
        }
        self.state.send_modify(|state| state.proved = Some(now));
        let own = Timelines::read(&self.bucket).await?.behind(folder.number);
        let expired = match self.options.keep {
            Some(keep) => proof::expire(now, &own, keep).await,
            None => Ok(()),
        };
        let oldest = proof::oldest(progress, own).await?;
        self.state.send_modify(|state| state.oldest = oldest);
        expired
    }

    /// Lists a history now and then, and returns once an object has vanished. A long listing costs
    /// more, and comes less often.
    async fn keep_listing(&self, folder: Folder) {
        let mut pages = 1;
        loop {
            sleep(self.options.interval.saturating_mul(ROUNDS_A_PAGE * pages)).await;
            match self.list(&folder).await {
                Ok(stored) => pages = 1 + (stored.listing.segments.len() / 1000) as u32,
                Err(error) if error.is_damage() => return,
                // The rounds report a store that fails.
                Err(error) => tracing::debug!(%error, "could not list the backup"),
            }
        }
    }

    /// Lists a history. Fails if an object has vanished.
    async fn list(&self, folder: &Folder) -> Result<Stored> {
        let known = self
            .rounds
            .lock()
            .await
            .chain_in(folder)
            .map(|it| it.segments.clone());
        let known = known.unwrap_or_default();
        let mut stored = Stored::open(folder.clone()).await?;
        if stored.ensure_listed(&known).is_err() {
            // Another shipper may have deleted expired objects during the listing.
            stored = Stored::open(folder.clone()).await?;
            stored.ensure_listed(&known)?;
        }
        if let Some(chain) = self.rounds.lock().await.chain_in(folder) {
            chain.segments.retain(|name| !known.contains(name));
            chain.segments.extend(stored.listing.segments.keys());
            chain.written.take_if(|_| stored.head().is_err());
        }
        Ok(stored)
    }

    /// Passes a result on. If it is damage, begins a new history first.
    async fn leave_if_damaged<T>(
        &self,
        now: Timestamp,
        folder: &Folder,
        result: Result<T>,
    ) -> Result<T> {
        if result.as_ref().is_err_and(Error::is_damage) {
            self.rounds.lock().await.damaged = Some(folder.number);
            if let Err(error) = self.round(now).await {
                tracing::error!(%error, "could not begin a new history after a damaged one");
            }
        }
        result
    }
}

/// The rounds between two listings, for each 1,000 segments: 30 s by default.
const ROUNDS_A_PAGE: u32 = 6;

/// A gap is a warning for this long, so that the operator sees it.
const GAP_SHOWN: Duration = Duration::from_mins(2);

/// The time for the last segment. Kubernetes kills a pod after 30 s.
const LAST_SEGMENT: Duration = Duration::from_secs(20);

/// The pause after a failed proof. It doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_secs(60);
