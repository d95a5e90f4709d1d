//! A client's socket, with or without TLS. The task sees plain bytes, and waits for the socket
//! itself in both cases.
//!
//! So TLS must hide nothing from the task. All that has arrived is decrypted at once, and bytes
//! count as sent only when the socket has taken their whole record.

use std::io::{self, BufRead, ErrorKind, IoSlice, Write};
use std::mem::MaybeUninit;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::BytesMut;
use node_core::limits;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::RecvFlags;
use rustix::net::sockopt::{set_socket_keepalive, set_socket_send_buffer_size};
use rustls::pki_types::CertificateDer;
use rustls::{ServerConfig, ServerConnection};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

use super::{LINGER, LISTEN_PAUSE, after};
use crate::clients::handshakes::{Handshakes, Step};
use crate::config::Sessions;
use crate::threads;

/// The handshakes on all client ports. One processor is the driver's.
static HANDSHAKES: LazyLock<Handshakes> =
    LazyLock::new(|| Handshakes::new(threads::processors() - 1));

/// A socket takes no more answers while it has this much that it cannot send. The kernel would keep
/// 4 MiB for each client that reads nothing, and a container pays for that. In the outbox they are
/// counted. What is on its way does not count, so no link is slowed down.
#[cfg(target_os = "linux")]
const UNSENT_BYTES: u32 = 64 * 1024;

pub(super) struct Socket {
    pub(super) stream: TcpStream,
    /// Boxed, because it is several times as large as all the rest of a connection.
    tls: Option<Box<Tls>>,
}

struct Tls {
    connection: ServerConnection,
    /// The plain bytes that are encrypted, but not yet taken by the socket.
    sealed: usize,
    /// True if the last write took only a part of its bytes, so that the next may begin within a
    /// frame.
    has_rest: bool,
    /// The bytes that have arrived since the last one that carried data.
    undigested: usize,
    /// True if the client has said that it sends nothing more, or has broken the protocol.
    has_ended: bool,
}

impl Socket {
    pub(super) fn new(stream: TcpStream) -> Self {
        Self { stream, tls: None }
    }

    pub(super) fn is_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Does a TLS handshake, and returns the client's certificate. Data that arrives with its end
    /// is appended to `input`.
    pub(super) async fn handshake(
        &mut self,
        config: Arc<ServerConfig>,
        from: IpAddr,
        input: &mut BytesMut,
    ) -> io::Result<Option<CertificateDer<'static>>> {
        let connection = ServerConnection::new(config).map_err(io::Error::other)?;
        let tls = self.tls.insert(Box::new(Tls {
            connection,
            sealed: 0,
            has_rest: false,
            undigested: 0,
            has_ended: false,
        }));
        let mut step = Step::First;
        while tls.connection.is_handshaking() {
            self.stream.readable().await?;
            let turn = HANDSHAKES.turn(from, step).await;
            if step == Step::First && has_hung_up(&self.stream) {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            // A signature takes as long as a thousand reads, and all clients may come at once.
            let first = threads::join_low_priority_queue().await;
            let began = threads::join_round().await;
            let received = tls.receive(&mut self.stream, input);
            threads::count_costly(began.elapsed());
            drop((first, turn));
            if tls.connection.wants_write() {
                step = Step::Later;
            }
            // After a failure, this sends the alert that tells the client why.
            let mut sent = tls.flush(&self.stream);
            received?;
            while sent
                .as_ref()
                .is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
            {
                self.stream.writable().await?;
                sent = tls.flush(&self.stream);
            }
            sent?;
        }
        Ok(tls
            .connection
            .peer_certificates()
            .and_then(<[_]>::first)
            .cloned())
    }

    /// The bytes that TLS may hold back, because their record or message is not complete.
    pub(super) fn held(&self) -> usize {
        self.tls.as_ref().map_or(0, |tls| tls.undigested)
    }

