//! A server's disk and its snapshots. Both take time, while the tree changes.

use node_core::peer::backlog::{Backlog, Stop};
use node_core::peer::effect::{Input, LinkId};
use node_core::peer::logged_diff::LoggedDiff;
use node_core::proto::quorum::Packet;
use node_core::replica::tree::SnapshotId;
use node_core::server::DiskReport;
use node_core::zxid::{ServerId, Zxid};
use node_storage::StorageError;

use crate::disk::{Image, LogOp, Tree};
use crate::world::events::Event;
use crate::world::{End, World};

/// The time after which a disk counts as stuck. Shorter than in a real server, so that it happens
/// often.
const STUCK_MS: u64 = 1_000;

/// The purpose of a snapshot.
pub(crate) enum Purpose {
    /// For a learner, with the packets that wait behind it.
    Learner(LinkId, Vec<Packet>),
    /// For the next start.
    Start,
    /// To replace everything on the server's own disk.
    Install,
}

/// A snapshot that is being taken while the tree changes.
pub(crate) struct Snapshot {
    id: SnapshotId,
    image: Image,
    bytes: Vec<u8>,
    purpose: Purpose,
}

impl Snapshot {
    pub(crate) fn is_for_learner(&self) -> bool {
        matches!(self.purpose, Purpose::Learner(..))
    }

    /// True if it is for this learner.
    pub(crate) fn is_for(&self, link: LinkId) -> bool {
        matches!(&self.purpose, Purpose::Learner(to, _) if *to == link)
    }

    /// The packets that wait behind it, if it is for this learner.
    pub(crate) fn behind(&mut self, link: LinkId) -> Option<&mut Vec<Packet>> {
        match &mut self.purpose {
            Purpose::Learner(to, behind) if *to == link => Some(behind),
            _ => None,
        }
    }
}

impl World {
    /// Replaces the tree. Snapshots of the old one end.
    pub(crate) fn replace_tree(&mut self, id: ServerId, tree: Tree) {
        let node = self.nodes.get_mut(&id).unwrap();
        node.tree = tree;
        node.differs = false;
        node.tree.replica.confine(self.checkers.model.confinement);
        let ended = std::mem::take(&mut node.snapshots);
        // The writers notice this at their next chunk.
        for snapshot in ended {
            node.superseded.extend(match snapshot.purpose {
                Purpose::Install => Some(DiskReport::ReplacementWritten(None)),
                Purpose::Start => Some(DiskReport::SnapshotEnded(true)),
                Purpose::Learner(..) => None,
            });
        }
        let (node, life, at) = (id, node.life, self.now);
        self.schedule(at, Event::Chunk { node, life });
    }

    /// Sends a learner a DIFF from the log if that is short, and otherwise a snapshot.
    pub(crate) fn catch_up(&mut self, end: End, or_diff: Option<Box<LoggedDiff>>) {
        let (id, _, link) = end;
        let Some(packets) = or_diff.and_then(|diff| self.read_diff(id, *diff)) else {
            return self.begin_snapshot(id, Purpose::Learner(link, Vec::new()));
        };
        self.counts.logged_diffs += 1;
        packets
            .into_iter()
            .for_each(|packet| self.send_packet(end, packet));
    }

    /// Tells a server a moment later if `catch_up` would send this DIFF.
    pub(crate) fn check_log(&mut self, (node, life, link): End, diff: LoggedDiff) {
        if self.read_diff(node, diff).is_some() {
            let input = Input::LogSuffices(link);
            self.schedule(self.now + 2, Event::Input { node, life, input });
        }
    }

    fn read_diff(&self, id: ServerId, diff: LoggedDiff) -> Option<Vec<Packet>> {
        let (log, mut packets) = (self.nodes[&id].disk.records(diff.first()), Vec::new());
        diff.packets(log, self.diff_bytes, |packet| packets.push(packet))?;
        Some(packets)
    }

    /// Sends one of Apache's learners all that it lacks. If it is refused, the administrator
    /// replaces it by one of ours.
    pub(crate) fn send_backlog(&mut self, end: End, learner: ServerId, backlog: Backlog) {
        let (disk, mut packets) = (&self.nodes[&end.0].disk, Vec::new());
        let sent = backlog.packets(disk.records(Zxid::ZERO), &disk.snapshot_zxids(), |it| {
            packets.push(it)
        });
        packets.into_iter().for_each(|it| self.send_packet(end, it));
        let Err(stop) = sent else { return };
        if !matches!(stop, Stop::Truncates(_)) {
            self.owed.of_apache.remove(&learner);
        }
        self.hang_up(end);
        self.deliver_now(end, Input::LinkDown(end.2));
    }

    pub(crate) fn begin_snapshot(&mut self, id: ServerId, purpose: Purpose) {
        let node = self.nodes.get_mut(&id).unwrap();
        let image = Image {
            zxid: node.tree.replica.last_zxid(),
            digest: node.tree.replica.tree().digest(),
            bytes: [].into(),
            history: node.tree.history.clone().into(),
        };
        node.snapshots.push(Snapshot {
            id: node.tree.replica.begin_snapshot(),
            image,
            bytes: Vec::new(),
            purpose,
        });
        let (node, life, at) = (id, node.life, self.now);
        self.schedule(at, Event::Chunk { node, life });
    }

