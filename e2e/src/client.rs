//! Our own blocking client, which works with bytes directly. It is used for loads and tree walks that are too slow with
//! kazoo, and for requests that no client library sends.

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::{BufMut, Bytes, BytesMut};
use node_core::jute::{Jute, Reader};
use node_core::proto::client::{OpCode, Request as CoreRequest};
use node_core::proto::data::{Acl, Stat};
use sasl::{Initiator, Password, Service, Step};

use crate::pki;
use crate::secure::Credentials;
use crate::stream::Stream;

/// Xid of every ping.
const PING_XID: i32 = -2;
/// Xid of every `setWatches`.
pub(crate) const SET_WATCHES_XID: i32 = -8;

/// Timeout for a server to accept a connection.
const CONNECT: Duration = Duration::from_secs(2);

/// Operation codes of requests.
pub mod op {
    /// delete
    pub const DELETE: i32 = 2;
    /// exists
    pub const EXISTS: i32 = 3;
    /// getData
    pub const GET_DATA: i32 = 4;
    /// setData
    pub const SET_DATA: i32 = 5;
    /// getACL
    pub const GET_ACL: i32 = 6;
    /// sync
    pub const SYNC: i32 = 9;
    /// ping
    pub const PING: i32 = 11;
    /// getChildren2
    pub const GET_CHILDREN2: i32 = 12;
    /// create2
    pub const CREATE2: i32 = 15;
    /// auth
    pub const AUTH: i32 = 100;
    /// closeSession
    pub const CLOSE: i32 = -11;
}

/// Flags for creating a node.
pub mod flags {
    /// A persistent node.
    pub const PERSISTENT: i32 = 0;
    /// The node is deleted when its session ends.
    pub const EPHEMERAL: i32 = 1;
    /// The server appends a number to the node's name.
    pub const SEQUENTIAL: i32 = 2;
    /// The node is deleted some time after its last child.
    pub const CONTAINER: i32 = 4;
}

/// Error codes in replies.
pub mod code {
    /// The node does not exist.
    pub const NO_NODE: i32 = -101;
    /// The node has a different version.
    pub const BAD_VERSION: i32 = -103;
    /// The node already exists.
    pub const NODE_EXISTS: i32 = -110;
    /// The session has expired.
    pub const SESSION_EXPIRED: i32 = -112;
    /// The session has moved to another member.
    pub const SESSION_MOVED: i32 = -118;
}

/// A request without an xid: the operation code and the encoded body.
#[derive(Clone, Debug)]
pub struct Request {
    op: i32,
    body: BytesMut,
}

impl Request {
    fn new(op: i32, path: &str) -> Self {
        let mut body = BytesMut::new();
        path.to_owned().write(&mut body);
        Self { op, body }
    }

    /// Encodes any request with the server's own code.
    #[must_use]
    pub fn of(request: &CoreRequest) -> Self {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        Self {
            op: request.op() as i32,
            body,
        }
    }

    fn with<T: Jute>(mut self, value: &T) -> Self {
        value.write(&mut self.body);
        self
    }

    /// A create2 with an ACL.
    #[must_use]
    pub fn create(path: &str, data: &[u8], acl: &[Acl], flags: i32) -> Self {
        Self::new(op::CREATE2, path)
            .with(&Bytes::copy_from_slice(data))
            .with(&acl.to_vec())
            .with(&flags)
    }

    /// A setData.
    #[must_use]
    pub fn set(path: &str, data: &[u8], version: i32) -> Self {
        Self::new(op::SET_DATA, path)
            .with(&Bytes::copy_from_slice(data))
            .with(&version)
    }

    /// A delete that accepts any version.
    #[must_use]
    pub fn delete(path: &str) -> Self {
        Self::new(op::DELETE, path).with(&-1)
    }

    /// A getData without a watch.
    #[must_use]
    pub fn get(path: &str) -> Self {
        Self::new(op::GET_DATA, path).with(&false)
    }

    /// An exists without a watch.
    #[must_use]
    pub fn exists(path: &str) -> Self {
        Self::new(op::EXISTS, path).with(&false)
    }

    /// A getChildren2 without a watch.
    #[must_use]
    pub fn children(path: &str) -> Self {
        Self::new(op::GET_CHILDREN2, path).with(&false)
    }

    /// A getACL.
    #[must_use]
    pub fn acl(path: &str) -> Self {
        Self::new(op::GET_ACL, path)
    }

    /// A sync.
    #[must_use]
    pub fn sync(path: &str) -> Self {
        Self::new(op::SYNC, path)
    }