    pub(super) fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &self.tls {
            Some(tls) if tls.has_ended => Poll::Ready(Ok(())),
            _ => self.stream.poll_read_ready(cx),
        }
    }

    /// Appends what has arrived, and returns the number of bytes that the socket had for that.
    /// `None` if the client has left.
    ///
    /// `poll` notices by a short read that the socket is empty. After `try_read`, the task would be
    /// woken once more for each request, only to find that out.
    pub(super) fn receive(&mut self, input: &mut BytesMut) -> Option<usize> {
        if let Some(tls) = &mut self.tls {
            return tls.receive(&mut self.stream, input).ok();
        }
        match pin!(self.stream.read_buf(input)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(read) => read.ok().filter(|len| *len > 0),
            Poll::Pending => Some(0),
        }
    }

    /// Writes the start of two parts if there is any room. After `WouldBlock`, the next call must
    /// begin with the same bytes.
    pub(super) fn write(&mut self, parts @ [first, second]: [&[u8]; 2]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else {
            return match second.is_empty() {
                true => Eager(&self.stream).write(first),
                false => Eager(&self.stream).write_vectored(&parts.map(IoSlice::new)),
            };
        };
        if tls.sealed == 0 {
            tls.seal(if first.is_empty() { second } else { first })?;
        }
        tls.flush(&self.stream)
            .map(|()| std::mem::take(&mut tls.sealed))
    }

    /// The bytes in the socket that are not read yet.
    pub(super) fn unread(&self) -> u64 {
        rustix::io::ioctl_fionread(&self.stream).unwrap_or_default()
    }

    /// True if the client has closed the connection, and nothing before that is unread.
    pub(super) fn is_closed(&self) -> bool {
        let peeked = rustix::net::recv(&self.stream, &mut [0], RecvFlags::PEEK);
        matches!(peeked, Ok((0, _))) || self.tls.as_ref().is_some_and(|tls| tls.has_ended)
    }

    /// Waits until the last answers have arrived. If the client sent something to a closed socket,
    /// or if that had anything unread, the system would drop what is still on its way.
    pub(super) async fn linger(&mut self) {
        if let Some(mut tls) = self.tls.take() {
            tls.connection.send_close_notify();
            // If there is no room for it, the client sees the end of the connection instead.
            let _ = tls.flush(&self.stream);
        }
        // Then the socket has room only when almost nothing is on its way.
        let _ = set_socket_send_buffer_size(&self.stream, 1);
        let (until, mut pause) = (after(LINGER), Duration::from_millis(1));
        self.discard_input();
        while !self.has_room() && tokio::time::Instant::now() < until {
            tokio::time::sleep(pause).await;
            pause = LISTEN_PAUSE.min(2 * pause);
            self.discard_input();
        }
    }

    /// Tells the client that nothing more comes, and waits until it has left or is silent. A
    /// request to a closed socket would make the client's next one fail, maybe before it has read
    /// the answers that have arrived.
    pub(super) async fn see_off(&mut self) {
        let (until, mut input) = (after(LINGER), [0; 4096]);
        let mut goes_on = self.stream.shutdown().await.is_ok();
        while goes_on && tokio::time::Instant::now() < until {
            let read = tokio::time::timeout(LISTEN_PAUSE, self.stream.read(&mut input));
            goes_on = matches!(read.await, Ok(Ok(1..)));
        }
    }

    /// True if the socket takes more, or is broken.
    fn has_room(&self) -> bool {
        let mut sockets = [PollFd::new(&self.stream, PollFlags::OUT)];
        !matches!(poll(&mut sockets, Some(&Timespec::default())), Ok(0))
    }

    fn discard_input(&self) {
        let mut input = [0; 4096];
        for _ in 0..256 {
            if !matches!(rustix::io::read(&self.stream, &mut input), Ok(1..)) {
                return;
            }
        }
    }
}

impl Tls {
    /// Encrypts as much as there is room for. The last byte of several frames gets a record of its
    /// own: kazoo reads one frame each time that its socket is readable, and would leave the others
    /// in its TLS library until the next ping.
    fn seal(&mut self, bytes: &[u8]) -> io::Result<()> {
        let apart = usize::from(self.has_rest || has_several_frames(bytes));
        let (most, last) = bytes.split_at(bytes.len().saturating_sub(apart));
        self.sealed = self.connection.writer().write(most)?;
        if self.sealed == most.len() {
            self.sealed += self.connection.writer().write(last)?;
        }
        self.has_rest = self.sealed < bytes.len();
        Ok(())
    }

