//! Follows `docs/guide/failover.md` with a namespace for each cluster.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use e2e::kube::cluster::{CONTROL, Capability, in_network};
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::Operator;
use e2e::kube::pods::{Sight, look};
use e2e::report::say;
use e2e::s3::S3;
use e2e::{needs, tools};
use serde_json::json;

use crate::stage::{CHANGE, Stage};
use crate::terminal::{Terminal, shows};

#[test]
fn on_the_cluster_a_site_is_promoted_and_the_others_follow_it() -> Result<()> {
    needs::long()?;
    needs::cluster(&[Capability::ReachHost])?;
    let (stage, mut terminal) = Stage::set("failover")?;
    Operator::find()?;
    let eu = Namespace::create(stage.operator.cluster, "failover-eu")?;
    let us = Namespace::create(stage.operator.cluster, "failover-us")?;
    for (context, namespace) in [("home", &stage.namespace), ("eu", &eu), ("us", &us)] {
        for (program, own) in [("kubectl", "command kubectl"), ("zke", "zke")] {
            let own = format!("{own} -n {}", namespace.name);
            terminal.replace(&format!("{program} --context {context}"), &own);
        }
    }
    terminal.replace("LoadBalancer", "ClusterIP");
    terminal.replace("--accept-loss", "--accept-loss --yes");
    let _bucket = bucket(&eu, &mut terminal)?;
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
    terminal.shell(ADD_TENANT_AND_SITE)?;
    terminal.until("tenant_writes_at us")?;
    let readers = look(&us, "demo")?;
    let load = Load::start(&eu, "load", &Plan::steady(&site.connect()?))?;
    load.wait_progress(10, CHANGE)?;
    terminal.shell(LOSE_HOME)?;
    say(terminal.run("--accept-loss")?);
    load.wait_progress(10, CHANGE)?;
    terminal.run("--for=create")?;
    terminal.shell(FOLLOW_NEW_HOME)?;
    terminal.until("tenant_writes_at eu && tenant_writes_at us")?;
    let ids = |pods: &[Sight]| Vec::from_iter(pods.iter().map(|it| it.id));
    ensure!(ids(&look(&us, "demo")?) == ids(&readers), "other members");
    terminal.shell("kubectl --context eu wait --for=condition=BackedUp zke/demo --timeout=3m")?;
    let drill = terminal.shell("zke --context eu -e demo drill")?;
    shows(&drill, &["equal to the source"])?;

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
    // The load reads the whole tree, without a login.
    terminal.shell("zke --context eu -e demo --super --yes rm -r ${path%/*}")?;
    // What a member of the old home has, it has from the new one. Each lists other servers in
    // `/zookeeper/config`, so no two can be compared.
    load.finish(&home.addresses()?[..1])?;
    stage
        .namespace
        .kubectl(&["delete", "zka", "cart", "--wait=false"])?;
    for namespace in [us, eu] {
        namespace.kubectl(&["delete", "zke", "demo"])?;
        namespace.passed()?;
    }
    stage.passed(terminal)
}

/// Starts a store that pods can reach, and puts its keys into the namespace.
fn bucket(namespace: &Namespace<'_>, terminal: &mut Terminal) -> Result<S3> {
    // The cluster's network has no way out.
    tools::packaged("weed")?;
    let s3 = in_network(|| S3::start_on(CONTROL.into()))?;
    let keys = BTreeMap::from(s3.env());
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket-keys"}, "stringData": keys});
    namespace.apply(&secret.to_string())?;
    terminal.replace("s3://backups/eu", &s3.url("eu"));
    Ok(s3)
}

/// As in `docs/guide/sites.md`, with one observer.
const SET_UP: &str = r#"
demo() { echo ---; echo "{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {name: demo}, spec: $1}"; }
bare=(--dry-run=client -o yaml --type=json -p '[{"op": "replace", "path": "/metadata", "value": {"name": "from-home"}}]')
demo '{access: {}, sites: [{name: eu}]}' | kubectl --context home apply -f -
kubectl --context home wait --for=create secret/demo-site-eu --timeout=5m
kubectl --context home patch secret demo-site-eu "${bare[@]}" | kubectl --context eu apply --server-side -f -
demo '{access: {}, follow: {secretName: from-home}, observers: {replicas: 1}}' | kubectl --context eu apply -f -
kubectl --context eu wait --for=condition=Ready zke/demo --timeout=5m
"#;
/// One cluster cannot have a tenant's access twice, so the sites have none, which the dry run would
/// call a problem.
const ADD_TENANT_AND_SITE: &str = r#"
demo '{access: {}, sites: [{name: eu}, {name: us}]}' | kubectl --context home apply -f -
echo '{apiVersion: zookeeper.ensemble.dev/v1beta1, kind: ZooKeeperAccess, metadata: {name: cart}, spec: {ensemble: {name: demo}}}' |
  kubectl --context home apply -f -
kubectl --context home wait --for=condition=Ready zka/cart --timeout=5m
kubectl --context home wait --for=create secret/demo-site-us --timeout=5m
kubectl --context home patch secret demo-site-eu "${bare[@]}" | kubectl --context eu apply --server-side -f -
kubectl --context home patch secret demo-site-us "${bare[@]}" | kubectl --context us apply --server-side -f -
demo '{follow: {secretName: from-home}, observers: {replicas: 1}}' | kubectl --context us apply -f -
kubectl --context us wait --for=condition=Ready zke/demo --timeout=5m
field() { kubectl --context home get secret cart-zookeeper -o "jsonpath={.data.$1}" | base64 -d; }
user=$(field username) password=$(field password) path=$(kubectl --context home get zka cart -o 'jsonpath={.status.path}')
at_eu() { ZKE_PASSWORD=$password zke --context eu "$@"; }
at_us() { ZKE_PASSWORD=$password zke --context us "$@"; }
tenant_writes_at() { "at_$1" -e demo --digest "$user" create --sequential "$path/n"; }
"#;
const LOSE_HOME: &str = r#"
kubectl --context home patch zke demo --type=merge -p '{"spec": {"suspended": true}}'
kubectl --context home wait --for=delete pod -l zookeeper.ensemble.dev/ensemble=demo --timeout=2m
"#;
const FOLLOW_NEW_HOME: &str = r#"
kubectl --context eu patch zke demo --type=merge -p '{"spec": {"sites": [{"name": "old"}, {"name": "us"}]}}'
kubectl --context eu wait --for=create secret/demo-site-us --timeout=5m
kubectl --context eu patch secret demo-site-us "${bare[@]}" | kubectl --context us apply --server-side -f -
"#;
