//! Three members in one thread: the real core, the real storage code on simulated disks, and a
//! network that delivers at once and in order.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use node::storage::StorageError;
use node::storage::dirs::DataDirs;
use node::storage::epoch::EpochFiles;
use node::storage::files::{FileSystem, Open};
use node::storage::marks::Marks;
use node::storage::retention;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, StoreOptions};
use node::storage::txn_log::{LogOptions, TxnLog};
use node::storage::{initialize, kept};
use node_core::member;
use node_core::peer::effect::{Answer, Effect, Effects, Input, LinkId, LogCommand, Notice, Output};
use node_core::peer::history_state::HistoryState;
use node_core::peer::{Peer, Recovered};
use node_core::proto::election::PeerState;
use node_core::proto::identity::{EnsembleId, Identity};
use node_core::proto::quorum::{PROTOCOL_VERSION, Packet, Proposal};
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::tree::{ImageReader, TreeOptions};
use node_core::zxid::{ServerId, SessionId, Time, Zxid};

pub(crate) use crate::damage::peers::MEMBERS;
use crate::damage::peers::peer_config;

pub(crate) const LOG: LogOptions = LogOptions {
    preallocate_bytes: 4096,
    force_sync: true,
    roll_at_bytes: None,
};

/// The directory of a member's data, and that of its log.
pub(crate) const DATA: &str = "/data";
pub(crate) const DATA_LOG: &str = "/log";

enum Event {
    Input(Input),
    /// A whole snapshot, after its SNAP packet.
    Snapshot(LinkId, Zxid, Bytes),
}

pub(crate) struct Running {
    pub(crate) peer: Peer,
    pub(crate) replica: Replica,
    dirs: DataDirs,
    epochs: EpochFiles,
    marks: Marks,
    pub(crate) log: TxnLog,
    unflushed: bool,
    /// True while the log's disk accepts nothing. The snapshots can be on another disk.
    pub(crate) log_hangs: bool,
    received: BTreeMap<LinkId, Bytes>,
    accepted: u64,
    /// Questions of learners, each with the round of pings that a quorum must answer first.
    questions: Vec<(u64, LinkId, SessionId)>,
    /// The reason that it gave for not voting.
    pub(crate) not_voting: Option<String>,
}

pub(crate) struct Member {
    pub(crate) disk: SimDisk,
    pub(crate) running: Option<Running>,
    /// The error that kept it from starting, or ended it.
    pub(crate) failed: Option<StorageError>,
    /// Its history state at the last start.
    pub(crate) history_state: Option<HistoryState>,
    /// It is kept apart from the disk, because these tests are about the history. The simulator
    /// damages the note of the identity.
    ensemble: EnsembleId,
}

pub(crate) struct Ensemble {
    pub(crate) members: BTreeMap<i64, Member>,
    queue: VecDeque<(i64, Event)>,
    /// Both ends of each connection, by either end.
    links: BTreeMap<(i64, LinkId), (i64, LinkId)>,
    pub(crate) now: u64,
    /// Paths of all acknowledged nodes.
    pub(crate) acknowledged: Vec<String>,
    /// True if something declares each member new before every start, as a script might.
    pub(crate) are_declared_new: bool,
    /// A member that its leader takes for one of Apache's servers.
    pub(crate) of_apache: Option<i64>,
    /// True if UPTODATE does not arrive, because its sender is about to crash.
    pub(crate) loses_up_to_date: bool,
}

pub(crate) fn options(others: bool) -> StoreOptions {
    StoreOptions {
        data_dir: DATA.into(),
        data_log_dir: DATA_LOG.into(),
        autocreate: true,
        trust_empty_snapshot: false,
        trust_empty: None,
        others,
        is_reconfiguring: false,
        has_witness: false,
        ensemble: None,
        is_alone: false,
        recent: 20,
        recent_bytes: usize::MAX,
        tree: TreeOptions::default(),
    }
}

impl Ensemble {
    pub(crate) fn new() -> Self {
        Self::on(MEMBERS.map(|id| (id, SimDisk::new())).into(), Vec::new())
    }

    pub(crate) fn on(disks: BTreeMap<i64, SimDisk>, acknowledged: Vec<String>) -> Self {
        let member = |disk| Member {
            disk,
            running: None,
            failed: None,
            history_state: None,
            ensemble: EnsembleId::default(),
        };
        Self {
            members: disks.into_iter().map(|(id, d)| (id, member(d))).collect(),
            queue: VecDeque::new(),
            links: BTreeMap::new(),
            now: 0,
            acknowledged,
            are_declared_new: false,
            of_apache: None,
            loses_up_to_date: false,
        }
    }

