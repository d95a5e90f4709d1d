//! `/metrics` in the text format of Prometheus.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;
use node_core::limits;
use tokio::net::TcpListener;

use crate::admin::facts;
use crate::config::tls::Accepts;
use crate::metrics::text;
use crate::shared::Shared;

/// Serves `/metrics`.
pub async fn serve(listener: TcpListener, accepts: Accepts, shared: Arc<Shared>) {
    let tls = super::https(&shared, shared.certificates.metrics.clone(), accepts);
    let router = Router::new()
        .route("/metrics", get(metrics))
        .with_state((shared, Arc::default()));
    web::serve_with(listener, router, limits::METRICS_CONNECTIONS, tls).await;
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
