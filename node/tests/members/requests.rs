//! Requests that many tests send.

use bytes::Bytes;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::AclList;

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
