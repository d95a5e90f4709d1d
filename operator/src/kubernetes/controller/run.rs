//! `zookeeper-operator run`: startup and shutdown.

use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::time::Duration;

use kube::api::ListParams;
use kube::client::ClientBuilder;
use kube::{Api, Client, Config};
use thiserror::Error;
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::oneshot;

use crate::backend::Class;
use crate::crd::ZooKeeperEnsemble;
use crate::monitor::Monitor;
use crate::monitor::metrics::Metrics;
use operator_reconcile::signals::Signals;

use super::caches::Caches;
use super::web::{self, Health};
use super::{Controller, Lanes};
use crate::kubernetes::api::events::Events;
use crate::kubernetes::api::lease::{Keeper, LeaseLost, LeaseName};
use crate::kubernetes::api::traffic::{DEFAULT_RATE, Traffic};
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::ensemble::context::{Context, Crash};
use crate::kubernetes::ensemble::password::Passwords;
use crate::kubernetes::members::Network;
use crate::kubernetes::schedule::update_slots::UpdateSlots;
use crate::kubernetes::{Settings, solr};

/// The options of `zookeeper-operator run`.
#[derive(Clone, Debug)]
pub struct Options {
    /// Namespaces to watch. All if empty.
    pub namespaces: Vec<String>,
    /// Settings that are the same for all ensembles.
    pub settings: Settings,
    /// Where to serve the page, `/metrics`, `/healthz` and `/readyz`.
    pub http_address: SocketAddr,
    /// True if the page answers every caller.
    pub public_page: bool,
    /// Name of the lease.
    pub lease_name: String,
    /// Its namespace. By default the one that the client is configured with.
    pub lease_namespace: Option<String>,
    /// Name of this process as holder of the lease.
    pub identity: String,
    /// Maximum number of concurrent passes.
    pub concurrency: usize,
    /// Maximum number of API requests a second, for each class of urgency.
    pub api_rate: NonZeroU16,
    /// How many ensembles may be updated to a new release at a time.
    pub updates_at_once: usize,
    /// True if the `ZookeeperCluster` objects of Solr's operator get ensembles.
    pub solr: bool,
    /// Where to crash, for tests.
    pub crash: Crash,
}

