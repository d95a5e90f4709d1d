//! The commands of the AdminServer, with Apache's names and keys (docs/internals/protocol.md §8.3).
//! `snapshot`, `restore` and `shed_connections` check the caller, so the port handles them itself.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Instant;

use node_core::zxid::ServerId;
use serde_json::{Map, Value, json};
use zoo::answers::NOT_SERVING;
use zoo::server_list::{HostPort, Member, PeerAddress};

use super::facts;
use crate::clients::outbox::Connection;
use crate::measure::Totals;
use crate::shared::Shared;
use crate::status::{Status, VERSION};

/// A command.
pub struct Command {
    /// Its name, and then its other names.
    pub names: &'static [&'static str],
    /// True if it is answered only while the server serves.
    needs_service: bool,
    run: fn(&Call<'_>) -> Answer,
}

/// An object with the fields of an answer, or the text of an error.
type Answer = Result<Value, String>;

struct Call<'a> {
    shared: &'a Shared,
    status: Status,
    /// The query parameter `traceMask`.
    trace_mask: Option<&'a str>,
}

macro_rules! commands {
    ($($($name:literal)+, $needs_service:literal, $run:expr;)*) => {
        /// All commands that are answered here.
        pub const COMMANDS: &[Command] = &[$(Command { names: &[$($name),+], needs_service: $needs_service, run: $run }),*];
    };
}

commands! {
    "configuration" "conf" "config", true, |call| Ok(call.configuration());
    "connection_stat_reset" "crst", true, |call| { call.shared.reset_connections(); Ok(json!({})) };
    "connections" "cons", true, |call| Ok(call.connections(true));
    "dirs", true, |call| Ok(call.dirs());
    "dump", true, |call| call.dump();
    "environment" "env" "envi", false, |_| Ok(object(facts::environment()));
    "get_trace_mask" "gtmk", false, |call| Ok(call.mask());
    "hash", true, |call| Ok(call.digests());
    "initial_configuration" "icfg", true, |call| Ok(json!({"initial_configuration": call.shared.config.shown}));
    "is_read_only" "isro", true, |call| Ok(json!({"read_only": call.status.read_only}));
    "last_snapshot" "lsnp", true, |call| Ok(call.last_snapshot());
    "leader" "lead", true, |call| call.leader();
    "monitor" "mntr", false, |call| Ok(call.monitor());
    // There are no counters for each observer to reset.
    "observer_connection_stat_reset" "orst", true, |_| Ok(json!({}));
    "observers" "obsr", true, |call| Ok(call.observers());
    "ruok", true, |_| Ok(json!({}));
    "server_stats" "srvr", true, |call| Ok(call.server_stats());
    "set_trace_mask" "stmk", false, |call| call.set_mask();
    "stat_reset" "srst", true, |call| { call.shared.metrics.reset(); Ok(json!({})) };
    "stats" "stat", true, |call| Ok(joined(call.server_stats(), call.connections(false)));
    // There is no JVM.
    "system_properties" "sysp", false, |_| Ok(json!({}));
    "voting_view", true, |call| Ok(call.voting_view());
    "watch_summary" "wchs", true, |call| Ok(call.watch_summary());
    "watches" "wchc", true, |call| call.watches();
    "watches_by_path" "wchp", true, |call| call.watches_by_path();
    "zabstate", false, |call| Ok(call.zab_state());
}

/// Carries out a command. The answer has the fields `command` and `error`.
pub(crate) fn answer(shared: &Shared, name: &str, trace_mask: Option<&str>) -> Value {
    let Some(command) = COMMANDS.iter().find(|it| it.names.contains(&name)) else {
        return framed(name, Err(format!("Unknown command: {name}")));
    };
    if command.needs_service && !shared.answers_reads() {
        return framed(name, Err(not_serving()));
    }
    let status = shared.status.lock().clone();
    let call = Call {
        shared,
        status,
        trace_mask,
    };
    framed(command.names[0], (command.run)(&call))
}

/// True if the answer gets the status 500. Apache's `monitor` fails without a quorum, and that is
/// how Zabbix's template notices an outage.
pub(crate) fn is_failure(shared: &Shared, name: &str) -> bool {
    match name {
        "monitor" | "mntr" => !shared.answers_reads(),
        "ruok" => facts::is_rejoining(shared, &shared.status.lock()),
        _ => false,
    }
}

/// True if a command looks at all connections, watches or ephemeral nodes.
pub(crate) fn is_long(name: &str) -> bool {
    let long = ["crst", "cons", "dump", "stat", "wchs", "wchc", "wchp"];
    let command = COMMANDS.iter().find(|it| it.names.contains(&name));
    command.is_some_and(|it| it.names.iter().any(|name| long.contains(name)))
}

pub(crate) fn not_serving() -> String {
    format!("This ZooKeeper instance is {NOT_SERVING} requests")
}

pub(crate) fn framed(command: &str, answer: Answer) -> Value {
    match answer {
        Ok(fields) => joined(fields, json!({"command": command, "error": null})),
        Err(error) => json!({"command": command, "error": error}),
    }
}

