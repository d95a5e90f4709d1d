//! The operator: keeps ZooKeeper ensembles as their manifests describe them.
//!
//! This crate runs members as pods, and [`local`] as processes. Both are backends of the same
//! [`reconcile`].

pub use operator_local as local;
pub use operator_model::{
    advice, certificates, crd, membership, plan, resolve, stage, status, tenant, wanted,
};
pub use operator_reconcile::{
    backend, contact, monitor, move_leader, observed, reconcile, reconfigure,
};

pub mod kubernetes;

pub mod check;
pub mod permissions;

use std::path::Path;

use wanted::valid_spec::ValidSpec;

/// The steps from one manifest to another, one per line. Errors have a line for each problem.
///
/// If a file has several ensembles, they are paired by namespace and name. The file `-` is the
/// standard input.
pub fn plan_between(from: Option<&Path>, to: &Path) -> Result<String, Vec<String>> {
    let to = read_manifests(to)?;
    let mut restores = to.iter().flat_map(|it| &it.restore);
    if let Some(problem) = restores.find_map(|it| it.refuse_future(status::Now::now())) {
        return Err(vec![problem]);
    }
    let from = from.map(read_manifests).transpose()?.unwrap_or_default();
    if let ([only], [] | [_]) = (to.as_slice(), from.as_slice()) {
        return Ok(steps_between(from.first().cloned(), only.clone()));
    }
    let name = |it: &ValidSpec| format!("{}/{}", it.namespace, it.name);
    let plan = |to: ValidSpec| {
        let from = from.iter().find(|it| name(it) == name(&to)).cloned();
        format!("{}:\n{}", name(&to), steps_between(from, to))
    };
    Ok(to.into_iter().map(plan).collect())
}

fn steps_between(from: Option<ValidSpec>, mut to: ValidSpec) -> String {
    let resume = |mut it: ValidSpec| {
        // The steps of a site are the same for any Secret with enough ids, but for their numbers.
        if it.site_secret(None).is_some() {
            it.set_home(Ok(crd::sites::Home {
                ids: "1-254".into(),
                ..Default::default()
            }));
        }
        resolve::resume(it, None, &[], Default::default())
    };
    // Only a new ensemble becomes a standby.
    to.follow
        .take_if(|_| from.iter().any(|it| it.follow.is_none()));
    let mut to = resume(to);
    let mut world = observed::Observed::default();
    world.recovery.now = status::Now::now();
    let mut renewal: &[&str] = &[];
    if let Some(from) = from.map(resume) {
        to.tls.stage = from.tls.stage;
        renewal = plan::renewal(&from.tls, &to.tls);
        plan::carry_out(&from, &wanted::desired::desired(&from), &mut world);
        for member in world.members.values_mut() {
            let [before, now] = [&from, &to].map(|it| it.role(member.role).tolerations());
            if wanted::valid_spec::tolerates_less(before, now) {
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
    let text: String = match steps.as_slice() {
        [] if to.take_over.is_some() => {
            "the steps of spec.takeOver depend on the StatefulSet; kubectl zke why lists them\n"
                .into()
        }
        [] => "nothing to do\n".into(),
        steps => steps
            .iter()
            .enumerate()
            .map(|(at, step)| format!("{:>3}. {step}\n", at + 1))
            .collect(),
    };
    match to.voters.storage.ephemeral {
        true => format!("{text}warning: {}\n", status::EPHEMERAL_RISK),
        false => text,
    }
}

fn read_manifests(file: &Path) -> Result<Vec<ValidSpec>, Vec<String>> {
    let text = match file == Path::new("-") {
        true => wanted::validate::read_manifest(std::io::stdin()),
        false => std::fs::File::open(file).and_then(wanted::validate::read_manifest),
    };
    let text = text.map_err(|error| vec![format!("{}: {error}", file.display())])?;
    wanted::validate::validate_all(&text).map_err(|problems| {
        problems
            .iter()
            .map(|problem| format!("{}: {problem}", file.display()))
            .collect()
    })
}
