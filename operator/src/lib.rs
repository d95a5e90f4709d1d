//! The operator: keeps ZooKeeper ensembles as their manifests describe them.
//!
//! `observe → validate → desired → plan → execute → status`. Only `observe` and `execute` touch the world, through a
//! [`backend`]; everything between them is a pure function of what was read.

pub mod crd;
pub mod membership;
pub mod stage;

pub mod observed;
pub mod wanted;

pub mod certificates;
pub mod plan;
pub mod status;

pub mod backend;
pub mod reconcile;

pub mod monitor;

pub mod contact;
pub mod kubernetes;
pub mod local;
pub mod reconfigure;

pub mod check;
pub mod permissions;

use std::path::Path;

/// The steps from one manifest to another, one per line. Errors have a line for each problem.
pub fn plan_between(from: Option<&Path>, to: &Path) -> Result<String, Vec<String>> {
    let mut to = read_manifest(to)?;
    to.tls.resume(None, &[]);
    let mut world = observed::Observed::default();
    let mut renewal: &[&str] = &[];
    if let Some(from) = from {
        let mut from = read_manifest(from)?;
        from.tls.resume(None, &[]);
        to.tls.stage = from.tls.stage;
        renewal = plan::renewal(&from.tls, &to.tls);
        plan::carry_out(&from, &wanted::desired::desired(&from), &mut world);
        for member in world.members.values_mut() {
            let [before, now] = [&from, &to].map(|it| it.role(member.role).tolerations());
            if wanted::cluster::tolerates_less(before, now) {
                member.template_hash = None;
            }
        }
    }
    let steps = plan::carry_out(&to, &wanted::desired::desired(&to), &mut world);
    let steps: Vec<String> = renewal
        .iter()
        .map(ToString::to_string)
        .chain(steps.iter().map(ToString::to_string))
        .collect();
    Ok(match steps.as_slice() {
        [] => "nothing to do\n".into(),
        steps => steps
            .iter()
            .enumerate()
            .map(|(at, step)| format!("{:>3}. {step}\n", at + 1))
            .collect(),
    })
}

fn read_manifest(file: &Path) -> Result<wanted::cluster::Cluster, Vec<String>> {
    let text = std::fs::read_to_string(file)
        .map_err(|error| vec![format!("{}: {error}", file.display())])?;
    let ensemble =
        wanted::validate::parse(&text).and_then(|ensemble| wanted::validate::validate(&ensemble));
    ensemble.map_err(|problems| {
        problems
            .iter()
            .map(|problem| format!("{}: {problem}", file.display()))
            .collect()
    })
}
