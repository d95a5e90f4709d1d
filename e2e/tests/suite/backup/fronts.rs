//! Fronts of a store: a slow link, a proxy, and an adapter. Each leads to one port on loopback.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use e2e::config::loopback;

/// A port that takes calls until this is dropped.
pub(super) struct Front {
    pub(super) address: SocketAddr,
    calls: Arc<AtomicUsize>,
    has_ended: Arc<AtomicBool>,
}

impl Front {
    /// All connections share 100 kB/s in each direction.
    pub(super) fn slow(to: SocketAddr) -> Result<Self> {
        let wires = [Mutex::new(()), Mutex::new(())];
        Self::start(move |caller| {
            join(&caller, &TcpStream::connect(to)?, |way, bytes| {
                let _wire = wires[way].lock();
                thread::sleep(Duration::from_micros(10 * bytes as u64));
            });
            Ok(())
        })
    }

    /// A proxy for HTTPS.
    pub(super) fn proxy(to: SocketAddr) -> Result<Self> {
        Self::start(move |mut caller| {
            if head(&mut BufReader::new(&caller))?.starts_with(&format!("CONNECT {to} ")) {
                caller.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
                join(&caller, &TcpStream::connect(to)?, |_, _| {});
            }
            Ok(())
        })
    }

    /// fake-gcs-server reads, lists and deletes by the XML API, but writes only by the JSON API.
    /// This translates a put.
    pub(super) fn xml_puts(to: SocketAddr) -> Result<Self> {
        Self::start(move |caller| {
            let (mut request, mut server) = (BufReader::new(&caller), TcpStream::connect(to)?);
            let mut text = head(&mut request)?.replacen("\r\n", "\r\nconnection: close\r\n", 1);
            let path = text
                .strip_prefix("PUT ")
                .and_then(|it| it.split(' ').next());
            let name = path.and_then(|it| Some(it.rsplit_once('/')?.1.to_owned()));
            if let Some(name) = &name {
                let is_create = text.contains("x-goog-if-generation-match: 0");
                let condition = if is_create {
                    "&ifGenerationMatch=0"
                } else {
                    ""
                };
                text = text.replacen(
                    " HTTP",
                    &format!("?uploadType=media&name={name}{condition} HTTP"),
                    1,
                );
            }
            let length = text
                .lines()
                .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
            server.write_all(text.as_bytes())?;
            io::copy(&mut request.take(length.unwrap_or(0)), &mut server)?;
            let mut answer = BufReader::new(server);
            let tag = if name.is_some() {
                "\r\netag: \"put\"\r\n"
            } else {
                "\r\n"
            };
            (&caller).write_all(head(&mut answer)?.replacen("\r\n", tag, 1).as_bytes())?;
            io::copy(&mut answer, &mut &caller).map(drop)
        })
    }

    pub(super) fn calls(&self) -> usize {
        self.calls.load(Ordering::SeqCst)
    }

    fn start(serve: impl Fn(TcpStream) -> io::Result<()> + Send + Sync + 'static) -> Result<Self> {
        let (listener, serve) = (TcpListener::bind(loopback(0))?, Arc::new(serve));
        let front = Self {
            address: listener.local_addr()?,
            calls: Arc::default(),
            has_ended: Arc::default(),
        };
        let (calls, has_ended) = (front.calls.clone(), front.has_ended.clone());
        thread::spawn(move || {
            let callers = listener.incoming().flatten();
            for caller in callers.take_while(|_| !has_ended.load(Ordering::SeqCst)) {
                calls.fetch_add(1, Ordering::SeqCst);
                let serve = serve.clone();
                // The caller sees a failure as a closed connection.
                thread::spawn(move || serve(caller));
            }
        });
        Ok(front)
    }
}

impl Drop for Front {
    fn drop(&mut self) {
        self.has_ended.store(true, Ordering::SeqCst);
        // This wakes the listener, unless it is gone already.
        let _ = TcpStream::connect(self.address);
    }
}

/// Reads the head of a request or an answer.
fn head(from: &mut impl BufRead) -> io::Result<String> {
    let mut text = String::new();
    while from.read_line(&mut text)? > 2 {}
    Ok(text)
}

/// Carries both directions until one ends. `pace` gets the direction and the size of each part.
fn join(caller: &TcpStream, server: &TcpStream, pace: impl Fn(usize, usize) + Sync) {
    let carry = |way, mut from: &TcpStream, mut to: &TcpStream| {
        let mut part = [0; 8192];
        while let Ok(bytes @ 1..) = from.read(&mut part) {
            pace(way, bytes);
            if to.write_all(&part[..bytes]).is_err() {
                break;
            }
        }
        // The other side may have closed first.
        let _ = to.shutdown(Shutdown::Both);
    };
    thread::scope(|scope| {
        scope.spawn(|| carry(0, caller, server));
        carry(1, server, caller);
    });
}
