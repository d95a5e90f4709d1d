//! The growing end of a history. Any number of shippers may hold it, and each may stop at any
//! moment: all want the same name for the next segment, a create-only put lets one win, and the
//! others go on behind it.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use node_core::proto::client::LogStart;
use node_core::zxid::Zxid;
use tokio::time::Instant;

use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{self, Beginning, Head, Id, Mark, Object, Origin, Segment};
use crate::member::Member;
use crate::work::Progress;

pub(super) struct Chain {
    pub(super) folder: Folder,
    pub(super) head: Head,
    /// The head that this shipper has written last.
    pub(super) written: Option<Head>,
    /// The reason why the stored head is behind.
    pub(super) head_error: Option<String>,
    /// The segments that this shipper has written, passed or listed.
    pub(super) segments: BTreeSet<Zxid>,
    /// The next segment ends once it has this size.
    segment_bytes: usize,
}

/// The outcome of an attempt to continue a chain.
pub(super) enum Extended {
    Complete,
    /// The member cannot continue it. A new history would have this origin.
    Stuck(Origin),
}

impl Chain {
    /// Begins a history with a member's snapshot. Returns false if another shipper was quicker.
    pub(super) async fn begin(
        progress: &Progress,
        folder: &Folder,
        member: &Member,
        origin: Origin,
        ends: BTreeSet<u32>,
    ) -> Result<bool> {
        let (zxid, file) = member.snapshot_now().await?;
        let (_, records) = member.log(zxid).await?;
        // The next session's own record fixes this.
        let first = records
            .first()
            .filter(|first| first.zxid == zxid)
            .map(Mark::of);
        let first = first.ok_or_else(|| {
            Error::ensemble(format!(
                "the server has {zxid} only in a snapshot. Try again"
            ))
        })?;
        folder.put_snapshot(progress, zxid, file).await?;
        let note = format::encode_note(&Beginning {
            origin,
            first,
            ensemble: member.ensemble.map(Id),
            ends: Some(ends),
        });
        folder.bucket.create(&Object::Beginning.name(), note).await
    }

    /// Finds the end of a history, and checks its last segment.
    pub(super) async fn attach(folder: Folder) -> Result<Self> {
        let Beginning { first, .. } = folder.note(Object::Beginning).await?;
        let head = folder.head(first).await?;
        let mut chain = Self {
            folder,
            head,
            written: None,
            head_error: None,
            segments: BTreeSet::new(),
            segment_bytes: FIRST_BYTES,
        };
        if head.last != first && chain.end_of(head.segment).await? != Some(head.last) {
            return Err(Error::damaged(
                chain.folder.place(Object::Segment(head.segment)),
                "it is missing, or does not end as head.json says",
            ));
        }
        chain.follow().await?;
        Ok(chain)
    }

    /// Ships every write that was acknowledged before `now`.
    pub(super) async fn extend(&mut self, now: Timestamp, member: &Member) -> Result<Extended> {
        member.sync().await?;
        let mut target = None;
        while target.is_none_or(|target| self.head.last.zxid < target) {
            let (part, records) = member.log(self.head.last.zxid).await?;
            let target = *target.get_or_insert(part.newest);
            let mut records = records.into_iter();
            let first = records
                .next()
                .filter(|first| first.zxid == self.head.last.zxid);
            let mut segment = match (first, part.start) {
                (Some(first), _) if Mark::of(&first) == self.head.last => Segment::new(first),
                (Some(_), _) | (None, LogStart::Forked | LogStart::TooNew) => {
                    return Ok(Extended::Stuck(Origin::Fork));
                }
                (None, LogStart::TooOld | LogStart::Found) => {
                    return Ok(Extended::Stuck(Origin::Gap));
                }
            };
            self.head.ensemble = member.ensemble.map(Id).or(self.head.ensemble);
            records.for_each(|record| segment.push(record));
            while segment.last.zxid < target && segment.bytes.len() < self.segment_bytes {
                let mut records = member.log(segment.last.zxid).await?.1.into_iter();
                if records.len() < 2 || records.next().as_ref() != Some(&segment.last) {
                    return Err(Error::ensemble(format!(
                        "the server no longer has the log after {}",
                        segment.last.zxid
                    )));
                }
                records.for_each(|record| segment.push(record));
            }
            if segment.last.zxid > self.head.last.zxid {
                self.append(segment).await?;
            }
        }
        self.head.until = self.head.until.max(now);
        self.write_head(IDLE_HEAD).await?;
        Ok(Extended::Complete)
    }

