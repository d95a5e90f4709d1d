//! The AdminServer: commands over HTTP (docs/internals/protocol.md §8.3).

use std::io::{self, Read};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, Method, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse, Response};
use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use node_core::limits;
use node_core::proto::data::Id;
use node_core::replica::acl;
use node_core::zxid::Zxid;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::client::Numbers;
use super::restore;
use crate::admin::commands::{self, COMMANDS, framed};
use crate::admin::{facts, shedding};
use crate::clients::outbox::{Connection, address_id};
use crate::config::Admin;
use crate::inbox::{Message, Report};
use crate::shared::Shared;
use crate::storage::dirs::{self, DataFile};
use crate::storage::snapshot;

/// The longest wait for a snapshot to be written, or to arrive.
const SNAPSHOT_WAIT: Duration = Duration::from_secs(1800);

/// The longest pause in a snapshot that arrives.
const UPLOAD_PAUSE: Duration = Duration::from_secs(30);

const SMALL_BYTES: usize = 256 * 1024;

const PARAMETER_BYTES: usize = 4096;

const JSON: [(HeaderName, &str); 1] = [(header::CONTENT_TYPE, "application/json")];

struct Port {
    shared: Arc<Shared>,
    report: Report,
    settings: Admin,
    numbers: Arc<Numbers>,
    last_snapshot: Mutex<Option<Instant>>,
    /// When the last restore has succeeded. Locked while one runs.
    last_restore: Arc<tokio::sync::Mutex<Option<Instant>>>,
    /// A permit for each byte of large answers that may be unread.
    room: Arc<Semaphore>,
    pace: facts::Pace,
}

