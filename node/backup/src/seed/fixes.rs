//! The changes that make a tree safe as the start of a new history. No I/O.

use std::collections::BTreeSet;

use jiff::Timestamp;
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::replica::tree::{DataTree, Floors};
use node_core::replica::{Replica, path};
use node_core::zxid::{Epoch, SessionId, Zxid};

use crate::archive::nodes;
use crate::error::{Error, Result};

/// A new history begins this many epochs above the highest known one. The old one may have had
/// elections that nobody knows of.
const EPOCH_LEAP: i64 = 1000;

/// The zxid with which the new history begins.
pub(super) fn start_above(highest: Epoch) -> Result<Zxid> {
    match highest.0.saturating_add(EPOCH_LEAP) {
        epoch if epoch < i32::MAX.into() => Ok(Epoch(epoch).start()),
        _ => Err(Error::invalid(
            highest,
            "no zxid has room above this epoch. Check the given epoch, and the files acceptedEpoch and currentEpoch",
        )),
    }
}

/// The old ensemble may have had elections since, which make a seed's leap look smaller.
pub(crate) fn has_seed_between(earlier: Zxid, later: Zxid) -> bool {
    later.epoch().0 >= earlier.epoch().0 + EPOCH_LEAP / 2
}

/// Ends all sessions, also those of which only ephemeral nodes are left, and moves the replica to
/// `start`.
pub(super) fn end_sessions(now: Timestamp, replica: &mut Replica, start: Zxid) {
    let mut sessions: BTreeSet<SessionId> = replica.sessions().keys().copied().collect();
    sessions.extend(replica.tree().ephemeral_owners());
    // The server's own session owns nothing. It moves the zxid if there is no other.
    for session in sessions.into_iter().chain([SessionId(0)]) {
        let close = TxnEntry::new(
            session,
            0,
            start,
            now.as_millisecond(),
            Txn::CloseSession { paths: None },
        );
        replica.apply(&close.header, &close.txn);
    }
}

/// Raises versions above those of the abandoned writes, so that a write with any of them fails.
/// Sequence numbers go on behind theirs.
pub(super) fn raise(replica: &mut Replica, floors: &Floors) {
    for (path, floor) in floors.iter() {
        let Some(node) = replica.tree().get(path) else {
            continue;
        };
        let (stat, mut txns) = (node.persisted(), Vec::new());
        let above = |seen: Option<i32>, own| seen.map(|seen| seen.max(own).wrapping_add(1));
        if let Some(version) = above(floor.version, stat.version) {
            txns.push(Txn::SetData {
                path: path.into(),
                data: node.data_bytes(),
                version,
            });
        }
        if let Some(version) = above(floor.aversion, stat.aversion) {
            txns.push(Txn::SetAcl {
                path: path.into(),
                acl: node.acl().clone(),
                version,
            });
        }
        if let Some(parent_cversion) = floor.sequence.filter(|seen| *seen > stat.cversion) {
            // Only a creation moves that number. No client can use this name.
            let path = path::join(path, ".");
            txns.push(Txn::Create(CreateTxn {
                op: CreateOp::Create,
                path: path.clone(),
                data: None,
                acl: node.acl().clone(),
                ephemeral: false,
                parent_cversion,
            }));
            txns.push(Txn::Delete { path });
        }
        let all = TxnEntry::new(
            SessionId(0),
            0,
            replica.last_zxid(),
            stat.mtime,
            Txn::Multi(txns),
        );
        replica.apply(&all.header, &all.txn);
    }
}

/// A warning if ACLs name certificates, because a clone's clients have other names.
pub(super) fn certificate_warning(tree: &DataTree) -> Option<String> {
    let mut named = nodes(tree).filter_map(|(path, node)| {
        Some((path, node.acl().iter().find(|acl| acl.id.scheme == "x509")?))
    });
    let (path, acl) = named.next()?;
    Some(format!(
        "the ACL of {path:?} names the certificate {:?}, and {} more nodes have such ACLs. If the new ensemble's clients have other names, the superuser must change them",
        acl.id.id,
        named.count()
    ))
}
