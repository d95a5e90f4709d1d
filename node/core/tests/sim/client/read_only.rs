//! A client of a read-only server. It may see old data, so it takes nothing along from its other
//! connections or to them.

use node_core::proto::client::{ConnectResponse, Request};
use node_core::proto::code::ErrorCode;
use node_core::zxid::Zxid;

use super::read_is_right;
use crate::model::Answer;
use crate::world::World;

impl World {
    pub(super) fn connected_reader(&mut self, index: usize, response: &ConnectResponse) {
        let client = &mut self.clients[index];
        assert!(client.accepts_read_only, "it has asked for a quorum");
        if response.timeout_ms == 0 {
            return client.lose_session();
        }
        // `sites::OUTAGE` checks which of them a site takes.
        let has_sites = self.nodes.values().any(|it| it.is_site);
        assert!(
            has_sites || !self.checkers.model.sessions.contains(&response.session),
            "a read-only server answers a global session"
        );
        client.watches.clear();
        (client.session, client.timeout_ms) = (Some(response.session), response.timeout_ms);
        (client.is_open, client.is_read_only) = (true, true);
    }

    pub(super) fn reader_is_answered(
        &mut self,
        index: usize,
        xid: i32,
        zxid: Zxid,
        answer: &Answer,
    ) {
        let client = &mut self.clients[index];
        let sent = client.in_flight.pop_front().expect("a request waits");
        assert_eq!(sent.xid, xid, "a reader is answered out of order");
        assert!(zxid >= client.last_zxid, "a reader goes back to {zxid}");
        client.last_zxid = zxid;
        self.counts.read_only += 1;
        match &sent.request {
            Request::CloseSession => assert!(answer.is_ok(), "{answer:?}"),
            write if write.op().is_write() => assert_eq!(*answer, Err(ErrorCode::NOT_READ_ONLY)),
            // After a restart, the tree may hold proposals that are not committed.
            _ if self.checkers.at(zxid).is_none() => {}
            read => read_is_right(&self.checkers, client.session.unwrap(), read, answer, zxid),
        }
    }
}
