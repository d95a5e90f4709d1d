//! A reply in pieces equals the one that a single step gives at its beginning, whatever changes in
//! between.

use bytes::BytesMut;
use node_core::limits::Limit;
use node_core::proto::client::{OpCode, ReplyHeader, Request, write_reply};
use node_core::proto::data::Acl;
use node_core::proto::txn::Txn;
use node_core::replica::Replica;
use node_core::replica::long_read::LongRead;
use node_core::replica::read::{Caller, read};
use node_core::replica::watch::{ConnectionId, WatchTable};
use node_core::zxid::SessionId;

use crate::read::{apply, create, plain, replica};

/// Their list has 4.5 MB.
const CHILDREN: usize = 150;

fn child(n: usize) -> String {
    format!("/wide/{n}{}", "x".repeat(30_000))
}

fn wide() -> Replica {
    let mut replica = replica();
    for path in ["/wide".into()].into_iter().chain((0..CHILDREN).map(child)) {
        apply(
            &mut replica,
            &create(&path, Some(b"old"), Acl::open(), false),
        );
    }
    replica
}

fn caller(answer_bytes: usize) -> Caller<'static> {
    Caller {
        connection: ConnectionId(1),
        session: SessionId(1),
        ids: &[],
        answer_bytes,
    }
}

fn requests() -> [Request; 3] {
    let list = |path| plain(OpCode::GetChildren, path);
    let mut reads = ["/a", "/bob", "/wide", "/none", "/a/null", "/wide"]
        .map(list)
        .to_vec();
    reads.extend(
        (0..CHILDREN)
            .step_by(3)
            .map(|n| plain(OpCode::GetData, &child(n))),
    );
    reads.push(plain(OpCode::GetData, "/a/null"));
    let (path, watch) = ("/wide".into(), true);
    [
        list("/wide"),
        Request::GetChildren2 { path, watch },
        Request::MultiRead(reads),
    ]
}

/// Compares replies and watches, with a `change` before each piece. Returns the limit that was
/// reached.
fn compare(request: &Request, room: usize, mut change: impl FnMut(&mut Replica)) -> Option<Limit> {
    let (mut replica, caller) = (wide(), caller(room));
    let (mut expected, mut expected_watches) = (BytesMut::new(), WatchTable::new());
    let result = read(
        &replica,
        &mut expected_watches,
        &caller,
        request,
        &mut vec![],
    );
    let (xid, zxid) = (5, replica.last_zxid());
    let err = result.as_ref().err().map_or(0, |code| code.0);
    write_reply(
        ReplyHeader { xid, zxid, err },
        result.as_ref().ok(),
        &mut expected,
    );

    let mut watches = WatchTable::new();
    let mut long = LongRead::begin(&mut replica, &mut watches, &caller, xid, request);
    change(&mut replica);
    while !long.step(&replica).unwrap() {
        change(&mut replica);
    }
    let reply = long.end(&mut replica, &mut watches).unwrap();
    assert!(reply.pieces.iter().all(|piece| piece.len() < 300_000));
    assert!(reply.pieces.concat() == expected, "{:?}", request.op());
    assert_eq!(watches.counts(), expected_watches.counts());
    reply.reached
}

#[test]
fn children_that_come_go_and_change_do_not_show() {
    let mut random = 1_u64;
    let mut change = |replica: &mut Replica| {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        let path = child((random >> 33) as usize % (CHILDREN + 30));
        let (data, version) = (Some("new".into()), 1);
        let txn = match replica.tree().get(&path) {
            None => create(&path, None, Acl::open(), false),
            Some(_) if random >> 62 == 0 => Txn::SetData {
                path,
                data,
                version,
            },
            Some(_) => Txn::Delete { path },
        };
        apply(replica, &txn);
    };
    for request in requests() {
        for count in [0, 3, 30] {
            let changes = |replica: &mut Replica| (0..count).for_each(|_| change(replica));
            assert_eq!(compare(&request, usize::MAX, changes), None);
        }
    }
}

#[test]
fn a_list_outlives_its_parent_and_the_reuse_of_its_slots() {
    let replace = |replica: &mut Replica| {
        if replica.tree().get("/wide").is_some() {
            for path in (0..CHILDREN).map(child).chain(["/wide".into()]) {
                apply(replica, &Txn::Delete { path });
            }
            for n in 0..=CHILDREN {
                apply(
                    replica,
                    &create(&format!("/a/{n}"), None, Acl::open(), false),
                );
            }
        }
    };
    for request in requests() {
        assert_eq!(compare(&request, usize::MAX, replace), None);
    }
}

#[test]
fn a_refusal_leaves_no_half_list_and_no_watch() {
    for request in requests() {
        assert_eq!(compare(&request, 4_300_000, |_| {}), Some(Limit::Answer));
    }
    for path in ["/none", "/bob"].map(String::from) {
        let request = Request::GetChildren { path, watch: true };
        assert_eq!(compare(&request, usize::MAX, |_| {}), None);
    }
}

#[test]
fn another_replica_does_not_continue_a_reply() {
    let (mut watches, request) = (WatchTable::new(), plain(OpCode::GetChildren, "/a"));
    let mut long = LongRead::begin(&mut replica(), &mut watches, &caller(1000), 1, &request);
    assert_eq!(long.step(&replica()), None);
    assert!(long.end(&mut replica(), &mut watches).is_none());
}
