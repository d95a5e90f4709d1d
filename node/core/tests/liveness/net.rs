//! Servers without disks and clients, on a network whose connections break like real ones: late,
//! and for both sides if one direction fails. Nothing is random unless a test asks for it.

mod faults;
mod snapshots;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use node_core::peer::effect::{
    Answer, Effect, Effects, Input, LinkId, LogCommand, Notice, Output, Reason,
};
use node_core::peer::{Peer, PeerConfig, Recovered, Timing};
use node_core::proto::election::PeerState;
use node_core::proto::quorum::{PROTOCOL_VERSION, Packet, Proposal};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{Epoch, ServerId, SessionId, Time, Zxid};

/// An election connection that does not work in both directions breaks within this time: after a
/// second of unanswered probes or unacknowledged data, which may start up to a second after the
/// fault.
pub(crate) const NOTICED_MS: u64 = 2_000;
/// The same if data is in flight.
const UNACKNOWLEDGED_MS: u64 = 1_000;
/// The same for a learner's connection to its leader, and for the leader's to a learner:
/// `syncLimit`.
fn unacknowledged_ms(link: LinkId) -> u64 {
    if link.is_dialled() { 2_000 } else { 10_000 }
}
/// How long it takes until connecting to a leader fails if there is no answer.
const DIAL_MS: u64 = 500;

type End = (ServerId, LinkId);

pub(crate) struct Server {
    pub(crate) peer: Option<Peer>,
    timing: Timing,
    /// Set while it is suspended: the inputs that have arrived meanwhile.
    asleep: Option<Vec<Input>>,
    /// True if its timers do not fire.
    only_reads: bool,
    /// How long it takes to save an epoch. Meanwhile the server does nothing else.
    pub(crate) save_ms: u64,
    /// Steps that wait until the epoch is saved.
    held: VecDeque<Output>,
    tick_at: u64,
    accepted: u64,
    /// The current epoch on its disk.
    pub(crate) saved_epoch: Option<Epoch>,
    /// Set while the disk accepts no writes: the last queued zxid.
    waiting: Option<Zxid>,
    /// The reasons for which it looked for a leader.
    pub(crate) looked: Vec<String>,
    /// The reasons for which it stopped serving, as its metrics have them.
    pub(crate) lost: Vec<Reason>,
    pub(crate) serving: bool,
    /// Questions of learners, each with the round of pings that a quorum must answer first.
    questions: Vec<(u64, LinkId, SessionId)>,
    /// The transactions applied to its tree.
    pub(crate) applied: Vec<Zxid>,
}

enum What {
    Input(Input),
    /// A message. Its connection breaks unless both directions work.
    Message(ServerId, Input),
    Packet(End, LinkId, Packet),
    Tick,
    Wake,
    Dialled(ServerId, LinkId),
}

pub(crate) struct Net {
    pub(crate) now: u64,
    pub(crate) servers: BTreeMap<ServerId, Server>,
    /// Directions in which no message arrives.
    blocked: BTreeSet<(ServerId, ServerId)>,
    /// Pairs of servers where the first cannot connect to the quorum port of the second.
    pub(crate) refused: BTreeSet<(ServerId, ServerId)>,
    /// Leaders that do as Apache's: they put the last seen configuration into NEWLEADER, although
    /// it may not be committed, repeat transactions that are in their snapshot already, and keep no
    /// record of moves.
    pub(crate) of_apache: BTreeSet<ServerId>,
    /// Learners that do as Apache's: they get no pings before they serve, and wait `initLimit` for
    /// the history.
    pub(crate) learners_of_apache: BTreeSet<ServerId>,
    /// True if followers do not tell their leaders whose disks were replaced.
    pub(crate) hides_seats: bool,
    links: BTreeMap<End, End>,
    events: BTreeMap<(u64, u64), (ServerId, What)>,
    sequence: u64,
    /// The arrival time of the last message in each direction.
    arrivals: BTreeMap<(ServerId, ServerId), u64>,
    /// The longest delay of a message.
    pub(crate) delay_ms: u64,
    /// How long it takes to send a snapshot.
    pub(crate) snapshot_ms: u64,
    random: u64,
    config: QuorumConfig,
    reconfig_enabled: bool,
    /// False if observers forget everything when they restart ("syncEnabled").
    pub(crate) observers_keep_disks: bool,
    /// Every configuration that some server has committed.
    committed_configs: BTreeMap<Zxid, QuorumConfig>,
    /// Snapshots in flight to this end.
    snapshots: BTreeMap<End, Vec<Zxid>>,
    established: BTreeMap<Epoch, ServerId>,
}

