//! The threads that a server's tasks run on.
//!
//! One thread runs the protocol: the driver and the connections to the other servers. Most of its
//! work takes less time than to wake another thread for it. On a small machine, it runs the
//! clients' tasks, too. On a larger one they have threads of their own, because reads need no
//! decision. The log has its thread everywhere, so that a slow disk stops nothing else.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{Mutex, OwnedMutexGuard};

/// Up to this number of processors, clients have no threads of their own.
const FEW_PROCESSORS: usize = 2;

/// The clients get no more threads than this, unless `clientThreads` asks for them. A pod without a
/// CPU limit sees all processors of its machine, however little it has requested. And each further
/// reader that the system suspends can keep the driver from the tree.
const USUAL_CLIENT_THREADS: usize = 4;

/// The number of processors that this process may use.
#[must_use]
pub fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// How long the clients' tasks of a thread may work before everybody else on it comes first. One
/// request can take as long as this, and there can be thousands of clients.
const ROUND: Duration = Duration::from_millis(10);

thread_local! {
    /// When the clients' tasks of this thread began their round; `None` if the thread has rested
    /// since.
    static ROUND_BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
    /// The tasks that wait for a round queue up at this lock. Thousands that all kept asking would
    /// use up each round.
    static LINE: Arc<Mutex<()>> = Arc::default();
    /// Tasks with a costly request queue up at this lock first.
    static LOW_PRIORITY_QUEUE: Arc<Mutex<()>> = Arc::default();
    /// The time that costly requests have taken since they last let the others go first.
    static COSTLY_TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Counts the time that a costly request took.
pub fn count_costly(took: Duration) {
    COSTLY_TIME.set(COSTLY_TIME.get() + took);
}

/// True if a costly request need not wait. Many turn out to be cheap, and must not each wait for
/// all other clients in turn.
#[must_use]
pub fn has_time_for_costly() -> bool {
    COSTLY_TIME.get() < ROUND
}

/// True if a costly request must [wait](join_low_priority_queue). `was_slow` tells of its client's
/// last one.
pub(crate) fn has_low_priority(was_slow: bool) -> bool {
    was_slow || !has_time_for_costly()
}

/// Waits behind the other tasks with a costly request. The result is to be kept until that is done.
/// So only one of them is in line for a round, and a small request waits for that one, not for all.
pub async fn join_low_priority_queue() -> OwnedMutexGuard<()> {
    let first = LOW_PRIORITY_QUEUE.with(Arc::clone).lock_owned().await;
    if !has_time_for_costly() {
        // Those that wait for a round go first. If their requests are costly, too, they find that
        // out and wait here.
        drop(LINE.with(Arc::clone).lock_owned().await);
        COSTLY_TIME.set(Duration::ZERO);
    }
    first
}

/// Lets the others on this thread run first if its clients' tasks have worked for long. Then they
/// go on in the order in which they came. Returns the current time.
pub async fn join_round() -> Instant {
    if let Some(now) = within_round() {
        return now;
    }
    let _first_in_line = LINE.with(Arc::clone).lock_owned().await;
    loop {
        if let Some(now) = within_round() {
            return now;
        }
        // Twice, because the runtime may run this task before those that it has just found ready.
        tokio::task::yield_now().await;
        tokio::task::yield_now().await;
        ROUND_BEGAN.set(None);
    }
}

/// The current time, unless the round is over. Begins a round if there is none.
pub(crate) fn within_round() -> Option<Instant> {
    let now = Instant::now();
    let began = ROUND_BEGAN.get().unwrap_or(now);
    ROUND_BEGAN.set(Some(began));
    (now - began < ROUND).then_some(now)
}

/// The time slice of a task on its thread. A task that never has to wait must end it by itself,
/// because others share the thread.
#[derive(Debug)]
pub struct TimeSlice {
    /// `None` if the task has just waited.
    began: Option<Instant>,
    longest: Duration,
}

impl TimeSlice {
    /// Begins a time slice that may take this long.
    #[must_use]
    pub fn new(longest: Duration) -> Self {
        let began = Some(Instant::now());
        Self { began, longest }
    }

    /// Lets the others run if they may have waited for too long. Returns true if they did.
    pub async fn end_if_long(&mut self) -> bool {
        let now = Instant::now();
        let began = *self.began.get_or_insert(now);
        let is_long = now - began >= self.longest;
        if is_long {
            tokio::task::yield_now().await;
            self.began = None;
        }
        is_long
    }

    /// Waits for an event. Unless it has happened already, the time slice ends, and the event
    /// begins another. It comes pinned, because every task would have room for two copies
    /// otherwise.
    pub async fn wait<T>(&mut self, mut event: Pin<&mut impl Future<Output = T>>) -> T {
        poll_fn(|cx| {
            let polled = event.as_mut().poll(cx);
            if polled.is_pending() {
                self.began = None;
            }
            polled
        })
        .await
    }
}

/// Another name for [`TimeSlice`].
pub type Turn = TimeSlice;

/// Runs a server until it ends, with threads for this number of processors. `serve` gets those for
/// the clients' tasks.
pub fn run<F>(processors: usize, serve: impl FnOnce(Workers) -> F) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<()>>,
{
    let mut builder = Builder::new_current_thread();
    builder.on_thread_park(|| ROUND_BEGAN.set(None));
    let protocol = builder.enable_all().build()?;
    let runtime = Arc::default();
    let result = protocol.block_on(serve(Workers {
        processors,
        runtime: Arc::clone(&runtime),
    }));
    // Do not wait for a name lookup or a snapshot that is still being written.
    let workers = Arc::into_inner(runtime).and_then(OnceLock::into_inner);
    for runtime in workers.into_iter().chain([protocol]) {
        runtime.shutdown_background();
    }
    result
}

/// The threads for the clients' tasks. They start only when the configuration is read, and end with
/// [`run`].
#[derive(Debug)]
pub struct Workers {
    processors: usize,
    runtime: Arc<OnceLock<Runtime>>,
}

impl Workers {
    /// Starts as many as are `wanted`, or else as suit the machine. Without any, the clients' tasks
    /// run on the calling thread. Each thread calls `prepare` first.
    pub(crate) fn start(self, wanted: Option<usize>, prepare: fn()) -> std::io::Result<Handle> {
        let threads = wanted.unwrap_or(client_threads(self.processors));
        if threads == 0 {
            return Ok(Handle::current());
        }
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(threads).thread_name("clients");
        builder.on_thread_start(prepare);
        builder.on_thread_park(|| ROUND_BEGAN.set(None));
        let runtime = builder.enable_all().build()?;
        Ok(self.runtime.get_or_init(|| runtime).handle().clone())
    }
}

fn client_threads(processors: usize) -> usize {
    match processors {
        ..=FEW_PROCESSORS => 0,
        _ => USUAL_CLIENT_THREADS.min(processors - 1),
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    fn is_ready(future: Pin<&mut impl Future>) -> bool {
        let mut cx = Context::from_waker(Waker::noop());
        future.poll(&mut cx).is_ready()
    }

    #[test]
    fn costly_requests_wait_for_the_busy_clients_once_in_a_round_of_their_time() {
        let busy_clients = LINE.with(Arc::clone).try_lock_owned().unwrap();
        for _ in 0..100 {
            assert!(!has_low_priority(false) && has_low_priority(true));
            assert!(is_ready(pin!(join_low_priority_queue())));
            count_costly(ROUND / 100);
        }
        assert!(has_low_priority(false));
        let mut next = pin!(join_low_priority_queue());
        assert!(!is_ready(next.as_mut()));
        drop(busy_clients);
        assert!(is_ready(next) && !has_low_priority(false));
    }
}
