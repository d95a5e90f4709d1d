//! One request of a client: a read is answered from the replica, a write is queued for the driver.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use node_core::jute::{DecodeError, Reader};
use node_core::limits::{self, Limit};
use node_core::member::prep::{WriteRequest, ids_len};
use node_core::proto::client::{
    OpCode, PING_XID, ReplyHeader, Request, RequestHeader, Response, multi, write_event,
    write_reply,
};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, AclList, Id};
use node_core::replica::Replica;
use node_core::replica::click_house::FLAGS_PATH;
use node_core::replica::read::{self, Caller, PlainRead};
use node_core::replica::watch::WatchTable;
use node_core::zxid::Zxid;
use zoo::sessions::Event;

use crate::clients::memory::Part;
use crate::clients::outbox::{Connection, Outbox};
use crate::clients::seen;
use crate::metrics::tally::Reads;
use crate::shared::Shared;

/// Maximum number of requests that are answered under one lock of the replica.
pub(super) const BATCH: usize = 128;

/// The longest time slice of a client's task. There is no other end to it if the client never stops
/// sending.
pub(super) const TIME_SLICE: Duration = Duration::from_millis(1);

/// Counts the requests of a batch. Ends early if they take long, because the driver may wait for
/// the lock. The clock is not read for each, since most requests take less time than that.
pub(super) fn while_in_time(began: Instant) -> impl Iterator<Item = usize> {
    (0..BATCH).take_while(move |n| n % 8 != 7 || began.elapsed() < TIME_SLICE)
}

/// The surroundings of a request while it is processed.
pub(super) struct OneRequest<'a> {
    pub(super) connection: &'a Connection,
    pub(super) shared: &'a Shared,
    pub(super) outbox: &'a mut Outbox,
    pub(super) ids: &'a Arc<[Id]>,
    /// The watches, if the caller holds their lock.
    pub(super) watches: Option<&'a mut WatchTable>,
}

