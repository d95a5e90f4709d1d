//! Serves the page at `/`, its server-sent events at `/events`, and the metrics. Nothing here
//! changes anything.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::reconfigure::new_password;
use operator_model::crd::leader_changes::Cause;
use operator_model::crd::status::Health;
use operator_model::status::Now;
use operator_model::status::verdict::{self, STALE_AFTER_S, Verdict};

use super::Monitor;
use super::board::{Entry, Name};

/// The routes of the page.
pub fn page_routes(monitor: Monitor) -> Router {
    Router::new()
        .route("/", get(page))
        .route("/events", get(events))
        .route(
            "/runbooks/{condition}/{reason}",
            get(super::runbooks::runbook),
        )
        .with_state((monitor, Arc::new(Semaphore::new(STREAMS_MAX))))
}

/// Serves these routes until the process ends.
pub async fn serve(listener: TcpListener, routes: Router) {
    web::serve(listener, routes, CONNECTIONS_MAX).await;
}

/// The answer to `/metrics`. Callers take turns, and get at most half of the thread, which also
/// renews the lease.
pub async fn metrics_page(monitor: Monitor) -> Response {
    static TURN: Mutex<()> = Mutex::const_new(());
    let (_turn, began) = (TURN.lock().await, Instant::now());
    let text = monitor.text(Now::now());
    tokio::time::sleep(began.elapsed()).await;
    match text {
        Ok(text) => ([(header::CONTENT_TYPE, prometheus::TEXT_FORMAT)], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
    }
}

/// The page. The browser runs no script and applies no style but the two that carry this answer's
/// nonce.
async fn page() -> Response {
    let nonce = match new_password() {
        Ok(nonce) => nonce,
        Err(error) => {
            return (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response();
        }
    };
    let policy = format!(
        "default-src 'none'; script-src 'nonce-{nonce}'; style-src 'nonce-{nonce}'; connect-src 'self'; img-src data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
    );
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (headers, PAGE.replace("{nonce}", &nonce)).into_response()
}

async fn events(State((monitor, streams)): State<(Monitor, Arc<Semaphore>)>) -> Response {
    let Ok(place) = streams.try_acquire_owned() else {
        let words = format!("{STREAMS_MAX} pages are open already; close one\n");
        return (StatusCode::SERVICE_UNAVAILABLE, words).into_response();
    };
    let viewer = Viewer {
        monitor,
        sent: BTreeMap::new(),
        sent_at: None,
        _place: place,
    };
    let events = futures_util::stream::unfold(viewer, |mut viewer| async move {
        let event = Event::default().data(viewer.next().await);
        Some((Ok::<_, Infallible>(event), viewer))
    });
    // The header tells nginx to pass each event on at once.
    ([("x-accel-buffering", "no")], Sse::new(events)).into_response()
}

/// An open page. An event is only made when the last one is on its way, so nothing piles up for a
/// slow one.
struct Viewer {
    monitor: Monitor,
    sent: BTreeMap<Name, Sent>,
    /// When it got its last event.
    sent_at: Option<Instant>,
    _place: OwnedSemaphorePermit,
}

/// The part of an entry that a page has.
#[derive(Clone, Copy, Default)]
struct Sent {
    version: u64,
    /// Time of its newest sample.
    sample_ms: i64,
    at: Option<Instant>,
}

impl Viewer {
    /// Waits for news. An event without any tells the page that the operator is still there.
    async fn next(&mut self) -> String {
        loop {
            if self.sent_at.is_some() {
                tokio::time::sleep(LOOK_EVERY).await;
            }
            let (gone, changed) = self.news();
            let is_due = self.sent_at.is_none_or(|at| at.elapsed() >= SILENCE_MAX);
            if is_due || !gone.is_empty() || !changed.is_empty() {
                self.sent_at = Some(Instant::now());
                let event = json!({
                    "nowMs": Now::now().as_millisecond(),
                    "active": self.monitor.metrics.is_lease_held(),
                    "staleAfterMs": STALE_AFTER_S * 1000,
                    "causes": causes(),
                    "gone": gone,
                    "changed": changed,
                });
                return event.to_string();
            }
        }
    }

    /// The ensembles that are gone, and some that have changed: those that have waited longest.
    fn news(&mut self) -> (Vec<Name>, Vec<Value>) {
        let entries = self.monitor.board.entries();
        let gone = self
            .sent
            .extract_if(.., |name, _| !entries.contains_key(name));
        let gone = gone.map(|(name, _)| name).collect();
        let mut due: Vec<(&Name, &Entry, Sent)> = entries
            .iter()
            .map(|(name, it)| (name, it, self.sent.get(name).copied().unwrap_or_default()))
            .filter(|(_, entry, sent)| entry.version != sent.version)
            .collect();
        due.sort_by_key(|(_, _, sent)| sent.at);
        let mut changed = Vec::new();
        for (name, entry, before) in due.into_iter().take(ENSEMBLES_PER_EVENT) {
            let samples = entry.trend.after(before.sample_ms);
            let sent = Sent {
                version: entry.version,
                sample_ms: samples.last().map_or(before.sample_ms, |it| it.at_ms),
                at: Some(Instant::now()),
            };
            self.sent.insert(name.clone(), sent);
            changed.push(json!({
                "name": name,
                "status": entry.status,
                "verdict": verdict_of(entry),
                "problems": problems(entry),
                "wanted": entry.wanted,
                "observedAtMs": entry.observed_at.map(Now::as_millisecond),
                "error": entry.error,
                "steps": entry.steps,
                "samples": samples,
            }));
        }
        (gone, changed)
    }
}

/// The page ages it by itself.
fn verdict_of(entry: &Entry) -> Verdict {
    let written_at = entry.status.observed_at.as_ref().map(|it| it.0);
    let verdict = Verdict::of(&entry.status, written_at.unwrap_or_else(Now::now));
    match entry.error {
        Some(_) => verdict.outdated("the operator's last pass has failed"),
        None => verdict,
    }
}

/// Leaves out what is expected, and what the plan shows.
fn problems(entry: &Entry) -> Vec<Value> {
    let status = &entry.status;
    let is_expected = match status.summary.health {
        Health::Suspended => true,
        Health::Progressing => status.epoch.is_none(),
        _ => false,
    };
    let all = verdict::problems(status).filter(|_| !is_expected);
    all.filter(|it| it.type_ != "ConfigInSync" && it.reason != "TooFewZones")
        .map(|it| {
            let runbook = super::runbooks::text_of(&it.type_, &it.reason);
            let runbook = runbook.map(|_| format!("runbooks/{}/{}", it.type_, it.reason));
            json!({"message": it.message, "runbook": runbook})
        })
        .collect()
}

fn causes() -> BTreeMap<&'static str, Value> {
    let told = |it: Cause| json!({"isPlanned": it.is_planned(), "words": it.words()});
    Cause::ALL.map(|it| (it.name(), told(it))).into()
}

const PAGE: &str = include_str!("page.html");
const CONNECTIONS_MAX: usize = 128;
const STREAMS_MAX: usize = 32;
/// The first event for an ensemble has an hour of samples, about 60 kB.
const ENSEMBLES_PER_EVENT: usize = 10;
const LOOK_EVERY: Duration = Duration::from_millis(100);
const SILENCE_MAX: Duration = Duration::from_secs(3);
