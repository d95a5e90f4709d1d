//! The simplest model of what clients are promised: a map of nodes, changed by one request after
//! the other. It keeps every past state, so that an answer can be compared with the state at its
//! zxid.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use node_core::proto::client::multi::MultiResult;
use node_core::proto::client::{CreateMode, EventType, OpCode, Request, Response, Restore};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::Stat;
use node_core::proto::txn::TxnHeader;
use node_core::replica::confinement::Confinement;
use node_core::replica::path::{ZOOKEEPER, is_within};
use node_core::zxid::{Epoch, SessionId, Zxid};

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Znode {
    pub(crate) data: Option<Bytes>,
    czxid: Zxid,
    pub(crate) mzxid: Zxid,
    pub(crate) pzxid: Zxid,
    ctime: i64,
    mtime: i64,
    pub(crate) version: i32,
    created: i32,
    deleted: i32,
    pub(crate) owner: SessionId,
}

impl Znode {
    /// Its version, and the number of its next sequential child.
    pub(crate) fn numbers(&self) -> (i32, i32) {
        (self.version, self.created)
    }

    pub(crate) fn stat(&self) -> Stat {
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            cversion: self.created + self.deleted,
            aversion: 0,
            ephemeral_owner: self.owner.0,
            data_length: self.data.as_ref().map_or(0, |data| data.len() as i32),
            num_children: self.created - self.deleted,
            pzxid: self.pzxid,
        }
    }
}

pub(crate) type Answer = Result<Response, ErrorCode>;

#[derive(Default)]
pub(crate) struct Model {
    nodes: BTreeMap<String, Vec<(Zxid, Option<Znode>)>>,
    events: BTreeMap<String, Vec<(Zxid, EventType)>>,
    pub(crate) sessions: BTreeSet<SessionId>,
    /// The sessions whose eviction by a copy is in the history.
    pub(crate) evicted: BTreeSet<SessionId>,
    /// A subtree, and the most nodes that it may have.
    pub(crate) quota: Option<(&'static str, usize)>,
    pub(crate) confinement: Confinement,
    /// The users of the sessions that have logged in.
    pub(crate) users: BTreeMap<SessionId, &'static str>,
    /// The session that has begun the last restore, and the epoch of the leader that knows it.
    pub(crate) restorer: (SessionId, Epoch),
}

/// The changes of one transaction.
struct Draft<'a> {
    model: &'a Model,
    header: &'a TxnHeader,
    nodes: BTreeMap<String, Option<Znode>>,
    events: Vec<(String, EventType)>,
}

pub(crate) fn parent(path: &str) -> &str {
    match path.rfind('/') {
        Some(0) | None => "/",
        Some(at) => &path[..at],
    }
}

impl Model {
    /// The node after `zxid`.
    pub(crate) fn at(&self, path: &str, zxid: Zxid) -> Option<&Znode> {
        let versions = self.nodes.get(path)?;
        let end = versions.partition_point(|(at, _)| *at <= zxid);
        versions[..end].last()?.1.as_ref()
    }

