//! One history of a backup as a source. The reader follows the chain by the names that the segments
//! imply. The listing only tells where to begin and what to fetch ahead, so a shipper may be at
//! work.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use jiff::Timestamp;
use node_core::zxid::Zxid;
use node_storage::snapshot::SnapshotTrailer;
use tokio::task::JoinHandle;

use crate::archive::{Archive, Body, Records, first_time};
use crate::error::{Error, Result};
use crate::folder::{Folder, Listing};
use crate::format::{self, Beginning, Head, Mark, Object};
use crate::record::Record;
use crate::work::{joined, wait};

pub(crate) struct Stored {
    pub(crate) folder: Folder,
    /// `None` if it is missing or damaged. The trees do not depend on it.
    beginning: Option<Beginning>,
    /// `None` if it is missing or damaged. Then every point can be read but the end.
    head: Option<Head>,
    pub(crate) listing: Listing,
    /// The first snapshot and the proved ones. Any other may not belong to the chain.
    snapshots: BTreeSet<Zxid>,
}

impl Stored {
    pub(crate) async fn open(folder: Folder) -> Result<Self> {
        let damage = &mut Vec::new();
        let beginning: Option<Beginning> =
            Error::sift(folder.note(Object::Beginning).await, damage)?;
        let head = match &beginning {
            Some(beginning) => folder.head(beginning.first).await,
            None => folder.note(Object::Head).await,
        };
        let (head, listing) = (Error::sift(head, damage)?, folder.list().await?);
        let mut snapshots: BTreeSet<Zxid> = listing.proofs.iter().map(|(zxid, _)| *zxid).collect();
        let first = beginning
            .as_ref()
            .map(|beginning| beginning.first.zxid)
            .or(listing
                .segments
                .keys()
                .chain(&listing.snapshots)
                .next()
                .copied());
        snapshots.extend(
            first.filter(|first| snapshots.is_empty() || listing.snapshots.contains(first)),
        );
        if beginning.is_none() && snapshots.is_empty() {
            return Err(damage.swap_remove(0));
        }
        Ok(Self {
            folder,
            beginning,
            head,
            listing,
            snapshots,
        })
    }

    pub(crate) fn beginning(&self) -> Result<Beginning> {
        self.beginning.clone().ok_or_else(|| {
            Error::damaged(
                self.folder.place(Object::Beginning),
                "it is missing or broken",
            )
        })
    }

    /// Fails if the listing lacks a snapshot that a restore would use, or one of the `known`
    /// segments that has not expired.
    pub(crate) fn ensure_listed(&self, known: &BTreeSet<Zxid>) -> Result<()> {
        let Listing {
            snapshots,
            segments,
            ..
        } = &self.listing;
        if let Some(lost) = self.snapshots.difference(snapshots).next() {
            return Err(self.folder.missing(Object::Snapshot(*lost)));
        }
        let first = segments.range(..=self.oldest()).next_back();
        let mut needed = known.range(first.map_or(Zxid::ZERO, |(name, _)| *name)..);
        match needed.find(|name| !segments.contains_key(name)) {
            Some(lost) => Err(self.folder.missing(Object::Segment(*lost))),
            None => Ok(()),
        }
    }

    /// The last transaction, and the time until which nothing is missing. The head may be behind
    /// the segments.
    pub(crate) fn end(&self) -> Result<(Zxid, Option<Timestamp>)> {
        let (mut last, mut until) = (self.head()?.last.zxid, self.until());
        if let Some((name, _)) = self.listing.segments.range(last..).next_back() {
            for record in self.records(*name)? {
                let record = record?;
                (last, until) = (record.zxid, until.max(Some(record.time)));
            }
        }
        Ok((last, until))
    }

    pub(crate) fn head(&self) -> Result<Head> {
        let what = "it is missing or broken, so the end of the backup is unknown";
        self.head
            .ok_or_else(|| Error::damaged(self.folder.place(Object::Head), what))
    }
}

impl Archive for Stored {
    fn place(&self) -> &str {
        self.folder.bucket.url()
    }

    fn oldest(&self) -> Zxid {
        self.snapshots.first().copied().unwrap_or_default()
    }

    fn snapshot(&self, not_after: Zxid) -> Result<Option<Zxid>> {
        Ok(self.snapshots.range(..=not_after).next_back().copied())
    }

