//! Judges repeated readings of one node on two servers that should have the same history. Pure.
//!
//! Both servers catch up before each reading. So if one of them shows the same state three times,
//! the other must show that state in the middle reading, however many writes go on.

use node_core::replica::path::ZOOKEEPER;

use crate::data::pairs::{Change, Pair, differences};
use crate::view::Entry;

/// What the readings so far tell.
pub(super) enum Verdict<'a> {
    Equal,
    Different(Change<'a>),
    /// Writes may explain the difference.
    Open,
}

/// Judges the readings of one node, the newest last.
pub(super) fn judge(readings: &[Pair]) -> Verdict<'_> {
    if readings.last().is_some_and(|it| change(it).is_none()) {
        return Verdict::Equal;
    }
    let Some([before, middle, after]) = readings.last_chunk() else {
        return Verdict::Open;
    };
    // A missing node proves nothing: it may have come and gone between the readings.
    let holds_still = |side: usize| match (&before.0[side], &after.0[side], &middle.0[1 - side]) {
        (Some(first), Some(last), Some(_)) => last_writes(first) == last_writes(last),
        // If the other server lacks the node, it is enough that the node has existed throughout.
        (Some(first), Some(last), None) => first.stat.czxid == last.stat.czxid,
        (None, _, _) | (_, None, _) => false,
    };
    // Writes of the data do not explain an ACL that differs at one version.
    let has_other_acl = middle.0[0].iter().zip(&middle.0[1]).any(|(old, new)| {
        let [a, b] = [old, new].map(|it| (it.stat.czxid, it.stat.aversion));
        a == b && differences(old, new, false).contains(&"ACL")
    });
    match change(middle) {
        Some(change) if holds_still(0) || holds_still(1) || has_other_acl => {
            Verdict::Different(change)
        }
        Some(_) | None => Verdict::Open,
    }
}

/// How the sides of one reading differ. Unlike copies, replicas agree in their versions, too.
pub(super) fn change(pair: &Pair) -> Option<Change<'_>> {
    pair.change(|old, new| {
        let mut parts = differences(old, new, false);
        parts.extend((last_writes(old) != last_writes(new)).then_some("version"));
        // The number moves with every child, so it can be compared only after the same one.
        // Apache 3.4 has one child fewer in its own node.
        let is_counted = old.path != ZOOKEEPER;
        let (old, new) = (&old.stat, &new.stat);
        let is_miscounted = is_counted && old.pzxid == new.pzxid && old.cversion != new.cversion;
        parts.extend(is_miscounted.then_some("sequence number"));
        parts
    })
}

/// Changes with every write to the node itself.
fn last_writes(entry: &Entry) -> impl PartialEq {
    let stat = &entry.stat;
    (stat.czxid, stat.mzxid, stat.version, stat.aversion)
}

#[cfg(test)]
mod tests {
    use node_client::Stat;
    use node_core::proto::data::Acl;
    use node_core::replica::tree::Owner;
    use node_core::zxid::Zxid;

    use super::*;

    /// A node with the zxids of its creation and of its last write. The data tells the latter.
    fn node(created: i64, written: i64) -> Entry {
        Entry {
            path: "/a".into(),
            is_hidden: false,
            stat: Stat {
                czxid: Zxid(created),
                mzxid: Zxid(written),
                ..Stat::default()
            },
            owner: Owner::Nobody,
            data: Some(written.to_string().into()),
            acl: Some(vec![Acl::open()].into()),
            children: Vec::new(),
        }
    }

    fn differs(readings: &[Pair]) -> bool {
        matches!(judge(readings), Verdict::Different(_))
    }

    /// Every history of five creates, sets and deletes, and every way to read it three times.
    #[test]
    fn no_order_of_writes_and_readings_accuses_equal_servers() {
        const WRITES: usize = 5;
        for deletes in 0..1 << WRITES {
            let mut states = vec![None];
            for zxid in 1..=WRITES as i64 {
                let created = states[zxid as usize - 1].map_or(zxid, |(created, _)| created);
                states.push((deletes >> (zxid - 1) & 1 == 0).then_some((created, zxid)));
            }
            for choice in 0..states.len().pow(6) {
                let at = [0, 1, 2, 3, 4, 5].map(|it| choice / states.len().pow(it) % states.len());
                // After a `sync`, each server has what either has shown before.
                let is_synced = |it: usize| at[it].max(at[it + 1]) <= at[it + 2].min(at[it + 3]);
                if is_synced(0) && is_synced(2) {
                    let read = |it: usize| states[at[it]].map(|(a, b)| node(a, b));
                    let readings = [0, 2, 4].map(|it| Pair([read(it), read(it + 1)]));
                    assert!(!differs(&readings), "{states:?} at {at:?}");
                }
            }
        }
    }

    #[test]
    fn a_lost_write_is_found_and_so_is_a_lost_node_that_is_written_all_the_time() {
        let thrice = |read: &dyn Fn(i64) -> [Option<Entry>; 2]| [5, 6, 7].map(|it| Pair(read(it)));
        assert!(differs(&thrice(&|_| [Some(node(1, 3)), Some(node(1, 2))])));
        assert!(differs(&thrice(&|it| [Some(node(1, it)), None])));
        assert!(differs(&thrice(&|_| [None, Some(node(1, 1))])));
        assert!(differs(&thrice(&|it| [
            Some(node(1, it)),
            Some(node(1, 2))
        ])));
        let closed = |it| Entry {
            acl: Some(Vec::new().into()),
            ..node(1, it)
        };
        assert!(differs(&thrice(&|it| [
            Some(node(1, it)),
            Some(closed(it))
        ])));
        let flipped = || Entry {
            data: Some("3".into()),
            ..node(1, 2)
        };
        assert!(differs(&thrice(&|_| [Some(node(1, 2)), Some(flipped())])));
    }
}
