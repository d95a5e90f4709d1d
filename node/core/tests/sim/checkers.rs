//! The invariants that must hold in every run, named as in the TLA+ specification of the protocol.

mod losses;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use node_core::peer::effect::RoleInfo;
use node_core::proto::client::{OpCode, Request, Restore};
use node_core::proto::code::ErrorCode;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::{Txn, TxnEntry, TxnHeader};
use node_core::quorum::config::QuorumConfig;
use node_core::quorum::configs::is_quorum;
use node_core::replica::Replica;
use node_core::zxid::{Epoch, ServerId, SessionId, Zxid};

use crate::damage;
use crate::disk::Tree;
use crate::model::{Answer, Model};

/// A fingerprint of tree and sessions.
type Print = (Option<i64>, i64);

fn print(replica: &Replica) -> Print {
    let sessions = replica.sessions().iter();
    let sum = sessions.fold(0i64, |sum, (id, timeout_ms)| {
        sum.wrapping_add(id.0.wrapping_mul(0x1_0000_01b3) ^ i64::from(*timeout_ms))
    });
    (replica.tree().digest(), sum)
}

/// A committed transaction, and the answer that its client must get.
pub(crate) struct Committed {
    pub(crate) header: TxnHeader,
    pub(crate) answer: Option<Answer>,
    /// The request behind it, if that is certain.
    pub(crate) request: Option<Request>,
    print: Print,
}

pub(crate) struct Checkers {
    /// Every committed zxid, in order.
    pub(crate) zxids: Vec<Zxid>,
    pub(crate) committed: Vec<Committed>,
    /// Every proposal that any server has logged.
    logged: BTreeMap<Zxid, Proposal>,
    leaders: BTreeMap<Epoch, ServerId>,
    /// The predecessor of each transaction, which must be the same in every log.
    before: BTreeMap<Zxid, Zxid>,
    /// The last transaction of each log.
    ends: BTreeMap<ServerId, Zxid>,
    /// The two configurations in which each uncommitted proposal needs a quorum.
    quorums: BTreeMap<Zxid, (QuorumConfig, QuorumConfig)>,
    /// The end of each server's history on disk.
    durable: BTreeMap<ServerId, Zxid>,
    /// The same at the time when a server lost some of it.
    lost: BTreeMap<ServerId, Zxid>,
    /// The version of the last committed configuration.
    configured: Zxid,
    /// The epochs that each server has promised to one leader.
    promised: BTreeSet<(ServerId, Epoch)>,
    /// The epochs that each server has agreed to, with a vote or without.
    agreed: BTreeSet<(ServerId, Epoch)>,
    /// Proposals to end sessions whose clients were still being answered. None of them may be
    /// committed.
    pub(crate) unfair: BTreeSet<Zxid>,
    /// The servers whose trees were damaged on purpose.
    pub(crate) rotten: BTreeSet<ServerId>,
    /// The planted nodes that were damaged somewhere.
    pub(crate) damaged: BTreeSet<String>,
    /// The last committed transaction with a digest.
    pub(crate) last_digest: Zxid,
    /// The servers that have started over, in order.
    pub(crate) repaired: Vec<ServerId>,
    /// The servers that have found another digest than their leader.
    pub(crate) mismatched: BTreeSet<ServerId>,
    /// A replica that only applies what is committed.
    replica: Replica,
    pub(crate) model: Model,
    /// The clients' requests.
    pub(crate) requests: BTreeMap<(SessionId, i32), Vec<Request>>,
    /// Sessions whose clients number their requests from 1 again on every connection.
    pub(crate) recounting: BTreeSet<SessionId>,
    /// The last executed request of each session.
    last_cxid: BTreeMap<SessionId, i32>,
    /// True if sessions may begin without a transaction.
    pub(crate) has_local_sessions: bool,
    /// Every session that has ever been global.
    begun: BTreeSet<SessionId>,
    /// The sessions that a restore has begun to end.
    evicted: BTreeSet<SessionId>,
    /// The sessions with which a copy has begun to lead an epoch.
    found_by_copies: BTreeSet<(Epoch, SessionId)>,
    /// The zxid at which standbys have taken over.
    promoted_at: Option<Zxid>,
    /// Committed transactions that the voters have lost without anybody's consent.
    vanished: BTreeSet<Zxid>,
}

