//! `examples/flux.yaml` with Flux's real controllers and a Git server. They install the operator
//! and `examples/autoscaling.yaml`, upgrade, correct drift and prune, while clients write.
//!
//! The autoscaler is Kubernetes' own. It has no metrics here, and moves by its lower bound.

use std::fs;
use std::path::Path;
use std::process::{Child, Command};

use anyhow::{Context, Result, ensure};
use e2e::kube::add_on::AddOn;
use e2e::kube::cluster::{Capability, Cluster, Image};
use e2e::kube::ensemble::{Ensemble, KIND};
use e2e::kube::fault::script;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::condition;
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::kube::pods::Watch;
use e2e::kube::program::run;
use e2e::report::{millis, say};
use e2e::{config, needs, tools};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::autoscaling::zke;
use crate::{AT_REST, Stage};

const EXAMPLE: &str = include_str!("../../../examples/flux.yaml");
const ENSEMBLE: &str = include_str!("../../../examples/autoscaling.yaml");
const CONTROLLERS: [&str; 3] = [
    "source-controller",
    "kustomize-controller",
    "helm-controller",
];

#[test]
fn flux_installs_upgrades_corrects_drift_and_prunes() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::ChangeAddOns])?;
    needs::helm()?;
    let stage = Stage::set("Flux", "flux")?;
    AddOn::build("flux")?;
    let cluster = stage.operator.cluster;
    cluster.helm(&["uninstall", NAME, "-n", NAMESPACE, "--wait"])?;
    delete_crds(cluster)?;
    let add_on = AddOn::start(&CONTROLLERS)?;
    let done = manage(&stage);
    // The other tests need the usual operator, whatever has happened.
    let removed = remove_flux(cluster);
    drop(add_on);
    done.and(removed).and(stage.operator.install())?;
    stage.passed()
}

/// Flux uninstalls a release only while its namespace still has Helm's record.
fn remove_flux(cluster: &Cluster) -> Result<()> {
    for kind in ["kustomizations", "helmreleases"] {
        cluster.kubectl(&["delete", kind, "--all", "-n=flux-system", "--timeout=2m"])?;
    }
    cluster.kubectl(&["delete", "namespace", "flux-system", "--timeout=2m"])?;
    delete_crds(cluster)
}

/// They outlive a release, and the next one would find their fields owned by another Helm.
fn delete_crds(cluster: &Cluster) -> Result<()> {
    let access = "zookeeperaccesses.zookeeper.ensemble.dev";
    let delete = ["delete", "crd", KIND, access, "--ignore-not-found"];
    cluster.kubectl(&delete).map(drop)
}

fn manage(stage: &Stage) -> Result<()> {
    let flux = Flux::install(stage)?;
    let (namespace, name) = (stage.namespace(), "demo".to_owned());
    let ensemble = Ensemble { namespace, name };
    ensemble.wait_at_rest(AT_REST)?;
    zke(&ensemble, &["create", "/kept"])?;
    let load = Load::start(namespace, "load", &Plan::steady(&ensemble.connect()?))?;
    let begin = load.now_ms()?;

    flux.push(Some(&ENSEMBLE.replace("minReplicas: 1", "minReplicas: 3")))?;
    ensemble.wait("the autoscaler's observers", AT_REST, |seen| {
        (seen.is_at_rest() && seen.count("observer") == 3).then_some(())
    })?;
    let watch = Watch::start(namespace, "demo")?;
    upgrade_with_drift(&flux, stage.operator, &ensemble)?;
    check_peace(&flux, &ensemble)?;
    let mut ids = Vec::from_iter(watch.end()?.iter().map(|it| it.id));
    ids.retain(|id| *id > 6);
    ensure!(ids.is_empty(), "there have been further members: {ids:?}");
    ensure!(ensemble.see()?.leader_changes().1 == 0, "a leader was lost");
    let pause = millis(load.gap(begin, load.now_ms()?)?);
    say(format!("the longest pause took {pause}"));
    ensure!(load.finish(&ensemble.addresses()?)?.expired == 0);

    let operators = stage.operator.pod_names()?;
    flux.push(None)?;
    (namespace.cluster).wait("the ensemble to be pruned", AT_REST, || {
        let left = namespace.list(&format!("{KIND},hpa,pods"), "")?;
        Ok(left.is_empty().then_some(()))
    })?;
    flux.push(Some(ENSEMBLE))?;
    ensemble.wait_at_rest(AT_REST)?;
    zke(&ensemble, &["get", "/kept"]).context("pruning has lost the data")?;
    ensure!(
        stage.operator.pod_names()? == operators,
        "a commit to the ensembles has replaced the operator's pods"
    );
    stage.operator.check_rights()
}

