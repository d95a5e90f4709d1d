//! The metrics of the ensembles, one row of a table each. They are made from the board at every
//! scrape, so no series outlives what it describes.

use prometheus::Registry;
use prometheus::proto::MetricFamily;

use operator_model::crd::leader_changes::{Cause, LeaderChange};
use operator_model::crd::sites::SiteStatus;
use operator_model::plan::{QUORUM_LOST, SUSPENDED, Step};
use operator_model::status::{Now, WAITS_FOR_TURN};

use super::board::{Board, Entry};
use super::metrics::{counters, gauges};

/// The series of all ensembles.
pub(super) fn gather(board: &Board, now: Now) -> Vec<MetricFamily> {
    let (registry, entries) = (Registry::new(), board.entries());
    for metric in METRICS {
        let labels = [&["namespace", "ensemble"], metric.labels].concat();
        let all = entries.iter().flat_map(|(name, entry)| {
            let series = (metric.series)(entry, now).into_iter();
            series.map(|(own, value)| {
                let shared = vec![name.namespace.clone(), name.ensemble.clone()];
                ([shared, own].concat(), value)
            })
        });
        if metric.name.ends_with("_total") {
            let family = counters(&registry, metric.name, metric.help, &labels);
            for (labels, value) in all {
                let value = u64::try_from(value).unwrap_or_default();
                family.with_label_values(&labels).inc_by(value);
            }
        } else {
            let family = gauges(&registry, metric.name, metric.help, &labels);
            for (labels, value) in all {
                family.with_label_values(&labels).set(value);
            }
        }
    }
    registry.gather()
}

/// The short name and the own labels of each metric that an ensemble can have.
pub fn ensemble_metrics() -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    METRICS.iter().map(|metric| (metric.name, metric.labels))
}

/// A metric that every ensemble has. It is a counter if its name ends with `_total`.
struct Metric {
    name: &'static str,
    help: &'static str,
    /// Its labels besides `namespace` and `ensemble`.
    labels: &'static [&'static str],
    series: fn(&Entry, Now) -> Vec<Series>,
}

/// The values of a metric's own labels, and its value.
type Series = (Vec<String>, i64);

