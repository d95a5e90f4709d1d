//! Prints a status. The JSON has the operator's own fields, and nothing of the spec.

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::ResourceExt;
use operator_model::crd::recovery::CopyStatus;
use operator_model::crd::sites::{SiteState, SiteStatus};
use operator_model::crd::status::{Health, NOT_OBSERVED};
use operator_model::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use operator_model::status::verdict::{self, Verdict};
use serde_json::json;

use super::change::{condition, current};
use super::place::Place;
use crate::output::{self, Exit, Output};

pub(super) fn status_of(ensemble: &ZooKeeperEnsemble) -> Result<&ZooKeeperEnsembleStatus> {
    let status = ensemble
        .status
        .as_ref()
        .filter(|it| it.observed_generation != Some(NOT_OBSERVED));
    status.with_context(|| {
        format!(
            "{} has no status yet; check that the operator runs and watches its namespace",
            ensemble.name_any()
        )
    })
}

pub(super) fn list(output: Output, all: &[ZooKeeperEnsemble]) -> Result<()> {
    let verdicts = Vec::from_iter(all.iter().map(verdict_by_age));
    if output.is_json() {
        all.iter()
            .zip(&verdicts)
            .try_for_each(|(it, verdict)| as_json(it, verdict))?;
        return verdicts.iter().try_for_each(refuse_stale);
    }
    if all.is_empty() {
        output::note("found no ensembles; -A looks in all namespaces");
        return Ok(());
    }
    let row = |ensemble: &ZooKeeperEnsemble| {
        let status = ensemble.status.clone().unwrap_or_default();
        let backup = cell(condition(&status, "BackedUp").map(|it| &it.status));
        let it = status.summary;
        vec![
            cell(ensemble.namespace()),
            ensemble.name_any(),
            verdict_by_age(ensemble).reason,
            it.voters,
            it.observers,
            cell(it.leader),
            backup,
            it.version,
        ]
    };
    output::table(
        &[
            "NAMESPACE",
            "NAME",
            "STATE",
            "VOTERS",
            "OBSERVERS",
            "LEADER",
            "BACKED UP",
            "VERSION",
        ],
        all.iter().map(row),
    )?;
    verdicts.iter().try_for_each(refuse_stale)
}

fn verdict_by_age(ensemble: &ZooKeeperEnsemble) -> Verdict {
    Verdict::of(
        &ensemble.status.clone().unwrap_or_default(),
        Timestamp::now(),
    )
}

fn verdict_at(place: &Place, ensemble: &ZooKeeperEnsemble) -> Verdict {
    let verdict = verdict_by_age(ensemble);
    match place.check_operator() {
        Err(error) if !verdict.is_stale() => verdict.outdated(&format!("{error:#}")),
        _ => verdict,
    }
}

fn refuse_stale(verdict: &Verdict) -> Result<()> {
    let words = format!("this status is outdated: {}", verdict.message);
    ensure!(!verdict.is_stale(), Exit::Failed.because(words));
    Ok(())
}

pub(super) fn status(output: Output, place: &Place, ensemble: &ZooKeeperEnsemble) -> Result<()> {
    let verdict = verdict_at(place, ensemble);
    match output.is_json() {
        true => as_json(ensemble, &verdict)?,
        false => as_text(
            headline(ensemble, &verdict)?,
            &verdict,
            &place.arguments(ensemble),
        )?,
    }
    refuse_stale(&verdict)
}

