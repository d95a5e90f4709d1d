//! The AdminServer's `restore`: makes the ensemble's tree like that of a snapshot, and ends all
//! sessions.
//!
//! The server opens a session of its own, and drives a [`Restoration`] through it. So a restore is
//! agreed on and logged like any other write, and one that breaks off can be repeated. Everything
//! here blocks, and needs a thread of its own.

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use bytes::{Bytes, BytesMut};
use node_core::jute::Reader;
use node_core::limits;
use node_core::member::prep::WriteRequest;
use node_core::proto::client::{ConnectRequest, LogStart, OpCode, ReplyHeader};
use node_core::proto::code::ErrorCode;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::path;
use node_core::replica::tree::{
    Comparison, DataTree, Floors, Node, Owner, Restoration, Task, TreeOptions,
};
use node_core::zxid::{SessionId, Zxid};
use tokio::runtime::Handle;

use super::shipping;
use crate::clients::outbox::{Connection, Unsent};
use crate::inbox::{Message, Report};
use crate::shared::Shared;
use crate::storage::shipping::Bookmark;
use crate::storage::{self, StorageError};

/// If a server dies during a restore, its session keeps the next one out for this long.
const SESSION_MS: i32 = 10_000;

/// The reason why a restore has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("Not authorized")]
    Forbidden,
    #[error("Another restore is running, or has broken off a few seconds ago")]
    Busy,
    #[error(
        "The leader has refused a step with {0:?}, and a part of the restore may be done. Give all servers the same settings"
    )]
    Refused(ErrorCode),
    #[error("Nothing was changed: {0}")]
    Unreadable(#[from] StorageError),
    #[error("Nothing was changed: the snapshot's node {0:.200} {1}")]
    Unfit(String, &'static str),
    #[error(
        "The restore broke off, and a part of it may be done. The leader has changed, is too busy, or is Apache's, which cannot do it. Call restore again"
    )]
    Interrupted,
    #[error(
        "The snapshot was written, but {0:.200} differs from it again. Stop the clients that write, and call restore again"
    )]
    Changing(String),
    #[error(
        "The snapshot was written, but some old sessions have not ended. Restart the clients of Apache's servers"
    )]
    SessionsLeft,
}

/// Restores the snapshot in `upload` in the name of `caller`. Returns the last zxid.
pub(super) fn run(
    upload: impl Read + 'static,
    caller: Connection,
    shared: &Shared,
    report: &Report,
) -> Result<Zxid, Error> {
    // With extended types, a time to live is not mistaken for a session.
    let options = TreeOptions {
        extended_types: true,
        digest: false,
        ..shared.tree_options
    };
    let snapshot = storage::read_upload(upload, options)?;
    check(&snapshot, shared)?;
    let mut session = Session::open(caller, shared, report)?;
    let mut restoration = Restoration::against_replica(&snapshot);
    // The leader checks the rights again, because the upload may have taken minutes. The commit
    // brings this server's tree up to date.
    session.drive(&mut restoration)?;
    let mut floors = Floors::default();
    let newest = Handle::current().block_on(shipping::newest(shared));
    let read = read_log(shared, newest.or(Err(Error::Interrupted))?, |txn| {
        session.connection.touch();
        floors.note_if(txn, &|path| snapshot.get(path).is_some());
    });
    if let Err(error) = read {
        tracing::warn!(%error, "cannot read the whole log: the restore goes on, but deleted nodes may get versions and sequence numbers that they have had before");
    }
    restoration.stay_above(&floors);
    session.drive(&mut restoration)?;
    Ok(shared.replica.read().last_zxid())
}

/// Passes on each transaction that this server still has.
fn read_log(shared: &Shared, newest: Zxid, mut note: impl FnMut(&Txn)) -> anyhow::Result<()> {
    let files = shipping::committed(shared, newest)?.context("this server keeps no log")?;
    let (mut from, mut bookmark) = (files.oldest(), Bookmark::default());
    while from < newest {
        let part = files.log(from, limits::SHIPPED_BYTES, &mut bookmark)?;
        ensure!(part.start == LogStart::Found, "{from} has left the log");
        for record in part.records {
            let entry = TxnEntry::decode(record)?;
            note(&entry.txn);
            from = entry.header.zxid;
        }
    }
    Ok(())
}

/// Fails if this ensemble cannot hold one of the nodes.
fn check(snapshot: &DataTree, shared: &Shared) -> Result<(), Error> {
    if snapshot.get(path::QUOTA).is_none() {
        return Err(Error::Unfit(path::QUOTA.into(), "is missing"));
    }
    let (mut comparison, empty) = (
        Comparison::new(snapshot),
        DataTree::new(shared.tree_options),
    );
    while let Some((path, _)) = comparison.next(&empty) {
        let node = snapshot.get(&path).filter(|_| path != path::CONFIG);
        if let Some(why) = node.and_then(|node| fault(&path, node, shared)) {
            return Err(Error::Unfit(path, why));
        }
    }
    Ok(())
}

