//! The causes of verdicts. Their names are part of the status, so they stay.

use serde::{Deserialize, Serialize};

/// Why an ensemble is not `Healthy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cause {
    /// The operator is at work.
    InProgress,
    /// The plan is stuck, and nothing shows why.
    NoProgress,
    /// The manifest asks for a pause.
    Paused,
    /// The manifest asks to stop all members.
    Suspended,
    /// The manifest is not accepted.
    InvalidSpec,
    /// A ResourceQuota has no room for an object or an edit.
    QuotaExceeded,
    /// The API server or a member refuses a request of the operator, or does not answer.
    RequestFails,
    /// An object that the operator must not change is in the way.
    Conflict,
    /// Another tool's finalizer keeps a deleted pod or PVC.
    ObjectHeld,
    /// The kubelet cannot pull the image.
    ImageNotPulled,
    /// The kubelet cannot create the server's container.
    ContainerNotCreated,
    /// The server rejects its configuration.
    ConfigRejected,
    /// A sidecar or an init container fails.
    SidecarFails,
    /// A container has restarted since its pod got a new template.
    CanaryFailed,
    /// The server was killed at its memory limit.
    OutOfMemory,
    /// The server keeps ending for another reason.
    Crashing,
    /// No node accepts the pod.
    Unschedulable,
    /// The same, and the pod's volume rules out some nodes.
    VolumeOnOtherNode,
    /// The member's node is not ready.
    NodeNotReady,
    /// Servers do not answer the operator, or a standby.
    Unreachable,
    /// A PVC waits for its volume.
    VolumePending,
    /// The volume has the files of another server.
    ForeignData,
    /// The server's user may not write to its files.
    VolumeNotWritable,
    /// The disk is full or hangs.
    DiskFull,
    /// The storage class cannot expand volumes.
    ExpansionRefused,
    /// An expansion was accepted, but has not succeeded.
    ExpansionPending,
    /// A member's data is damaged or gone.
    DataLost,
    /// A member's PVC is a copy from a backup.
    RestoredCopy,
    /// Too few voters have data.
    QuorumLost,
    /// A member keeps acknowledged writes that the voters have lost.
    WritesLost,
    /// Retained data holds every server id.
    NoFreeId,
    /// The data takes over 80 % of its share of the memory.
    MemoryFillingUp,
    /// The data takes all of that share.
    MemoryFull,
    /// The backup cannot be written or read.
    BackupFails,
    /// The backup has a gap, or fails its verification.
    BackupIncomplete,
    /// A member cannot go, because only its log may have what the backup lacks.
    BackupNeedsLog,
    /// A new ensemble already has a backup.
    BackupFound,
    /// cert-manager has not issued a certificate.
    CertificatesPending,
    /// Nothing names the source of a standby.
    SourceUnknown,
    /// A site lacks its current Secret.
    SiteNeedsSecret,
    /// A site is cut off from its home, or does not keep up.
    SiteBehind,
    /// The StatefulSet of a take-over needs attention.
    OldServers,
    /// The loss of one node would cost the quorum.
    VotersShareNode,
    /// The loss of one zone would cost the quorum.
    VotersShareZone,
    /// A cause that only a later release knows.
    #[serde(other)]
    Unknown,
}