    /// Declares a member new, as a person would.
    pub(crate) fn declare_new(&self, id: i64) {
        let disk = &self.members[&id].disk;
        // Either directory will do.
        let dir = Path::new(if id == 1 { DATA } else { DATA_LOG });
        disk.create_dir_all(dir).unwrap();
        let path = dir.join(initialize::FILE);
        let file = disk.open_write(&path, Open::Empty).unwrap();
        file.sync_all().unwrap();
        disk.sync_dir(dir).unwrap();
    }

    pub(crate) fn is_declared_new(&self, id: i64) -> bool {
        let paths = self.members[&id].disk.paths();
        paths.iter().any(|path| path.ends_with(initialize::FILE))
    }

    /// Starts a member as `serve` does.
    pub(crate) fn start(&mut self, id: i64) {
        if self.are_declared_new {
            self.declare_new(id);
        }
        let now = self.now;
        let member = self.members.get_mut(&id).unwrap();
        let files: Arc<dyn FileSystem> = Arc::new(member.disk.clone());
        let opened = store::open(&files, &options(true)).and_then(|opened| {
            let log = TxnLog::open(opened.dirs.log_dir(), LOG)?.with_marks(opened.marks.clone())?;
            Ok((opened, log))
        });
        let (opened, log) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                member.failed = Some(error);
                return;
            }
        };
        let recovered = Recovered {
            accepted_epoch: opened.epochs.epochs().accepted,
            current_epoch: opened.epochs.epochs().current,
            last_zxid: opened.replica.last_zxid(),
            recent: opened.recent.into(),
            history_state: opened.history_state,
            identity: Identity {
                ensemble: member.ensemble,
                ..opened.identity
            },
            ..Recovered::default()
        };
        member.history_state = Some(opened.history_state);
        member.failed = None;
        member.running = Some(Running {
            peer: Peer::new(peer_config(id), recovered, Time(now)),
            replica: opened.replica,
            dirs: opened.dirs,
            epochs: opened.epochs,
            marks: opened.marks,
            log,
            unflushed: false,
            log_hangs: false,
            received: BTreeMap::new(),
            accepted: 0,
            questions: Vec::new(),
            not_voting: None,
        });
        for other in self.up() {
            if other != id {
                for (a, b) in [(id, other), (other, id)] {
                    let input = Input::ElectionLink {
                        peer: ServerId(b),
                        up: true,
                    };
                    self.queue.push_back((a, Event::Input(input)));
                }
            }
        }
        self.queue.push_back((id, Event::Input(Input::Tick)));
    }

    /// Ends the process, either cleanly or by a crash of its machine.
    pub(crate) fn stop(&mut self, id: i64, crash: Option<Keep>) {
        let member = self.members.get_mut(&id).unwrap();
        if let Some(mut running) = member.running.take()
            && crash.is_none()
            && member.failed.is_none()
        {
            running.log.close().unwrap();
        }
        if let Some(keep) = crash {
            member.disk.crash(keep);
        }
        self.queue.retain(|(to, _)| *to != id);
        let ends: Vec<_> = self.links.iter().map(|(a, b)| (*a, *b)).collect();
        for (_, (other, link)) in ends.into_iter().filter(|((end, _), _)| *end == id) {
            self.links.retain(|a, b| a.0 != id && b.0 != id);
            self.queue
                .push_back((other, Event::Input(Input::LinkDown(link))));
        }
        for other in self.up() {
            let input = Input::ElectionLink {
                peer: ServerId(id),
                up: false,
            };
            self.queue.push_back((other, Event::Input(input)));
        }
    }

    pub(crate) fn up(&self) -> Vec<i64> {
        let up = self.members.iter().filter(|(_, m)| m.running.is_some());
        up.map(|(id, _)| *id).collect()
    }

    pub(crate) fn running(&self, id: i64) -> Option<&Running> {
        self.members.get(&id)?.running.as_ref()
    }

    /// The member that leads with a quorum.
    pub(crate) fn leader(&self) -> Option<i64> {
        self.up().into_iter().find(|id| {
            let peer = &self.running(*id).unwrap().peer;
            peer.state() == PeerState::Leading && peer.is_serving()
        })
    }

    /// True if every running member serves, votes, and has the same data as the leader.
    pub(crate) fn is_settled(&self) -> bool {
        let Some(leader) = self.leader() else {
            return false;
        };
        let leader = &self.running(leader).unwrap().replica;
        self.up().into_iter().all(|id| {
            let running = self.running(id).unwrap();
            running.peer.is_serving()
                && running.peer.history_state() == HistoryState::Whole
                && running.replica.last_zxid() == leader.last_zxid()
                && running.replica.tree().digest() == leader.tree().digest()
        })
    }

    /// Runs until `done`, or for this many ms. Returns true if it is done.
    pub(crate) fn run(&mut self, ms: u64, done: impl Fn(&Self) -> bool) -> bool {
        let until = self.now + ms;
        loop {
            self.deliver();
            if done(self) {
                return true;
            }
            let next = self.up().into_iter().map(|id| {
                let running = self.running(id).unwrap();
                running.peer.next_deadline().0
            });
            let next = next.min().unwrap_or(until).max(self.now + 1);
            if next > until {
                self.now = until;
                return done(self);
            }
            self.now = next;
            for id in self.up() {
                if self.running(id).unwrap().peer.next_deadline().0 <= self.now {
                    self.queue.push_back((id, Event::Input(Input::Tick)));
                }
            }
        }
    }

    /// Writes as a client. The write is acknowledged when the leader commits it.
    pub(crate) fn write(&mut self, size: usize) {
        let leader = self.leader().expect("a leader");
        let zxid = self
            .running(leader)
            .unwrap()
            .peer
            .next_zxid()
            .expect("the leader takes writes");
        let path = format!("/n{:x}", zxid.0);
        let create = CreateTxn {
            op: CreateOp::Create,
            path,
            data: Some(Bytes::from(vec![b'0' + (zxid.0 % 10) as u8; size])),
            acl: vec![].into(),
            ephemeral: false,
            parent_cversion: -1,
        };
        let txn = Txn::Create(create);
        let time = 1_700_000_000_000 + i64::try_from(self.now).unwrap();
        let data = TxnEntry::new(SessionId(1), 1, zxid, time, txn).encode();
        let input = Input::Propose(Proposal { zxid, data });
        self.queue.push_back((leader, Event::Input(input)));
        self.deliver();
    }

    /// Takes one of the periodic snapshots.
    pub(crate) fn snapshot(&mut self, id: i64, purge: bool) {
        let running = self.members.get_mut(&id).unwrap().running.as_mut().unwrap();
        if !running.log_hangs {
            running.log.roll().unwrap();
        }
        store::save(&running.dirs, &mut running.replica).unwrap();
        if purge {
            retention::purge(&running.dirs, 3).unwrap();
        }
    }

    fn deliver(&mut self) {
        let mut events = 0;
        while let Some((id, event)) = self.queue.pop_front() {
            events += 1;
            assert!(events < 100_000, "the members go round in circles");
            if self.running(id).is_none() {
                continue;
            }
            let input = match event {
                Event::Input(input) => input,
                Event::Snapshot(link, zxid, bytes) => {
                    let running = self.members.get_mut(&id).unwrap().running.as_mut();
                    running.unwrap().received.insert(link, bytes);
                    Input::SnapshotReceived {
                        link,
                        zxid,
                        config: None,
                    }
                }
            };
            if let Err(error) = self.step(id, input) {
                self.members.get_mut(&id).unwrap().failed = Some(error);
                self.stop(id, None);
            }
            let nothing_waits = !self.queue.iter().any(|(to, _)| *to == id);
            if nothing_waits && let Err(error) = self.flush(id) {
                self.members.get_mut(&id).unwrap().failed = Some(error);
                self.stop(id, None);
            }
        }
    }

    /// Flushes a member's pending records together.
    fn flush(&mut self, id: i64) -> Result<(), StorageError> {
        let Some(running) = self.members.get_mut(&id).unwrap().running.as_mut() else {
            return Ok(());
        };
        if !running.log_hangs
            && std::mem::take(&mut running.unflushed)
            && let Some(flush) = running.log.flush()?
        {
            running.log.mark()?;
            // As if writes were 50 ms apart. With less, damage can pass for a torn flush.
            running.log.mark_header()?;
            let input = Input::Flushed(flush.through);
            self.queue.push_back((id, Event::Input(input)));
        }
        Ok(())
    }

    fn step(&mut self, id: i64, input: Input) -> Result<(), StorageError> {
        let mut effects = Effects::default();
        let now = Time(self.now);
        let running = self.members.get_mut(&id).unwrap().running.as_mut().unwrap();
        running.peer.step(now, input, &mut effects);
        let answered = |(round, ..): &mut (u64, _, _)| running.peer.is_answered(*round);
        for (_, link, session) in running.questions.extract_if(.., answered) {
            let valid = false;
            let answer = Answer::Revalidated { session, valid };
            self.queue
                .push_back((id, Event::Input(Input::Answer { link, answer })));
        }
        for output in effects {
            match output {
                Output::Effect(Effect::Notify { to, notification }) => {
                    let from = ServerId(id);
                    let input = Input::Notification { from, notification };
                    self.queue.push_back((to.0, Event::Input(input)));
                }
                Output::Effect(Effect::Dial { leader, link }) => self.dial((id, link), leader.0),
                Output::Effect(Effect::CloseLink(link)) => {
                    if let Some((other, other_link)) = self.links.remove(&(id, link)) {
                        self.links.remove(&(other, other_link));
                        let input = Input::LinkDown(other_link);
                        self.queue.push_back((other, Event::Input(input)));
                    }
                }
                Output::Effect(Effect::Send { link, packet }) => self.send((id, link), packet),
                Output::Effect(Effect::SendSnapshot { link, zxid, .. }) => {
                    let replica = &mut self
                        .members
                        .get_mut(&id)
                        .unwrap()
                        .running
                        .as_mut()
                        .unwrap()
                        .replica;
                    assert!(replica.last_zxid() == zxid || self.of_apache.is_some());
                    let (mut bytes, snapshot) = (Vec::new(), replica.begin_snapshot());
                    while !replica.snapshot_chunk(snapshot, 64, &mut bytes) {}
                    replica.end_snapshot(snapshot);
                    self.send((id, link), Packet::Snap(zxid));
                    if let Some((other, link)) = self.links.get(&(id, link)) {
                        let event = Event::Snapshot(*link, zxid, bytes.into());
                        self.queue.push_back((*other, event));
                    }
                }
                output => self.local(id, output)?,
            }
        }
        Ok(())
    }

    fn dial(&mut self, from: (i64, LinkId), leader: i64) {
        let Some(running) = self
            .members
            .get_mut(&leader)
            .and_then(|m| m.running.as_mut())
        else {
            self.queue
                .push_back((from.0, Event::Input(Input::LinkDown(from.1))));
            return;
        };
        running.accepted += 1;
        let to = (leader, LinkId::accepted(running.accepted));
        self.links.insert(from, to);
        self.links.insert(to, from);
        for (id, link) in [to, from] {
            self.queue
                .push_back((id, Event::Input(Input::LinkUp(link))));
        }
    }

    fn send(&mut self, from: (i64, LinkId), mut packet: Packet) {
        if let Packet::FollowerInfo { info, .. } = &mut packet
            && self.of_apache == Some(from.0)
        {
            info.protocol = PROTOCOL_VERSION;
        }
        let is_lost = self.loses_up_to_date && matches!(packet, Packet::UpToDate);
        if !is_lost && let Some((to, link)) = self.links.get(&from) {
            let input = Input::Packet {
                link: *link,
                packet,
            };
            self.queue.push_back((*to, Event::Input(input)));
        }
    }

    fn local(&mut self, id: i64, output: Output) -> Result<(), StorageError> {
        match output {
            Output::Log(command) => self.log(id, command),
            Output::Notice(notice) => {
                self.notice(id, notice);
                Ok(())
            }
            Output::Effect(effect) => self.effect(id, effect),
        }
    }

    fn log(&mut self, id: i64, command: LogCommand) -> Result<(), StorageError> {
        let running = self.members.get_mut(&id).unwrap().running.as_mut().unwrap();
        let input = match command {
            LogCommand::Append(proposal) => {
                running.log.append(proposal.zxid, &proposal.data);
                running.unflushed = true;
                return Ok(());
            }
            LogCommand::Replace(zxid) => {
                assert_eq!(running.replica.last_zxid(), zxid);
                store::save_to_install(&running.dirs, &mut running.replica)?;
                running.log.install(zxid, running.dirs.snap_dir())?;
                Input::SnapshotSaved(zxid)
            }
            LogCommand::Truncate(to) => {
                let end = match running.log.truncate(to, running.dirs.snap_dir()) {
                    Ok(()) if running.replica.last_zxid() <= to => to,
                    Ok(()) | Err(StorageError::TruncateTarget { .. }) => running.reload()?,
                    Err(error) => return Err(error),
                };
                Input::Truncated(end)
            }
        };
        self.queue.push_back((id, Event::Input(input)));
        Ok(())
    }

    fn notice(&mut self, id: i64, notice: Notice) {
        let running = self.members.get_mut(&id).unwrap().running.as_mut().unwrap();
        match notice {
            Notice::Commit(proposal) => {
                let entry = TxnEntry::decode(proposal.data).unwrap();
                running.replica.apply(&entry.header, &entry.txn);
                if running.peer.state() == PeerState::Leading
                    && let Txn::Create(create) = entry.txn
                {
                    self.acknowledged.push(create.path);
                }
            }
            Notice::AskTouched { link, zxid } => {
                let input = Input::Touched {
                    link,
                    zxid,
                    sessions: vec![],
                };
                self.queue.push_back((id, Event::Input(input)));
            }
            Notice::LearnerRevalidate { link, session, .. } => {
                let round = running.peer.next_round();
                running.questions.push((round, link, session.session));
                self.queue
                    .push_back((id, Event::Input(Input::RequestRound)));
            }
            Notice::LearnerTouched { .. } | Notice::Serve(_) | Notice::StopServing => {}
            other => panic!("{other:?} was not expected"),
        }
    }

    fn effect(&mut self, id: i64, effect: Effect) -> Result<(), StorageError> {
        let running = self.members.get_mut(&id).unwrap().running.as_mut().unwrap();
        match effect {
            Effect::InstallSnapshot {
                link, zxid, rest, ..
            } => {
                let bytes = running.received.remove(&link).unwrap();
                let mut reader = ImageReader::new(TreeOptions::default());
                assert!(reader.feed(&bytes).unwrap().done);
                let snapshot = reader.finish().unwrap();
                running.replica = member::restored(snapshot, zxid, rest).unwrap();
            }
            Effect::SaveAcceptedEpoch(epoch) => running.epochs.save_accepted(epoch)?,
            Effect::SaveCurrentEpoch(epoch) => running.epochs.save_current(epoch)?,
            Effect::HistoryWhole => {
                store::trust(&running.dirs, &running.marks, TreeOptions::default())?
            }
            Effect::NoteIdentity(it) => {
                self.members.get_mut(&id).unwrap().ensemble = it.ensemble;
                let noted = Event::Input(Input::IdentityNoted(it));
                self.queue.push_back((id, noted));
            }
            Effect::KeepHistory {
                committed,
                is_accepted,
            } => {
                let has_no_id = running.peer.identity().ensemble.number == 0;
                assert!(is_accepted && has_no_id, "{id} loses {committed}");
                kept::order(running.dirs.snap_dir(), committed, is_accepted)?;
            }
            Effect::NotVoting(why) => running.not_voting = Some(why),
            Effect::Halt(why) => panic!("member {id} halted: {why}"),
            Effect::RoleChanged(role) if std::env::var_os("DAMAGE_TRACE").is_some() => {
                println!("{:>6} {id} {role:?}", self.now);
            }
            Effect::RoleChanged(_)
            | Effect::Warn(_)
            | Effect::Dropped { .. }
            | Effect::Left(_)
            | Effect::NoteMismatch(_)
            | Effect::LeaderLost(_)
            | Effect::SaveConfig(_)
            | Effect::SaveNextConfig(_)
            | Effect::ForgetNextConfig => {}
            other => panic!("{other:?} was not expected"),
        }
        Ok(())
    }

    /// Acknowledged paths that are missing on a member.
    pub(crate) fn missing(&self, id: i64) -> Vec<&String> {
        let tree = self.running(id).unwrap().replica.tree();
        let paths = self.acknowledged.iter();
        paths.filter(|path| tree.get(path).is_none()).collect()
    }

    /// True if a member has kept damaged files.
    pub(crate) fn has_kept_files(&self, id: i64) -> bool {
        let kept = |path: &Path| {
            let name = path.file_name().unwrap().to_string_lossy();
            name.starts_with(node::storage::not_voting::ASIDE)
        };
        self.members[&id].disk.paths().iter().any(|path| kept(path))
    }
}

impl Running {
    fn reload(&mut self) -> Result<Zxid, StorageError> {
        let recovered = store::recover(&self.dirs, None, &options(true))?;
        self.replica = recovered.replica;
        Ok(self.replica.last_zxid())
    }
}
