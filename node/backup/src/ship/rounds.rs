//! One round of shipping: finds the newest history and a member that continues it, or else begins a
//! new history.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use jiff::Timestamp;

use super::chain::{Chain, Extended};
use super::lineage::{Lineage, is_leap};
use super::tenure::Tenure;
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{Head, Mark, Object, Origin};
use crate::member::Member;
use crate::record::Record;
use crate::work::{Progress, Work};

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
    abandon: Option<u32>,
    tenure: Tenure,
    pub(super) chain: Option<Chain>,
    pub(super) member: Option<Member>,
    /// A history that must not be continued.
    pub(super) damaged: Option<u32>,
    /// The number of histories that were begun because of a gap or damage.
    pub(super) gaps: u64,
    /// The time and the report of the last gap.
    pub(super) last_gap: Option<(Timestamp, String)>,
    /// The newest history that it has shipped into.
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
    /// The lineage of a history with this end. A refused ensemble must not download the backup in
    /// each round.
    lineage: Option<((u32, Option<Mark>), Lineage)>,
}

impl Rounds {
    pub(super) fn new(
        root: Bucket,
        ensemble: Arc<dyn Ensemble>,
        abandon: Option<u32>,
        tenure: Tenure,
    ) -> Self {
        Self {
            root,
            ensemble,
            abandon,
            tenure,
            chain: None,
            member: None,
            damaged: None,
            gaps: 0,
            last_gap: None,
            known: 0,
            has_lost: false,
            members: 0,
            absent: 0,
            stuck_since: None,
            lineage: None,
        }
    }

    /// Ships every write that was acknowledged before `now`. After a success, there are a chain and
    /// a member.
    pub(super) async fn round(&mut self, now: Timestamp, progress: &Progress) -> Result<()> {
        let mut has_begun = false;
        loop {
            let newest = self.attach().await?;
            if newest < self.known {
                let said = format!(
                    "the backup has a gap, because history {} was deleted from the bucket. Find out what else changes the bucket",
                    self.known
                );
                (self.last_gap, self.known, self.has_lost) = (Some((now, said)), newest, true);
                self.gaps += 1;
            }
            let extended = self.extend(now).await;
            if extended.as_ref().is_err_and(Error::is_damage) {
                self.damaged = self.damaged.max(Some(newest));
            }
            // The first row that fits says what comes next.
            let origin = match extended? {
                Extended::Complete => {
                    (self.stuck_since, self.known) = (None, newest);
                    return Ok(());
                }
                Extended::Stuck(_)
                    if let Some(chain) = &mut self.chain
                        && chain.follow().await? =>
                {
                    continue;
                }
                Extended::Stuck(_) if has_begun => return Err(Error::ensemble(NOT_CONTINUED)),
                Extended::Stuck(_) if newest == 0 => Origin::First,
                Extended::Stuck(origin) => origin,
            };
            let begun = self.begin(now, progress, newest, origin).await;
            if let Err(Error::Ensemble { .. }) = begun {
                self.member = None;
            }
            begun?;
            has_begun = true;
        }
    }

    /// The chain, if it is that of this history.
    pub(super) fn chain_in(&mut self, folder: &Folder) -> Option<&mut Chain> {
        let chain = self.chain.as_mut();
        chain.filter(|chain| chain.folder.number == folder.number)
    }

    /// Makes sure that the chain is that of the newest history, unless that is damaged. Returns its
    /// number, or 0.
    async fn attach(&mut self) -> Result<u32> {
        if let Some(Chain { folder, .. }) = &self.chain {
            // This also shows that the bucket is there, even if nothing is written.
            let next = Folder::new(&self.root, folder.number + 1);
            let found =
                tokio::try_join!(folder.has(Object::Beginning), next.has(Object::Beginning))?;
            if found == (true, false) && self.damaged != Some(folder.number) {
                return Ok(folder.number);
            }
        }
        self.chain = None;
        self.root.test_create_only().await?;
        let Some(folder) = Folder::all(&self.root).await?.pop() else {
            return Ok(0);
        };
        let number = folder.number;
        match Chain::attach(folder).await {
            Err(error) if error.is_damage() => {
                tracing::error!(%error, "the backup cannot be continued, and needs a new history")
            }
            chain => self.chain = Some(chain?).filter(|_| self.damaged != Some(number)),
        }
        Ok(number)
    }

