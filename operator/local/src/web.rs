//! The HTTP port of `local`: the page and the metrics, as the operator serves them on Kubernetes.

use std::net::{Ipv4Addr, SocketAddr};

use axum::routing::get;
use tokio::net::TcpListener;

use operator_reconcile::backend::BackendError;
use operator_reconcile::monitor::{Monitor, web};

use crate::ports::Ports;

/// Serves until the process ends, and returns the address. By default that has the first of the
/// folder's ports that no member uses, so it stays the same from run to run.
pub(crate) async fn serve(
    given: Option<SocketAddr>,
    mut ports: Ports,
    monitor: &Monitor,
) -> Result<SocketAddr, BackendError> {
    let address = given.or_else(|| Some((Ipv4Addr::LOCALHOST, ports.free()?).into()));
    let address = address.ok_or_else(|| BackendError::Refused("no port is free".into()))?;
    let failed = || BackendError::io(format!("listening on {address} (--http)"));
    let listener = TcpListener::bind(address).await.map_err(failed())?;
    let address = listener.local_addr().map_err(failed())?;
    let shown = monitor.clone();
    let metrics = get(move || web::metrics_page(shown.clone()));
    let routes = web::page_routes(monitor.clone()).route("/metrics", metrics);
    tokio::spawn(web::serve(listener, routes));
    Ok(address)
}
