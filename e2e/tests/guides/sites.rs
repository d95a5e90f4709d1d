//! Follows `docs/guide/sites.md` with two operators that share no namespace, and changes home under
//! the site's clients.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::page::REPOSITORY;
use crate::stage::{CHANGE, Stage};
use crate::terminal::{Terminal, shows};

const PAGE: &str = "docs/guide/sites.md";

#[test]
fn on_the_cluster_a_site_serves_through_the_changes_of_its_home() -> Result<()> {
    needs::long()?;
    let (stage, mut terminal) = Stage::set("sites")?;
    let eu = Namespace::create(stage.operator.cluster, "eu")?;
    let apart = Apart::install(Operator::find()?, &stage.namespace, &eu)?;
    for (context, namespace) in [("home", &stage.namespace), ("eu", &eu)] {
        let own = format!("command kubectl -n {}", namespace.name);
        terminal.replace(&format!("kubectl --context {context}"), &own);
    }
    terminal.show_as(&eu.name, "default");
    let (home, name) = (stage.demo(), "demo".to_owned());
    let site = Ensemble {
        namespace: &eu,
        name,
    };

    let began = Instant::now();
    terminal.open(PAGE)?;
    std::thread::scope(|scope| {
        let balancer = scope.spawn(|| play_load_balancer(&stage.namespace));
        terminal.run("type: LoadBalancer")?;
        balancer.join().expect("it does not panic")
    })?;
    terminal.run("--dry-run")?;
    shows(&terminal.run("secretName")?, &["demo-observers"])?;
    ensure!(site.see()?.count("observer") == 2);
    say(format!("two observers serve after {:.0?}", began.elapsed()));
    shows(&terminal.run("--replicas=6")?, &["eu: InSync"])?;

    let load = Load::start(&eu, "load", &light(&site.connect()?))?;
    change_home(&home, &load)?;
    change_ca(&home, &site, &mut terminal)?;
    load.wait_progress(10, CHANGE)?;
    let verdict = load.finish(&home.addresses()?)?;
    ensure!(verdict.expired == 0, "sessions have ended");

    let began = Instant::now();
    terminal.run("SiteTrouble")?;
    say(format!(
        "the site knows of its end after {:.0?}",
        began.elapsed()
    ));
    drop(apart);
    eu.passed()?;
    stage.passed(terminal)
}

/// Seven copies of each write must fit on a small machine.
fn light(connect: &str) -> Plan {
    Plan {
        writers: 2,
        pace: std::time::Duration::from_millis(200),
        ..Plan::steady(connect)
    }
}

/// The test's cluster has no load balancers, so the Service's own address stands in for one.
fn play_load_balancer(home: &Namespace<'_>) -> Result<()> {
    let address = home.wait("the Service", ["service", "demo-sites"], CHANGE, |it| {
        it["spec"]["clusterIP"].as_str().map(str::to_owned)
    })?;
    let patch =
        json!({"status": {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "Proxy"}]}}});
    let patch = format!("--patch={patch}");
    home.kubectl(&[
        "patch",
        "service",
        "demo-sites",
        "--subresource=status",
        &patch,
    ])
    .map(drop)
}

fn change_home(home: &Ensemble<'_>, load: &Load<'_>) -> Result<()> {
    let leader = home.see()?.leader().context("home has no leader")?;
    let changes: [(&str, Option<Value>); 5] = [
        ("a killed leader", None),
        ("a rolling restart", Some(json!({"restartedAt": "now"}))),
        ("five voters", Some(json!({"voters": {"replicas": 5}}))),
        ("three voters", Some(json!({"voters": {"replicas": 3}}))),
        ("a storage move", Some(json!({"storage": {"size": "1Gi"}}))),
    ];
    for (what, patch) in changes {
        let begin = load.now_ms()?;
        match patch {
            Some(patch) => home.patch(&patch)?,
            None => needs::faults()?.kill(&home.namespace.name, &home.pod(leader), "zookeeper")?,
        }
        load.wait_progress(10, CHANGE)?;
        home.wait_at_rest(2 * CHANGE)?;
        let gap = load.gap(begin, load.now_ms()?)?;
        say(format!("{what}: the site's writes paused for {gap:.1?}"));
    }
    Ok(())
}

/// The change waits for one copy of the Secret.
fn change_ca(home: &Ensemble<'_>, site: &Ensemble<'_>, terminal: &mut Terminal) -> Result<()> {
    let trusted = |it: &Value| it["status"]["tls"]["trusted"].clone();
    let before = trusted(&home.see()?.0);
    home.patch(&json!({"tls": {"caRenewedAt": "now", "clients": "Disabled"}}))?;
    for side in [home, site] {
        side.wait("the call for a Secret", CHANGE, |it| {
            (it.0["status"]["sites"][0]["state"] == "NeedsSecret").then_some(())
        })?;
    }
    terminal.open(PAGE)?;
    terminal.run("--dry-run")?;
    home.wait("the end of the old CA", CHANGE, |it| {
        let now = trusted(&it.0);
        (now.as_array()?.len() == 1 && now != before).then_some(())
    })?;
    for side in [home, site] {
        side.wait("the site to be well", CHANGE, |it| {
            (it.0["status"]["sites"][0]["state"] == "InSync").then_some(())
        })?;
    }
    Ok(())
}

/// The usual operator sees only home, and a second one only the site, until this is dropped.
struct Apart<'a>(Operator, &'a str);

impl<'a> Apart<'a> {
    fn install(operator: Operator, home: &Namespace<'_>, eu: &'a Namespace<'_>) -> Result<Self> {
        let (chart, settings) = (format!("{REPOSITORY}/charts/{NAME}"), operator.settings()?);
        let helm = |words: [&str; 5], watched: &str| {
            let watched = format!("--set=watchNamespaces={{{watched}}}");
            let more = [&chart, &watched, "--set=replicaCount=1", "--wait"];
            let settings = settings.each_ref().map(String::as_str);
            operator
                .cluster
                .helm(&[&words[..], &settings, &more].concat())
        };
        helm(
            ["upgrade", NAME, "-n", NAMESPACE, "--reuse-values"],
            &home.name,
        )?;
        let apart = Self(operator, &eu.name);
        helm(
            [
                "install",
                "second",
                "-n",
                &eu.name,
                "--set=crds.install=false",
            ],
            &eu.name,
        )?;
        Ok(apart)
    }
}

impl Drop for Apart<'_> {
    fn drop(&mut self) {
        let cluster = self.0.cluster;
        let removed = cluster.helm(&["uninstall", "second", "-n", self.1]);
        let restored = cluster.helm(&["rollback", NAME, "-n", NAMESPACE, "--wait"]);
        if let Err(error) = removed.and(restored) {
            say(format!("--- the operators stay apart: {error:#}"));
        }
    }
}
