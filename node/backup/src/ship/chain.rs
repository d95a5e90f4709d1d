//! The growing end of a history. Any number of shippers may hold it, and each may stop at any moment: all want the same name for
//! the next piece, a create-only put lets one win, and the others go on behind it.

use jiff::{SignedDuration, Timestamp};
use node_core::proto::client::LogStart;
use node_core::zxid::Zxid;

use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{self, Beginning, Head, Mark, Object, Origin, Piece};
use crate::member::Member;
use crate::work::Progress;

pub(super) struct Chain {
    pub(super) folder: Folder,
    pub(super) head: Head,
    /// The head that this shipper has written last.
    written: Option<Head>,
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
    ) -> Result<bool> {
        let (zxid, file) = member.snapshot_now().await?;
        let (_, records) = member.log(zxid).await?;
        // The next session's own record cures this.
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
        folder
            .bucket
            .create(
                &Object::Beginning.name(),
                format::encode_note(&Beginning { origin, first }),
            )
            .await
    }

    /// Finds the end of a history, and checks its last piece.
    pub(super) async fn attach(folder: Folder) -> Result<Self> {
        let Beginning { first, .. } = folder.note(Object::Beginning).await?;
        let head = folder.head(first).await?;
        let mut chain = Self {
            folder,
            head,
            written: None,
        };
        if head.last != first && chain.end_of(head.piece).await? != Some(head.last) {
            return Err(Error::damaged(
                chain.folder.place(Object::Piece(head.piece)),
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
            let mut piece = match (first, part.start) {
                (Some(first), _) if Mark::of(&first) == self.head.last => Piece::new(first),
                (Some(_), _) | (None, LogStart::Forked | LogStart::TooNew) => {
                    return Ok(Extended::Stuck(Origin::Fork));
                }
                (None, LogStart::TooOld | LogStart::Found) => {
                    return Ok(Extended::Stuck(Origin::Gap));
                }
            };
            records.for_each(|record| piece.push(record));
            while piece.last.zxid < target && piece.bytes.len() < PIECE_BYTES {
                let mut records = member.log(piece.last.zxid).await?.1.into_iter();
                if records.len() < 2 || records.next().as_ref() != Some(&piece.last) {
                    return Err(Error::ensemble(format!(
                        "the server no longer has the log after {}",
                        piece.last.zxid
                    )));
                }
                records.for_each(|record| piece.push(record));
            }
            if piece.last.zxid > self.head.last.zxid {
                self.append(piece).await?;
            }
        }
        self.head.until = self.head.until.max(now);
        self.write_head(IDLE_HEAD).await?;
        Ok(Extended::Complete)
    }

    /// Writes the head if the chain has grown, or if its time is more than `slack` behind.
    pub(super) async fn write_head(&mut self, slack: SignedDuration) -> Result<()> {
        let head = self.head;
        if self.written.is_none_or(|written| {
            written.last != head.last || head.until.duration_since(written.until) > slack
        }) {
            self.folder
                .bucket
                .put(&Object::Head.name(), format::encode_note(&head))
                .await?;
            self.written = Some(head);
        }
        Ok(())
    }

    /// The latest time that readers accept, by the stored head.
    pub(super) fn recorded_until(&self) -> Option<Timestamp> {
        self.written.map(|head| head.until.max(head.last.time))
    }

    /// Passes the pieces of other shippers, and own ones whose answers were lost. Returns true if there were any.
    pub(super) async fn follow(&mut self) -> Result<bool> {
        let before = self.head;
        while let Some(last) = self.end_of(self.head.last.zxid).await? {
            self.advance(last);
        }
        Ok(self.head != before)
    }

    async fn append(&mut self, piece: Piece) -> Result<()> {
        self.write_head(SignedDuration::MAX).await?;
        let object = Object::Piece(self.head.last.zxid);
        if self
            .folder
            .bucket
            .create(&object.name(), piece.bytes.into())
            .await?
        {
            self.advance(Mark::of(&piece.last));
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
        (self.head.piece, self.head.last) = (self.head.last.zxid, last);
    }

    async fn end_of(&self, piece: Zxid) -> Result<Option<Mark>> {
        let Some(bytes) = self.folder.get(Object::Piece(piece)).await? else {
            return Ok(None);
        };
        let mut records = format::read_piece(self.folder.place(Object::Piece(piece)), piece, bytes);
        Ok(records
            .try_fold(None, |_, record| record.map(Some))?
            .as_ref()
            .map(Mark::of))
    }
}

/// A piece ends once it has this size. That bounds the shipper's memory, and a single put can carry it.
const PIECE_BYTES: usize = 12 << 20;

/// Without writes, the head is renewed this often.
const IDLE_HEAD: SignedDuration = SignedDuration::from_secs(60);