impl Checkers {
    pub(crate) fn new() -> Self {
        Self {
            zxids: Vec::new(),
            committed: Vec::new(),
            logged: BTreeMap::new(),
            leaders: BTreeMap::new(),
            before: BTreeMap::new(),
            ends: BTreeMap::new(),
            quorums: BTreeMap::new(),
            durable: BTreeMap::new(),
            lost: BTreeMap::new(),
            configured: Zxid::ZERO,
            promised: BTreeSet::new(),
            agreed: BTreeSet::new(),
            unfair: BTreeSet::new(),
            rotten: BTreeSet::new(),
            damaged: BTreeSet::new(),
            last_digest: Zxid::ZERO,
            repaired: Vec::new(),
            mismatched: BTreeSet::new(),
            replica: Tree::new().replica,
            model: Model::default(),
            requests: BTreeMap::new(),
            recounting: BTreeSet::new(),
            last_cxid: BTreeMap::new(),
            has_local_sessions: false,
            begun: BTreeSet::new(),
            evicted: BTreeSet::new(),
            found_by_copies: BTreeSet::new(),
            promoted_at: None,
            vanished: BTreeSet::new(),
        }
    }

    pub(crate) fn is_local(&self, session: SessionId) -> bool {
        self.has_local_sessions && !self.begun.contains(&session)
    }

    /// True if nobody may be told that this session has expired.
    pub(crate) fn must_live(&self, session: SessionId) -> bool {
        self.model.sessions.contains(&session) && !self.evicted.contains(&session)
    }

    /// The committed transactions.
    pub(crate) fn transactions(&self) -> impl Iterator<Item = Txn> {
        let records = self.zxids.iter().map(|zxid| self.logged[zxid].data.clone());
        records.map(|data| TxnEntry::decode(data).expect("a transaction").txn)
    }

    /// The number of epochs with an established leader.
    pub(crate) fn epochs(&self) -> usize {
        self.leaders.len()
    }

    /// Records that a server's log now ends at `zxid`.
    pub(crate) fn log_ends(&mut self, id: ServerId, zxid: Zxid) {
        self.ends.insert(id, zxid);
    }

    /// Checks that a zxid names the same transaction in every log, with the same predecessor.
    pub(crate) fn logged(&mut self, id: ServerId, proposal: &Proposal) {
        let zxid = proposal.zxid;
        let last = self.ends.insert(id, zxid).unwrap_or_default();
        // The start of an epoch may stand for any predecessor.
        if last.counter() != 0 {
            let before = *self.before.entry(zxid).or_insert(last);
            assert_eq!(before, last, "{id} logs {zxid} behind another one");
        }
        self.logged.entry(zxid).or_insert_with(|| proposal.clone());
        assert!(
            self.is_logged(zxid, &proposal.data),
            "{id} logs another {zxid}"
        );
    }

    /// True if this is the transaction with this zxid, except for damage that was done on purpose.
    fn is_logged(&self, zxid: Zxid, data: &Bytes) -> bool {
        let first = &self.logged[&zxid].data;
        first == data || *first == damage::undamaged(data)
    }

    /// True if a planted node is wrong in this tree.
    pub(crate) fn is_damaged(&self, replica: &Replica) -> bool {
        let mut paths = self.damaged.iter();
        paths.any(|path| damage::is_wrong(replica, path))
    }