    fn read(&self, snapshot: Zxid, body: &mut Body<'_>) -> Result<SnapshotTrailer> {
        let (bucket, object) = (self.folder.bucket.clone(), Object::Snapshot(snapshot));
        let file = wait(async move { bucket.download(&object.name()).await })?;
        body.download(&self.folder.place(object), file)
    }

    fn records(&self, from: Zxid) -> Result<Records<'_>> {
        let segments = &self.listing.segments;
        let name = segments
            .range(..=from)
            .next_back()
            .map_or(from, |(name, _)| *name);
        if self
            .beginning
            .as_ref()
            .is_some_and(|beginning| beginning.first.zxid != name)
            && !segments.contains_key(&name)
        {
            return Err(Error::Missing {
                place: format!("the log segment that holds {from} in {}", self.place()),
            });
        }
        let mut reader = Reader {
            stored: self,
            name,
            last: None,
            segment: Box::new(std::iter::empty()),
            ahead: BTreeMap::new(),
        };
        let records = std::iter::from_fn(move || reader.next().transpose());
        Ok(Box::new(records.filter(move |record| {
            !record.as_ref().is_ok_and(|record| record.zxid < from)
        })))
    }

    fn time_of(&self, snapshot: Zxid) -> Result<Option<Timestamp>> {
        match self.beginning {
            Some(Beginning { first, .. }) if first.zxid == snapshot => Ok(Some(first.time)),
            _ => first_time(self.records(snapshot)?),
        }
    }

    fn until(&self) -> Option<Timestamp> {
        self.head.map(|head| head.until.max(head.last.time))
    }
}

struct Reader<'a> {
    stored: &'a Stored,
    /// The name of the current segment.
    name: Zxid,
    segment: Records<'static>,
    last: Option<Record>,
    ahead: BTreeMap<Zxid, JoinHandle<Result<Option<Bytes>>>>,
}

impl Reader<'_> {
    fn next(&mut self) -> Result<Option<Record>> {
        loop {
            if let Some(record) = self.segment.next().transpose()? {
                self.last = Some(record.clone());
                return Ok(Some(record));
            }
            let name = self.last.as_ref().map_or(self.name, |last| last.zxid);
            let Some(bytes) = self.fetch(name)? else {
                return self.check_end(name).map(|()| None);
            };
            let place = self.stored.folder.place(Object::Segment(name));
            (self.name, self.segment) = (
                name,
                Box::new(format::read_segment(place.clone(), name, bytes)),
            );
            if self.last.is_some() && self.segment.next().transpose()? != self.last {
                return Err(Error::damaged(
                    place,
                    "it does not begin with the last record of the segment before it",
                ));
            }
        }
    }

    fn fetch(&mut self, name: Zxid) -> Result<Option<Bytes>> {
        let get = |name| {
            let folder = self.stored.folder.clone();
            tokio::spawn(async move { folder.get(Object::Segment(name)).await })
        };
        // Many callers want only one record.
        let (count, mut bytes) = (
            if self.last.is_some() {
                SEGMENTS_AHEAD
            } else {
                0
            },
            0,
        );
        for (later, size) in self.stored.listing.segments.range(name..).take(count) {
            if bytes < BYTES_AHEAD {
                self.ahead.entry(*later).or_insert_with(|| get(*later));
            }
            bytes += size;
        }
        let task = self.ahead.remove(&name).unwrap_or_else(|| get(name));
        wait(async { joined(task.await) })
    }

    /// Fails if there should be a segment that begins with `end`.
    fn check_end(&self, end: Zxid) -> Result<()> {
        let Stored {
            folder,
            listing,
            snapshots,
            ..
        } = self.stored;
        let (head, current) = (self.stored.head()?.last, Object::Segment(self.name));
        if head.zxid > end
            || listing.segments.range(end..).next().is_some()
            || snapshots.last() > Some(&end)
        {
            let mut place = folder.place(Object::Segment(end));
            if self.last.is_some() {
                place += &format!(" (or the end of {})", current.name());
            }
            return Err(Error::Missing { place });
        }
        if head.zxid == end
            && self
                .last
                .as_ref()
                .is_some_and(|last| Mark::of(last) != head)
        {
            return Err(Error::damaged(
                folder.place(current),
                "it does not end as head.json says",
            ));
        }
        Ok(())
    }
}

/// Limits for the downloads that run ahead of the reader.
const SEGMENTS_AHEAD: usize = 32;
const BYTES_AHEAD: u64 = 24 << 20;