fn as_text(status: &ZooKeeperEnsembleStatus, verdict: &Verdict, target: &str) -> Result<()> {
    let (summary, changes) = (&status.summary, &status.leader_changes);
    let backup = backup_words(status);
    let current = status.members.iter().filter(|it| it.lag == Some(0));
    let foremost = current.min_by_key(|it| Some(it.id) != status.leader);
    let rebalance = status.rebalance.as_ref();
    let facts = [
        (
            "serving",
            format!("{} voters, {} observers", summary.voters, summary.observers),
        ),
        ("version", summary.version.clone()),
        (
            "epoch",
            format!(
                "{}, after {} planned and {} unplanned leader changes",
                cell(status.epoch),
                changes.planned,
                changes.unplanned
            ),
        ),
        ("zxid", cell(foremost.and_then(|it| it.zxid.as_ref()))),
        ("clients", cell(status.connect_string.as_ref())),
        ("backup", backup),
        (
            "observed",
            cell(verdict.age_seconds.map(|it| format!("{it} s ago"))),
        ),
        ("plan", status.plan.summary.clone()),
    ];
    let last_change = changes.history.last().map(|it| {
        format!(
            "member {} after member {}, at {} (cause: {})",
            cell(it.new_leader),
            cell(it.old_leader),
            time(Some(&Time(it.time.0))),
            it.cause.name()
        )
    });
    let expiry = status
        .tls
        .as_ref()
        .and_then(|it| it.certificates_expire_at.as_ref());
    let facts = facts
        .into_iter()
        .chain(last_change.map(|it| ("leader", it)))
        .chain(expiry.map(|at| {
            (
                "TLS",
                format!("the first certificate expires at {}", time(Some(at))),
            )
        }))
        .chain(
            replacements(target, status)
                .into_iter()
                .map(|it| ("replacing", it)),
        )
        .chain(rebalance.map(|it| ("rebalance", it.message.clone())))
        .chain(status.sites.iter().map(|it| ("site", site_words(it))))
        .map(|(name, text)| vec![name.to_owned(), text]);
    output::table(&[], facts.chain(problems(status).map(problem_row)))?;
    output::line("")?;
    members(status)?;
    observers(status)?;
    slow_writes(status)
}

fn site_words(site: &SiteStatus) -> String {
    let words = format!(
        "{}: {}, {} serving",
        site.name,
        site.figures(),
        site.members
    );
    match site.state {
        // It is no trouble, so no condition has its message.
        SiteState::Waiting => format!("{words}; {}", site.message),
        _ => words,
    }
}

fn backup_words(status: &ZooKeeperEnsembleStatus) -> String {
    status.backup.as_ref().map_or_else(
        || "none".to_owned(),
        |it| {
            format!(
                "{}, from {} to {}, proved {}",
                it.url.as_deref().unwrap_or("on a volume"),
                time(it.oldest.as_ref()),
                time(it.complete_until.as_ref()),
                time(it.proved_at.as_ref())
            )
        },
    )
}

/// The members are asked one moment apart, so their zxids would differ even without any lag.
fn members(status: &ZooKeeperEnsembleStatus) -> Result<()> {
    let size = |bytes: i64| output::size(bytes.unsigned_abs());
    let rows = status.listed_members().map(|it| {
        let usage = it.usage.as_ref();
        vec![
            it.id.to_string(),
            it.role.clone(),
            it.state.clone(),
            cell(it.lag),
            cell(usage.map(|it| it.sessions)),
            cell(usage.map(|it| it.reads_per_second)),
            cell(usage.map(|it| format!("{:.1} ms", it.latency_micros as f64 / 1000.0))),
            cell(usage.map(|it| match it.memory_limit_bytes {
                Some(limit) => format!("{} of {}", size(it.memory_bytes), size(limit)),
                None => size(it.memory_bytes),
            })),
            cell(usage.map(|it| size(it.disk_bytes))),
            cell(usage.and_then(|it| it.disk_free_bytes.map(size))),
            cell(it.restarts),
            cell(it.zone.as_ref()),
            cell(it.node.as_ref()),
        ]
    });
    let header =
        "MEMBER ROLE STATE LAG SESSIONS READS/S LATENCY MEMORY DISK FREE RESTARTS ZONE NODE";
    output::table(&Vec::from_iter(header.split(' ')), rows)
}

