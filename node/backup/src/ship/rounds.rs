//! One round of shipping: finds the open history that a member continues, or else begins a new one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use jiff::Timestamp;

use super::chain::{Chain, Extended};
use super::succession::DeadEnd;
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{Head, Object, Origin};
use crate::member::Member;
use crate::timelines::{Timeline, Timelines};
use crate::work::Progress;

/// The way to the members of an ensemble.
pub trait Ensemble: Send + Sync {
    /// The current members, in the order in which to try them. It is asked whenever a member has
    /// failed.
    fn servers(&self) -> BoxFuture<'_, Result<Vec<String>>>;
    /// Opens a session with this server alone. It must give up within seconds.
    fn connect<'a>(&'a self, server: &'a str) -> BoxFuture<'a, Result<Member>>;
}

/// The things that a shipper remembers between rounds. It can find all of them again.
pub(super) struct Rounds {
    root: Bucket,
    ensemble: Arc<dyn Ensemble>,
    abandon: Vec<u32>,
    pub(super) chain: Option<Chain>,
    pub(super) member: Option<Member>,
    /// A history that must not be continued.
    pub(super) damaged: Option<u32>,
    /// The number of histories that were begun because of a gap or damage.
    pub(super) gaps: u64,
    /// The time and the report of the last gap.
    pub(super) last_gap: Option<(Timestamp, String)>,
    /// The open histories of other ensembles.
    pub(super) rivals: Vec<u32>,
    /// The newest history in the bucket, when it has last looked.
    newest: u32,
    /// The last history that it has shipped into.
    known: u32,
    /// True if that has vanished from the bucket, until the shipper has dropped what it knew of it.
    pub(super) has_lost: bool,
    /// The most members that the ensemble was seen to have. A name may leave out those that
    /// restart.
    members: usize,
    /// The number of those that did not answer, when last none could continue the chain.
    absent: usize,
    /// The time since which a gap waits for them.
    stuck_since: Option<Timestamp>,
}

impl Rounds {
    pub(super) fn new(root: Bucket, ensemble: Arc<dyn Ensemble>, abandon: Vec<u32>) -> Self {
        Self {
            root,
            ensemble,
            abandon,
            chain: None,
            member: None,
            damaged: None,
            gaps: 0,
            last_gap: None,
            rivals: Vec::new(),
            newest: 0,
            known: 0,
            has_lost: false,
            members: 0,
            absent: 0,
            stuck_since: None,
        }
    }

    /// Ships every write that was acknowledged before `now`. After a success, there are a chain and
    /// a member.
    pub(super) async fn round(&mut self, now: Timestamp, progress: &Progress) -> Result<()> {
        if self.is_undisturbed().await? && self.go_on(now).await?.is_none() {
            return Ok(());
        }
        let mut has_begun = false;
        loop {
            let timelines = self.survey(now).await?;
            let mut ends = timelines.ended.clone();
            let open = timelines.open_numbers();
            ends.extend(self.abandon.iter().filter(|it| open.contains(it)));
            let mut origin = Origin::Fork;
            match self.find_own(now, &timelines).await? {
                None if ends == timelines.ended => {
                    self.rivals = open.into_iter().filter(|it| *it != self.known).collect();
                    return Ok(());
                }
                // Only a new history can end the abandoned ones.
                None => _ = ends.insert(self.known),
                Some(_) if has_begun => return Err(Error::ensemble(NOT_CONTINUED)),
                Some(_) if open.is_empty() => origin = Origin::First,
                Some(dead_ends) => {
                    let member = self.member.clone().expect("a member has answered");
                    let (_, found) = member.range().await?;
                    let is_past = |it: &&DeadEnd| it.is_past_of(member.ensemble, found);
                    for past in dead_ends.iter().rev().filter(is_past) {
                        origin = past.why;
                        ends.insert(past.number);
                    }
                    let restored = dead_ends.iter().filter(|it| it.is_restored(found));
                    ends.extend(restored.map(|it| it.number));
                }
            }
            let begun = self.begin(now, progress, origin, ends).await;
            if let Err(Error::Ensemble { .. }) = begun {
                self.member = None;
            }
            has_begun = begun?;
        }
    }

    /// The chain, if it is that of this history.
    pub(super) fn chain_in(&mut self, folder: &Folder) -> Option<&mut Chain> {
        let chain = self.chain.as_mut();
        chain.filter(|chain| chain.folder.number == folder.number)
    }

    /// True if it holds a chain, and no history has begun since it has last looked. This also shows
    /// that the bucket is there, even if nothing is written.
    async fn is_undisturbed(&self) -> Result<bool> {
        let held = self.chain.as_ref().map(|it| &it.folder);
        let Some(folder) = held.filter(|it| it.number == self.known) else {
            return Ok(false);
        };
        let next = Folder::new(&self.root, self.newest + 1);
        let found = tokio::try_join!(folder.has(Object::Beginning), next.has(Object::Beginning))?;
        Ok(found == (true, false) && self.damaged != Some(folder.number))
    }

    async fn survey(&mut self, now: Timestamp) -> Result<Timelines> {
        self.chain = None;
        self.root.test_create_only().await?;
        let timelines = Timelines::read(&self.root).await?;
        self.newest = timelines.newest();
        let is_known = |it: &Timeline| it.folder.number == self.known;
        if self.known != 0 && !timelines.all.iter().any(is_known) {
            let said = format!(
                "the backup has a gap, because history {} was deleted from the bucket. Find out what else changes the bucket",
                self.known
            );
            (self.last_gap, self.known, self.has_lost) = (Some((now, said)), 0, true);
            self.damaged = None;
            self.gaps += 1;
        }
        Ok(timelines)
    }

