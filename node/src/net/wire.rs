//! A connection between two servers, with or without TLS, before any message of the protocol.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use node_core::limits::{self, Limit};
use rustix::net::{RecvFlags, recv};
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use crate::config::tls::Accepts;
use crate::shared::Shared;

/// The connection.
pub(super) enum Wire {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// The receiving side of a [`Wire`].
pub(super) type Reading = Box<dyn AsyncRead + Send + Unpin>;

/// The sending side of a [`Wire`]. TLS may hold bytes back until they are flushed.
pub(super) type Writing = Box<dyn AsyncWrite + Send + Unpin>;

/// Both sides.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

impl Wire {
    /// Does the handshake with a caller, if the port and the caller's first byte ask for one. Only
    /// a caller that `is_stranger` waits in line for it, so a known server does not wait behind a
    /// flood.
    pub(super) async fn accept(
        shared: &Shared,
        stream: TcpStream,
        is_stranger: bool,
    ) -> io::Result<Self> {
        let Some(certificates) = &shared.certificates.servers else {
            return Ok(Self::Plain(stream));
        };
        if !web::begins_with_tls(&stream).await? {
            return match shared.config.tls.server_ports {
                Accepts::Plain | Accepts::Both => Ok(Self::Plain(stream)),
                Accepts::Tls => Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "it does not use TLS",
                )),
            };
        }
        stream.set_nodelay(true)?;
        let acceptor = TlsAcceptor::from(certificates.current().server.clone());
        let stream = match is_stranger {
            true => web::in_turn(acceptor.accept(stream)).await?,
            false => acceptor.accept(stream).await?,
        };
        Ok(Self::Tls(Box::new(stream.into())))
    }

    /// Connects to another server at the first of its hosts that answers, and returns that host,
    /// too. The `timeout` is for TCP alone. With TLS, the addresses at which it was seen come after
    /// those. They are tried again for as long as another call waits.
    pub(super) async fn dial(
        shared: &Arc<Shared>,
        hosts: &[(String, u16)],
        timeout: Duration,
    ) -> io::Result<(String, Self)> {
        let listed = hosts.iter().map(|it| (it, it.0.clone(), timeout));
        // Behind NAT such an address is silent, and must not hold up the next try for long.
        let brief = timeout.min(Duration::from_millis(limits::LEADER_DIAL_MS));
        let seen =
            || {
                let hosts = hosts.iter().filter(|_| shared.config.tls.dials);
                Vec::from_iter(hosts.filter_map(|it| {
                    Some((it, shared.addresses.seen_at(&it.0)?.to_string(), brief))
                }))
            };
        let mut places = VecDeque::from_iter(listed.chain(seen()));
        let pause = Duration::from_millis(limits::ELECTION_RECALL_MS);
        let mut again_at = Instant::now() + pause;
        let (mut calls, mut failure) = (JoinSet::new(), io::ErrorKind::NotFound.into());
        loop {
            if places.is_empty() && again_at <= Instant::now() {
                places.extend(seen());
                // A handshake that hangs has no timeout of its own, so such calls must not pile up.
                again_at = Instant::now() + pause * u32::try_from(calls.len()).unwrap_or(u32::MAX);
            }
            if let Some(((host, port), place, timeout)) = places.pop_front() {
                let (shared, host, port) = (shared.clone(), host.clone(), *port);
                calls.spawn(async move {
                    let wire = Self::dial_host(&shared, &host, &place, port, timeout).await;
                    wire.map(|wire| (host, wire))
                });
            }
            match tokio::time::timeout(super::HEAD_START, calls.join_next()).await {
                Ok(Some(ended)) => match ended? {
                    Ok(dialled) => return Ok(dialled),
                    Err(error) => failure = error,
                },
                Ok(None) => return Err(failure),
                Err(_) => {}
            }
        }
    }

    /// Calls a name or an address, the `place`. With TLS, the server's certificate must name
    /// `host`.
    async fn dial_host(
        shared: &Shared,
        host: &str,
        place: &str,
        port: u16,
        timeout: Duration,
    ) -> io::Result<Self> {
        let own = shared.status.lock().own_address;
        let call = super::call(&shared.addresses, own, place, port);
        let stream = tokio::time::timeout(timeout, call).await??;
        stream.set_nodelay(true)?;
        if !shared.config.tls.dials {
            return Ok(Self::Plain(stream));
        }
        let config = shared
            .certificates
            .servers
            .as_ref()
            .and_then(|it| it.current().client.clone());
        let connector = TlsConnector::from(
            config.expect("a server that dials TLS has started with a trust store"),
        );
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let stream = connector.connect(name, stream).await.inspect_err(|error| {
            shared.metrics.reached(
                Limit::Tls,
                &format!("{host}:{port}, which this server has called: {error}"),
            );
        })?;
        Ok(Self::Tls(Box::new(stream.into())))
    }

    /// The other server's certificate, if there is TLS. It is trusted, but may be anybody's.
    pub(super) fn certificate(&self) -> Option<&CertificateDer<'static>> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => stream.get_ref().1.peer_certificates()?.first(),
        }
    }

    pub(super) fn socket(&self) -> &TcpStream {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.get_ref().0,
        }
    }

    /// True if the other side has closed the connection, and the socket holds nothing more to read.
    pub(super) fn has_hung_up(&self) -> bool {
        let flags = RecvFlags::PEEK | RecvFlags::DONTWAIT;
        matches!(recv(self.socket(), &mut [0_u8; 1], flags), Ok((_, 0)))
    }

    pub(super) fn stream(&mut self) -> &mut dyn Stream {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream,
        }
    }

    pub(super) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        crate::link::send(self.stream(), bytes).await
    }

    pub(super) fn split(self) -> (Reading, Writing) {
        match self {
            Self::Plain(stream) => {
                let (read, write) = stream.into_split();
                (Box::new(read), Box::new(write))
            }
            Self::Tls(stream) => {
                let (read, write) = tokio::io::split(*stream);
                (Box::new(read), Box::new(write))
            }
        }
    }

    /// Closes so that the other side gets all that was sent. Java sends more after a handshake of
    /// TLS 1.3, and gives up the connection unread if that fails.
    pub(super) async fn hang_up(self) {
        let Self::Tls(mut stream) = self else { return };
        let close = async {
            stream.shutdown().await?;
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        // However it ends, the connection is closed.
        let _ = tokio::time::timeout(Duration::from_millis(limits::LINK_CLOSE_MS), close).await;
    }
}
