//! `/metrics` in the text format of Prometheus, and `/ready` for probes.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use node_core::limits;
use tokio::net::TcpListener;

use crate::admin::facts;
use crate::admin::four_letter::{self, Command};
use crate::config::tls::Accepts;
use crate::metrics::text;
use crate::probe;
use crate::shared::Shared;

/// Serves both.
pub async fn serve(listener: TcpListener, accepts: Accepts, shared: Arc<Shared>) {
    let tls = super::https(&shared, shared.certificates.metrics.clone(), accepts);
    let router = Router::new()
        .route("/metrics", get(metrics))
        .route("/ready", get(ready))
        .with_state((shared, Arc::default()));
    web::serve_with(listener, router, limits::METRICS_CONNECTIONS, tls).await;
}

/// The same verdict as `zookeeper-node ready`.
async fn ready(State((shared, _)): State<(Arc<Shared>, Arc<facts::Pace>)>) -> impl IntoResponse {
    let srvr = four_letter::answer(Command::Srvr, Vec::new(), &shared).await;
    match probe::readiness(&srvr) {
        Ok(mode) => (StatusCode::OK, format!("{mode}\n")),
        Err(why) => (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("the server {why}\n"),
        ),
    }
}

async fn metrics(
    State((shared, pace)): State<(Arc<Shared>, Arc<facts::Pace>)>,
) -> impl IntoResponse {
    let make = || text::prometheus(&facts::sight(&shared), shared.config.counter_names);
    let text = facts::paced(&pace, make).await;
    (
        [(
            header::CONTENT_TYPE,
            "text/plain; version=0.0.4; charset=utf-8",
        )],
        text,
    )
}