impl OneRequest<'_> {
    fn operations_max(&self, op: OpCode) -> usize {
        self.shared.request_max(Some(op)).1
    }

    /// Without ClickHouse's extensions, a multi that has one cannot be decoded.
    fn is_known(&self, request: &Request) -> bool {
        !request.is_extension() || self.shared.config.access.extensions
    }

    /// Reports a request that cannot be decoded only because of a limit.
    fn report(&self, error: &DecodeError) {
        if *error == DecodeError::TooMany {
            self.shared
                .metrics
                .reached(Limit::Multi, &self.connection.peer);
        }
    }

    /// The bytes that a write counts for, with its identities and what decoding and `auth` add.
    /// `None` if it cannot be decoded.
    pub(super) fn write_bytes(&self, op: OpCode, body: &Bytes) -> Option<usize> {
        let mut input = Reader::new(body.clone()).limit_operations(self.operations_max(op));
        let request = Request::read(op, &mut input).inspect_err(|error| self.report(error));
        let request = request.as_ref().ok().filter(|it| self.is_known(it))?;
        let added = added_bytes(request, self.ids, self.shared.scale());
        Some(body.len() + ids_len(self.ids) + added)
    }

    /// Makes a write for the driver from a request that was admitted with these `bytes`.
    pub(super) fn write(
        &mut self,
        xid: i32,
        op: OpCode,
        body: Bytes,
        bytes: usize,
    ) -> WriteRequest {
        self.outbox.unanswered.write(op, bytes);
        WriteRequest {
            session: self.connection.session(),
            xid,
            op,
            body,
            ids: self.ids.clone(),
        }
    }

    /// Sends an answer without a body.
    fn reply(&mut self, xid: i32, zxid: Zxid, ErrorCode(err): ErrorCode) {
        write_reply(ReplyHeader { xid, zxid, err }, None, &mut self.outbox.bytes);
        self.connection.sent.fetch_add(1, Ordering::Relaxed);
        self.shared.metrics.counted.sent.add(1);
    }

    /// Answers a read of one node on the fast path. Returns false, with nothing done, if that
    /// cannot.
    #[inline]
    pub(super) fn read_plainly(
        &mut self,
        frame: &[u8],
        replica: &Replica,
        reads: &mut Reads,
    ) -> bool {
        let Some(read) = PlainRead::look_up(replica, self.ids, frame) else {
            return false;
        };
        let (shared, start) = (self.shared, self.outbox.waiting());
        let generation = || shared.generation.load(Ordering::Relaxed);
        if let Some(body) = shared.replies.body(&shared.memory, generation, &read) {
            read.write_head(body.len(), &mut self.outbox.bytes);
            self.outbox.push_shared(body);
        } else if !read.write(&mut self.outbox.bytes) {
            return false;
        }
        if let Some(kind) = read.watch() {
            let id = self.connection.id;
            self.with_watches(|watches| watches.add(id, read.path, kind));
        }
        // A path that does not exist could be anything, and would use up the keys.
        let path = read.node.map_or("", |_| read.path).as_bytes();
        let bytes = self.outbox.waiting() - start;
        reads.add_sized(&shared.metrics, (read.xid, read.op as i32), path, bytes);
        true
    }

    /// Changes the watches, and counts the memory of this connection's.
    fn with_watches<T>(&mut self, change: impl FnOnce(&mut WatchTable) -> T) -> T {
        let mut locked;
        let watches = match &mut self.watches {
            Some(watches) => &mut **watches,
            None => {
                locked = self.shared.watches.lock();
                &mut *locked
            }
        };
        let outcome = change(watches);
        // If this is too much, it is noticed once the locks are free.
        let bytes = watches.bytes(self.connection.id);
        self.shared
            .memory
            .note(&self.connection.held, Part::Watches, bytes);
        outcome
    }

    /// Answers a read. The caller counts it with the other `reads`. Returns false, with nothing
    /// done, if the reply must be made in pieces.
    pub(super) fn read(
        &mut self,
        op: OpCode,
        frame: Bytes,
        replica: &Replica,
        reads: &mut Reads,
    ) -> Result<bool, ()> {
        let mut input = Reader::new(frame).limit_operations(self.operations_max(op));
        let RequestHeader { mut xid, .. } = input.read().map_err(drop)?;
        let request = Request::read(op, &mut input).inspect_err(|error| self.report(error));
        let multi_read = self.shared.config.sessions.multi_read;
        let answer = match &request {
            _ if op == OpCode::Ping => {
                xid = PING_XID;
                Ok(None)
            }
            Err(_) => Err(ErrorCode::MARSHALLING_ERROR),
            Ok(request) if !self.is_known(request) => Err(ErrorCode::MARSHALLING_ERROR),
            Ok(Request::MultiRead(ops)) if ops.len() > multi_read.operations_max => {
                report_refusal(self.shared, self.connection, Limit::Multi, "");
                Err(ErrorCode::BAD_ARGUMENTS)
            }
            Ok(request) => {
                let answer = self.look_up(request, replica);
                if read::is_too_long(request, &answer) {
                    if self.shared.answer_bytes() > limits::LIST_BYTES {
                        return Ok(false);
                    }
                    report_refusal(
                        self.shared,
                        self.connection,
                        Limit::Answer,
                        path_of(request),
                    );
                }
                answer.map(|response| Some(self.fit_to_client(request, response)))
            }
        };
        let err = answer.as_ref().err().map_or(0, |code| code.0);
        let body = answer.ok().flatten();
        let zxid = self.zxid_for(request.as_ref().ok(), replica);
        let (header, start) = (ReplyHeader { xid, zxid, err }, self.outbox.bytes.len());
        write_reply(header, body.as_ref(), &mut self.outbox.bytes);
        if op == OpCode::MultiRead && self.outbox.bytes.len() - start > multi_read.bytes_max {
            // Truncating would keep megabytes that no limit counts.
            self.outbox.bytes = self.outbox.bytes[..start].into();
            refuse_large_reply(self.shared, self.connection, header, &mut self.outbox.bytes);
        }
        let path = request.as_ref().map_or("", path_of).as_bytes();
        reads.add(
            &self.shared.metrics,
            (xid, op as i32),
            path,
            &self.outbox.bytes[start..],
        );
        Ok(true)
    }

    /// The zxid in the reply to a read.
    fn zxid_for(&self, request: Option<&Request>, replica: &Replica) -> Zxid {
        match request {
            // These are never queued behind a write, so the caller does not hold the lock.
            Some(Request::SetWatches(set) | Request::SetWatches2 { watches: set, .. }) => {
                let caller = caller(self.connection, self.ids);
                read::zxid_of_restored(replica, &self.shared.watches.lock(), &caller, set)
            }
            _ => replica.last_zxid(),
        }
    }

    /// Sends the events of some silenced watches, if the client may hear them by now.
    pub(super) fn check_due_watches(&mut self, replica: &Replica) {
        let caller = caller(self.connection, self.ids);
        let missed = read::check_due(replica, &mut self.shared.watches.lock(), &caller);
        for (event, path) in missed {
            write_event(Zxid(-1), event, &path, &mut self.outbox.bytes);
        }
    }

    /// Gives a response the form that this client understands.
    fn fit_to_client(&mut self, request: &Request, mut response: Response) -> Response {
        if self.outbox.is_for_click_house {
            multi::name_errors(request, &mut response);
        } else if self.shared.config.access.extensions {
            self.outbox.is_for_click_house = request.path() == Some(FLAGS_PATH);
        }
        response
    }

    /// Carries out a part of a `setWatches` that is not the last, and so gets no answer.
    pub(super) fn read_part(
        &mut self,
        op: OpCode,
        frame: Bytes,
        replica: &Replica,
    ) -> Result<(), ()> {
        let request = Request::decode(op, frame.slice(8..)).map_err(drop)?;
        self.look_up(&request, replica).map(drop).map_err(drop)
    }

    /// Answers from the tree and the watches. Events that a returning client has missed are sent
    /// before the answer.
    fn look_up(&mut self, request: &Request, replica: &Replica) -> Result<Response, ErrorCode> {
        let caller = caller(self.connection, self.ids);
        let mut missed = Vec::new();
        let answer = if read::needs_watches(request) {
            self.with_watches(|watches| read::read(replica, watches, &caller, request, &mut missed))
        } else {
            let mut none = WatchTable::new();
            read::read(replica, &mut none, &caller, request, &mut missed)
        };
        for (event, path) in missed {
            write_event(Zxid(-1), event, &path, &mut self.outbox.bytes);
        }
        answer
    }

    /// Answers an auth packet. The identities that it proves count from the next frame on.
    pub(super) fn auth(&mut self, frame: Bytes) -> Result<(), ()> {
        let mut input = Reader::new(frame);
        let header: RequestHeader = input.read().map_err(drop)?;
        let proved = match Request::read(OpCode::Auth, &mut input) {
            Ok(Request::Auth { scheme, auth }) if scheme == "ensemble" => {
                self.check_ensemble(&auth)?;
                Some(Vec::new())
            }
            Ok(Request::Auth { scheme, auth }) => self.proved(&scheme, &auth),
            _ => None,
        };
        if proved.is_some_and(|ids| add_identities(self.shared, self.connection, ids)) {
            self.reply(header.xid, Zxid::ZERO, ErrorCode::OK);
            return Ok(());
        }
        self.shared.metrics.counted.auth_failed.add(1);
        self.reply(header.xid, Zxid::ZERO, ErrorCode::AUTH_FAILED);
        Err(())
    }

    /// Fails if the client asks for another ensemble. It gets no answer, so that it tries its next
    /// server instead of giving up.
    fn check_ensemble(&self, wanted: &[u8]) -> Result<(), ()> {
        let (names, metrics) = (
            &self.shared.config.access.ensemble_names,
            &self.shared.metrics,
        );
        if names.is_empty() || wanted.is_empty() {
            metrics.counted.ensemble_unchecked.add(1);
        } else if names.iter().any(|name| name.as_bytes() == wanted) {
            metrics.counted.ensemble_named.add(1);
        } else {
            metrics.counted.ensemble_mistaken.add(1);
            let (peer, wanted) = (self.connection.peer, wanted.escape_ascii());
            let who = format_args!(
                "{peer}: it asks for an ensemble that ensembleAuthName does not list: {wanted}"
            );
            metrics.reached(Limit::Authentication, &who);
            return Err(());
        }
        Ok(())
    }

    /// The identities of an auth packet; `None` if it proves nothing.
    fn proved(&self, scheme: &str, auth: &[u8]) -> Option<Vec<Id>> {
        match scheme {
            "digest" => Some(self.shared.passwords.digest()?.authenticate(auth)),
            // The connection has these from its start, or never.
            "ip" | "x509" if self.ids.iter().any(|id| id.scheme == scheme) => Some(Vec::new()),
            _ => None,
        }
    }

    /// Answers a request of a client that has not authenticated, though it must. The connection
    /// closes afterwards.
    pub(super) fn unauthenticated(&mut self, mut frame: Bytes) {
        let code = ErrorCode::SESSION_CLOSED_REQUIRE_SASL_AUTH;
        self.reply(frame.get_i32(), Zxid::ZERO, code);
        let (peer, schemes) = (
            self.connection.peer,
            &self.shared.config.access.required_schemes,
        );
        self.shared.metrics.reached(
            Limit::Authentication,
            &format!("{peer}: it has no identity of {}", schemes.join(" or ")),
        );
    }

    /// Answers an unknown operation. The connection closes afterwards.
    pub(super) fn unimplemented(&mut self, mut frame: Bytes) {
        self.reply(frame.get_i32(), Zxid(-1), ErrorCode::UNIMPLEMENTED);
    }
}

