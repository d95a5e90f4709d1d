//! Follows `docs/guide/back-to-apache.md` under the load generator and five client libraries. The
//! first attempt fails, and is undone.

use std::process::Command;
use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use e2e::kube::bed::{self, Bed, Group};
use e2e::kube::cluster::Capability;
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::fault::script;
use e2e::kube::forward::Forward;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::Operator;
use e2e::kube::program::show;
use e2e::needs;
use e2e::report::say;
use e2e::zke::Zke;

use crate::stage::{CHANGE, Stage};
use crate::terminal::{Terminal, shows};

const PAGE: &str = "docs/guide/back-to-apache.md";

#[test]
fn on_the_cluster_all_data_goes_to_a_stateful_set_of_apaches() -> Result<()> {
    needs::long()?;
    needs::cluster(&[Capability::LoadImages])?;
    let (stage, mut terminal) = Stage::set("back-to-apache")?;
    Operator::find()?;
    show(Command::new(script("images")).args(["--load", "apache"]))?;
    let namespace = &stage.namespace;
    let wanted = Wanted {
        more: "  storage: {size: 1Gi, log: {size: 1Gi}}\n".into(),
        ..Wanted::new(3, 1)
    };
    let demo = Ensemble::create(namespace, "demo", &wanted)?;
    stage.at_rest()?;
    terminal.replace("kubectl zke", "zke -n $OWN_NAMESPACE");
    // The page's only port is one inside a pod, which must not be moved to a free one.
    terminal.replace(&terminal.address(2181).port().to_string(), "2181");
    terminal.shell(SET_UP)?;
    // The successor has another id than its place, and its log begins with a snapshot.
    terminal.shell("kubectl zke replace demo --member 2 --yes")?;
    stage.at_rest()?;
    let kept = export(namespace, "pod/demo-1")?;
    shows(&kept, &["digest:ann:", "job-0000000001"])?;

    terminal.open(PAGE)?;
    terminal.run("services.yaml")?;
    let hosts = format!("apache-zk.{}.svc:2181,{}", namespace.name, demo.connect()?);
    let load = Load::start(namespace, "load", &Plan::steady(&hosts))?;
    fail_and_undo(&mut terminal)?;
    load.wait_progress(20, CHANGE)?;

    let groups = vec![Group {
        address: "both",
        hosts,
        clients: 2,
    }];
    let plan = bed::Plan {
        groups,
        ..bed::Plan::default()
    };
    let bed = Bed::start(&demo, &plan)?;
    let (begin, began) = (load.now_ms()?, SystemTime::now());
    terminal.open(PAGE)?;
    terminal.run("set -e")?;
    terminal.run("zk_global_sessions")?;
    load.wait_progress(20, CHANGE)?;
    let (pause, table) = (load.gap(begin, load.now_ms()?)?, bed.all_along()?);
    say(format!(
        "writes paused for {pause:.0?} of {:.0?}:{table}",
        began.elapsed()?
    ));
    ensure!(table.total().watches_lost == 0, "a watch was lost");
    terminal.open(PAGE)?;
    shows(&terminal.run("resume")?, &["Nothing is undone"])?;
    terminal.run("delete zke")?;

    // The trees can be compared once only the load writes.
    namespace.kubectl(&["delete", "pods", "--selector=bed=demo", "--grace-period=1"])?;
    terminal.until("kubectl exec apache-zk-0 -- sh -c 'echo mntr | nc -w 2 localhost 2181' | grep 'zk_global_sessions.4$'")?;
    let domain = format!("apache-zk-headless.{}.svc.cluster.local", namespace.name);
    load.finish(&[0, 1, 2].map(|it| format!("apache-zk-{it}.{domain}:2181")))?;
    for pod in ["pod/apache-zk-0", "pod/apache-zk-1", "pod/apache-zk-2"] {
        ensure!(export(namespace, pod)? == kept, "{pod} has other data");
    }
    check_counter_and_acl(namespace)?;
    stage.passed(terminal)
}

fn check_counter_and_acl(namespace: &Namespace<'_>) -> Result<()> {
    let forward = Forward::start(namespace, "service/apache-zk", 2181)?;
    let apache = Zke::on(&forward.address.to_string());
    let next = apache.run(&["create", "--sequential", "/kept/queue/job-"])?;
    shows(&next, &["job-0000000003"])?;
    let refused = apache.attempt(&["set", "/kept/anns", "other"])?;
    let refusal = refused.err().context("the ACL has no effect")?;
    shows(&refusal, &["no permission"])
}

/// No server may start after a copy that has failed.
fn fail_and_undo(terminal: &mut Terminal) -> Result<()> {
    terminal.shell("cp copy.yaml good.yaml; sed -i 's/restartPolicy: Never/&more/' copy.yaml")?;
    shows(&terminal.run_to_fail("set -e", 1)?, &["restartPolicy"])?;
    terminal.shell("mv good.yaml copy.yaml; test -z \"$(kubectl get statefulset -o name)\"")?;
    terminal.run("resume").map(drop)
}

/// Data, ACLs and stats of the nodes that only the set-up has written.
fn export(namespace: &Namespace<'_>, pod: &str) -> Result<String> {
    let forward = Forward::start(namespace, pod, 2181)?;
    let ann = Zke::on(&forward.address.to_string()).password("secret");
    ann.run(&["export", "/kept", "--digest", "ann"])
}

const SET_UP: &str = r#"
cp "$REPOSITORY"/examples/apache/* .
sed -i 's|image: zookeeper:.*|image: localhost/zookeeper-apache:e2e|' *.yaml
ZKE_PASSWORD=secret kubectl zke shell demo --digest ann --yes <<END
create -p /kept/queue
create /kept/anns value --acl auth::cdrwa,world:anyone:r
create --sequential /kept/queue/job-
create --sequential /kept/queue/job-
create --sequential /kept/queue/job-
rm /kept/queue/job-0000000002
END
"#;