    /// Leadership: an epoch has one established leader. Completeness: that leader has everything
    /// committed in earlier epochs. (A slow one may be established after the leader of a later
    /// epoch. It cannot commit anything.)
    pub(crate) fn leader_established(&mut self, id: ServerId, epoch: Epoch, history: &[Zxid]) {
        let leader = *self.leaders.entry(epoch).or_insert(id);
        assert_eq!(leader, id, "two leaders of epoch {epoch}");
        let earlier = self.zxids.partition_point(|zxid| zxid.epoch() < epoch);
        assert!(
            history.len() >= earlier,
            "leader {id} of epoch {epoch} lacks {:?}",
            &self.zxids[history.len()..]
        );
        self.prefix(id, history);
        for zxid in history.iter().skip(self.zxids.len()) {
            let proposal = self.logged.get(zxid).expect("it was logged").clone();
            self.commit(id, &proposal);
        }
    }

    /// Prefix consistency.
    fn prefix(&self, id: ServerId, history: &[Zxid]) {
        let both = history.len().min(self.zxids.len());
        if history[..both] != self.zxids[..both] {
            let at = (0..both).find(|at| history[*at] != self.zxids[*at]);
            let at = at.expect("they differ");
            panic!(
                "{id} has {} at place {at} where {} was committed",
                history[at], self.zxids[at]
            );
        }
    }

    /// Checks that a server's history is a prefix of what was committed, and that its tree is the
    /// result of it.
    pub(crate) fn serves(&self, id: ServerId, tree: &Tree) {
        self.prefix(id, &tree.history);
        assert!(
            tree.history.len() <= self.zxids.len(),
            "{id} serves what is not committed"
        );
        self.tree_is_right(id, tree);
    }

    /// Agreement and total order: all servers apply the same transactions in the same order.
    /// A site must show its own list of servers in place of home's.
    pub(crate) fn applies(&mut self, id: ServerId, tree: &Tree, entry: &TxnEntry, is_site: bool) {
        let (index, zxid) = (tree.history.len(), entry.header.zxid);
        match self.zxids.get(index) {
            Some(committed) => assert_eq!(
                *committed, zxid,
                "{id} applied {zxid} at place {index} where {committed} was committed"
            ),
            None => panic!("{id} applied {zxid} before it was committed"),
        }
        if is_site && let Txn::Reconfig { data, .. } = &entry.txn {
            let text = String::from_utf8_lossy(data.as_ref().unwrap());
            return assert!(!text.contains("participant"), "site {id} shows {text}");
        }
        assert!(
            self.is_logged(zxid, &entry.encode()),
            "{id} applied another {zxid}"
        );
    }

    /// Records a proposal, which needs a quorum of both configurations.
    pub(crate) fn proposed(&mut self, zxid: Zxid, config: &QuorumConfig, next: &QuorumConfig) {
        self.quorums.insert(zxid, (config.clone(), next.clone()));
    }

    /// Records that a server's history is on disk up to `zxid`.
    pub(crate) fn is_durable(&mut self, id: ServerId, zxid: Zxid) {
        self.durable.insert(id, zxid);
    }

    /// Records that a server has lost its disk, or has none. It may then repeat a promise.
    pub(crate) fn has_forgotten(&mut self, id: ServerId) {
        self.promised.retain(|(promised, _)| *promised != id);
    }

    /// Records that a server starts with some of its data missing.
    pub(crate) fn has_lost(&mut self, id: ServerId) {
        let had = self.durable.get(&id).copied().unwrap_or_default();
        let lost = self.lost.entry(id).or_default();
        *lost = had.max(*lost);
    }

    /// Records that a leader has accepted a server. Its earlier acks count for nothing that is
    /// committed from now on.
    pub(crate) fn is_taken_in(&mut self, id: ServerId) {
        if let Some(had) = self.lost.get_mut(&id) {
            let committed = self.zxids.partition_point(|zxid| *zxid <= *had);
            *had = self.zxids[..committed].last().copied().unwrap_or_default();
        }
    }

    /// Records that a configuration is committed. A quorum without the servers that do not vote in
    /// it has everything up to there. So it does not matter any more what those have lost.
    pub(crate) fn is_configured(&mut self, config: &QuorumConfig) {
        if config.version > self.configured {
            self.configured = config.version;
            self.lost.retain(|id, _| config.is_voter(*id));
        }
    }

