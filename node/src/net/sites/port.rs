//! Home's port for sites. It may be open to the internet, so it is apart from the quorum port and
//! takes only TLS.
//!
//! A site is known by the fingerprint of its certificate, and not by a CA. So its key opens no
//! other port, and is worth nothing once it has left the list. The core screens what an admitted
//! site sends.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::limits::{self, Limit};
use node_core::proto::quorum::Packet;
use node_core::zxid::ServerId;
use rustix::net::sockopt::set_ipv6_v6only;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use zoo::home::Household;
use zoo::site::{Admission, Hello, MemberState, Reception, Reply};

use super::{read_line, send_line};
use crate::certificates::Watched;
use crate::inbox::{Message, Report};
use crate::net::gate::{Gate, Greeting};
use crate::net::quorum::{self, Arrived, LinkNumbers};
use crate::net::wire::Wire;
use crate::net::{BACKLOG, OPEN_AGAIN_AFTER};
use crate::shared::Shared;

/// The port, which opens when the first site is admitted. So that needs no restart.
pub(crate) struct SitePort {
    pub(crate) shared: Arc<Shared>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) report: Report,
    pub(crate) numbers: LinkNumbers,
    /// The address of the quorum port.
    pub(crate) host: IpAddr,
    /// How long a site may be silent.
    pub(crate) time_limit: Duration,
}

/// A caller that has proved its key, and sent its first line.
struct Caller {
    wire: Wire,
    input: BytesMut,
    from: SocketAddr,
    fingerprint: String,
    hello: Hello,
}

impl SitePort {
    /// Serves for ever.
    pub(crate) async fn run(self) {
        let (this, mut live) = (Arc::new(self), None);
        let mut wanted = this.shared.sites.admitted.subscribe();
        loop {
            let port = Some(wanted.borrow_and_update().clone());
            let port = port.filter(|it| !it.sites.is_empty()).map(|it| it.port);
            if port != live.as_ref().map(|(port, _)| *port) {
                // A set, so that the task ends when it is dropped.
                live = port.map(|port| (port, tokio::task::JoinSet::new()));
                if let Some((port, task)) = &mut live {
                    task.spawn(this.clone().listen(*port));
                }
            }
            wanted.changed().await.expect("self has the sender");
        }
    }

    async fn listen(self: Arc<Self>, port: u16) {
        let Some(certificates) = self.shared.certificates.servers.clone() else {
            return tracing::error!(
                "sites is set, but this server has no certificate to show them; set sslQuorum=true"
            );
        };
        let quorum = self.shared.config.quorum.as_ref();
        if quorum.is_some_and(|it| !it.options.has_masters()) {
            tracing::warn!(
                "observerMaster.minObservers is 0, so only the leader serves sites, and followers hang up on them. Remove the key to spread their load"
            );
        }
        let listener = open_when_free(SocketAddr::new(self.host, port)).await;
        let places = Arc::new(Semaphore::new(limits::QUORUM_LINKS));
        let check = |stream, from| self.clone().greet(certificates.clone(), stream, from);
        let enter = |caller: Caller| match places.clone().try_acquire_owned() {
            Ok(place) => drop(tokio::spawn(self.clone().serve(caller, place))),
            Err(_) => self
                .shared
                .metrics
                .reached(Limit::Connections, &caller.from),
        };
        self.gate.accept_checked(listener, check, enter).await;
    }

    /// Lets in a caller whose key is admitted, and tells any other why not.
    async fn greet(
        self: Arc<Self>,
        certificates: Arc<Watched>,
        stream: TcpStream,
        from: SocketAddr,
    ) -> Option<Caller> {
        crate::net::guard(&stream, self.time_limit).ok()?;
        let acceptor = TlsAcceptor::from(certificates.current().for_pinned_callers.clone());
        // Health checks and scanners fail here all the time, so that is no news.
        let stream = web::in_turn(acceptor.accept(stream)).await.ok()?;
        let (mut wire, mut input) = (Wire::Tls(Box::new(stream.into())), BytesMut::new());
        let fingerprint = tls::fingerprint(wire.certificate()?);
        let line = read_line(&mut wire, &mut input, |line| Some(line.to_owned()));
        let line = line.await.ok()?;
        if Hello::is_below_floor(&line) {
            let who = format!("{from}, a site that {}", zoo::BELOW_FLOOR);
            self.shared.metrics.reached(Limit::UnknownServer, &who);
        }
        let hello = Hello::parse(&line)?;
        let id = hello.id;
        if self.admission(&fingerprint, id).is_none() {
            let who = format!(
                "{from}, which calls as server {id} of a site with the certificate {fingerprint}"
            );
            self.shared.metrics.reached(Limit::UnknownServer, &who);
            send_line(&mut wire, Reply::from(Reception::Refused))
                .await
                .ok()?;
            wire.hang_up().await;
            return None;
        }
        Some(Caller {
            wire,
            input,
            from,
            fingerprint,
            hello,
        })
    }

