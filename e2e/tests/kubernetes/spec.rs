//! Applies a wrong spec, then a corrected one. The operator must stop at the first member, say why,
//! and continue after the correction.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::bed::Bed;
use e2e::kube::cluster::Image;
use e2e::kube::dns::SlowDns;
use e2e::kube::ensemble::{Ensemble, Seen, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::pods;
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::served::{HAND_OVER, Served};
use crate::{AT_REST, Stage, clients};

/// Time limit until the status says what is wrong with a spec.
const STATUS_TIMEOUT: Duration = Duration::from_secs(90);
/// The time that a node autoscaler gets before a pod without a node counts as stalled.
const NEW_NODE: Duration = Duration::from_secs(300);

/// A mistake in a spec that the schema cannot detect.
struct Wrong {
    what: &'static str,
    wrong: Value,
    right: Value,
    /// Part of the message in the status.
    words: &'static str,
    /// Reason of the condition `Stalled`.
    reason: &'static str,
}

fn wrongs() -> [Wrong; 2] {
    [
        Wrong {
            what: "an image that does not exist",
            wrong: json!({"image": "localhost/no-such-image:e2e", "imagePullPolicy": "IfNotPresent"}),
            right: json!({"image": null, "imagePullPolicy": null}),
            words: "cannot be pulled",
            reason: "BadTemplate",
        },
        Wrong {
            what: "resources that no node has",
            wrong: json!({"resources": {"requests": {"cpu": "1000"}}}),
            right: json!({"resources": null}),
            words: "its pod cannot be scheduled",
            reason: "QuotaOrScheduling",
        },
    ]
}

#[test]
fn a_wrong_spec_costs_a_running_ensemble_one_member_and_the_right_one_gives_it_back() -> Result<()>
{
    let title =
        "a wrong image, impossible resources and an unsupported setting on a running ensemble";
    needs::long_on_cluster()?;
    let stage = Stage::set(title, "spec-running")?;
    let ensemble = stage.ensemble(3, 0)?;
    let mut served = Served::start(&stage, &ensemble)?;
    for case in wrongs() {
        let before = pods::look(stage.namespace(), "demo")?;
        let leader = ensemble.see()?.leader();
        served.through(case.what, HAND_OVER, || {
            let begin = Instant::now();
            ensemble.patch(&case.wrong)?;
            let reported = wait_until_stalled(&ensemble, &case)?;
            say(format!(
                "{}: reported after {:.1} s: {}",
                case.what,
                begin.elapsed().as_secs_f64(),
                reported.summary()
            ));
            let after = pods::look(stage.namespace(), "demo")?;
            let touched = pods::reborn(&before, &after);
            ensure!(
                touched.len() == 1,
                "members {touched:?} were restarted with the wrong spec, instead of only one"
            );
            ensure!(
                Some(touched[0]) != leader,
                "the leader was the first to be restarted"
            );
            ensemble.patch(&case.right)
        })?;
        let after = pods::look(stage.namespace(), "demo")?;
        let touched = pods::reborn(&before, &after);
        ensure!(
            touched.len() == 1,
            "members {touched:?} were restarted for a change that was reverted, instead of only one"
        );
    }
    served.through("an unsupported setting", HAND_OVER, || {
        refuse_setting(&stage, &ensemble)
    })?;
    add_toleration(&stage, &ensemble)?;
    served.end()?;
    stage.passed()
}

#[test]
fn a_pod_that_is_deleted_during_a_stopped_rollout_gets_the_image_that_worked() -> Result<()> {
    let title = "a wrong image, and a second pod deleted";
    needs::long_on_cluster()?;
    let stage = Stage::set(title, "spec-stopped")?;
    let (cluster, namespace) = (stage.operator.cluster, stage.namespace());
    let old = cluster.image(Image::Node)?;
    let next = cluster.retag(&old, "localhost/zookeeper-node:next")?;
    let ensemble = stage.ensemble(3, 0)?;
    let dns = SlowDns::begin(cluster)?;
    let load = Load::start(
        namespace,
        "load",
        &Plan::steady(&ensemble.service("client")),
    )?;
    let bed = Bed::start(&ensemble, &clients::on_connect(&ensemble, clients::FEW)?)?;
    let image_of = |pod: &str| {
        namespace.kubectl(&["get", "pod", pod, "-o=jsonpath={.spec.containers[0].image}"])
    };

    let [case, _] = wrongs();
    let before = pods::look(namespace, "demo")?;
    ensemble.patch(&case.wrong)?;
    let stopped = wait_until_stalled(&ensemble, &case)?;
    let touched = pods::reborn(&before, &pods::look(namespace, "demo")?);
    ensure!(
        touched.len() == 1,
        "members {touched:?} have the wrong image"
    );
    let second = (1..=3).find(|id| *id != touched[0] && Some(*id) != stopped.leader());
    let second = ensemble.pod(second.context("there is no other follower")?);
    namespace.kubectl(&["delete", "pod", &second])?;
    namespace.wait_pod_ready(&second)?;
    let image = image_of(&second)?;
    ensure!(image == old, "{second} has come back with {image}");
    load.wait_progress(20, AT_REST)?;
    let seen = wait_until_stalled(&ensemble, &case)?;
    ensure!(
        seen.0["spec"] == stopped.0["spec"],
        "the spec was rewritten: {:#}",
        seen.0["spec"]
    );
    let table = bed.since(bed.started)?;
    say(format!("two of three voters were away:{table}"));
    ensure!(table.total().reconnects > 0, "no client had to reconnect");

    ensemble.patch(&json!({"image": next, "imagePullPolicy": null}))?;
    ensemble.wait_at_rest(AT_REST)?;
    for pod in &before {
        let image = image_of(&pod.name)?;
        ensure!(image == next, "{} still has {image}", pod.name);
    }
    say(format!(
        "until the end of the corrected rollout:{}",
        bed.all_along()?
    ));
    bed.finish()?;
    drop(dns);
    load.finish(&ensemble.addresses()?)?;
    stage.passed()
}

/// Checks that the API server lets the operator put a toleration in front of those that a running
/// pod has.
fn add_toleration(stage: &Stage, ensemble: &Ensemble<'_>) -> Result<()> {
    let before = pods::look(stage.namespace(), "demo")?;
    let toleration = json!({"key": "dedicated", "operator": "Exists"});
    ensemble.patch(&json!({"pod": {"tolerations": [toleration]}}))?;
    ensemble.wait_at_rest(AT_REST)?;
    let has_it = |pod: &Value| (pod["spec"]["tolerations"][0] == toleration).then_some(());
    for member in ensemble.see()?.members() {
        let pod = ensemble.pod(member.id);
        stage
            .namespace()
            .wait("the toleration", ["pod", &pod], STATUS_TIMEOUT, has_it)?;
    }
    let touched = pods::reborn(&before, &pods::look(stage.namespace(), "demo")?);
    ensure!(
        touched.is_empty(),
        "members {touched:?} were restarted for a toleration"
    );
    Ok(())
}

/// Checks that an unsupported setting restarts no member, because the operator knows all settings
/// that the servers refuse.
fn refuse_setting(stage: &Stage, ensemble: &Ensemble<'_>) -> Result<()> {
    let before = pods::look(stage.namespace(), "demo")?;
    ensemble.patch(&json!({"config": {"oraclePath": "/oracle"}}))?;
    let reported = ensemble.wait("the status to reject the setting", STATUS_TIMEOUT, |seen| {
        let stalled = seen.condition("Stalled")?;
        (stalled["status"] == "True" && stalled["reason"] == "InvalidSpec").then(|| stalled.clone())
    })?;
    let words = reported["message"].to_string();
    ensure!(
        words.contains("spec.config.oraclePath: the servers do not support it"),
        "{words}"
    );
    let touched = pods::reborn(&before, &pods::look(stage.namespace(), "demo")?);
    ensure!(
        touched.is_empty(),
        "members {touched:?} were restarted for an unsupported setting"
    );
    ensemble.patch(&json!({"config": null}))
}

#[test]
fn an_ensemble_that_was_made_with_a_wrong_spec_comes_up_with_the_right_one() -> Result<()> {
    let title = "new ensembles with a wrong image and with impossible resources";
    needs::long_on_cluster()?;
    let stage = Stage::set(title, "spec-new")?;
    for (place, case) in wrongs().iter().enumerate() {
        let name = format!("demo-{}", char::from(b'a' + place as u8));
        let ensemble = Ensemble::create(stage.namespace(), &name, &with(&case.wrong)?)?;
        let begin = Instant::now();
        let reported = wait_until_stalled(&ensemble, case)?;
        say(format!(
            "{}: reported after {:.1} s: {}",
            case.what,
            begin.elapsed().as_secs_f64(),
            reported.summary()
        ));
        let begin = Instant::now();
        ensemble.patch(&case.right)?;
        ensemble.wait_at_rest(AT_REST).context(case.what)?;
        say(format!(
            "corrected spec: at rest after {:.1} s",
            begin.elapsed().as_secs_f64()
        ));
    }
    stage.passed()
}

/// A manifest for three voters with these additional fields in `spec`.
fn with(more: &Value) -> Result<Wanted> {
    let mut wanted = Wanted::new(3, 0);
    for (key, value) in more.as_object().into_iter().flatten() {
        wanted.more.push_str(&format!("  {key}: {value}\n"));
    }
    Ok(wanted)
}

/// Waits until the status says what is wrong, and that waiting does not help.
fn wait_until_stalled(ensemble: &Ensemble<'_>, case: &Wrong) -> Result<Seen> {
    let what = format!("the status to report {}", case.what);
    let max_wait = match case.reason {
        "QuotaOrScheduling" => NEW_NODE + STATUS_TIMEOUT,
        _ => STATUS_TIMEOUT,
    };
    ensemble.wait(&what, max_wait, |seen| {
        let blocked = seen.0["status"]["plan"]["blockedBy"].to_string();
        let stalled = seen.condition("Stalled")?;
        let is_stalled = stalled["status"] == "True" && stalled["reason"] == case.reason;
        (seen.is_current() && blocked.contains(case.words) && is_stalled).then(|| seen.clone())
    })
}