fn fault(path: &str, node: Node<'_>, shared: &Shared) -> Option<&'static str> {
    let (stat, data) = (node.persisted(), node.data().unwrap_or_default());
    let acl: usize = node.acl().iter().map(|it| 4 + it.id.encoded_len()).sum();
    // The transaction that raises a sequence number has the path twice.
    let with_acl = acl
        + if stat.cversion > 0 {
            2 * path.len() + 128
        } else {
            path.len()
        };
    match node.owner() {
        _ if path::validate(path).is_err() => Some("has an invalid name"),
        _ if stat.version == -1 || stat.aversion == -1 => Some("has an invalid version"),
        owner if owner == Owner::Ttl(0) || path::is_special(path) && owner != Owner::Nobody => {
            Some("has an invalid owner")
        }
        Owner::Session(_) => None,
        Owner::Ttl(_) if !shared.tree_options.extended_types => {
            Some("has a time to live. Set extendedTypesEnabled=true on all servers")
        }
        _ if with_acl.max(path.len() + data.len()) > shared.config.sessions.frame_max_bytes => {
            Some("is too large. Raise jute.maxbuffer on all servers")
        }
        _ => None,
    }
}

fn explain(code: ErrorCode) -> Error {
    match code {
        ErrorCode::NO_AUTH => Error::Forbidden,
        ErrorCode::RECONFIG_IN_PROGRESS => Error::Busy,
        ErrorCode::SESSION_EXPIRED | ErrorCode::UNKNOWN_SESSION => Error::Interrupted,
        other => Error::Refused(other),
    }
}

/// A client's session without a socket.
struct Session<'a> {
    connection: Arc<Connection>,
    shared: &'a Shared,
    report: &'a Report,
    xid: i32,
}

impl<'a> Session<'a> {
    fn open(caller: Connection, shared: &'a Shared, report: &'a Report) -> Result<Self, Error> {
        let connection = Arc::new(caller);
        shared
            .connections
            .lock()
            .insert(connection.id, connection.clone());
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: SESSION_MS,
            session: SessionId(0),
            password: Some(Bytes::from_static(ConnectRequest::ADMINISTRATOR)),
            read_only: None,
        };
        report.send(Message::Connect(connection.clone(), request));
        let session = Self {
            connection,
            shared,
            report,
            xid: 0,
        };
        session.wait_until(|| session.connection.session.load(Ordering::Acquire) != 0)?;
        // That is the answer to the handshake.
        session.take_frames();
        Ok(session)
    }

    /// Goes on until the restore has begun, or is done.
    fn drive(&mut self, restoration: &mut Restoration<'_>) -> Result<(), Error> {
        let (mut batch, mut until) = (Vec::new(), Instant::now());
        loop {
            self.connection.touch();
            let task = restoration.next(self.shared.replica.read().tree());
            match task {
                Task::Continue => {}
                Task::Send(request) => request.encode(batch.push_mut(BytesMut::new())),
                Task::Receive => {
                    for code in self.write(OpCode::Restore, std::mem::take(&mut batch))? {
                        restoration.answered(code).map_err(explain)?;
                    }
                }
                Task::Written => until = self.sessions_deadline(),
                Task::Pause if Instant::now() > until => return Err(Error::SessionsLeft),
                Task::Pause => std::thread::sleep(limits::RESTORE_POLL),
                Task::Begun => return Ok(()),
                Task::Done(mut changed) => {
                    return changed.pop().map(Error::Changing).map_or(Ok(()), Err);
                }
            }
        }
    }

    /// A session on a server that is cut off can take two timeouts to end.
    fn sessions_deadline(&self) -> Instant {
        let longest_ms = self
            .shared
            .replica
            .read()
            .sessions()
            .values()
            .copied()
            .max();
        let longest = Duration::from_millis(longest_ms.unwrap_or(0).unsigned_abs().into());
        tracing::info!("the snapshot is written: ending all sessions, which can take {longest:?}");
        Instant::now() + 2 * longest + limits::RESTORE_TIME_LIMIT
    }

    /// Sends requests, and waits for the codes of their answers.
    fn write(&mut self, op: OpCode, bodies: Vec<BytesMut>) -> Result<Vec<ErrorCode>, Error> {
        let (connection, count) = (&self.connection, bodies.len());
        let session = SessionId(connection.session.load(Ordering::Acquire));
        for body in bodies.into_iter().map(BytesMut::freeze) {
            self.wait_until(|| self.shared.intake.outstanding.admit_write(body.len(), true))?;
            connection.outbox.lock().unanswered.write(op, body.len());
            self.xid = self.xid % i32::MAX + 1;
            let write = WriteRequest {
                session,
                xid: self.xid,
                op,
                body,
                ids: connection.ids.lock().clone(),
            };
            self.report
                .send(Message::Writes(connection.id, vec![write]));
        }
        self.wait_until(|| connection.outbox.lock().unanswered.is_empty())?;
        let (mut frames, mut codes) = (Reader::new(self.take_frames()), Vec::new());
        while frames.left() > 0 {
            let frame: Result<Bytes, _> = frames.read();
            let header = frame.and_then(|frame| Reader::new(frame).read());
            let header: ReplyHeader = header.expect("this server has written the frames");
            codes.push(ErrorCode(header.err));
        }
        (codes.len() == count)
            .then_some(codes)
            .ok_or(Error::Interrupted)
    }

    fn take_frames(&self) -> Vec<u8> {
        let (mut outbox, mut unsent, mut all) =
            (self.connection.outbox.lock(), Unsent::default(), Vec::new());
        while outbox.waiting() > 0 {
            unsent.take(&mut outbox);
            let rest = unsent.rest().concat();
            unsent.advance(rest.len());
            all.extend(rest);
        }
        all
    }

    fn wait_until(&self, is_done: impl Fn() -> bool) -> Result<(), Error> {
        let began = Instant::now();
        while !is_done() {
            if self.connection.outbox.lock().closing || began.elapsed() > limits::RESTORE_TIME_LIMIT
            {
                return Err(Error::Interrupted);
            }
            self.connection.touch();
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        let is_open = self.connection.session.load(Ordering::Acquire) != 0;
        if is_open && self.connection.outbox.lock().unanswered.is_empty() {
            // If this fails, the session expires.
            let _ = self.write(OpCode::CloseSession, vec![BytesMut::new()]);
        }
        self.shared.connections.lock().remove(&self.connection.id);
        self.report.send(Message::Closed(self.connection.clone()));
    }
}
