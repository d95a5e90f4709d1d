//! Serves HTTP to callers that nobody has checked. It limits their number and their memory, and
//! knows no route.
//!
//! A connection carries one request, so a caller cannot queue up work. If there are too many
//! connections, an old one is closed. Otherwise a few idle callers could keep probes and Prometheus
//! out.

mod client;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::Poll;
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsAcceptor;

pub use client::get;

/// The most bytes of a request's head.
const HEAD_BYTES: usize = 32 * 1024;

/// The time in which it must arrive, and for which a caller may read nothing of its answer.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The time for a TLS handshake before that.
const HANDSHAKE: Duration = Duration::from_secs(10);

/// How far a caller has come that is no longer silent.
const SHAKES_HANDS: u8 = 1;
const HAS_ASKED: u8 = 2;

/// The TLS of a port.
pub struct Tls {
    /// Returns the configuration for the next connection.
    pub config: Box<dyn Fn() -> Arc<ServerConfig> + Send + Sync>,
    /// True if callers may do without TLS.
    pub allows_plain: bool,
    /// Is told of each caller that is refused.
    pub refused: Refused,
}

type Refused = Box<dyn Fn(SocketAddr, &io::Error) + Send + Sync>;

/// An extension of each request: the certificates that the caller has shown, its own first.
#[derive(Clone, Debug, Default)]
pub struct Chain(pub Vec<CertificateDer<'static>>);

/// Listens at an address. `[::]` stands for both versions of IP, or for the one that the kernel
/// has.
pub async fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    match TcpListener::bind(address).await {
        Err(_) if address.ip() == std::net::Ipv6Addr::UNSPECIFIED => {
            TcpListener::bind(("0.0.0.0", address.port())).await
        }
        bound => bound,
    }
}

/// Waits for a caller's first byte, and leaves it unread. True if it is that of TLS. No other
/// protocol on our ports begins with it.
pub async fn begins_with_tls(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    match stream.peek(&mut first).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(first == [0x16]),
    }
}

/// Runs a stranger's TLS handshake, and lets all other tasks of the thread run after each of its
/// steps. A step can take milliseconds, and dozens of callers can be ready at once.
pub async fn in_turn<T>(handshake: impl Future<Output = T>) -> T {
    thread_local! {
        static LINE: Arc<tokio::sync::Mutex<()>> = Arc::default();
    }
    let mut handshake = pin!(handshake);
    loop {
        let first = LINE.with(Arc::clone).lock_owned().await;
        tokio::task::yield_now().await;
        let mut first = Some(first);
        // Tries once, leaves the line, and returns when the handshake can go on.
        let step = poll_fn(|cx| match first.take() {
            Some(_first) => handshake.as_mut().poll(cx).map(Some),
            None => Poll::Ready(None),
        });
        if let Some(done) = step.await {
            return done;
        }
    }
}

/// Serves up to `most` connections at a time, until this future is dropped. Requests have the
/// caller's address as [`ConnectInfo`].
pub async fn serve(listener: TcpListener, routes: Router, most: usize) -> Infallible {
    serve_with(listener, routes, most, None).await
}

/// Like [`serve`], with TLS if there is any.
pub async fn serve_with(
    listener: TcpListener,
    routes: Router,
    most: usize,
    tls: Option<Arc<Tls>>,
) -> Infallible {
    let mut tasks = JoinSet::new();
    // Oldest first, each with how far its caller has come. One that is still silent goes first.
    let mut open = VecDeque::<(AbortHandle, Arc<AtomicU8>)>::new();
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "could not accept an HTTP connection; trying again");
                tokio::time::sleep(Duration::from_millis(20)).await;
                continue;
            }
        };
        while tasks.try_join_next().is_some() {}
        open.retain(|(task, _)| !task.is_finished());
        if open.len() >= most {
            let oldest = (0..open.len())
                .min_by_key(|at| open[*at].1.load(Ordering::Relaxed))
                .unwrap_or(0);
            open.remove(oldest).inspect(|(task, _)| task.abort());
        }
        let progress = Arc::<AtomicU8>::default();
        let task = tasks.spawn(admit(
            stream,
            from,
            tls.clone(),
            routes.clone(),
            progress.clone(),
        ));
        open.push_back((task, progress));
        // The new connection gets its turn before it can be the oldest.
        tokio::task::yield_now().await;
    }
}

