//! The ensemble `demo` that the planner's tests begin with: described by a few fields of a
//! manifest, and at rest.

use operator::observed::Observed;
use operator::plan::carry_out;
use operator::wanted::desired::desired;
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{parse, validate};

/// The ensemble with this `spec`, in YAML without its braces.
pub(crate) fn valid(spec: &str) -> ValidSpec {
    let text = format!(
        "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {{name: demo}}, spec: {{{spec}}}}}"
    );
    parse(&text)
        .and_then(|ensemble| validate(&ensemble))
        .unwrap()
}

/// The planner's view of an ensemble once all steps are carried out.
pub(crate) fn at_rest(spec: &ValidSpec) -> Observed {
    let mut world = Observed::default();
    carry_out(spec, &desired(spec), &mut world);
    world
}
