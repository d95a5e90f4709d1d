//! The depth of `members`: floods that must keep a server busy for longer than its timeouts. They
//! take all cores, so they run only by name, as in CI: `cargo test --test floods`.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod behind_writes;
mod busy;
mod costly;
mod cpu_times;
#[expect(dead_code, reason = "`members` uses all of it")]
mod ensemble;
mod input_buffers;
mod long_reads;
mod low_priority;
mod own_process;
mod readings;
mod requests;
mod rounds;
#[expect(dead_code, reason = "`members` uses all of it")]
mod time;
mod turns;

/// Maximum number of ensembles that run at the same time. Each of them takes a core or more.
const AT_A_TIME: usize = 2;
