//! A site's calls to its home. Each reads the files in `site.dir` anew, so a new key, CA or address
//! needs no restart.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::limits;
use node_core::peer::effect::{Input, LinkId};
use rustls::pki_types::ServerName;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use zoo::home::Household;
use zoo::site::{Hello, MemberState, Reception, Reply};

use super::{read_line, send_line};
use crate::config::site::SiteFiles;
use crate::inbox::{Message, Report};
use crate::net::quorum::{self, Arrived};
use crate::net::wire::Wire;
use crate::shared::Shared;
use crate::sites::Own;

/// Opens the connection from which this server learns.
pub(crate) async fn dial(link: LinkId, shared: Arc<Shared>, report: Report) {
    let learn = async {
        let mut call = Call::begin(&shared).await?;
        let reply = call.say_hello(&shared, true).await?;
        let is_admitted = reply.reception.is_admitted().then_some(call);
        is_admitted.ok_or_else(|| io::Error::other(reply.to_string()))
    };
    match learn.await {
        Ok(Call { wire, input, .. }) => {
            let arrived = Arrived {
                packets: Vec::new(),
                input,
            };
            quorum::run(link, wire, arrived, shared, report).await;
        }
        Err(error) => {
            // `keep_in_touch` fails for the same reason, and logs it once.
            tracing::debug!(%error, "cannot learn from home");
            report.send(Message::Peer(Input::LinkDown(link)));
        }
    }
}

/// Tells home this server's progress, and learns home's, for ever.
pub(crate) async fn keep_in_touch(shared: Arc<Shared>) {
    loop {
        match exchange_lines(&shared).await {
            // No pause: a new Secret may be the end of this member, and home must hear that.
            Ok(Ended::ByNewFiles) => continue,
            Ok(Ended::ByHome) => {}
            Err(error) => {
                let cause = error.get_ref().and_then(|it| it.downcast_ref());
                let reception = match cause {
                    Some(rustls::Error::InvalidCertificate(_)) => Reception::Untrusted,
                    _ => Reception::Unreachable,
                };
                note(&shared, reception.into(), Some(&error));
            }
        }
        tokio::time::sleep(REPORT_EVERY).await;
    }
}

/// After the promotion: keeps telling the former home, which may return at any time. Each call may
/// reach another of its voters.
pub(crate) async fn tell_former_home(shared: Arc<Shared>) {
    let mut was_heard = false;
    loop {
        let told = async { Call::begin(&shared).await?.say_hello(&shared, false).await };
        let told = told.await;
        let is_heard = told.is_ok_and(|it| it.reception != Reception::Refused);
        if is_heard && !was_heard {
            tracing::warn!("the former home runs, and was told of the promotion");
        }
        was_heard = is_heard;
        tokio::time::sleep(REPORT_EVERY).await;
    }
}

/// Why an exchange of lines is over.
enum Ended {
    ByHome,
    ByNewFiles,
}

async fn exchange_lines(shared: &Arc<Shared>) -> io::Result<Ended> {
    let mut call = Call::begin(shared).await?;
    loop {
        let reply = call.say_hello(shared, false).await?;
        note(shared, reply, None);
        if !reply.reception.is_admitted() {
            return Ok(Ended::ByHome);
        }
        // Home takes a member that falls silent without a word for one that serves old data.
        let is_leaving = timeout(REPORT_EVERY, shared.sites.leaving.notified())
            .await
            .is_ok();
        if !is_leaving && read_files(shared).await? != call.files {
            return Ok(Ended::ByNewFiles);
        }
    }
}

fn note(shared: &Shared, reply: Reply, error: Option<&io::Error>) {
    let applied = shared.replica.read().last_zxid();
    if !shared
        .sites
        .home
        .lock()
        .note(Instant::now(), reply, applied)
    {
        return;
    }
    let error = error.map(tracing::field::display);
    let problem = match reply.reception {
        Reception::Welcome => return tracing::info!("in contact with home"),
        Reception::Outdated => "home has newer files for this site; copy its Secret again",
        Reception::Refused => {
            "home refuses this server: the site was removed, or has another key or other server ids. Copy its Secret again"
        }
        Reception::Untrusted => {
            "home's certificate is not trusted: it has a new CA, or the address leads elsewhere. Copy the site's Secret again"
        }
        Reception::Busy => "home has no leader",
        Reception::Unreachable | Reception::Pending => {
            "cannot reach home; check its address, and the network in between"
        }
    };
    tracing::warn!(error, "{problem}");
}

/// A connection to home, with the files that it was made from.
struct Call {
    wire: Wire,
    input: BytesMut,
    files: SiteFiles,
}

