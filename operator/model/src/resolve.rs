//! Turns what a backend has gathered into the planner's inputs. After this, only a forecast changes
//! them, and only in copies.

use std::collections::{BTreeMap, BTreeSet};

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::take_over::Progress;
use crate::membership::ServerId;
use crate::observed::backup::{Backup, Task};
use crate::observed::certificates::Certificates;
use crate::observed::recovery::{Disk, Recovery};
use crate::observed::{Answer, Observed};
use crate::plan::take_over::resolve::OldSet;
use crate::plan::{backup, canary, leader};
use crate::stage::TlsStage;
use crate::status::Now;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::working::Working;

/// Everything that one pass has gathered. A first [`resolve`] tells whom to ask for the fields from
/// `source` on.
#[derive(Debug, Default)]
pub struct Facts {
    /// The time of the pass.
    pub now: Now,
    /// The ensemble as its volumes and members tell it, whatever its mode.
    pub found: Observed,
    /// The members' `zoo.cfg` files.
    pub files: BTreeMap<ServerId, String>,
    /// The members whose file names a Secret that is gone.
    pub lack_secret: BTreeSet<ServerId>,
    /// The marks that a standby has left on the volumes.
    pub marks: Vec<String>,
    /// The StatefulSet of a take-over.
    pub old_set: OldSet,
    /// The answers of a standby's source, if it was asked.
    pub source: Option<Vec<Answer>>,
    /// The data of members that do not serve.
    pub disks: BTreeMap<ServerId, Disk>,
    /// The seed of a recovery.
    pub seed: Task,
    /// The shipper.
    pub backup: Backup,
    /// The state of the certificates.
    pub certificates: Certificates,
}

/// Continues a manifest where its ensemble is. `running` has the stages of the members, in case the
/// status is lost.
pub fn resume(
    mut spec: ValidSpec,
    status: Option<&ZooKeeperEnsembleStatus>,
    running: &[TlsStage],
    progress: Progress,
) -> ValidSpec {
    spec.place_sites(status);
    spec.join_home(status);
    spec.fit_tls_to_source(status);
    spec.tls.resume(status, running);
    spec.resume_take_over(progress);
    spec
}

/// Lets each mode correct what was found. `status` is the last one that was written.
pub fn resolve(spec: &ValidSpec, status: &ZooKeeperEnsembleStatus, facts: &Facts) -> Observed {
    let mut observed = facts.found.clone();
    observed.set_old_servers(spec, &facts.old_set, &facts.files);
    observed.set_recovery(Recovery::recorded(status, facts.now));
    // A standby's first membership is empty, too, once it is scaled to 0.
    if status.follow.is_none() {
        observed.forget_unfinished_restore();
    }
    observed.recovery.seed = facts.seed.clone();
    let marks = Vec::from_iter(facts.marks.iter().map(String::as_str));
    observed.set_follow(spec.follow.as_ref(), status.follow.as_ref(), &marks);
    observed.set_home(spec);
    if status.follow.as_ref().is_some_and(|it| !it.is_standby()) {
        observed.forget_former_home();
    }
    observed.sites.records.clone_from(&status.sites);
    for (id, file) in &facts.files {
        observed.note_standby_file(*id, file);
    }
    if let Some(answers) = observed.answers_of_home().or_else(|| facts.source.clone()) {
        observed.set_source(&answers);
    }
    for (id, member) in &mut observed.members {
        member.disk = facts.disks.get(id).copied();
        member.stale_file |= facts.lack_secret.contains(id);
    }
    observed.outdate_stale_standbys();
    observed.set_address_roles(status.server_ids.as_ref());
    observed.set_excused(status.observers_before_update.map(|it| it as usize));
    observed.is_calm = leader::is_calm(&observed, status, facts.now);
    observed.untried_roles = canary::untried_roles(spec, status, &observed);
    observed.edited_fields = Working::edited_fields(status, spec);
    observed.backup = facts.backup.clone();
    observed.backup_sources = backup::sources(spec, status, &observed);
    observed.certificates = facts.certificates.clone();
    observed
}