    /// A closeSession.
    #[must_use]
    pub fn close() -> Self {
        Self {
            op: op::CLOSE,
            body: BytesMut::new(),
        }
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
        out.put_i32(self.body.len() as i32 + 8);
        out.put_i32(xid);
        out.put_i32(self.op);
        out.put_slice(&self.body);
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
    stream: BufReader<Stream<TcpStream>>,
    session: Session,
    timeout: Duration,
    xid: i32,
    /// Watch events received so far, not decoded.
    pub events: Vec<Bytes>,
}

/// The frame with which a client creates a session, or resumes the given one.
#[must_use]
pub fn connect_frame(session: Option<&Session>, timeout: Duration) -> BytesMut {
    let mut out = BytesMut::new();
    out.put_i32(45);
    out.put_i32(0);
    out.put_i64(session.map_or(0, |session| session.last_zxid));
    out.put_i32(timeout.as_millis() as i32);
    out.put_i64(session.map_or(0, |session| session.id));
    session
        .map_or_else(
            || Bytes::from_static(&[0; 16]),
            |session| session.password.clone(),
        )
        .write(&mut out);
    out.put_u8(0);
    out
}

/// Reads the answer to the [`connect_frame`] for `session`: the granted session, and its timeout.
pub(crate) fn granted_session(
    frame: Bytes,
    session: Option<&Session>,
) -> Result<(Session, Duration), ConnectError> {
    let mut reader = Reader::new(frame);
    let mut read = || -> Result<_, node_core::jute::DecodeError> {
        let _protocol: i32 = reader.read()?;
        Ok((
            reader.read::<i32>()?,
            reader.read::<i64>()?,
            reader.read::<Bytes>()?,
        ))
    };
    let (granted, id, password) = read().map_err(io::Error::other)?;
    if granted <= 0 {
        return Err(ConnectError::Expired);
    }
    let last_zxid = session.map_or(0, |session| session.last_zxid);
    let timeout = Duration::from_millis(granted as u64);
    let session = Session {
        id,
        password,
        last_zxid,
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

    /// Like [`Client::open`], for a server that may not answer: waits at most `max_wait` for the handshake.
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

    /// Like [`Client::open_within`], with other credentials than those that the server was set up for.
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
        let mut stream = BufReader::with_capacity(64 << 10, stream);
        stream
            .get_mut()
            .write_all(&connect_frame(session, timeout))?;
        let (session, timeout) = granted_session(read_frame(&mut stream)?, session)?;
        let mut client = Self {
            stream,
            session,
            timeout,
            xid: 0,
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
        self.stream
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
        self.stream.into_inner()
    }

    /// Sends a request and waits for its reply.
    pub fn call(&mut self, request: &Request) -> io::Result<Reply> {
        self.send(std::slice::from_ref(request))?;
        self.receive()
    }

    /// Sends a ping and waits for its reply.
    pub fn ping(&mut self) -> io::Result<()> {
        let mut out = BytesMut::new();
        let (op, body) = (op::PING, BytesMut::new());
        Request { op, body }.write_frame(PING_XID, &mut out);
        self.stream.get_mut().write_all(&out)?;
        self.receive().map(|_| ())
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
            let xid = if request.op == OpCode::SetWatches as i32 {
                SET_WATCHES_XID
            } else {
                self.xid += 1;
                self.xid
            };
            request.write_frame(xid, &mut out);
        }
        self.stream.get_mut().write_all(&out)
    }

    /// Waits for the next reply. Watch events that arrive before it are added to `events`.
    pub fn receive(&mut self) -> io::Result<Reply> {
        loop {
            let frame = read_frame(&mut self.stream)?;
            let mut reader = Reader::new(frame);
            let mut head = || -> Result<_, node_core::jute::DecodeError> {
                Ok((
                    reader.read::<i32>()?,
                    reader.read::<i64>()?,
                    reader.read::<i32>()?,
                ))
            };
            let (xid, zxid, err) = head().map_err(io::Error::other)?;
            let body = reader.rest();
            if xid == -1 {
                self.events.push(body);
                continue;
            }
            self.session.last_zxid = self.session.last_zxid.max(zxid);
            return Ok(Reply { zxid, err, body });
        }
    }

    /// Authenticates the session with the digest scheme. `credentials` has the form `name:password`.
    pub fn authenticate(&mut self, credentials: &str) -> Result<()> {
        let mut body = BytesMut::new();
        0i32.write(&mut body);
        "digest".to_owned().write(&mut body);
        Bytes::copy_from_slice(credentials.as_bytes()).write(&mut body);
        let mut out = BytesMut::new();
        Request { op: op::AUTH, body }.write_frame(-4, &mut out);
        self.stream.get_mut().write_all(&out)?;
        let reply = self.receive()?;
        ensure!(
            reply.err == 0,
            "authentication as {credentials} failed with error code {}",
            reply.err
        );
        Ok(())
    }

    /// Closes the session.
    pub fn close(mut self) -> io::Result<()> {
        self.call(&Request::close()).map(|_| ())
    }
}

fn read_frame(stream: &mut BufReader<Stream<TcpStream>>) -> io::Result<Bytes> {
    let mut len = [0; 4];
    stream.read_exact(&mut len)?;
    let len = usize::try_from(i32::from_be_bytes(len)).map_err(io::Error::other)?;
    let mut frame = vec![0; len];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}
