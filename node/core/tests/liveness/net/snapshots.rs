//! A server's tree, and its snapshots on their way to a learner.

use std::collections::VecDeque;

use node_core::peer::effect::{Effect, Input, LogCommand, Notice, Output};
use node_core::proto::quorum::{Packet, Proposal};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{ServerId, Zxid};

use super::{End, Net, What};

impl Net {
    pub(super) fn change_tree(
        &mut self,
        id: ServerId,
        output: Output,
        inputs: &mut VecDeque<Input>,
    ) {
        let server = self.servers.get_mut(&id).unwrap();
        let applied = &mut server.applied;
        match output {
            Output::Effect(Effect::SaveCurrentEpoch(epoch)) => server.saved_epoch = Some(epoch),
            Output::Notice(Notice::Commit(proposal)) => {
                applied.push(proposal.zxid);
                if let Some(text) = proposal.reconfig().unwrap() {
                    let config = QuorumConfig::parse(&text).unwrap();
                    self.committed_configs.insert(proposal.zxid, config);
                }
            }
            Output::Log(LogCommand::Truncate(zxid)) => {
                applied.retain(|at| *at <= zxid);
                inputs.push_back(Input::Truncated(zxid));
            }
            Output::Effect(Effect::InstallSnapshot { link, rest, .. }) => {
                *applied = self.snapshots.remove(&(id, link)).unwrap();
                applied.extend(rest.iter().map(|proposal| proposal.zxid));
            }
            Output::Log(LogCommand::Replace(zxid)) => inputs.push_back(Input::SnapshotSaved(zxid)),
            Output::Effect(Effect::SendSnapshot { link, zxid, .. }) => {
                self.send_snapshot((id, link), zxid)
            }
            Output::Effect(Effect::SendBacklog { link, backlog, .. }) => {
                let put = |packet| self.send_packet(id, link, packet);
                if backlog.packets(std::iter::empty(), &[], put).is_err() {
                    self.execute(id, Effect::CloseLink(link).into(), inputs);
                    inputs.push_back(Input::LinkDown(link));
                }
            }
            _ => {}
        }
    }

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
