//! The ports for clients, learners and elections, and the code that they share.

pub mod admin_port;
pub mod client;
pub mod election;
pub mod gate;
pub(crate) mod listeners;
mod login;
pub mod metrics_port;
pub(crate) mod pipelined;
pub mod quorum;
mod request;
mod restore;
mod shipping;
mod sightings;
pub(crate) mod sites;
mod wire;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use rustix::io::Errno;
use rustix::net::sockopt::{
    set_ipv6_v6only, set_socket_keepalive, set_tcp_keepidle, set_tcp_keepintvl,
};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use zoo::network::is_wildcard;

use node_core::limits::{self, Limit};

use crate::addresses::{Addresses, Known};
use crate::certificates::Watched;
use crate::config::tls::Accepts;
use crate::shared::Shared;

/// Host that stands for every address of this machine.
pub(crate) const EVERYWHERE: &str = "0.0.0.0";

/// Number of connections that the system may hold until they are accepted.
const BACKLOG: u32 = 1024;

/// The pause between two attempts to open a port.
pub(crate) const OPEN_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The head start of a call over that to the server's next address. Several fit into
/// [`limits::LEADER_DIAL_MS`].
const HEAD_START: Duration = Duration::from_millis(100);

/// The time after which the log says that a port waits for a lookup.
const SLOW_LOOKUP: Duration = Duration::from_secs(2);

/// Opens a port. A wildcard means every address of both IP versions.
pub(crate) async fn open(
    addresses: &Arc<Addresses>,
    host: &str,
    port: u16,
) -> io::Result<TcpListener> {
    if !is_wildcard(host) {
        return open_host(addresses, host, port).await;
    }
    match open_dual(port) {
        Err(error)
            if error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error())
                || error.kind() == ErrorKind::AddrNotAvailable =>
        {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
        }
        opened => opened,
    }
}

/// Opens a port at the first address of a host that this machine has.
async fn open_host(addresses: &Arc<Addresses>, host: &str, port: u16) -> io::Result<TcpListener> {
    addresses.look_up(host);
    let answer = || addresses.until(host, |it| !it.is_pending || !it.addresses.is_empty());
    if tokio::time::timeout(SLOW_LOOKUP, answer()).await.is_err() {
        tracing::warn!(
            host,
            port,
            "DNS is slow: the port opens when its host name is resolved"
        );
    }
    let known = answer().await;
    let mut failure = known.error();
    for mut address in known.addresses {
        address.set_port(port);
        match TcpListener::bind(address).await {
            Err(error) if error.kind() != ErrorKind::AddrInUse => failure = error,
            opened => return opened,
        }
    }
    Err(failure)
}

fn open_dual(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    set_ipv6_v6only(&socket, false)?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
    socket.listen(BACKLOG)
}

/// Connects to another server. The call comes from `own`, this server's address in the
/// configuration, because the other one's gate expects that. A machine with several addresses might
/// choose another.
///
/// Calls the remembered addresses at once, and new ones as soon as a lookup finds them. Fails when
/// all have failed and no lookup runs.
async fn call(
    addresses: &Arc<Addresses>,
    own: Option<IpAddr>,
    host: &str,
    port: u16,
) -> io::Result<TcpStream> {
    addresses.look_up(host);
    let (mut calls, mut called, mut failed) = (JoinSet::new(), Vec::new(), Vec::new());
    let mut failure = None;
    loop {
        let known = addresses.known(host);
        let is_over =
            |it: &Known| !it.is_pending && it.addresses.iter().all(|to| failed.contains(to));
        if is_over(&known) {
            return Err(failure.unwrap_or_else(|| known.error()));
        }
        if let Some(&to) = known.addresses.iter().find(|to| !called.contains(*to)) {
            called.push(to);
            calls.spawn(async move { (to, call_address(own, to, port).await) });
        }
        let is_news = |it: &Known| is_over(it) || it.addresses.iter().any(|to| !known.has(to.ip()));
        tokio::select! {
            Some(ended) = calls.join_next() => match ended? {
                (_, Ok(stream)) => return Ok(stream),
                (to, Err(error)) => {
                    failed.push(to);
                    failure = Some(error);
                }
            },
            _ = addresses.until(host, is_news) => {}
            () = tokio::time::sleep(HEAD_START) => {
                // The server may be back at its old address long before a slow lookup ends.
                if calls.is_empty() {
                    called.clear();
                    failed.clear();
                }
            }
        }
    }
}

