//! Updates to a new release of the operator: what they change, and when.

use expect_test::{Expect, expect};
use operator::observed::{Observed, UpdateSlot};
use operator::plan::{carry_out, plan};
use operator::wanted::desired::desired;
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{parse, validate};

/// An ensemble managed by an operator of this release.
fn valid(spec: &str, image: &str) -> ValidSpec {
    let text = format!(
        "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {{name: demo}}, spec: {{{spec}}}}}"
    );
    let ensemble = parse(&text).unwrap();
    ValidSpec {
        release_image: Some(image.into()),
        ..validate(&ensemble).unwrap()
    }
}

/// A new release of the operator, while another ensemble is being updated to it.
fn check_update(from: &str, to: &str, expected: Expect) {
    let (from, to) = (valid(from, "node:1"), valid(to, "node:2"));
    let mut world = Observed::default();
    carry_out(&from, &desired(&from), &mut world);
    world.turn = UpdateSlot::Behind(vec!["ns/other".into()]);
    let plan = plan(&to, &desired(&to), &world);
    let rests = plan.at_rest();
    expected.assert_eq(&format!("{plan}; as the manifest asks for: {rests}"));
}

#[test]
fn a_new_release_waits_for_other_ensembles() {
    let spec = "voters: {replicas: 3}";
    check_update(
        spec,
        spec,
        expect![
            "waiting to be updated to the operator's new release, after ns/other; as the manifest asks for: true"
        ],
    );
}

#[test]
fn a_changed_manifest_waits_for_nobody() {
    check_update(
        "voters: {replicas: 3}",
        "voters: {replicas: 3}, config: {syncLimit: 7}",
        expect!["restart member 1; as the manifest asks for: false"],
    );
    check_update(
        "voters: {replicas: 3}",
        "voters: {replicas: 3}, observers: {replicas: 1}",
        expect!["create member 4 as an observer; as the manifest asks for: false"],
    );
}

#[test]
fn an_image_of_its_own_is_not_the_releases() {
    let spec = "voters: {replicas: 3}, image: 'own:1'";
    check_update(
        spec,
        spec,
        expect!["At rest; as the manifest asks for: true"],
    );
}