/// Makes the system end a connection whose data stays unacknowledged for this long. Only Linux can
/// be asked for that.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub fn set_ack_timeout(stream: &TcpStream, timeout: Duration) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::net::sockopt::set_tcp_user_timeout(
        stream,
        u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX),
    )?;
    Ok(())
}

async fn admit(
    stream: TcpStream,
    from: SocketAddr,
    tls: Option<Arc<Tls>>,
    routes: Router,
    progress: Arc<AtomicU8>,
) {
    // A socket that refuses this is about to close.
    let _ = set_ack_timeout(&stream, TIMEOUT);
    let Some(tls) = tls else {
        return answer(stream, from, Chain::default(), routes, progress).await;
    };
    let until = Instant::now() + HANDSHAKE;
    match timeout_at(until, begins_with_tls(&stream)).await {
        Ok(Ok(true)) => progress.store(SHAKES_HANDS, Ordering::Relaxed),
        Ok(Ok(false)) if tls.allows_plain => {
            return answer(stream, from, Chain::default(), routes, progress).await;
        }
        Ok(Ok(false)) => return (tls.refused)(from, &io::Error::other("it does not use TLS")),
        Ok(Err(_)) | Err(_) => return,
    }
    let accepted = timeout_at(
        until,
        in_turn(TlsAcceptor::from((tls.config)()).accept(stream)),
    )
    .await;
    match accepted {
        Ok(Ok(stream)) => {
            let chain = stream
                .get_ref()
                .1
                .peer_certificates()
                .unwrap_or_default()
                .to_vec();
            answer(stream, from, Chain(chain), routes, progress).await;
        }
        Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidData => (tls.refused)(from, &error),
        // The caller has left, or is silent.
        Ok(Err(_)) | Err(_) => {}
    }
}

async fn answer(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    from: SocketAddr,
    chain: Chain,
    routes: Router,
    progress: Arc<AtomicU8>,
) {
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(|mut request: hyper::Request<Incoming>| {
        progress.store(HAS_ASKED, Ordering::Relaxed);
        request.extensions_mut().insert(ConnectInfo(from));
        request.extensions_mut().insert(chain.clone());
        routes.call(request)
    });
    // With `writev`, a body is kept until it is sent, and not copied. So its owner can count its
    // memory.
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(TIMEOUT)
        .max_buf_size(HEAD_BYTES)
        .keep_alive(false)
        .writev(true)
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%from, %error, "an HTTP connection has ended early");
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    async fn ask(address: SocketAddr, request: &[u8]) -> String {
        let (mut stream, mut answer) = (TcpStream::connect(address).await.unwrap(), Vec::new());
        // The server may close before it has read everything.
        let _ = stream.write_all(request).await;
        let _ = stream.read_to_end(&mut answer).await;
        String::from_utf8(answer).unwrap()
    }

    #[tokio::test]
    async fn idle_callers_keep_nobody_out_and_each_gets_one_small_request() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(listener, Router::new().fallback(async || "hello"), 3));
        let mut idle = Vec::new();
        for _ in 0..10 {
            idle.push(TcpStream::connect(address).await.unwrap());
        }
        let twice = b"GET / HTTP/1.1\r\n\r\n".repeat(2);
        assert_eq!(ask(address, &twice).await.matches("hello").count(), 1);
        assert_eq!(idle[0].read(&mut [0]).await.unwrap(), 0, "it was closed");
        let long = format!(
            "GET / HTTP/1.1\r\nX: {}\r\n\r\n",
            "x".repeat(4 * HEAD_BYTES)
        );
        assert!(!ask(address, long.as_bytes()).await.contains("hello"));
    }
}
