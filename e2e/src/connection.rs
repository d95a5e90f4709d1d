//! The non-blocking connection of the clients that serve many sessions in one thread: its socket,
//! its buffers and its frames. It knows nothing of sessions. When to poll, ping and reconnect
//! differs from client to client, and is left to them.

use std::io::{self, ErrorKind, Read, Write};

use bytes::{Buf, BufMut, BytesMut};
use mio::net::TcpStream;
use mio::{Interest, Poll, Token};

use crate::client::Client;
use crate::stream::Stream;

/// A connection that can be closed and opened again. While it is closed, it reads nothing, and
/// queued requests wait.
///
/// The loads share the cores with the servers that they measure. So the socket is read straight
/// into the buffer, and frames are lent from there.
#[derive(Debug)]
pub struct Connection {
    stream: Option<Stream<TcpStream>>,
    /// The bytes in `taken..filled` have been read, but not handed out.
    input: Vec<u8>,
    taken: usize,
    filled: usize,
    output: BytesMut,
}

impl Connection {
    /// A closed connection whose input buffer has `read_bytes`, which must not be zero. The buffer
    /// grows only if it is full of bytes that have not been handed out.
    #[must_use]
    pub fn new(read_bytes: usize) -> Self {
        Self {
            stream: None,
            input: vec![0; read_bytes],
            taken: 0,
            filled: 0,
            output: BytesMut::new(),
        }
    }

    /// Takes a socket, which may still be connecting. Its events have `token`.
    pub fn open(&mut self, poll: &Poll, token: Token, stream: Stream<TcpStream>) -> io::Result<()> {
        let socket = &mut self.stream.insert(stream).socket;
        let interest = Interest::READABLE | Interest::WRITABLE;
        poll.registry().register(socket, token, interest)
    }

    /// Takes the socket of a client that has its session. Its events have `token`.
    pub(crate) fn adopt(&mut self, poll: &Poll, token: Token, client: Client) -> io::Result<()> {
        let stream = client.into_stream();
        stream.socket.set_nonblocking(true)?;
        self.open(poll, token, stream.map(TcpStream::from_std))
    }

    /// Drops the socket, the input and the queued requests.
    pub fn close(&mut self) {
        self.stream = None;
        (self.taken, self.filled) = (0, 0);
        self.output.clear();
    }

    /// Reads until the socket would block. Fails if the connection has ended, but the frames that
    /// came before the end can still be taken.
    pub fn read_all(&mut self) -> io::Result<()> {
        while self.read()? {}
        Ok(())
    }

    /// Reads once, and returns true if there may be more. This saves the last system call of
    /// [`Self::read_all`], but overlooks an end that arrives together with data.
    pub(crate) fn read_once(&mut self) -> io::Result<bool> {
        Ok(self.read()?
            && (self.filled == self.input.len()
                || self.stream.as_ref().is_some_and(Stream::may_have_more)))
    }

    /// Hands out the next frame without its length, if all of it has been read.
    #[inline]
    pub fn next_frame(&mut self) -> Option<&[u8]> {
        let (len, rest) = self.input[self.taken..self.filled].split_first_chunk()?;
        let frame = rest.get(..u32::from_be_bytes(*len) as usize)?;
        self.taken += 4 + frame.len();
        Some(frame)
    }

    /// Sends a few bytes at once, past the queue. Fails if the socket does not take them all, since
    /// such a connection is as good as broken.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        let stream = self.stream.as_mut().ok_or(ErrorKind::NotConnected)?;
        stream.write_all(bytes)
    }

    /// Keeps a request that was encoded in advance for the next [`Self::flush`], with this xid.
    #[inline]
    pub(crate) fn queue(&mut self, xid: i32, frame: &[u8]) {
        self.output.put_slice(&frame[..4]);
        self.output.put_i32(xid);
        self.output.put_slice(&frame[8..]);
    }

    /// Writes as much of the queue as the socket takes. An event tells when it takes more.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        while let Some(stream) = &mut self.stream
            && !self.output.is_empty()
        {
            match stream.write(&self.output) {
                Ok(count) => self.output.advance(count),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns true if bytes have come.
    fn read(&mut self) -> io::Result<bool> {
        let Some(stream) = &mut self.stream else {
            return Ok(false);
        };
        if self.taken > 0 {
            self.input.copy_within(self.taken..self.filled, 0);
            (self.taken, self.filled) = (0, self.filled - self.taken);
        } else if self.filled == self.input.len() {
            self.input.resize(2 * self.filled, 0);
        }
        match stream.read(&mut self.input[self.filled..]) {
            Ok(0) => Err(io::Error::new(ErrorKind::UnexpectedEof, CLOSED)),
            Ok(count) => {
                self.filled += count;
                Ok(true)
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
            Err(error) => Err(error),
        }
    }
}

const CLOSED: &str = "the other side closed the connection";

#[cfg(test)]
mod tests {
    use std::net::{self, Ipv4Addr, TcpListener};

    use super::*;

    #[test]
    fn frames_stay_whole_in_a_buffer_of_any_size_and_outlast_the_end() {
        let frames = [&b"one"[..], b"", &[7; 40], b"last"];
        for read_bytes in 1..80 {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
            // This socket blocks, so the test need not wait for events.
            let socket = net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            let stream = Stream::plain(TcpStream::from_std(socket));
            let poll = Poll::new().unwrap();
            let mut connection = Connection::new(read_bytes);
            connection.open(&poll, Token(0), stream).unwrap();
            let bytes = frames.map(|it| [&(it.len() as u32).to_be_bytes(), it].concat());
            let (mut server, _) = listener.accept().unwrap();
            server.write_all(&bytes.concat()).unwrap();
            drop(server);

            let mut taken = Vec::new();
            while connection.read_once().is_ok() {
                taken.extend(connection.next_frame().map(<[u8]>::to_vec));
            }
            while let Some(frame) = connection.next_frame() {
                taken.push(frame.to_vec());
            }
            assert_eq!(taken, frames, "{read_bytes}");
        }
    }
}
