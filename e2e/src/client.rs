//! A single blocking connection to a server under test. Unlike `node_client::Client` it never pings
//! or reconnects by itself, so a test decides on every request and sees every broken connection.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::{Bytes, BytesMut};
use node_client::blocking::Connection;
use node_client::frames::Xids;
use node_client::{SessionId, Ticket, Zxid, op};
use node_core::jute::{Jute, Reader};
use node_core::proto::client::{
    CreateRequest, NOTIFICATION_XID, OpCode, PING_XID, Request as CoreRequest, RequestHeader,
    write_frame,
};
use node_core::proto::data::{Acl, Stat};
use rustix::net::sockopt::set_socket_linger;
use sasl::{Initiator, Password, Service, Step};

use crate::pki;
use crate::secure::Credentials;
use crate::stream::Stream;

/// Timeout for a server to accept a connection.
const CONNECT: Duration = Duration::from_secs(2);

/// Flags for creating a node.
pub mod flags {
    use node_client::CreateMode;

    /// A persistent node.
    pub const PERSISTENT: i32 = CreateMode::Persistent as i32;
    /// The node is deleted when its session ends.
    pub const EPHEMERAL: i32 = CreateMode::Ephemeral as i32;
    /// The server appends a number to the node's name.
    pub const SEQUENTIAL: i32 = CreateMode::PersistentSequential as i32;
    /// The node is deleted some time after its last child.
    pub const CONTAINER: i32 = CreateMode::Container as i32;
}

/// Error codes in replies.
pub mod code {
    use node_client::ErrorCode;

    /// The node does not exist.
    pub const NO_NODE: i32 = ErrorCode::NO_NODE.0;
    /// The node has a different version.
    pub const BAD_VERSION: i32 = ErrorCode::BAD_VERSION.0;
    /// The node already exists.
    pub const NODE_EXISTS: i32 = ErrorCode::NODE_EXISTS.0;
    /// The session has expired.
    pub const SESSION_EXPIRED: i32 = ErrorCode::SESSION_EXPIRED.0;
    /// The session has moved to another member.
    pub const SESSION_MOVED: i32 = ErrorCode::SESSION_MOVED.0;
}

/// A request without an xid: the operation code and the encoded body.
#[derive(Clone, Debug)]
pub struct Request {
    op: OpCode,
    body: BytesMut,
}

impl Request {
    /// Encodes any request with the server's own code.
    #[must_use]
    pub fn of(request: &CoreRequest) -> Self {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        Self {
            op: request.op(),
            body,
        }
    }

    /// A create2 with an ACL.
    #[must_use]
    pub fn create(path: &str, data: &[u8], acl: &[Acl], flags: i32) -> Self {
        Self::of(&CoreRequest::Create(CreateRequest {
            op: OpCode::Create2,
            path: path.into(),
            data: Some(Bytes::copy_from_slice(data)),
            acl: acl.to_vec().into(),
            flags,
            ttl: -1,
        }))
    }

    /// A setData.
    #[must_use]
    pub fn set(path: &str, data: &[u8], version: i32) -> Self {
        Self::of(&op::set(path, data.to_vec(), Some(version)))
    }

    /// A delete that accepts any version.
    #[must_use]
    pub fn delete(path: &str) -> Self {
        Self::of(&op::delete(path, None))
    }

    /// A getData without a watch.
    #[must_use]
    pub fn get(path: &str) -> Self {
        Self::of(&op::get(path))
    }

    /// An exists without a watch.
    #[must_use]
    pub fn exists(path: &str) -> Self {
        let path = path.into();
        Self::of(&CoreRequest::Exists { path, watch: false })
    }

    /// A getChildren2 without a watch.
    #[must_use]
    pub fn children(path: &str) -> Self {
        let path = path.into();
        Self::of(&CoreRequest::GetChildren2 { path, watch: false })
    }

    /// A getACL.
    #[must_use]
    pub fn acl(path: &str) -> Self {
        Self::of(&CoreRequest::GetAcl { path: path.into() })
    }

    /// A sync.
    #[must_use]
    pub fn sync(path: &str) -> Self {
        Self::of(&CoreRequest::Sync { path: path.into() })
    }

    /// A closeSession.
    #[must_use]
    pub fn close() -> Self {
        Self::of(&CoreRequest::CloseSession)
    }

    /// The request as a frame with this xid.
    #[must_use]
    pub fn frame(&self, xid: i32) -> Bytes {
        let mut out = BytesMut::new();
        self.write_frame(xid, &mut out);
        out.freeze()
    }