    /// Checks that a server that votes again has everything committed that it had ever
    /// acknowledged.
    pub(crate) fn counts_again(&mut self, id: ServerId) {
        let had = self.lost.remove(&id).unwrap_or_default();
        let has = self.durable.get(&id).copied().unwrap_or_default();
        let committed = self.zxids.partition_point(|zxid| *zxid <= had);
        let last = self.zxids[..committed].last().copied();
        assert!(
            last.is_none_or(|last| last <= has),
            "{id} votes again with a history up to {has}, and had acknowledged {last:?}"
        );
    }

    /// Checks that a server promises an epoch only once.
    pub(crate) fn promises(&mut self, id: ServerId, epoch: Epoch) {
        assert!(
            self.promised.insert((id, epoch)),
            "{id} promises epoch {epoch} once more"
        );
    }

    /// Records that a server agrees to an epoch.
    pub(crate) fn agrees(&mut self, id: ServerId, epoch: Epoch) {
        self.agreed.insert((id, epoch));
    }

    /// Checks that a quorum of each configuration has agreed to an epoch before a leader starts it.
    /// So no other can lead an older one.
    pub(crate) fn opens_epoch(&self, id: ServerId, configs: [&QuorumConfig; 2], epoch: Epoch) {
        let agreed = |other| other == id || self.agreed.contains(&(other, epoch));
        assert!(
            is_quorum(configs, agreed),
            "{id} begins epoch {epoch} without a quorum that has agreed to it"
        );
    }

    /// Checks that a server saves an epoch only after the epoch's history, which ends at `end`.
    pub(crate) fn saves_epoch(&self, id: ServerId, epoch: Epoch, end: Zxid) {
        let last = self.ends.get(&id).copied().unwrap_or_default().min(end);
        let durable = self.durable.get(&id).copied().unwrap_or_default();
        assert!(
            durable >= last,
            "{id} begins epoch {epoch} with a history up to {last} of which {durable} is on disk"
        );
    }

    /// True if the history up to `zxid` is on the disks of a quorum. Servers in `exempt` count too.
    fn has_quorum(&self, config: &QuorumConfig, zxid: Zxid, exempt: &BTreeSet<ServerId>) -> bool {
        let durable = |id: &ServerId| self.durable.get(id).is_some_and(|at| *at >= zxid);
        is_quorum([config], |id| exempt.contains(&id) || durable(&id))
    }

    /// Checks that a leader commits only in its own epoch, and only what is on the disks of a
    /// quorum. `exempt` are servers that have lost their disks or follow a later leader.
    pub(crate) fn leader_commits(&mut self, id: ServerId, zxid: Zxid, exempt: &BTreeSet<ServerId>) {
        if self.zxids.last().is_some_and(|last| *last >= zxid) {
            return;
        }
        let proposal = self.logged.get(&zxid).expect("it was logged").clone();
        let quorums = self.quorums.remove(&zxid);
        self.quorums = self.quorums.split_off(&zxid);
        if let Some((config, next)) = quorums {
            for config in [&config, &next] {
                assert!(
                    self.has_quorum(config, zxid, exempt),
                    "{id} committed {zxid} without a quorum that has it on disk: {:?}",
                    self.durable
                );
            }
            if next.version == zxid {
                // Proposals after a reconfiguration now need a quorum of the new configuration.
                for (before, _) in self.quorums.values_mut() {
                    *before = next.clone();
                }
            }
        }
        self.commit(id, &proposal);
    }

    /// Checks that a leader's history is on the disks of a quorum when it is established.
    pub(crate) fn begins_with_quorum(
        &self,
        id: ServerId,
        configs: [&QuorumConfig; 2],
        last: Zxid,
        exempt: &BTreeSet<ServerId>,
    ) {
        for config in configs {
            assert!(
                self.has_quorum(config, last, exempt),
                "{id} leads without a quorum that has its history up to {last} on disk: {:?}",
                self.durable
            );
        }
    }