    /// The sorted names of the node's children after `zxid`.
    pub(crate) fn children(&self, path: &str, zxid: Zxid) -> Vec<String> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let below = self
            .nodes
            .range(prefix.clone()..)
            .take_while(|(path, _)| path.starts_with(&prefix));
        below
            .filter_map(|(path, _)| Some((path, path.strip_prefix(&prefix)?)))
            .filter(|(path, name)| !name.contains('/') && self.at(path, zxid).is_some())
            .map(|(_, name)| name.to_owned())
            .collect()
    }

    /// All current nodes without the root and the server's own.
    pub(crate) fn all(&self) -> impl Iterator<Item = (&str, &Znode)> {
        self.all_at(Zxid(i64::MAX))
    }

    /// The same after `zxid`.
    pub(crate) fn all_at(&self, zxid: Zxid) -> impl Iterator<Item = (&str, &Znode)> {
        let paths = self
            .nodes
            .keys()
            .filter(|it| *it != "/" && !is_within(it, ZOOKEEPER));
        paths.filter_map(move |path| Some((path.as_str(), self.at(path, zxid)?)))
    }

    /// The highest [numbers](Znode::numbers) that a path has had up to `zxid`.
    pub(crate) fn highest(&self, path: &str, zxid: Zxid) -> (i32, i32) {
        let states = self.nodes[path].iter().filter(|(at, _)| *at <= zxid);
        let numbers = states.filter_map(|(_, node)| node.as_ref().map(Znode::numbers));
        numbers.fold((0, 0), |a, b| (a.0.max(b.0), a.1.max(b.1)))
    }

    /// True if the leader of this transaction takes steps of a restore from its session.
    pub(crate) fn is_restorer(&self, header: &TxnHeader) -> bool {
        self.restorer == (header.session, header.zxid.epoch())
    }

    /// The events of a path after `since`, up to `until`.
    pub(crate) fn events(
        &self,
        path: &str,
        since: Zxid,
        until: Zxid,
    ) -> impl Iterator<Item = (Zxid, EventType)> {
        let events = self.events.get(path).map_or(&[][..], Vec::as_slice);
        let start = events.partition_point(|(at, _)| *at <= since);
        events[start..]
            .iter()
            .take_while(move |(at, _)| *at <= until)
            .copied()
    }

    /// The events of all nodes after `since`, up to `until`, without those about children.
    pub(crate) fn changes(&self, since: Zxid, until: Zxid) -> BTreeSet<(Zxid, String, i32)> {
        let paths = self.events.keys();
        let all = paths.flat_map(|path| {
            let events = self.events(path, since, until);
            events.map(move |(zxid, event)| (zxid, path.clone(), event as i32))
        });
        all.filter(|(_, _, event)| *event != EventType::NodeChildrenChanged as i32)
            .collect()
    }

    /// Executes the request behind a transaction.
    pub(crate) fn execute(&mut self, header: &TxnHeader, request: &Request) -> Answer {
        let mut draft = Draft {
            model: self,
            header,
            nodes: BTreeMap::new(),
            events: Vec::new(),
        };
        let answer = draft.request(request);
        let Draft { nodes, events, .. } = draft;
        let failed_multi = matches!(&answer, Ok(Response::Multi(results))
            if results.iter().any(|r| matches!(r, MultiResult::Error(_))));
        if answer.is_ok() && !failed_multi {
            for (path, node) in nodes {
                self.nodes
                    .entry(path)
                    .or_default()
                    .push((header.zxid, node));
            }
            for (path, event) in events {
                self.events
                    .entry(path)
                    .or_default()
                    .push((header.zxid, event));
            }
        }
        answer
    }
}

