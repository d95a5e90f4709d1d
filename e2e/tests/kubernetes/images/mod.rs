//! A StatefulSet of Apache's servers changes only its image, to ours and back, under load. No
//! operator takes part.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::kube::cluster::Capability;
use e2e::kube::fault::script;
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::Namespace;
use e2e::kube::program::show;
use e2e::needs;
use e2e::report::say;

#[test]
fn the_official_image_gives_way_to_ours_and_comes_back() -> Result<()> {
    there_and_back("official", "apache", 1000, include_str!("official.yaml"))
}

#[test]
fn bitnamis_image_gives_way_to_ours_and_comes_back() -> Result<()> {
    there_and_back(
        "bitnami",
        "apache-bitnami",
        1001,
        include_str!("bitnami.yaml"),
    )
}

fn there_and_back(tag: &str, source: &str, user: u64, manifest: &str) -> Result<()> {
    let title = format!("only the image changes: {tag}");
    needs::long_on_cluster()?;
    let _alone = crate::alone(&title);
    let cluster = needs::cluster(&[Capability::LoadImages])?;
    show(Command::new(script("images")).args(["--load", tag, source]))?;
    let apache = format!("image=localhost/zookeeper-{source}:e2e");
    let ours = format!("image=localhost/zookeeper-node:e2e-{tag}");

    let namespace = Namespace::create(cluster, tag)?;
    let policy = "pod-security.kubernetes.io/enforce=baseline";
    cluster.kubectl(&["label", "--overwrite", "namespace", &namespace.name, policy])?;
    namespace.apply(SERVICE)?;
    let domain = format!("zk.{}.svc.cluster.local", namespace.name);
    let chart = chart_of(manifest, &domain)?;
    let folder = chart.path().display().to_string();
    let roll = |command: &[&str], program: &str| {
        say(format!("helm {}", command.join(" ")));
        cluster.helm(&[command, &["--namespace", &namespace.name]].concat())?;
        namespace.kubectl(&["rollout", "status", "statefulset/zk", "--timeout=240s"])?;
        check_pods(&namespace, program, user)
    };
    roll(&["install", "zk", &folder, "--set", &apache], "java")?;
    // As in the guide, but shorter: Java keeps an address for a second here. It keeps a failed
    // lookup for ten, which no system property overrides, and Apache dials the old pod meanwhile.
    namespace.kubectl(&[
        "patch",
        "statefulset",
        "zk",
        "-p",
        "spec: {minReadySeconds: 15}",
    ])?;
    let members = [0, 1, 2].map(|n| format!("zk-{n}.{domain}:2181"));
    let plan = Plan {
        connect: members.to_vec(),
        writers: 3,
        pace: Duration::from_millis(200),
        node: None,
    };
    let load = Load::start(&namespace, "load", &plan)?;
    let upgrade = ["upgrade", "zk", &folder, "--set", &ours];
    for (command, program) in [
        (&upgrade[..], "zookeeper-node"),
        (&["rollback", "zk"], "java"),
    ] {
        let began = load.now_ms()?;
        roll(command, program)?;
        load.wait_progress(20, crate::AT_REST)?;
        let pause = load.gap(began, load.now_ms()?)?;
        say(format!("the longest pause was {pause:?}"));
        let set = namespace.get("statefulset", "zk")?.unwrap_or_default();
        ensure!(
            set["spec"]["minReadySeconds"] == 15,
            "Helm has undone the patch"
        );
        ensure!(pause < PAUSE_MAX, "no writes for {pause:?}");
    }
    ensure!(load.finish(&members)?.expired == 0, "sessions have expired");
    namespace.passed()
}

/// A chart whose only value is the image.
fn chart_of(manifest: &str, domain: &str) -> Result<tempfile::TempDir> {
    let chart = tempfile::tempdir()?;
    let template = manifest
        .replace("DOMAIN", domain)
        .replace("IMAGE", "{{ .Values.image }}");
    fs::write(
        chart.path().join("Chart.yaml"),
        "{apiVersion: v2, name: zk, version: 1.0.0}",
    )?;
    fs::create_dir(chart.path().join("templates"))?;
    fs::write(chart.path().join("templates/zk.yaml"), template)?;
    Ok(chart)
}

/// Checks that all pods serve with this program and user, pass their probes, and have not crashed.
fn check_pods(namespace: &Namespace<'_>, program: &str, user: u64) -> Result<()> {
    let pods = namespace.list("pods", "app=zk")?;
    assert_eq!(pods.len(), 3);
    for pod in pods {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        namespace
            .cluster
            .wait("a server to serve", crate::AT_REST, || {
                Ok(namespace.exec(name, &["zkServer.sh", "status"]).ok())
            })?;
        let probe = pod["spec"]["containers"][0]["livenessProbe"]["exec"]["command"].as_array();
        let probe: Vec<&str> = probe
            .into_iter()
            .flatten()
            .filter_map(|it| it.as_str())
            .collect();
        // On a busy machine, `nc` misses some of Apache's answers. Ours must pass at the first try.
        namespace
            .cluster
            .wait("the probe to pass", crate::AT_REST, || {
                match namespace.exec(name, &probe) {
                    Err(_) if program == "java" => Ok(None),
                    answer => answer.map(Some),
                }
            })?;
        assert_eq!(
            namespace.exec(name, &["cat", "/proc/1/comm"])?.trim(),
            program
        );
        assert_eq!(namespace.cluster.user_of(&pod)?, user);
        assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0);
    }
    Ok(())
}

/// The limit of every planned change.
const PAUSE_MAX: Duration = Duration::from_secs(5);
const SERVICE: &str = "
apiVersion: v1
kind: Service
metadata: {name: zk}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: zk}, ports: [{port: 2181}]}
";
