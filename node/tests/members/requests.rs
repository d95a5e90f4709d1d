//! Requests that many tests send.

use bytes::Bytes;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::{Acl, AclList, Id};

use crate::ensemble::{Client, Ensemble};

pub(crate) fn create(path: String, data: Option<Bytes>) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path,
        data,
        acl: AclList::open(),
        flags: 0,
        ttl: -1,
    })
}

pub(crate) fn ephemeral(n: impl std::fmt::Display) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path: format!("/{n}"),
        data: None,
        acl: AclList::open(),
        flags: 1,
        ttl: -1,
    })
}

/// The `nth` of several clients with this many ephemeral nodes each.
pub(crate) fn owner(ensemble: &Ensemble, nth: usize, nodes: usize) -> Client {
    let mut client = ensemble.client(1);
    let creates = (nth * nodes..(nth + 1) * nodes).map(ephemeral);
    assert_eq!(
        pipeline(&mut client, &[Request::Multi(creates.collect())]),
        [0]
    );
    assert!(client.exists(&format!("/{}", nth * nodes)).unwrap());
    client
}

/// A short request with a short answer, for which the server looks at all nodes of an [`owner`].
pub(crate) fn search() -> Request {
    Request::GetEphemerals {
        prefix: Some("/none".into()),
    }
}

/// Sends all requests before it reads an answer. Returns their error codes.
pub(crate) fn pipeline(client: &mut Client, all: &[Request]) -> Vec<i32> {
    all.iter().for_each(|request| client.send(request).unwrap());
    all.iter().map(|_| client.answer().unwrap()).collect()
}

pub(crate) fn entry(perms: i32, scheme: &str) -> Acl {
    let (scheme, id) = (scheme.into(), "10.0.0.1".into());
    let id = Id { scheme, id };
    Acl { perms, id }
}
