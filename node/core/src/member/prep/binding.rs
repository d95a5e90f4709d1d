//! Ties a session to the SASL user who first writes with it (`sasl.bindSessions`).
//!
//! A client gets its password before SASL begins, so that cannot name the user, and snapshots have
//! no field for one. So the leader gives the session an ephemeral node whose ACL names the user. It
//! outlives leaders and restarts, and ends with the session. Its parent is the configuration's
//! node, because that is the only one which always exists and which clients cannot change.

use super::{Prep, WriteRequest};
use crate::proto::client::{CreateMode, CreateRequest, OpCode, Request};
use crate::proto::data::{Acl, Id, perms};
use crate::replica::{Replica, acl, path};

/// The relation of a request to the user of its session.
pub(crate) enum Binding {
    /// It comes from that user or from a superuser, or there is no user.
    Kept,
    /// It comes from somebody else.
    Broken,
    /// It is the first from a user. This request of the leader records that.
    New(WriteRequest),
}

impl Prep {
    /// Judges a client's request.
    pub(crate) fn binding(&self, replica: &Replica, request: &WriteRequest) -> Binding {
        let path = format!("{}/session-{:x}", path::CONFIG, request.session.0);
        let user = request.ids.iter().find(|id| id.scheme == "sasl");
        match (self.overlay.get(replica.tree(), &path), user) {
            (Some(node), _) if !acl::permits(&node.acl, MARK, &request.ids) => Binding::Broken,
            (None, Some(user)) if request.op != OpCode::CloseSession => {
                Binding::New(record(request, path, user))
            }
            _ => Binding::Kept,
        }
    }
}

fn record(first: &WriteRequest, path: String, user: &Id) -> WriteRequest {
    // Programs that walk the tree must not fail here.
    let readable = Acl {
        perms: perms::READ,
        ..Acl::open()
    };
    // Unlike an entry with the name, this takes any name that a client can prove.
    let id = Id {
        scheme: "auth".into(),
        id: String::new(),
    };
    let create = Request::Create(CreateRequest {
        op: OpCode::Create,
        path,
        data: None,
        acl: vec![readable, Acl { perms: MARK, id }].into(),
        flags: CreateMode::Ephemeral as i32,
        ttl: -1,
    });
    WriteRequest {
        ids: [acl::super_id(), user.clone()].into(),
        ..WriteRequest::own(first.session, XID, &create)
    }
}

/// The permission that marks the user. It allows nothing, because an ephemeral node has no
/// children.
const MARK: i32 = perms::DELETE;

/// Stands in place of the client's number for a request. No client counts down to it.
const XID: i32 = i32::MIN + 2;
