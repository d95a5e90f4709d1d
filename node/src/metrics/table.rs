//! The table of all metrics. A new metric is one line here.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::{Instant, UNIX_EPOCH};

use node_core::budget::{CONNECTION_BYTES, Share, WRITE_COPIES};
use node_core::limits::{self, Limit};
use node_core::proto::election::PeerState;
use node_core::replica::tree::Quota;

use super::causes::{Drops, Expiries, Leaves};
use super::leadership::{Leadership, REASONS};
use super::reading::{Reading, Series, labelled, states};
use super::tally::NAME_BYTES;
use super::{Files, Metrics};
use crate::certificates::{Certificates, Watched};
use crate::measure::{self, Distribution, PerKey};
use crate::status::{Learner, Status, VERSION};

/// One line of the table.
pub struct Metric {
    /// Its name, without the `_total` of a counter.
    pub name: &'static str,
    /// Its type.
    pub kind: Kind,
    /// Its meaning, for users.
    pub help: &'static str,
    pub(crate) read: fn(&Sight<'_>) -> Vec<Series>,
}

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A number that only grows.
    Counter,
    /// A counter that never gets `_total` added to its name, because Apache calls it a gauge, or
    /// has that ending already. `srst` may reset it, as a restart does.
    BareCounter,
    /// A number that goes up and down.
    Gauge,
    /// Count, sum and median. Apache calls it basic.
    Summary,
    /// A summary with more quantiles. Apache calls it advanced.
    Quantiles,
    /// Times in buckets of seconds.
    Histogram,
}

/// The server at one moment: all that the table reads.
pub(crate) struct Sight<'a> {
    pub(crate) now: Instant,
    pub(crate) metrics: &'a Metrics,
    pub(crate) certificates: &'a Certificates,
    pub(crate) status: Status,
    pub(crate) leadership: Leadership,
    pub(crate) files: Files,
    pub(crate) tree: TreeSight,
    pub(crate) clients: ClientSight,
    pub(crate) process: Option<ProcessSight>,
    pub(crate) files_max: Option<u64>,
}

pub(crate) struct TreeSight {
    pub(crate) zxid: i64,
    pub(crate) nodes: usize,
    pub(crate) ephemerals: usize,
    pub(crate) data_size: i64,
    pub(crate) memory: usize,
    pub(crate) copies: usize,
    pub(crate) sessions: usize,
    pub(crate) quotas: Vec<Quota>,
}

pub(crate) struct ClientSight {
    pub(crate) watches: usize,
    pub(crate) memory: usize,
    pub(crate) memory_max: usize,
    pub(crate) writes: usize,
    pub(crate) connections_max: u32,
    pub(crate) of_address: u32,
    pub(crate) of_address_max: Option<u32>,
    pub(crate) request_max: usize,
}

#[derive(Clone, Copy)]
pub(crate) struct ProcessSight {
    pub(crate) cpu_s: f64,
    pub(crate) resident_bytes: u64,
}

macro_rules! table {
    (
        counted { $($field:ident: $type:ty, $kind:ident, $name:literal, $help:literal;)* }
        computed { $($kind2:ident, $name2:literal, $help2:literal, |$sight:pat_param| $value:expr;)* }
    ) => {
        /// The values that are a metric as they are.
        #[derive(Debug, Default)]
        pub(crate) struct Counted { $(pub(crate) $field: $type,)* }

        /// All metrics.
        pub const TABLE: &[Metric] = &[
            $(Metric { name: $name, kind: Kind::$kind, help: $help, read: |it| (&it.metrics.counted.$field).series(it.now) },)*
            $(Metric { name: $name2, kind: Kind::$kind2, help: $help2, read: |it| { let $sight = it; $value.series(it.now) } },)*
        ];
    };
}

type Count = measure::Counter;

