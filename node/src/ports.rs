//! Opens the ports of a server, and starts the tasks that listen on them.

use std::io::ErrorKind;
use std::sync::Arc;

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
use crate::net::listeners::{Listeners, Port};
use crate::net::sites::calls;
use crate::net::sites::port::SitePort;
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
    let sync_limit = shared.config.sync_limit();
    let retries = match quorum.election_port_bind_retry {
        0 => u32::MAX,
        retries => retries,
    };
    shared.status.lock().configs = vec![Arc::new(ensemble.config.clone())];
    let gate = Gate::new(shared.clone(), quorum.allow_from.clone(), sync_limit);
    shared
        .addresses
        .note_hosts(ensemble.my_id, &ensemble.config);
    // The lookups of all members run at the same time, and beside that for this server's ports.
    acceptors.spawn(gate.clone().keep_addresses_fresh());
    let listeners = bind_all(shared.clone(), Port::Quorum, retries).await?;
    let serve = |links: quorum::LinkNumbers| {
        let (gate, shared, report) = (gate.clone(), shared.clone(), report.clone());
        move |listener| {
            let (gate, shared, report) = (gate.clone(), shared.clone(), report.clone());
            quorum::listen(gate, listener, shared, report, links.clone(), sync_limit)
        }
    };
    let numbers = quorum::LinkNumbers::default();
    let first = listeners.first().context("a quorum port")?;
    let sites = SitePort {
        shared: shared.clone(),
        gate: gate.clone(),
        report: report.clone(),
        numbers: numbers.clone(),
        host: first.local_addr()?.ip(),
        time_limit: sync_limit,
    };
    if quorum.site_dir.is_none() && quorum.former_home.is_some() {
        acceptors.spawn(calls::tell_former_home(shared.clone()));
    }
    match quorum.site_dir {
        Some(_) => acceptors.spawn(calls::keep_in_touch(shared.clone())),
        None => acceptors.spawn(sites.run()),
    };
    let observer_master = serve(numbers.via_master());
    acceptors
        .spawn(Listeners::new(shared.clone(), Port::Quorum, listeners, serve(numbers)).follow());
    acceptors.spawn(
        Listeners::new(
            shared.clone(),
            Port::ObserverMaster,
            Vec::new(),
            observer_master,
        )
        .follow(),
    );
    let elections = bind_all(shared.clone(), Port::Election, retries).await?;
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
        let (shared, address) = (shared.clone(), address.clone());
        let open = workers.spawn(async move { bind(&shared, &address, what, 0).await });
        open.await?
    };
    let numbers = Arc::new(client::Numbers::default());
    let config = &shared.config;
    for (port, accepts) in [
        (Port::Client, config.tls.client_port),
        (Port::SecureClient, Accepts::Tls),
    ] {
        let listeners = workers.spawn(bind_all(shared.clone(), port, 0)).await??;
        for listener in &listeners {
            tracing::info!(address = %listener.local_addr()?, "{} port open", port.name());
        }
        let serve = {
            let (shared, report, numbers) = (shared.clone(), report.clone(), numbers.clone());
            move |it| client::listen(it, accepts, shared.clone(), report.clone(), numbers.clone())
        };
        let _on_workers = workers.enter();
        acceptors.spawn(Listeners::new(shared.clone(), port, listeners, serve).follow());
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

/// Opens a port at each of its addresses.
async fn bind_all(
    shared: Arc<Shared>,
    port: Port,
    retries: u32,
) -> anyhow::Result<Vec<TcpListener>> {
    let mut listeners = Vec::new();
    for address in port.at_start(&shared.config) {
        listeners.push(bind(&shared, &address, port.name(), retries).await?);
    }
    Ok(listeners)
}

/// Opens a port. Retries up to `retries` times, once a second, because a predecessor may still hold
/// the port.
async fn bind(
    shared: &Shared,
    address: &HostPort,
    what: &str,
    retries: u32,
) -> anyhow::Result<TcpListener> {
    let (host, port) = (address.host.as_str(), address.port);
    let mut tried = 0;
    loop {
        match net::open(&shared.addresses, host, port).await {
            Ok(listener) => return Ok(listener),
            Err(error) if tried < retries => {
                tracing::warn!(host, port, %error, "cannot open the {what} port yet; retrying every second");
                tried += 1;
                tokio::time::sleep(net::OPEN_AGAIN_AFTER).await;
            }
            Err(error) => {
                let fix = match what {
                    "quorum" | "election" if error.kind() == ErrorKind::NotFound => {
                        " (if that name resolves only later, set quorumListenOnAllIPs=true or electionPortBindRetry=0)"
                    }
                    "quorum" | "election" if host != EVERYWHERE => {
                        " (if that is not an address of this machine, set quorumListenOnAllIPs=true)"
                    }
                    _ => "",
                };
                return Err(error)
                    .with_context(|| format!("cannot open the {what} port {host}:{port}{fix}"));
            }
        }
    }
}