impl Net {
    /// Running servers, led by the one with the greatest id.
    pub(crate) fn started(voters: i64) -> Self {
        Self::with(voters, |_| Timing::default())
    }

    pub(crate) fn with(voters: i64, timing: impl Fn(ServerId) -> Timing) -> Self {
        let text: String = (1..=voters)
            .map(|id| format!("server.{id}=s{id}:1:2:participant\n"))
            .collect();
        let mut net = Self::down(voters, &text, timing);
        net.ids().into_iter().for_each(|id| net.start(id));
        assert!(net.run_until(3_000, |net| net.serving() == voters as usize));
        assert_eq!(net.leader(), Some(ServerId(voters)));
        // Long enough for all servers to learn the leader's ping interval.
        net.run_for(20_000);
        net.servers.values_mut().for_each(|s| s.looked.clear());
        net
    }

    /// Servers that can be reconfigured and are not started yet.
    pub(crate) fn reconfigurable(servers: i64, config: &str) -> Self {
        let mut net = Self::down(servers, config, |_| Timing::default());
        net.reconfig_enabled = true;
        net
    }

    /// Servers that are not started yet.
    pub(crate) fn stopped(voters: i64, timing: impl Fn(ServerId) -> Timing) -> Self {
        let line = |id| format!("server.{id}=s{id}:1:2:participant\n");
        let text: String = (1..=voters).map(line).collect();
        Self::down(voters, &text, timing)
    }

    fn down(servers: i64, config: &str, timing: impl Fn(ServerId) -> Timing) -> Self {
        let server = |id| Server {
            peer: None,
            timing: timing(id),
            asleep: None,
            only_reads: false,
            save_ms: 0,
            held: VecDeque::new(),
            tick_at: u64::MAX,
            accepted: 0,
            saved_epoch: None,
            waiting: None,
            looked: Vec::new(),
            lost: Vec::new(),
            serving: false,
            questions: Vec::new(),
            applied: Vec::new(),
        };
        let ids = (1..=servers).map(ServerId);
        Self {
            now: 0,
            servers: ids.map(|id| (id, server(id))).collect(),
            blocked: BTreeSet::new(),
            refused: BTreeSet::new(),
            of_apache: BTreeSet::new(),
            learners_of_apache: BTreeSet::new(),
            hides_seats: false,
            links: BTreeMap::new(),
            events: BTreeMap::new(),
            sequence: 0,
            arrivals: BTreeMap::new(),
            delay_ms: 1,
            snapshot_ms: 0,
            random: 1,
            config: QuorumConfig::parse(config).unwrap(),
            reconfig_enabled: false,
            observers_keep_disks: true,
            committed_configs: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            established: BTreeMap::new(),
        }
    }

    pub(crate) fn ids(&self) -> Vec<ServerId> {
        self.servers.keys().copied().collect()
    }

    pub(crate) fn seed(&mut self, seed: u64) {
        self.random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    }

