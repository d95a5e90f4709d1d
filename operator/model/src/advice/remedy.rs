//! The remedies and their words. Their names are part of the status, so they stay.

use serde::{Deserialize, Serialize};

use super::Advice;

/// Makes the enum, its list and its words of one table, so that the campaign can miss no remedy.
macro_rules! remedies {
    ($($name:ident: $words:literal,)*) => {
        /// Something that a user does to end a cause.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Remedy {
            $(#[doc = $words] $name,)*
            /// A remedy that only a later release knows.
            #[serde(other)]
            Unknown,
        }

        impl Remedy {
            /// All that this release offers.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            fn pattern(self) -> &'static str {
                match self {
                    $(Self::$name => $words,)*
                    Self::Unknown => "see the message",
                }
            }
        }
    };
}

remedies! {
    Wait: "no action is needed",
    ReadLogs: "see the logs of the members and of the operator",
    Unpause: "set spec.updatePolicy.pause to false",
    Resume: "set spec.suspended to false",
    CorrectSpec: "correct the manifest, or take the edit back",
    RaiseQuota: "raise the quota",
    AllowRequest: "check the operator's rights, the admission policies and the API server",
    ResolveConflict: "change or remove what is in the way",
    RemoveFinalizer: "let its tool finish, or remove the finalizer with kubectl edit {target}",
    CorrectImage: "correct spec.image or spec.imagePullSecrets",
    CorrectPod: "correct spec.pod, spec.image or what they refer to",
    CorrectConfig: "correct spec.config",
    CorrectSidecar: "see its log, and correct pod.overrides or the webhook that adds it",
    SkipCanary: "set spec.updatePolicy.minReadySeconds to 0",
    SetFsGroup: "set spec.pod.securityContext.fsGroup to a new group, so that the kubelet makes the files writable",
    RaiseMemory: "raise resources.limits.memory",
    DeleteZnodes: "delete znodes",
    MakeRoom: "free up resources on the nodes",
    ChangePlacement: "change resources, pod.affinity, pod.nodeSelector, pod.tolerations or storage",
    RestoreNode: "bring the node back",
    DeleteNode: "delete the Node once its machine is off",
    SetAfterNodeLost: "set spec.repair.afterNodeLost",
    OpenNetwork: "check the nodes, the network policies and TLS",
    CorrectStorage: "correct storageClass or size in the manifest",
    EmptyVolume: "empty the volume of {target}",
    FreeSpace: "free some space",
    GrowVolumes: "increase storage.size",
    ChangeClass: "name another storage.storageClass with the larger size",
    RevertSize: "set the size back",
    LowerSize: "see the claim's events, and set a size above {target} that the storage can give",
    RestartMembers: "change spec.restartedAt",
    ReplaceMember: "give the member a new volume with zke replace",
    MoveToOtherNode: "make room on another node, and move a voter there with kubectl zke replace",
    MoveToOtherZone: "replace member {member} by one in another zone: kubectl zke replace {target}",
    AddVoters: "raise spec.voters.replicas while it still serves",
    GiveUpVolume: "delete {target}, so that a recovery can begin",
    AdoptCopies: "set spec.repair.adoptClaimsOf to {target}",
    Recover: "run zke recover, or set spec.repair.recoverFrom: {target}",
    BringBackCopy: "bring a member or the bucket back, and run zke recover",
    SaveLostWrites: "export what you need from that folder with zke, and then delete it",
    Recreate: "delete the ensemble, create it again, and restore a backup",
    DeleteRetained: "delete the retained PVCs of former members",
    RepairBackup: "check the bucket, its keys, and the log of the pod that uses it",
    AllowGap: "give up that part of the history with spec.backup.allowGap: true",
    RestoreBackup: "set spec.restore: {}",
    AbandonBackup: "set spec.backup.abandonHistory: {target}",
    RepairIssuer: "check cert-manager and spec.tls.issuerRef",
    NameSource: "put spec.follow back",
    CopySecret: "copy the Secret {target} from home to the site",
    CheckLink: "check the site's members, home's address and the link in between",
}

impl Remedy {
    pub(super) fn words(self, advice: &Advice) -> String {
        self.pattern()
            .replace("{member}", &advice.member.unwrap_or_default().to_string())
            .replace("{target}", advice.target.as_deref().unwrap_or_default())
    }
}