const METRICS: &[Metric] = &[
    Metric {
        name: "leader_changes_total",
        help: "Leader changes since the ensemble was created; planned=\"true\" if caused by the operator, a drain or a handover",
        labels: &["planned", "cause"],
        series: leader_changes,
    },
    Metric {
        name: "last_leader_change_info",
        help: "Always 1; the labels describe the last leader change",
        labels: &["planned", "cause", "old_leader", "new_leader"],
        series: |entry, _| of_last_change(entry, |it| (verdict(it), 1)),
    },
    Metric {
        name: "leader_verdict_timestamp_seconds",
        help: "Time of the last leader change; the labels have all that the alerts say about it",
        labels: &["planned", "cause", "old_leader", "new_leader", "epoch"],
        series: |entry, _| {
            let labels = |it: &LeaderChange| [verdict(it), vec![it.epoch.to_string()]].concat();
            of_last_change(entry, |it| (labels(it), it.time.0.as_second()))
        },
    },
    Metric {
        name: "last_leader_change_timestamp_seconds",
        help: "Time of the last leader change",
        labels: &[],
        series: |entry, _| of_last_change(entry, |it| series(&[], it.time.0.as_second())),
    },
    Metric {
        name: "ensemble_leader",
        help: "Server id of the leader; 0 if there is none",
        labels: &[],
        series: |entry, _| one(entry.status.leader.map_or(0, i64::from)),
    },
    Metric {
        name: "ensemble_epoch",
        help: "Epoch up to which leader changes are counted",
        labels: &[],
        series: |entry, _| {
            let undecided = entry.status.leader_changes.undecided.as_ref();
            let epoch = undecided.map(|it| it.old_epoch).or(entry.status.epoch);
            one(epoch.unwrap_or_default())
        },
    },
    Metric {
        name: "ensemble_leaderless_seconds",
        help: "Seconds without a known leader; 0 if there is one",
        labels: &[],
        series: leaderless,
    },
    Metric {
        name: "ensemble_condition",
        help: "Always 1; the labels have the current state of a condition",
        labels: &["condition", "status", "reason"],
        series: |entry, _| {
            let conditions = entry.status.conditions.iter();
            conditions
                .map(|it| series(&[&it.type_, &it.status.to_lowercase(), &it.reason], 1))
                .collect()
        },
    },
    Metric {
        name: "ensemble_health",
        help: "Always 1; the labels have the verdict of the status",
        labels: &["health", "reason"],
        series: |entry, _| {
            let it = &entry.status.summary;
            vec![series(&[&format!("{:?}", it.health), &it.reason], 1)]
        },
    },
    Metric {
        name: "ensemble_voters",
        help: "Number of voters wanted, committed and healthy",
        labels: &["state"],
        series: |entry, _| {
            by_state(&[
                ("wanted", entry.wanted.map(|it| it.voters)),
                ("committed", Some(entry.figures.committed_voters)),
                ("healthy", Some(entry.figures.healthy_voters)),
            ])
        },
    },
    Metric {
        name: "ensemble_observers",
        help: "Number of observers wanted and ready",
        labels: &["state"],
        series: |entry, _| {
            by_state(&[
                ("wanted", entry.wanted.map(|it| it.observers)),
                ("ready", usize::try_from(entry.status.ready_observers).ok()),
            ])
        },
    },
    Metric {
        name: "ensemble_backup_wanted",
        help: "1 if the manifest asks for a backup",
        labels: &[],
        series: |entry, _| one(entry.wanted.is_some_and(|it| it.backup).into()),
    },
    Metric {
        name: "ensemble_suspended",
        help: "1 if the manifest asks that no member runs",
        labels: &[],
        series: |entry, _| one(entry.wanted.is_some_and(|it| it.suspended).into()),
    },
    Metric {
        name: "ensemble_quorum_lost",
        help: "1 while too few voters have data, until a recovery begins",
        labels: &[],
        series: |entry, _| {
            let mut reasons = entry.status.conditions.iter().map(|it| &it.reason);
            one(reasons
                .any(|it| it == QUORUM_LOST || it == "AllDataLost")
                .into())
        },
    },
    Metric {
        name: "ensemble_rebalance_reconnects",
        help: "Connections that the last rebalancing has closed; the label has its state",
        labels: &["state"],
        series: |entry, _| {
            entry
                .status
                .rebalance
                .iter()
                .map(|it| series(&[&format!("{:?}", it.state)], it.reconnects))
                .collect()
        },
    },
    Metric {
        name: "site_healthy",
        help: "0 while a site is cut off, behind, or needs a new Secret; both home and the site have it",
        labels: &["site", "side"],
        series: |entry, _| of_sites(entry, |it| Some((!it.state.is_trouble()).into())),
    },
    Metric {
        name: "site_lag_transactions",
        help: "Transactions that the slowest member of a site lacks",
        labels: &["site", "side"],
        series: |entry, _| of_sites(entry, |it| it.lag),
    },
    Metric {
        name: "site_last_contact_timestamp_seconds",
        help: "Time at which a site and its home last heard each other",
        labels: &["site", "side"],
        series: |entry, _| of_sites(entry, |it| Some(it.last_contact.as_ref()?.0.as_second())),
    },
    Metric {
        name: "ensemble_config_version",
        help: "Version of the committed membership",
        labels: &[],
        series: |entry, _| {
            let version = entry.status.config_version.as_deref();
            let version = version.and_then(|version| i64::from_str_radix(version, 16).ok());
            one(version.unwrap_or_default())
        },
    },
    Metric {
        name: "ensemble_update",
        help: "1 while members are being restarted for a new release of the operator (underway), or while other ensembles come first (waiting)",
        labels: &["state"],
        series: |entry, _| {
            let mut conditions = entry.status.conditions.iter();
            let waits = conditions.any(|condition| condition.reason == WAITS_FOR_TURN);
            by_state(&[
                ("underway", Some(entry.status.updating.into())),
                ("waiting", Some(waits.into())),
            ])
        },
    },
    Metric {
        name: "ensemble_last_pass_timestamp_seconds",
        help: "Time of the last pass that could observe the members",
        labels: &[],
        series: |entry, _| Vec::from_iter(entry.observed_at.map(|at| series(&[], at.as_second()))),
    },
    Metric {
        name: "operation_age_seconds",
        help: "Age of the operation in progress; 0 if there is none",
        labels: &[],
        series: |entry, now| {
            let operation = entry.status.operation.as_ref();
            one(operation.map_or(0, |it| since_s(it.started_at.0, now)))
        },
    },
    Metric {
        name: "steps_total",
        help: "Steps that this process has taken",
        labels: &["kind", "outcome"],
        series: steps,
    },
];