table! {
    counted {
        received: Count, BareCounter, "packets_received", "Frames received from clients.";
        sent: Count, BareCounter, "packets_sent", "Frames sent to clients.";
        auth_failed: Count, Gauge, "auth_failed_count", "Authentications that failed.";
        ensemble_named: Count, Counter, "ensemble_auth_success", "Clients that asked for this ensemble by one of its names.";
        ensemble_mistaken: Count, Counter, "ensemble_auth_fail", "Clients that asked for another one.";
        ensemble_unchecked: Count, Counter, "ensemble_auth_skip", "Clients that asked while they or this server had no name for it.";
        digest_mismatches: Count, Counter, "digest_mismatches_count", "Transactions after which this server's tree differed from its leader's.";
        digests_compared: Count, Counter, "zookeeper_node_digests_compared", "Transactions after which the two were compared.";
        failed_handshakes: Count, Counter, "unsuccessful_handshake", "TLS handshakes of clients that failed.";
        local_without_certificate: Count, Gauge, "non_mtls_local_conn_count", "Connections from this machine to a port with TLS that came without a certificate.";
        remote_without_certificate: Count, Gauge, "non_mtls_remote_conn_count", "The same from other machines. It stops growing when all clients use mutual TLS.";
        received_bytes: Count, Counter, "bytes_received_count", "Bytes received from clients.";
        event_bytes: Count, Counter, "watch_bytes", "Bytes of watch events.";
        handshakes: Count, Counter, "connection_request_count", "Handshakes of clients.";
        reconnects: Count, Counter, "connection_revalidate_count", "Handshakes of clients that already had a session.";
        rejected: Count, Counter, "connection_rejected", "Connections refused because of a limit, or because the client has seen a higher zxid.";
        dropped: Count, Counter, "connection_drop_count", "Connections closed because they held too much memory, did not read their answers, or had seen a higher zxid.";
        sessionless: Count, Counter, "sessionless_connections_expired", "Connections closed because no handshake came.";
        revalidations: Count, Counter, "revalidate_count", "Sessions that learners have asked this leader about.";
        expired: Count, Counter, "stale_sessions_expired", "Sessions that expired while this server led. One that its client closes with the xid 0 counts, too.";
        elections: Count, Counter, "looking_count", "Times that this server began to look for a leader.";
        drops: Drops, Counter, "zookeeper_node_learners_dropped", "Learners that this server has dropped or refused, by `cause`.";
        leaves: Leaves, Counter, "zookeeper_node_leaders_given_up", "Times that it has given up a leader, or given up leading, by `cause`.";
        expiries: Expiries, Counter, "zookeeper_node_session_expiries_total", "Sessions of this server's clients that have expired, by [`cause`](../guide/sessions.md#the-cause).";
        proposals: Count, Counter, "proposal_count", "Transactions that this server proposed as the leader.";
        commits: Count, Counter, "commit_count", "Transactions that this server committed as the leader.";
        learner_proposals: Count, Counter, "learner_proposal_received_count", "Transactions that this server logged as a learner.";
        learner_commits: Count, Counter, "learner_commit_received_count", "Transactions that this server applied as a learner.";
        diffs: Count, Counter, "diff_count", "Learners that this server brought up to date with transactions.";
        snaps: Count, Counter, "snap_count", "Learners that this server brought up to date with a snapshot.";
        snapshot_errors: Count, Counter, "snapshot_error_count", "Snapshots that could not be written.";
        snapshots_refused: Count, Counter, "snapshot_rate_limited_count", "Requests for a snapshot that came too soon after the last.";
        restore_errors: Count, Counter, "restore_error_count", "Restores from a snapshot that failed.";
        restores_refused: Count, Counter, "restore_rate_limited_count", "Requests for a restore that came too soon after the last.";
        audit_lost: Count, Counter, "zookeeper_node_audit_lost", "Writes and other events that the audit log has missed.";
        slow_writes: Count, Counter, "zookeeper_node_slow_writes", "Writes that took longer than `slowWriteThresholdMs`.";
        ttl_created: Count, Counter, "ttl_node_created_count", "TTL nodes that were created since the start.";
        ttl_deleted: Count, Counter, "ttl_node_deleted_count", "TTL nodes that expired or were deleted.";
        op_total: Count, BareCounter, "op_count_total", "Requests of this server's clients that it has answered, also with an error.";
        op_add_watch: Count, Counter, "op_count_add_watch", "Of those: `addWatch`.";
        op_check: Count, Counter, "op_count_check", "Of those: `check` outside a `multi`, which this server refuses.";
        op_check_watches: Count, Counter, "op_count_check_watches", "Of those: `checkWatches`.";
        op_close_session: Count, Counter, "op_count_close_session", "Of those: `closeSession`.";
        op_create: Count, Counter, "op_count_create", "Of those: `create` of any kind.";
        op_create_session: Count, Counter, "op_count_create_session", "Of those: new sessions.";
        op_delete: Count, Counter, "op_count_delete", "Of those: `delete`.";
        op_exists: Count, Counter, "op_count_exists", "Of those: `exists`.";
        op_get_acl: Count, Counter, "op_count_get_acl", "Of those: `getACL`.";
        op_count_descendants: Count, Counter, "op_count_get_all_children_number", "Of those: `getAllChildrenNumber`.";
        op_get_children: Count, Counter, "op_count_get_children", "Of those: `getChildren` and `getChildren2`.";
        op_get_data: Count, Counter, "op_count_get_data", "Of those: `getData`.";
        op_get_ephemerals: Count, Counter, "op_count_get_ephemerals", "Of those: `getEphemerals`.";
        op_multi: Count, Counter, "op_count_multi", "Of those: `multi`.";
        op_multi_read: Count, Counter, "op_count_multi_read", "Of those: `multiRead`.";
        op_ping: Count, Counter, "op_count_ping", "Of those: pings.";
        op_reconfig: Count, Counter, "op_count_reconfig", "Of those: `reconfig`.";
        op_remove_watches: Count, Counter, "op_count_remove_watches", "Of those: `removeWatches`.";
        op_set_acl: Count, Counter, "op_count_set_acl", "Of those: `setACL`.";
        op_set_data: Count, Counter, "op_count_set_data", "Of those: `setData`.";
        op_set_watches: Count, Counter, "op_count_set_watches", "Of those: `setWatches` and `setWatches2`.";
        op_sync: Count, Counter, "op_count_sync", "Of those: `sync`.";
        op_who_am_i: Count, Counter, "op_count_who_am_i", "Of those: `whoAmI`.";
        read_latency: Distribution, Quantiles, "readlatency", "Milliseconds for a read and the others of its batch, or the write before it.";
        write_latency: Distribution, Quantiles, "updatelatency", "Milliseconds from the arrival of a write to its answer.";
        quorum_latency: Distribution, Quantiles, "quorum_ack_latency", "On the leader: milliseconds from a proposal to its commit. One sample for a batch.";
        ack_latency: PerKey, Summary, "ack_latency", "On the leader: milliseconds from a proposal to a follower's acknowledgement, by its id. One sample for a batch.";
        proposal_latency: Distribution, Quantiles, "proposal_latency", "On a learner: the age of a proposal at its arrival in milliseconds, by two machines' clocks. One sample for a batch.";
        commit_latency: Distribution, Quantiles, "commit_propagation_latency", "On a learner: the age of a transaction when it is applied, in the same way.";
        propagation_latency: Distribution, Quantiles, "propagation_latency", "The same on any server.";
        election_time: Distribution, Summary, "election_time", "Milliseconds until a leader was elected.";
        follower_sync_time: Distribution, Summary, "follower_sync_time", "Milliseconds from then until this server served as a follower.";
        observer_sync_time: Distribution, Summary, "observer_sync_time", "Milliseconds from then until this server served as an observer.";
        master_proposal_time: Distribution, Summary, "om_proposal_process_time_ms", "On an observer master: milliseconds to handle a batch of packets with proposals.";
        master_commit_time: Distribution, Summary, "om_commit_process_time_ms", "The same for a batch with commits, which it passes on.";
        unavailable_time: Distribution, Summary, "unavailable_time", "Milliseconds in which this server did not serve.";
        leader_unavailable_time: Distribution, Summary, "leader_unavailable_time", "The same, if it was the leader afterwards.";
        write_gap: Distribution, Histogram, "zookeeper_node_write_gap_seconds", "How long writes stood still at a leader change, including the time to notice a silent leader.";
        turn: Distribution, Histogram, "zookeeper_node_turn_seconds", "How long the deciding thread was busy with one batch of messages, or locked out by a long batch of one client.";
        snapshot_time: Distribution, Summary, "snapshottime", "Milliseconds to write a snapshot, with its pauses.";
        restore_time: Distribution, Summary, "restore_time", "Milliseconds to restore a snapshot.";
        start_time: Distribution, Summary, "dbinittime", "Milliseconds to load the data at the start.";
        start_snapshot_time: Distribution, Summary, "startup_snap_load_time", "The part of them for the snapshot.";
        start_log_time: Distribution, Summary, "startup_txns_load_time", "The part of them for the log.";
        start_transactions: Distribution, Summary, "startup_txns_loaded", "Transactions replayed at the start.";
        created_events: Distribution, Summary, "node_created_watch_count", "Watchers told of a new node.";
        deleted_events: Distribution, Summary, "node_deleted_watch_count", "Watchers told of a deleted node.";
        changed_events: Distribution, Summary, "node_changed_watch_count", "Watchers told of new data.";
        children_events: Distribution, Summary, "node_children_watch_count", "Watchers told of other children.";
        read_per_namespace: PerKey, Summary, "read_per_namespace", "Bytes of answers to reads, by the first name of the path. After 100 names, the key is `/other`.";
        write_per_namespace: PerKey, Summary, "write_per_namespace", "Bytes of paths and data written, in the same way.";
    }
    computed {
        Gauge, "zookeeper_node_build_info", "1, with the label `version`.", |_| labelled(["version"], [([VERSION.split(',').next().unwrap_or(VERSION)], 1.0)]);
        Gauge, "zookeeper_node_server_id", "This server's id.", |s| s.status.my_id.0;
        Gauge, "zookeeper_node_role", "1 for the `role` that this server has.", |s| states("role", &ROLES, s.status.role());
        Gauge, "zookeeper_node_read_only", "1 while it answers reads without a quorum. Its role is `looking` then.", |s| u8::from(s.status.read_only);
        Gauge, "zookeeper_node_can_vote", "0 while its history is not known to be complete.", |s| u8::from(!s.status.cannot_vote);
        Gauge, "zookeeper_node_is_copy", "1 while it cannot vote because its files are a copy.", |s| u8::from(s.status.is_copy);
        Gauge, "zookeeper_node_short_of_zxid", "`history.atLeast` while its history ends before that, or 0.", |s| s.status.short_of.map_or(0, |zxid| zxid.0);
        Gauge, "zookeeper_node_leader_id", "The id of the leader under which it serves, or 0.", |s| s.status.leader.filter(|_| s.status.serving).map_or(0, |id| id.0);
        Gauge, "zookeeper_node_diverged_histories", "Folders `diverged.*`, with committed writes that a leader has lacked.", |s| s.status.diverged_histories;
        Gauge, "zookeeper_node_epoch", "The epoch of its history.", |s| s.status.epoch.0;
        Gauge, "zookeeper_node_accepted_epoch", "The last epoch that it has promised to follow.", |s| s.status.accepted_epoch.0;
        Gauge, "zookeeper_node_zxid", "The last transaction that it has applied.", |s| s.tree.zxid;
        Gauge, "zookeeper_node_without_leader_seconds", "How long it has not served; 0 while it does.", |s| s.leadership.without_leader(s.now);
        Counter, "zookeeper_node_leader_changes", "Leader changes that it has seen, by `reason` and `planned`. Its first election is none.", |s| s.by_reason(|reason| s.leadership.changes[reason] as f64);
        Gauge, "zookeeper_node_last_leader_change", "1 for the `reason` of the last one.", |s| s.by_reason(|reason| s.leadership.last.is_some_and(|last| last.reason == reason).into());
        Gauge, "zookeeper_node_last_leader_change_timestamp_seconds", "When that ended, or 0.", |s| s.leadership.last.map_or(0.0, |last| s.timestamp(last.at));
        Gauge, "zookeeper_node_previous_leader_id", "The leader before it, or 0.", |s| s.leadership.last.map_or(0, |last| last.previous.1.0);
        Gauge, "zookeeper_node_previous_epoch", "The epoch in which this server had served before it, or 0.", |s| s.leadership.last.map_or(0, |last| last.previous.0.0);
        Gauge, "zookeeper_node_last_write_gap_seconds", "How long writes stood still then.", |s| s.leadership.last.map(|last| last.gap).unwrap_or_default();
        Histogram, "zookeeper_node_election_seconds", "As `election_time`.", |s| &s.metrics.counted.election_time;
        Gauge, "quorum_size", "Voters of the ensemble.", |s| (!s.status.standalone).then_some(s.status.quorum_size);
        Gauge, "zookeeper_node_unreached_servers", "On a voter: the other voters to which it has no election connection. It could not elect a leader with them.", |s| s.status.unreached_servers;
        Gauge, "leader_uptime", "On the leader: milliseconds since it began to lead.", |s| s.on_leader(s.ms_since(s.leadership.serving_since));
        Gauge, "learners", "On the leader: followers and observers in sync.", |s| s.on_leader(s.status.learners.len());
        Gauge, "followers", "Those of them that are members, unlike a standby. Solr compares it with its own list.", |s| s.count(|it| it.is_member);
        Gauge, "synced_followers", "On the leader: followers in sync that vote.", |s| s.count(|it| !it.is_observer && it.is_voter);
        Gauge, "synced_non_voting_followers", "On the leader: followers in sync that do not.", |s| s.count(|it| !it.is_observer && !it.is_voter);
        Gauge, "synced_observers", "On the leader or an observer master: its own observers in sync.", |s| s.synced_observers();
        Gauge, "observer_master_id", "On an observer: the server that it learns from.", |s| s.learns_from();
        Gauge, "pending_syncs", "On the leader: syncs and similar questions that wait for their answer.", |s| s.on_leader(s.status.pending_syncs);
        Gauge, "zookeeper_node_learner_lag_seconds", "On the leader or an observer master: the age of the last ping that a `learner` of some `kind` has answered. Pings wait behind commits. Up to 0.25 is normal.", |s| s.by_learner(|it| Some(s.now.saturating_duration_since(it.in_step_at).as_secs_f64()));
        Gauge, "zookeeper_node_learner_lag_transactions", "On the leader: committed transactions that a follower has not acknowledged.", |s| s.by_learner(|it| Some(it.unacknowledged? as f64));
        Gauge, "last_proposal_size", "On the leader: bytes of the last proposal, or -1.", |s| s.on_leader(s.metrics.proposal_sizes.since_reset().last_min_max(-1)[0]);
        Gauge, "min_proposal_size", "Those of the smallest.", |s| s.on_leader(s.metrics.proposal_sizes.since_reset().last_min_max(-1)[1]);
        Gauge, "max_proposal_size", "Those of the largest.", |s| s.on_leader(s.metrics.proposal_sizes.since_reset().last_min_max(-1)[2]);
        Histogram, "zookeeper_node_quorum_seconds", "As `quorum_ack_latency`.", |s| &s.metrics.counted.quorum_latency;
        Histogram, "zookeeper_node_proposal_seconds", "As `proposal_latency`.", |s| &s.metrics.counted.proposal_latency;

        Gauge, "avg_latency", "Mean milliseconds of all requests since the start or `srst`.", |s| s.metrics.latency().average();
        Gauge, "min_latency", "Those of the fastest.", |s| s.metrics.latency().last_min_max(0)[1];
        Gauge, "max_latency", "Those of the slowest.", |s| s.metrics.latency().last_min_max(0)[2];
        Histogram, "zookeeper_node_read_seconds", "As `readlatency`.", |s| &s.metrics.counted.read_latency;
        Histogram, "zookeeper_node_write_seconds", "As `updatelatency`.", |s| &s.metrics.counted.write_latency;
        Counter, "zookeeper_node_reads", "Requests answered by this server alone.", |s| s.metrics.counted.read_latency.read(s.now).all.count;
        Counter, "zookeeper_node_writes", "Requests that went through the leader.", |s| s.metrics.counted.write_latency.read(s.now).all.count;
        Gauge, "outstanding_requests", "Requests that wait for their commit.", |s| s.status.outstanding;
        Gauge, "num_alive_connections", "Connections of clients.", |s| s.metrics.connections();
        Gauge, "zookeeper_node_connection_limit", "The most that are allowed, by `maxCnxns`, the limit of open files and the memory.", |s| s.clients.connections_max;
        Gauge, "zookeeper_node_busiest_address_connections", "The most connections that one address has.", |s| s.clients.of_address;
        Gauge, "zookeeper_node_address_connection_limit", "`maxClientCnxns`, unless there is no limit.", |s| s.clients.of_address_max;
        Gauge, "zookeeper_node_client_memory_bytes", "Memory that clients take up: unread answers and events, unfinished requests, identities, watches.", |s| s.clients.memory;
        Gauge, "zookeeper_node_client_memory_limit_bytes", "The most that they may.", |s| s.clients.memory_max;
        Counter, "response_bytes", "Bytes of answers.", |s| s.metrics.answer_sizes.read(s.now).all.sum();
        Gauge, "last_client_response_size", "Bytes of the last answer, or -1.", |s| s.metrics.answer_sizes.since_reset().last_min_max(-1)[0];
        Gauge, "min_client_response_size", "Those of the smallest.", |s| s.metrics.answer_sizes.since_reset().last_min_max(-1)[1];
        Gauge, "max_client_response_size", "Those of the largest.", |s| s.metrics.answer_sizes.since_reset().last_min_max(-1)[2];
        Gauge, "zookeeper_node_largest_answer_bytes", "The largest answer of the last one to two minutes.", |s| s.metrics.answer_sizes.read(s.now).recent_max();
        Gauge, "zookeeper_node_largest_write_bytes", "The largest transaction of that time.", |s| s.metrics.proposal_sizes.read(s.now).recent_max();
        Gauge, "zookeeper_node_request_limit_bytes", "`jute.maxbuffer`.", |s| s.clients.request_max;
        Counter, "zookeeper_node_limits_reached", "How often clients have reached a `limit`.", |s| labelled(["limit"], Limit::ALL.map(|it| ([it.name()], s.metrics.limits[&it].get() as f64)));
        Gauge, "outstanding_tls_handshake", "Clients that have yet to finish their TLS handshake.", |s| s.metrics.tls_handshakes.load(Ordering::Relaxed);
        Gauge, "zookeeper_node_certificate_expiry_timestamp_seconds", "When the certificate that a `port` shows ends, or a CA in its chain.", |s| s.by_port(|it| it.current().ends_at_s as f64);
        Gauge, "zookeeper_node_certificate_start_timestamp_seconds", "When it began.", |s| s.by_port(|it| it.current().own.not_before_s as f64);
        Gauge, "zookeeper_node_certificate_files_unusable", "1 if the stores of a `port` have changed and cannot be used, so that it keeps older certificates.", |s| s.by_port(|it| it.is_outdated().into());

        Gauge, "znode_count", "Nodes, the root counted twice as Apache does.", |s| s.tree.nodes;
        Gauge, "ephemerals_count", "Ephemeral nodes.", |s| s.tree.ephemerals;
        Gauge, "approximate_data_size", "Characters of paths and bytes of data.", |s| s.tree.data_size;
        Gauge, "zookeeper_node_memory_limit_bytes", "The memory that the server divides among its tree and its buffers.", |s| s.status.memory.budget.total;
        Gauge, "zookeeper_node_tree_bytes", "The memory of nodes, ACLs and sessions.", |s| s.tree.memory;
        Gauge, "zookeeper_node_tree_limit_bytes", "The most that this server can hold of them. Growth is refused at the smallest voter's value.", |s| s.status.memory.budget.tree_limit();
        Gauge, "zookeeper_node_memory_used_bytes", "The memory in use for each other `share`.", |s| labelled(["share"], Share::ALL.map(|it| ([it.name()], s.used(it) as f64)));
        Gauge, "zookeeper_node_memory_budget_bytes", "The size of each `share`. It shrinks as the tree grows.", |s| labelled(["share"], Share::ALL.map(|it| ([it.name()], s.allowed(it) as f64)));
        Gauge, "global_sessions", "Sessions of the ensemble.", |s| s.tree.sessions;
        Gauge, "local_sessions", "Sessions that only this server knows.", |s| s.status.local_sessions;
        Gauge, "watch_count", "Watches of this server's clients.", |s| s.clients.watches;
        Gauge, "quota_count_limit_per_namespace", "Nodes that the quotas below a first name allow. This and the next three cover only the first 1,000 nodes below /zookeeper/quota, of which a quota takes three or more, and no very long or deep paths.", |s| s.by_namespace(|it| it.limits.count_hard_limit().unwrap_or(it.limits.count));
        Gauge, "quota_bytes_limit_per_namespace", "Bytes that they allow.", |s| s.by_namespace(|it| it.limits.byte_hard_limit().unwrap_or(it.limits.bytes));
        Gauge, "quota_count_usage_per_namespace", "Nodes that count towards them.", |s| s.by_namespace(|it| it.usage.count);
        Gauge, "quota_bytes_usage_per_namespace", "Bytes that count towards them.", |s| s.by_namespace(|it| it.usage.bytes);

        Gauge, "zookeeper_node_disk", "1 for the `state` of the log's disk. It is also `stuck` while an epoch or a configuration cannot be saved, even if that is for lack of room.", |s| states("state", &["works", "full", "stuck"], s.status.disk.label());
        Summary, "fsynctime", "Milliseconds to flush the log.", |s| s.status.log.as_ref().map(|log| &log.sync_times);
        Histogram, "zookeeper_node_flush_seconds", "As `fsynctime`.", |s| s.status.log.as_ref().map(|log| &log.sync_times);
        Summary, "sync_processor_batch_size", "Transactions in a flush.", |s| s.status.log.as_ref().map(|log| &log.batches);
        Counter, "zookeeper_node_fsync_threshold_exceed_count", "Flushes that took longer than `fsync.warningthresholdms`.", |s| s.status.slow_flushes();
        Gauge, "zookeeper_node_log_queue_bytes", "Bytes that wait to be logged.", |s| s.status.log.as_ref().map(|log| log.queued_bytes());
        Gauge, "zookeeper_node_log_bytes", "Bytes of all log files.", |s| s.files.log_bytes;
        Gauge, "zookeeper_node_snapshot_bytes", "Bytes of all snapshots.", |s| s.files.snapshot_bytes;
        Gauge, "zookeeper_node_last_snapshot_timestamp_seconds", "When the newest snapshot was written, or 0.", |s| s.files.last_snapshot.map_or(0, |(_, at)| at);
        Gauge, "zookeeper_node_disk_free_bytes", "Room left in the `dir` for data, and in that for the log.", |s| s.by_dir(|(free, _)| free);
        Gauge, "zookeeper_node_disk_size_bytes", "The size of their file systems.", |s| s.by_dir(|(_, size)| size);

        Gauge, "uptime", "Milliseconds since the start.", |s| s.ms_since(s.metrics.started.0);
        Gauge, "open_file_descriptor_count", "Open files and sockets.", |s| s.files.open;
        Gauge, "max_file_descriptor_count", "The most that the system allows.", |s| s.files_max;
        Counter, "zookeeper_node_log_lines_lost", "Lines of the server's log that standard error has not taken.", |_| crate::logging::lost_lines();
        Gauge, "process_open_fds", "As `open_file_descriptor_count`.", |s| s.files.open;
        Gauge, "process_max_fds", "As `max_file_descriptor_count`.", |s| s.files_max;
        Counter, "process_cpu_seconds", "Processor time.", |s| s.process.map(|it| it.cpu_s);
        Gauge, "process_resident_memory_bytes", "Resident memory.", |s| s.process.map(|it| it.resident_bytes);
        Gauge, "process_start_time_seconds", "The time of the start.", |s| s.timestamp(s.metrics.started.0);
    }
}

