//! The audit log's thread, and the queue to it. What does not fit into the queue is dropped,
//! counted, and said in the server's log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SendError, Sender};
use std::time::{Duration, Instant};

use node_core::limits;

use super::lines::Record;
use super::output::{LOOK_EVERY, Output};
use crate::config;
use crate::shared::Shared;

/// Handle to the thread, which ends after it.
pub(super) struct Writer {
    /// Each record goes with the bytes that it counts for.
    records: Sender<(Record, usize)>,
    counts: Arc<Counts>,
}

struct Counts {
    shared: Arc<Shared>,
    queued_bytes: AtomicUsize,
    /// The records that were lost since the thread last caught up.
    missed: AtomicU64,
}

impl Writer {
    /// Fails if the file cannot be opened. If that takes long, as with a named pipe that nobody
    /// reads yet, records wait for it.
    pub(super) fn start(settings: &config::Audit, shared: &Arc<Shared>) -> anyhow::Result<Self> {
        let (records, received) = mpsc::channel();
        let counts = Arc::new(Counts {
            shared: shared.clone(),
            queued_bytes: AtomicUsize::new(0),
            missed: AtomicU64::new(0),
        });
        let (path, is_json, own_counts) = (settings.file.clone(), settings.is_json, counts.clone());
        let (report, failure) = mpsc::channel();
        let run = move || match Output::open(path) {
            Ok(output) => {
                drop(report);
                write_all(output, &received, &own_counts, is_json);
            }
            Err(error) => {
                if let Err(SendError(error)) = report.send(error) {
                    tracing::error!("{error:#}, and restart this server");
                }
            }
        };
        std::thread::Builder::new()
            .name("audit".into())
            .spawn(run)?;
        match failure.recv_timeout(OPEN_TIME) {
            Ok(error) => return Err(error),
            Err(RecvTimeoutError::Disconnected) => {}
            Err(RecvTimeoutError::Timeout) => tracing::warn!(
                "audit.file is not open yet, so its lines wait; check its disk, or start its reader"
            ),
        }
        Ok(Self { records, counts })
    }

    /// True if lines wait to be written.
    pub(super) fn is_writing(&self) -> bool {
        self.counts.queued_bytes.load(Ordering::Relaxed) > 0
    }

    /// Queues a record that holds this many bytes outside of itself.
    pub(super) fn log(&self, record: Record, bytes: usize) {
        let queued = &self.counts.queued_bytes;
        if queued.load(Ordering::Relaxed) > limits::AUDIT_BYTES {
            return self.counts.miss(&"it is read or written too slowly");
        }
        let bytes = bytes + size_of::<Record>();
        queued.fetch_add(bytes, Ordering::Relaxed);
        if self.records.send((record, bytes)).is_err() {
            queued.fetch_sub(bytes, Ordering::Relaxed);
            self.counts.miss(&"its file could not be opened");
        }
    }
}

/// A server that ends with an error has not waited for its last lines.
impl Drop for Writer {
    fn drop(&mut self) {
        let until = Instant::now() + LAST_LINES_TIME;
        while self.is_writing() && Instant::now() < until {
            std::thread::sleep(Duration::from_millis(1));
        }
        if self.is_writing() {
            tracing::warn!("the audit log loses its last lines: it is read or written too slowly");
        }
        self.counts.say_missed();
    }
}

impl Counts {
    fn miss(&self, why: &dyn std::fmt::Display) {
        self.shared.metrics.counted.audit_lost.add(1);
        if self.missed.fetch_add(1, Ordering::Relaxed) == 0 {
            tracing::warn!("the audit log loses lines: {why}");
        }
    }

    fn say_missed(&self) {
        let events = self.missed.swap(0, Ordering::Relaxed);
        if events > 0 {
            tracing::warn!(events, "the audit log has missed events");
        }
    }
}

fn write_all(mut out: Output, records: &Receiver<(Record, usize)>, counts: &Counts, is_json: bool) {
    let user =
        std::env::var("USER").unwrap_or_else(|_| rustix::process::getuid().as_raw().to_string());
    loop {
        let (record, bytes) = match records.recv_timeout(LOOK_EVERY) {
            Ok(next) => next,
            Err(RecvTimeoutError::Timeout) => {
                out.follow(Instant::now());
                continue;
            }
            Err(RecvTimeoutError::Disconnected) => return,
        };
        let text = record.text(&user, is_json);
        match out.write(Instant::now(), &text) {
            // A `sync` has no line, so it tells nothing about the output.
            Ok(()) if text.is_empty() => {}
            // Not before the queue is empty: a slow reader would cause a message for each line.
            Ok(()) if counts.queued_bytes.load(Ordering::Relaxed) == bytes => counts.say_missed(),
            Ok(()) => {}
            Err(error) => counts.miss(&error),
        }
        counts.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

/// How long a start waits for the file.
const OPEN_TIME: Duration = Duration::from_secs(2);

const LAST_LINES_TIME: Duration = Duration::from_millis(200);
