//! What a read will cost, found without answering it.
//!
//! A read between two writes of its session must be answered between them, whether or not its
//! client has room for the reply, and while nobody else is served. So room is reserved before the
//! second write goes to the leader. The unit is a byte of the reply. Other work counts as the bytes
//! that could be copied in the same time.

use bytes::Bytes;

use crate::proto::client::{OpCode, Request};
use crate::replica::Replica;
use crate::replica::ahead::likely_path;
use crate::replica::read::Caller;
use crate::replica::tree::Node;
use crate::{jute, limits};

/// The sizes of the caller's own writes that come before the read, and are not in the tree yet.
#[derive(Clone, Copy, Debug, Default)]
pub struct Growth {
    /// The largest of them. No node gets more data than that.
    pub largest: usize,
    /// All together. No list grows by more.
    pub all: usize,
}

/// The cost of the request with this body. `None` if it is no read of the tree or of watches, or if
/// its reply may have to be made in pieces.
#[must_use]
pub fn of_read(
    replica: &Replica,
    caller: &Caller<'_>,
    op: OpCode,
    body: &[u8],
    growth: Growth,
) -> Option<usize> {
    let estimate = Estimate {
        replica,
        caller,
        growth,
    };
    let reply = match op {
        OpCode::Ping | OpCode::AddWatch | OpCode::CheckWatches | OpCode::RemoveWatches => 0,
        OpCode::WhoAmI => caller.ids.len() * limits::CREDENTIAL_BYTES,
        OpCode::GetEphemerals => replica.tree().ephemeral_bytes(caller.session) + growth.all,
        OpCode::MultiRead => estimate.multi_read(body)?,
        _ => estimate.node(op, &jute::text(likely_path(body)?))?,
    };
    Some(STEP_BYTES + body.len() + reply)
}

struct Estimate<'a> {
    replica: &'a Replica,
    caller: &'a Caller<'a>,
    growth: Growth,
}

impl Estimate<'_> {
    fn multi_read(&self, body: &[u8]) -> Option<usize> {
        let Ok(Request::MultiRead(reads)) =
            Request::decode(OpCode::MultiRead, Bytes::copy_from_slice(body))
        else {
            return None;
        };
        let add =
            |sum: usize, read: &Request| in_one_step(sum + self.node(read.op(), read.path()?)?);
        reads.iter().try_fold(0, add)
    }

    fn node(&self, op: OpCode, path: &str) -> Option<usize> {
        let node = self.replica.tree().get(path);
        let Growth { largest, all } = self.growth;
        let content = match op {
            OpCode::Exists | OpCode::GetAllChildrenNumber => 0,
            OpCode::GetData => node.map_or(0, data_bytes).max(largest),
            OpCode::GetAcl => node.map_or(0, acl_bytes).max(largest),
            OpCode::GetChildren
            | OpCode::GetChildren2
            | OpCode::FilteredList
            | OpCode::DetailedList => {
                in_one_step(node.map_or(Some(0), |node| self.list(op, node))? + all)?
            }
            _ => return None,
        };
        Some(node.map_or(STEP_BYTES, |node| self.check(node)) + content)
    }

    fn list(&self, op: OpCode, node: Node<'_>) -> Option<usize> {
        // A list that is too long by its number of children is not walked.
        let visits = in_one_step(node.num_children() * limits::CHILD_BYTES)?;
        node.child_nodes().try_fold(visits, |sum, (name, child)| {
            let details = match op {
                OpCode::FilteredList => self.check(child),
                OpCode::DetailedList => self.check(child) + data_bytes(child),
                _ => 0,
            };
            in_one_step(sum + name.len() + details)
        })
    }

    /// The check of a node's ACL, and its stat.
    fn check(&self, node: Node<'_>) -> usize {
        STEP_BYTES * (node.acl().len() + self.caller.ids.len())
    }
}

fn data_bytes(node: Node<'_>) -> usize {
    node.data().unwrap_or_default().len()
}

fn acl_bytes(node: Node<'_>) -> usize {
    node.acl().iter().map(|entry| entry.id.encoded_len()).sum()
}

/// Leaves half of a step for what other clients add before the read is answered.
fn in_one_step(cost: usize) -> Option<usize> {
    (cost <= limits::LIST_BYTES / 2).then_some(cost)
}

/// The cost of a reply's header, of a lookup, or of comparing one ACL entry or identity.
const STEP_BYTES: usize = 128;
