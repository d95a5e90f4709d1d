//! Keeps the members' Secret below the size that Kubernetes accepts.
//!
//! Each entry repeats its issuer's chain, because a server reads its key and chain from one file,
//! and a pod cannot join two entries into one. With a long chain, not all observers fit. A write
//! that is too large would fail for everybody, so the last observers are left out instead.

use std::collections::BTreeMap;

use super::Store;
use crate::membership::ServerId;
use crate::observed::certificates::{Holder, Source};

/// Takes the observers for which there is no room out of `orders`, and returns them. Only
/// cert-manager's certificates have chains; 200 of the operator's own take a third of the room.
pub(super) fn leave_out(
    store: &Store,
    orders: &mut BTreeMap<Holder, Source>,
    observes: impl Fn(ServerId) -> bool,
) -> Vec<ServerId> {
    let offered = orders.iter().filter(|(_, it)| **it == Source::CertManager);
    let mut offered = Vec::from_iter(offered.map(|(holder, _)| *holder));
    offered.retain(|it| *it != Holder::Client);
    if offered.is_empty() {
        return Vec::new();
    }
    // Those that run come before those that have yet to start.
    let observer = |holder: &Holder| holder.id().filter(|id| observes(*id));
    offered.sort_by_key(|it| (observer(it).is_some(), store.leaf(*it).is_none()));
    let mut size: usize = store.members.files().values().map(Vec::len).sum();
    let mut left_out = Vec::new();
    for holder in offered {
        let old = store.leaf(holder).map_or(0, |it| it.pem().len());
        let new = store
            .offers
            .get(&holder)
            .map_or(0, |it| it.leaf.pem().len());
        let fits = new <= old + RENEWAL_BYTES || size + new - old <= SECRET_BYTES - RESERVE_BYTES;
        match observer(&holder).filter(|_| !fits) {
            Some(id) => left_out.push(id),
            None => size = size + new - old,
        }
    }
    orders.retain(|holder, _| holder.id().is_none_or(|id| !left_out.contains(&id)));
    left_out.sort();
    left_out
}

const SECRET_BYTES: usize = 1 << 20;
/// For new voters, a second CA, and renewals.
const RESERVE_BYTES: usize = 96 << 10;
/// A renewal that grows no more than this, as by a few names, is never held back.
const RENEWAL_BYTES: usize = 320;
