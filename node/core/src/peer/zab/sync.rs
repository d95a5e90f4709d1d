//! Brings a learner up to date (docs/internals/protocol.md §4.5). The decision is one pure
//! function, [`plan_sync`].

use super::history::History;
use super::learner_link::{LearnerLink, LearnerState};
use crate::peer::core::history_state::NO_HISTORY;
use crate::peer::core::identity::record;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, LinkId};
use crate::peer::logged_diff::LoggedDiff;
use crate::proto::quorum::Packet;
use crate::proto::txn::TxnHeader;
use crate::quorum::config::QuorumConfig;
use crate::zxid::{Epoch, Time, Zxid};

/// How a leader brings a learner up to date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncPlan {
    /// The learner's history is a prefix of ours: send everything after this zxid.
    Diff { after: Zxid },
    /// The learner has transactions that we lack: it must truncate its history to this zxid, then
    /// gets everything after it.
    Truncate { to: Zxid },
    /// Send a snapshot of the tree.
    Snapshot,
}

/// The end of a learner's history, or `NO_HISTORY` if that is another history than ours. Then the
/// learner gets a snapshot, although we know its last zxid. There are two signs of another history:
///
/// - The learner has never been part of an epoch. It ran standalone, and every standalone server
///   uses the same zxids for its own transactions.
/// - Its last transaction is not the one that we have with that zxid. Suppose servers 1 and 2 were
///   emptied on purpose while server 3 was down. They have begun again with epoch 1, and server 3
///   still has the old epoch 1.
///
/// Two servers with the same last transaction have the same history up to there. Only headers are
/// compared: Apache's servers re-encode a transaction before they log it, and may write its body
/// differently. Two transactions with the same header would need the same session, request and
/// millisecond.
///
/// The zxid alone decides if the learner does not send its last transaction (it is one of Apache's,
/// or has only a snapshot that ends there), or if ours is no longer in memory. If we never had that
/// transaction, the learner may have to truncate its history to an earlier one. We do not know what
/// it has there, so it compares itself: see [`Packet::Trunc`].
///
/// The result is also `NO_HISTORY` if only the name of the end differs. Before its first write, a
/// leader of Apache's names its snapshots after the start of its epoch. If that is all we have, no
/// log leads there from the learner's last transaction. But a learner of that epoch lacks nothing,
/// so a snapshot leaves no hole in its log.
pub(crate) fn shared_end(
    last_zxid: Zxid,
    current_epoch: Option<Epoch>,
    last_txn: Option<TxnHeader>,
    history: &History,
) -> Zxid {
    let was_alone = last_zxid.epoch() == Epoch(0) && current_epoch.is_none_or(|e| e == Epoch(0));
    let differs = ends_differently(last_zxid, last_txn, history);
    let end = history.last();
    let has_other_name = end.counter() == 0
        && (Zxid(1)..history.base()).contains(&last_zxid)
        && current_epoch.is_some_and(|it| it >= end.epoch());
    match was_alone && last_zxid != Zxid::ZERO || differs || has_other_name {
        true => NO_HISTORY,
        false => last_zxid,
    }
}

/// True if we have another transaction where a learner's history ends.
pub(crate) fn ends_differently(last: Zxid, last_txn: Option<TxnHeader>, history: &History) -> bool {
    let both = last_txn.zip(history.txn_at(last));
    both.is_some_and(|(theirs, ours)| theirs != ours)
}