/// Sums up the observers if the table has left them out.
fn observers(status: &ZooKeeperEnsembleStatus) -> Result<()> {
    let Some(overview) = &status.summary.observers_overview else {
        return Ok(());
    };
    let all = || status.members.iter().filter(|it| it.role == "observer");
    let usage = || all().filter_map(|it| it.usage.as_ref());
    let load = format!(
        "{} sessions, {} reads/s, lag up to {}",
        usage().map(|it| it.sessions).sum::<i64>(),
        usage().map(|it| it.reads_per_second).sum::<i64>(),
        cell(all().filter_map(|it| it.lag).max())
    );
    let mut rows = vec![
        vec!["observers".to_owned(), overview.summary.clone()],
        vec!["their load".to_owned(), load],
    ];
    let notable = overview.notable.iter();
    rows.extend(notable.map(|it| vec![format!("member {}", it.id), it.why.clone()]));
    if overview.more_notable > 0 {
        let more = format!(
            "{} more stand out; --output json has all",
            overview.more_notable
        );
        rows.push(vec![String::new(), more]);
    }
    output::line("")?;
    output::table(&[], rows)
}

fn slow_writes(status: &ZooKeeperEnsembleStatus) -> Result<()> {
    let rows = status.listed_members().filter_map(|member| {
        let it = member.slow_write.as_ref()?;
        let mut row = vec![member.id.to_string(), time(Some(&it.at))];
        row.extend(
            [it.queue_ms, it.flush_ms, it.quorum_ms, it.apply_ms].map(|ms| format!("{ms} ms")),
        );
        Some(row)
    });
    if rows.clone().next().is_none() {
        return Ok(());
    }
    output::line("")?;
    output::table(
        &[
            "MEMBER",
            "LAST SLOW WRITE",
            "QUEUE",
            "OWN FLUSH",
            "QUORUM",
            "APPLY",
        ],
        rows,
    )
}

pub(super) fn why(output: Output, place: &Place, ensemble: &ZooKeeperEnsemble) -> Result<()> {
    let verdict = verdict_at(place, ensemble);
    explain(output, ensemble, &verdict, &place.arguments(ensemble))?;
    refuse_stale(&verdict)
}

fn explain(
    output: Output,
    ensemble: &ZooKeeperEnsemble,
    verdict: &Verdict,
    target: &str,
) -> Result<()> {
    let status = status_of(ensemble)?;
    let plan = &status.plan;
    if output.is_json() {
        let problems: Vec<_> = problems(status).collect();
        return output::json(
            &json!({"name": ensemble.name_any(), "current": current(ensemble).is_some(), "reason": verdict.reason, "verdict": verdict, "advice": status.advice, "plan": plan, "operation": status.operation, "replacing": replacements(target, status), "problems": problems, "copies": status.copies, "rebalance": status.rebalance}),
        );
    }
    headline(ensemble, verdict)?;
    let operation = status
        .operation
        .as_ref()
        .map(|it| format!("{}, since {}", it.message, time(Some(&it.started_at))));
    let rebalance = status.rebalance.as_ref().map(|it| it.message.clone());
    let replacing = replacements(target, status);
    // Much of the advice already stands in another row.
    let is_new = |words: &String| {
        !plan.summary.contains(words)
            && !plan.blocked_by.contains(words)
            && !problems(status).any(|it| it.message.contains(words))
    };
    let advice = status.advice.iter().filter(|it| it.needs_action());
    let advice = Vec::from_iter(advice.map(ToString::to_string).filter(is_new));
    let waiting = status
        .sites
        .iter()
        .filter(|it| it.state == SiteState::Waiting);
    let sites = Vec::from_iter(waiting.map(site_words));
    let parts = [
        ("plan", std::slice::from_ref(&plan.summary)),
        ("underway", operation.as_slice()),
        ("replacing", &replacing),
        ("held by", &plan.blocked_by),
        ("last error", plan.last_error.as_slice()),
        ("advice", &advice),
        ("site", &sites),
        ("then", &plan.upcoming),
        ("rebalance", rebalance.as_slice()),
    ];
    let rows = parts.into_iter().flat_map(|(name, lines)| {
        lines
            .iter()
            .map(move |it| vec![name.to_owned(), it.clone()])
    });
    output::table(&[], rows.chain(problems(status).map(problem_row)))?;
    if status.copies.is_empty() {
        return Ok(());
    }
    output::line("")?;
    copies(&status.copies)
}