    /// Writes the head if its time is more than `slack` behind; without any slack, at each change.
    /// A bucket with versions keeps every head, so a new segment alone is no reason. If the
    /// store only keeps an older head, as one with a retention policy does, that is noted in
    /// `head_error`: readers find the segments behind it.
    pub(super) async fn write_head(&mut self, slack: Duration) -> Result<()> {
        let head = self.head;
        if self.written.is_some_and(|written| {
            let behind = head.until.duration_since(written.until).unsigned_abs();
            (written.last == head.last || !slack.is_zero()) && behind <= slack
        }) {
            return Ok(());
        }
        let (name, note) = (Object::Head.name(), format::encode_note(&head));
        match self.folder.bucket.put(&name, note).await {
            Ok(()) => (self.written, self.head_error) = (Some(head), None),
            Err(error) if self.folder.has(Object::Head).await? => {
                self.head_error = Some(format!(
                    "the log is shipped, but the backup's end is not recorded: {error}. The store must let this object be overwritten"
                ));
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// The latest time that readers accept, by the stored head.
    pub(super) fn recorded_until(&self) -> Option<Timestamp> {
        self.written.map(|head| head.until.max(self.head.last.time))
    }

    /// Passes the segments of other shippers, and own ones whose answers were lost. Returns true if
    /// there were any.
    pub(super) async fn follow(&mut self) -> Result<bool> {
        let before = self.head;
        while let Some(last) = self.end_of(self.head.last.zxid).await? {
            self.advance(last);
        }
        Ok(self.head != before)
    }

    async fn append(&mut self, segment: Segment) -> Result<()> {
        self.write_head(Duration::MAX).await?;
        let (object, began) = (Object::Segment(self.head.last.zxid), Instant::now());
        let (name, bytes) = (object.name(), segment.bytes.len());
        let created = self.folder.bucket.create(&name, segment.bytes.into()).await;
        self.segment_bytes = match created {
            Ok(_) if began.elapsed() < SEGMENT_TIME => {
                self.segment_bytes.max(2 * bytes).min(MOST_BYTES)
            }
            _ => bytes / 2,
        };
        if created? {
            self.advance(Mark::of(&segment.last));
        } else if !self.follow().await? {
            let reason = "another write of it is still in progress".to_owned();
            return Err(Error::Bucket {
                act: "write",
                place: self.folder.place(object),
                reason,
            });
        }
        Ok(())
    }

    fn advance(&mut self, last: Mark) {
        self.segments.insert(self.head.last.zxid);
        (self.head.segment, self.head.last) = (self.head.last.zxid, last);
    }

    async fn end_of(&self, segment: Zxid) -> Result<Option<Mark>> {
        let Some(bytes) = self.folder.get(Object::Segment(segment)).await? else {
            return Ok(None);
        };
        let mut records =
            format::read_segment(self.folder.place(Object::Segment(segment)), segment, bytes);
        Ok(records
            .try_fold(None, |_, record| record.map(Some))?
            .as_ref()
            .map(Mark::of))
    }
}

/// The size of the first segment, while the link's speed is unknown.
const FIRST_BYTES: usize = 1 << 20;
/// This bounds the shipper's memory, and a single put can carry it.
const MOST_BYTES: usize = 12 << 20;

/// The head is renewed this often.
const IDLE_HEAD: Duration = Duration::from_secs(60);

/// Segments grow while they take less than this, so that a slow link makes steady progress.
const SEGMENT_TIME: Duration = Duration::from_secs(15);