    /// Reads the socket once. If the end of the connection comes with data, only the next call
    /// reports it.
    fn receive(&mut self, stream: &mut TcpStream, input: &mut BytesMut) -> io::Result<usize> {
        if self.has_ended {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let mut buffer = [MaybeUninit::uninit(); limits::SOCKET_READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut buffer);
        if Pin::new(stream)
            .poll_read(&mut Context::from_waker(Waker::noop()), &mut buffer)?
            .is_pending()
        {
            return Ok(0);
        }
        let before = input.len();
        let decrypted = self.decrypt(buffer.filled(), input);
        self.has_ended = decrypted.is_err();
        decrypted.or_else(|error| (input.len() > before).then_some(()).ok_or(error))?;
        Ok(buffer.filled().len())
    }

    fn decrypt(&mut self, mut records: &[u8], input: &mut BytesMut) -> io::Result<()> {
        loop {
            let len = self.connection.read_tls(&mut records)?;
            self.undigested += len;
            let state = self
                .connection
                .process_new_packets()
                .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
            let mut reader = self.connection.reader();
            while let Ok(data @ [_, ..]) = reader.fill_buf() {
                input.extend_from_slice(data);
                let taken = data.len();
                reader.consume(taken);
                self.undigested = 0;
            }
            if len == 0 || state.peer_has_closed() {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            if self.undigested > limits::TLS_HANDSHAKE_BYTES {
                return Err(io::Error::new(
                    ErrorKind::InvalidData,
                    "its handshake is too long",
                ));
            }
            if records.is_empty() {
                return Ok(());
            }
        }
    }

    fn flush(&mut self, stream: &TcpStream) -> io::Result<()> {
        while self.connection.wants_write() {
            self.connection.write_tls(&mut Eager(stream))?;
        }
        Ok(())
    }
}

/// Applies the settings of a client port. Its connections inherit the keepalive, and the limit on
/// unsent bytes.
pub(super) fn configure(listener: &TcpListener, settings: &Sessions) {
    #[cfg(target_os = "linux")]
    if let Err(error) = socket2::SockRef::from(listener).set_tcp_notsent_lowat(UNSENT_BYTES) {
        tracing::warn!(%error, "the system refuses TCP_NOTSENT_LOWAT: each client that reads nothing can take megabytes outside the memory budget");
    }
    let listens = settings
        .backlog
        .map_or(Ok(()), |most| rustix::net::listen(listener, most));
    if let Err(error) = listens.and(set_socket_keepalive(listener, settings.keeps_alive)) {
        tracing::warn!(%error, "the system refuses clientPortListenBacklog or clientTcpKeepAlive: the port works without it");
    }
}

/// True if the client sends nothing more, whatever is still unread.
fn has_hung_up(stream: &TcpStream) -> bool {
    #[cfg(target_os = "linux")]
    let mut sockets = [PollFd::new(stream, PollFlags::RDHUP)];
    #[cfg(not(target_os = "linux"))]
    let mut sockets = [PollFd::new(stream, PollFlags::HUP)];
    matches!(poll(&mut sockets, Some(&Timespec::default())), Ok(1))
}

/// Writes if there is any room. Once the socket was full, `try_write` refuses until a third of it
/// is free. A slow client needs more than its session timeout for that.
struct Eager<'a>(&'a TcpStream);

impl Write for Eager<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.0.try_write(bytes) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                Ok(rustix::io::write(self.0, bytes)?)
            }
            outcome => outcome,
        }
    }

    fn write_vectored(&mut self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        // For a single record, the plainer system call is cheaper.
        if let [only] = pieces {
            return self.write(only);
        }
        match self.0.try_write_vectored(pieces) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                Ok(rustix::io::writev(self.0, pieces)?)
            }
            outcome => outcome,
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// True if more follows the first frame. The answer to a four-letter word reads as the start of a
/// huge one.
fn has_several_frames(bytes: &[u8]) -> bool {
    let first = bytes.split_first_chunk();
    first.is_some_and(|(len, rest)| (u32::from_be_bytes(*len) as usize) < rest.len())
}