impl Call {
    async fn begin(shared: &Arc<Shared>) -> io::Result<Self> {
        let files = read_files(shared).await?;
        let (config, name) = files.tls().map_err(io::Error::other)?;
        let connector = TlsConnector::from(config);
        // Each call begins at another address, because a voter that answers may not serve.
        let mut addresses = files.addresses.clone();
        let turn = shared.sites.home.lock().next_turn();
        addresses.rotate_left(turn % files.addresses.len());
        let attempts = addresses.into_iter().map(|(host, port)| {
            let (shared, connector) = (shared.clone(), connector.clone());
            // A proxy routes by the name in the handshake, which cannot be an IP address.
            let name = match ServerName::try_from(host.clone()) {
                Ok(called @ ServerName::DnsName(_)) => called,
                _ => name.clone(),
            };
            let connect = async move {
                let stream = crate::net::call(&shared.addresses, None, &host, port).await?;
                crate::net::guard(&stream, shared.time_limit(limits::LEADER_UNACKNOWLEDGED_MS))?;
                connector.connect(name, stream).await
            };
            async { timeout(CONNECT_TIME, connect).await? }
        });
        let stream = race(Vec::from_iter(attempts)).await?;
        let (wire, input) = (Wire::Tls(Box::new(stream.into())), BytesMut::new());
        Ok(Self { wire, input, files })
    }

    async fn say_hello(&mut self, shared: &Shared, learns: bool) -> io::Result<Reply> {
        let (id, own) = {
            let status = shared.status.lock();
            (status.my_id, Own::from(&*status))
        };
        let mut hello = Hello {
            learns,
            id: u8::try_from(id.0).map_err(|_| io::Error::other("myid is above 255"))?,
            edition: self.files.edition.clone(),
            progress: shared
                .sites
                .home
                .lock()
                .contact(Instant::now(), own)
                .progress,
        };
        if shared.config.site_dir().is_none() {
            hello.progress.state = MemberState::Promoted;
        }
        let exchange = async {
            send_line(&mut self.wire, hello).await?;
            let parse = |line: &str| Some((Reply::parse(line)?, Household::behind_reply(line)));
            read_line(&mut self.wire, &mut self.input, parse).await
        };
        let (reply, household) = timeout(ANSWER_TIME, exchange).await??;
        if reply.reception.is_admitted() {
            shared.sites.home.lock().household = household;
        }
        Ok(reply)
    }
}

/// Returns the first attempt that succeeds, or else the last error. Each has a head start over the
/// next. A load balancer may list an address that drops all packets, and clients are held for less
/// time than it takes to give that up.
async fn race<T: Send + 'static>(
    attempts: Vec<impl Future<Output = io::Result<T>> + Send + 'static>,
) -> io::Result<T> {
    let (mut attempts, mut running) = (attempts.into_iter(), JoinSet::new());
    let mut failure = ErrorKind::NotFound.into();
    loop {
        if let Some(next) = attempts.next() {
            running.spawn(next);
        }
        match timeout(HEAD_START, running.join_next()).await {
            Ok(None) => return Err(failure),
            Ok(Some(ended)) => match ended? {
                Ok(won) => return Ok(won),
                Err(error) => failure = error,
            },
            Err(_elapsed) => {}
        }
    }
}

async fn read_files(shared: &Shared) -> io::Result<SiteFiles> {
    let quorum = shared.config.quorum.as_ref();
    let dir = quorum.and_then(|it| it.site_dir.clone().or(it.former_home.clone()));
    let dir = dir.expect("only a site calls home");
    spawn_blocking(move || SiteFiles::read(&dir))
        .await?
        .map_err(io::Error::other)
}

/// Also keeps the connection from being idle, which load balancers and NAT would end.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// For TCP and TLS: three round trips around the world, and a lost packet. TCP's own retries get
/// rare, and would miss the link's return.
const CONNECT_TIME: Duration = Duration::from_secs(3);
/// As in RFC 8305. Most calls between regions are through by then.
const HEAD_START: Duration = Duration::from_millis(250);
/// On a full link, a line waits behind the writes in each router's queue.
const ANSWER_TIME: Duration = Duration::from_secs(8);

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_that_never_answers_holds_up_no_other() {
        let attempt = |outcome: Option<io::Result<u8>>| async move {
            match outcome {
                Some(outcome) => outcome,
                None => std::future::pending().await,
            }
        };
        let refused = || Some(Err(ErrorKind::ConnectionRefused.into()));
        let mixed = [None, refused(), Some(Ok(3))].map(attempt);
        assert_eq!(race(mixed.into()).await.unwrap(), 3);
        let failed = race([refused(), refused()].map(attempt).into()).await;
        assert_eq!(failed.unwrap_err().kind(), ErrorKind::ConnectionRefused);
    }
}
