//! Single connections without a runtime, for probes and for tests of a server. Nothing here pings
//! or reconnects.

use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node_wire::proto::client::ReplyHeader;
use node_wire::zxid::Zxid;

use crate::OpCode;
use crate::frames::{Ticket, split_reply, write_encoded};

/// A connection that sends only what it is told to, valid or not.
#[derive(Debug)]
pub struct Connection<S> {
    /// The stream, for its options and for bytes that are no frames.
    pub stream: BufReader<S>,
}

impl<S: Read + Write> Connection<S> {
    /// Wraps a stream. With a `read_ahead` of 0 bytes, all that was not asked for stays in the
    /// socket.
    pub fn new(stream: S, read_ahead: usize) -> Self {
        Self {
            stream: BufReader::with_capacity(read_ahead, stream),
        }
    }

    /// Opens or resumes a session. Returns it with its timeout, or `None` if it has expired.
    pub fn handshake(
        &mut self,
        ticket: &Ticket,
        seen: Zxid,
        timeout: Duration,
    ) -> io::Result<Option<(Ticket, Duration)>> {
        self.stream
            .get_mut()
            .write_all(&ticket.handshake(seen, timeout))?;
        Ticket::granted(read_frame(&mut self.stream)?)
    }

    /// Sends requests in one write. Each is an xid, an operation and a body.
    pub fn send<'a>(
        &mut self,
        requests: impl IntoIterator<Item = (i32, OpCode, &'a [u8])>,
    ) -> io::Result<()> {
        let mut out = BytesMut::new();
        for (xid, op, body) in requests {
            write_encoded(xid, op, body, &mut out);
        }
        self.stream.get_mut().write_all(&out)
    }

    /// Waits for the next reply or event.
    pub fn receive(&mut self) -> io::Result<(ReplyHeader, Bytes)> {
        split_reply(read_frame(&mut self.stream)?)
    }
}

/// Reads one frame, and returns it without its length.
pub fn read_frame(stream: &mut impl Read) -> io::Result<Bytes> {
    let mut len = [0; 4];
    stream.read_exact(&mut len)?;
    let len = u32::from_be_bytes(len);
    let mut frame = Vec::with_capacity(len.min(RESERVED_BYTES) as usize);
    if stream.take(len.into()).read_to_end(&mut frame)? < len as usize {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(frame.into())
}

/// Sends a four-letter word without TLS, and reads the whole answer. The timeout is for all of
/// that.
pub fn four_letter_word(
    address: impl ToSocketAddrs,
    word: &str,
    timeout: Duration,
    max_bytes: usize,
) -> io::Result<String> {
    let until = Instant::now() + timeout;
    // `Endpoint::four_letter_word` has the reasons for both attempts.
    match ask(&address, &format!("{word}\n"), until, max_bytes) {
        Err(error) if error.kind() == ErrorKind::ConnectionReset => {
            ask(address, word, until, max_bytes)
        }
        answer => answer,
    }
}

fn ask(
    address: impl ToSocketAddrs,
    word: &str,
    until: Instant,
    max_bytes: usize,
) -> io::Result<String> {
    let mut connected = Err(io::Error::new(
        ErrorKind::NotFound,
        "the name has no address",
    ));
    for socket in address.to_socket_addrs()? {
        connected = connected.or_else(|_| TcpStream::connect_timeout(&socket, left(until)?));
    }
    let mut stream = connected?;
    stream.set_write_timeout(Some(left(until)?))?;
    stream.write_all(word.as_bytes())?;
    let (mut answer, mut piece) = (Vec::new(), [0; 4096]);
    while answer.len() <= max_bytes {
        stream.set_read_timeout(Some(left(until)?))?;
        match stream.read(&mut piece) {
            Ok(0) => return Ok(String::from_utf8_lossy(&answer).into_owned()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            len => answer.extend_from_slice(&piece[..len?]),
        }
    }
    Err(io::Error::other("the answer has no end"))
}

fn left(until: Instant) -> io::Result<Duration> {
    match until.saturating_duration_since(Instant::now()) {
        Duration::ZERO => Err(ErrorKind::TimedOut.into()),
        left => Ok(left),
    }
}

/// The most that is allocated for a frame before its bytes arrive.
const RESERVED_BYTES: u32 = 2 << 20;
