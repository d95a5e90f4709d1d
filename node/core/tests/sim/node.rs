//! One simulated server: its memory and disk, and the code that carries out the steps of its loop.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use node_core::member::work::{self, Work};
use node_core::member::{Event as MemberEvent, Member};
use node_core::peer::Standby;
use node_core::peer::cause::{DropCause, LeaveCause};
use node_core::peer::effect::{Effect, Input, LinkId, LogCommand, RoleInfo};
use node_core::proto::election::PeerState;
use node_core::proto::quorum::Packet;
use node_core::replica::watch::WatchTable;
use node_core::server::{DiskReport, Event as ServerEvent, Output, Server, Step};
use node_core::zxid::{Epoch, ServerId, Time, Zxid};

use crate::clock::LocalClock;
use crate::disk::{Disk, Image, LogOp, Tree};
use crate::log::{Purpose, Snapshot};
use crate::service::Outbox;
use crate::shipper::Shipper;
use crate::trace::{brief_effect, brief_input, brief_work};
use crate::world::events::Event;
use crate::world::{End, World};

pub(crate) struct Node {
    pub(crate) server: Option<Server>,
    pub(crate) disk: Disk,
    pub(crate) tree: Tree,
    pub(crate) watches: WatchTable,
    /// Steps of the current event that are not carried out yet.
    steps: VecDeque<Step>,
    /// The number of starts. Events for an earlier life are dropped.
    pub(crate) life: u64,
    pub(crate) tick_at: u64,
    /// True while it handles one long batch of messages. It gets no ticks then.
    pub(crate) is_busy: bool,
    pub(crate) flushing: bool,
    /// The size of the flush in progress.
    pub(crate) batch: usize,
    pub(crate) disk_ms: u64,
    /// The time that it needs to apply a transaction, if it has many watchers.
    pub(crate) apply_ms: u64,
    /// When it can apply the next one.
    applies_at: u64,
    /// The current operation takes so long that the disk counts as stuck.
    pub(crate) is_stuck: bool,
    pub(crate) links_accepted: u64,
    pub(crate) received: BTreeMap<LinkId, Tree>,
    /// Snapshots being taken.
    pub(crate) snapshots: Vec<Snapshot>,
    /// A written snapshot that is to replace the history.
    pub(crate) replacement: Option<Image>,
    /// The writers of snapshots whose tree was replaced report this at their next chunk.
    pub(crate) superseded: Vec<DiskReport>,
    pub(crate) reported_up: BTreeSet<ServerId>,
    /// True while it serves clients.
    pub(crate) serving: bool,
    /// The offset of its wall clock.
    pub(crate) skew_ms: i64,
    pub(crate) clock: LocalClock,
    /// It is paused. Inputs wait until it resumes.
    pub(crate) is_paused: bool,
    pub(crate) deferred: VecDeque<Event>,
    /// The next flush and every start fail.
    pub(crate) disk_fails: bool,
    /// It leads an established epoch.
    pub(crate) leads: bool,
    /// The end of the committed history that the leader of each epoch has last sent it before
    /// NEWLEADER.
    sent_history: BTreeMap<Epoch, Zxid>,
    shipper: Shipper,
    pub(crate) standby: Standby,
    /// True if it is a standby that calls one address.
    pub(crate) is_site: bool,
    /// The last one that it has logged.
    pub(crate) warning: String,
    /// True if it has logged since its start that trees differ, and that it repairs none.
    pub(crate) has_named_a_tie: bool,
    /// True if the last digest was not its tree's.
    pub(crate) differs: bool,
    /// True if it has answered a ping since, and so has had the time to note that.
    pub(crate) knows_of_mismatch: bool,
    /// The causes that it has told, in all its lives.
    pub(crate) dropped: Vec<(Option<ServerId>, DropCause)>,
    pub(crate) left: Vec<LeaveCause>,
    /// True if it has ever installed a leader's snapshot.
    pub(crate) has_copied: bool,
    /// True if it was told to stop.
    pub(crate) is_stopping: bool,
}

