//! Requests as values, for [`multi`](crate::Client::multi),
//! [`multi_read`](crate::Client::multi_read) and [`request`](crate::Client::request).
//!
//! A `version` of `None` matches any version.

use std::time::Duration;

use bytes::Bytes;
use node_wire::proto::client::CreateMode;
use node_wire::proto::data::AclList;

use crate::{CreateRequest, OpCode, Request};

/// The kind and the ACL of a new node. A [`CreateMode`] converts to this, with all permissions for
/// everyone.
#[derive(Clone, Debug)]
pub struct CreateOptions {
    mode: CreateMode,
    acl: AclList,
    ttl_ms: i64,
}

impl From<CreateMode> for CreateOptions {
    fn from(mode: CreateMode) -> Self {
        Self {
            mode,
            acl: AclList::open(),
            ttl_ms: -1,
        }
    }
}

impl CreateOptions {
    /// Sets the ACL.
    #[must_use]
    pub fn acl(self, acl: impl Into<AclList>) -> Self {
        Self {
            acl: acl.into(),
            ..self
        }
    }

    /// Sets the time to live. The server requires it for the two modes with a TTL, and refuses it
    /// for others.
    #[must_use]
    pub fn ttl(self, ttl: Duration) -> Self {
        let ttl_ms = ttl.as_millis().try_into().unwrap_or(i64::MAX);
        Self { ttl_ms, ..self }
    }
}

/// Creates a node.
pub fn create(path: &str, data: impl Into<Bytes>, options: impl Into<CreateOptions>) -> Request {
    let CreateOptions { mode, acl, ttl_ms } = options.into();
    let op = match mode {
        _ if mode.is_ttl() || ttl_ms >= 0 => OpCode::CreateTtl,
        CreateMode::Container => OpCode::CreateContainer,
        _ => OpCode::Create2,
    };
    Request::Create(CreateRequest {
        op,
        path: path.into(),
        data: Some(data.into()),
        acl,
        flags: mode as i32,
        ttl: ttl_ms,
    })
}

/// Replaces a node's data.
pub fn set(path: &str, data: impl Into<Bytes>, version: Option<i32>) -> Request {
    Request::SetData {
        path: path.into(),
        data: Some(data.into()),
        version: version.unwrap_or(ANY_VERSION),
    }
}

/// Deletes a node that has no children.
pub fn delete(path: &str, version: Option<i32>) -> Request {
    let (path, version) = (path.into(), version.unwrap_or(ANY_VERSION));
    Request::Delete { path, version }
}

/// Makes a `multi` fail unless the node exists with this version.
pub fn check(path: &str, version: Option<i32>) -> Request {
    let (path, version) = (path.into(), version.unwrap_or(ANY_VERSION));
    Request::Check { path, version }
}

/// Reads a node's data and stat.
pub fn get(path: &str) -> Request {
    let path = path.into();
    Request::GetData { path, watch: false }
}

/// Lists a node's children.
pub fn children(path: &str) -> Request {
    let path = path.into();
    Request::GetChildren { path, watch: false }
}

pub(crate) const ANY_VERSION: i32 = -1;