    fn admission(&self, fingerprint: &str, id: u8) -> Option<Admission> {
        let admitted = self.shared.sites.admitted.borrow();
        admitted.find(fingerprint, id).cloned()
    }

    async fn serve(self: Arc<Self>, caller: Caller, _place: OwnedSemaphorePermit) {
        let from = caller.from;
        let ended = match caller.hello.learns {
            true => self.teach(caller).await,
            false => self.take_reports(caller).await,
        };
        if let Err(error) = ended {
            tracing::debug!(%from, %error, "a site's connection has ended");
        }
    }

    async fn take_reports(&self, mut caller: Caller) -> io::Result<()> {
        while self.answer(&mut caller).await? {
            let next = read_line(&mut caller.wire, &mut caller.input, Hello::parse);
            caller.hello = timeout(self.time_limit, next).await??;
        }
        caller.wire.hang_up().await;
        Ok(())
    }

    /// Hands the connection to the core, and ends it when its key is no longer admitted.
    async fn teach(&self, mut caller: Caller) -> io::Result<()> {
        if !self.answer(&mut caller).await? {
            caller.wire.hang_up().await;
            return Ok(());
        }
        let greeting = timeout(self.time_limit, greeting(&mut caller)).await??;
        let (fingerprint, id) = (caller.fingerprint, caller.hello.id);
        let mut admitted = self.shared.sites.admitted.subscribe();
        let revoked = async move {
            let is_gone = admitted.wait_for(|it| it.find(&fingerprint, id).is_none());
            drop(is_gone.await);
            tracing::info!(
                server = id,
                "a site is no longer admitted: closed its connection"
            );
        };
        let arrived = Arrived {
            packets: vec![greeting],
            input: caller.input,
        };
        let link = self.numbers.next_of_site();
        let (shared, report) = (self.shared.clone(), self.report.clone());
        quorum::run_until(link, caller.wire, arrived, (shared, report), revoked).await;
        Ok(())
    }

    /// Answers the caller's last line. Returns true if it may go on.
    async fn answer(&self, caller: &mut Caller) -> io::Result<bool> {
        let (shared, hello) = (&self.shared, &caller.hello);
        let Some(site) = self.admission(&caller.fingerprint, hello.id) else {
            send_line(&mut caller.wire, Reply::from(Reception::Refused)).await?;
            return Ok(false);
        };
        let (is_serving, ensemble) = {
            let status = shared.status.lock();
            (status.serving, status.ensemble.map(i64::cast_unsigned))
        };
        let is_promoted = hello.progress.state == MemberState::Promoted;
        if is_serving || is_promoted {
            self.note(&site, hello);
        }
        // Its next call may reach a server that has a leader, or has not heard the news.
        if !is_serving || is_promoted {
            send_line(&mut caller.wire, Reply::from(Reception::Busy)).await?;
            return Ok(false);
        }
        let reception = match site.edition == hello.edition {
            true => Reception::Welcome,
            false => Reception::Outdated,
        };
        let zxid = shared.replica.read().last_zxid().0.cast_unsigned();
        let household = Household::new(ensemble, &shared.sites.admitted.borrow().sites);
        let line = format!("{} {household}", Reply { reception, zxid });
        send_line(&mut caller.wire, line).await?;
        Ok(true)
    }

    fn note(&self, site: &Admission, hello: &Hello) {
        let visits = &self.shared.sites.visits;
        let is_news = visits.lock().note(Instant::now(), site, hello.clone());
        if is_news {
            tracing::error!(
                site = site.name,
                "a site was promoted, and is an ensemble of its own. Make this ensemble its site, or remove it from sites to go on without it"
            );
            self.report.send(Message::SitePromoted);
        }
    }
}

/// The first packet, which must name the id that was admitted.
async fn greeting(caller: &mut Caller) -> io::Result<Packet> {
    loop {
        match Packet::take(&mut caller.input).map_err(io::Error::other)? {
            Some(packet) if packet.id() == Some(ServerId(caller.hello.id.into())) => {
                return Ok(packet);
            }
            Some(_) => return Err(io::Error::other("its first packet names another server")),
            None if caller.wire.stream().read_buf(&mut caller.input).await? == 0 => {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            None => {}
        }
    }
}

async fn open_when_free(address: SocketAddr) -> TcpListener {
    let mut is_logged = false;
    loop {
        match open(address) {
            Ok(listener) => {
                tracing::info!(%address, "the port for sites is open");
                return listener;
            }
            Err(error) if !std::mem::replace(&mut is_logged, true) => {
                tracing::error!(%address, %error, "cannot open the port for sites: retrying every second. Free it, or change sites.port");
            }
            Err(_) => {}
        }
        tokio::time::sleep(OPEN_AGAIN_AFTER).await;
    }
}

fn open(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if address.is_ipv6() {
        set_ipv6_v6only(&socket, false)?;
    }
    socket.set_reuseaddr(true)?;
    // Voters on one machine share the port, and the kernel balances the calls. So they have one
    // address, too.
    socket.set_reuseport(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}
