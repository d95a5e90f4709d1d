//! Serves the operator's HTTP endpoints: the page, `/metrics`, `/healthz`, `/readyz`.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tokio::net::TcpListener;
use tokio::time::Instant;

use crate::kubernetes::api::watches::Watches;
use crate::monitor::{Monitor, web};

/// The health of this process.
#[derive(Clone, Debug)]
pub struct Health(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    begun: Instant,
    /// Milliseconds from `begun` to the last beat of the loop.
    beat_ms: AtomicU64,
    ready: AtomicBool,
    watches: Watches,
}

impl Default for Health {
    fn default() -> Self {
        Self(Arc::new(Inner {
            begun: Instant::now(),
            beat_ms: AtomicU64::new(0),
            ready: AtomicBool::new(false),
            watches: Watches::default(),
        }))
    }
}

impl Health {
    /// Notes that the loop is alive.
    pub fn beat(&self) {
        let since = self.0.begun.elapsed().as_millis();
        self.0
            .beat_ms
            .store(u64::try_from(since).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Sets whether this process is active or on standby. Otherwise it is not ready.
    pub fn set_ready(&self, ready: bool) {
        self.0.ready.store(ready, Ordering::Relaxed);
    }

    /// The state of the watches.
    pub fn watches(&self) -> &Watches {
        &self.0.watches
    }

    fn is_ready(&self) -> bool {
        self.0.ready.load(Ordering::Relaxed)
    }

    /// How long ago the loop last reported that it is alive.
    fn still(&self) -> Duration {
        let beat = Duration::from_millis(self.0.beat_ms.load(Ordering::Relaxed));
        self.0.begun.elapsed().saturating_sub(beat)
    }
}

/// Opens the port early, so that a wrong address ends the start with a clear error.
pub async fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    ::web::bind(address).await
}

/// Serves the endpoints until the process ends. The page shows all ensembles, so it answers only a
/// port-forward, unless it `is_public`.
pub async fn serve(listener: TcpListener, monitor: Monitor, health: Health, is_public: bool) {
    let page = web::page_routes(monitor.clone()).route_layer(from_fn_with_state(is_public, guard));
    let pages = Router::new()
        .route("/metrics", get(metrics_page))
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .with_state((monitor, health))
        .merge(page);
    web::serve(listener, pages).await;
}

async fn guard(
    State(is_public): State<bool>,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    // A mesh's sidecar calls from another loopback address.
    let from = caller.ip().to_canonical();
    if is_public || from == Ipv4Addr::LOCALHOST || from == Ipv6Addr::LOCALHOST {
        return next.run(request).await;
    }
    let words =
        "this page answers only kubectl port-forward; the chart's value page.public opens it\n";
    (StatusCode::FORBIDDEN, words).into_response()
}

async fn metrics_page(State((monitor, health)): State<(Monitor, Health)>) -> Response {
    for (watch, trouble) in health.watches().all() {
        let namespace = watch.namespace.as_deref().unwrap_or_default();
        let metrics = &monitor.metrics;
        metrics.set_watch_up(namespace, &watch.resource, trouble.is_none());
    }
    web::metrics_page(monitor).await
}

async fn healthz(State((_, health)): State<(Monitor, Health)>) -> Response {
    let still = health.still();
    if still < STILL_MAX {
        return "ok\n".into_response();
    }
    let words = format!("the loop has been stuck for {} s\n", still.as_secs());
    (StatusCode::SERVICE_UNAVAILABLE, words).into_response()
}

async fn readyz(State((_, health)): State<(Monitor, Health)>) -> Response {
    if health.is_ready() {
        // One namespace that cannot be watched does not make the pod unready, because drains and
        // upgrades would wait for it.
        return match health.watches().troubles() {
            none if none.is_empty() => "ok\n".into_response(),
            some => format!("ok, except:\n{some}").into_response(),
        };
    }
    (
        StatusCode::SERVICE_UNAVAILABLE,
        "the API server has not answered yet\n",
    )
        .into_response()
}

const STILL_MAX: Duration = Duration::from_secs(60);
