//! The server's log. Its level follows the key `logLevel` in `zoo.cfg` while the server runs.
//!
//! Standard error can block for good, as when a container runtime or the journal hangs. So one
//! thread writes to it, and all others only add their lines to a queue. Whoever ends or replaces
//! the process calls [`flush`] first.

mod queue;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use node_core::limits;
use tracing::Level;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, fmt, reload};

use crate::config;
use queue::Queue;
pub(crate) use queue::write_patiently;

static QUEUE: Queue = Queue::new(limits::LOG_OUTPUT_BYTES);

/// True if the thread runs that writes the queue.
static IS_STARTED: AtomicBool = AtomicBool::new(false);

/// Starts the log of this process, and a thread that follows `zoo_cfg`. A file can hang, so no
/// other work waits for that thread. Unlike the other keys that a server follows, the level must
/// also change while the data loads.
pub fn start(zoo_cfg: &Path) -> anyhow::Result<()> {
    start_writing()?;
    let zoo_cfg = zoo_cfg.to_owned();
    let read = move || config::log_level(&zoo_cfg).map_err(|error| error.to_string());
    // The start of the server reports what is wrong at this time.
    let mut last = read();
    let mut level = last.clone().unwrap_or_default();
    let (filter, handle) = reload::Layer::new(filter_for(level));
    let lines = fmt::layer().with_writer(|| Queued).with_ansi(false);
    tracing_subscriber::registry()
        .with(filter)
        .with(lines)
        .try_init()?;
    let follow = move || {
        loop {
            std::thread::sleep(READ_EVERY);
            let found = read();
            match &found {
                Ok(wanted) if *wanted != level => {
                    level = *wanted;
                    // This also renews what each place in the code remembers about being disabled.
                    let reloaded = handle.reload(filter_for(level));
                    reloaded.expect("the log lasts as long as the process");
                    let name = level.map_or("RUST_LOG, or else INFO", |it| it.as_str());
                    tracing::info!("the log level has changed to {name}");
                }
                Err(why) if found != last => tracing::warn!("{why}; the log level stays"),
                Ok(_) | Err(_) => {}
            }
            last = found;
        }
    };
    let thread = std::thread::Builder::new().name("log level".into());
    let started = thread.spawn(follow).map(drop);
    started.context("cannot start the thread that follows logLevel")
}

/// Writes a line to standard error as it is, behind those of the log.
pub fn say(line: &str) {
    let line = format!("{line}\n");
    match IS_STARTED.load(Ordering::Relaxed) {
        true => QUEUE.push(line.as_bytes()),
        // If the reader has closed the pipe, it wants only the exit code.
        false => drop(io::stderr().write_all(line.as_bytes())),
    }
}

/// Waits until the log is written, but no longer than `FLUSH_TIME`. A slow reader gets the last
/// lines rather than the next ones.
pub fn flush() {
    if !QUEUE.wait_until_written(FLUSH_TIME / 2) {
        QUEUE.keep_newest(LAST_WORDS_BYTES);
        QUEUE.wait_until_written(FLUSH_TIME / 2);
    }
}

/// The number of lines that this process could not write.
pub(crate) fn lost_lines() -> u64 {
    QUEUE.lost()
}

/// The way into the queue. The formatter writes each event with one call.
struct Queued;

impl Write for Queued {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        QUEUE.push(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn start_writing() -> anyhow::Result<()> {
    let write = || {
        loop {
            QUEUE.write_next(&mut io::stderr(), notice);
        }
    };
    let thread = std::thread::Builder::new().name("log output".into());
    let started = thread.spawn(write);
    started.context("cannot start the thread that writes the log")?;
    IS_STARTED.store(true, Ordering::Relaxed);
    std::panic::set_hook(Box::new(log_panic));
    Ok(())
}

/// The line that stands for lost ones. It is written at any level.
fn notice(lines: u64) -> String {
    let mut time = String::new();
    // Writing to a string cannot fail.
    let _ = SystemTime.format_time(&mut fmt::format::Writer::new(&mut time));
    format!(
        "{time}  WARN {}: lines of this log are lost here, because standard error was read too slowly or could not be written lines={lines}\n",
        module_path!()
    )
}

/// The usual hook would write to standard error itself.
fn log_panic(panic: &PanicHookInfo<'_>) {
    let (thread, backtrace) = (std::thread::current(), Backtrace::capture());
    let name = thread.name().unwrap_or("<unnamed>");
    say(&format!("thread '{name}' {panic}"));
    if backtrace.status() == BacktraceStatus::Captured {
        say(backtrace.to_string().trim_end());
    }
    // A panic may abort the process, and then nobody flushes.
    QUEUE.wait_until_written(PANIC_TIME);
}

/// Libraries stay at `info`, because their details may show what a connection carries. This module
/// is heard at any level.
fn filter_for(level: Option<Level>) -> EnvFilter {
    let filter = match level {
        Some(level) => {
            let others = level.min(Level::INFO);
            EnvFilter::new(format!("{others},node={level},web={level}"))
        }
        None => EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info")),
    };
    let own = concat!(module_path!(), "=info").parse();
    filter.add_directive(own.expect("a module's path is a target"))
}

/// The longest time that the log adds to the end of the process.
pub(crate) const FLUSH_TIME: Duration = Duration::from_secs(2);

/// Far less than a leader may be silent, because a panic in a client's task ends only that task.
const PANIC_TIME: Duration = Duration::from_millis(50);

const LAST_WORDS_BYTES: usize = 2048;
const READ_EVERY: Duration = Duration::from_secs(1);
