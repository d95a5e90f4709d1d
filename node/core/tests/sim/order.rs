//! Checks the order in which a leader answers forwarded requests.
//!
//! Apache's learners compare each answer only with their oldest forwarded write or sync. If a later
//! one is answered first, they wait for the older answer forever and stop serving. Our learners
//! announce that they accept late answers to syncs. They match writes for each session by itself,
//! which the checker of histories covers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use node_core::jute::Reader;
use node_core::proto::client::OpCode;
use node_core::proto::quorum::{PROTOCOL_VERSION, Packet, Proposal};
use node_core::proto::txn::TxnHeader;
use node_core::zxid::{ServerId, SessionId, Zxid};

use crate::world::End;

/// A write, by its client's session and number, or a sync.
type Asked = Option<(SessionId, i32)>;

/// The forwarded requests without an answer, on every connection.
#[derive(Default)]
pub(crate) struct Owed {
    /// Servers that look like Apache's to their leader.
    pub(crate) of_apache: BTreeSet<ServerId>,
    asked: BTreeMap<End, VecDeque<Asked>>,
    proposed: BTreeMap<Zxid, Asked>,
}

impl Owed {
    /// Makes such a server look like one of Apache's.
    pub(crate) fn disguise(&self, from: ServerId, packet: &mut Packet) {
        if let Packet::FollowerInfo { info, .. } | Packet::ObserverInfo { info, .. } = packet
            && self.of_apache.contains(&from)
        {
            info.protocol = PROTOCOL_VERSION;
        }
    }

    /// Checks a packet that is being sent. Ignores sessions whose clients reuse request numbers,
    /// since those are ambiguous.
    pub(crate) fn sent(
        &mut self,
        from: End,
        to: End,
        packet: &Packet,
        recounting: &BTreeSet<SessionId>,
    ) {
        let answered = match packet {
            Packet::Request(request) => {
                let is_sync = request.op == OpCode::Sync as i32;
                if self.of_apache.contains(&from.0) {
                    let asked = (!is_sync).then_some((request.session, request.xid));
                    self.asked.entry(from).or_default().push_back(asked);
                }
                return;
            }
            Packet::Proposal(proposal) => return self.note(proposal),
            Packet::Inform(proposal) | Packet::InformAndActivate { proposal, .. } => {
                self.note(proposal);
                self.proposed[&proposal.zxid]
            }
            Packet::Commit(zxid) | Packet::CommitAndActivate { zxid, .. } => self.proposed[zxid],
            Packet::Sync => None,
            _ => return,
        };
        let asked = self.asked.entry(to).or_default();
        if asked.front() == Some(&answered) {
            asked.pop_front();
        } else if answered.is_none_or(|(session, _)| !recounting.contains(&session)) {
            let (id, oldest) = (to.0, asked.front());
            assert!(
                !asked.contains(&answered),
                "{id} hears of {answered:?} before {oldest:?}"
            );
        }
    }

    fn note(&mut self, proposal: &Proposal) {
        let header: TxnHeader = Reader::new(proposal.data.clone()).read().unwrap();
        let asked = Some((header.session, header.cxid));
        self.proposed.insert(proposal.zxid, asked);
    }
}