    /// Ships into the open history that the ensemble continues. If there is none, keeps a member,
    /// and returns why.
    async fn find_own(
        &mut self,
        now: Timestamp,
        timelines: &Timelines,
    ) -> Result<Option<Vec<DeadEnd>>> {
        let mut dead_ends = Vec::new();
        for Timeline { folder, beginning } in timelines.open().rev() {
            let chain = match Chain::attach(folder.clone()).await {
                Err(error) if error.is_damage() => {
                    tracing::error!(%error, "this history cannot be continued");
                    None
                }
                chain => Some(chain?),
            };
            let head = match &chain {
                Some(chain) => Some(chain.head),
                None => Error::sift::<Head>(folder.note(Object::Head).await, &mut Vec::new())?,
            };
            self.chain = chain.filter(|_| self.damaged != Some(folder.number));
            let Some(why) = self.go_on(now).await? else {
                return Ok(None);
            };
            let first = beginning.as_ref();
            let ensemble = head.and_then(|it| it.ensemble);
            dead_ends.push(DeadEnd {
                number: folder.number,
                why,
                ensemble: ensemble.or(first.and_then(|it| it.ensemble)).map(|it| it.0),
                last: head
                    .map(|it| it.last)
                    .or(first.map(|it| it.first))
                    .map(|it| it.zxid),
                is_own: folder.number == self.known,
            });
        }
        self.chain = None;
        if dead_ends.is_empty() {
            self.extend(now).await?;
        }
        Ok(Some(dead_ends))
    }

    /// Ships into the chain. Returns why no member continues it, if none does.
    async fn go_on(&mut self, now: Timestamp) -> Result<Option<Origin>> {
        loop {
            let extended = self.extend(now).await;
            let Some(chain) = &mut self.chain else {
                return extended.map(|_| Some(Origin::Damage));
            };
            if extended.as_ref().is_err_and(Error::is_damage) {
                self.damaged = Some(chain.folder.number);
            }
            match extended? {
                Extended::Complete => {
                    (self.stuck_since, self.known) = (None, chain.folder.number);
                    return Ok(None);
                }
                Extended::Stuck(_) if chain.follow().await? => {}
                Extended::Stuck(origin) => {
                    // This may be its last head.
                    if chain.written.is_some() {
                        chain.write_head(Duration::ZERO).await?;
                    }
                    return Ok(Some(origin));
                }
            }
        }
    }

    /// Tries the last member, and then all. If some answer but none continues the chain, keeps one
    /// and returns why.
    async fn extend(&mut self, now: Timestamp) -> Result<Extended> {
        if let (Some(chain), Some(member)) = (&mut self.chain, &self.member) {
            match chain.extend(now, member).await {
                Ok(Extended::Stuck(_)) => {}
                Err(Error::Ensemble { reason }) => {
                    tracing::info!(reason, "looking for another member to ship from")
                }
                done => return done,
            }
        }
        self.member = None;
        let (mut unable, mut failures) = (None, Vec::new());
        let servers = self.ensemble.servers().await?;
        self.members = self.members.max(servers.len());
        self.absent = self.members;
        for server in servers {
            let tried = async {
                let member = self.member.insert(self.ensemble.connect(&server).await?);
                match &mut self.chain {
                    Some(chain) => chain.extend(now, member).await,
                    None => member
                        .range()
                        .await
                        .map(|_| Extended::Stuck(Origin::Damage)),
                }
            };
            match tried.await {
                Ok(Extended::Stuck(origin)) if self.chain.is_some() => {
                    self.absent -= 1;
                    unable = self.member.take().zip(Some(origin));
                }
                Err(Error::Ensemble { reason }) => failures.push(format!("{server}: {reason}")),
                done => return done,
            }
            self.member = None;
        }
        let (member, origin) = unable.ok_or_else(|| {
            Error::ensemble(format!(
                "none of {} members can be used. {}",
                failures.len(),
                failures.join("; ")
            ))
        })?;
        self.member = Some(member);
        Ok(Extended::Stuck(origin))
    }

    /// Begins the next history. Returns false if another shipper was quicker.
    async fn begin(
        &mut self,
        now: Timestamp,
        progress: &Progress,
        origin: Origin,
        ends: BTreeSet<u32>,
    ) -> Result<bool> {
        self.chain = None;
        if origin == Origin::Gap
            && self.absent > 0
            && now < *self.stuck_since.get_or_insert(now) + RETURN
        {
            return Err(Error::ensemble(AWAITED));
        }
        let member = self.member.clone().expect("a member has answered");
        let folder = Folder::new(&self.root, self.newest + 1);
        let has_begun = Chain::begin(progress, &folder, &member, origin, ends).await?;
        if has_begun {
            tracing::info!(place = folder.bucket.url(), ?origin, "began a new history");
        }
        if origin == Origin::Gap {
            let said = format!(
                "the backup has a gap before history {}, because no member had the log any more. `zke check` shows what cannot be restored",
                folder.number
            );
            self.last_gap = Some((now, said));
        }
        self.gaps += u64::from(matches!(origin, Origin::Gap | Origin::Damage));
        self.stuck_since = None;
        Ok(has_begun)
    }
}

/// The time for an absent member to come back with the log that the others lack.
const RETURN: Duration = Duration::from_mins(3);

const AWAITED: &str = "the members that answer no longer have the next transaction, but an absent one may. Start it. Otherwise a running shipper leaves a gap after 3 minutes, and `zke backup` if you name only the others";

const NOT_CONTINUED: &str =
    "no member continues the history that has just begun. Let the members keep more snapshots";
