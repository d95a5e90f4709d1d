//! Small transactions that delete much, and snapshots of it. The work of one step must not grow
//! with what clients have stored.

use std::time::Duration;

use bytes::Bytes;
use node_core::hash::Seed;
use node_core::member::prep::overlay::{Node, Overlay};
use node_core::proto::data::{Acl, AclList, Id, StatPersisted};
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::tree::{ImageReader, TreeOptions};
use node_core::replica::watch::{ConnectionId, WatchKind, WatchTable};
use node_core::zxid::{SessionId, Zxid};

use crate::cpu_time::CpuTime;

const END: Txn = Txn::CloseSession { paths: None };

/// Returns how long it took.
fn apply(replica: &mut Replica, txn: Txn) -> Duration {
    let zxid = Zxid(replica.last_zxid().0 + 1);
    let (entry, begin) = (TxnEntry::new(SessionId(1), 0, zxid, 0, txn), CpuTime::now());
    assert!(replica.apply(&entry.header, &entry.txn).result.is_ok());
    begin.elapsed()
}

fn ephemeral(n: usize, data: Option<Bytes>, acl: AclList) -> Txn {
    Txn::Create(CreateTxn {
        op: CreateOp::Create,
        path: format!("/{n}"),
        data,
        acl,
        ephemeral: true,
        parent_cversion: -1,
    })
}

/// These lists differ only in their last entry.
fn long_acl(n: usize) -> AclList {
    let entry = |n| {
        let (scheme, id) = ("digest".into(), format!("{n}:x"));
        let id = Id { scheme, id };
        Acl { id, ..Acl::open() }
    };
    (1..1_000).chain([1_000 + n]).map(entry).collect()
}

/// With 6,000 such nodes, the end of one session took three seconds, and cost the ensemble three
/// leaders.
#[test]
fn the_end_of_a_session_frees_long_acls_in_parts() {
    let mut replica = Replica::new(TreeOptions::default());
    let lists: Vec<_> = (0..200).map(long_acl).collect();
    for (n, acl) in lists.iter().enumerate() {
        apply(&mut replica, ephemeral(n, None, acl.clone()));
    }
    let held = |replica: &Replica| format!("{replica:?}").matches("\"1:x\"").count();
    let kept = [END, END, END].map(|txn| {
        apply(&mut replica, txn);
        held(&replica)
    });
    assert_eq!(kept, [125, 50, 0]);
}

/// The leader's record of pending changes can be the last to have the lists of deleted nodes. The
/// next write freed them all.
#[test]
fn the_overlay_frees_long_acls_in_parts() {
    let mut overlay = Overlay::new(Seed::default());
    for n in 0..200 {
        let node = Node {
            stat: StatPersisted::default(),
            children: 0,
            data_len: 0,
            acl: long_acl(n),
        };
        overlay.put(Zxid(1), &format!("/{n}"), Some(node));
    }
    let kept = [(); 3].map(|()| {
        overlay.forget_applied(Zxid(1));
        format!("{overlay:?}").matches("\"1:x\"").count()
    });
    assert_eq!(kept, [125, 50, 0]);
}

#[test]
fn a_snapshot_writes_long_acls_in_parts_and_as_they_were() {
    let mut replica = Replica::new(TreeOptions::default());
    for n in 0..200 {
        apply(&mut replica, ephemeral(n, None, long_acl(n)));
    }
    let id = replica.begin_snapshot();
    let (mut reader, mut is_done) = (ImageReader::new(TreeOptions::default()), false);
    while !is_done {
        let mut chunk = Vec::new();
        is_done = replica.snapshot_chunk(id, 1_000, &mut chunk);
        assert!(chunk.len() < 1_200_000, "{}", chunk.len());
        reader.feed(&chunk).unwrap();
        apply(&mut replica, END);
        // These take the slots that have become free.
        for n in 200..210 {
            apply(&mut replica, ephemeral(n, None, long_acl(n)));
        }
    }
    let tree = reader.finish().unwrap().tree;
    assert!((0..200).all(|n| *tree.get(&format!("/{n}")).unwrap().acl() == long_acl(n)));
}

#[test]
fn the_deletion_of_large_nodes_does_not_read_their_data() {
    let ending = |digest| {
        let mut replica = Replica::new(TreeOptions {
            digest,
            ..TreeOptions::default()
        });
        let data = Bytes::from(vec![7; 100_000]);
        for n in 0..100 {
            apply(
                &mut replica,
                ephemeral(n, Some(data.clone()), AclList::open()),
            );
        }
        apply(&mut replica, END)
    };
    let [with, without] = [true, false].map(|digest| (0..5).map(|_| ending(digest)).min().unwrap());
    assert!(
        with < 5 * without,
        "{with:?} with the digest, {without:?} without"
    );
}

#[test]
fn watches_on_long_paths_are_removed_a_few_at_a_time() {
    let (mut watches, id) = (WatchTable::new(), ConnectionId(1));
    for n in 0..10 {
        watches.add(
            id,
            &format!("/{n}{}", "x".repeat(1_000_000)),
            WatchKind::Data,
        );
    }
    watches.end(id);
    watches.remove_ended(10_000);
    assert_eq!(watches.watch_count(), 7);
    (0..100).for_each(|n| watches.add(ConnectionId(2), &format!("/{n}"), WatchKind::Data));
    assert_eq!(watches.watch_count(), 6 + 100);
}

/// Nothing else may remove them for seconds.
#[test]
fn watches_of_an_ended_connection_go_faster_than_new_ones_come() {
    let (mut watches, [old, new]) = (WatchTable::new(), [1, 2].map(ConnectionId));
    (0..1_000).for_each(|n| watches.add(old, &format!("/{n}"), WatchKind::Data));
    watches.end(old);
    (0..510).for_each(|n| watches.add(new, &format!("/{n}"), WatchKind::Data));
    assert_eq!((watches.bytes(old), watches.watch_count()), (0, 510));
}

/// Otherwise each of 6,000 removals would move the other watchers of the path.
#[test]
fn ended_connections_leave_a_path_together_and_a_repeated_watch_removes_none() {
    let (mut watches, ids) = (WatchTable::new(), (1..=6_000).map(ConnectionId));
    for path in ["/a", "/b"] {
        ids.clone()
            .for_each(|id| watches.add(id, path, WatchKind::Data));
    }
    ids.for_each(|id| watches.end(id));
    (0..13_000).for_each(|_| watches.add(ConnectionId(0), "/", WatchKind::Data));
    assert_eq!(watches.watch_count(), 6_000 + 1);
}

/// Watches on much watched paths once used up all removals, and those that ended later grew to 535
/// MB.
#[test]
fn the_watches_of_ended_connections_never_take_more_memory_than_before() {
    let (mut watches, ids) = (WatchTable::new(), (0..3_100).map(ConnectionId));
    for id in ids.clone().take(3_000) {
        (0..20).for_each(|n| watches.add(id, &format!("/{n}"), WatchKind::Data));
    }
    ids.clone().for_each(|id| watches.end(id));
    let bytes = |watches: &WatchTable| ids.clone().map(|id| watches.bytes(id)).sum::<usize>();
    let before = bytes(&watches);
    for id in ids.clone().skip(3_000) {
        (0..100).for_each(|n| watches.add(id, &format!("/{n}-{:0240}", id.0), WatchKind::Data));
        watches.end(id);
        assert!(bytes(&watches) < before);
    }
}