/// A connection as a read sees it that is answered in one step.
pub(super) fn caller<'a>(connection: &Connection, ids: &'a [Id]) -> Caller<'a> {
    Caller {
        connection: connection.id,
        session: connection.session(),
        ids,
        answer_bytes: limits::LIST_BYTES,
    }
}

/// Gives a connection the identities that it has proved. Returns false if a name is too long, or if
/// it would have too many.
pub(super) fn add_identities(shared: &Shared, connection: &Connection, mut new: Vec<Id>) -> bool {
    let name_len = |id: &Id| match &*id.scheme {
        // A byte that was not valid UTF-8 has become three, but counts once.
        "digest" => id.id.chars().take_while(|it| *it != ':').count(),
        _ => id.id.len(),
    };
    let ids = connection.ids.lock().clone();
    new.retain(|id| !ids.contains(id));
    let fits = ids.len() + new.len() <= shared.scale() * limits::IDENTITIES
        && new
            .iter()
            .all(|id| name_len(id) <= limits::CREDENTIAL_BYTES);
    if !fits {
        shared.metrics.reached(Limit::Identities, &connection.peer);
        return false;
    }
    let is_nameless = connection.session().0 != 0 && seen::user_of(connection).is_empty();
    *connection.ids.lock() = ids.iter().cloned().chain(new).collect();
    // If this server is killed, no later line has the name.
    if is_nameless && !seen::user_of(connection).is_empty() {
        seen::with_line(connection, Event::Login, seen::now_ms(), |it| {
            shared.journal.add(&it)
        });
    }
    true
}

