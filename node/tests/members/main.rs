//! Whole servers in this process, on loopback, with simulated disks.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod addresses;
mod admin;
mod advisories;
mod apache_names;
mod audit;
mod blocked_disk;
mod catch_up;
mod client_port;
mod client_threads;
mod deletions;
mod ensemble;
mod fairness;
mod full_sockets;
mod full_tree;
mod gate;
mod host;
mod identities;
mod idle_memory;
mod large;
mod last_pings;
mod leader_changes;
mod leaving;
mod limits;
mod log_level;
mod membership;
mod memory;
mod memory_limit;
mod mismatch;
mod move_leader;
mod moved;
mod new_ports;
mod own_process;
mod pipelines;
mod program;
mod queued_handshakes;
mod quorum_port;
mod readings;
mod regrowth;
mod requests;
mod restore;
mod shared_replies;
mod shedding;
mod shipping;
mod slips;
mod slow_writes;
mod snapshot_times;
mod stale_dns;
mod stopping;
mod strangers;
mod tenants;
mod time;
mod warnings;
mod watches;
mod write_memory;
mod zone;

/// Maximum number of ensembles that run at the same time. Most of them wait. With more, a busy
/// machine would delay servers so much that others give them up.
const AT_A_TIME: usize = 6;
