//! A leader that hands over while one of Apache's learners forwards requests. Such a learner passes
//! the answer to a sync on to its client, even if an earlier write has no answer yet.

use bytes::BytesMut;
use node_core::peer::effect::Input;
use node_core::proto::client::Request;
use node_core::proto::quorum::{ForwardedRequest, LearnerInfo, PROTOCOL_VERSION, Packet, Route};
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::setups::{Rig, SESSION, START, servers};

/// Server 2 joins. It is one of Apache's.
fn take_in_learner(leader: &mut Rig) {
    leader.input(Input::LinkUp(leader.link));
    leader.hear(Packet::ObserverInfo {
        accepted_epoch: Epoch(1),
        info: LearnerInfo {
            id: ServerId(2),
            protocol: PROTOCOL_VERSION,
            config_version: Zxid::ZERO,
            wants_master: false,
            identity: None,
        },
    });
    leader.hear(Packet::AckEpoch {
        last_zxid: START,
        current_epoch: Some(Epoch(1)),
        last_txn: None,
    });
    leader.hear(Packet::Ack(Zxid::new(Epoch(2), 0)));
    assert!(leader.sent.contains(&Packet::UpToDate));
}

/// Server 2 forwards a write with this number, and a sync behind it.
fn write_and_sync(leader: &mut Rig, xid: i32) {
    let path = format!("/{xid}");
    let sync = Request::Sync { path: path.clone() };
    let write = Request::Delete { path, version: -1 };
    for (xid, request) in [(xid, write), (xid + 1, sync)] {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        leader.hear(Packet::Request(ForwardedRequest {
            session: SESSION,
            xid,
            op: request.op() as i32,
            body: body.freeze(),
            auth: None,
            route: Route::NONE,
        }));
    }
}

#[test]
fn a_sync_is_not_answered_behind_a_write_that_was_dropped() {
    let mut leader = Rig::with_session(servers(2, &[1]));
    assert!(leader.member.is_serving());
    take_in_learner(&mut leader);
    write_and_sync(&mut leader, 1);
    leader.input(Input::Resign);
    write_and_sync(&mut leader, 3);
    leader.input(Input::Flushed(Zxid::new(Epoch(2), 1)));
    let answers = leader.sent.iter().filter_map(|packet| match packet {
        Packet::Inform(_) => Some("write"),
        Packet::Sync => Some("sync"),
        _ => None,
    });
    assert_eq!(answers.collect::<Vec<_>>(), ["write", "sync"]);
}
