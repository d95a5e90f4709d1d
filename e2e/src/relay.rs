//! A relay between one server and a port of another one. It can simulate a network that hangs or
//! loses the answers.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::config::loopback;

const POLL: Duration = Duration::from_millis(5);
/// The address of a deleted pod never answers, and must not hold up the next callers.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// State of a relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// Forwards everything.
    Open,
    /// Forwards nothing, but keeps all connections open. Data in flight arrives when the relay is
    /// open again.
    Hangs,
    /// Drops everything that the server sends to its caller.
    Mute,
    /// Forwards everything, but ends a connection on which one side is silent for this long, as
    /// load balancers do.
    DropsIdle(Duration),
    /// The relay has ended.
    Ended,
}

/// A port that forwards to another port, until this value is dropped.
#[derive(Debug)]
pub struct Relay {
    port: u16,
    to: Arc<AtomicU16>,
    way: Arc<Mutex<Way>>,
    calls: Arc<AtomicUsize>,
}

impl Relay {
    /// Starts a relay to a port on loopback.
    pub fn to(port: u16) -> Result<Self> {
        Self::between(loopback(0), loopback(port))
    }

    /// Starts a relay on the address `own`, in the network namespace of this thread.
    pub fn between(own: SocketAddr, server: SocketAddr) -> Result<Self> {
        let listener = TcpListener::bind(own)?;
        listener.set_nonblocking(true)?;
        let relay = Self {
            port: listener.local_addr()?.port(),
            to: Arc::new(server.port().into()),
            way: Arc::new(Mutex::new(Way::Open)),
            calls: Arc::default(),
        };
        let (to, way, calls) = (relay.to.clone(), relay.way.clone(), relay.calls.clone());
        let to = move || SocketAddr::new(server.ip(), to.load(Ordering::Relaxed));
        thread::spawn(move || accept(&listener, to, &way, &calls));
        Ok(relay)
    }

    /// The port on which the relay accepts connections.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Number of connections accepted so far.
    #[must_use]
    pub fn calls(&self) -> usize {
        self.calls.load(Ordering::Relaxed)
    }

    /// Forwards new connections to another port.
    pub fn redirect(&self, port: u16) {
        self.to.store(port, Ordering::Relaxed);
    }

    /// Changes the state of the relay.
    pub fn set(&self, way: Way) {
        *self.way.lock().unwrap_or_else(PoisonError::into_inner) = way;
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.set(Way::Ended);
    }
}

/// Waits as long as the relay hangs, then returns its state.
fn passes(way: &Mutex<Way>) -> Way {
    loop {
        let now = *way.lock().unwrap_or_else(PoisonError::into_inner);
        if now != Way::Hangs {
            return now;
        }
        thread::sleep(POLL);
    }
}

fn accept(
    listener: &TcpListener,
    to: impl Fn() -> SocketAddr,
    way: &Arc<Mutex<Way>>,
    calls: &AtomicUsize,
) {
    while passes(way) != Way::Ended {
        let Ok((caller, _)) = listener.accept() else {
            thread::sleep(POLL);
            continue;
        };
        calls.fetch_add(1, Ordering::Relaxed);
        // If no server listens there, the caller's connection is closed.
        if let Ok(server) = TcpStream::connect_timeout(&to(), CONNECT_TIMEOUT) {
            // An error means that one of the connections has already ended.
            let _ = carry_both(caller, server, way);
        }
    }
}

fn carry_both(caller: TcpStream, server: TcpStream, way: &Arc<Mutex<Way>>) -> std::io::Result<()> {
    for stream in [&caller, &server] {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(POLL))?;
    }
    let back = (server.try_clone()?, caller.try_clone()?);
    for ((from, to), is_answer) in [((caller, server), false), (back, true)] {
        let way = way.clone();
        thread::spawn(move || {
            // Close both connections, whether or not there was an error.
            let _ = carry(&from, &to, is_answer, &way);
            for stream in [from, to] {
                let _ = stream.shutdown(Shutdown::Both);
            }
        });
    }
    Ok(())
}

fn carry(
    mut from: &TcpStream,
    mut to: &TcpStream,
    is_answer: bool,
    way: &Mutex<Way>,
) -> std::io::Result<()> {
    let mut piece = vec![0; 64 << 10];
    let mut heard_at = Instant::now();
    loop {
        match passes(way) {
            Way::Ended => break,
            Way::DropsIdle(after) if heard_at.elapsed() > after => break,
            _ => {}
        }
        let len = match from.read(&mut piece) {
            Ok(0) => break,
            Ok(len) => len,
            Err(error) if [ErrorKind::WouldBlock, ErrorKind::TimedOut].contains(&error.kind()) => {
                continue;
            }
            Err(error) => return Err(error),
        };
        if passes(way) != Way::Mute || !is_answer {
            to.write_all(&piece[..len])?;
        }
        heard_at = Instant::now();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(stream: &mut TcpStream) -> std::io::Result<u8> {
        let mut byte = [0];
        stream.read_exact(&mut byte).map(|()| byte[0])
    }

    #[test]
    fn what_hangs_arrives_later_and_what_is_mute_is_lost() {
        let listener = TcpListener::bind(loopback(0)).unwrap();
        let relay = Relay::to(listener.local_addr().unwrap().port()).unwrap();
        let mut caller = TcpStream::connect(loopback(relay.port())).unwrap();
        caller.write_all(&[1]).unwrap();
        let (mut server, _) = listener.accept().unwrap();
        assert_eq!(read(&mut server).unwrap(), 1);
        assert_eq!(relay.calls(), 1);

        relay.set(Way::Hangs);
        caller.write_all(&[2]).unwrap();
        server
            .set_read_timeout(Some(Duration::from_millis(50)))
            .unwrap();
        assert_eq!(read(&mut server).unwrap_err().kind(), ErrorKind::WouldBlock);
        relay.set(Way::Mute);
        server.set_read_timeout(None).unwrap();
        assert_eq!(read(&mut server).unwrap(), 2);

        server.write_all(&[3]).unwrap();
        caller
            .set_read_timeout(Some(Duration::from_millis(50)))
            .unwrap();
        assert_eq!(read(&mut caller).unwrap_err().kind(), ErrorKind::WouldBlock);
        relay.set(Way::Open);
        server.write_all(&[4]).unwrap();
        caller.set_read_timeout(None).unwrap();
        assert_eq!(read(&mut caller).unwrap(), 4);

        drop(relay);
        assert!(read(&mut caller).is_err());
    }
}
