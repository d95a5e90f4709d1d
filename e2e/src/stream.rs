//! A client's socket, with or without TLS. It may be blocking or not.

use std::io::{self, ErrorKind, Read, Write};
use std::net::IpAddr;
use std::sync::Arc;

use rustls::{ClientConfig, ClientConnection};

/// Reads and writes plain bytes.
#[derive(Debug)]
pub struct Stream<S> {
    /// The socket, for its options.
    pub socket: S,
    tls: Option<Box<Tls>>,
}

#[derive(Debug)]
struct Tls {
    connection: ClientConnection,
    /// True if the last read of the socket has filled the buffer.
    was_full: bool,
    /// The plain bytes that are encrypted, but not yet taken by the socket.
    sealed: usize,
}

impl<S: Read + Write> Stream<S> {
    /// Does the handshake with the server at `to`, if there is a configuration. The socket must be
    /// blocking.
    pub fn new(mut socket: S, to: IpAddr, config: Option<Arc<ClientConfig>>) -> io::Result<Self> {
        let Some(config) = config else {
            return Ok(Self::plain(socket));
        };
        let mut connection = ClientConnection::new(config, to.into()).map_err(io::Error::other)?;
        while connection.is_handshaking() {
            connection.complete_io(&mut socket)?;
        }
        let tls = Tls {
            connection,
            was_full: false,
            sealed: 0,
        };
        Ok(Self {
            socket,
            tls: Some(Box::new(tls)),
        })
    }

    /// A stream without TLS.
    pub fn plain(socket: S) -> Self {
        Self { socket, tls: None }
    }

    /// The same connection with another kind of socket.
    pub fn map<T>(self, change: impl FnOnce(S) -> T) -> Stream<T> {
        Stream {
            socket: change(self.socket),
            tls: self.tls,
        }
    }

    /// True if there may be more to read although the last read was short.
    pub(crate) fn may_have_more(&self) -> bool {
        self.tls
            .as_ref()
            .is_some_and(|tls| tls.was_full || !tls.connection.wants_read())
    }
}

impl<S: Read> Read for Stream<S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else {
            return self.socket.read(buffer);
        };
        while tls.connection.wants_read() {
            let mut socket = Plainly(&mut self.socket, &mut tls.was_full);
            if tls.connection.read_tls(&mut socket)? == 0 {
                return Ok(0);
            }
            tls.connection
                .process_new_packets()
                .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
        tls.connection.reader().read(buffer)
    }
}

impl<S: Write> Write for Stream<S> {
    /// After `WouldBlock`, the next call must begin with the same bytes.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else {
            return self.socket.write(bytes);
        };
        if tls.sealed == 0 {
            tls.sealed = tls.connection.writer().write(bytes)?;
        }
        while tls.connection.wants_write() {
            tls.connection
                .write_tls(&mut Plainly(&mut self.socket, &mut tls.was_full))?;
        }
        Ok(std::mem::take(&mut tls.sealed))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.socket.flush()
    }
}

/// Lets rustls use a socket with the same system calls as a plain load, and notes if a read fills
/// the buffer.
struct Plainly<'a, S>(&'a mut S, &'a mut bool);

impl<S: Read> Read for Plainly<'_, S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0
            .read(buffer)
            .inspect(|len| *self.1 = *len == buffer.len())
    }
}

impl<S: Write> Write for Plainly<'_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