/// Flux brings a new image. In the middle of that rollout, somebody edits the ensemble and the
/// operator's Deployment.
fn upgrade_with_drift(flux: &Flux, operator: Operator, ensemble: &Ensemble<'_>) -> Result<()> {
    let (cluster, namespace) = (flux.cluster, ensemble.namespace);
    let next = cluster.retag(
        &cluster.image(Image::Node)?,
        "localhost/zookeeper-node:next",
    )?;
    let patch = json!({"spec": {"values": {"nodeImage": next}}}).to_string();
    flux.kubectl(&["patch", "helmrelease", NAME, "--type=merge", "-p", &patch])?;
    let updated = || {
        let mut pods = namespace.list("pods", "zookeeper.ensemble.dev/ensemble=demo")?;
        pods.retain(|it| it["spec"]["containers"][0]["image"] == *next);
        anyhow::Ok(pods.len())
    };
    cluster.wait(
        "the rollout",
        AT_REST,
        || Ok((updated()? > 0).then_some(())),
    )?;

    // Flux puts back a field of its own, and removes one that only kubectl has set.
    ensemble.patch(&json!({"observers": {"resources": {"requests": {"cpu": "1m"}}}}))?;
    ensemble.patch(&json!({"config": {"maxClientCnxns": "7"}}))?;
    operator.kubectl(&["scale", "deployment", NAME, "--replicas=0"])?;
    flux.reconcile("kustomization/ensembles")?;
    flux.reconcile(&format!("helmrelease/{NAME}"))?;
    let spec = ensemble.see()?.0["spec"].take();
    let cpu = &spec["observers"]["resources"]["requests"]["cpu"];
    ensure!(
        cpu == "50m" && spec["config"]["maxClientCnxns"].is_null(),
        "{spec:#}"
    );
    ensure!(updated()? < 6, "the rollout has ended before the drift");

    cluster.wait("the end of the rollout", 2 * AT_REST, || {
        Ok((ensemble.see()?.is_at_rest() && updated()? == 6).then_some(()))
    })
}

/// At rest, Flux changes nothing: not the defaults, not the autoscaler's number, and not a field
/// that `zke` has set.
fn check_peace(flux: &Flux, ensemble: &Ensemble<'_>) -> Result<()> {
    zke(ensemble, &["move-leader", "--yes"])?;
    let before = ensemble.wait_at_rest(AT_REST)?.0;
    flux.reconcile("kustomization/ensembles")?;
    flux.reconcile(&format!("helmrelease/{NAME}"))?;
    let after = ensemble.see()?.0;
    ensure!(after["spec"]["observers"]["replicas"] == 3);
    ensure!(
        after["metadata"]["generation"] == before["metadata"]["generation"],
        "Flux has changed {:#} to {:#}",
        before["spec"],
        after["spec"]
    );
    let release = flux.get(&format!("helmrelease/{NAME}"))?;
    ensure!(!condition(&release, "Drifted"), "{release:#}");
    Ok(())
}

/// Flux's objects, and the repository that they watch.
struct Flux {
    cluster: &'static Cluster,
    /// Holds the repository `zookeeper`, and what serves it.
    folder: TempDir,
    server: Child,
}

