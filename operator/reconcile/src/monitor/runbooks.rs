//! The runbooks that the page links to. They are built in, because the page loads nothing from
//! elsewhere, and must help in any cluster.

use axum::extract::Path;
use axum::http::StatusCode;

macro_rules! runbook {
    ($alert:literal) => {
        include_str!(concat!(
            "../../../../docs/runbooks/ZooKeeper",
            $alert,
            ".md"
        ))
    };
}

/// The runbook for a condition and its reason, as plain text.
pub(super) async fn runbook(
    Path((condition, reason)): Path<(String, String)>,
) -> Result<&'static str, StatusCode> {
    text_of(&condition, &reason).ok_or(StatusCode::NOT_FOUND)
}

/// `None` for a condition that says the cure itself.
pub(super) fn text_of(condition: &str, reason: &str) -> Option<&'static str> {
    Some(match (condition, reason) {
        (_, "QuorumLost" | "AllDataLost") => runbook!("QuorumLost"),
        (_, "InvalidSpec" | "BadTemplate") => runbook!("EnsembleInvalidSpec"),
        (_, "NoLeader" | "NoQuorum") => runbook!("EnsembleWithoutLeader"),
        (_, "MemoryFull") => runbook!("MemoryFull"),
        (_, "Gap") => runbook!("BackupGap"),
        (_, "NoReadyPod" | "AddressMissing") => runbook!("ClientsLockedOut"),
        (_, "ProofFailed") => runbook!("BackupNotProved"),
        (_, reason) if reason.starts_with("Site") => runbook!("SiteBehind"),
        ("WritesLost" | "HistoryShort", _) => runbook!("WritesLost"),
        ("MemoryPressure", _) => runbook!("MemoryFillingUp"),
        ("BackedUp", _) => runbook!("BackupBehind"),
        ("Degraded", _) => runbook!("MemberDown"),
        ("QuorumInOneZone", _) => runbook!("QuorumInOneZone"),
        ("Stalled" | "Available", _) => runbook!("EnsembleStalled"),
        _ => return None,
    })
}