/// Counts and logs a read that was refused. A `multiRead` has no `path`.
pub(super) fn report_refusal(shared: &Shared, connection: &Connection, limit: Limit, path: &str) {
    let who = format!("{} {path}", connection.peer);
    shared.metrics.reached(limit, &who.trim_end());
}

/// Writes the error in place of a reply above `multiRead.maxResponseBytes`.
pub(super) fn refuse_large_reply(
    shared: &Shared,
    connection: &Connection,
    header: ReplyHeader,
    out: &mut BytesMut,
) {
    report_refusal(shared, connection, Limit::Answer, "");
    let err = ErrorCode::BAD_ARGUMENTS.0;
    write_reply(ReplyHeader { err, ..header }, None, out);
}

/// The path of the node whose data or children a read is about, or nothing.
pub(super) fn path_of(request: &Request) -> &str {
    match request {
        Request::Exists { path, .. }
        | Request::GetData { path, .. }
        | Request::GetChildren { path, .. }
        | Request::GetChildren2 { path, .. }
        | Request::FilteredList { path, .. }
        | Request::DetailedList { path, .. } => path,
        _ => "",
    }
}

/// The approximate memory that a write takes besides its frame and its client's identities.
fn added_bytes(request: &Request, ids: &[Id], scale: usize) -> usize {
    // The client's address does not replace `auth`.
    let proved = ids.iter().filter(|id| id.scheme != "ip");
    let bytes: usize = proved.clone().map(Id::encoded_len).sum();
    let times = auth_entries(request).min(scale * limits::ACL_ADDED_BYTES / bytes.max(1));
    times * (bytes + proved.count() * limits::DECODED_PART_BYTES) + decoded_bytes(request)
}

/// The number of ACL entries that the leader will replace by the client's identities.
fn auth_entries(request: &Request) -> usize {
    let acl = match request {
        Request::Create(create) => &create.acl,
        Request::SetAcl { acl, .. } => acl,
        Request::Multi(ops) => return ops.iter().map(auth_entries).sum(),
        _ => return 0,
    };
    acl.iter().filter(|entry| entry.id.scheme == "auth").count()
}

/// The approximate memory that a write takes besides its frame, without what `auth` adds.
fn decoded_bytes(request: &Request) -> usize {
    let of_op = |op: &Request| limits::DECODED_PART_BYTES + decoded_bytes(op);
    let acl = match request {
        Request::Create(create) if create.acl != AclList::open() => &create.acl,
        Request::SetAcl { acl, .. } => acl,
        Request::Multi(ops) => return ops.iter().map(of_op).sum(),
        _ => return 0,
    };
    // Decoding can triple the length of text that is not valid UTF-8.
    let of_entry = |entry: &Acl| limits::DECODED_PART_BYTES + entry.id.encoded_len();
    let kept = acl.iter().filter(|entry| entry.id.scheme != "auth");
    kept.map(of_entry).sum()
}
