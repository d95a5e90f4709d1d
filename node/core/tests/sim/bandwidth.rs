//! Links that carry only so many bytes, and what the reader of a connection reports while those
//! arrive.

use std::collections::BTreeMap;

use bytes::BytesMut;
use node_core::limits::PROBE_BYTES;
use node_core::peer::effect::Input;
use node_core::proto::quorum::Packet;
use node_core::zxid::ServerId;

use crate::network::Port;
use crate::world::events::Event;
use crate::world::{End, World};

/// As `limits::ALIVE_EVERY`, for the simulator's shorter timeouts.
pub(crate) const ALIVE_EVERY_MS: u64 = 125;

/// A proposal of this size takes the link for as long as [`HUGE_WEIGHT`] of them. That spares the
/// simulator its megabytes.
pub(crate) const HUGE_BYTES: usize = 3000;
pub(crate) const HUGE_WEIGHT: u64 = 2000;

/// The limits, and the state of each connection.
#[derive(Default)]
pub(crate) struct Bandwidth {
    /// True if the readers report. Only then do the rates count.
    pub(crate) is_on: bool,
    /// The bytes that a server can send in a second. Its connections get equal shares.
    pub(crate) rates: BTreeMap<ServerId, u64>,
    /// The bytes that each connection to a server brings it in a second.
    pub(crate) inbound: BTreeMap<ServerId, u64>,
    /// The bytes that a server may still send at full speed, before its rate counts. Nothing
    /// refills them: a run is over long before a real shaper would have.
    pub(crate) buckets: BTreeMap<ServerId, u64>,
    /// True if no server's link is worse than another's, so that no leader may count as slow.
    pub(crate) is_fair: bool,
    /// By the receiving end.
    readers: BTreeMap<End, Reader>,
}

#[derive(Default)]
struct Reader {
    /// When the last packet that was sent will have arrived.
    busy_until: u64,
    /// The last ping, or the last sign of life in its place.
    heard_at: u64,
    reported_at: u64,
    unreported: u64,
}

impl World {
    /// When something without a size arrives at this end, behind all packets.
    pub(crate) fn arrival_at(&mut self, from: ServerId, to: End) -> u64 {
        let at = self.arrival(from, to.0, Port::Quorum);
        let reader = self.bandwidth.readers.get(&to);
        reader.map_or(at, |it| it.busy_until.max(at))
    }

    /// Returns when a packet will have arrived, and the reports of its reader until then.
    pub(crate) fn transmit(
        &mut self,
        from: ServerId,
        to: End,
        packet: &Packet,
    ) -> (u64, Vec<(u64, Input)>) {
        let (mut at, mut reports) = (self.arrival_at(from, to), Vec::new());
        if !self.bandwidth.is_on {
            return (at, reports);
        }
        let share = self.bandwidth.rates.get(&from).map(|rate| {
            let connections = self.ends.keys().filter(|end| end.0 == from).count();
            rate / connections.max(1) as u64
        });
        let inbound = self.bandwidth.inbound.get(&to.0).copied();
        let share = share.into_iter().chain(inbound).min();
        let mut left = weight(packet);
        let mut free = self.bandwidth.take_from_bucket(from, left);
        let reader = self.bandwidth.readers.entry(to).or_insert(Reader {
            heard_at: at,
            reported_at: at,
            ..Reader::default()
        });
        while left > 0 {
            let burst = std::mem::take(&mut free);
            let bytes = share.map_or(left, |share| left.min(burst + share.div_ceil(20)));
            left -= bytes;
            at += share.map_or(0, |share| (bytes - burst) * 1000 / share);
            reader.unreported += bytes;
            if left == 0 && matches!(packet, Packet::Ping { .. }) {
                reader.heard_at = at;
            }
            reports.extend(reader.reports(at, to).map(|input| (at, input)));
        }
        reader.busy_until = at;
        (at, reports)
    }

    /// Sends a probe to another voter, which answers at once.
    pub(crate) fn probe(&mut self, from: ServerId, to: ServerId) {
        if !self.nodes[&from].reported_up.contains(&to) || self.nodes[&to].is_paused {
            return;
        }
        let bytes = PROBE_BYTES as u64;
        let bytes = bytes - self.bandwidth.take_from_bucket(from, bytes);
        let rate = self.bandwidth.rates.get(&from);
        let ms = rate.map_or(0, |rate| bytes * 1000 / rate);
        let there = self.arrival(from, to, Port::Election) - self.now;
        let at = self.arrival(to, from, Port::Election) + there + ms;
        let (node, life, input) = (from, self.nodes[&from].life, Input::ProbeAnswered(to));
        self.schedule(at, Event::Input { node, life, input });
    }

    /// Lifts all limits. What is queued would keep its old pace, so its connection breaks.
    pub(crate) fn widen_links(&mut self) {
        self.bandwidth.rates.clear();
        let readers = self.bandwidth.readers.iter();
        let slow = readers.filter(|(_, it)| it.busy_until > self.now + 1000);
        for end in Vec::from_iter(slow.map(|(end, _)| *end)) {
            self.deliver_now(end, Input::LinkDown(end.2));
            self.hang_up(end);
        }
    }
}

impl Bandwidth {
    /// Returns how many of these bytes pass at once.
    fn take_from_bucket(&mut self, from: ServerId, bytes: u64) -> u64 {
        let Some(bucket) = self.buckets.get_mut(&from) else {
            return 0;
        };
        let taken = bytes.min(*bucket);
        *bucket -= taken;
        taken
    }
}

impl Reader {
    /// What `net::quorum` tells the driver when bytes have arrived.
    fn reports(&mut self, now: u64, (_, _, link): End) -> impl Iterator<Item = Input> + use<> {
        let mut reports = Vec::new();
        if now >= self.heard_at + ALIVE_EVERY_MS {
            self.heard_at = now;
            reports.push(Input::SignOfLife(link));
        }
        if now >= self.reported_at + ALIVE_EVERY_MS && link.is_dialled() {
            self.reported_at = now;
            let bytes = std::mem::take(&mut self.unreported) as usize;
            reports.push(Input::Arrived { link, bytes });
        }
        reports.into_iter()
    }
}

fn weight(packet: &Packet) -> u64 {
    let mut bytes = BytesMut::new();
    packet.encode(&mut bytes);
    match packet {
        Packet::Proposal(it) if (HUGE_BYTES..HUGE_BYTES + 200).contains(&it.data.len()) => {
            HUGE_BYTES as u64 * HUGE_WEIGHT
        }
        _ => bytes.len() as u64,
    }
}