impl Node {
    pub(crate) fn new(skew_ms: i64) -> Self {
        Self {
            server: None,
            disk: Disk::default(),
            tree: Tree::new(),
            watches: WatchTable::new(),
            steps: VecDeque::new(),
            life: 0,
            tick_at: 0,
            is_busy: false,
            flushing: false,
            batch: 0,
            disk_ms: 8,
            apply_ms: 0,
            applies_at: 0,
            is_stuck: false,
            links_accepted: 0,
            received: BTreeMap::new(),
            snapshots: Vec::new(),
            replacement: None,
            superseded: Vec::new(),
            reported_up: BTreeSet::new(),
            serving: false,
            skew_ms,
            clock: LocalClock::EXACT,
            is_paused: false,
            deferred: VecDeque::new(),
            disk_fails: false,
            leads: false,
            sent_history: BTreeMap::new(),
            shipper: Shipper::default(),
            standby: Standby::No,
            is_site: false,
            warning: String::new(),
            has_named_a_tie: false,
            differs: false,
            knows_of_mismatch: false,
            dropped: Vec::new(),
            left: Vec::new(),
            has_copied: false,
            is_stopping: false,
        }
    }

    /// Ends the process.
    pub(crate) fn stop(&mut self) {
        self.server = None;
        self.life += 1;
        self.tick_at = 0;
        self.flushing = false;
        self.is_stuck = false;
        self.serving = false;
        self.watches = WatchTable::new();
        self.steps.clear();
        self.received.clear();
        self.snapshots.clear();
        self.replacement = None;
        self.superseded.clear();
        self.reported_up.clear();
        self.is_paused = false;
        self.deferred.clear();
        self.leads = false;
        self.has_named_a_tie = false;
        self.differs = false;
        self.is_stopping = false;
        self.shipper = Shipper::default();
    }
}

impl World {
    /// Passes an input to a server. Like the real driver, tells it first which clients were active
    /// if it asks for that.
    pub(crate) fn step(&mut self, id: ServerId, input: Input) {
        let now = self.now;
        let node = self.nodes.get_mut(&id).unwrap();
        let local = node.clock.local(now);
        let asks = |server: &mut Server| server.asks_for_activity(&input, || Time(local));
        if node.server.as_mut().is_some_and(asks) {
            let sessions = self.hear_clients(id);
            if !sessions.is_empty() {
                self.event(id, MemberEvent::Touched(sessions));
            }
        }
        self.note(|| format!("{now:>6} {id} < {}", brief_input(&input)));
        self.event(id, input);
    }

    /// Passes an event to a server, and carries out what follows from it.
    pub(crate) fn event(&mut self, id: ServerId, event: impl Into<ServerEvent>) {
        let mut next = Some(event.into());
        while let Some(event) = next.take() {
            let (clock, mut out) = (self.clock(id), Output::default());
            let node = self.nodes.get_mut(&id).unwrap();
            let Some(server) = &mut node.server else {
                return;
            };
            out.steps = std::mem::take(&mut node.steps).into();
            out.steps.clear();
            server.step(clock, event, &node.tree.replica, &mut out);
            next = out.then;
            if !self.carry_out_steps(id, out.steps) {
                return;
            }
        }
        self.after_event(id);
    }

    /// Returns false if the server has died of it.
    fn carry_out_steps(&mut self, id: ServerId, steps: Vec<Step>) -> bool {
        let node = self.nodes.get_mut(&id).unwrap();
        node.steps = steps.into();
        let life = node.life;
        self.check_commits(id);
        self.note_establishment(id);
        while self.lives(id, life)
            && let Some(step) = self.nodes.get_mut(&id).unwrap().steps.pop_front()
        {
            self.carry_out_step(id, life, step);
        }
        self.lives(id, life)
    }

    /// A new leader applies its history before it tells its role, if a learner has waited for a
    /// snapshot.
    fn note_establishment(&mut self, id: ServerId) {
        let mut steps = self.nodes[&id].steps.iter();
        steps.find(|step| matches!(step, Step::Perform(_)));
        let role = steps.find_map(|step| match step {
            Step::Effect(Effect::RoleChanged(role)) if is_established(role) => Some(role.clone()),
            _ => None,
        });
        if let Some(role) = role {
            self.role_changed(id, &role);
        }
    }

