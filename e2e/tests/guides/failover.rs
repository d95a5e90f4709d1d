//! Follows `docs/guide/failover.md` with a namespace for each cluster.

use anyhow::{Result, ensure};
use e2e::kube::cluster::Capability;
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::Operator;
use e2e::kube::pods::look;
use e2e::needs;
use e2e::report::say;

use crate::stage::{CHANGE, Stage};
use crate::terminal::shows;

#[test]
fn on_the_cluster_a_site_is_promoted_and_the_old_home_follows_it() -> Result<()> {
    needs::long()?;
    needs::cluster(&[Capability::ReachHost])?;
    let (stage, mut terminal) = Stage::set("failover")?;
    Operator::find()?;
    let eu = Namespace::create(stage.operator.cluster, "failover-eu")?;
    for (context, namespace) in [("home", &stage.namespace), ("eu", &eu)] {
        for (program, own) in [("kubectl", "command kubectl"), ("zke", "zke")] {
            let own = format!("{own} -n {}", namespace.name);
            terminal.replace(&format!("{program} --context {context}"), &own);
        }
    }
    terminal.replace("LoadBalancer", "ClusterIP");
    terminal.replace("--accept-loss", "--accept-loss --yes");
    let (home, name) = (stage.demo(), "demo".to_owned());
    let site = Ensemble {
        namespace: &eu,
        name,
    };
    terminal.shell(SET_UP)?;

    terminal.open("docs/guide/failover.md")?;
    terminal.run("allowPromotion")?;
    site.wait_at_rest(CHANGE)?;
    terminal.run("--dry-run >")?;
    let load = Load::start(&eu, "load", &Plan::steady(&site.connect()?))?;
    load.wait_progress(10, CHANGE)?;
    terminal.shell(LOSE_HOME)?;
    say(terminal.run("--accept-loss")?);
    load.wait_progress(10, CHANGE)?;
    terminal.run("--for=create")?;
    terminal.shell("kubectl --context eu wait --for=condition=BackedUp zke/demo --timeout=3m")?;

    // This manifest also ends the suspension, so the old members could start.
    terminal.run("FollowIgnored")?;
    load.wait_progress(50, CHANGE)?;
    ensure!(look(&stage.namespace, "demo")?.is_empty(), "it runs again");
    let why = terminal.shell("zke --context home why demo || true")?;
    shows(&why, &["HasOwnHistory", "delete pvc"])?;
    terminal.run("delete pvc")?;
    terminal.shell("zke --context home -e demo create /back")?;
    terminal.until("zke --context eu -e demo get /back")?;
    site.wait_at_rest(CHANGE)?;
    // What a member of the old home has, it has from the new one. Each lists other servers in
    // `/zookeeper/config`, so no two can be compared.
    load.finish(&home.addresses()?[..1])?;
    eu.kubectl(&["delete", "zke", "demo"])?;
    eu.passed()?;
    stage.passed(terminal)
}

/// As in `docs/guide/sites.md`, with one observer.
const SET_UP: &str = r#"
demo() { echo ---; echo "{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {name: demo}, spec: $1}"; }
demo '{sites: [{name: eu}]}' | kubectl --context home apply -f -
kubectl --context home wait --for=create secret/demo-site-eu --timeout=5m
kubectl --context home patch secret demo-site-eu --dry-run=client -o yaml --type=json \
  -p '[{"op": "replace", "path": "/metadata", "value": {"name": "demo-site-eu"}}]' |
  kubectl --context eu apply --server-side -f -
demo '{follow: {secretName: demo-site-eu}, observers: {replicas: 1}}' | kubectl --context eu apply -f -
kubectl --context eu wait --for=condition=Ready zke/demo --timeout=5m
"#;
const LOSE_HOME: &str = r#"
demo '{sites: [{name: eu}], suspended: true}' | kubectl --context home apply -f -
kubectl --context home wait --for=delete pod -l zookeeper.ensemble.dev/ensemble=demo --timeout=2m
"#;