fn leader_changes(entry: &Entry, _: Now) -> Vec<Series> {
    let of = |cause: Cause| {
        let count = entry.status.leader_changes.count(cause);
        series(&[&cause.is_planned().to_string(), cause.name()], count)
    };
    Cause::ALL.map(of).into()
}

fn of_last_change(entry: &Entry, series: impl Fn(&LeaderChange) -> Series) -> Vec<Series> {
    Vec::from_iter(entry.status.leader_changes.history.last().map(series))
}

fn of_sites(entry: &Entry, value: impl Fn(&SiteStatus) -> Option<i64>) -> Vec<Series> {
    let side = if entry.status.is_site() {
        "site"
    } else {
        "home"
    };
    let one = |it: &SiteStatus| Some(series(&[&it.name, side], value(it)?));
    entry.status.sites.iter().filter_map(one).collect()
}

fn verdict(change: &LeaderChange) -> Vec<String> {
    let word = |id: Option<u32>| id.map_or_else(|| "unknown".into(), |id| id.to_string());
    vec![
        change.cause.is_planned().to_string(),
        change.cause.name().into(),
        word(change.old_leader),
        word(change.new_leader),
    ]
}

/// Seconds without a leader. They count from the time in the status, so they survive a restart of
/// the operator.
fn leaderless(entry: &Entry, now: Now) -> Vec<Series> {
    let mut conditions = entry.status.conditions.iter();
    let lost = conditions.find(|it| it.type_ == "Available" && it.status != "True");
    let lost = lost.filter(|it| entry.status.leader.is_none() && it.reason != SUSPENDED);
    // The leader is home's affair, and a site has an alert of its own.
    let lost = lost.filter(|_| !entry.status.is_site());
    one(lost.map_or(0, |lost| since_s(lost.last_transition_time.0, now)))
}

/// Each kind has a series for `done` from the start, or Prometheus would not see its first step as
/// an increase.
fn steps(entry: &Entry, _: Now) -> Vec<Series> {
    let mut all = Vec::new();
    for kind in Step::KINDS {
        let count = |worked: bool| entry.step_counts.get(&(kind, worked)).copied();
        all.push(series(&[kind, "done"], count(true).unwrap_or(0)));
        all.extend(count(false).map(|count| series(&[kind, "failed"], count)));
    }
    all
}

fn by_state(counts: &[(&str, Option<usize>)]) -> Vec<Series> {
    let known = |(state, count): &(&str, Option<usize>)| {
        Some(series(&[state], i64::try_from((*count)?).ok()?))
    };
    counts.iter().filter_map(known).collect()
}

fn series(labels: &[&str], value: i64) -> Series {
    (labels.iter().map(|it| (*it).to_owned()).collect(), value)
}

fn one(value: i64) -> Vec<Series> {
    vec![(Vec::new(), value)]
}

fn since_s(then: Now, now: Now) -> i64 {
    (now.as_second() - then.as_second()).max(0)
}