/// True if a sidecar has passed this call on, so that its address says nothing of the caller. Istio
/// has an address for that, and Linkerd calls from the one that it calls.
pub(crate) fn is_from_sidecar(stream: &TcpStream) -> bool {
    let ip = |it: io::Result<SocketAddr>| it.ok().map(|it| it.ip().to_canonical());
    let ends = ip(stream.peer_addr()).zip(ip(stream.local_addr()));
    ends.is_some_and(|(from, to)| ISTIO.contains(&from) || from == to && !from.is_loopback())
}

const ISTIO: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(127, 0, 0, 6)),
    IpAddr::V6(Ipv6Addr::new(0, 0, 0, 0, 0, 0, 0, 6)),
];

/// The address of a connection's other end. A sidecar has Istio's, which is a loopback address.
fn source_of(stream: &TcpStream) -> io::Result<IpAddr> {
    match is_from_sidecar(stream) {
        true => Ok(ISTIO[0]),
        false => Ok(stream.peer_addr()?.ip().to_canonical()),
    }
}

async fn call_address(own: Option<IpAddr>, mut to: SocketAddr, port: u16) -> io::Result<TcpStream> {
    to.set_port(port);
    let socket = match to {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    let kind = |address: IpAddr| (address.is_ipv4(), address.is_loopback());
    if let Some(own) = own.filter(|own| *own != to.ip() && kind(*own) == kind(to.ip())) {
        // Behind NAT this fails, because the machine does not have that address. The system chooses
        // one then.
        let _ = socket.bind(SocketAddr::new(own, 0));
    }
    socket.connect(to).await
}

/// Makes a connection to another server notice when it is broken: sent data must be acknowledged
/// within `ack_timeout`, and the system probes an idle connection. Small packets are sent at once.
pub(crate) fn guard(stream: &TcpStream, ack_timeout: Duration) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let probe = Duration::from_secs(limits::PEER_PROBE_S);
    set_socket_keepalive(stream, true)?;
    set_tcp_keepidle(stream, probe)?;
    set_tcp_keepintvl(stream, probe)?;
    web::set_ack_timeout(stream, ack_timeout)
}

/// Accepts the next connection. IPv4 peers keep their IPv4 address. After an error such as EMFILE
/// it pauses, so that the loop does not spin.
pub(crate) async fn accept(listener: &TcpListener) -> Option<(TcpStream, SocketAddr)> {
    match listener.accept().await {
        Ok((stream, from)) => {
            let ip = from.ip().to_canonical();
            Some((stream, SocketAddr::new(ip, from.port())))
        }
        Err(error) => {
            tracing::warn!(%error, "could not accept a connection; trying again");
            tokio::time::sleep(Duration::from_millis(20)).await;
            None
        }
    }
}

/// The TLS of an HTTP port that takes these connections.
fn https(
    shared: &Arc<Shared>,
    certificates: Option<Arc<Watched>>,
    accepts: Accepts,
) -> Option<Arc<web::Tls>> {
    let (shared, certificates) = (
        shared.clone(),
        certificates.filter(|_| accepts != Accepts::Plain)?,
    );
    Some(Arc::new(web::Tls {
        config: Box::new(move || certificates.current().server.clone()),
        allows_plain: accepts == Accepts::Both,
        refused: Box::new(move |from, why| {
            shared
                .metrics
                .reached(Limit::Tls, &format!("{from}: {why}"))
        }),
    }))
}

/// Makes room to read from a socket. A frame keeps its whole buffer alive while it waits for its
/// commit, so a buffer that is still in use is filled before another is allocated.
fn make_room(input: &mut BytesMut, bytes: usize) {
    let has_some = input.capacity() - input.len() >= bytes / 4;
    if !input.try_reclaim(bytes) && !has_some {
        input.reserve(bytes);
    }
}
