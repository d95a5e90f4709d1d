//! The limit of the network stack: three servers of one thread each that only read and write. They
//! grant any session, and answer every request with as many zeros as the answer to a get has bytes.

use std::io::{self, ErrorKind, Read, Write};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Result;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use mio::net::{TcpListener, TcpStream};
use mio::{Events, Interest, Poll, Token};
use node_core::proto::client::{ConnectResponse, write_frame};
use node_core::zxid::SessionId;

use e2e::load::Load;
use e2e::mix;

use crate::args::Args;
use crate::results::Sample;
use crate::speed;

pub(crate) fn measure(args: &Args, load: &Load) -> Result<Sample> {
    let bind = |_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0).into());
    let listeners: Vec<_> = (0..3).map(bind).collect::<Result<_, _>>()?;
    let addresses: Vec<_> = listeners
        .iter()
        .map(TcpListener::local_addr)
        .collect::<Result<_, _>>()?;
    let is_over = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        let servers: Vec<_> = listeners
            .into_iter()
            .map(|it| scope.spawn(move || serve(it, is_over)))
            .collect();
        let sample = speed::measure_at(args, &addresses, load);
        is_over.store(true, Ordering::Relaxed);
        for server in servers {
            server.join().expect("the echo server does not panic")?;
        }
        sample
    })
}

fn serve(mut listener: TcpListener, is_over: &AtomicBool) -> io::Result<()> {
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(1024));
    poll.registry()
        .register(&mut listener, LISTENER, Interest::READABLE)?;
    let (mut connections, mut buffer) = (Vec::<Connection>::new(), vec![0; 16 << 10]);
    while !is_over.load(Ordering::Relaxed) {
        poll.poll(&mut events, Some(Duration::from_millis(100)))?;
        for event in &events {
            let served = match event.token() {
                LISTENER => accept(&poll, &listener, &mut connections),
                Token(index) => connections[index].answer(&mut buffer),
            };
            served.or_else(|error| match error.kind() {
                // The load leaves without reading its last answers.
                ErrorKind::WouldBlock | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
                    Ok(())
                }
                _ => Err(error),
            })?;
        }
    }
    Ok(())
}

/// Accepts connections until that would block.
fn accept(poll: &Poll, listener: &TcpListener, all: &mut Vec<Connection>) -> io::Result<()> {
    loop {
        let (mut socket, _) = listener.accept()?;
        socket.set_nodelay(true)?;
        poll.registry().register(
            &mut socket,
            Token(all.len()),
            Interest::READABLE | Interest::WRITABLE,
        )?;
        all.push(Connection {
            socket,
            input: BytesMut::new(),
            output: BytesMut::new(),
            has_session: false,
        });
    }
}

struct Connection {
    socket: TcpStream,
    input: BytesMut,
    output: BytesMut,
    has_session: bool,
}

impl Connection {
    /// Usually makes one read call and one write call.
    fn answer(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.flush()?;
        loop {
            let count = self.socket.read(buffer)?;
            self.input.put_slice(&buffer[..count]);
            while self.skip_frame() {
                write_frame(&mut self.output, |out| match self.has_session {
                    true => out.put_bytes(0, ANSWER_BYTES),
                    false => session().encode(out),
                });
                self.has_session = true;
            }
            self.flush()?;
            if count < buffer.len() {
                return Ok(());
            }
        }
    }

    /// True if the input began with a whole frame.
    fn skip_frame(&mut self) -> bool {
        let bytes = self
            .input
            .first_chunk()
            .map(|it| 4 + u32::from_be_bytes(*it) as usize);
        let whole = bytes.filter(|it| *it <= self.input.len());
        self.input.advance(whole.unwrap_or(0));
        whole.is_some()
    }

    fn flush(&mut self) -> io::Result<()> {
        while !self.output.is_empty() {
            let count = self.socket.write(&self.output)?;
            self.output.advance(count);
        }
        Ok(())
    }
}

fn session() -> ConnectResponse {
    ConnectResponse {
        protocol_version: 0,
        timeout_ms: 30_000,
        session: SessionId(1),
        password: Bytes::from_static(&[0; 16]),
        read_only: Some(false),
    }
}

const LISTENER: Token = Token(usize::MAX);
/// The header, the data with its length, and the stat.
const ANSWER_BYTES: usize = 16 + 4 + mix::DATA.len() + 68;