    /// Appends the request to `out` as a frame with this xid.
    pub fn write_frame(&self, xid: i32, out: &mut BytesMut) {
        let op = self.op as i32;
        write_frame(out, |out| {
            RequestHeader { xid, op }.write(out);
            out.extend_from_slice(&self.body);
        });
    }
}

/// The reply to a request.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The last transaction that the server had applied.
    pub zxid: i64,
    /// 0 for success, or an error code.
    pub err: i32,
    /// The rest of the reply, not decoded.
    pub body: Bytes,
}

impl Reply {
    /// Decodes the start of the body. Fails if the reply has an error code.
    pub fn read<T: Jute>(&self) -> Result<T> {
        ensure!(self.err == 0, "error code {}", self.err);
        Ok(Reader::new(self.body.clone()).read()?)
    }

    /// Data and stat from a getData.
    pub fn data(&self) -> Result<(Option<Bytes>, Stat)> {
        self.pair()
    }

    /// Path and stat from a create2.
    pub fn created(&self) -> Result<(String, Stat)> {
        self.pair()
    }

    /// Names of the children and stat from a getChildren2.
    pub fn children(&self) -> Result<(Vec<String>, Stat)> {
        self.pair()
    }

    fn pair<A: Jute, B: Jute>(&self) -> Result<(A, B)> {
        ensure!(self.err == 0, "error code {}", self.err);
        let mut reader = Reader::new(self.body.clone());
        Ok((reader.read()?, reader.read()?))
    }
}

/// Identifies a session, so that another connection can resume it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// The session's id.
    pub id: i64,
    /// The session's password.
    pub password: Bytes,
    /// The last zxid that the client has seen.
    pub last_zxid: i64,
}

/// Reason for a failed connection attempt.
#[derive(Debug)]
pub enum ConnectError {
    /// The server did not accept the connection, or did not answer.
    Io(io::Error),
    /// The server reports that the session has expired.
    Expired,
}

impl std::fmt::Display for ConnectError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Io(error) => write!(f, "cannot connect: {error}"),
            Self::Expired => f.write_str("the session has expired"),
        }
    }
}

impl std::error::Error for ConnectError {}

impl From<io::Error> for ConnectError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// A connection with a session.
#[derive(Debug)]
pub struct Client {
    connection: Connection<Stream<TcpStream>>,
    session: Session,
    timeout: Duration,
    xids: Xids,
    /// Watch events received so far, not decoded.
    pub events: Vec<Bytes>,
}

/// The frame with which a client creates a session, or resumes the given one.
#[must_use]
pub fn connect_frame(session: Option<&Session>, timeout: Duration) -> BytesMut {
    let (ticket, seen) = ticket(session);
    ticket.handshake(seen, timeout)
}

/// The frame of a ping.
#[must_use]
pub fn ping_frame() -> Bytes {
    Request::of(&CoreRequest::Ping).frame(PING_XID)
}

fn ticket(session: Option<&Session>) -> (Ticket, Zxid) {
    session.map_or((Ticket::NEW, Zxid::ZERO), |session| {
        let (id, password) = (SessionId(session.id), session.password.clone());
        (Ticket { id, password }, Zxid(session.last_zxid))
    })
}

/// The session and the timeout in the answer to the handshake for `session`.
pub(crate) fn granted_session(
    answer: io::Result<Option<(Ticket, Duration)>>,
    session: Option<&Session>,
) -> Result<(Session, Duration), ConnectError> {
    let (Ticket { id, password }, timeout) = answer?.ok_or(ConnectError::Expired)?;
    let session = Session {
        id: id.0,
        password,
        last_zxid: session.map_or(0, |session| session.last_zxid),
    };
    Ok((session, timeout))
}

impl Client {
    /// Connects and creates a new session.
    pub fn connect(address: SocketAddr, timeout: Duration) -> Result<Self> {
        Self::open(address, timeout, None)
            .with_context(|| format!("cannot create a session on {address}"))
    }

    /// Connects and creates a new session, or resumes the given one.
    pub fn open(
        address: SocketAddr,
        timeout: Duration,
        session: Option<&Session>,
    ) -> Result<Self, ConnectError> {
        Self::open_within(timeout, address, timeout, session)
    }

    /// Like [`Client::open`], for a server that may not answer: waits at most `max_wait` for the
    /// handshake.
    pub fn open_within(
        max_wait: Duration,
        address: SocketAddr,
        timeout: Duration,
        session: Option<&Session>,
    ) -> Result<Self, ConnectError> {
        Self::open_as(
            &Credentials::of(address),
            max_wait,
            address,
            timeout,
            session,
        )
    }

