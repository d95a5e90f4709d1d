//! Long work on a thread of its own: it reports its progress, waits for downloads, and ends when
//! nobody waits for it.

use std::cell::Cell;
use std::sync::{Arc, Weak};

use futures::{Stream, StreamExt};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinError;

use crate::error::{Error, Result};

/// A receiver of progress. It is called often and from any thread, so it must be quick. The default
/// ignores it.
#[derive(Clone)]
pub struct Progress(Arc<dyn Fn(Step, u64) + Send + Sync>);

/// The kind of work in progress, and the unit of its count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Bytes of snapshots that were read, uncompressed.
    ReadSnapshot,
    /// Transactions that were read.
    ReadLog,
    /// Bytes of snapshots that were written, uncompressed.
    WriteSnapshot,
}

impl Progress {
    /// Calls `report` with the current step, and its count so far.
    pub fn new(report: impl Fn(Step, u64) + Send + Sync + 'static) -> Self {
        Self(Arc::new(report))
    }
}

impl Default for Progress {
    fn default() -> Self {
        Self::new(|_, _| {})
    }
}

/// The context of work that may block.
pub(crate) struct Work {
    progress: Progress,
    counts: [Cell<u64>; 3],
    caller: Weak<()>,
}

impl Work {
    /// Runs `job` on a thread that may block.
    pub(crate) async fn run<T: Send + 'static>(
        progress: &Progress,
        job: impl FnOnce(&Self) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let caller = Arc::new(());
        let cx = Self {
            progress: progress.clone(),
            counts: Default::default(),
            caller: Arc::downgrade(&caller),
        };
        joined(tokio::task::spawn_blocking(move || job(&cx)).await)
    }

    /// Counts progress. Fails if the caller has gone.
    pub(crate) fn count(&self, step: Step, more: usize) -> Result<()> {
        let count = &self.counts[step as usize];
        let before = count.replace(count.get() + more as u64);
        if before == 0 || before / REPORT_EVERY != count.get() / REPORT_EVERY {
            (self.progress.0)(step, count.get());
        }
        if self.caller.strong_count() == 0 {
            Err(Error::Stopped)
        } else {
            Ok(())
        }
    }
}

/// Blocks until the runtime has finished `future`. Only for the thread of a [`Work`].
pub(crate) fn wait<T: Send + 'static>(
    future: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    joined(Handle::current().block_on(tokio::spawn(future)))
}

/// Lets the runtime stay `ahead` items ahead of the thread of a [`Work`].
pub(crate) fn prefetch<T: Send + 'static>(
    stream: impl Stream<Item = Result<T>> + Send + 'static,
    ahead: usize,
) -> impl Iterator<Item = Result<T>> {
    let (sender, mut receiver) = mpsc::channel(ahead);
    let mut task = Some(tokio::spawn(async move {
        let mut stream = Box::pin(stream);
        while let Some(item) = stream.next().await {
            if sender.send(item).await.is_err() {
                break;
            }
        }
        Ok(())
    }));
    // A task that was ended must not pass for the end of the stream.
    std::iter::from_fn(move || {
        let failure = || {
            joined(Handle::current().block_on(task.take()?))
                .err()
                .map(Err)
        };
        receiver.blocking_recv().or_else(failure)
    })
}

/// The result of a task. Its panic goes on here.
pub(crate) fn joined<T>(result: std::result::Result<Result<T>, JoinError>) -> Result<T> {
    match result.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        Err(Err(_cancelled)) => Err(Error::Stopped),
    }
}

const REPORT_EVERY: u64 = 4096;