    /// Tries the last member, and then all. If some answer but none continues the chain, keeps one
    /// and returns why.
    async fn extend(&mut self, now: Timestamp) -> Result<Extended> {
        if let (Some(chain), Some(member)) = (&mut self.chain, &self.member) {
            match chain.extend(now, self.tenure, member).await {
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
                    Some(chain) => chain.extend(now, self.tenure, member).await,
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

    /// Begins the history after `newest`, unless that must wait or is refused.
    async fn begin(
        &mut self,
        now: Timestamp,
        progress: &Progress,
        newest: u32,
        mut origin: Origin,
    ) -> Result<()> {
        let member = self.member.clone().expect("a member has answered");
        let (_, found) = member.range().await?;
        let is_seeded = |chain: &Chain| is_leap(chain.head.last.zxid, found);
        if self.chain.as_ref().is_some_and(is_seeded) {
            origin = Origin::Fork;
        }
        if origin != Origin::First && self.abandon != Some(newest) {
            self.admit(now, progress, &member, newest, origin).await?;
        }
        let folder = Folder::new(&self.root, newest + 1);
        if Chain::begin(progress, &folder, &member, origin).await? {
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
        (self.damaged, self.stuck_since) = (None, None);
        Ok(())
    }

    /// Fails if a new history would bury one that the ensemble does not descend from, that is
    /// alive, or that a member may still continue.
    async fn admit(
        &mut self,
        now: Timestamp,
        progress: &Progress,
        member: &Member,
        history: u32,
        origin: Origin,
    ) -> Result<()> {
        let (place, head) = (self.root.url().to_owned(), self.head(history).await?);
        let rival = head.filter(|head| self.tenure.has_rival(now, head));
        let end = (history, head.map(|head| head.last));
        let lineage = match self.lineage.take() {
            // The end of a living history moves all the time.
            Some((of, lineage)) if of == end || of.0 == history && rival.is_some() => (of, lineage),
            _ => {
                let folders = Folder::all(&self.root).await?;
                (
                    end,
                    Work::run(progress, move |cx| Lineage::read(cx, folders)).await?,
                )
            }
        };
        let (_, lineage) = self.lineage.insert(lineage);
        let (oldest, found) = member.range().await?;
        if let Some(what) = lineage.objection(member, found).await? {
            let last = lineage.last;
            return Err(Error::Stranger {
                place,
                history,
                last,
                found,
                what,
            });
        }
        if let Some(head) = rival {
            // A head that was complete after a write which it lacks is another ensemble's.
            let (_, records) = member.log(oldest).await?;
            let lacks = |it: &Record| it.zxid > head.last.zxid && it.time < head.until;
            let is_other = match origin {
                Origin::Gap => records.iter().any(lacks),
                Origin::Damage => is_leap(head.last.zxid, found),
                Origin::First | Origin::Fork => true,
            };
            if is_other {
                return Err(Error::Alive { place, history });
            }
        }
        if origin == Origin::Gap
            && self.absent > 0
            && now < *self.stuck_since.get_or_insert(now) + RETURN
        {
            return Err(Error::ensemble(AWAITED));
        }
        Ok(())
    }

    /// The stored head of a history, moved to the end of the chain. `None` if it is damaged.
    async fn head(&self, history: u32) -> Result<Option<Head>> {
        let stored = Folder::new(&self.root, history).note(Object::Head).await;
        let stored: Option<Head> = Error::sift(stored, &mut Vec::new())?;
        Ok(match (stored, &self.chain) {
            (Some(head), Some(chain)) => Some(Head {
                last: chain.head.last,
                ..head
            }),
            (stored, chain) => stored.or(chain.as_ref().map(|chain| chain.head)),
        })
    }
}

/// The time for an absent member to come back with the log that the others lack.
const RETURN: Duration = Duration::from_mins(3);

const AWAITED: &str = "the members that answer no longer have the next transaction, but an absent one may. Start it. Otherwise a running shipper leaves a gap after 3 minutes, and `zke backup` if you name only the others";

const NOT_CONTINUED: &str =
    "no member continues the history that has just begun. Let the members keep more snapshots";
