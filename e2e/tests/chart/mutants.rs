//! Puts mistakes into the rules. Their unit tests must find each. A quick run tries only a share of
//! the mistakes.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::alerts::{documents, items, rules};
use crate::render::tool;

/// One mistake in each line: a part of a rule's name, a part of its expression, the replacement,
/// and a part of the name of the unit test that must fail.
const MISTAKES: &str = r#"
epoch:median | (0.5, | (1, | has missed the handover
epoch:median | (0.5, | (0, | one member stays in an old epoch
failed_leaders | , cause!="unknown" |  | a drain while no operator runs
failed_leaders | planned="false" | planned="true" | scaling is silent
failed_leaders | != ensemble | < ensemble | waits until the members
failed_leaders | != ensemble | > ensemble | counts a crash late
ensemble:zookeeper_leader_report | > ensemble | < ensemble | waits until the members
ensemble:zookeeper_leader_report | time() - 90 | time() | scaling is silent
ensemble:zookeeper_leader_report | time() - 90 | 0 | runs but does not judge
ensemble:zookeeper_leader_report | and on (namespace, ensemble) zookeeper_operator_ensemble_epoch |  | the members tell it
member:zookeeper_last_leader | and zookeeper_node_without_leader_seconds == 0 |  | still joining
member:zookeeper_leader_report | != zookeeper_node_server_id | < 0 | the bad disk of a follower
member:zookeeper_leader_report | != zookeeper_node_server_id |  | a leader with a bad disk
member:zookeeper_last_leader | "role" | "none" | changing its role
member:zookeeper_leader_report | epoch + 1 | epoch + 2 | before an observer has seen it
member:zookeeper_leader_report | epoch + 1 | epoch | the very next epoch
ensemble:zookeeper_leader_report | witness="operator" | witness="nobody" | evicted for memory
ensemble:zookeeper_leader_report | [1h] | [1s] | stands after it has gone
leader_change:timestamp | bottomk | topk | of an earlier leader that returns
leader_change:timestamp | bottomk | topk | returns later
leader_change:timestamp | planned="true" | planned="false" | has missed the handover
leader_change:write_gap | (0.5, | (0, | has slept does not shorten
leader_change:write_gap | (0.5, | (1, | a killed leader
leader_change:write_gap | or 0 * | and 0 * | the operator alone tells it
leader_change:timestamp | 3600 | 36000 | three failures in an hour
UnplannedLeaderChange | {planned="false"} |  | a rolling restart
UnplannedLeaderChange | time() - 900 | 0 | old changes are no news
UnplannedLeaderChange | last_over_time | max_over_time | the name of an old one
UnplannedLeaderChange | min_over_time | max_over_time | a crash and a handover
LeaderFlapping | {planned="false"} |  | planned changes are never
LeaderFlapping | min_over_time | max_over_time | counts failures between
without_leader:seconds | min by | max by | cut off for a while
without_leader:seconds | time() - 120 | 0 | has stopped looking
EnsembleWithoutLeader | < 600 | < 0 | has ten minutes
EnsembleWithoutLeader | == 0 | >= 0 | a lost quorum
epoch:max | max_over_time | last_over_time | does not make its ensemble new
epoch:max | or on (namespace, ensemble) | or | creates again is new
longest_wait | max by | min by | does not keep its ensemble new
EnsembleWithoutLeader | member!="" | member="" | lost quorum keeps crashing
EnsembleWithoutLeader | and on (namespace, ensemble) up{member!=""} |  | its last member has no leader
EnsembleWithoutLeader | min_over_time | last_over_time | the last whose scrapes fail
epoch:max | [7m] | [1s] | before the first member has started
EnsembleUnreachable | unless ensemble:zookeeper_without_leader:seconds |  | alone reports the loss
bare_quorum | < last_over_time | <= last_over_time | a single voter
bare_quorum | 150s | 1s | failed scrapes of the leader
bare_quorum | time() - 120 | 0 | whose passes fail
bare_quorum | } == 2 | } == 0 | a replacement that is stuck
bare_quorum | role="follower"} | role="none"} | a former leader that follows
zookeeper_down:seconds | and min_over_time(up[5m]) == 0 and up |  | is forgotten when it ends
zookeeper_down:seconds | < 0.5 | < 1 | only serves now and then
missing_members | time() - 120 | 0 | outdated figures
bare_quorum | == floor | >= floor | five voters
returned_voters | offset 1m |  | four minutes for each pod
returned_voters | uptime < 300000 | uptime | despite a crash loop
returned_voters | seconds == 0 | seconds | despite a crash loop
zookeeper_down:seconds | seconds == 0 | seconds | a lost quorum
down_observer | == 1 | == 2 | many observers are down
MemberDown | ZooKeeperObserversDown | Other | many observers are down
MemberLagging | ZooKeeperObserversLagging | Other | many observers lag
ObserversLagging | >= 6 | >= 1 | many observers lag
EpochsDisagree | and zookeeper_node_without_leader_seconds == 0 |  | is no disagreement
writes_available | 1 - max | max | count against availability
DiskFillingUp | / 2 |  | one disk fills up
DiskFillingUp | > 0 |  | one disk fills up
DiskFillingUp | min_over_time | last_over_time | one disk fills up
DiskFillingUp | min_over_time(member:zookeeper_disk_size | max_over_time(member:zookeeper_disk_size | a disk is enlarged
DiskFillingUp | < 2 | < 0 | fills fast
disk_free:bytes | member, dir) | member, dir, pod) | fills fast
DiskNotWritable | "works" | "none" | works again
MembersMissing | RestartMember | None | many observers
MembersMissing | "firing" | "none" | does not help
NotReconciled | InvalidSpec | None | never was valid
DiskFillingUp | [25m] | [10m] | two hours ago
DiskFillingUp | [25m] | [1h] | hides two purges
MembersMissing | kind) ALERTS | ) ALERTS | added slowly
LeaderFlapping | group by (namespace, ensemble, epoch) |  | not counted twice
LeaderFlapping | time() - 3600 | time() - 7200 | is over an hour old
without_leader:seconds | unless up == 0 |  | while Prometheus is down
without_leader:seconds | time() - 90 | 0 | are not scraped
without_leader:seconds | time() - 90 | time() - 60 | only once a minute
returned_voters | and uptime >= 60000 |  | three voters stop slowly
QuorumAtRisk | unless ensemble:zookeeper_returned_voters:count |  | three voters start slowly
QuorumAtRisk | RestartMember | None | only the operator reports
QuorumAtRisk | unless on (namespace, ensemble) zookeeper_node_without_leader_seconds |  | despite a crash loop
without_leader:seconds | and on (namespace, ensemble) up{member!=""} == 0 |  | a wrong operator
LeaderFlapping | last_over_time | min_over_time | fail unseen
SnapshotsFailing | < 3600000 |  | before the first scrape
UnplannedLeaderChange | max by | min by | two scrapes are two
QuorumAtRisk | seconds > 10 | seconds < 0 | is no longer at risk
DiskNotWritable | full|stuck | full | one disk is full
LimitReached | writes|unknown_server | writes | keep reaching
EnsembleStalled | reason!~ | reason=~ | a wrong spec
OperatorNotActing | on (namespace, job) | on () | one installation is gone
OperatorBlind | == 0 | == 1 | a right is missing
suspended:bool | [5m] | [1s] | gets five minutes
BackupMissing | seconds > 0 | seconds | the next one stores nothing
BackupNotProved | max_over_time | last_over_time | the shipper restarts
BackupNotProved | [10m] | [1d] | is turned off
BackupGap | offset 1h |  | a gap at once
"#;

#[test]
fn the_unit_tests_find_mistakes_in_the_expressions() -> Result<()> {
    let lab = Lab::new()?;
    for (index, line) in MISTAKES.trim().lines().enumerate() {
        let [rule, right, wrong, test] = line.split(" | ").collect::<Vec<_>>()[..] else {
            anyhow::bail!("{line:?} does not have four parts");
        };
        let mutant = lab.mutant(rule, |rule| {
            rule["expr"] = text(&rule["expr"]).replace(right, wrong).into();
        });
        let mutant = mutant.context(line)?;
        if !is_tried(index) {
            continue;
        }
        let found = lab.finds(&mutant, |it| text(&it["name"]).contains(test));
        ensure!(found.context(line)?, "not found: {line}");
    }
    Ok(())
}

#[test]
fn the_unit_tests_find_a_wrong_delay_or_threshold_in_every_alert() -> Result<()> {
    let lab = Lab::new()?;
    let alerts = rules(&lab.rules).filter(|rule| rule["alert"].is_string());
    for (_, rule) in alerts.enumerate().filter(|(index, _)| is_tried(*index)) {
        let name = text(&rule["alert"]);
        let delay = if rule["for"].is_null() { "3m" } else { "0m" };
        let mut changes = vec![("for", delay.to_owned())];
        if let Some((start, threshold)) = threshold(text(&rule["expr"])) {
            let wrong = [-1.0, (threshold + 1.0) * 100.0];
            changes.extend(wrong.map(|wrong| ("expr", format!("{start} {wrong}"))));
        }
        for (key, wrong) in changes {
            let mutant = lab.mutant(name, |rule| rule[key] = wrong.as_str().into())?;
            let found = lab.finds(&mutant, |test| test.to_string().contains(name))?;
            ensure!(found, "not found: {name} with {key}: {wrong}");
        }
    }
    Ok(())
}

/// True if the mistake with this index is tried at the depth of this run.
fn is_tried(index: usize) -> bool {
    depth::is_long() || index.is_multiple_of(10)
}

/// All rules as one file, and all unit tests.
struct Lab {
    rules: Value,
    tests: Vec<Value>,
}

impl Lab {
    fn new() -> Result<Self> {
        let all = |folder: &str, key: &str| -> Result<Vec<Value>> {
            let files = documents(folder)?;
            let all = files.iter().flat_map(|file| items(&file[key]));
            Ok(all.cloned().collect())
        };
        Ok(Self {
            rules: json!({"groups": all("files/rules", "groups")?}),
            tests: all("tests", "tests")?,
        })
    }

    /// A rule file in which the rules whose names contain `name` are changed. It only has their
    /// group, to save time.
    fn mutant(&self, name: &str, change: impl Fn(&mut Value)) -> Result<Value> {
        for group in items(&self.rules["groups"]) {
            let mut changed = group.clone();
            for rule in changed["rules"].as_array_mut().into_iter().flatten() {
                if text(&rule["alert"]).contains(name) || text(&rule["record"]).contains(name) {
                    change(rule);
                }
            }
            if changed != *group {
                return Ok(json!({"groups": [changed]}));
            }
        }
        anyhow::bail!("the mutant of {name} equals the rules")
    }

    /// True if one of the chosen tests passes with the right rules of the mutant's group, and fails
    /// with the mutant.
    fn finds(&self, mutant: &Value, chosen: impl Fn(&Value) -> bool) -> Result<bool> {
        let name = &mutant["groups"][0]["name"];
        let right = items(&self.rules["groups"]).find(|group| group["name"] == *name);
        let right = json!({"groups": [right]});
        for test in self.tests.iter().filter(|test| chosen(test)) {
            if !passes(mutant, test)? && passes(&right, test)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Runs one unit test. It is an error if the rules are invalid, because that would prove nothing.
fn passes(rules: &Value, test: &Value) -> Result<bool> {
    let dir = tempfile::tempdir()?;
    let file = json!({"rule_files": ["rules.json"], "evaluation_interval": "1m", "tests": [test]});
    fs::write(dir.path().join("rules.json"), rules.to_string())?;
    fs::write(dir.path().join("test.json"), file.to_string())?;
    let output = Command::new(tool("promtool")?)
        .args(["test", "rules"])
        .arg(dir.path().join("test.json"))
        .output()?;
    let said = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(output.status.success() || said.contains("got:"), "{said}");
    Ok(output.status.success())
}

/// Splits an expression that ends with a threshold.
fn threshold(expr: &str) -> Option<(&str, f64)> {
    let (start, number) = expr.rsplit_once(' ')?;
    let compares = start.trim_end_matches('=').ends_with(['<', '>']);
    compares.then_some((start, number.parse().ok()?))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