fn joined(mut first: Value, second: Value) -> Value {
    if let (Value::Object(first), Value::Object(second)) = (&mut first, second) {
        first.extend(second);
    }
    first
}

fn object<K: ToString, V: Into<Value>>(fields: impl IntoIterator<Item = (K, V)>) -> Value {
    let field = |(key, value): (K, V)| (key.to_string(), value.into());
    fields.into_iter().map(field).collect::<Map<_, _>>().into()
}

fn sizes(totals: &Totals) -> Value {
    let [last, min, max] = totals.last_min_max(-1);
    json!({"last_buffer_size": last, "min_buffer_size": min, "max_buffer_size": max})
}

fn addresses(member: &Member, port: fn(&PeerAddress) -> u16) -> Vec<String> {
    let text = |address: &PeerAddress| {
        let (host, port) = (address.host.clone(), port(address));
        HostPort { host, port }.to_string()
    };
    member.addresses.iter().map(text).collect()
}

impl Call<'_> {
    fn member(&self, id: ServerId) -> Option<&Member> {
        let config = self.status.configs.first();
        config.filter(|_| !self.status.standalone)?.member(id)
    }

    fn configuration(&self) -> Value {
        let config = &self.shared.config;
        let ([data_dir, log_dir], sessions) = (facts::dir_names(config), &config.sessions);
        json!({
            "client_port": self.status.client.as_ref().map_or(-1, |client| i32::from(client.port)),
            "data_dir": data_dir,
            "data_log_dir": log_dir,
            "tick_time": sessions.tick_time_ms,
            "max_client_cnxns": sessions.max_client_connections,
            "min_session_timeout": sessions.min_session_timeout_ms,
            "max_session_timeout": sessions.max_session_timeout_ms,
            "server_id": self.status.my_id.0,
            "client_port_listen_backlog": -1,
        })
    }

    fn connections(&self, with_details: bool) -> Value {
        let describe = |connection: &Connection| {
            let queued = connection.outbox.lock().unanswered.len();
            let brief = json!({
                "remote_socket_address": connection.peer.to_string(),
                "interest_ops": 1,
                "outstanding_requests": queued,
                "packets_received": connection.received.load(Ordering::Relaxed),
                "packets_sent": connection.sent.load(Ordering::Relaxed),
            });
            let Some(it) = facts::details(connection).filter(|_| with_details) else {
                return brief;
            };
            let [last, min, avg, max] = it.latency;
            let details = json!({
                "session_id": it.session.0, "last_operation": it.operation, "established": it.established,
                "session_timeout": it.timeout, "last_cxid": it.xid, "last_zxid": it.zxid, "last_response_time": it.answered,
                "last_latency": last, "min_latency": min, "avg_latency": avg, "max_latency": max,
            });
            joined(brief, details)
        };
        let all = facts::connections(self.shared);
        let of_kind = |is_secure: bool| -> Value {
            all.iter()
                .filter(|it| it.secure.get().is_some() == is_secure)
                .map(|it| describe(it))
                .collect()
        };
        object([
            ("connections", of_kind(false)),
            ("secure_connections", of_kind(true)),
        ])
    }

    fn dirs(&self) -> Value {
        let [data, log] = self.shared.metrics.files.lock().dir_bytes;
        json!({"datadir_size": data, "logdir_size": log})
    }

    /// As on Apache's learners, the times of expiry are not listed.
    fn dump(&self) -> Answer {
        let ephemerals = facts::ephemerals(self.shared)?.into_iter();
        let ephemerals = object(ephemerals.map(|(session, paths)| (session.0, paths)));
        let expiry = ("expiry_time_to_session_ids", json!({}));
        Ok(object([
            expiry,
            ("session_id_to_ephemeral_paths", ephemerals),
        ]))
    }

    fn mask(&self) -> Value {
        json!({"tracemask": self.shared.metrics.trace_mask.load(Ordering::Relaxed)})
    }

    fn set_mask(&self) -> Answer {
        let mask = self.trace_mask.and_then(|text| text.parse().ok());
        let mask = mask.ok_or("setTraceMask requires long traceMask argument")?;
        self.shared
            .metrics
            .trace_mask
            .store(mask, Ordering::Relaxed);
        Ok(self.mask())
    }

    fn digests(&self) -> Value {
        let digests = self.shared.metrics.digests.lock().clone().into_iter();
        let digests = digests
            .map(|(zxid, digest)| json!({"zxid": zxid.0, "digest": digest, "digest_version": 2}));
        object([("digests", digests.collect::<Value>())])
    }

    fn last_snapshot(&self) -> Value {
        let last = self.shared.metrics.files.lock().last_snapshot;
        let (zxid, at) = last.map_or((-1, -1), |(zxid, at)| (zxid.0, at as i64));
        json!({"zxid": format!("{zxid:x}"), "timestamp": at})
    }

    fn leader(&self) -> Answer {
        let leader = self.status.leader.filter(|_| !self.status.standalone);
        let leader = leader.ok_or("server is not initialized")?;
        let address = self.member(leader).and_then(|it| it.addresses.first());
        let host = address.map_or("", |address| &address.host);
        Ok(json!({"is_leader": self.status.leads(), "leader_id": leader.0, "leader_ip": host}))
    }

    fn monitor(&self) -> Value {
        let (words, numbers) = facts::monitor(self.shared);
        let number =
            |(key, value): (String, f64)| match value.fract() == 0.0 && !key.starts_with("avg_") {
                true => (key, json!(value as i64)),
                false => (key, json!(value)),
            };
        joined(object(words), object(numbers.into_iter().map(number)))
    }

    fn observers(&self) -> Value {
        let observers = self.status.learners.iter().filter(|it| it.is_observer);
        let observers = observers.map(|it| {
            let lag = Instant::now().saturating_duration_since(it.in_step_at);
            json!({"sid": it.id.0, "lag_ms": lag.as_millis() as u64})
        });
        let observers: Vec<Value> = observers.collect();
        json!({"synced_observers": observers.len(), "observers": observers})
    }

    fn server_stats(&self) -> Value {
        let sight = facts::sight(self.shared);
        let (metrics, status) = (sight.metrics, &sight.status);
        let (latency, answers) = (
            metrics.latency(),
            sizes(&metrics.answer_sizes.since_reset()),
        );
        let [_, min, max] = latency.last_min_max(0);
        let stats = json!({
            "packets_sent": metrics.counted.sent.get(),
            "packets_received": metrics.counted.received.get(),
            "fsync_threshold_exceed_count": status.slow_flushes(),
            "client_response_stats": answers,
            "provider_null": false,
            "server_state": status.mode(),
            "outstanding_requests": status.outstanding,
            "min_latency": min,
            "avg_latency": latency.average(),
            "max_latency": max,
            "data_dir_size": sight.files.dir_bytes[0],
            "log_dir_size": sight.files.dir_bytes[1],
            "last_processed_zxid": sight.tree.zxid,
            "num_alive_client_connections": metrics.connections(),
            "uptime": metrics.started.0.elapsed().as_millis() as u64,
            "auth_failed_count": metrics.counted.auth_failed.get(),
            "non_mtlslocal_conn_count": metrics.counted.local_without_certificate.get(),
            "non_mtlsremote_conn_count": metrics.counted.remote_without_certificate.get(),
        });
        let all = json!({
            "version": VERSION, "read_only": status.read_only, "server_stats": stats, "client_response": answers, "node_count": sight.tree.nodes,
        });
        let proposals = (
            "proposal_stats",
            sizes(&metrics.proposal_sizes.since_reset()),
        );
        joined(all, object(status.leads().then_some(proposals)))
    }

    fn voting_view(&self) -> Value {
        let voters = self
            .status
            .configs
            .iter()
            .take(1)
            .flat_map(|config| config.voters());
        let describe = |id: ServerId| {
            let member = self.member(id)?;
            let fields = json!({
                "server_addresses": addresses(member, |it| it.quorum_port),
                "election_addresses": addresses(member, |it| it.election_port),
                "client_address": member.client.as_ref().map(ToString::to_string).unwrap_or_default(),
                "learner_type": "participant",
            });
            Some((id, fields))
        };
        json!({"current_config": object(voters.filter_map(describe))})
    }

    fn watch_summary(&self) -> Value {
        let counts = self.shared.watches.lock().counts();
        json!({"num_connections": counts.connections, "num_paths": counts.paths, "num_total_watches": counts.data})
    }

    fn watches(&self) -> Answer {
        let watches = facts::watches(self.shared)?.into_iter();
        let watches = object(watches.map(|(session, paths)| (session.0, paths)));
        Ok(object([("session_id_to_watched_paths", watches)]))
    }

    fn watches_by_path(&self) -> Answer {
        let by_path: BTreeMap<_, _> = facts::by_path(facts::watches(self.shared)?);
        let ids = |(path, sessions): (_, Vec<node_core::zxid::SessionId>)| {
            (path, sessions.into_iter().map(|it| it.0).collect::<Value>())
        };
        Ok(object([(
            "path_to_session_ids",
            object(by_path.into_iter().map(ids)),
        )]))
    }

    fn zab_state(&self) -> Value {
        let (status, zxid) = (&self.status, self.status.last_logged);
        if status.standalone {
            return json!({"voting": false, "zabstate": ""});
        }
        let address = |port| {
            let all = self.member(status.my_id).map(|own| addresses(own, port));
            json!({"one": all.as_ref().and_then(|all| all.first()), "all_addresses": all})
        };
        let is_voter = status
            .configs
            .first()
            .is_some_and(|it| it.is_voter(status.my_id));
        json!({
            "myid": status.my_id.0,
            "is_leader": status.leads(),
            "quorum_address": address(|it| it.quorum_port),
            "election_address": address(|it| it.election_port),
            "client_address": status.client.as_ref().map(ToString::to_string),
            "voting": is_voter && !status.cannot_vote,
            "last_zxid": zxid.to_string(),
            "zab_epoch": zxid.epoch().0,
            "zab_counter": zxid.counter(),
            "zabstate": status.phase(),
        })
    }
}