/// Decides how to bring a learner up to date whose history ends at `peer_last`. `committed` is the
/// end of our committed history; `start` is the zxid at which our epoch started.
///
/// A zxid with counter 0 names no transaction, but the state at the start of its epoch. It is never
/// truncated.
pub(crate) fn plan_sync(
    peer_last: Zxid,
    history: &History,
    committed: Zxid,
    start: Zxid,
) -> SyncPlan {
    let max = history.last_up_to(committed);
    let at_epoch_start = peer_last.counter() == 0;
    if peer_last == max || (at_epoch_start && peer_last == start && peer_last > max) {
        return SyncPlan::Diff { after: peer_last };
    }
    if peer_last > max {
        // The learner is certain to have the transaction at `max` only if both are of the same
        // epoch.
        let shared = peer_last.epoch() == max.epoch() && max.counter() != 0;
        if mutant!(NoTruncation) {
            return SyncPlan::Diff { after: peer_last };
        }
        return if shared && !at_epoch_start {
            SyncPlan::Truncate { to: max }
        } else {
            SyncPlan::Snapshot
        };
    }
    if peer_last < history.base() {
        return SyncPlan::Snapshot;
    }
    let before = history.last_up_to(peer_last);
    if before == peer_last {
        return SyncPlan::Diff { after: peer_last };
    }
    let Some(next) = history.after(peer_last).next() else {
        return SyncPlan::Snapshot;
    };
    if at_epoch_start && next.zxid.epoch() == peer_last.epoch() {
        return SyncPlan::Diff { after: peer_last };
    }
    // We do not know the learner's last transaction.
    if next.zxid.epoch() == peer_last.epoch() && before.counter() != 0 {
        return SyncPlan::Truncate { to: before };
    }
    SyncPlan::Snapshot
}

/// True if the transactions in memory do not bring a learner up to date.
pub(crate) fn needs_snapshot(core: &PeerCore, last_zxid: Zxid, committed: Zxid) -> bool {
    let start = core.epochs.current.start();
    core.options.forces_snapshots
        || plan_sync(last_zxid, &core.history, committed, start) == SyncPlan::Snapshot
}

/// Sends a learner what its history lacks. Committed transactions go with their commits;
/// uncommitted ones go only to followers.
pub(crate) fn send_history(
    cx: &mut Context<'_>,
    link: LinkId,
    learner: &mut LearnerLink,
    last_zxid: Zxid,
    committed: Zxid,
    give_up_at: Time,
) {
    let history = &cx.core.history;
    let mut send = |packet| cx.effects.send(link, packet);
    if learner.feature_level.has_identities() {
        send(record(cx.core.offered_identity()));
    }
    let start = cx.core.epochs.current.start();
    let plan = plan_sync(last_zxid, history, committed, start);
    let would_skip = learner.keeps_log && (Zxid(1)..committed).contains(&last_zxid);
    let after = match plan {
        _ if cx.core.options.forces_snapshots => {
            send_snapshot(cx, link, learner, last_zxid, committed)
        }
        SyncPlan::Diff { after } => {
            send(Packet::Diff(history.last_up_to(committed).max(after)));
            after
        }
        SyncPlan::Truncate { .. } | SyncPlan::Snapshot if would_skip => {
            let (learner, backlog) = (learner.id, Box::new(history.backlog(last_zxid, committed)));
            cx.effects.push(Effect::SendBacklog {
                link,
                learner,
                backlog,
            });
            committed
        }
        SyncPlan::Truncate { to } if let Some(txn) = history.txn_at(to) => {
            let txn = learner.feature_level.is_extended().then_some(txn);
            send(Packet::Trunc { to, txn });
            to
        }
        // Without that transaction, the learner could not tell if it has the same history up to
        // there.
        SyncPlan::Truncate { .. } | SyncPlan::Snapshot => {
            send_snapshot(cx, link, learner, last_zxid, committed)
        }
    };
    for proposal in cx.core.history.after(after) {
        let is_committed = proposal.zxid <= committed;
        if is_committed || !learner.observer {
            cx.effects.send(link, Packet::Proposal(proposal.clone()));
        }
        if is_committed {
            cx.effects.send(link, Packet::Commit(proposal.zxid));
        } else if !learner.observer {
            learner.sent(proposal.zxid, give_up_at);
        }
    }
}

/// Ends the history with NEWLEADER. From then on, the learner gets every new transaction.
pub(crate) fn send_new_leader(
    cx: &mut Context<'_>,
    link: LinkId,
    learner: &mut LearnerLink,
    config: &QuorumConfig,
) {
    let kept = cx.core.later_list_of(learner.id);
    let packet = Packet::NewLeader {
        epoch: cx.core.epochs.current,
        config: Some(kept.as_ref().unwrap_or(config).to_string().into()),
    };
    cx.effects.send(link, packet);
    learner.state = LearnerState::AwaitingNewLeaderAck;
}