    /// Writes the next chunk of the oldest snapshot.
    pub(crate) fn chunk(&mut self, id: ServerId, life: u64) {
        let at = self.now + if self.steady { 0 } else { self.rng.range(0, 3) };
        let nodes_max = self.rng.range(1, 20) as usize;
        let superseded = std::mem::take(&mut self.nodes.get_mut(&id).unwrap().superseded);
        for report in superseded {
            self.event(id, report);
        }
        let node = self.nodes.get_mut(&id).unwrap();
        let Some(snapshot) = node.snapshots.first_mut() else {
            return;
        };
        let replica = &mut node.tree.replica;
        let done = replica.snapshot_chunk(snapshot.id, nodes_max, &mut snapshot.bytes);
        if done {
            replica.end_snapshot(snapshot.id);
            let Snapshot {
                mut image,
                bytes,
                purpose,
                ..
            } = node.snapshots.remove(0);
            image.bytes = bytes.into();
            match purpose {
                Purpose::Start => self.hand_to_disk(id, LogOp::Snapshot(image)),
                Purpose::Install => {
                    let report = DiskReport::ReplacementWritten(Some(image.zxid));
                    node.replacement = Some(image);
                    self.event(id, report);
                }
                Purpose::Learner(link, behind) => {
                    self.snapshot_is_out((id, life, link), image, behind);
                }
            }
        }
        if !self.nodes[&id].snapshots.is_empty() {
            self.schedule(at, Event::Chunk { node: id, life });
        }
    }

    fn snapshot_is_out(&mut self, end: End, image: Image, behind: Vec<Packet>) {
        if let Some((node, life, link)) = self.route(end) {
            let at = self.arrival_at(end.0, (node, life, link));
            let event = Event::Snapshot {
                node,
                life,
                link,
                image,
            };
            self.schedule(at, event);
        }
        for packet in behind {
            self.send_packet(end, packet);
        }
    }

    pub(crate) fn hand_to_disk(&mut self, id: ServerId, op: LogOp) {
        let node = self.nodes.get_mut(&id).unwrap();
        node.disk.push(op);
        self.begin_flush(id);
    }

    /// Starts a flush of what is queued now. Later commands wait for the next one.
    fn begin_flush(&mut self, id: ServerId) {
        let node = self.nodes.get_mut(&id).unwrap();
        if node.flushing || node.disk.is_idle() || node.server.is_none() {
            return;
        }
        node.flushing = true;
        node.batch = node.disk.waiting();
        let (life, most) = (node.life, node.disk_ms);
        let ms = if self.steady {
            1
        } else {
            self.rng.range(1, most)
        };
        if ms > STUCK_MS {
            node.is_stuck = true;
            let input = Input::DiskBlocked(true);
            let node = id;
            self.schedule(self.now + STUCK_MS, Event::Input { node, life, input });
        }
        self.schedule(self.now + ms, Event::Flush { node: id, life });
    }

    /// Completes a flush.
    pub(crate) fn flush(&mut self, id: ServerId) {
        let node = self.nodes.get_mut(&id).unwrap();
        node.flushing = false;
        let was_stuck = std::mem::take(&mut node.is_stuck);
        match node.disk.flush(node.batch) {
            Ok(reports) => {
                if was_stuck {
                    self.step(id, Input::DiskBlocked(false));
                }
                for report in reports {
                    self.report(id, report);
                }
                self.begin_flush(id);
            }
            failed => self.must_be_saved(id, failed.map(|_| ())),
        }
    }

    /// Ends the process if a write failed, because the disk's contents are unknown then.
    pub(crate) fn must_be_saved(&mut self, id: ServerId, result: Result<(), StorageError>) {
        if let Err(error) = result {
            assert!(self.nodes[&id].disk_fails, "{id}: {error}");
            self.crash(id);
        }
    }

    /// Passes a report of the disk to the server.
    fn report(&mut self, id: ServerId, report: DiskReport) {
        let server = self.nodes[&id].server.as_ref();
        let durable = match report {
            DiskReport::Flushed(zxid) | DiskReport::Truncated(zxid) => Some(zxid),
            DiskReport::ReplacementInstalled => server.and_then(|server| server.log().to_report()),
            _ => None,
        };
        if let Some(zxid) = durable {
            self.checkers.is_durable(id, zxid);
        }
        let now = self.now;
        self.note(|| format!("{now:>6} {id} < {report:?}"));
        self.event(id, report);
    }

    /// Loads the tree from the disk again.
    pub(crate) fn reload(&mut self, id: ServerId) {
        let tree = self.nodes[&id].disk.reload().expect("it was read before");
        let last = tree.replica.last_zxid();
        self.checkers.log_ends(id, last);
        self.checkers.is_durable(id, last);
        self.replace_tree(id, tree);
    }
}
