//! The core's tests without the simulator. They are one program, because each program is linked and
//! run by itself.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod bounded_work;
mod compaction;
mod cpu_time;
mod election;
mod feature_levels;
mod golden_client;
mod golden_quorum;
mod golden_tree;
mod handover;
mod liveness;
mod long_read;
mod much_at_once;
mod prep_model;
mod protocol_examples;
mod read;
mod replica;
mod setups;
mod snapshot_times;
mod stored_data;
mod tree_memory;
mod tree_model;
mod unrecorded_moves;
mod watch_model;