    /// Checks that a server never leaves its role because of an impossible message. All servers
    /// here are ours.
    pub(crate) fn role_changed(&self, id: ServerId, role: &RoleInfo) {
        let impossible = [
            " sent ",
            "before it was proposed",
            "wants to truncate",
            "NEWLEADER",
        ];
        assert!(
            !impossible.iter().any(|words| role.why.contains(words)),
            "{id}: an impossible message: {}",
            role.why
        );
    }

    /// Checks that trees and sessions are equal at equal zxids.
    pub(crate) fn tree_is_right(&self, id: ServerId, tree: &Tree) {
        let Some(place) = tree.history.len().checked_sub(1) else {
            return;
        };
        let last = tree.replica.last_zxid();
        assert_eq!(last, self.zxids[place], "{id}'s last zxid");
        let (expected, found) = (self.committed[place].print, print(&tree.replica));
        assert_eq!(expected.1, found.1, "{id}'s sessions at {last}");
        if !self.rotten.contains(&id) && !self.is_damaged(&tree.replica) {
            assert_eq!(expected.0, found.0, "{id}'s tree at {last}");
        }
        self.owners_live(id, &tree.replica);
    }

    /// Checks that digests differ only if a tree does.
    pub(crate) fn compared_digests(&mut self, id: ServerId, mismatch: Option<Zxid>) {
        if let Some(zxid) = mismatch {
            assert!(
                self.rotten.len() + self.damaged.len() + self.repaired.len() > 0,
                "{id} finds a wrong digest in {zxid}"
            );
            self.mismatched.insert(id);
        }
    }

    /// Checks that the owner of every ephemeral node is a live session.
    fn owners_live(&self, id: ServerId, replica: &Replica) {
        for owner in replica.tree().ephemeral_owners() {
            assert!(
                replica.sessions().contains_key(&owner),
                "{id}: a node of {owner:?}, which has ended"
            );
        }
    }

    fn commit(&mut self, id: ServerId, proposal: &Proposal) {
        if let Some(last) = self.zxids.last() {
            assert!(
                proposal.zxid.follows(*last),
                "{id}: {proposal:?} after {last}"
            );
        }
        let entry = TxnEntry::decode(proposal.data.clone()).expect("a transaction");
        assert_eq!(entry.header.zxid, proposal.zxid);
        assert!(
            !self.unfair.contains(&proposal.zxid),
            "{entry:?} ends a session though its client was answered all the time"
        );
        let request = self.request_of(&entry);
        let answer = self.expected(&entry, request.as_ref());
        let applied = self.replica.apply(&entry.header, &entry.txn);
        // ClickHouse's single writes are logged as multis, and steps of a restore as anything.
        // Their clients check the answers.
        let op = request.as_ref().map(Request::op);
        let is_wrapped = op.is_some_and(|op| op.is_extension() || op == OpCode::Restore);
        if let Some(answer) = answer.as_ref().filter(|_| !is_wrapped) {
            assert_eq!(
                *answer,
                applied.result,
                "{:?} became {entry:?}",
                self.requests
                    .get(&(entry.header.session, entry.header.cxid))
            );
        }
        self.zxids.push(proposal.zxid);
        if entry.digest.is_some() {
            self.last_digest = proposal.zxid;
        }
        self.committed.push(Committed {
            header: entry.header,
            answer,
            request,
            print: print(&self.replica),
        });
    }

