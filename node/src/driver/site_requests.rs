//! Bounds the writes that sites have in flight through this voter, all of them together.
//!
//! A site's member limits what it forwards by its own memory, which is not home's concern. So its
//! reader hands over one batch of packets at a time, and reads on only when that is taken. TCP then
//! holds the member back. Batches are taken in order, so members take turns.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use node_core::limits;
use node_core::member::prep::ids_len;
use node_core::peer::effect::LinkId;
use node_core::proto::client::OpCode;
use node_core::proto::quorum::Packet;
use node_core::proto::txn::TxnHeader;
use node_core::zxid::SessionId;

use super::Driver;
use crate::inbox::SiteBatch;

impl Driver {
    /// Handles the batches for which there is room.
    pub(super) async fn take_site_requests(&mut self, begun: &mut Instant) -> anyhow::Result<()> {
        if self.site_requests.bytes >= self.room_for_sites() {
            self.forget_lost_site_requests();
        }
        while self.site_requests.has_next(self.room_for_sites()) {
            let peer = self.server.member().peer();
            let is_dropped = |link, session| peer.drops_writes(link, session);
            let (link, packets) = self.site_requests.take(Instant::now(), is_dropped);
            self.packets(link, packets, begun).await?;
        }
        Ok(())
    }

    fn forget_lost_site_requests(&mut self) {
        // A write that takes longer than `syncLimit` costs an election, and an election ends all.
        let (member, now) = (self.server.member(), Instant::now());
        let age = match member.is_serving() {
            true => self.shared.config.sync_limit(),
            false => Duration::ZERO,
        };
        self.site_requests.forget_older(now, age);
    }

    /// As much as a follower forwards for its own clients.
    pub(super) fn room_for_sites(&self) -> usize {
        self.shared.intake.outstanding.forwarded_limit()
    }
}

/// The state; see the module.
#[derive(Default)]
pub(super) struct SiteRequests {
    waiting: VecDeque<SiteBatch>,
    /// The writes that were taken and are not applied yet, by session and xid.
    in_flight: BTreeMap<(SessionId, i32), Write>,
    bytes: usize,
}

struct Write {
    bytes: usize,
    since: Instant,
}

impl SiteRequests {
    pub(super) fn push(&mut self, batch: SiteBatch) {
        self.waiting.push_back(batch);
    }

    /// True if a batch waits, and the writes in flight take less than `limit` bytes.
    pub(super) fn has_next(&self, limit: usize) -> bool {
        !self.waiting.is_empty() && self.bytes < limit
    }

    /// Takes the oldest batch, and counts those of its writes that will be committed.
    fn take(
        &mut self,
        now: Instant,
        is_dropped: impl Fn(LinkId, SessionId) -> bool,
    ) -> (LinkId, Vec<Packet>) {
        let batch = self.waiting.pop_front().expect("a batch waits");
        for packet in &batch.packets {
            // A `sync` becomes no transaction, so nothing here would see its end.
            if let Packet::Request(it) = packet
                && it.op != OpCode::Sync as i32
                && !is_dropped(batch.link, it.session)
            {
                let ids = it.auth.as_deref().map_or(0, ids_len);
                let bytes = it.body.len() + ids + limits::DECODED_PART_BYTES;
                let write = self.in_flight.entry((it.session, it.xid));
                write
                    .or_insert(Write {
                        bytes: 0,
                        since: now,
                    })
                    .bytes += bytes;
                self.bytes += bytes;
            }
        }
        (batch.link, batch.packets)
    }

    #[inline]
    pub(super) fn applied(&mut self, header: &TxnHeader) {
        if self.bytes > 0
            && let Some(write) = self.in_flight.remove(&(header.session, header.cxid))
        {
            self.bytes -= write.bytes;
        }
    }

    /// Stops counting the writes of this age. Some are never committed, such as those of a
    /// connection that its client has left, and they must not hold up the others for ever.
    fn forget_older(&mut self, now: Instant, age: Duration) {
        let lost = self.in_flight.extract_if(.., |_, it| it.since + age <= now);
        self.bytes -= lost.map(|(_, it)| it.bytes).sum::<usize>();
    }

    pub(super) fn link_ended(&mut self, link: LinkId) {
        self.waiting.retain(|it| it.link != link);
    }
}

#[cfg(test)]
mod tests {
    use node_core::proto::quorum::{ForwardedRequest, Route};
    use node_core::proto::txn::{Txn, TxnEntry};
    use node_core::zxid::Zxid;
    use tokio::sync::oneshot::{self, error::TryRecvError};

    use super::*;

    #[test]
    fn a_reader_waits_until_earlier_writes_are_applied_or_given_up() {
        let (mut all, now, limit) = (SiteRequests::default(), Instant::now(), 1000);
        let mut readers = [1, 0, 2, 3].map(|number| {
            let request = ForwardedRequest {
                session: SessionId(number),
                xid: 7,
                op: OpCode::SetData as i32,
                body: vec![0; limit].into(),
                auth: None,
                route: Route::NONE,
            };
            let (taken, reader) = oneshot::channel();
            all.push(SiteBatch {
                link: LinkId::accepted(number.cast_unsigned()).of_site(),
                packets: vec![Packet::Request(request)],
                _taken: taken,
            });
            reader
        });
        let mut released = |all: &mut SiteRequests| {
            while all.has_next(limit) {
                all.take(now, |_, session| session == SessionId(0));
            }
            let ends = readers.iter_mut().map(oneshot::Receiver::try_recv);
            ends.filter(|it| *it == Err(TryRecvError::Closed)).count()
        };
        assert_eq!(released(&mut all), 1);
        let applied = |xid| TxnEntry::new(SessionId(1), xid, Zxid(1), 0, Txn::Error { code: -1 });
        all.applied(&applied(6).header);
        assert_eq!(released(&mut all), 1);
        all.applied(&applied(7).header);
        assert_eq!(released(&mut all), 3, "a dropped write takes no room");
        let age = Duration::from_secs(10);
        all.forget_older(now + age / 2, age);
        assert_eq!(released(&mut all), 3);
        all.forget_older(now + age, age);
        assert_eq!(released(&mut all), 4);
    }
}
