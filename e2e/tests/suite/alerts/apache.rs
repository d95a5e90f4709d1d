//! Checks the metric names that tools for Apache's server ask for: the Grafana dashboard 10465, Grafana's own library, and the
//! alert rules in Apache's manual and of others. Their queries are not in this repository, and the JVM's metrics do not apply.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use e2e::report::say;
use serde_json::Value;

use e2e::prometheus::{Stack, items};

/// The names that the members must export.
const EXPORTED: &str = "ack_latency_sum approximate_data_size avg_latency bytes_received_count commit_count \
    commit_propagation_latency_sum connection_drop_count connection_rejected connection_request_count dbinittime \
    dbinittime_count dbinittime_sum diff_count election_time election_time_count election_time_sum \
    ephemerals_count follower_sync_time_sum fsynctime fsynctime_count fsynctime_sum global_sessions \
    last_client_response_size last_proposal_size leader_unavailable_time leader_unavailable_time_count \
    leader_unavailable_time_sum leader_uptime learner_commit_received_count learners local_sessions \
    looking_count max_client_response_size max_file_descriptor_count max_latency max_proposal_size \
    min_client_response_size min_latency min_proposal_size node_changed_watch_count_sum \
    node_children_watch_count_sum node_created_watch_count_sum node_deleted_watch_count_sum \
    num_alive_connections open_file_descriptor_count outstanding_requests packets_received packets_sent \
    pending_syncs process_cpu_seconds_total process_max_fds process_open_fds process_resident_memory_bytes \
    process_start_time_seconds propagation_latency_sum proposal_count proposal_latency_sum \
    quorum_ack_latency_sum quorum_size read_per_namespace_sum readlatency_sum revalidate_count \
    sessionless_connections_expired snap_count snapshottime_count snapshottime_sum stale_sessions_expired \
    startup_snap_load_time startup_snap_load_time_count startup_snap_load_time_sum startup_txns_loaded \
    startup_txns_loaded_count startup_txns_loaded_sum sync_processor_batch_size_sum synced_non_voting_followers \
    synced_observers updatelatency_sum uptime watch_count write_per_namespace_sum znode_count";

/// The other names, each group with the reason why it has no meaning here.
const LEFT_OUT: [(&str, &str); 5] = [
    (
        "they describe the threads, queues, caches and throttles of Apache's server",
        "add_dead_watcher_stall_time close_session_prep_time_sum commit_commit_proc_req_queued_sum \
         commit_process_time_sum concurrent_request_processing_in_commit_processor_sum \
         connection_drop_probability connection_token_deficit_sum dead_watchers_cleaner_latency_sum \
         dead_watchers_cleared dead_watchers_queued learner_handler_qp_size_sum \
         local_write_committed_time_ms_sum om_commit_process_time_ms_sum om_proposal_process_time_ms_sum \
         outstanding_changes_queued outstanding_changes_removed pending_session_queue_size_sum \
         prep_process_time_sum prep_processor_queue_size_sum prep_processor_queue_time_ms_sum \
         prep_processor_request_queued proposal_ack_creation_latency quit_leading_due_to_disloyal_voter \
         read_commit_proc_issued_sum read_commit_proc_req_queued_sum read_commitproc_time_ms_sum \
         read_final_proc_time_ms_sum reads_after_write_in_session_queue_sum reads_issued_from_session_queue_sum \
         request_commit_queued requests_in_session_queue_sum response_packet_cache_hits \
         response_packet_cache_misses response_packet_get_children_cache_hits \
         response_packet_get_children_cache_misses server_write_committed_time_ms_sum session_queues_drained_sum \
         sync_process_time_sum sync_processor_queue_flush_time_ms_sum sync_processor_queue_size_sum \
         sync_processor_request_queued time_waiting_empty_pool_in_commit_processor_read_ms_sum \
         write_batch_time_in_commit_processor_sum write_commit_proc_issued_sum write_commit_proc_req_queued_sum \
         write_commitproc_time_ms_sum write_final_proc_time_ms_sum pending_session_queue_size",
    ),
    (
        "TLS handshakes wait in line and are never dropped",
        "tls_handshake_exceeded",
    ),
    (
        "servers do not compare the digests of their trees",
        "digest_mismatches_count",
    ),
    (
        "the server does not count authentication with the scheme `ensemble`",
        "ensemble_auth_fail ensemble_auth_skip ensemble_auth_success",
    ),
    (
        "such an error ends the process, so nobody could scrape the count",
        "unrecoverable_error_count",
    ),
];

/// Checks that Prometheus has series of the members under each name, and prints what is left out.
pub(super) fn check(stack: &Stack) -> Result<()> {
    let known = stack.api("label/__name__/values", &[("match[]", "{job='members'}")])?;
    let known: BTreeSet<&str> = items(&known).filter_map(Value::as_str).collect();
    let (found, missing): (Vec<&str>, Vec<&str>) =
        EXPORTED.split(' ').partition(|name| known.contains(name));
    ensure!(missing.is_empty(), "the members do not export {missing:?}");
    say(format!("{} of Apache's names give data", found.len()));
    for (reason, names) in LEFT_OUT {
        say(format!("left out, because {reason}: {names}"));
    }
    Ok(())
}
