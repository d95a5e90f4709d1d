//! Whole servers in this process, on loopback, with simulated disks.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod addresses;
mod admin;
mod apache_names;
mod audit;
mod behind_writes;
mod blocked_disk;
mod busy;
mod catch_up;
mod client_port;
mod ensemble;
mod fairness;
mod full_sockets;
mod gate;
mod identities;
mod idle_memory;
mod input_buffers;
mod large;
mod last_pings;
mod leader_changes;
mod limits;
mod long_reads;
mod membership;
mod memory;
mod moved;
mod new_ports;
mod own_process;
mod pipelines;
mod queued_handshakes;
mod quorum_port;
mod regrowth;
mod restore;
mod rounds;
mod shipping;
mod slow_line;
mod slow_writes;
mod stopping;
mod time;
mod turns;
mod warnings;
mod watches;
mod write_memory;
