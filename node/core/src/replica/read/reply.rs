//! Reads that look at many nodes for one reply: those of a `multiRead`, ClickHouse's lists, and
//! restored watches.

use super::{Caller, TOO_LONG, names};
use crate::jute::Jute;
use crate::limits;
use crate::proto::client::click_house::{Filter, Listing};
use crate::proto::client::{Names, Request, Response};
use crate::proto::code::ErrorCode;
use crate::proto::data::{Id, Stat, perms};
use crate::replica::Replica;
use crate::replica::acl::CheckedAcls;
use crate::replica::tree::Node;
use crate::replica::watch::Access;

/// The client that a reply is made for, and the work that it may still cause.
pub(crate) struct Reply<'a> {
    replica: &'a Replica,
    ids: &'a [Id],
    checked: CheckedAcls<()>,
    /// The bytes that data and names may still take.
    room: usize,
}

impl<'a> Reply<'a> {
    pub(crate) fn new(replica: &'a Replica, caller: &Caller<'a>, room: usize) -> Self {
        Self {
            replica,
            ids: caller.ids,
            checked: CheckedAcls::new(replica.acl_scale),
            room,
        }
    }

    /// The node that a read is about, if the client may read it.
    pub(crate) fn node(&mut self, op: &Request) -> Result<Node<'a>, ErrorCode> {
        let path = op.path().ok_or(ErrorCode::UNIMPLEMENTED)?;
        if self.checked.is_at_limit() {
            return Err(ErrorCode::THROTTLED_OP);
        }
        if !self.replica.reach(self.ids).may_read(path) {
            return Err(ErrorCode::NO_AUTH);
        }
        let node = self.replica.tree().get(path).ok_or(ErrorCode::NO_NODE)?;
        self.permits(node).then_some(node).ok_or(ErrorCode::NO_AUTH)
    }

    /// Answers a read, without its watch. Fails with [`TOO_LONG`] if the reply is full.
    pub(crate) fn answer(&mut self, op: &Request) -> Result<Response, ErrorCode> {
        let node = self.node(op)?;
        Ok(match *op {
            Request::Exists { .. } => Response::Stat(node.stat()),
            Request::GetData { .. } => {
                self.take(node.data().unwrap_or_default().len())?;
                Response::Data(node.data_bytes(), node.stat())
            }
            Request::GetChildren { .. } => Response::Names(self.names(node)?),
            Request::GetChildren2 { .. } => Response::NamesStat(self.names(node)?, node.stat()),
            Request::FilteredList { filter, .. } => {
                Response::NamesStat(self.list(node, filter, [false; 2])?.names, node.stat())
            }
            Request::DetailedList {
                filter,
                with_stats,
                with_data,
                ..
            } => Response::Listing(self.list(node, filter, [with_stats, with_data])?.into()),
            _ => return Err(ErrorCode::UNIMPLEMENTED),
        })
    }

    fn names(&mut self, node: Node<'_>) -> Result<Names, ErrorCode> {
        let names = names(&node, self.room);
        let least = node.num_children() * limits::CHILD_BYTES;
        self.take(names.as_ref().map_or(usize::MAX, Names::bytes).max(least))?;
        names.ok_or(TOO_LONG)
    }

    /// A list that tells more than names needs the right to read each child.
    fn list(
        &mut self,
        node: Node<'_>,
        filter: Filter,
        [with_stats, with_data]: [bool; 2],
    ) -> Result<Listing, ErrorCode> {
        let mut listing = Listing {
            stat: node.stat(),
            ..Listing::default()
        };
        if filter == Filter::All && !with_stats && !with_data {
            listing.names = self.names(node)?;
            return Ok(listing);
        }
        let reach = self.replica.reach(self.ids);
        for (name, child) in node.child_nodes() {
            // Paths take long to make, and only confinement needs them.
            let path = (!reach.is_everything()).then(|| child.path());
            self.visit(path.as_ref().map_or(name.len(), String::len))?;
            if !(path.is_none_or(|path| reach.may_read(&path)) && self.permits(child)) {
                return Err(ErrorCode::NO_AUTH);
            }
            let stat = child.stat();
            if filter != Filter::All && (filter == Filter::Ephemeral) != (stat.ephemeral_owner != 0)
            {
                continue;
            }
            listing.names.push(name);
            if with_stats {
                self.take(Stat::MIN_LEN)?;
                listing.stats.push(stat);
            }
            if with_data {
                self.take(4 + child.data().unwrap_or_default().len())?;
                listing.data.push(child.data_bytes());
            }
        }
        Ok(listing)
    }

    /// Whether a node's ACL lets the client read it.
    pub(super) fn access(&mut self, node: Node<'_>) -> Access {
        match self.checked.is_at_limit() {
            true => Access::Unchecked,
            false if self.permits(node) => Access::Open,
            false => Access::Closed,
        }
    }

    fn permits(&mut self, node: Node<'_>) -> bool {
        self.replica.tree().options().skip_acl
            || self.checked.permits((), node.acl(), perms::READ, || {
                self.replica.reach(self.ids).acl_ids()
            })
    }

    /// Counts a child that is looked at, even if the reply leaves it out.
    fn visit(&mut self, name_bytes: usize) -> Result<(), ErrorCode> {
        if self.checked.is_at_limit() {
            return Err(ErrorCode::THROTTLED_OP);
        }
        self.take(limits::CHILD_BYTES.max(4 + name_bytes))
    }

    /// A read that does not fit leaves no room, so that later ones fail at once.
    fn take(&mut self, bytes: usize) -> Result<(), ErrorCode> {
        let left = self.room.checked_sub(bytes);
        self.room = left.unwrap_or(0);
        left.map(drop).ok_or(TOO_LONG)
    }
}
