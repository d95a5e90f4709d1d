//! The effects that stay within one simulated server.

use node_core::peer::cause::DropCause;
use node_core::peer::effect::Effect;
use node_core::proto::identity::Identity;
use node_core::zxid::{ServerId, Zxid};

use crate::world::World;
use crate::world::events::Event;

impl World {
    pub(crate) fn execute_locally(&mut self, id: ServerId, effect: Effect) {
        // A disk whose identity has rotted cannot show that the seat is its own.
        let is_nameless = matches!(effect, Effect::Dropped { learner: Some(learner), cause: DropCause::Superseded } if self.nodes[&learner].disk.has_identity_rotted);
        let node = self.nodes.get_mut(&id).unwrap();
        match effect {
            Effect::InstallSnapshot {
                link,
                zxid,
                rest,
                compare_after,
                shared,
                ..
            } => {
                node.has_copied = true;
                let tree = node.received.remove(&link).unwrap();
                assert_eq!(tree.replica.last_zxid(), zxid);
                self.install(id, tree, rest, (compare_after, shared));
            }
            Effect::KeepData => {
                let opened = node.disk.open_anew();
                self.must_be_saved(id, opened);
            }
            Effect::SaveAcceptedEpoch(epoch) => {
                let saved = node.disk.save_accepted(epoch);
                self.must_be_saved(id, saved);
            }
            Effect::SaveCurrentEpoch(epoch) => self.save_current_epoch(id, epoch),
            Effect::HistoryWhole => self.trust(id),
            Effect::NoteIdentity(identity) => self.note_identity(id, *identity),
            Effect::KeepHistory {
                committed,
                is_accepted,
            } => self.keep_history(id, committed, is_accepted),
            Effect::Warn(line) => {
                node.has_named_a_tie |= line.contains("nothing is discarded");
                node.warning = line;
            }
            Effect::Dropped {
                cause: cause @ (DropCause::ForeignDisk | DropCause::Superseded),
                ..
            } if !self.has_slips && !is_nameless => {
                panic!("{id} raises a false alarm: {cause:?}")
            }
            Effect::Dropped { learner, cause } => node.dropped.push((learner, cause)),
            Effect::Left(cause) => node.left.push(cause),
            Effect::NotVoting(_) | Effect::LeaderLost(_) => {}
            Effect::SaveConfig(config) => {
                self.checkers.is_configured(&config);
                node.disk.config = Some((*config).clone());
                node.disk.next_config = None;
            }
            Effect::ForgetNextConfig => node.disk.next_config = None,
            Effect::SaveNextConfig(config) => node.disk.next_config = Some((*config).clone()),
            Effect::RoleChanged(role) => self.role_changed(id, &role),
            Effect::NoteMismatch(differs) => {
                let noted = node.disk.note_mismatch(differs);
                self.must_be_saved(id, noted);
            }
            Effect::StartOver(zxid) => self.start_over(id, zxid),
            Effect::Superseded => self.end_superseded(id),
            Effect::Halt(why) => panic!("server {id} halted: {why}"),
            Effect::Notify { .. }
            | Effect::Probe(_)
            | Effect::Dial { .. }
            | Effect::CloseLink(_)
            | Effect::Send { .. }
            | Effect::CheckLog { .. }
            | Effect::SendBacklog { .. }
            | Effect::SendSnapshot { .. } => unreachable!("these are for the network"),
        }
    }

    fn trust(&mut self, id: ServerId) {
        self.checkers.counts_again(id);
        let node = self.nodes.get_mut(&id).unwrap();
        let identity = node.member().unwrap().peer().identity().clone();
        let saved = node.disk.trust(identity);
        self.must_be_saved(id, saved);
    }

    fn note_identity(&mut self, id: ServerId, identity: Identity) {
        let node = self.nodes.get_mut(&id).unwrap();
        node.disk.note_identity(identity);
        let (at, life) = (self.now + node.disk_ms, node.life);
        self.schedule(at, Event::SaveIdentity { node: id, life });
    }

    fn keep_history(&mut self, id: ServerId, committed: Zxid, is_accepted: bool) {
        // Data without an id may be anybody's, so it is kept without an alarm.
        if !is_accepted || self.peer(id).identity().ensemble.number != 0 {
            self.checkers.keeps_history(id, committed, is_accepted);
        }
        let disk = &mut self.nodes.get_mut(&id).unwrap().disk;
        let ordered = disk.keep_history(committed, is_accepted);
        self.must_be_saved(id, ordered);
    }

    fn end_superseded(&mut self, id: ServerId) {
        self.checkers.has_forgotten(id);
        self.stop(id, false);
        self.start(id);
    }
}