/// Why the operator ended.
#[derive(Debug, Error)]
pub enum RunError {
    /// There is no configuration for the API server.
    #[error("cannot find the API server: {0}; run the operator in a cluster, or set KUBECONFIG")]
    Config(String),
    /// The API server does not serve ensembles.
    #[error("{0}")]
    NotServed(String),
    /// A port or a signal handler could not be set up.
    #[error("{what}: {error}")]
    Io {
        /// The attempted action, in words.
        what: String,
        /// The error of the operating system.
        error: std::io::Error,
    },
    /// Another operator is active now.
    #[error(transparent)]
    LeaseLost(#[from] LeaseLost),
    /// No namespace can be managed.
    #[error("no ensemble can be managed, because the API server refuses to list what exists:\n{0}")]
    Unread(String),
    /// A part ended that should never end.
    #[error("{0}")]
    Broken(&'static str),
}

/// Runs until a signal says to stop.
pub async fn run(options: Options) -> Result<(), RunError> {
    let mut stop = Signals::new().map_err(|error| RunError::Io {
        what: "listening for signals".into(),
        error,
    })?;
    let monitor = Monitor::default();
    let health = Health::default();
    let listener = web::bind(options.http_address)
        .await
        .map_err(|error| RunError::Io {
            what: format!("listening on {} (--http-address)", options.http_address),
            error,
        })?;
    let pages = web::serve(
        listener,
        monitor.clone(),
        health.clone(),
        options.public_page,
    );
    let config = config().await?;
    let client = |rate| client(config.clone(), &monitor.metrics, rate);
    let namespace = options.lease_namespace.as_ref();
    let lease = LeaseName {
        name: options.lease_name.clone(),
        namespace: namespace.unwrap_or(&config.default_namespace).clone(),
        identity: options.identity.clone(),
    };
    let settings = Settings {
        namespace: Some(config.default_namespace.clone()),
        operator: Some(format!("{}/{}", lease.namespace, lease.name)),
        ..options.settings.clone()
    };
    // The lease has its own client and task, so that nothing else can delay a renewal.
    let (keeper, fence) = Keeper::new(client(DEFAULT_RATE)?, lease);
    let (release, released) = oneshot::channel();
    let mut keeping = tokio::spawn(keeper.keep_until(async {
        // An error means that this process is ending anyway.
        let _ = released.await;
    }));
    let turns = UpdateSlots::new(options.updates_at_once);
    let passwords = Passwords::default();
    let context = |client: Client| Context {
        events: Events::new(client.clone(), &options.identity),
        client,
        members: Network,
        settings: settings.clone(),
        fence: fence.clone(),
        turns: turns.clone(),
        crash: options.crash.clone(),
        passwords: passwords.clone(),
    };
    let lanes = Lanes {
        leaderless: context(client(options.api_rate)?),
        degraded: context(client(options.api_rate)?),
        routine: context(client(options.api_rate)?),
    };
    let work = work(&options, &lanes, &monitor, &health, &mut stop);
    let outcome = tokio::select! {
        outcome = work => outcome,
        lost = &mut keeping => match lost {
            Ok(Some(lost)) => Err(lost.into()),
            Ok(None) | Err(_) => Err(RunError::Broken("the task that renews the lease has ended")),
        },
        () = pages => Err(RunError::Broken("the HTTP server has ended")),
    };
    monitor.metrics.set_lease_held(false);
    if outcome.is_ok() && release.send(()).is_ok() {
        // Errors have been logged, and the lease expires by itself.
        let _ = keeping.await;
    }
    outcome
}

/// Waits for the lease and manages the ensembles until told to stop.
async fn work(
    options: &Options,
    lanes: &Lanes<Network>,
    monitor: &Monitor,
    health: &Health,
    stop: &mut Signals,
) -> Result<(), RunError> {
    let ctx = &lanes.routine;
    tokio::select! {
        ready = stand_by(options, ctx, health) => ready?,
        () = stop.recv() => return Ok(()),
    }
    let (send, triggers) = unbounded_channel();
    let mut caches = Caches::start(&ctx.client, &options.namespaces, &send, health.watches());
    tokio::select! {
        ready = first_read(&caches, health, READ_WITHIN) => ready?,
        () = stop.recv() => return Ok(()),
    }
    monitor.metrics.set_lease_held(true);
    tracing::info!(ensembles = caches.keys().len(), "managing these ensembles");
    let broken = caches.take_tasks();
    let accesses = Box::pin(super::accesses::run(ctx, &caches, &options.namespaces));
    let controller = Controller {
        lanes,
        caches: &caches,
        monitor,
        health,
        concurrency: options.concurrency,
    };
    tokio::select! {
        () = controller.run(triggers, stop.recv()) => Ok(()),
        () = accesses => Err(RunError::Broken("the controller of accesses has ended")),
        () = solr::run(&ctx.client, &ctx.fence, &options.namespaces), if options.solr => {
            Err(RunError::Broken("the watch of ZookeeperClusters has ended"))
        }
        () = broken => Err(RunError::Broken("a watch has ended")),
    }
}

/// Waits until there is something to manage, but not for ever. A new process may have more luck,
/// and people notice a pod that keeps restarting.
async fn first_read(caches: &Caches, health: &Health, limit: Duration) -> Result<(), RunError> {
    let read = tokio::time::timeout(limit, caches.ready());
    let read = beating(health, read).await;
    read.map_err(|_| RunError::Unread(health.watches().troubles()))
}

/// Returns when this process holds the lease.
async fn stand_by(
    options: &Options,
    ctx: &Context<Network>,
    health: &Health,
) -> Result<(), RunError> {
    beating(health, check_served(&ctx.client, &options.namespaces)).await?;
    health.set_ready(true);
    tracing::info!(identity = options.identity, "standing by for the lease");
    let mut fence = ctx.fence.clone();
    beating(health, fence.acquired()).await;
    Ok(())
}

/// Waits for something and reports the process as healthy meanwhile.
async fn beating<T>(health: &Health, awaited: impl Future<Output = T>) -> T {
    let mut awaited = std::pin::pin!(awaited);
    loop {
        health.beat();
        if let Ok(done) = tokio::time::timeout(BEAT, awaited.as_mut()).await {
            return done;
        }
    }
}

async fn config() -> Result<Config, RunError> {
    let mut config = Config::infer()
        .await
        .map_err(|error| RunError::Config(error.to_string()))?;
    // The client's own retries can last for minutes. They are not needed, since a failed pass is
    // repeated anyway.
    config.default_retry = false;
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.write_timeout = Some(CONNECT_TIMEOUT);
    Ok(config)
}

/// A client that counts its requests and has its own rate limit.
fn client(config: Config, metrics: &Metrics, rate: NonZeroU16) -> Result<Client, RunError> {
    let builder =
        ClientBuilder::try_from(config).map_err(|error| RunError::Config(error.to_string()))?;
    let traffic = Traffic::with_rate(metrics.api_requests(), rate);
    Ok(builder.with_layer(&traffic).build())
}

/// Lists the ensembles once, so that missing rights or a missing CRD are reported at startup.
/// Access to one of the namespaces is enough.
async fn check_served(client: &Client, namespaces: &[String]) -> Result<(), RunError> {
    let in_namespace = |namespace: &String| Api::namespaced(client.clone(), namespace);
    let apis: Vec<Api<ZooKeeperEnsemble>> = match namespaces {
        [] => vec![Api::all(client.clone())],
        some => some.iter().map(in_namespace).collect(),
    };
    loop {
        let mut errors = Vec::new();
        for api in &apis {
            let first = ListParams::default().limit(1);
            match call("listing ensembles", api.list_metadata(&first)).await {
                Ok(_) => return Ok(()),
                Err(error) => errors.push(error),
            }
        }
        let unanswered = errors
            .iter()
            .position(|error| error.class == Class::Transport);
        let error = errors.swap_remove(unanswered.unwrap_or_default());
        if error.class != Class::Transport {
            return Err(not_served(&error));
        }
        tracing::warn!(%error, "the API server does not answer yet; retrying");
        tokio::time::sleep(RETRY).await;
    }
}

fn not_served(error: &ApiError) -> RunError {
    RunError::NotServed(match error.class {
        Class::Outdated => format!(
            "{error}: the API server does not know ZooKeeperEnsembles; install the CRD with \
             `zookeeper-operator crd | kubectl apply --server-side -f -`, or with the chart (crds.install=true)"
        ),
        _ => format!(
            "{error}: the operator's account lacks rights; install the chart's roles, or watch only \
             namespaces in which it has them (--namespace)"
        ),
    })
}

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const BEAT: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_secs(2);
/// More than enough for thousands of nodes and pods.
const READ_WITHIN: Duration = Duration::from_secs(120);

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::client::Body;

    use super::*;

    /// An API server that rejects all requests with this word in their path.
    fn refusing(word: &'static str) -> Client {
        let service = tower::service_fn(move |request: Request<Body>| async move {
            let refusal = r#"{"status": "Failure", "message": "no rights", "reason": "Forbidden", "code": 403}"#;
            let list = r#"{"metadata": {"resourceVersion": "1"}, "items": []}"#;
            let (code, answer) = match request.uri().path().contains(word) {
                true => (403, refusal),
                false => (200, list),
            };
            let response = Response::builder().status(code);
            let response = response.body(Body::from(answer.as_bytes().to_vec()));
            Ok::<_, std::convert::Infallible>(response.expect("it is well formed"))
        });
        Client::new(service, "ns")
    }

    #[tokio::test]
    async fn an_operator_that_can_keep_nothing_ends_and_names_what_is_missing() {
        let (health, (send, _triggers)) = (Health::default(), unbounded_channel());
        let caches = Caches::start(&refusing("/nodes"), &[], &send, health.watches());
        let limit = Duration::from_millis(100);
        let error = first_read(&caches, &health, limit).await.unwrap_err();
        let words = error.to_string();
        assert!(
            words.contains("watching nodes: ") && words.contains("no rights"),
            "{words}"
        );
    }

    #[tokio::test]
    async fn rights_in_one_of_the_namespaces_are_enough_to_begin() {
        let client = refusing("/namespaces/a/");
        let namespaces =
            |names: &[&str]| -> Vec<String> { names.iter().map(|it| (*it).to_owned()).collect() };
        assert!(
            check_served(&client, &namespaces(&["a", "b"]))
                .await
                .is_ok()
        );
        let error = check_served(&client, &namespaces(&["a"]))
            .await
            .unwrap_err();
        assert!(error.to_string().contains("lacks rights"), "{error}");
    }
}