    /// Checks that what a leader or a follower is the first to commit is on the disks of a quorum.
    fn check_commits(&mut self, id: ServerId) {
        if !self.nodes[&id].leads && self.peer(id).state() != PeerState::Following {
            return;
        }
        let is_new = |zxid: &Zxid| Some(zxid) > self.checkers.zxids.last();
        let zxids: Vec<Zxid> = self.nodes[&id].unapplied().filter(is_new).collect();
        for zxid in zxids {
            let exempt = self.exempt(zxid.epoch());
            self.checkers.leader_commits(id, zxid, &exempt);
        }
    }

    fn after_event(&mut self, id: ServerId) {
        let now = self.now;
        let node = self.nodes.get_mut(&id).unwrap();
        let Some(server) = &node.server else { return };
        if let Some(newest) = server.member().peer().last_shippable() {
            node.disk.note_committed(newest);
            self.counts.shipped += node.shipper.ship(now, newest, &node.disk, &self.checkers);
        }
        let deadline = server.member().next_deadline().0.min(u64::MAX / 2000);
        let (at, life) = (node.clock.real(deadline).max(now + 1), node.life);
        let has_work = !server.work().is_empty();
        if node.tick_at != at {
            node.tick_at = at;
            self.schedule(at, Event::Tick { node: id, life });
        }
        if has_work && !self.steady && self.rng.one_in(3) {
            let at = now + self.rng.range(0, 4);
            self.schedule(at, Event::EndTurn { node: id, life });
        } else {
            self.end_batch(id);
        }
    }

    pub(crate) fn end_batch(&mut self, id: ServerId) {
        let (clock, mut out) = (self.clock(id), Output::default());
        let mut most = match self.steady {
            true => usize::MAX,
            false => self.rng.range(1, 50) as usize,
        };
        let node = self.nodes.get_mut(&id).unwrap();
        if self.now < node.applies_at {
            most = 0;
        } else if node.apply_ms > 0 {
            most = 1;
            node.applies_at = self.now + node.apply_ms;
        }
        if let Some(server) = &mut node.server {
            server.end_batch(clock, most, &mut out);
            if !server.work().is_empty() {
                let life = node.life;
                self.schedule(self.now + 1, Event::EndTurn { node: id, life });
            }
            if !out.steps.is_empty() {
                self.carry_out_steps(id, out.steps);
            }
        }
    }

    fn carry_out_step(&mut self, id: ServerId, life: u64, step: Step) {
        let now = self.now;
        match step {
            Step::Perform(work) => self.perform(id, work),
            Step::Effect(effect) => {
                self.note(|| format!("{now:>6} {id}   > {}", brief_effect(&effect)));
                self.execute(id, life, effect);
            }
            Step::Log(command) => {
                self.note(|| format!("{now:>6} {id}   > {command:?}"));
                self.log_command(id, command);
            }
            Step::InstallReplacement(zxid) => {
                let image = self.nodes.get_mut(&id).unwrap().replacement.take();
                let image = image.filter(|image| image.zxid == zxid);
                self.hand_to_disk(id, LogOp::Install(image.expect("it was written")));
            }
            Step::TakeSnapshot => self.begin_snapshot(id, Purpose::Start),
            Step::Reload => self.reload(id),
            Step::Clear => self.replace_tree(id, Tree::new()),
        }
    }

    fn log_command(&mut self, id: ServerId, command: LogCommand) {
        match command {
            LogCommand::Append(mut proposal) => {
                self.checkers.logged(id, &proposal);
                let node = &self.nodes[&id];
                if node.leads {
                    // The configuration at this step. The same event may go on to change it.
                    let config = node.disk.config.as_ref().unwrap_or(&self.config);
                    let next = node.disk.next_config.as_ref().unwrap_or(config);
                    self.checkers.proposed(proposal.zxid, config, next);
                    self.ends_session(&proposal);
                }
                self.damage_record(id, &mut proposal);
                self.hand_to_disk(id, LogOp::Append(proposal));
            }
            LogCommand::Truncate(to) => {
                assert_ne!(
                    self.nodes[&id].standby,
                    Standby::Following,
                    "{id} truncates"
                );
                self.checkers.log_ends(id, to);
                self.hand_to_disk(id, LogOp::Truncate(to));
            }
            LogCommand::Replace(zxid) => {
                self.checkers.log_ends(id, zxid);
                self.begin_snapshot(id, Purpose::Install);
            }
        }
    }

