//! Snapshots on their way to a learner.

use node_core::peer::effect::Input;
use node_core::proto::quorum::{Packet, Proposal};
use node_core::zxid::Zxid;

use super::{End, Net, What};

impl Net {
    pub(super) fn send_snapshot(&mut self, end: End, zxid: Zxid) {
        let Some(other) = self.links.get(&end).copied() else {
            return;
        };
        let snapshot = self.servers[&end.0].applied.clone();
        let mut newest_first = snapshot.iter().rev();
        let config = newest_first.find_map(|at| self.committed_configs.get(at).cloned());
        self.snapshots.insert(other, snapshot);
        let packet = What::Packet(end, other.1, Packet::Snap(zxid));
        self.send(end.0, other.0, packet);
        let link = other.1;
        // Everything that follows waits behind it.
        let arrival = self.now + self.snapshot_ms;
        for after_ms in (1_000..self.snapshot_ms).step_by(1_000) {
            for (id, link) in [end, other] {
                self.at(after_ms, id, What::Input(Input::SignOfLife(link)));
            }
        }
        self.arrivals.insert((end.0, other.0), arrival);
        let input = Input::SnapshotReceived { link, zxid, config };
        self.send(end.0, other.0, What::Message(end.0, input));
        if self.of_apache.contains(&end.0) {
            let data = Vec::new().into();
            for packet in [
                Packet::Proposal(Proposal { zxid, data }),
                Packet::Commit(zxid),
            ] {
                self.send(end.0, other.0, What::Packet(end, other.1, packet));
            }
        }
    }
}
