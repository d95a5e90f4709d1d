//! Requests of clients, to a single server with its checks, tree and watches.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut, Bytes, BytesMut};
use node_core::member::prep::{Prep, PrepSettings, ReconfigView, Stamp, WriteRequest};
use node_core::member::session::SessionTracker;
use node_core::proto::client::{ConnectRequest, OpCode, ReplyHeader, Request, write_reply};
use node_core::proto::data::Id;
use node_core::proto::txn::{TxnEntry, TxnHeader};
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::read::{Caller, read, read_plainly};
use node_core::replica::tree::{ImageReader, TreeOptions};
use node_core::replica::watch::{ConnectionId, WatchTable};
use node_core::zxid::{SessionId, Time, Zxid};

const SESSIONS: i64 = 3;
const OPTIONS: TreeOptions = TreeOptions {
    digest: true,
    extended_types: true,
    skip_acl: false,
    seed: node_core::hash::Seed(1, 2),
    memory: usize::MAX,
};

struct Server {
    prep: Prep,
    sessions: SessionTracker,
    replica: Replica,
    watches: WatchTable,
    config: QuorumConfig,
}

/// Runs requests one after the other. Each begins with three bytes: its length, the client, and the
/// number of the operation.
pub fn requests(data: &[u8]) {
    // The same bytes as a handshake.
    let _ = ConnectRequest::decode(Bytes::copy_from_slice(data));
    let mut server = Server::new();
    let mut rest = data;
    while let [len, who, op, more @ ..] = rest {
        let (body, next) = more.split_at((*len as usize).min(more.len()));
        rest = next;
        if let Some(op) = OpCode::from_number(i32::from(*op as i8)) {
            server.asked(i64::from(*who) % SESSIONS, op, body);
        }
    }
    server.is_the_same_from_a_snapshot();
}

impl Server {
    fn new() -> Self {
        let settings = PrepSettings {
            skip_acl: OPTIONS.skip_acl,
            extended_types: OPTIONS.extended_types,
            enforce_quota: true,
            ephemeral_bytes: 900,
            multi_operations: 50,
        };
        let sessions = (0..SESSIONS).map(|id| (SessionId(id), 1000));
        Self {
            prep: Prep::new(settings, OPTIONS.seed),
            sessions: SessionTracker::new(Time(0), 100, sessions),
            replica: Replica::new(OPTIONS),
            watches: WatchTable::with_seed(OPTIONS.seed),
            config: QuorumConfig::new(BTreeMap::new(), Zxid::ZERO),
        }
    }

    fn asked(&mut self, who: i64, op: OpCode, body: &[u8]) {
        let text = |text: &str| text.to_owned();
        let (scheme, id) = match who {
            0 => (text("super"), text("")),
            _ => (text("digest"), format!("{who}:x")),
        };
        let ids = [Id { scheme, id }];
        if op.is_write() {
            self.write(SessionId(who), op, body, &ids);
        } else {
            self.read(SessionId(who), op, body, &ids);
        }
    }

    fn read(&mut self, session: SessionId, op: OpCode, body: &[u8], ids: &[Id]) {
        let mut frame = BytesMut::new();
        frame.put_i32(1);
        frame.put_i32(op as i32);
        frame.put_slice(body);
        let mut plain = BytesMut::new();
        let is_plain = read_plainly(&self.replica, ids, &frame, &mut plain);
        let Ok(request) = Request::decode(op, Bytes::copy_from_slice(body)) else {
            assert!(!is_plain, "it was answered, and cannot be read");
            return;
        };
        let caller = Caller {
            connection: ConnectionId(session.0 as u64),
            session,
            ids,
            answer_bytes: 100_000,
        };
        let mut missed = Vec::new();
        let answer = read(
            &self.replica,
            &mut self.watches,
            &caller,
            &request,
            &mut missed,
        );
        let header = ReplyHeader {
            xid: 1,
            zxid: self.replica.last_zxid(),
            err: answer.as_ref().err().map_or(0, |code| code.0),
        };
        let mut reply = BytesMut::new();
        write_reply(header, answer.as_ref().ok(), &mut reply);
        assert!(!is_plain || plain == reply, "two answers to {request:?}");
    }

    fn write(&mut self, session: SessionId, op: OpCode, body: &[u8], ids: &[Id]) {
        let zxid = Zxid(self.replica.last_zxid().0 + 1);
        let stamp = Stamp {
            zxid,
            time: zxid.0,
            now: Time(0),
        };
        let write = WriteRequest {
            session,
            xid: 0,
            op,
            body: Bytes::copy_from_slice(body),
            ids: ids.into(),
        };
        let reconfig = ReconfigView {
            enabled: true,
            current: &self.config,
            in_progress: false,
            synced: &BTreeSet::new(),
            min_voters: 1,
        };
        let txn = self.prep.prepare(
            stamp,
            &write,
            None,
            &self.replica,
            &mut self.sessions,
            &reconfig,
        );
        let entry = TxnEntry::new(session, 0, zxid, zxid.0, txn);
        // Transactions go over the wire and into the log.
        let again = TxnEntry::decode(entry.encode()).expect("what is written can be read");
        assert_eq!(again, entry);
        let header: &TxnHeader = &entry.header;
        let applied = self.replica.apply(header, &entry.txn);
        self.watches
            .trigger(&applied.changes, |_, _, _| true, &mut Vec::new());
    }

    fn is_the_same_from_a_snapshot(&mut self) {
        let id = self.replica.begin_snapshot();
        let mut image = Vec::new();
        while !self.replica.snapshot_chunk(id, 5, &mut image) {}
        self.replica.end_snapshot(id);
        let mut reader = ImageReader::new(OPTIONS);
        for piece in image.chunks(100) {
            reader.feed(piece).expect("the server's own image");
        }
        let restored = reader.finish().expect("it is whole");
        let again = Replica::restored(restored, self.replica.last_zxid());
        let (tree, same) = (self.replica.tree(), again.tree());
        assert_eq!(tree.node_count(), same.node_count());
        assert_eq!(tree.digest(), same.digest());
        assert_eq!(self.replica.sessions(), again.sessions());
    }
}