/// An answer that takes up room until it is sent.
struct Unread {
    text: String,
    _room: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

type Refusal = (StatusCode, String);

/// Serves the commands.
pub async fn serve(
    listener: TcpListener,
    settings: Admin,
    shared: Arc<Shared>,
    report: Report,
    numbers: Arc<Numbers>,
) {
    let tls = super::https(&shared, shared.certificates.admin.clone(), settings.accepts);
    let port = Arc::new(Port {
        room: Arc::new(Semaphore::new(shared.scale() * limits::ADMIN_UNREAD_BYTES)),
        shared,
        report,
        settings,
        numbers,
        last_snapshot: Mutex::new(None),
        last_restore: Arc::default(),
        pace: Default::default(),
    });
    let router = Router::new().fallback(answer).with_state(port);
    web::serve_with(listener, router, limits::METRICS_CONNECTIONS, tls).await;
}

async fn answer(
    State(port): State<Arc<Port>>,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    request: Request,
) -> Response {
    let (request, body) = request.into_parts();
    let rest = request.uri.path().strip_prefix(&port.settings.path);
    let name = match rest.map(|rest| rest.strip_prefix('/').ok_or(rest)) {
        Some(Ok("") | Err("")) => return port.index(),
        Some(Ok(name)) => name.to_owned(),
        Some(Err(_)) | None => return StatusCode::NOT_FOUND.into_response(),
    };
    let (command, answer) = match &*name {
        "restore" | "rest" => ("restore", port.restore(caller, &request, body).await),
        "shed_connections" | "shed" => {
            ("shed_connections", port.shed(caller, &request, body).await)
        }
        _ if request.method != Method::GET => {
            (&*name, refuse(StatusCode::METHOD_NOT_ALLOWED, "Use GET"))
        }
        "snapshot" | "snap" => ("snapshot", port.snapshot(caller, &request).await),
        _ => (&*name, port.command(name.clone(), request.uri).await),
    };
    answer.unwrap_or_else(|(status, error)| {
        (status, reply(&framed(command, Err(error)))).into_response()
    })
}

fn reply(fields: &Value) -> Response {
    (JSON, format!("{fields:#}\n")).into_response()
}

fn refuse<T>(status: StatusCode, error: &str) -> Result<T, Refusal> {
    Err((status, error.to_owned()))
}

fn failure(error: impl std::fmt::Display) -> Refusal {
    (StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

fn not_restored(error: restore::Error) -> Refusal {
    let status = match error {
        restore::Error::Unreadable(_) | restore::Error::Unfit(..) => StatusCode::BAD_REQUEST,
        restore::Error::Forbidden => StatusCode::FORBIDDEN,
        restore::Error::Busy => StatusCode::TOO_MANY_REQUESTS,
        restore::Error::Refused(_) => StatusCode::INTERNAL_SERVER_ERROR,
        restore::Error::Interrupted => StatusCode::SERVICE_UNAVAILABLE,
        restore::Error::Changing(_) | restore::Error::SessionsLeft => StatusCode::CONFLICT,
    };
    (status, error.to_string())
}

fn parameter<'a>(uri: &'a Uri, name: &str) -> Option<&'a str> {
    let mut pairs = uri.query()?.split('&');
    pairs.find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

/// Reads the body of `shed_connections`. As with Apache, the number may be a string or have a
/// fraction.
async fn percentage(body: Body) -> Result<usize, Refusal> {
    let bad = |error: &str| (StatusCode::BAD_REQUEST, error.to_owned());
    let bytes = timeout(UPLOAD_PAUSE, axum::body::to_bytes(body, PARAMETER_BYTES)).await;
    let fields = bytes
        .ok()
        .and_then(|it| serde_json::from_slice::<Value>(&it.ok()?).ok());
    let fields = fields.ok_or_else(|| bad(r#"The body must be JSON, like {"percentage": 25}"#))?;
    let field = fields.get("percentage");
    let field = field.ok_or_else(|| bad("Missing required field: percentage"))?;
    let number = field.as_f64().or_else(|| field.as_str()?.parse().ok());
    let number = number.filter(|it| (0.0..=100.0).contains(it));
    Ok(number.ok_or_else(|| bad("Percentage must be between 0 and 100"))? as usize)
}

impl Port {
    fn index(&self) -> Response {
        let names = COMMANDS.iter().map(|command| command.names[0]);
        let mut names: Vec<&str> = names
            .chain(["restore", "shed_connections", "snapshot"])
            .collect();
        names.sort_unstable();
        let link = |name| {
            format!(
                "<a href=\"{}/{name}\">{name}</a>\n<br/>\n",
                self.settings.path
            )
        };
        Html(names.into_iter().map(link).collect::<String>()).into_response()
    }

    async fn command(&self, name: String, uri: Uri) -> Result<Response, Refusal> {
        let (is_long, is_probe) = (commands::is_long(&name), name == "ruok");
        let status = match commands::is_failure(&self.shared, &name) {
            true => StatusCode::INTERNAL_SERVER_ERROR,
            false => StatusCode::OK,
        };
        let run = move |shared: &Shared| {
            let fields = commands::answer(shared, &name, parameter(&uri, "traceMask"));
            format!("{fields:#}\n")
        };
        let text = match is_long {
            true => facts::long_report(&self.shared, run).await,
            false if is_probe => Some(run(&self.shared)),
            false => Some(facts::paced(&self.pace, || run(&self.shared)).await),
        };
        let text = text.ok_or_else(|| failure("The server is stopping"))?;
        // The usual answers need no room, so that nobody can keep monitoring out.
        let bytes = u32::try_from(text.len().saturating_sub(SMALL_BYTES)).unwrap_or(u32::MAX);
        let Ok(_room) = self.room.clone().try_acquire_many_owned(bytes) else {
            return refuse(
                StatusCode::SERVICE_UNAVAILABLE,
                "Too many large answers are unread; try again later",
            );
        };
        Ok((status, JSON, Bytes::from_owner(Unread { text, _room })).into_response())
    }

    /// Returns the caller's identities, if the ACL of the root gives them all permissions, and
    /// not to everybody else, too.
    fn authorize(&self, caller: SocketAddr, request: &Parts) -> Result<Vec<Id>, Refusal> {
        if !self.shared.is_serving() {
            return refuse(StatusCode::SERVICE_UNAVAILABLE, &commands::not_serving());
        }
        let Some(text) = request
            .headers
            .get(header::AUTHORIZATION)
            .map(|it| it.as_bytes())
        else {
            return refuse(
                StatusCode::UNAUTHORIZED,
                "Auth info is missing for the command",
            );
        };
        let mut words = text.splitn(2, |byte| *byte == b' ');
        let access = &self.shared.config.access;
        let ids = match words.next().unwrap_or_default() {
            b"ip" => Some(vec![address_id(caller)]),
            b"digest" => access
                .digest
                .as_ref()
                .map(|it| it.authenticate(words.next().unwrap_or_default())),
            b"x509" => self
                .subject(caller, request)
                .map(|subject| access.identities("x509", subject)),
            _ => None,
        };
        let Some(ids) = ids.filter(|ids| access.is_enough(ids)) else {
            return refuse(StatusCode::UNAUTHORIZED, "Not authenticated");
        };
        let replica = self.shared.replica.read();
        // Any password is an identity, and these commands pass by the ACLs of all other nodes.
        let is_open = !access.skip_acl && replica.tree().gives_all_rights(&[]);
        match replica.gives_all_rights(&ids) {
            true if is_open && !ids.contains(&acl::super_id()) => refuse(
                StatusCode::FORBIDDEN,
                "Not authorized: while / is open to everyone, only the superuser may. Set DigestAuthenticationProvider.superDigest, or give / an ACL",
            ),
            true => Ok(ids),
            false => refuse(StatusCode::FORBIDDEN, "Not authorized"),
        }
    }

    /// The caller's name as a client. The handshake has only checked the CAs of servers, which may
    /// not name clients.
    fn subject(&self, caller: SocketAddr, request: &Parts) -> Option<String> {
        let web::Chain(chain) = request.extensions.get()?;
        let clients = self.shared.certificates.clients.as_ref()?.current();
        let own = chain.first().filter(|_| clients.trusts(chain))?;
        let is_at_home = !self.shared.config.tls.checks_client_address
            || tls::names_host(own, &caller.ip().to_canonical().to_string());
        tls::subject(own).filter(|_| is_at_home)
    }

    async fn snapshot(&self, caller: SocketAddr, request: &Parts) -> Result<Response, Refusal> {
        self.authorize(caller, request)?;
        if !self.settings.allows_snapshots || self.shared.status.lock().log.is_none() {
            let error = "Snapshots are turned off by admin.snapshot.enabled, or this observer keeps no data";
            return refuse(StatusCode::SERVICE_UNAVAILABLE, error);
        }
        if !self.is_time_for_snapshot() {
            self.shared.metrics.counted.snapshots_refused.add(1);
            let error =
                "The last snapshot was requested less than admin.rateLimiterIntervalInMS ago";
            return refuse(StatusCode::TOO_MANY_REQUESTS, error);
        }
        let (zxid, (size, file)) = self.current_snapshot().await?;
        let facts = [
            ("last_zxid", zxid.to_string()),
            ("snapshot_size", size.to_string()),
        ];
        if parameter(&request.uri, "streaming").is_some_and(|it| !it.eq_ignore_ascii_case("true")) {
            return Ok((facts, reply(&framed("snapshot", Ok(json!({}))))).into_response());
        }
        // With the length, a download that breaks off cannot pass for a whole one.
        let content = [
            (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
            (header::CONTENT_LENGTH, size.to_string()),
        ];
        Ok((facts, content, stream(file)).into_response())
    }

    async fn restore(
        &self,
        caller: SocketAddr,
        request: &Parts,
        body: Body,
    ) -> Result<Response, Refusal> {
        let mut ids = self.authorize(caller, request)?;
        if request.method != Method::POST {
            return refuse(
                StatusCode::METHOD_NOT_ALLOWED,
                "Use POST, with the snapshot as the body",
            );
        }
        if !self.settings.allows_restores {
            return refuse(
                StatusCode::SERVICE_UNAVAILABLE,
                "Restores are turned off by admin.restore.enabled",
            );
        }
        let last = self.last_restore.clone().try_lock_owned().ok();
        let interval = self.settings.snapshot_interval;
        let Some(mut last) = last.filter(|last| last.is_none_or(|at| at.elapsed() >= interval))
        else {
            self.shared.metrics.counted.restores_refused.add(1);
            let error = "Another restore is running, or has ended less than admin.rateLimiterIntervalInMS ago";
            return refuse(StatusCode::TOO_MANY_REQUESTS, error);
        };
        let connection = Connection::new(self.numbers.next(), caller);
        ids.extend(Some(address_id(caller)).filter(|address| !ids.contains(address)));
        *connection.ids.lock() = ids.into();
        let (shared, report, (pieces, arrived)) =
            (self.shared.clone(), self.report.clone(), mpsc::channel(1));
        // Once the snapshot has arrived, this goes on even if the caller leaves.
        let restored = spawn_blocking(move || {
            let (began, counted) = (Instant::now(), &shared.metrics.counted);
            let upload = Upload {
                arrived,
                piece: Bytes::new(),
            }
            .take(limits::RESTORE_BYTES);
            let outcome = restore::run(upload, connection, &shared, &report);
            match &outcome {
                Ok(zxid) => {
                    tracing::warn!(%caller, %zxid, "has restored a snapshot");
                    counted.restore_time.time(began.elapsed());
                    *last = Some(Instant::now());
                }
                Err(error) => {
                    tracing::warn!(%caller, error = ?error.to_string(), "cannot restore a snapshot");
                    counted.restore_errors.add(1);
                }
            }
            outcome
        });
        // Whatever goes wrong with the upload, the reader finds that it ends too early.
        let _ = timeout(SNAPSHOT_WAIT, pass_on(body, pieces)).await;
        let zxid = restored.await.map_err(failure)?.map_err(not_restored)?;
        Ok(reply(&framed(
            "restore",
            Ok(json!({ "last_zxid": zxid.0 })),
        )))
    }

    async fn shed(
        &self,
        caller: SocketAddr,
        request: &Parts,
        body: Body,
    ) -> Result<Response, Refusal> {
        self.authorize(caller, request)?;
        if request.method != Method::POST {
            return refuse(StatusCode::METHOD_NOT_ALLOWED, "Use POST");
        }
        if !self.settings.allows_shedding {
            let why = "Shedding is turned off by admin.shed.enabled";
            return refuse(StatusCode::SERVICE_UNAVAILABLE, why);
        }
        let percentage = percentage(body).await?;
        let shed = move |shared: &Shared| {
            shedding::shed(shared, false, |all| (all * percentage + 50) / 100)
        };
        let count = facts::long_report(&self.shared, shed).await;
        let count = count.ok_or_else(|| failure("The server is stopping"))?;
        let fields = json!({"connections_shed": count, "percentage_requested": percentage});
        Ok(reply(&framed("shed_connections", Ok(fields))))
    }

    fn is_time_for_snapshot(&self) -> bool {
        let mut last = self.last_snapshot.lock();
        let is_time = last.is_none_or(|at| at.elapsed() >= self.settings.snapshot_interval);
        if is_time {
            *last = Some(Instant::now());
        }
        is_time
    }

    /// An undamaged snapshot with all that is applied now, and its length. If there is none, asks
    /// for one and waits.
    async fn current_snapshot(&self) -> Result<(Zxid, (u64, Content)), Refusal> {
        let errors = &self.shared.metrics.counted.snapshot_errors;
        let (wanted, failed) = (self.shared.replica.read().last_zxid(), errors.get());
        let (began, mut is_requested) = (Instant::now(), false);
        while errors.get() == failed && began.elapsed() < SNAPSHOT_WAIT {
            let [dir, _] = facts::data_dirs(&self.shared);
            let found = spawn_blocking(move || {
                let open = |file: &DataFile| {
                    let opened =
                        (file.zxid >= wanted).then(|| snapshot::open_checked(&dir, &file.path));
                    Some((file.zxid, opened?.ok()?))
                };
                dirs::snapshot_files(&dir).map(|all| all.iter().rev().find_map(open))
            });
            if let Some(file) = found.await.map_err(failure)?.map_err(failure)? {
                return Ok(file);
            }
            if !std::mem::replace(&mut is_requested, true) {
                self.report.send(Message::Snapshot);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Err(failure(
            "The snapshot was not written; the server's log says why",
        ))
    }
}

/// A snapshot without compression. Only that can be restored under the usual name.
type Content = Box<dyn Read + Send>;

fn stream(file: Content) -> Body {
    Body::from_stream(futures_util::stream::try_unfold(file, |mut file| {
        let read = move || {
            let mut piece = vec![0; limits::SNAPSHOT_CHUNK_BYTES];
            let len = file.read(&mut piece)?;
            piece.truncate(len);
            io::Result::Ok((len > 0).then_some((piece, file)))
        };
        async move { spawn_blocking(read).await? }
    }))
}

async fn pass_on(body: Body, pieces: mpsc::Sender<Bytes>) {
    let mut body = body.into_data_stream();
    while let Ok(Some(Ok(piece))) = timeout(UPLOAD_PAUSE, body.next()).await
        && pieces.send(piece).await.is_ok()
    {}
}

/// A request's body, for a thread that may block.
struct Upload {
    arrived: mpsc::Receiver<Bytes>,
    piece: Bytes,
}

impl Read for Upload {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty()
            && let Some(piece) = self.arrived.blocking_recv()
        {
            self.piece = piece;
        }
        (&mut self.piece).reader().read(buffer)
    }
}
