//! The watches of a session, and the events that each of them sees
//! (docs/internals/protocol.md §2.8).

use std::collections::BTreeMap;

use bytes::Bytes;
use node_wire::jute::{DecodeError, Reader};
use node_wire::proto::client::EventType::{
    NodeChildrenChanged, NodeCreated, NodeDataChanged, NodeDeleted,
};
use node_wire::proto::client::{EventType, Request, SetWatches};
use node_wire::proto::code::ErrorCode;
use node_wire::zxid::Zxid;
use tokio::sync::mpsc;

use crate::state::End;

/// A change of a watched node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The kind of change.
    pub kind: EventType,
    /// The node.
    pub path: String,
    /// The transaction. `None` if the client was disconnected at the time, or the server is older
    /// than 3.9.
    pub zxid: Option<Zxid>,
}

impl Event {
    pub(crate) fn decode(zxid: Zxid, body: Bytes) -> Result<Self, DecodeError> {
        let mut body = Reader::new(body);
        let (number, _state, path): (i32, i32, _) = (body.read()?, body.read()?, body.read()?);
        let kinds = [
            NodeCreated,
            NodeDeleted,
            NodeDataChanged,
            NodeChildrenChanged,
        ];
        let kind = kinds.into_iter().find(|kind| *kind as i32 == number);
        let kind = kind.ok_or(DecodeError::Value {
            what: "the type of an event",
            value: number.into(),
        })?;
        let zxid = (zxid > Zxid::ZERO).then_some(zxid);
        Ok(Self { kind, path, zxid })
    }
}

/// An item of a persistent watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A node has changed.
    Event(Event),
    /// The client has reconnected. Servers do not report what a persistent watch has missed, so
    /// read the nodes again.
    Reconnected,
    /// The session is over. This is the last item.
    Ended(End),
}

/// The kinds of watches, in the order of the lists of `setWatches2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Data,
    Exist,
    Child,
    Persistent,
    Recursive,
}

impl Kind {
    fn sees(self, event: EventType) -> bool {
        match self {
            Self::Data | Self::Exist | Self::Recursive => event != NodeChildrenChanged,
            Self::Child => matches!(event, NodeChildrenChanged | NodeDeleted),
            Self::Persistent => true,
        }
    }

    fn stays(self) -> bool {
        matches!(self, Self::Persistent | Self::Recursive)
    }
}

/// The session's end of a watch.
pub(crate) struct Watcher {
    pub(crate) kind: Kind,
    pub(crate) notices: mpsc::UnboundedSender<Notice>,
}

impl Watcher {
    fn tell(&self, notice: Notice) {
        // A watch that was dropped needs no notice.
        let _ = self.notices.send(notice);
    }
}

/// All watches, by their path on the server.
#[derive(Default)]
pub(crate) struct Watchers(BTreeMap<String, Watched>);

#[derive(Default)]
struct Watched {
    watchers: Vec<Watcher>,
    /// The requests in flight that add a watch. An event before the reply is not for that watch.
    requested: usize,
    /// True if the server may have a watch that was dropped here.
    has_dropped: bool,
}

impl Watchers {
    /// Notes that a request for a watch is sent.
    pub(crate) fn request(&mut self, path: &str) {
        self.0.entry(path.into()).or_default().requested += 1;
    }

    /// Takes the answer to such a request, or `None` if it was lost.
    pub(crate) fn settle(&mut self, path: &str, watcher: Watcher, answer: Option<ErrorCode>) {
        let watched = self
            .0
            .get_mut(path)
            .expect("a path stays while it is requested");
        watched.requested -= 1;
        let kind = match (watcher.kind, answer) {
            (Kind::Exist, Some(ErrorCode::OK)) => Kind::Data,
            (Kind::Exist, Some(ErrorCode::NO_NODE)) | (_, Some(ErrorCode::OK)) => watcher.kind,
            _ => return,
        };
        watched.watchers.push(Watcher { kind, ..watcher });
    }

    pub(crate) fn fire(&mut self, event: &Event) {
        let path = event.path.as_str();
        let above = path.match_indices('/').map(|(at, _)| &path[..at.max(1)]);
        for at in above.filter(|at| *at != path).chain([path]) {
            let Some(watched) = self.0.get_mut(at) else {
                continue;
            };
            watched.watchers.retain(|watcher| {
                let fires = watcher.kind.sees(event.kind)
                    && (at == path || watcher.kind == Kind::Recursive);
                if fires {
                    watcher.tell(Notice::Event(event.clone()));
                }
                !fires || watcher.kind.stays()
            });
        }
    }

    /// Forgets the dropped watches of a path. Once it has no others, returns the request that
    /// removes them from the server: servers before 3.9 cannot remove a persistent watch alone.
    pub(crate) fn prune(&mut self, path: &str) -> Option<Request> {
        let watched = self.0.get_mut(path)?;
        let before = watched.watchers.len();
        watched.watchers.retain(|it| !it.notices.is_closed());
        watched.has_dropped |= watched.watchers.len() < before;
        if watched.requested > 0 || !watched.watchers.is_empty() {
            return None;
        }
        let (path, watched) = self.0.remove_entry(path)?;
        watched.has_dropped.then_some(Request::RemoveWatches {
            path,
            watcher_type: ANY_WATCHER,
        })
    }

    /// Returns the requests that register all watches on a new connection, and tells the persistent
    /// ones of the gap.
    pub(crate) fn renew(&self, seen: Zxid) -> Vec<Request> {
        let (mut requests, mut lists, mut bytes) = (Vec::new(), Lists::default(), 0);
        for (path, watched) in &self.0 {
            for watcher in &watched.watchers {
                if watcher.kind.stays() {
                    watcher.tell(Notice::Reconnected);
                }
                if lists[watcher.kind as usize].last() == Some(path) {
                    continue;
                }
                if bytes > 0 && bytes + path.len() > PIECE_BYTES {
                    requests.push(set_watches(seen, std::mem::take(&mut lists)));
                    bytes = 0;
                }
                lists[watcher.kind as usize].push(path.clone());
                bytes += 4 + path.len();
            }
        }
        requests.extend((bytes > 0).then(|| set_watches(seen, lists)));
        requests
    }

    pub(crate) fn end(self, end: &End) {
        for watcher in self.0.into_values().flat_map(|it| it.watchers) {
            watcher.tell(Notice::Ended(end.clone()));
        }
    }
}

/// The paths of each [`Kind`].
type Lists = [Vec<String>; 5];

fn set_watches(relative_zxid: Zxid, [data, exist, child, persistent, recursive]: Lists) -> Request {
    let watches = SetWatches {
        relative_zxid,
        data,
        exist,
        child,
    };
    if persistent.is_empty() && recursive.is_empty() {
        return Request::SetWatches(watches);
    }
    Request::SetWatches2 {
        watches,
        persistent,
        recursive,
    }
}

/// The size of the paths in one `setWatches`, as in Apache's clients.
const PIECE_BYTES: usize = 128 * 1024;
const ANY_WATCHER: i32 = 3;
