//! A compaction frees the slots of deleted nodes, and changes nothing that anybody can see.

use std::collections::BTreeMap;

use node_core::proto::data::{Acl, AclList, Id, Stat};
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::tree::{DataTree, ImageReader, ScanPosition, TreeOptions};
use node_core::zxid::{SessionId, Zxid};

const FAMILIES: usize = 6000;

/// A parent and its two children. They are of all kinds, and some have much data or an ACL of their
/// own.
fn family(n: usize) -> [CreateTxn; 3] {
    let id = Id {
        scheme: "digest".into(),
        id: format!("{n}:hash"),
    };
    let node = |name: &str, op, ephemeral| CreateTxn {
        op,
        path: format!("/{n}{name}"),
        data: Some(vec![n as u8; if n.is_multiple_of(11) { 5000 } else { n % 50 }].into()),
        acl: match n % 3 {
            0 => vec![Acl {
                perms: 1,
                id: id.clone(),
            }]
            .into(),
            _ => AclList::open(),
        },
        ephemeral,
        parent_cversion: -1,
    };
    [
        node("", CreateOp::Create, false),
        node("/a", CreateOp::Create, n.is_multiple_of(2)),
        node("/b", CreateOp::Container, false),
    ]
}

fn apply(replicas: &mut [Replica], n: usize, txn: Txn) {
    let zxid = Zxid(replicas[0].last_zxid().0 + 1);
    let entry = TxnEntry::new(SessionId(1 + n as i64 % 5), 0, zxid, 0, txn);
    let outcomes = Vec::from_iter(
        replicas
            .iter_mut()
            .map(|it| it.apply(&entry.header, &entry.txn)),
    );
    assert!(outcomes[0].result.is_ok() && outcomes[0] == outcomes[1]);
}

fn contents(tree: &DataTree) -> BTreeMap<String, (Stat, Vec<u8>, AclList)> {
    let (mut all, mut paths) = (BTreeMap::new(), vec![String::new()]);
    while let Some(path) = paths.pop() {
        let node = tree.get(&path).unwrap();
        paths.extend(
            node.children()
                .map(|it| format!("{path}/{}", str::from_utf8(it).unwrap())),
        );
        all.insert(
            node.path(),
            (node.stat(), node.data().unwrap().into(), node.acl().clone()),
        );
    }
    all
}

#[test]
fn nodes_move_together_and_stay_as_they_are() {
    let replicas = &mut [TreeOptions::default(); 2].map(Replica::new);
    for (n, create) in (0..FAMILIES).flat_map(|n| family(n).map(|it| (n, it))) {
        apply(replicas, n, Txn::Create(create));
    }
    let (before, snapshot) = (contents(replicas[0].tree()), replicas[0].begin_snapshot());
    for n in (0..FAMILIES).filter(|n| n % 7 > 0) {
        for CreateTxn { path, .. } in family(n).into_iter().rev() {
            apply(replicas, n, Txn::Delete { path });
        }
        replicas[0].compact(100_000);
        if n == FAMILIES / 2 {
            let (mut body, mut reader) = (Vec::new(), ImageReader::new(TreeOptions::default()));
            while !replicas[0].snapshot_chunk(snapshot, 100, &mut body) {}
            replicas[0].end_snapshot(snapshot);
            reader.feed(&body).unwrap();
            assert!(contents(&reader.finish().unwrap().tree) == before);
        }
    }
    let [moved, plain] = replicas.each_ref().map(|it| it.tree().vacant_bytes());
    assert!(4 * moved < plain, "{moved} and {plain}");
    for n in (0..FAMILIES).step_by(7) {
        let (path, data) = (format!("/{n}"), Some("new".into()));
        apply(
            replicas,
            n,
            Txn::SetData {
                path,
                data,
                version: 1,
            },
        );
    }
    apply(replicas, 0, Txn::CloseSession { paths: None });
    let [moved, plain] = replicas.each_ref().map(|replica| {
        let tree = replica.tree();
        let expiring = tree
            .expiring(ScanPosition::default(), 9, 1)
            .map(|(_, path)| path);
        let mut expiring = Vec::from_iter(expiring);
        expiring.sort();
        let sizes = (tree.memory_bytes(), tree.owned_bytes());
        (
            contents(tree),
            tree.digest(),
            sizes,
            expiring,
            tree.ephemerals(SessionId(2)),
        )
    });
    assert!(moved == plain);
}
