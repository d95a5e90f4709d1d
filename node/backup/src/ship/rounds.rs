//! One round of shipping: finds the newest history and a member that continues it, or else begins a new history.

use std::sync::Arc;

use futures::future::BoxFuture;
use jiff::Timestamp;

use super::chain::{Chain, Extended};
use super::lineage::Lineage;
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{Mark, Object, Origin};
use crate::member::Member;
use crate::work::{Progress, Work};

/// The way to the members of an ensemble.
pub trait Ensemble: Send + Sync {
    /// The current members, in the order in which to try them. It is asked whenever a member has failed.
    fn servers(&self) -> BoxFuture<'_, Result<Vec<String>>>;
    /// Opens a session with this server alone. It must give up within seconds.
    fn connect<'a>(&'a self, server: &'a str) -> BoxFuture<'a, Result<Member>>;
}

/// The things that a shipper remembers between rounds. It can find all of them again.
pub(super) struct Rounds {
    root: Bucket,
    ensemble: Arc<dyn Ensemble>,
    abandon: Option<u32>,
    pub(super) chain: Option<Chain>,
    pub(super) member: Option<Member>,
    /// A history that must not be continued.
    pub(super) damaged: Option<u32>,
    /// The number of histories that were begun because of a gap or damage.
    pub(super) gaps: u64,
    /// The lineage of a history with this end. A refused ensemble must not download the backup in each round.
    lineage: Option<((u32, Option<Mark>), Lineage)>,
}

impl Rounds {
    pub(super) fn new(root: Bucket, ensemble: Arc<dyn Ensemble>, abandon: Option<u32>) -> Self {
        Self {
            root,
            ensemble,
            abandon,
            chain: None,
            member: None,
            damaged: None,
            gaps: 0,
            lineage: None,
        }
    }

    /// Ships every write that was acknowledged before `now`. After a success, there are a chain and a member.
    pub(super) async fn round(&mut self, now: Timestamp, progress: &Progress) -> Result<()> {
        let mut has_begun = false;
        loop {
            let newest = self.attach().await?;
            let extended = self.extend(now).await;
            if extended.as_ref().is_err_and(Error::is_damage) {
                self.damaged = self.damaged.max(Some(newest));
            }
            // The first row that fits says what comes next.
            let origin = match extended? {
                Extended::Complete => return Ok(()),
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
            let begun = self.begin(progress, newest, origin).await;
            if let Err(Error::Ensemble { .. }) = begun {
                self.member = None;
            }
            begun?;
            has_begun = true;
        }
    }

    /// Makes sure that the chain is that of the newest history, unless that is damaged. Returns its number, or 0.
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

    /// Tries the last member, and then all. If some answer but none continues the chain, keeps one and returns why.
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
        for server in self.ensemble.servers().await? {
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
                    unable = self.member.take().zip(Some(origin))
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

    /// Begins the history after `newest`, unless that would bury one that the ensemble does not descend from.
    async fn begin(&mut self, progress: &Progress, newest: u32, mut origin: Origin) -> Result<()> {
        let member = self.member.clone().expect("a member has answered");
        if origin != Origin::First && self.abandon != Some(newest) {
            let end = (newest, self.chain.as_ref().map(|chain| chain.head.last));
            let lineage = match self.lineage.take() {
                Some((of, lineage)) if of == end => lineage,
                _ => {
                    let folders = Folder::all(&self.root).await?;
                    Work::run(progress, move |cx| Lineage::read(cx, folders)).await?
                }
            };
            let (_, lineage) = self.lineage.insert((end, lineage));
            let (_, found) = member.range().await?;
            if let Some(what) = lineage.objection(&member, found).await? {
                return Err(Error::Stranger {
                    place: self.root.url().to_owned(),
                    history: newest,
                    last: lineage.last,
                    found,
                    what,
                });
            }
            if origin == Origin::Gap && lineage.was_seeded(found) {
                origin = Origin::Fork;
            }
        }
        let folder = Folder::new(&self.root, newest + 1);
        if Chain::begin(progress, &folder, &member, origin).await? {
            tracing::info!(place = folder.bucket.url(), ?origin, "began a new history");
        }
        self.gaps += u64::from(matches!(origin, Origin::Gap | Origin::Damage));
        self.damaged = None;
        Ok(())
    }
}

const NOT_CONTINUED: &str =
    "no member continues the history that has just begun. Let the members keep more snapshots";
