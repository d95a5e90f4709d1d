//! The watches of a client, and checks that it misses no change.

use node_core::proto::client::{EventType, Request, SetWatches};
use node_core::zxid::Zxid;

use super::Client;
use crate::checkers::Checkers;
use crate::model::Answer;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Watches an existing node.
    Data,
    /// Watches for a node to be created.
    Exist,
    Child,
}

#[derive(Clone, Debug)]
pub(super) struct Watch {
    path: String,
    kind: Kind,
    since: Zxid,
}

impl Watch {
    fn hears(&self, event: EventType) -> bool {
        match event {
            EventType::NodeDeleted => true,
            EventType::NodeChildrenChanged => self.kind == Kind::Child,
            EventType::NodeCreated | EventType::NodeDataChanged => self.kind != Kind::Child,
        }
    }
}

impl Client {
    /// The watches to set again after a reconnect.
    pub(super) fn set_watches(&self) -> Request {
        let of = |kind: Kind| {
            let of_kind = self.watches.iter().filter(|w| w.kind == kind);
            of_kind.map(|w| w.path.clone()).collect()
        };
        Request::SetWatches(SetWatches {
            relative_zxid: self.last_zxid,
            data: of(Kind::Data),
            exist: of(Kind::Exist),
            child: of(Kind::Child),
        })
    }

    /// Checks a watch event: the change must have happened, and the client must have a watch for
    /// it.
    pub(super) fn heard_event(
        &mut self,
        checkers: &Checkers,
        zxid: Zxid,
        event: EventType,
        path: &str,
    ) {
        let waits = |w: &Watch| w.path == path && w.hears(event) && (zxid.0 < 0 || w.since < zxid);
        // After a reconnect, each kind of watch reports a deletion separately.
        let may_be_repeated = zxid.0 < 0 && event == EventType::NodeDeleted;
        assert!(
            self.watches.iter().any(waits) || may_be_repeated,
            "{event:?} {path} at {zxid} for {:?}, which waits for {:?}",
            self.session,
            self.watches
        );
        if zxid.0 > 0 {
            assert!(zxid >= self.last_zxid, "an event of the past");
            let mut events = checkers.model.events(path, Zxid(zxid.0 - 1), zxid);
            assert!(
                events.any(|(_, e)| e == event),
                "{event:?} {path} at {zxid}"
            );
        }
        self.watches.retain(|w| !waits(w));
    }

    /// Checks that the event of every change that a reply may show came before the reply.
    pub(super) fn events_came_first(&self, checkers: &Checkers, zxid: Zxid) {
        for watch in &self.watches {
            let mut events = checkers.model.events(&watch.path, watch.since, zxid);
            let missing = events.find(|(_, event)| watch.hears(*event));
            assert!(
                missing.is_none(),
                "{:?} saw {zxid} before {missing:?} of {watch:?}",
                self.session
            );
        }
    }

    /// After `setWatches`, checks that no change was missed by the remaining watches, up to the
    /// server's zxid.
    pub(super) fn watches_are_set(&mut self, checkers: &Checkers, sent: &SetWatches, zxid: Zxid) {
        let since = sent.relative_zxid;
        for watch in &mut self.watches {
            let node = checkers.model.at(&watch.path, zxid);
            let is_right = match watch.kind {
                Kind::Data => node.is_some_and(|node| node.mzxid <= since),
                Kind::Exist => node.is_none(),
                Kind::Child => node.is_some_and(|node| node.pzxid <= since),
            };
            assert!(is_right, "{watch:?} was set at {zxid}, where it is missed");
            watch.since = zxid;
        }
    }

    pub(super) fn register(&mut self, request: &Request, answer: &Answer, zxid: Zxid) {
        let (path, kind) = match request {
            Request::Exists { path, watch: true } if answer.is_err() => (path, Kind::Exist),
            Request::Exists { path, watch: true } => (path, Kind::Data),
            Request::GetData { path, watch: true } if answer.is_ok() => (path, Kind::Data),
            Request::GetChildren2 { path, watch: true } if answer.is_ok() => (path, Kind::Child),
            _ => return,
        };
        let is_same = |w: &Watch| w.path == *path && w.kind == kind;
        if !self.watches.iter().any(is_same) {
            self.watches.push(Watch {
                path: path.clone(),
                kind,
                since: zxid,
            });
        }
    }
}