/// The members that are to be replaced, each with the cause and the way to cancel that.
fn replacements(target: &str, status: &ZooKeeperEnsembleStatus) -> Vec<String> {
    let lines = status.members.iter().filter_map(|member| {
        let id = member.id;
        Some(match member.outgoing.as_deref()? {
            "Storage" => format!(
                "member {id}, because spec.storage has changed; to cancel, take that edit back"
            ),
            _ => format!(
                "member {id}, on request; to cancel: zke replace {target} --member {id} --cancel"
            ),
        })
    });
    let mut lines = Vec::from_iter(lines);
    if !lines.is_empty() && status.backup.is_none() {
        lines.push("new members lack the old logs, which `history` and `--at` read; only a backup keeps them".into());
    }
    lines
}

pub(super) fn copies(all: &[CopyStatus]) -> Result<()> {
    let best = all.iter().find(|it| it.approval().is_some());
    let row = |it: &CopyStatus| {
        let until = it
            .until
            .as_ref()
            .map(|at| format!(" until {}", time(Some(at))));
        let mark = if Some(it) == best { " (best)" } else { "" };
        let state = format!("{}{}{mark}", it.state, until.unwrap_or_default());
        vec![
            holder(it.member),
            it.role.clone(),
            cell(it.epoch),
            cell(it.zxid.as_ref()),
            state,
        ]
    };
    output::table(
        &["COPY", "ROLE", "EPOCH", "ZXID", "STATE"],
        all.iter().map(row),
    )
}

pub(super) fn holder(member: Option<u32>) -> String {
    member.map_or_else(|| "the backup".to_owned(), |id| format!("member {id}"))
}

fn as_json(ensemble: &ZooKeeperEnsemble, verdict: &Verdict) -> Result<()> {
    let status = ensemble.status.clone().map(|mut it| {
        (it.accepted_spec, it.working_template) = (None, None);
        // Scripts read these two.
        (it.summary.health, it.summary.reason) = (verdict.health, verdict.reason.clone());
        it
    });
    output::json(
        &json!({"namespace": ensemble.namespace(), "name": ensemble.name_any(), "current": current(ensemble).is_some(), "verdict": verdict, "status": status}),
    )
}

fn headline<'a>(
    ensemble: &'a ZooKeeperEnsemble,
    verdict: &Verdict,
) -> Result<&'a ZooKeeperEnsembleStatus> {
    let status = status_of(ensemble)?;
    output::line(format!("{}: {}", ensemble.name_any(), verdict.reason))?;
    if verdict.health != Health::Healthy && !verdict.message.is_empty() {
        let row = vec![format!("{:?}", verdict.health), verdict.message.clone()];
        output::table(&[], [row])?;
    }
    if current(ensemble).is_none() {
        output::note(
            "the operator has not seen the latest spec; if that lasts, check that it runs",
        );
    }
    Ok(status)
}

/// The headline has said if it is not available.
fn problems(status: &ZooKeeperEnsembleStatus) -> impl Iterator<Item = &Condition> {
    let all = verdict::problems(status).filter(|it| it.type_ != "Available");
    all.chain(condition(status, "Standby"))
}

fn problem_row(it: &Condition) -> Vec<String> {
    let not = if it.status == "True" { "" } else { "not " };
    vec![
        format!("{not}{}", it.type_),
        format!("{}: {}", it.reason, it.message),
    ]
}

fn time(at: Option<&Time>) -> String {
    cell(at.map(|at| format!("{:.0}", at.0)))
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |it| it.to_string())
}