    /// Like [`Client::open_within`], with other credentials than those that the server was set up
    /// for.
    pub fn open_as(
        credentials: &Credentials,
        max_wait: Duration,
        address: SocketAddr,
        timeout: Duration,
        session: Option<&Session>,
    ) -> Result<Self, ConnectError> {
        let stream = TcpStream::connect_timeout(&address, max_wait.min(CONNECT))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(max_wait))?;
        stream.set_write_timeout(Some(timeout))?;
        let stream = Stream::new(stream, address.ip(), credentials.tls.clone())?;
        let mut connection = Connection::new(stream, 64 << 10);
        let (ticket, seen) = ticket(session);
        let answer = connection.handshake(&ticket, seen, timeout);
        let (session, timeout) = granted_session(answer, session)?;
        let mut client = Self {
            connection,
            session,
            timeout,
            xids: Xids::default(),
            events: Vec::new(),
        };
        if credentials.sasl {
            client.log_in().map_err(io::Error::other)?;
        }
        Ok(client)
    }

    fn log_in(&mut self) -> Result<()> {
        let (user, password) = pki::USER;
        let mut exchange = Initiator::Digest(user.into(), Password(password.into()))
            .begin(Service::Clients, "")?;
        let mut challenge = Bytes::new();
        while let Step::Continue(token) = exchange.step(&challenge)? {
            challenge = self
                .call(&Request::of(&CoreRequest::Sasl {
                    token: Some(token.into()),
                }))?
                .read()?;
        }
        Ok(())
    }

    /// Sets the timeout for a reply.
    pub fn set_max_wait(&self, max_wait: Duration) -> io::Result<()> {
        self.connection
            .stream
            .get_ref()
            .socket
            .set_read_timeout(Some(max_wait))
    }

    /// The session, so that another connection can resume it.
    #[must_use]
    pub fn session(&self) -> &Session {
        &self.session
    }

    /// The session timeout that the server granted.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns the bare connection, for a caller that does its own reading and writing.
    #[must_use]
    pub fn into_stream(self) -> Stream<TcpStream> {
        self.connection.stream.into_inner()
    }

    /// Sends a request and waits for its reply.
    pub fn call(&mut self, request: &Request) -> io::Result<Reply> {
        self.send(std::slice::from_ref(request))?;
        self.receive()
    }

    /// Sends a ping and waits for its reply.
    pub fn ping(&mut self) -> io::Result<()> {
        self.call(&Request::of(&CoreRequest::Ping)).map(drop)
    }

    /// Sends several requests at once and returns their replies in order.
    pub fn pipeline(&mut self, requests: &[Request]) -> io::Result<Vec<Reply>> {
        self.send(requests)?;
        requests.iter().map(|_| self.receive()).collect()
    }

    /// Sends requests. The caller must then receive their replies in order.
    pub fn send(&mut self, requests: &[Request]) -> io::Result<()> {
        let mut out = BytesMut::new();
        for request in requests {
            // A later operation has no fixed xid, and so is numbered like a read.
            let op = OpCode::from_number(request.op as i32);
            let xid = self.xids.next(op.unwrap_or(OpCode::GetData));
            request.write_frame(xid, &mut out);
        }
        self.connection.stream.get_mut().write_all(&out)
    }

    /// Waits for the next reply. Watch events that arrive before it are added to `events`.
    pub fn receive(&mut self) -> io::Result<Reply> {
        loop {
            let (header, body) = self.connection.receive()?;
            let (zxid, err) = (header.zxid.0, header.err);
            if header.xid == NOTIFICATION_XID {
                self.events.push(body);
                continue;
            }
            self.session.last_zxid = self.session.last_zxid.max(zxid);
            return Ok(Reply { zxid, err, body });
        }
    }

    /// Waits for a watch event while no request is in flight, and drops it.
    pub fn skip_event(&mut self) -> Result<()> {
        let (header, _) = self.connection.receive()?;
        ensure!(header.xid == NOTIFICATION_XID, "{header:?} is no event");
        Ok(())
    }

    /// Authenticates the session with the digest scheme. `credentials` has the form
    /// `name:password`.
    pub fn authenticate(&mut self, credentials: &str) -> Result<()> {
        let (scheme, auth) = ("digest".into(), credentials.to_owned().into());
        let reply = self.call(&Request::of(&CoreRequest::Auth { scheme, auth }))?;
        ensure!(
            reply.err == 0,
            "authentication as {credentials} failed with error code {}",
            reply.err
        );
        Ok(())
    }

    /// Ends the connection with a reset, which frees its port at once. The session stays.
    pub fn reset(self) -> io::Result<()> {
        let socket = self.into_stream().socket;
        Ok(set_socket_linger(socket, Some(Duration::ZERO))?)
    }

    /// Closes the session.
    pub fn close(mut self) -> io::Result<()> {
        self.call(&Request::close()).map(|_| ())
    }
}
