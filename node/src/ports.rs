//! Opens the ports of a server, and starts the tasks that listen on them.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::ServerId;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::config::HostPort;
use crate::config::tls::Accepts;
use crate::inbox::Report;
use crate::net::election::{self, ElectionCommand};
use crate::net::gate::Gate;
use crate::net::{self, EVERYWHERE, admin_port, client, metrics_port, quorum};
use crate::shared::Shared;

/// The members that a server starts with, and its own id.
pub(crate) struct Ensemble {
    pub(crate) my_id: ServerId,
    pub(crate) config: QuorumConfig,
}

pub(crate) async fn open_quorum_ports(
    shared: &Arc<Shared>,
    ensemble: &Ensemble,
    report: &Report,
    acceptors: &mut JoinSet<()>,
) -> anyhow::Result<mpsc::UnboundedSender<ElectionCommand>> {
    let quorum = shared.config.quorum.as_ref().context("an ensemble")?;
    let own = ensemble.config.member(ensemble.my_id);
    let addresses = own.map(|own| own.addresses.clone()).unwrap_or_default();
    let links = Arc::new(quorum::LinkNumbers::default());
    let mut elections = Vec::new();
    let tick_ms = u64::from(shared.config.sessions.tick_time_ms);
    let sync_limit = Duration::from_millis(tick_ms * u64::from(quorum.sync_limit));
    let retries = match quorum.election_port_bind_retry {
        0 => u32::MAX,
        retries => retries,
    };
    shared.status.lock().configs = vec![Arc::new(ensemble.config.clone())];
    let gate = Gate::new(shared.clone(), quorum.allow_from.clone(), sync_limit);
    for address in &addresses {
        let host = if quorum.listen_on_all_ips {
            EVERYWHERE
        } else {
            address.host.as_str()
        };
        let listener = bind(host, address.quorum_port, "quorum", retries).await?;
        acceptors.spawn(quorum::listen(
            gate.clone(),
            listener,
            shared.clone(),
            report.clone(),
            links.clone(),
            sync_limit,
        ));
        elections.push(bind(host, address.election_port, "election", retries).await?);
    }
    shared.status.lock().own_address = match &elections[..] {
        [_] if quorum.listen_on_all_ips => addresses[0].host.parse().ok(),
        [only] => Some(only.local_addr()?.ip()),
        _ => None,
    };
    let (commands, received) = mpsc::unbounded_channel();
    tokio::spawn(election::run(
        ensemble.my_id,
        shared.clone(),
        gate,
        elections,
        ensemble.config.clone(),
        received,
        report.clone(),
    ));
    Ok(commands)
}

pub(crate) async fn open_client_ports(
    shared: &Arc<Shared>,
    report: &Report,
    acceptors: &mut JoinSet<()>,
    workers: &Handle,
) -> anyhow::Result<()> {
    // A port belongs to the threads that open it.
    let open = async |address: &HostPort, what: &'static str| {
        let HostPort { host, port } = address.clone();
        let open = workers.spawn(async move { bind(&host, port, what, 0).await });
        open.await?
    };
    let numbers = Arc::new(client::Numbers::default());
    let config = &shared.config;
    for (address, accepts, what) in [
        (&config.client, config.tls.client_port, "client"),
        (&config.secure_client, Accepts::Tls, "secure client"),
    ] {
        let Some(address) = address else { continue };
        let listener = open(address, what).await?;
        tracing::info!(address = %listener.local_addr()?, "{what} port open");
        acceptors.spawn_on(
            client::listen(
                listener,
                accepts,
                shared.clone(),
                report.clone(),
                numbers.clone(),
            ),
            workers,
        );
    }
    for (address, accepts) in &config.metrics {
        let listener = open(address, "metrics").await?;
        acceptors.spawn_on(
            metrics_port::serve(listener, *accepts, shared.clone()),
            workers,
        );
    }
    if let Some(admin) = &shared.config.admin {
        let listener = open(&admin.address, "AdminServer's").await?;
        tracing::info!(address = %listener.local_addr()?, "AdminServer's port open");
        let serve = admin_port::serve(
            listener,
            admin.clone(),
            shared.clone(),
            report.clone(),
            numbers,
        );
        acceptors.spawn_on(serve, workers);
    }
    Ok(())
}

/// Opens a port. Retries up to `retries` times, once a second, because a predecessor may still hold the port.
async fn bind(host: &str, port: u16, what: &str, retries: u32) -> anyhow::Result<TcpListener> {
    let mut tried = 0;
    loop {
        match net::open(host, port).await {
            Ok(listener) => return Ok(listener),
            Err(error) if tried < retries => {
                tracing::warn!(host, port, %error, "cannot open the {what} port yet; retrying every second");
                tried += 1;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            Err(error) => {
                let cure = match what {
                    "quorum" | "election" if host != EVERYWHERE => {
                        " (if that is not an address of this machine, set quorumListenOnAllIPs=true)"
                    }
                    _ => "",
                };
                return Err(error)
                    .with_context(|| format!("cannot open the {what} port {host}:{port}{cure}"));
            }
        }
    }
}
