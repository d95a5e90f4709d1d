//! The server's log. Its level follows the key `logLevel` in `zoo.cfg` while the server runs.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use tracing::Level;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, fmt, reload};

use crate::config;

/// Starts the log of this process, and a thread that follows `zoo_cfg`. A file can hang, so no other work waits for that thread.
pub fn start(zoo_cfg: &Path) -> anyhow::Result<()> {
    let zoo_cfg = zoo_cfg.to_owned();
    let read = move || config::log_level(&zoo_cfg).map_err(|error| error.to_string());
    // The start of the server reports what is wrong at this time.
    let mut last = read();
    let mut level = last.clone().unwrap_or_default();
    let (filter, handle) = reload::Layer::new(filter_for(level));
    let lines = fmt::layer().with_writer(std::io::stderr).with_ansi(false);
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

/// Libraries stay at `info`, because their details may show what a connection carries. This module is heard at any level.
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

const READ_EVERY: Duration = Duration::from_secs(1);
