//! The shipper's port: `/metrics` for Prometheus, and `/state` for the operator.

use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::get;
use node_backup::{Bucket, Error, ShipState, Source};
use operator_model::observed::backup::{Bucket as Content, Shipper};
use prometheus::{IntCounter, IntGauge, Registry, TextEncoder};
use tokio::net::TcpListener;
use tokio::sync::watch;

/// Serves until the program ends.
pub(super) fn spawn(listener: TcpListener, bucket: Bucket, shipped: watch::Receiver<ShipState>) {
    let (sender, found) = watch::channel(Shipper::default());
    tokio::spawn(keep_looking(bucket, shipped.clone(), sender));
    let routes = Router::new()
        .route("/state", get(state))
        .route("/metrics", get(metrics));
    tokio::spawn(web::serve(
        listener,
        routes.with_state(Facts { shipped, found }),
        CONNECTIONS,
    ));
}

#[derive(Clone)]
struct Facts {
    shipped: watch::Receiver<ShipState>,
    /// The content of the bucket. It counts until a round succeeds, which needs a member.
    found: watch::Receiver<Shipper>,
}

impl Facts {
    fn state(&self) -> Shipper {
        let (shipped, found) = (self.shipped.borrow().clone(), self.found.borrow().clone());
        if shipped.history.is_none() {
            return Shipper {
                last_error: found.last_error.or(shipped.last_error),
                ..found
            };
        }
        Shipper {
            bucket: Content::HasBackup,
            history: shipped.history,
            last_zxid: shipped.last_zxid.map(|zxid| zxid.0.cast_unsigned()),
            recorded_until: shipped.recorded_until,
            complete_until: shipped.complete_until,
            proved: shipped.proved,
            oldest: shipped.oldest.or(found.oldest),
            last_error: shipped.last_error,
            proof_error: shipped.proof_error.or(shipped.warning),
        }
    }

    /// A time that is not known is left out.
    fn metrics(&self) -> prometheus::Result<String> {
        let (state, shipped) = (self.state(), self.shipped.borrow().clone());
        let registry = Registry::new();
        for (name, help, time) in [
            (
                "zookeeper_backup_complete_until_timestamp_seconds",
                "The backup has every write that was acknowledged before this time.",
                state.complete_until,
            ),
            (
                "zookeeper_backup_proved_timestamp_seconds",
                "The time of the last proof that succeeded.",
                state.proved,
            ),
            (
                "zookeeper_backup_oldest_timestamp_seconds",
                "The earliest time that can be restored, in any history.",
                state.oldest,
            ),
        ] {
            let Some(time) = time else { continue };
            let gauge = IntGauge::new(name, help)?;
            gauge.set(time.as_second());
            registry.register(Box::new(gauge))?;
        }
        for (name, help, count) in [
            (
                "zookeeper_backup_gaps_total",
                "Histories that were begun because of a gap or damage.",
                shipped.gaps,
            ),
            (
                "zookeeper_backup_errors_total",
                "Rounds and proofs that have failed.",
                shipped.errors,
            ),
        ] {
            let counter = IntCounter::new(name, help)?;
            counter.inc_by(count);
            registry.register(Box::new(counter))?;
        }
        TextEncoder::new().encode_to_string(&registry.gather())
    }
}

async fn state(State(facts): State<Facts>) -> impl IntoResponse {
    (
        [(CONTENT_TYPE, "application/json")],
        serde_json::json!(facts.state()).to_string(),
    )
}

async fn metrics(State(facts): State<Facts>) -> impl IntoResponse {
    (
        [(CONTENT_TYPE, prometheus::TEXT_FORMAT)],
        facts.metrics().expect("the names are valid and distinct"),
    )
}

async fn keep_looking(
    bucket: Bucket,
    shipped: watch::Receiver<ShipState>,
    found: watch::Sender<Shipper>,
) {
    let source = Source::Backup(bucket, None);
    while shipped.borrow().history.is_none() {
        let seen = look(&source).await;
        // Listing a whole backup costs money.
        let pause = if seen.bucket == Content::HasBackup && seen.last_error.is_none() {
            600
        } else {
            5
        };
        found.send_replace(seen);
        tokio::time::sleep(Duration::from_secs(pause)).await;
    }
}

async fn look(source: &Source) -> Shipper {
    let with = |bucket, error: Option<Error>| Shipper {
        bucket,
        last_error: error.map(|it| it.to_string()),
        ..Shipper::default()
    };
    let all = source.histories().await;
    let oldest = all.iter().flatten().flatten().find_map(|it| it.since);
    let open = match source.open_histories().await {
        Ok(open) => open,
        Err(error) => return with(Content::Unknown, Some(error)),
    };
    match all.map(|mut all| all.pop().expect("a backup has a history")) {
        // Any figure might be another ensemble's.
        Ok(_) if open.len() > 1 => with(Content::HasBackup, None),
        Ok(Ok(newest)) => Shipper {
            history: newest.origin.map(|(number, _)| number),
            last_zxid: Some(newest.last.0.cast_unsigned()),
            complete_until: newest.until,
            oldest,
            ..with(Content::HasBackup, None)
        },
        Ok(Err(error)) => with(Content::HasBackup, Some(error)),
        Err(Error::NoBackup { .. }) => with(Content::Empty, None),
        Err(error) => with(Content::Unknown, Some(error)),
    }
}

const CONNECTIONS: usize = 64;