const ROLES: [&str; 5] = ["looking", "follower", "leader", "observer", "standalone"];

impl Sight<'_> {
    fn by_port(&self, read: fn(&Watched) -> f64) -> Vec<Series> {
        labelled(
            ["port"],
            self.certificates
                .all()
                .map(|(port, watched)| ([port], read(watched))),
        )
    }

    fn used(&self, share: Share) -> usize {
        match share {
            Share::Clients => self.clients.memory,
            Share::Connections => self.metrics.connections().max(0) as usize * CONNECTION_BYTES,
            Share::Writes => self.clients.writes * WRITE_COPIES,
            Share::Snapshots => self.tree.copies,
            Share::Learners => self.status.memory.learners,
            Share::Log => self.status.log.as_ref().map_or(0, |log| log.queued_bytes()),
            Share::History => self.status.memory.history,
        }
    }

    /// `clientMemoryLimitInMb` overrides the budget.
    fn allowed(&self, share: Share) -> usize {
        match share == Share::Clients {
            true => self.clients.memory_max,
            false => self.status.memory.budget.of(share),
        }
    }

    fn on_leader<T>(&self, value: T) -> Option<T> {
        self.status.leads().then_some(value)
    }

    fn count(&self, is_such: impl Fn(&Learner) -> bool) -> Option<usize> {
        self.on_leader(self.status.learners.iter().filter(|it| is_such(it)).count())
    }

    fn synced_observers(&self) -> Option<usize> {
        let count = self
            .status
            .learners
            .iter()
            .filter(|it| it.is_observer)
            .count();
        (self.status.leads() || count > 0).then_some(count)
    }

    fn learns_from(&self) -> Option<f64> {
        let status = &self.status;
        let server = status.observer_master.or(status.leader)?;
        (status.serving && status.state == PeerState::Observing).then_some(server.0 as f64)
    }

    fn ms_since(&self, at: Instant) -> u64 {
        self.now.saturating_duration_since(at).as_millis() as u64
    }

    /// Seconds since 1970. The same moment always gets the same number, even if the system's clock
    /// is set.
    fn timestamp(&self, at: Instant) -> f64 {
        let (started, wall) = self.metrics.started;
        let since = (wall + (at - started)).duration_since(UNIX_EPOCH);
        since.unwrap_or_default().as_millis() as f64 / 1000.0
    }

    fn by_reason(&self, value: impl Fn(usize) -> f64) -> Vec<Series> {
        labelled(
            ["reason", "planned"],
            REASONS.into_iter().zip((0..).map(value)),
        )
    }

    fn by_learner(&self, value: impl Fn(&Learner) -> Option<f64>) -> Vec<Series> {
        let row = |it: &Learner| {
            let kind = if it.is_observer {
                "observer"
            } else {
                "follower"
            };
            Some(([it.id.to_string(), kind.to_owned()], value(it)?))
        };
        labelled(
            ["learner", "kind"],
            self.status.learners.iter().filter_map(row),
        )
    }

    fn by_dir(&self, value: impl Fn((u64, u64)) -> u64) -> Vec<Series> {
        let dirs = ["data", "log"].into_iter().zip(self.files.room);
        labelled(
            ["dir"],
            dirs.filter_map(|(dir, room)| Some(([dir], value(room?) as f64))),
        )
    }

    /// The sums of the quotas' values. A negative value means that there is none.
    fn by_namespace(&self, value: impl Fn(&Quota) -> i64) -> Vec<Series> {
        let mut sums = BTreeMap::<[&str; 1], f64>::new();
        for quota in self.tree.quotas.iter().filter(|it| value(it) >= 0) {
            let name = quota.path.split('/').nth(1).unwrap_or_default();
            let name = &name[..name.floor_char_boundary(NAME_BYTES)];
            let has_room = sums.len() < limits::METRIC_KEYS || sums.contains_key(&[name]);
            let key = if has_room { name } else { measure::OTHER_KEYS };
            *sums.entry([key]).or_default() += value(quota) as f64;
        }
        labelled(["key"], sums)
    }
}