    /// A random number less than `n`.
    pub(crate) fn random(&mut self, n: u64) -> u64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        (self.random >> 20) % n
    }

    pub(crate) fn start(&mut self, id: ServerId) {
        self.start_with(id, Recovered::default());
    }

    pub(crate) fn start_with(&mut self, id: ServerId, recovered: Recovered) {
        let config = PeerConfig {
            my_id: id,
            config: self.config.clone(),
            timing: self.servers[&id].timing.clone(),
            last_counter: Zxid::LAST_COUNTER,
            reconfig_enabled: self.reconfig_enabled,
            observer: false,
            observer_keeps_disk: self.observers_keep_disks,
        };
        let server = self.servers.get_mut(&id).unwrap();
        server.applied = recovered.recent.iter().map(|p| p.zxid).collect();
        server.peer = Some(Peer::new(config, recovered, Time(self.now)));
        self.step(id, Input::Tick);
        for other in self.ids() {
            if other != id && self.is_up(other) && self.both_ways(id, other) {
                self.tell_link(id, other, true, 1);
            }
        }
    }

    fn is_up(&self, id: ServerId) -> bool {
        self.servers[&id].peer.is_some()
    }

    fn both_ways(&self, a: ServerId, b: ServerId) -> bool {
        !self.blocked.contains(&(a, b)) && !self.blocked.contains(&(b, a))
    }

    /// Kills a server. Its connections are reset at once.
    pub(crate) fn kill(&mut self, id: ServerId) {
        let server = self.servers.get_mut(&id).unwrap();
        (server.peer, server.serving, server.asleep) = (None, false, None);
        server.only_reads = false;
        server.held.clear();
        let ends: Vec<End> = self.links.keys().filter(|e| e.0 == id).copied().collect();
        for end in ends {
            let other = self.links.remove(&end).unwrap();
            self.links.remove(&other);
            if self.both_ways(id, other.0) {
                self.at(1, other.0, What::Input(Input::LinkDown(other.1)));
            }
        }
        for other in self.ids() {
            if self.both_ways(id, other) {
                self.at(
                    1,
                    other,
                    What::Input(Input::ElectionLink {
                        peer: id,
                        up: false,
                    }),
                );
            }
        }
    }

    fn at(&mut self, after_ms: u64, to: ServerId, what: What) {
        self.sequence += 1;
        self.events
            .insert((self.now + after_ms, self.sequence), (to, what));
    }

    /// Sends a message. Messages between two servers do not overtake each other.
    fn send(&mut self, from: ServerId, to: ServerId, what: What) {
        let delay = 1 + if self.delay_ms > 1 {
            self.random(self.delay_ms)
        } else {
            0
        };
        let at = self.arrivals.get(&(from, to)).copied().unwrap_or(0);
        let at = at.max(self.now + delay);
        self.arrivals.insert((from, to), at);
        self.at(at - self.now, to, what);
    }

    pub(crate) fn run_for(&mut self, ms: u64) {
        self.run_until(self.now + ms, |_| false);
    }

    pub(crate) fn run_until(&mut self, until: u64, done: impl Fn(&Self) -> bool) -> bool {
        while !done(self) {
            match self.events.first_key_value() {
                Some(((at, _), _)) if *at <= until => {}
                _ => {
                    self.now = until;
                    return done(self);
                }
            }
            let ((at, _), (to, what)) = self.events.pop_first().unwrap();
            self.now = at;
            self.happen(to, what);
        }
        true
    }

    fn happen(&mut self, to: ServerId, what: What) {
        match what {
            What::Input(input) => self.arrive(to, input),
            What::Message(from, input) => {
                if !self.blocked.contains(&(from, to)) {
                    self.arrive(to, input);
                }
            }
            What::Packet(end, link, packet) => {
                if self.links.get(&end) == Some(&(to, link)) && !self.blocked.contains(&(end.0, to))
                {
                    self.arrive(to, Input::Packet { link, packet });
                }
            }
            What::Tick => {
                let server = &self.servers[&to];
                let fires = server.asleep.is_none() && !server.only_reads;
                if server.tick_at == self.now && fires {
                    self.step(to, Input::Tick);
                }
            }
            What::Wake => self.resume(to),
            What::Dialled(leader, link) => self.dialled(to, leader, link),
        }
    }

    /// Makes a disk accept no more writes. The server notices after `after_ms`.
    pub(crate) fn block_disk(&mut self, id: ServerId, after_ms: u64) {
        self.servers.get_mut(&id).unwrap().waiting = Some(Zxid::ZERO);
        self.at(after_ms, id, What::Input(Input::DiskBlocked(true)));
    }

    /// Makes the disk work again. It writes what is queued.
    pub(crate) fn free_disk(&mut self, id: ServerId) {
        let last = self.servers.get_mut(&id).unwrap().waiting.take().unwrap();
        self.step(id, Input::DiskBlocked(false));
        self.step(id, Input::Flushed(last));
    }

    fn arrive(&mut self, to: ServerId, input: Input) {
        match &mut self.servers.get_mut(&to).unwrap().asleep {
            Some(inbox) => inbox.push(input),
            None => self.step(to, input),
        }
    }

    fn dialled(&mut self, from: ServerId, leader: ServerId, link: LinkId) {
        if !self.is_up(leader) {
            return self.arrive(from, Input::LinkDown(link));
        }
        if !self.both_ways(from, leader) || self.refused.contains(&(from, leader)) {
            return self.at(DIAL_MS, from, What::Input(Input::LinkDown(link)));
        }
        let server = self.servers.get_mut(&leader).unwrap();
        server.accepted += 1;
        let there = LinkId::accepted(server.accepted);
        self.links.insert((from, link), (leader, there));
        self.links.insert((leader, there), (from, link));
        self.arrive(leader, Input::LinkUp(there));
        self.arrive(from, Input::LinkUp(link));
    }

    pub(crate) fn step(&mut self, id: ServerId, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let Some(input) = self.check_request(id, input) else {
                continue;
            };
            let mut effects = Effects::default();
            let Some(peer) = &mut self.servers.get_mut(&id).unwrap().peer else {
                return;
            };
            peer.step(Time(self.now), input, &mut effects);
            self.carry_out(id, effects.into_iter().collect(), &mut inputs);
            self.answer(id, &mut inputs);
            if let Some(inbox) = &mut self.servers.get_mut(&id).unwrap().asleep {
                inbox.extend(inputs);
                return;
            }
        }
        let server = self.servers.get_mut(&id).unwrap();
        let next = server
            .peer
            .as_ref()
            .map_or(u64::MAX, |p| p.next_deadline().0);
        let at = next.max(self.now + 1);
        if server.tick_at != at {
            server.tick_at = at;
            self.at(at.min(self.now + 100_000) - self.now, id, What::Tick);
        }
    }

    fn answer(&mut self, id: ServerId, inputs: &mut VecDeque<Input>) {
        let server = self.servers.get_mut(&id).unwrap();
        let Some(peer) = &server.peer else { return };
        let answered = |(round, ..): &mut (u64, _, _)| peer.is_answered(*round);
        for (_, link, session) in server.questions.extract_if(.., answered) {
            let valid = false;
            let answer = Answer::Revalidated { session, valid };
            inputs.push_back(Input::Answer { link, answer });
        }
    }

    /// Carries out what a server wants to do, up to an epoch that takes long to save.
    fn carry_out(
        &mut self,
        id: ServerId,
        mut outputs: VecDeque<Output>,
        inputs: &mut VecDeque<Input>,
    ) {
        use Effect::{SaveAcceptedEpoch, SaveCurrentEpoch};
        while let Some(output) = outputs.pop_front() {
            let server = self.servers.get_mut(&id).unwrap();
            let saves = matches!(
                output,
                Output::Effect(SaveAcceptedEpoch(_) | SaveCurrentEpoch(_))
            );
            if saves && server.save_ms > 0 {
                server.held = outputs;
                let ms = server.save_ms;
                return self.stop_for(id, ms);
            }
            self.execute(id, output, inputs);
        }
    }

    fn execute(&mut self, id: ServerId, output: Output, inputs: &mut VecDeque<Input>) {
        match output {
            Output::Effect(Effect::Notify { to, notification }) => {
                if !self.both_ways(id, to) && self.is_up(to) {
                    // Unacknowledged data soon breaks the connection.
                    let down = |peer| Input::ElectionLink { peer, up: false };
                    self.at(UNACKNOWLEDGED_MS, id, What::Input(down(to)));
                }
                let input = Input::Notification {
                    from: id,
                    notification,
                };
                self.send(id, to, What::Message(id, input));
            }
            Output::Effect(Effect::Dial { leader, link }) => {
                self.at(1, id, What::Dialled(leader, link))
            }
            Output::Effect(Effect::CloseLink(link)) => {
                if let Some(other) = self.links.remove(&(id, link)) {
                    self.links.remove(&other);
                    let input = Input::LinkDown(other.1);
                    self.send(id, other.0, What::Message(id, input));
                }
            }
            Output::Effect(Effect::Send { link, packet }) => self.send_packet(id, link, packet),
            Output::Notice(Notice::AskTouched { link, zxid }) => inputs.push_back(Input::Touched {
                link,
                zxid,
                sessions: Vec::new(),
            }),
            Output::Log(LogCommand::Append(proposal)) => {
                match &mut self.servers.get_mut(&id).unwrap().waiting {
                    Some(last) => *last = proposal.zxid,
                    None => inputs.push_back(Input::Flushed(proposal.zxid)),
                }
            }
            Output::Notice(Notice::LearnerRevalidate { link, session, .. }) => {
                let server = self.servers.get_mut(&id).unwrap();
                let round = server.peer.as_ref().unwrap().next_round();
                server.questions.push((round, link, session.session));
                inputs.push_back(Input::RequestRound);
            }
            Output::Notice(Notice::Serve(_)) => self.servers.get_mut(&id).unwrap().serving = true,
            Output::Notice(Notice::StopServing) => {
                self.servers.get_mut(&id).unwrap().serving = false
            }
            Output::Effect(Effect::RoleChanged(role)) => {
                let server = self.servers.get_mut(&id).unwrap();
                if role.leader.is_none() {
                    server.looked.push(role.why);
                } else if role.why == "a quorum has the history" {
                    let first = *self.established.entry(role.epoch).or_insert(id);
                    assert_eq!(first, id, "two leaders of epoch {}", role.epoch);
                }
            }
            Output::Effect(Effect::LeaderLost(why)) => {
                self.servers.get_mut(&id).unwrap().lost.push(why)
            }
            Output::Effect(Effect::NoteIdentity(it)) => inputs.push_back(Input::IdentityNoted(it)),
            Output::Effect(Effect::Halt(why)) => panic!("{id} halted: {why}"),
            other => self.change_tree(id, other, inputs),
        }
    }

    fn send_packet(&mut self, id: ServerId, link: LinkId, mut packet: Packet) {
        if let Packet::NewLeader { config, .. } = &mut packet
            && self.of_apache.contains(&id)
        {
            let peer = self.servers[&id].peer.as_ref().unwrap();
            *config = Some(peer.last_seen_config().to_string().into());
        }
        if let Packet::LeaderInfo { leader, .. } = &mut packet
            && self.of_apache.contains(&id)
        {
            leader.protocol = PROTOCOL_VERSION;
        }
        let Some(other) = self.links.get(&(id, link)).copied() else {
            return;
        };
        if let Packet::FollowerInfo { info, .. } = &mut packet {
            info.identity.take_if(|_| self.hides_seats);
            if self.learners_of_apache.contains(&id) {
                (info.protocol, info.identity) = (PROTOCOL_VERSION, None);
            }
        }
        if !self.both_ways(id, other.0) {
            let after_ms = unacknowledged_ms(link);
            self.at(after_ms, id, What::Input(Input::LinkDown(link)));
        }
        self.send(id, other.0, What::Packet((id, link), other.1, packet));
    }

    /// The leader with the latest epoch.
    pub(crate) fn leader(&self) -> Option<ServerId> {
        let leads = |s: &Server| {
            s.peer
                .as_ref()
                .filter(|p| p.next_zxid().is_some())
                .is_some()
        };
        let leaders = self.servers.iter().filter(|(_, s)| leads(s));
        leaders
            .max_by_key(|(_, s)| s.peer.as_ref().map(Peer::current_epoch))
            .map(|(id, _)| *id)
    }

    pub(crate) fn is_looking(&self, id: ServerId) -> bool {
        let peer = self.servers[&id].peer.as_ref();
        peer.is_some_and(|peer| peer.state() == PeerState::Looking)
    }

    pub(crate) fn serving(&self) -> usize {
        self.servers.values().filter(|s| s.serving).count()
    }

    /// Proposes a write on the leader, if there is one.
    pub(crate) fn propose(&mut self) {
        let Some(leader) = self.leader() else { return };
        let peer = self.servers[&leader].peer.as_ref();
        if let Some(zxid) = peer.and_then(Peer::next_zxid) {
            let data = Vec::new().into();
            self.step(leader, Input::Propose(Proposal { zxid, data }));
        }
    }

    /// The last zxid committed by any server.
    pub(crate) fn committed(&self) -> Zxid {
        let peers = self.servers.values().filter_map(|s| s.peer.as_ref());
        peers.map(Peer::last_committed).max().unwrap_or(Zxid::ZERO)
    }

    /// The time until a new write is committed by a leader other than `old`.
    pub(crate) fn time_to_write(&mut self, old: ServerId) -> u64 {
        let begin = self.now;
        while self.now < begin + 60_000 {
            self.run_for(5);
            if self.leader().is_some_and(|new| new != old) {
                let before = self.committed();
                self.propose();
                self.run_for(5);
                if self.committed() > before {
                    return self.now - begin;
                }
            }
        }
        self.now - begin
    }

    /// The elections since the servers were started, with their reasons.
    pub(crate) fn elections(&self) -> Vec<(ServerId, String)> {
        let each = |(id, s): (&ServerId, &Server)| {
            let id = *id;
            s.looked
                .iter()
                .map(move |why| (id, why.clone()))
                .collect::<Vec<_>>()
        };
        self.servers.iter().flat_map(each).collect()
    }
}
