//! Requests whose cost has no natural bound.

use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::AclList;

use crate::ensemble::{Client, Ensemble};

fn ephemeral(n: usize) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path: format!("/{n}"),
        data: None,
        acl: AclList::open(),
        flags: 1,
        ttl: -1,
    })
}

/// Sends all requests before it reads an answer. Returns their error codes.
fn pipeline(client: &mut Client, all: &[Request]) -> Vec<i32> {
    all.iter().for_each(|request| client.send(request).unwrap());
    all.iter().map(|_| client.answer().unwrap()).collect()
}

#[track_caller]
fn check_reached(ensemble: &Ensemble, limit: &str, times: usize) {
    let metrics = ensemble.metrics(1);
    assert!(
        metrics.contains(&format!("{{limit=\"{limit}\"}} {times}\n")),
        "{metrics}"
    );
}

#[test]
fn a_session_has_only_so_many_ephemeral_nodes() {
    let ensemble = Ensemble::start_with(1, "ephemeralLimitInKb=1\n");
    let (mut client, refused) = (ensemble.client(1), ErrorCode::QUOTA_EXCEEDED.0);
    let eleven: Vec<_> = (0..11).map(ephemeral).collect();
    // A multi that fails leaves nothing that counts.
    pipeline(&mut client, &[Request::Multi(eleven.clone())]);
    assert_eq!(
        pipeline(&mut client, &eleven),
        [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, refused]
    );
    let delete = Request::Delete {
        path: "/0".into(),
        version: -1,
    };
    assert_eq!(
        pipeline(&mut client, &[delete, ephemeral(10), ephemeral(11)]),
        [0, 0, refused]
    );
    assert_eq!(client.create("/persistent").unwrap(), 0);
    assert_eq!(pipeline(&mut ensemble.client(1), &[ephemeral(11)]), [0]);
    check_reached(&ensemble, "ephemerals", 3);
}
