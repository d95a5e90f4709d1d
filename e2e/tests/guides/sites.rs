//! Follows `docs/guide/sites.md` with two operators that share no namespace, and changes home under
//! the site's clients. The only way between them is a load balancer with the delay of `regions`.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::conditions::{Conditions, SlowLink};
use e2e::kube::bed::{self, Bed, Group};
use e2e::kube::cluster::{CONTROL, Capability, NETWORK, in_network};
use e2e::kube::ensemble::Ensemble;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::needs;
use e2e::relay::{Relay, Way};
use e2e::report::say;
use serde_json::{Value, json};

use crate::page::REPOSITORY;
use crate::stage::{CHANGE, Stage};
use crate::terminal::{Terminal, shows};

const PAGE: &str = "docs/guide/sites.md";

#[test]
fn on_the_cluster_a_site_serves_through_the_changes_of_its_home() -> Result<()> {
    needs::long()?;
    needs::cluster(&[Capability::ReachHost])?;
    let regions: Conditions = "regions".parse()?;
    regions.provide()?;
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
    let _balancer = std::thread::scope(|scope| {
        let balancer = scope.spawn(|| play_load_balancer(&stage.namespace, regions));
        terminal.run("type: LoadBalancer")?;
        balancer.join().expect("it does not panic")
    })?;
    terminal.run("--dry-run")?;
    shows(&terminal.run("secretName")?, &["demo-observers"])?;
    ensure!(site.see()?.count("observer") == 2);
    say(format!("two observers serve after {:.0?}", began.elapsed()));
    shows(&terminal.run("--replicas=6")?, &["eu: InSync"])?;

    let load = Load::start(&eu, "load", &light(&site.connect()?))?;
    let bed = Bed::start(&site, &real_clients(site.connect()?))?;
    change_home(&home, &load)?;
    change_ca(&home, &site, &mut terminal)?;
    let table = bed.all_along()?;
    say(format!("the site's real clients:{table}"));
    ensure!(table.total().lost_nothing(), "they have lost something");
    bed.finish()?;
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
        pace: Duration::from_millis(200),
        ..Plan::steady(connect)
    }
}

/// Two clients of each library.
fn real_clients(hosts: String) -> bed::Plan {
    let group = Group {
        address: "connect",
        hosts,
        clients: 2,
    };
    bed::Plan {
        groups: vec![group],
        ..bed::Plan::default()
    }
}

/// The test's cluster has no load balancers, so a relay outside its nodes stands in for one. Like
/// NAT, it hides the caller, and drops idle connections.
fn play_load_balancer(home: &Namespace<'_>, link: Conditions) -> Result<(Relay, SlowLink)> {
    let service = home.wait("the Service", ["service", "demo-sites"], CHANGE, |it| {
        let (ip, port) = (
            it["spec"]["clusterIP"].as_str()?,
            &it["spec"]["ports"][0]["port"],
        );
        format!("{ip}:{port}").parse::<SocketAddr>().ok()
    })?;
    let port = service.port();
    let relay = in_network(|| Relay::between((CONTROL, port).into(), service))?;
    relay.set(Way::DropsIdle(Duration::from_secs(10)));
    // Both sides of the relay have this port, so each direction is delayed once.
    let link = SlowLink::start(link, NETWORK, std::iter::once(port..=port))?;
    let patch =
        json!({"status": {"loadBalancer": {"ingress": [{"ip": CONTROL, "ipMode": "Proxy"}]}}});
    let patch = format!("--patch={patch}");
    home.kubectl(&[
        "patch",
        "service",
        "demo-sites",
        "--subresource=status",
        &patch,
    ])?;
    Ok((relay, link))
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
