//! Runs the queries of the rules, the dashboards and the runbooks. Each must give data, and so must
//! each selector in it: an alert is silent if a name in it is wrong, and `or` hides that in other
//! queries.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Result, ensure};
use e2e::report::say;
use serde_json::Value;

use e2e::prometheus::{Stack, chart, items};

/// Parts of selectors that nothing in this test matches, each with a replacement that must have
/// data, and the reason.
const STAND_INS: [(&str, &str, &str); 17] = [
    (
        r#"zookeeper_operator_site_healthy{side="site"}"#,
        "zookeeper_operator_ensemble_leader",
        "no ensemble is a site",
    ),
    (
        "zookeeper_operator_site_healthy",
        "zookeeper_operator_ensemble_leader",
        "no ensemble has a site",
    ),
    (
        r#"reason="Gap""#,
        r#"reason="AtRest""#,
        "no backup is wiped",
    ),
    (
        "NoReadyPod|AddressMissing",
        "QuorumServes",
        "processes have neither pods nor Services",
    ),
    (
        "ensemble:zookeeper_deleted:bool",
        "ensemble:zookeeper_suspended:bool",
        "no ensemble is gone for five minutes",
    ),
    (
        r#"alertname="ZooKeeperQuorumLost""#,
        r#"alertname="ZooKeeperEnsembleWithoutLeader""#,
        "no volume is lost",
    ),
    (
        "zookeeper_operator_watch_up",
        "zookeeper_operator_lease_held",
        "only an operator on Kubernetes has watches",
    ),
    (
        r#"status="true", reason=~"InvalidSpec|BadTemplate""#,
        r#"status="false", reason="Progressing""#,
        "no spec is wrong",
    ),
    (
        r#"status="true", reason!~"#,
        r#"status="false", reason!~"#,
        "no ensemble is stalled",
    ),
    (
        r#"condition="Stalled", reason="InvalidSpec""#,
        r#"condition="Stalled", reason="Progressing""#,
        "no spec is wrong",
    ),
    (
        r#"condition="QuorumInOneZone""#,
        r#"condition="Ready""#,
        "processes have no zones",
    ),
    (
        r#"alertname="ZooKeeperMembersMissing""#,
        r#"alertname="ZooKeeperUnplannedLeaderChange""#,
        "no member is missing for half an hour",
    ),
    (
        r#"alertname="ZooKeeperObserversDown""#,
        r#"alertname="ZooKeeperUnplannedLeaderChange""#,
        "no ensemble has six observers",
    ),
    (
        r#"alertname="ZooKeeperObserversLagging""#,
        r#"alertname="ZooKeeperUnplannedLeaderChange""#,
        "no ensemble has six observers",
    ),
    (
        "member:zookeeper_down:seconds",
        "quorum_size",
        "a member is down only for moments",
    ),
    (
        "member:zookeeper_down_observer:seconds",
        "quorum_size",
        "no observer is down",
    ),
    (
        "ensemble:zookeeper_bare_quorum:voters",
        "quorum_size",
        "a single voter is away only for moments",
    ),
];

/// Checks all queries. The dashboards and the runbooks get `ensemble` as their subject.
pub(super) fn check(stack: &Stack, ensemble: &str) -> Result<()> {
    let (mut queries, mut alerts) = (Vec::new(), Vec::new());
    for text in texts("files/rules")? {
        let file: Value = serde_yaml::from_str(&text)?;
        for rule in items(&file["groups"]).flat_map(|group| items(&group["rules"])) {
            collect(rule, &mut alerts);
            // The rule's result is in this series.
            queries.extend(rule["record"].as_str().map(str::to_owned));
        }
    }
    for text in texts("files/dashboards")? {
        let text = text
            .replace("$namespace", "local")
            .replace("$ensemble", ensemble)
            .replace("$__rate_interval", "30s")
            .replace("$__range", "1h")
            .replace("$__from", &(stack.began_s * 1000).to_string());
        collect(&serde_json::from_str(&text)?, &mut queries);
    }
    for text in texts("../../docs/runbooks")? {
        let text = text.replace("NAMESPACE", "local");
        let text = text.replace("ENSEMBLE", ensemble);
        let blocks = text.split("```");
        let blocks = blocks.filter_map(|block| block.strip_prefix("promql\n"));
        queries.extend(blocks.map(str::to_owned));
    }
    let all = queries.iter().chain(&alerts);
    let selectors: BTreeSet<&str> = all.flat_map(|query| selectors(query)).collect();
    let mut empty = Vec::new();
    for query in queries.iter().map(String::as_str).chain(selectors.clone()) {
        let mut query = query.to_owned();
        for (part, stand_in, reason) in STAND_INS {
            if query.contains(part) {
                say(format!("left out, because {reason}: {query}"));
                query = query.replace(part, stand_in);
            }
        }
        if !stack.has_had(&query)? {
            empty.push(query);
        }
    }
    ensure!(empty.is_empty(), "no data for {empty:#?}");
    let counts = (queries.len(), selectors.len());
    say(format!(
        "{} queries and {} selectors give data",
        counts.0, counts.1
    ));
    Ok(())
}

/// The contents of all files in a folder, relative to the chart.
fn texts(folder: &str) -> Result<Vec<String>> {
    let entries = fs::read_dir(chart().join(folder))?;
    entries
        .map(|entry| Ok(fs::read_to_string(entry?.path())?))
        .collect()
}

/// Collects the queries in a rule or a dashboard, including those of its variables.
fn collect(value: &Value, queries: &mut Vec<String>) {
    queries.extend(value["expr"].as_str().map(str::to_owned));
    let variable = value["query"].as_str();
    let arguments = variable.and_then(|it| it.strip_prefix("label_values(")?.rsplit_once(", "));
    queries.extend(arguments.map(|(selector, _)| selector.to_owned()));
    let fields = value.as_object().into_iter().flat_map(|map| map.values());
    for inner in items(value).chain(fields) {
        collect(inner, queries);
    }
}

/// The selectors in a query that begin with the name of a metric.
fn selectors(query: &str) -> Vec<&str> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || "_:.".contains(c);
    // The length of a text up to and including a character that is not its first.
    let through = |text: &str, end: char| text[1..].find(end).map_or(text.len(), |at| at + 2);
    let (mut rest, mut found) = (query, Vec::new());
    while let Some(first) = rest.chars().next() {
        let word = rest.split(|c| !is_word(c)).next().unwrap_or_default();
        let after = &rest[word.len()..];
        let is_call = ["(", "by ", "without "]
            .iter()
            .any(|next| after.trim_start().starts_with(next));
        let length = match word {
            "" if first == '"' => through(rest, '"'),
            "" if first == '{' => through(rest, '}'),
            "" => first.len_utf8(),
            "by" | "without" | "on" | "ignoring" | "group_left" => through(rest, ')'),
            "and" | "or" | "unless" | "bool" | "offset" => word.len(),
            _ if is_call || first.is_ascii_digit() => word.len(),
            _ => {
                let has_labels = after.starts_with('{');
                let length = if has_labels {
                    through(rest, '}')
                } else {
                    word.len()
                };
                found.push(&rest[..length]);
                length
            }
        };
        rest = &rest[length..];
    }
    found
}

#[test]
fn selectors_are_found_among_functions_labels_and_numbers() {
    let query =
        r#"max by (a) (rate(x{b="(c)"}[5m])) * on (a) group_left () y:z > bool 0.5 or f(w, "v")"#;
    assert_eq!(selectors(query), [r#"x{b="(c)"}"#, "y:z", "w"]);
}