impl Flux {
    fn install(stage: &Stage) -> Result<Self> {
        let (cluster, port) = (stage.operator.cluster, config::free_port()?);
        let folder = TempDir::new_in(tools::work_dir()?)?;
        let mut set_up = Command::new("bash");
        set_up.args(["-ec", SET_UP, "-", env!("CARGO_MANIFEST_DIR")]);
        run(set_up.current_dir(&folder), "")?;
        let mut httpd = Command::new(script("inside"));
        httpd.arg(tools::packaged("busybox")?);
        httpd.args(["httpd", "-f", "-p", &format!("127.0.0.1:{port}"), "-h"]);
        let server = httpd.arg(folder.path()).spawn()?;
        let flux = Self {
            cluster,
            folder,
            server,
        };
        flux.commit(Some(ENSEMBLE))?;
        cluster.kubectl(&["create", "namespace", "flux-system"])?;
        let url = format!("http://127.0.0.1:{port}/cgi-bin/git/zookeeper");
        let objects = EXAMPLE
            .replace("https://git.example/zookeeper.git", &url)
            .replace("REGISTRY", "localhost")
            .replace("TAG", "e2e")
            .replace(": default", &format!(": {}", stage.namespace().name));
        cluster.apply(&[], &objects)?;
        let both = [&format!("helmrelease/{NAME}"), "kustomization/ensembles"];
        let wait = ["wait", "--for=condition=Ready", "--timeout=3m"];
        flux.kubectl(&[&wait[..], &both].concat())?;
        Ok(flux)
    }

    /// Makes this the only manifest in Git, and waits until Flux has applied that. Each commit is
    /// also a new version of the chart, so Flux upgrades the release.
    fn push(&self, manifest: Option<&str>) -> Result<()> {
        self.commit(manifest)?;
        self.reconcile("gitrepository/zookeeper")?;
        self.reconcile(&format!("helmchart/flux-system-{NAME}"))?;
        self.reconcile(&format!("helmrelease/{NAME}"))?;
        self.reconcile("kustomization/ensembles")
    }

    fn commit(&self, manifest: Option<&str>) -> Result<()> {
        let repository = self.folder.path().join("zookeeper");
        let file = repository.join("ensembles/demo.yaml");
        match manifest {
            // The example's requests do not fit the machine.
            Some(text) => fs::write(file, text.replace("cpu: 500m", "cpu: 50m"))?,
            None => fs::remove_file(file)?,
        }
        git(&repository, &["add", "--all"])?;
        git(&repository, &["commit", "--message=Change the ensembles"])
    }

    /// Does what `flux reconcile` does.
    fn reconcile(&self, object: &str) -> Result<()> {
        let now = jiff::Timestamp::now().to_string();
        let request = format!("reconcile.fluxcd.io/requestedAt={now}");
        self.kubectl(&["annotate", "--overwrite", object, &request])?;
        let done = self.cluster.wait(object, AT_REST, || {
            let it = self.get(object)?;
            let is_handled = it["status"]["lastHandledReconcileAt"] == *now;
            Ok((is_handled && condition(&it, "Ready")).then_some(()))
        });
        done.with_context(|| format!("{:#}", self.get(object).unwrap_or_default()))
    }

    fn get(&self, object: &str) -> Result<Value> {
        Ok(self.kubectl(&["get", object, "-o=json"])?.parse()?)
    }

    fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        (self.cluster).kubectl(&[&["--namespace=flux-system"], arguments].concat())
    }
}

impl Drop for Flux {
    fn drop(&mut self) {
        // A process that cannot be killed is already gone.
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

fn git(repository: &Path, arguments: &[&str]) -> Result<()> {
    let mut git = Command::new("git");
    git.args(["-c", "user.name=test", "-c", "user.email=test@localhost"]);
    run(git.args(arguments).current_dir(repository), "").map(drop)
}

/// Flux speaks only Git's smart protocol. The file `.keep` keeps the folder when it has no
/// manifest.
const SET_UP: &str = r#"
git init --initial-branch=main zookeeper
cp -r "$1/../charts" zookeeper
mkdir cgi-bin zookeeper/ensembles
touch zookeeper/ensembles/.keep
printf '#!/bin/sh\nGIT_PROJECT_ROOT=%q GIT_HTTP_EXPORT_ALL=1 exec git http-backend\n' "$PWD" > cgi-bin/git
chmod +x cgi-bin/git
"#;