/// Sends the tree, and returns the zxid of its last transaction.
fn send_snapshot(
    cx: &mut Context<'_>,
    link: LinkId,
    learner: &mut LearnerLink,
    last_zxid: Zxid,
    committed: Zxid,
) -> Zxid {
    let (history, start) = (&cx.core.history, cx.core.epochs.current.start());
    learner.snapshot_since = Some(cx.now);
    let applied = history.applied();
    // Apache's learners keep their log, and their next start replays whatever follows the
    // snapshot's zxid. The start of our epoch names the same tree, and comes after all that they
    // have from earlier leaders.
    let keeps_more = learner.keeps_log && last_zxid > committed;
    let zxid = match keeps_more && applied == committed {
        true => applied.max(start),
        false => applied,
    };
    cx.effects.push(Effect::SendSnapshot {
        link,
        zxid,
        or_diff: logged_diff(cx.core, learner, last_zxid),
    });
    applied
}

/// The DIFF that could stand in for a learner's snapshot, if the log has it.
pub(crate) fn logged_diff(
    core: &PeerCore,
    learner: &LearnerLink,
    last_zxid: Zxid,
) -> Option<Box<LoggedDiff>> {
    // Without the learner's last transaction, nothing would show that it has another history.
    let last_txn = learner
        .last_txn
        .filter(|txn| txn.zxid == last_zxid && !core.options.forces_snapshots)?;
    let has_writes = core.history.applied() > core.epochs.current.start();
    let mut diff = core.history.logged_diff(last_txn)?;
    diff.is_streamed = learner.feature_level.is_extended() && has_writes;
    let lineage = core.identities.own.lineage.iter();
    diff.origins.extend(lineage.map(|it| (it.epoch, it.from)));
    Some(Box::new(diff))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::proto::quorum::Proposal;
    use crate::proto::txn::{Txn, TxnEntry};
    use crate::zxid::SessionId;

    #[test]
    fn every_case_of_the_table() {
        let z = |epoch: i64, counter: i64| Zxid(epoch << 32 | counter);
        let recent = [z(1, 4), z(1, 5), z(1, 7), z(3, 1), z(3, 2), z(3, 3)];
        let entries = recent
            .map(|zxid| Proposal {
                zxid,
                data: Bytes::new(),
            })
            .to_vec();
        let history = History::recovered(entries, z(3, 3));
        let rows = [
            ("the same", z(3, 2), SyncPlan::Diff { after: z(3, 2) }),
            (
                "ahead of what is committed",
                z(3, 3),
                SyncPlan::Truncate { to: z(3, 2) },
            ),
            ("ahead, of a later epoch", z(4, 9), SyncPlan::Snapshot),
            (
                "ahead, at the start of a later epoch",
                z(4, 0),
                SyncPlan::Snapshot,
            ),
            ("behind", z(1, 5), SyncPlan::Diff { after: z(1, 5) }),
            (
                "just before what is kept",
                z(1, 3),
                SyncPlan::Diff { after: z(1, 3) },
            ),
            (
                "behind, unknown, within an epoch",
                z(1, 6),
                SyncPlan::Truncate { to: z(1, 5) },
            ),
            (
                "behind, unknown, at the end of an epoch",
                z(1, 8),
                SyncPlan::Snapshot,
            ),
            (
                "behind, unknown, of an epoch of its own",
                z(2, 1),
                SyncPlan::Snapshot,
            ),
            (
                "at the start of an epoch with transactions",
                z(3, 0),
                SyncPlan::Diff { after: z(3, 0) },
            ),
            (
                "at the start of an epoch without",
                z(2, 0),
                SyncPlan::Snapshot,
            ),
            ("far behind", z(1, 2), SyncPlan::Snapshot),
            ("empty", Zxid::ZERO, SyncPlan::Snapshot),
        ];
        for (name, peer_last, plan) in rows {
            assert_eq!(
                plan_sync(peer_last, &history, z(3, 2), z(3, 0)),
                plan,
                "{name}"
            );
        }
    }

    /// `None` is the answer of a server that promised this epoch before, perhaps before it was
    /// interrupted while it synchronized.
    #[test]
    fn what_a_server_had_when_it_was_alone_is_shared_with_nobody() {
        let later = Zxid(1 << 32 | 5);
        for (last, epoch, shared) in [
            (Zxid(5), Some(Epoch(0)), NO_HISTORY),
            (Zxid(5), None, NO_HISTORY),
            (Zxid(5), Some(Epoch(1)), Zxid(5)),
            (Zxid::ZERO, Some(Epoch(0)), Zxid::ZERO),
            (later, None, later),
        ] {
            let history = History::recovered(Vec::new(), Zxid::ZERO);
            let end = shared_end(last, epoch, None, &history);
            assert_eq!(end, shared, "{last}, {epoch:?}");
        }
    }

    /// Otherwise one of Apache's would be refused, and an idle ensemble would lose its quorum in
    /// the middle of a move.
    #[test]
    fn a_learner_gets_the_snapshot_of_an_epochs_start_if_that_skips_nothing() {
        let (last, start) = (Zxid::new(Epoch(1), 3), Epoch(3).start());
        for (ours, epoch, shared) in [
            (start, Some(3), NO_HISTORY),
            (start, Some(4), NO_HISTORY),
            (start, Some(2), last),
            (start, None, last),
            (Zxid::new(Epoch(3), 1), Some(3), last),
        ] {
            let history = History::recovered(Vec::new(), ours);
            let end = shared_end(last, epoch.map(Epoch), None, &history);
            assert_eq!(end, shared, "{ours}, {epoch:?}");
        }
    }

    fn entry(zxid: Zxid, time: i64) -> TxnEntry {
        TxnEntry::new(SessionId(7), 1, zxid, time, Txn::Error { code: 0 })
    }

    fn proposal(counter: u32) -> Proposal {
        let zxid = Zxid::new(Epoch(1), counter);
        let data = entry(zxid, 100).encode();
        Proposal { zxid, data }
    }

    #[test]
    fn a_zxid_that_names_two_transactions_is_the_end_of_two_histories() {
        let history = History::recovered((4..=6).map(proposal).collect(), Zxid::new(Epoch(1), 6));
        let z = |counter| Zxid::new(Epoch(1), counter);
        let rows = [
            ("the same", z(5), Some(100), z(5)),
            ("another one", z(5), Some(99), NO_HISTORY),
            ("another one, at the end", z(6), Some(99), NO_HISTORY),
            ("the learner has only a snapshot", z(5), None, z(5)),
            ("older than what is in memory", z(3), Some(99), z(3)),
            ("never heard of", z(7), Some(99), z(7)),
        ];
        for (name, last, time, shared) in rows {
            let txn = time.map(|time| entry(last, time).header);
            let end = shared_end(last, Some(Epoch(1)), txn, &history);
            assert_eq!(end, shared, "{name}");
        }
    }

    #[test]
    fn the_transaction_before_the_oldest_in_memory_is_still_compared() {
        let mut history = History::recovered(Vec::new(), Epoch(1).start());
        for counter in 1..1000 {
            history.append(proposal(counter), false);
            history.apply_next();
        }
        let base = history.base();
        assert!(base.counter() > 1);
        for (time, shared) in [(100, base), (99, NO_HISTORY)] {
            let txn = Some(entry(base, time).header);
            assert_eq!(shared_end(base, Some(Epoch(1)), txn, &history), shared);
        }
    }

    #[test]
    fn a_learner_at_the_start_of_our_epoch_needs_nothing_while_that_is_empty() {
        let history = History::recovered(Vec::new(), Zxid(5));
        let start = Zxid(7 << 32);
        assert_eq!(
            plan_sync(start, &history, Zxid(5), start),
            SyncPlan::Diff { after: start }
        );
    }
}
