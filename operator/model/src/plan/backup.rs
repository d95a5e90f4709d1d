//! Keeps the last voter whose log has what the backup lacks.
//!
//! A new member begins with a snapshot, so its log starts where it has joined. The shipper reads
//! only from running voters, so it would not be enough to keep the old volume.

use super::Reason;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::standby::zxid_in;
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::observed::backup::Bucket;
use crate::wanted::valid_spec::ValidSpec;

/// The value of [`Observed::backup_sources`].
pub(crate) fn sources(
    spec: &ValidSpec,
    status: &ZooKeeperEnsembleStatus,
    observed: &Observed,
) -> Option<Vec<ServerId>> {
    let url = spec.backup.as_ref()?.url();
    let is_empty = observed.backup.bucket() == Bucket::Empty;
    let recorded = status
        .backup
        .as_ref()
        .filter(|it| it.url == url && !is_empty);
    let reported = observed.backup.shipper.as_ref().and_then(|it| it.last_zxid);
    let end = reported.or_else(|| zxid_in(&recorded?.zxid))?;
    // A membership's version is the zxid of its reconfig, before which all its voters had joined.
    let has_all = observed
        .committed
        .as_ref()
        .is_some_and(|it| it.version <= end);
    let continues = |id: &ServerId| {
        has_all
            || recorded.is_some_and(|it| it.continued_by.contains(&id.0))
            || observed.members.get(id).is_some_and(|it| it.founder)
    };
    Some(observed.known()?.voters().filter(continues).collect())
}

/// The wait, if no voter is known to continue the backup without these.
pub(super) fn needs(spec: &ValidSpec, observed: &Observed, leaving: &[ServerId]) -> Option<Reason> {
    spec.backup.as_ref().filter(|it| !it.spec.allow_gap)?;
    let sources = observed.backup_sources.as_ref()?;
    let stays = |id: &ServerId| !leaving.contains(id) && observed.keeps_data(*id);
    (!sources.iter().any(stays)).then(|| Reason::Backup(leaving.to_vec()))
}
