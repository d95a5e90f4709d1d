//! Runs the queries that tools for Apache's server make: the Grafana dashboard 10465, Grafana's own
//! library, and the alert rules in Apache's manual and of others. Their files are not in this
//! repository. The queries are put together from their names and forms.

use anyhow::{Result, ensure};
use e2e::report::say;

use e2e::prometheus::Stack;

/// The names that the members must export. Each is asked for as it is.
const EXPORTED: &str = "ack_latency_sum approximate_data_size avg_latency bytes_received_count commit_count \
    commit_propagation_latency_sum connection_drop_count connection_rejected connection_request_count dbinittime \
    dbinittime_count dbinittime_sum diff_count election_time election_time_count election_time_sum \
    ephemerals_count follower_sync_time_sum fsynctime fsynctime_count fsynctime_sum global_sessions \
    last_client_response_size last_proposal_size leader_unavailable_time leader_unavailable_time_count \
    leader_unavailable_time_sum leader_uptime learner_commit_received_count learners local_sessions \
    looking_count max_client_response_size max_file_descriptor_count max_latency max_proposal_size \
    min_client_response_size min_latency min_proposal_size node_changed_watch_count_sum \
    node_children_watch_count_sum node_created_watch_count_sum node_deleted_watch_count_sum \
    num_alive_connections open_file_descriptor_count outstanding_requests outstanding_tls_handshake packets_received packets_sent \
    pending_syncs process_cpu_seconds_total process_max_fds process_open_fds process_resident_memory_bytes \
    process_start_time_seconds propagation_latency_sum proposal_count proposal_latency_sum \
    quorum_ack_latency_sum quorum_size read_per_namespace_sum readlatency_sum revalidate_count \
    sessionless_connections_expired snap_count snapshottime_count snapshottime_sum stale_sessions_expired \
    startup_snap_load_time startup_snap_load_time_count startup_snap_load_time_sum startup_txns_loaded \
    startup_txns_loaded_count startup_txns_loaded_sum sync_processor_batch_size_sum synced_non_voting_followers \
    synced_observers up updatelatency_sum uptime watch_count write_per_namespace_sum znode_count";

/// All other forms, each with its names. The dashboard puts its selector in the place of `{}`. An
/// alert is without its threshold.
const FORMS: [(&str, &str); 9] = [
    (
        "rate(NAME{}[5m])",
        "ack_latency_sum commit_propagation_latency_sum ephemerals_count propagation_latency_sum proposal_latency_sum \
         quorum_ack_latency_sum readlatency_sum snapshottime_sum sync_processor_batch_size_sum updatelatency_sum znode_count",
    ),
    ("rate(NAME{}[1m])", "follower_sync_time_sum fsynctime_sum"),
    ("irate(NAME{}[1m])", "fsynctime_sum"),
    ("increase(NAME[5m])", "election_time_count"),
    (
        "max(NAME{})",
        "learners quorum_size synced_non_voting_followers synced_observers",
    ),
    ("NAME_sum / NAME_count{}", "election_time snapshottime"),
    ("NAME_sum * 1000 / NAME_count{}", "fsynctime"),
    // These two ask for the labels in the dashboard's legends.
    (
        "NAME{key!=''}",
        "read_per_namespace_sum write_per_namespace_sum",
    ),
    (
        "NAME{quantile!=''}",
        "dbinittime startup_snap_load_time startup_txns_loaded",
    ),
];

/// The other names, each group with the reason why it has no meaning here.
const LEFT_OUT: [(&str, &str); 6] = [
    ("there is no JVM", "jvm_*"),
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

/// Checks that each query gives a number, and prints what is left out.
pub(super) fn check(stack: &Stack) -> Result<()> {
    let (mut count, mut empty) = (0, Vec::new());
    for (form, names) in [("NAME{}", EXPORTED)].into_iter().chain(FORMS) {
        for name in names.split(' ') {
            let query = form
                .replace("NAME", name)
                .replace("{}", "{instance=~'.+', job=~'members'}");
            count += 1;
            if !stack.has_had(&query)? {
                empty.push(query);
            }
        }
    }
    ensure!(empty.is_empty(), "no data for {empty:#?}");
    say(format!("{count} queries for Apache's server give data"));
    for (reason, names) in LEFT_OUT {
        say(format!("left out, because {reason}: {names}"));
    }
    Ok(())
}
