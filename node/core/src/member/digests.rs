//! Puts the tree's digest into some of a leader's proposals (docs/internals/protocol.md §2.13).
//!
//! A digest in each would double the hashing of every write. It covers the whole tree, so a later
//! one finds a difference just as well. The tree lags behind the proposals, so the leader first
//! collects them until it knows all that are in flight.
//!
//! ```text
//!   Resting ── enough writes or time ──► Collecting ── the tree has all earlier proposals: a digest ──► Resting
//! ```

use bytes::Bytes;

use crate::limits;
use crate::peer::effect::{self, Input, Provenance};
use crate::proto::txn::{Txn, TxnDigest, TxnEntry};
use crate::replica::Replica;
use crate::replica::tree::DIGEST_VERSION;
use crate::zxid::{Time, Zxid};

/// The state of one leader; see the module.
#[derive(Debug, Default)]
pub(super) struct Digests {
    /// The last proposal that is not among the `collected`.
    skipped: Zxid,
    collected: Vec<TxnEntry>,
    /// Their encoded size.
    bytes: usize,
    /// The rest ends with this zxid or at this time, whichever comes first.
    rests_until: (Zxid, Time),
}

impl Digests {
    /// Encodes the next proposal. Each one that changes the tree must come through here.
    pub(super) fn encode(&mut self, now: Time, replica: &Replica, entry: TxnEntry) -> Bytes {
        if entry.header.zxid < self.rests_until.0 && now < self.rests_until.1 {
            self.skipped = entry.header.zxid;
            return entry.encode();
        }
        self.collect(now, replica, entry)
    }

    #[cold]
    fn collect(&mut self, now: Time, replica: &Replica, mut entry: TxnEntry) -> Bytes {
        let (mut data, applied) = (entry.encode(), replica.last_zxid());
        let has_room = self.bytes <= limits::FORECAST_BYTES;
        self.bytes += data.len();
        if has_room && (applied < self.skipped || !takes_digest(&entry.txn)) {
            self.collected.push(entry);
            return data;
        }
        // A single large value is one checksum, and some ensembles get no other writes.
        if has_room && (data.len() <= limits::FORECAST_BYTES || !matches!(entry.txn, Txn::Multi(_)))
        {
            let in_flight = self.collected.iter().filter(|it| it.header.zxid > applied);
            let digest = replica.tree().digest_after(in_flight.chain([&entry]));
            entry.digest = digest.map(|tree| TxnDigest {
                version: DIGEST_VERSION,
                tree,
            });
            data = entry.encode();
        }
        self.rest(now, entry.header.zxid);
        data
    }

    /// The rest grows with the work that was done.
    fn rest(&mut self, now: Time, last: Zxid) {
        let count = self.collected.len() as u64 + 1;
        let zxid = Zxid(last.0.saturating_add_unsigned(count * REST_PROPOSALS));
        *self = Self {
            skipped: last,
            rests_until: (zxid, now.after(REST_MAX_MS.min(count * REST_MS))),
            ..Self::default()
        };
    }
}

/// What the work on the replica has found, for the peer. A tree that has seen no digest has nothing
/// to tell.
pub(super) fn findings(replica: &Replica) -> Option<Input> {
    let found = &replica.comparisons;
    let digests = || effect::Digests {
        has_mismatch: found.has_mismatch,
        noted: found.noted,
        provenance: Provenance {
            copied_to: found.loaded_at,
            agreed: found.agreed.iter().cloned().collect(),
        },
    };
    (found.has_mismatch.is_some() || found.noted.is_some()).then(|| Input::Digests(digests()))
}

/// Errors have no digest. Behind the end of a session, Apache's servers could take it for the list
/// of nodes.
fn takes_digest(txn: &Txn) -> bool {
    !matches!(txn, Txn::Error { .. } | Txn::CloseSession { .. })
}

/// The rest for each proposal that went into a digest, in proposals and in time.
const REST_PROPOSALS: u64 = 128;
const REST_MS: u64 = 1_000;

const REST_MAX_MS: u64 = 60_000;

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;
    use crate::replica::tree::TreeOptions;
    use crate::zxid::SessionId;

    /// The number of digests in 5,000 writes that come `gap_ms` apart, of which `in_flight` are not
    /// applied.
    fn digests(in_flight: usize, gap_ms: u64) -> usize {
        let (mut digests, mut replica) = (Digests::default(), Replica::new(TreeOptions::default()));
        let (mut waiting, mut count) = (VecDeque::new(), 0);
        for version in 1..=5_000 {
            let path = if version % 7 == 0 { "/" } else { "/zookeeper" }.into();
            let txn = Txn::SetData {
                path,
                data: None,
                version,
            };
            let entry = TxnEntry::new(SessionId(1), 1, Zxid(version.into()), 0, txn);
            waiting.push_back(digests.encode(Time(version as u64 * gap_ms), &replica, entry));
            if waiting.len() > in_flight {
                let entry = TxnEntry::decode(waiting.pop_front().unwrap()).unwrap();
                replica.apply(&entry.header, &entry.txn);
                if let Some(digest) = entry.digest {
                    assert_eq!(Some(digest.tree), replica.tree().digest());
                    count += 1;
                }
            }
        }
        count
    }

    #[test]
    fn rare_writes_all_get_a_digest_and_a_pipeline_that_never_drains_gets_some() {
        assert_eq!(digests(0, 1_000), 5_000);
        assert_eq!(digests(0, 0), 40);
        assert_eq!(digests(9, 0), 5);
    }
}