    /// The answer that the client must get; `None` if there is no client or the request is not
    /// modelled.
    fn expected(&mut self, entry: &TxnEntry, request: Option<&Request>) -> Option<Answer> {
        let TxnHeader {
            session, cxid, op, ..
        } = entry.header;
        if session == SessionId(0) || op == OpCode::Reconfig as i32 {
            return None;
        }
        match entry.txn {
            Txn::CreateSession { timeout_ms } => {
                // Every later one records that the session has moved.
                let is_new = self.model.sessions.insert(session);
                assert_eq!(is_new, cxid == 0, "{entry:?}");
                self.keeps_evictions(&entry.header, timeout_ms);
                assert_eq!(
                    is_new,
                    self.begun.insert(session),
                    "{entry:?} after its end"
                );
                return None;
            }
            Txn::Error { code } if code == ErrorCode::SESSION_MOVED.0 => return None,
            Txn::Error { code } if code == ErrorCode::SESSION_EXPIRED.0 => {
                assert!(!self.must_live(session), "{entry:?}");
                assert!(request.is_none() || !self.is_local(session), "{entry:?}");
                return None;
            }
            _ => {}
        }
        assert!(
            self.model.sessions.contains(&session) || self.is_local(session),
            "{entry:?} for a session that is no more"
        );
        if op == OpCode::CloseSession as i32 {
            self.model.sessions.remove(&session);
        }
        if cxid != 0 && !self.recounting.contains(&session) {
            let last = self.last_cxid.insert(session, cxid).unwrap_or(0);
            assert!(last < cxid, "{entry:?} after the session's request {last}");
        }
        let request = request.filter(|r| !matches!(r, Request::Reconfig { .. }))?;
        match request {
            // Only the leader knows if another restore still runs.
            Request::Restore {
                step: Restore::Begin,
                ..
            } => {
                if !matches!(entry.txn, Txn::Error { .. }) {
                    self.model.restorer = (session, entry.header.zxid.epoch());
                }
                None
            }
            Request::Restore {
                step: Restore::EndSessions,
                ..
            } if self.model.is_restorer(&entry.header) => {
                self.evicted
                    .extend(self.model.sessions.iter().filter(|it| **it != session));
                None
            }
            _ => Some(self.model.execute(&entry.header, request)),
        }
    }

    /// The request behind a transaction. A client that reuses request numbers may have sent several
    /// with the same number. Those that succeed differ in what they write.
    fn request_of(&self, entry: &TxnEntry) -> Option<Request> {
        let TxnHeader { session, cxid, .. } = entry.header;
        if cxid == 0 {
            return Some(Request::CloseSession);
        }
        let requests = self.requests.get(&(session, cxid))?;
        if let [only] = &requests[..] {
            return Some(only.clone());
        }
        requests.iter().find(|r| came_from(&entry.txn, r)).cloned()
    }

    /// The committed transaction with this zxid.
    pub(crate) fn at(&self, zxid: Zxid) -> Option<&Committed> {
        let place = self.zxids.binary_search(&zxid).ok()?;
        self.committed.get(place)
    }

    /// Compares the tree with the model, node by node.
    pub(crate) fn tree_is_the_model(&self, id: ServerId, replica: &Replica) {
        for (path, node) in self.model.all() {
            let found = replica.tree().get(path);
            let found = found.unwrap_or_else(|| panic!("{id} lacks {path}"));
            assert_eq!(found.stat(), node.stat(), "{id}: {path}");
            assert_eq!(found.data(), node.data.as_deref(), "{id}: {path}");
        }
        let root = replica.tree().get("/").expect("a root");
        let own = 1 + replica
            .tree()
            .get("/zookeeper")
            .map_or(0, |n| n.descendant_count());
        assert_eq!(
            root.descendant_count(),
            self.model.all().count() + own,
            "{id}"
        );
        self.owners_live(id, replica);
    }
}

fn came_from(txn: &Txn, request: &Request) -> bool {
    match (txn, request) {
        (Txn::Create(made), Request::Create(asked)) => made.data == asked.data,
        (Txn::SetData { data, .. }, Request::SetData { data: asked, .. }) => data == asked,
        (Txn::Delete { path }, Request::Delete { path: asked, .. }) => path == asked,
        (Txn::Multi(txns), Request::Multi(ops)) => {
            let mut both = txns.iter().zip(ops);
            txns.len() == ops.len() && both.all(|(txn, op)| came_from(txn, op))
        }
        (Txn::Check { path, .. }, Request::Check { path: asked, .. }) => path == asked,
        (Txn::CloseSession { .. }, Request::CloseSession) => true,
        _ => false,
    }
}