impl Draft<'_> {
    fn get(&self, path: &str) -> Option<Znode> {
        if let Some(node) = self.nodes.get(path) {
            return node.clone();
        }
        let found = self.model.at(path, Zxid(i64::MAX)).cloned();
        found.or_else(|| ["/", ZOOKEEPER].contains(&path).then(Znode::default))
    }

    fn put(&mut self, path: &str, node: Option<Znode>, event: Option<EventType>) {
        self.nodes.insert(path.to_owned(), node);
        self.events
            .extend(event.map(|event| (path.to_owned(), event)));
    }

    fn request(&mut self, request: &Request) -> Answer {
        let reaches = |path| {
            self.model
                .reaches(self.header.session, path, Zxid(i64::MAX))
        };
        match request {
            _ if !request.path().is_none_or(reaches) => Err(ErrorCode::NO_AUTH),
            Request::Restore { path, step } => self.restore(path, step).map(|()| Response::Empty),
            Request::Create(create) => {
                let mode = CreateMode::from_flags(create.flags).expect("a mode");
                match self.create(&create.path, create.data.clone(), mode) {
                    Err(ErrorCode::NODE_EXISTS) if create.op == OpCode::CreateIfNotExists => {
                        Ok(Response::Path(create.path.clone()))
                    }
                    created => created.map(Response::Path),
                }
            }
            Request::Delete { path, version } => {
                self.delete(path, *version)?;
                Ok(Response::Empty)
            }
            Request::SetData {
                path,
                data,
                version,
            } => {
                let mut node = self.get(path).ok_or(ErrorCode::NO_NODE)?;
                admit(&node, *version)?;
                node.version += 1;
                node.data = data.clone();
                (node.mzxid, node.mtime) = (self.header.zxid, self.header.time);
                let stat = node.stat();
                self.put(path, Some(node), Some(EventType::NodeDataChanged));
                Ok(Response::Stat(stat))
            }
            Request::Check { path, version } => {
                admit(&self.get(path).ok_or(ErrorCode::NO_NODE)?, *version)?;
                Ok(Response::Empty)
            }
            Request::Multi(ops) => Ok(Response::Multi(self.multi(ops))),
            Request::CloseSession => {
                let session = self.header.session;
                let owned: Vec<String> = self
                    .model
                    .all()
                    .filter(|(_, node)| node.owner == session)
                    .map(|(path, _)| path.to_owned())
                    .collect();
                for path in owned {
                    self.delete(&path, -1)?;
                }
                Ok(Response::Empty)
            }
            other => self.extension(other).map(|()| Response::Empty),
        }
    }

    fn restore(&mut self, path: &str, step: &Restore) -> Result<(), ErrorCode> {
        let node = self.get(path).ok_or(ErrorCode::NO_NODE);
        match step {
            Restore::End => Ok(()),
            _ if !self.model.is_restorer(self.header) => Err(ErrorCode::UNKNOWN_SESSION),
            _ if node.as_ref().is_ok_and(|it| it.owner != SessionId(0)) => {
                Err(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS)
            }
            Restore::Delete => self.delete(path, -1),
            Restore::Create(..) => self
                .create(path, Some(Bytes::new()), CreateMode::Persistent)
                .map(drop),
            Restore::CreateWith(.., data, least) => {
                self.create(path, data.clone(), CreateMode::Persistent)?;
                let mut node = self.get(path).expect("it was just created");
                node.version = *least;
                self.put(
                    path,
                    Some(node),
                    (*least > 0).then_some(EventType::NodeDataChanged),
                );
                Ok(())
            }
            Restore::Data(data, least, _) => {
                let mut node = node?;
                (node.data, node.version) = (data.clone(), (node.version + 1).max(*least));
                (node.mzxid, node.mtime) = (self.header.zxid, self.header.time);
                self.put(path, Some(node), Some(EventType::NodeDataChanged));
                Ok(())
            }
            Restore::Sequence(next) => {
                let mut node = node?;
                if node.created >= *next {
                    return Ok(());
                }
                node.deleted += next - 1 - node.created;
                node.created = next - 1;
                self.put(path, Some(node), None);
                let child = format!(
                    "{}/restore-{}",
                    path.trim_end_matches('/'),
                    self.header.zxid
                );
                self.create(&child, None, CreateMode::Persistent)?;
                self.delete(&child, -1)
            }
            other => panic!("{other:?} is not modelled"),
        }
    }

    fn extension(&mut self, request: &Request) -> Result<(), ErrorCode> {
        match request {
            Request::CheckNotExists { path, version } => match self.get(path) {
                Some(node) if admit(&node, *version).is_ok() => Err(ErrorCode::NODE_EXISTS),
                _ => Ok(()),
            },
            Request::CheckStat {
                path,
                version,
                stat,
            } => {
                let node = self.get(path).ok_or(ErrorCode::NO_NODE)?;
                match [-1, node.stat().num_children].contains(&stat.num_children) {
                    true => admit(&node, *version),
                    false => Err(ErrorCode::BAD_VERSION),
                }
            }
            Request::RemoveRecursive { path, limit } => match self.subtree(path) {
                all if all.len() > *limit as usize => Err(ErrorCode::NOT_EMPTY),
                all => all.iter().rev().try_for_each(|path| self.delete(path, -1)),
            },
            other => panic!("{other:?} is not modelled"),
        }
    }

    /// The paths at and below `top`. Clients use two levels.
    fn subtree(&self, top: &str) -> BTreeSet<String> {
        let paths = self.model.nodes.keys().chain(self.nodes.keys());
        let within = paths.filter(|path| *path == top || parent(path) == top);
        within
            .filter(|path| self.get(path).is_some())
            .cloned()
            .collect()
    }

    fn create(
        &mut self,
        path: &str,
        data: Option<Bytes>,
        mode: CreateMode,
    ) -> Result<String, ErrorCode> {
        let TxnHeader {
            zxid,
            time,
            session,
            ..
        } = *self.header;
        let mut above = self.get(parent(path)).ok_or(ErrorCode::NO_NODE)?;
        let mut path = path.to_owned();
        if mode.is_sequential() {
            path.push_str(&format!("{:010}", above.created));
        }
        if self.get(&path).is_some() {
            return Err(ErrorCode::NODE_EXISTS);
        }
        if above.owner != SessionId(0) {
            return Err(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS);
        }
        if let Some((top, most)) = self.model.quota
            && parent(&path) == top
            && self.subtree(top).len() >= most
        {
            return Err(ErrorCode::QUOTA_EXCEEDED);
        }
        above.created += 1;
        above.pzxid = zxid;
        let owner = if mode.is_ephemeral() {
            session
        } else {
            SessionId(0)
        };
        let node = Znode {
            data,
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time,
            mtime: time,
            owner,
            ..Znode::default()
        };
        self.put(&path, Some(node), Some(EventType::NodeCreated));
        let event = Some(EventType::NodeChildrenChanged);
        self.put(parent(&path), Some(above), event);
        Ok(path)
    }

    fn delete(&mut self, path: &str, version: i32) -> Result<(), ErrorCode> {
        let mut above = self.get(parent(path)).ok_or(ErrorCode::NO_NODE)?;
        let node = self.get(path).ok_or(ErrorCode::NO_NODE)?;
        admit(&node, version)?;
        if node.created > node.deleted {
            return Err(ErrorCode::NOT_EMPTY);
        }
        above.deleted += 1;
        above.pzxid = self.header.zxid;
        self.put(path, None, Some(EventType::NodeDeleted));
        let event = Some(EventType::NodeChildrenChanged);
        self.put(parent(path), Some(above), event);
        Ok(())
    }

    fn multi(&mut self, ops: &[Request]) -> Vec<MultiResult> {
        let mut results = Vec::new();
        for (at, op) in ops.iter().enumerate() {
            results.push(match self.request(op) {
                Ok(Response::Path(path)) => MultiResult::Create(path),
                Ok(Response::Stat(stat)) => MultiResult::SetData(stat),
                Ok(_)
                    if matches!(
                        op.op(),
                        OpCode::Check | OpCode::CheckNotExists | OpCode::CheckStat
                    ) =>
                {
                    MultiResult::Check
                }
                Ok(_) => MultiResult::Delete,
                Err(code) => {
                    let before = std::iter::repeat_n(ErrorCode::OK, at);
                    let after = ErrorCode::RUNTIME_INCONSISTENCY;
                    let after = std::iter::repeat_n(after, ops.len() - at - 1);
                    let codes = before.chain([code]).chain(after);
                    return codes.map(MultiResult::Error).collect();
                }
            });
        }
        results
    }
}

fn admit(node: &Znode, version: i32) -> Result<(), ErrorCode> {
    if version == -1 || version == node.version {
        Ok(())
    } else {
        Err(ErrorCode::BAD_VERSION)
    }
}
