//! Tells a lost quorum from an outage, and lists the copies of the data. A member that cannot be
//! asked may still have its data.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::crd::recovery::{CopyStatus, INTACT};
use crate::membership::{Role, ServerId};
use crate::observed::backup::Bucket;
use crate::observed::recovery::{Disk, Shortfall};
use crate::observed::{Instance, Member, Observed, Unrecoverable, epoch};
use crate::wanted::valid_spec::ValidSpec;

/// True if the voters' data can never elect a leader: too few have any, or none has enough. Voters
/// without volumes have no way back, and may begin again by themselves.
pub(crate) fn is_quorum_lost(spec: &ValidSpec, observed: &Observed) -> bool {
    if !observed.was_led()
        || observed.members.values().any(Member::serves)
        || observed.recovery.under_way().is_some()
        || spec.voters.storage.ephemeral
    {
        return false;
    }
    let states = Vec::from_iter(
        voters(observed)
            .iter()
            .map(|id| data(observed.members.get(id))),
    );
    // Copies vote once they have heard every voter.
    let all_can_answer = !states
        .iter()
        .any(|it| matches!(it, Data::Gone | Data::Damaged));
    let may_vote = |state: &&Data| match state {
        Data::Intact | Data::Unknown => true,
        Data::Copied => all_can_answer,
        Data::Incomplete | Data::Empty | Data::Damaged | Data::Gone => false,
    };
    let are_all_known = !states.iter().any(|it| matches!(it, Data::Unknown));
    states.iter().filter(may_vote).count() <= voter_count(observed) / 2
        || are_all_known && shortfall(observed).is_some()
}

/// What the voters that answer lack, if none of them has all that was committed.
pub(crate) fn shortfall(observed: &Observed) -> Option<Shortfall> {
    let members = voters(observed)
        .into_iter()
        .filter_map(|id| observed.members.get(&id));
    let disks = Vec::from_iter(members.filter_map(|it| it.disk));
    let usable = disks.iter().filter(|it| it.can_vote || it.is_copy);
    let longest = usable.map(|it| it.position()).max()?;
    let needed = disks.iter().filter_map(|it| it.short_of).max()?;
    (longest < needed).then_some(Shortfall { longest, needed })
}

/// True for an observer that keeps emptied voters from beginning again, in an ensemble that has
/// given up all volumes. Its data goes with its pod, too.
pub(crate) fn holds_up_new_history(spec: &ValidSpec, observed: &Observed, member: &Member) -> bool {
    let is_empty = |id| matches!(data(observed.members.get(&id)), Data::Empty);
    spec.voters.storage.ephemeral
        && spec.observers.storage.ephemeral
        && member.pod.name.is_some()
        && member.disk.is_some_and(|it| it.position() > 0)
        && observed.with_role(Role::Voter).all(is_empty)
}

/// The copies to choose from, the best one first. Empty if there is nothing to recover from.
pub(crate) fn copies(spec: &ValidSpec, observed: &Observed) -> Vec<CopyStatus> {
    if observed.recovery.under_way().is_some() {
        return observed.recovery.copies.clone();
    }
    if !is_quorum_lost(spec, observed) {
        return Vec::new();
    }
    let mut ids = voters(observed);
    ids.extend(observed.with_role(Role::Voter));
    ids.extend(
        observed
            .with_role(Role::Observer)
            .filter(|_| !spec.observers.storage.ephemeral),
    );
    let mut all: Vec<_> = ids.into_iter().map(|id| of_member(observed, id)).collect();
    all.extend(spec.backup.as_ref().map(|_| of_backup(observed)));
    all.sort_by_key(|(zxid, copy)| {
        (
            Reverse(*zxid),
            copy.state != Data::Intact.word(),
            copy.role != "voter",
        )
    });
    all.into_iter().map(|(_, copy)| copy).collect()
}

/// The number of voters. If the status was lost together with their claims, only the survivors know
/// it.
pub(super) fn voter_count(observed: &Observed) -> usize {
    let reported = observed.members.values().filter_map(|it| it.disk);
    let reported = reported.filter(|it| it.can_vote && observed.recovery.voters.is_empty());
    reported.fold(voters(observed).len(), |most, it| {
        most.max(it.voters as usize)
    })
}

/// The voters of the last membership.
pub(super) fn voters(observed: &Observed) -> BTreeSet<ServerId> {
    let known = observed.known().into_iter().flat_map(|it| it.voters());
    known
        .chain(observed.recovery.voters.iter().copied())
        .collect()
}

/// The state of a copy.
#[derive(Clone, Copy)]
enum Data {
    Intact,
    /// Intact, but a copy of the files.
    Copied,
    Incomplete,
    Unknown,
    Empty,
    Damaged,
    Gone,
}

impl Data {
    fn word(self) -> &'static str {
        match self {
            Self::Intact | Self::Copied => INTACT,
            Self::Incomplete => "incomplete",
            Self::Unknown => "unknown",
            Self::Empty => "empty",
            Self::Damaged => "damaged",
            Self::Gone => "gone",
        }
    }
}

fn data(member: Option<&Member>) -> Data {
    let Some(member) = member.filter(|it| !it.retired) else {
        return Data::Gone;
    };
    // A claim that is being deleted lasts as long as its pod.
    let holds_on = matches!(member.instance, Instance::Running | Instance::Failed)
        && member.pod.node.is_some()
        && !member.is_cut_off();
    match member.disk {
        _ if member.lost_its_volume() && !holds_on => Data::Gone,
        _ if member.unrecoverable == Some(Unrecoverable::StorageDamaged) => Data::Damaged,
        None => Data::Unknown,
        Some(disk) if disk.can_vote && disk.epoch > 0 => Data::Intact,
        Some(disk) if disk.can_vote => Data::Unknown,
        Some(disk) if disk.is_copy => Data::Copied,
        Some(disk) if disk.zxid > 0 => Data::Incomplete,
        Some(_) => Data::Empty,
    }
}

fn of_member(observed: &Observed, id: ServerId) -> (Option<u64>, CopyStatus) {
    let member = observed.members.get(&id);
    // A recovery stops every pod.
    let data = data(member.filter(|it| !it.lost_its_volume()));
    let disk = member
        .and_then(|it| it.disk)
        .filter(|_| matches!(data, Data::Intact | Data::Copied | Data::Incomplete));
    let copy = CopyStatus {
        member: Some(id.0),
        role: member.map_or(Role::Voter, |it| it.role).to_string(),
        epoch: disk.map(|it| it.epoch as i64),
        zxid: disk.map(|it| format!("{:#x}", it.zxid)),
        state: data.word().into(),
        until: None,
    };
    (disk.map(Disk::position), copy)
}

fn of_backup(observed: &Observed) -> (Option<u64>, CopyStatus) {
    let shipper = observed.backup.shipper.clone().unwrap_or_default();
    let zxid = shipper.last_zxid;
    let data = match (zxid, shipper.bucket) {
        (Some(_), _) => Data::Intact,
        (None, Bucket::Empty) => Data::Empty,
        (None, Bucket::HasBackup | Bucket::Unknown) => Data::Unknown,
    };
    let copy = CopyStatus {
        member: None,
        role: "backup".into(),
        epoch: zxid.map(|it| epoch(it) as i64),
        zxid: zxid.map(|it| format!("{it:#x}")),
        state: data.word().into(),
        until: shipper.end().map(Time),
    };
    (zxid, copy)
}