    fn perform(&mut self, id: ServerId, all: Vec<Work>) {
        let now = self.now;
        for work in &all {
            self.note(|| format!("{now:>6} {id}   > {}", brief_work(work)));
        }
        let Self {
            nodes,
            connections,
            checkers,
            ..
        } = self;
        let node = nodes.get_mut(&id).unwrap();
        let mut outbox = Outbox::new(id, node.life, connections);
        let is_site = node.is_site && node.standby == Standby::Following;
        for work in all {
            if let Work::Apply { entry, .. } = &work {
                checkers.applies(id, &node.tree, entry, is_site);
                node.tree.history.push(entry.header.zxid);
            }
            let is_apply = matches!(work, Work::Apply { .. });
            match work {
                Work::Apply { .. } | Work::Serve if !is_site && outbox.has_readers() => {
                    panic!("server {id} has a leader, but has not ended read-only mode")
                }
                Work::Serve => checkers.serves(id, &node.tree),
                _ => {}
            }
            work::perform(work, &mut node.tree.replica, &mut node.watches, &mut outbox);
            if is_apply {
                checkers.tree_is_right(id, &node.tree);
            }
        }
        checkers.compared_digests(id, outbox.mismatch);
        node.differs = outbox.differs.unwrap_or(node.differs);
        node.knows_of_mismatch &= node.differs;
        let served = node.serving;
        let sent = outbox.finish(&mut node.serving);
        let serves_again = node.serving && !served;
        self.send_to_clients(sent);
        if serves_again {
            self.serve_all(id);
        }
    }

    fn execute(&mut self, id: ServerId, life: u64, effect: Effect) {
        match effect {
            Effect::Notify { to, notification } => self.vote(id, to, notification),
            Effect::Probe(to) => self.probe(id, to),
            Effect::Dial { leader, link } => self.dial(id, life, leader, link),
            Effect::CloseLink(link) => {
                let node = self.nodes.get_mut(&id).unwrap();
                node.snapshots.retain(|snapshot| !snapshot.is_for(link));
                self.hang_up((id, life, link));
            }
            Effect::Send { link, packet } => {
                if let Packet::AckEpoch { current_epoch, .. } = packet {
                    self.joins(id, current_epoch.is_some());
                }
                if let Packet::NewLeader { epoch, .. } = packet
                    && let Some(learner) = self.learner_at((id, life, link))
                {
                    let leader = self.peer(id);
                    let end = match leader.is_serving() {
                        true => leader.last_committed(),
                        false => leader.last_logged(),
                    };
                    self.nodes
                        .get_mut(&learner)
                        .unwrap()
                        .sent_history
                        .insert(epoch, end);
                }
                self.send_packet((id, life, link), packet);
            }
            Effect::SendSnapshot {
                link,
                zxid,
                or_diff,
            } => {
                let last = self.nodes[&id].tree.replica.last_zxid();
                let is_start = zxid == self.peer(id).current_epoch().start() && zxid > last;
                assert!(last == zxid || is_start, "{id} sends {last} as {zxid}");
                self.catch_up((id, life, link), or_diff);
            }
            Effect::CheckLog { link, diff } => self.check_log((id, life, link), *diff),
            Effect::SendBacklog {
                link,
                learner,
                backlog,
            } => self.send_backlog((id, life, link), learner, *backlog),
            other => self.execute_locally(id, other),
        }
    }

    /// A leader accepts a server. `agrees` is true if the server's promise counts for the epoch.
    fn joins(&mut self, id: ServerId, agrees: bool) {
        let (state, epoch) = (self.peer(id).state(), self.peer(id).accepted_epoch());
        self.checkers.is_taken_in(id);
        if agrees {
            self.checkers.agrees(id, epoch);
        }
        // Only the promises of followers count.
        if agrees && state == PeerState::Following {
            self.checkers.promises(id, epoch);
        }
    }

