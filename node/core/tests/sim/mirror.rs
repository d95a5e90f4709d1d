//! A client that is told about every change, by a recursive watch on the root: also while its
//! server has no leader, and again after each reconnect.

use std::collections::BTreeSet;

use node_core::proto::client::{EventType, Request, Response, SetWatches};
use node_core::zxid::Zxid;

use crate::faults::{Fault, Weights};
use crate::model::{Answer, Model};
use crate::scenario::{recover, settle};
use crate::world::World;

/// The events of one client since its last answer.
#[derive(Default)]
pub(crate) struct Mirror {
    /// The zxid of the last answer, if the watch was set by then.
    since: Option<Zxid>,
    heard: BTreeSet<(Zxid, String, i32)>,
}

impl Mirror {
    /// Its first request on a connection.
    pub(crate) fn request(&mut self, comes_back: bool) -> Request {
        *self = Self::default();
        let path = "/".to_owned();
        match comes_back {
            false => Request::AddWatch { path, mode: 1 },
            true => Request::SetWatches2 {
                watches: SetWatches::default(),
                persistent: vec![],
                recursive: vec![path],
            },
        }
    }

    pub(crate) fn hears(&mut self, zxid: Zxid, event: EventType, path: String) {
        assert!(
            self.since.is_some_and(|since| since < zxid),
            "{path} at {zxid}"
        );
        self.heard.insert((zxid, path, event as i32));
    }

    /// Checks that the events before an answer were exactly the changes that the answer may show.
    pub(crate) fn is_answered(
        &mut self,
        request: &Request,
        answer: &Answer,
        zxid: Zxid,
        model: &Model,
    ) {
        if let Some(since) = self.since {
            let heard = std::mem::take(&mut self.heard);
            assert_eq!(heard, model.changes(since, zxid), "from {since} to {zxid}");
        }
        let sets = matches!(
            request,
            Request::AddWatch { .. } | Request::SetWatches2 { .. }
        );
        if sets || self.since.is_some() {
            assert!(!sets || matches!(answer, Ok(Response::Empty | Response::Code(_))));
            self.since = Some(zxid);
        }
    }
}

/// Two clients watch everything while servers lose their leaders and clients their servers.
pub(crate) fn watch_everything(world: &mut World) {
    let weights = Weights::only(&[
        Fault::CrashLeader,
        Fault::Restart,
        Fault::Resign,
        Fault::Cut,
        Fault::PauseLeader,
        Fault::Isolate,
        Fault::Heal,
    ]);
    for client in &mut world.clients[..2] {
        client.mirror = Some(Mirror::default());
    }
    settle(world);
    for _ in 0..20 {
        let ms = world.rng.range(50, 500);
        world.run_for(ms);
        world.disturb(&weights);
    }
    recover(world);
}
