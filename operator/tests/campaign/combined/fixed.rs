//! The runs that are the same with every seed, as [`Run::parse`] reads them.

use super::judge::Run;

pub fn all() -> Vec<Run> {
    [quick(), for_rules(), for_remedies()]
        .into_iter()
        .flatten()
        .collect()
}

/// The share of a quick run: advice that depends on more than the first error.
pub fn quick() -> Vec<Run> {
    [
        "held-claim replace rest larger RemoveFinalizer",
        "used-volume replace EmptyVolume",
        "one-voter fixed-class larger RevertSize",
        "one-voter other-user SetFsGroup",
        "pending-observer full-memory RaiseMemory",
        "at-site claim-quota other-class RaiseQuota",
    ]
    .map(Run::parse)
    .into()
}

/// Combinations that need a rule of their own in the planner.
fn for_rules() -> Vec<Run> {
    [
        "pod-quota add-observer full-memory RaiseMemory",
        "fixed-class full-disk ChangeClass",
        "local-class new-pool",
        "bad-image rest full-memory 2 RaiseMemory",
        "one-voter tiny-memory CorrectSpec",
        "one-voter suspend rest tiny-volumes Resume",
        "one-voter backup bucket-away rest smaller RepairBackup",
        "one-voter replace rest pending-observer MakeRoom",
        "one-voter unname-class",
        "used-volume add-voters rest ReplaceMember",
        "local-class observer pending-observer suspend new-pool",
    ]
    .map(Run::parse)
    .into()
}

/// A run for each of the other remedies, and for the other causes of some.
fn for_remedies() -> Vec<Run> {
    [
        "one-voter retain all-ids add-voters DeleteRetained",
        "damage Wait",
        "one-voter used-volume claim-quota new-pool 184 SkipCanary",
        "held-pod full-disk replace RemoveFinalizer",
        "backup bucket-away rest smaller AllowGap",
        "io-errors ReadLogs",
        "pause add-observer Unpause",
        "claim-quota add-observer RaiseQuota",
        "webhook-down add-observer AllowRequest",
        "taken-name ResolveConflict",
        "bad-image CorrectImage",
        "empty-image CorrectPod",
        "bad-config CorrectConfig",
        "bad-sidecar CorrectSidecar",
        "full-memory DeleteZnodes",
        "huge-cpu ChangePlacement",
        "lost-node RestoreNode",
        "lost-node DeleteNode",
        "lost-writes SaveLostWrites",
        "lost-node SetAfterNodeLost",
        "silence OpenNetwork",
        "absent-class CorrectStorage",
        "full-disk FreeSpace",
        "full-disk GrowVolumes",
        "huge-volumes LowerSize",
        "offline-class larger RestartMembers",
        "fixed-class larger ChangeClass",
        "fixed-class larger ReplaceMember",
        "full-disk ReplaceMember",
        "no-repair damage ReplaceMember",
        "local-class other-nodes ReplaceMember",
        "used-volume other-class ReplaceMember",
        "held-pod new-image RemoveFinalizer",
        "one-node MoveToOtherNode",
        "one-zone MoveToOtherZone",
        "one-voter deleted-claim AddVoters",
        "one-voter copy AdoptCopies",
        "two-lost Recover",
        "one-voter local-class backup node-gone GiveUpVolume",
        "one-voter local-class full-nodes suspend rest new-pool ChangePlacement",
        "backup bucket-away all-lost BringBackCopy",
        "all-lost Recreate",
        "backup all-lost made-anew RestoreBackup",
        "backup all-lost made-anew AbandonBackup",
        "issuer issuer-down add-observer RepairIssuer",
        "standby source-forgotten NameSource",
        "site by-hand new-ca CopySecret",
        "site by-hand new-key CopySecret",
        "site rest cut-site CheckLink",
    ]
    .map(Run::parse)
    .into()
}