    pub(crate) fn send_packet(&mut self, end: End, mut packet: Packet) {
        self.owed.disguise(end.0, &mut packet);
        if let Packet::Request(request) = &packet {
            self.last_forwarded = Some(request.clone());
            let request = (end.0, request.session, request.xid, request.body.clone());
            self.counts.resent += u64::from(!self.forwarded.insert(request));
        }
        let node = self.nodes.get_mut(&end.0).unwrap();
        for snapshot in &mut node.snapshots {
            if let Some(behind) = snapshot.behind(end.2) {
                behind.push(packet);
                return;
            }
        }
        if let Some((node, life, link)) = self.route(end) {
            let recounting = &self.checkers.recounting;
            self.owed.sent(end, (node, life, link), &packet, recounting);
            self.watch_repairs(end.0, node, &packet);
            self.damage_packet(node, &mut packet);
            let (mut at, reports) = self.transmit(end.0, (node, life, link), &packet);
            if packet.is_of_client() && !self.steady {
                let input = Input::SignOfLife(link);
                self.schedule(at, Event::Input { node, life, input });
                at = self.turn_of(end, &packet, at);
            }
            let input = Input::Packet { link, packet };
            for (at, input) in [(at, input)].into_iter().chain(reports) {
                self.schedule(at, Event::Input { node, life, input });
            }
        }
    }

    pub(crate) fn save_current_epoch(&mut self, id: ServerId, epoch: Epoch) {
        let node = self.nodes.get_mut(&id).unwrap();
        let server = node.server.as_ref().unwrap();
        let end = node
            .sent_history
            .get(&epoch)
            .copied()
            .unwrap_or(Zxid(i64::MAX));
        assert!(
            !server.log().is_replacing() && node.disk.has_done_all_to(end),
            "{id} begins epoch {epoch} before its disk has all that came before"
        );
        self.checkers.saves_epoch(id, epoch, end);
        let peer = server.member().peer();
        if peer.state() == PeerState::Leading {
            let configs = [&**peer.config(), &**peer.last_seen_config()];
            self.checkers.opens_epoch(id, configs, epoch);
        }
        let saved = node.disk.save_current(epoch);
        self.must_be_saved(id, saved);
    }

    pub(crate) fn role_changed(&mut self, id: ServerId, role: &RoleInfo) {
        self.checkers.role_changed(id, role);
        assert!(
            !self.bandwidth.is_fair || !role.why.contains("much faster"),
            "{id} gives up a leader whose link is like its own"
        );
        let node = self.nodes.get_mut(&id).unwrap();
        node.leads = is_established(role);
        self.standby_keeps_its_place(id, role);
        let node = &self.nodes[&id];
        if !node.leads {
            return;
        }
        let is_copy = node.disk.is_copy;
        let history = node.tree.history.iter().copied().chain(node.unapplied());
        let history: Vec<Zxid> = history.collect();
        let exempt = self.exempt(role.epoch);
        let (peer, last) = (self.peer(id), history.last().copied());
        let configs = [&**peer.config(), &**peer.last_seen_config()];
        let last = last.unwrap_or_default();
        self.checkers.begins_with_quorum(id, configs, last, &exempt);
        self.checkers.leader_established(id, role.epoch, &history);
        if is_copy {
            self.checkers.evicts_all(role.epoch);
        }
    }

    /// Servers that may have acknowledged more of an epoch than is on their disks now: the disks
    /// were damaged since, or changed by a later leader.
    fn exempt(&self, epoch: Epoch) -> BTreeSet<ServerId> {
        let later = |node: &Node| {
            let member = node.member();
            member.is_some_and(|m| m.peer().accepted_epoch() > epoch)
        };
        let nodes = self.nodes.iter();
        nodes
            .filter(|(_, node)| node.disk.is_spoilt || later(node))
            .map(|(id, _)| *id)
            .collect()
    }
}

impl Node {
    pub(crate) fn member(&self) -> Option<&Member> {
        self.server.as_ref().map(Server::member)
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.member().is_some_and(Member::is_read_only)
    }

    /// Committed transactions that wait to be applied.
    fn unapplied(&self) -> impl Iterator<Item = Zxid> {
        let steps = self.steps.iter().filter_map(|step| match step {
            Step::Perform(work) => Some(work),
            _ => None,
        });
        let queued = self.server.iter().flat_map(Server::work);
        let work = steps.flatten().chain(queued);
        work.filter_map(|work| match work {
            Work::Apply { entry, .. } => Some(entry.header.zxid),
            _ => None,
        })
    }
}

fn is_established(role: &RoleInfo) -> bool {
    role.state == PeerState::Leading && role.why == "a quorum has the history"
}
