//! The upgrade from 0.5.0 brings `v1beta1`, and the way back takes it away again.

use anyhow::{Result, ensure};
use e2e::kube::cluster::Capability;
use e2e::kube::ensemble::{Ensemble, KIND, Wanted};
use e2e::kube::operator::NAME;
use e2e::kube::pods;
use e2e::{needs, releases};
use serde_json::{Value, json};

use super::{AT_REST, helm, install_chart, upgrade_chart};
use crate::Stage;

#[test]
fn an_object_of_the_last_release_is_untouched_and_goes_back_after_edits_as_beta() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages])?;
    needs::helm()?;
    let stage = Stage::set("v1beta1 and the way back", "beta")?;
    let done = there_and_back(&stage);
    // The other tests need the usual operator, whatever has happened.
    done.and(stage.operator.install())?;
    stage.passed()
}

fn there_and_back(stage: &Stage) -> Result<()> {
    let (operator, namespace, release) = (stage.operator, stage.namespace(), releases::LAST);
    let chart = releases::chart_with_images(release)?;
    install_chart(operator, &chart, release, "updatesAtOnce=1")?;
    // With an image of its own, the upgrade has no reason to restart it.
    let wanted = |observers| Wanted {
        more: format!("  image: localhost/zookeeper-node:{release}\n"),
        ..Wanted::new(3, observers)
    };
    let ensemble = stage.ensemble_as(&wanted(1))?;
    let before = (stored(&ensemble)?, pods::look(namespace, "demo")?);
    let wait_for_operator = || {
        operator.kubectl(&["rollout", "status", "deployment", NAME])?;
        operator.wait_acting()?;
        // kubectl would remember the versions for hours.
        operator.kubectl(&["api-resources"])
    };

    upgrade_chart(operator)?;
    wait_for_operator()?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    ensure!(seen.0["apiVersion"] == "zookeeper.ensemble.dev/v1beta1");
    let after = (stored(&ensemble)?, pods::look(namespace, "demo")?);
    ensure!(after == before, "{before:#?} has become {after:#?}");

    // Both kinds of write leave the version's name in `managedFields`.
    namespace.apply(&wanted(2).manifest("demo").replace("v1alpha1", "v1beta1"))?;
    ensemble.patch(&json!({"labels": {"team": "search"}}))?;
    ensure!(ensemble.wait_at_rest(AT_REST)?.members().len() == 5);
    let crd = operator.cluster.get(&["crd", KIND])?.unwrap_or_default();
    ensure!(crd["status"]["storedVersions"] == json!(["v1alpha1"]));

    helm(operator, &["rollback", NAME, "--wait"])?;
    wait_for_operator()?;
    // Kubernetes cannot convert the owners of fields any more, and forgets them.
    let forced = [
        "apply",
        "--server-side",
        "--force-conflicts",
        "-f=-",
        "-n",
        &namespace.name,
    ];
    let mut kubectl = operator.cluster.command("kubectl", &forced);
    e2e::kube::program::run(&mut kubectl, &wanted(0).manifest("demo"))?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    ensure!(seen.members().len() == 3 && seen.0["spec"]["labels"]["team"] == "search");
    Ok(())
}

/// All of the object that is not the operator's to write.
fn stored(ensemble: &Ensemble<'_>) -> Result<Value> {
    let seen = ensemble.see()?.0;
    let metadata = &seen["metadata"];
    Ok(json!([
        seen["spec"],
        metadata["uid"],
        metadata["generation"]
    ]))
}
