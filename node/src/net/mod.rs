//! The ports for clients, learners and elections, and the code that they share.

pub mod admin_port;
pub mod client;
pub mod election;
pub mod gate;
mod login;
pub mod metrics_port;
pub mod quorum;
mod request;
mod restore;
mod wire;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use rustix::io::Errno;
use rustix::net::sockopt::{
    set_ipv6_v6only, set_socket_keepalive, set_tcp_keepidle, set_tcp_keepintvl,
    set_tcp_user_timeout,
};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use node_core::limits::{self, Limit};

use crate::certificates::Watched;
use crate::config::tls::Accepts;
use crate::shared::Shared;

/// Host that stands for every address of this machine.
pub(crate) const EVERYWHERE: &str = "0.0.0.0";

/// Number of connections that the system may hold until they are accepted.
const BACKLOG: u32 = 1024;

/// Opens a port. [`EVERYWHERE`] means every address of both IP versions, and needs no name lookup.
pub(crate) async fn open(host: &str, port: u16) -> io::Result<TcpListener> {
    if host != EVERYWHERE {
        return TcpListener::bind((host, port)).await;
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

fn open_dual(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    set_ipv6_v6only(&socket, false)?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
    socket.listen(BACKLOG)
}

/// Connects to another server. The call comes from `own`, this server's address in the configuration, because the other one's
/// gate expects that. A machine with several addresses might choose another.
pub(crate) async fn call(own: Option<IpAddr>, host: &str, port: u16) -> io::Result<TcpStream> {
    let mut failure = ErrorKind::NotFound.into();
    for to in tokio::net::lookup_host((host, port)).await? {
        match call_address(own, to).await {
            Ok(stream) => return Ok(stream),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

async fn call_address(own: Option<IpAddr>, to: SocketAddr) -> io::Result<TcpStream> {
    let socket = match to {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    let kind = |address: IpAddr| (address.is_ipv4(), address.is_loopback());
    if let Some(own) = own.filter(|own| *own != to.ip() && kind(*own) == kind(to.ip())) {
        // Behind NAT this fails, because the machine does not have that address. The system chooses one then.
        let _ = socket.bind(SocketAddr::new(own, 0));
    }
    socket.connect(to).await
}

/// Makes a connection to another server notice when it is broken: sent data must be acknowledged within `ack_timeout`,
/// and the system probes an idle connection. Small packets are sent at once.
pub(crate) fn guard(stream: &TcpStream, ack_timeout: Duration) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let probe = Duration::from_secs(limits::PEER_PROBE_S);
    set_socket_keepalive(stream, true)?;
    set_tcp_keepidle(stream, probe)?;
    set_tcp_keepintvl(stream, probe)?;
    let timeout_ms = u32::try_from(ack_timeout.as_millis()).unwrap_or(u32::MAX);
    set_tcp_user_timeout(stream, timeout_ms)?;
    Ok(())
}

/// Accepts the next connection. IPv4 peers keep their IPv4 address. After an error such as EMFILE it pauses, so that
/// the loop does not spin.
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

/// Makes room to read from a socket. A frame keeps its whole buffer alive while it waits for its commit, so a buffer that is
/// still in use is filled before another is allocated.
fn make_room(input: &mut BytesMut, bytes: usize) {
    let has_some = input.capacity() - input.len() >= bytes / 4;
    if !input.try_reclaim(bytes) && !has_some {
        input.reserve(bytes);
    }
}
