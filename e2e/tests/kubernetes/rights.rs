//! Checks that the operator's account has exactly the permissions that are listed next to the code.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::report::say;
use serde::Deserialize;

use crate::Stage;

/// Resources and their verbs. The name of a resource includes its API group, as in
/// `pods.metrics.k8s.io`.
type Rights = BTreeMap<String, BTreeSet<String>>;

#[derive(Debug, Deserialize)]
struct Rule {
    #[serde(rename = "apiGroups")]
    groups: Vec<String>,
    resources: Vec<String>,
    verbs: Vec<String>,
}

/// The lists in the chart's `files/rbac.yaml`, which are generated from those next to the code.
#[derive(Debug, Deserialize)]
struct Lists {
    ensembles: Vec<Rule>,
    nodes: Vec<Rule>,
    lease: Vec<Rule>,
}

fn rights_of<'a>(rules: impl IntoIterator<Item = &'a Rule>) -> Rights {
    let mut rights = Rights::new();
    for rule in rules {
        for (group, resource) in rule
            .groups
            .iter()
            .flat_map(|group| rule.resources.iter().map(move |it| (group, it)))
        {
            let (name, below) = resource
                .split_once('/')
                .map_or((resource.as_str(), None), |(name, below)| {
                    (name, Some(below))
                });
            let mut full = if group.is_empty() {
                name.to_owned()
            } else {
                format!("{name}.{group}")
            };
            if let Some(below) = below {
                full = format!("{full}/{below}");
            }
            rights
                .entry(full)
                .or_default()
                .extend(rule.verbs.iter().cloned());
        }
    }
    rights
}

/// The permissions of an account in a namespace, except those that all accounts have.
fn allowed(operator: Operator, account: &str, namespace: &str) -> Result<Rights> {
    let list = |account: &str| -> Result<Rights> {
        let account = format!("--as={account}");
        let groups = [
            "--as-group=system:serviceaccounts",
            "--as-group=system:authenticated",
        ];
        let arguments = [
            "auth",
            "can-i",
            "--list",
            "--no-headers",
            "--namespace",
            namespace,
            &account,
        ];
        parse(
            &operator
                .cluster
                .kubectl(&[&arguments[..], &groups].concat())?,
        )
    };
    let mut rights = list(account)?;
    for (resource, verbs) in list("system:serviceaccount:default:nobody")? {
        if rights.get(&resource) == Some(&verbs) {
            rights.remove(&resource);
        }
    }
    Ok(rights)
}

/// Parses the output of `kubectl auth can-i --list`. Lines such as `pods   []   []   [get list]`
/// have a resource, URLs, names and verbs.
fn parse(table: &str) -> Result<Rights> {
    let mut rights = Rights::new();
    for line in table.lines() {
        let Some((resource, rest)) = line.split_once('[') else {
            bail!("unexpected line {line:?}");
        };
        let verbs = rest.rsplit_once('[').map_or("", |(_, verbs)| verbs);
        let verbs = verbs.trim_end().trim_end_matches(']').split_whitespace();
        if !resource.trim().is_empty() {
            let names = rest
                .split(']')
                .nth(1)
                .unwrap_or_default()
                .trim_start_matches([' ', '[']);
            ensure!(
                names.is_empty(),
                "{line:?} applies only to certain names, which this test does not support"
            );
            rights
                .entry(resource.trim().to_owned())
                .or_default()
                .extend(verbs.map(str::to_owned));
        }
    }
    Ok(rights)
}

#[test]
fn the_operators_rights_are_those_that_the_code_asks_for() -> Result<()> {
    let title = "the operator's permissions and its user";
    let stage = Stage::set(title, "rights")?;
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../charts/zookeeper-operator/files/rbac.yaml"
    );
    let text =
        std::fs::read_to_string(path).context("cannot read the chart's list of permissions")?;
    let lists: Lists = serde_yaml::from_str(&text)?;
    let pods = stage.operator.pods()?;
    let pod = pods.first().context("the operator is not running")?;
    let account = pod["spec"]["serviceAccountName"]
        .as_str()
        .context("the operator's pod has no service account")?;
    let account = format!("system:serviceaccount:{NAMESPACE}:{account}");
    let everywhere = rights_of(lists.ensembles.iter().chain(&lists.nodes));
    let at_home = rights_of(
        lists
            .ensembles
            .iter()
            .chain(&lists.nodes)
            .chain(&lists.lease),
    );
    for (namespace, listed) in [
        (stage.namespace().name.as_str(), &everywhere),
        (NAMESPACE, &at_home),
    ] {
        let allowed = allowed(stage.operator, &account, namespace)?;
        ensure!(
            allowed == *listed,
            "in namespace {namespace}, the operator has the permissions\n{allowed:#?}\nbut the list has\n{listed:#?}"
        );
    }
    say(format!(
        "the permissions match the list: {} resources, {} verbs",
        at_home.len(),
        at_home.values().map(BTreeSet::len).sum::<usize>()
    ));
    for pod in &pods {
        let user = stage.operator.cluster.user_of(pod)?;
        ensure!(user == 1000, "{NAME} runs as user {user}");
    }
    stage.passed()
}

#[test]
fn a_list_of_rights_is_read() {
    let table = "pods   []   []   [get list]\n   [/healthz]   []   [get]\nzookeeperensembles.zookeeper.ensemble.dev/status   []   []   [update]\n";
    let rights = parse(table).unwrap();
    assert_eq!(rights.len(), 2);
    assert_eq!(rights["pods"].len(), 2);
    assert!(parse("secrets   []   [one]   [get]\n").is_err());
    let rule = Rule {
        groups: vec!["a.b".into()],
        resources: vec!["things/status".into()],
        verbs: vec!["get".into()],
    };
    assert!(rights_of([&rule]).contains_key("things.a.b/status"));
}
