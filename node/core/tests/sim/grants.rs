//! Confined clients, whose grants the superuser keeps changing. The model says what each of them
//! reaches at each zxid.

use node_core::proto::client::{EventType, Request};
use node_core::replica::confinement::Confinement;
use node_core::replica::path::{GRANTS, is_within};
use node_core::zxid::{SessionId, Zxid};

use crate::client::requests::{ROOTS, create};
use crate::model::Model;
use crate::rng::Rng;
use crate::runner::{Outcome, run_seed};
use crate::scenario::Scenario;

pub(crate) const SUPERUSER: &str = "super";

/// The users of the clients. No grant names the last one.
const USERS: [&str; 5] = [SUPERUSER, "ann", "bob", "ann", "eve"];

/// Runs the scenario of a seed on a shared ensemble.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let mut scenario = Scenario::of(seed, None);
    scenario.setup.clients = USERS.len();
    run_seed(seed, &scenario.setup, traced, |world| {
        world.note(|| format!("{scenario:?}"));
        world.checkers.model.confinement = match seed % 3 {
            0 => Confinement::All,
            _ => Confinement::Granted,
        };
        for (client, user) in world.clients.iter_mut().zip(USERS) {
            client.user = Some(user);
        }
        world.clients[0].changes_grants = true;
        world.recorder.end();
        scenario.run(world);
    })
}

/// A random change of the grant for one of the roots.
pub(crate) fn some_change(rng: &mut Rng) -> Request {
    let root = rng.pick(&ROOTS).unwrap();
    let users = ["\nsasl:ann", "\nsasl:bob"].map(|it| if rng.one_in(3) { "" } else { it });
    let (path, data) = (
        format!("{GRANTS}{root}"),
        format!("{root}{}", users.concat()).into(),
    );
    match rng.range(0, 8) {
        0 => create(GRANTS.into(), 0, data),
        1 | 2 => create(path, 0, data),
        3 => Request::Delete { path, version: -1 },
        _ => Request::SetData {
            path,
            data: Some(data),
            version: -1,
        },
    }
}

impl Model {
    pub(crate) fn is_confined(&self, session: SessionId) -> bool {
        self.users.get(&session).is_some_and(|it| *it != SUPERUSER)
    }

    /// True if a session may read and write at `path` after `zxid`.
    pub(crate) fn reaches(&self, session: SessionId, path: &str, zxid: Zxid) -> bool {
        if !self.is_confined(session) {
            return true;
        }
        let names_user = |root: &str| {
            let grant = self.at(&format!("{GRANTS}{root}"), zxid)?;
            let text = String::from_utf8_lossy(grant.data.as_deref()?);
            Some(text.contains(self.users[&session]))
        };
        let root = ROOTS.into_iter().find(|root| is_within(path, root));
        root.and_then(names_user).unwrap_or_else(|| {
            self.confinement == Confinement::Granted && !ROOTS.map(names_user).contains(&Some(true))
        })
    }

    /// Checks an event for a confined client. It need not get those of all its watches.
    pub(crate) fn may_hear(&self, session: SessionId, zxid: Zxid, event: EventType, path: &str) {
        let mut events = self.events(path, Zxid(zxid.0 - 1), zxid);
        assert!(
            events.any(|(_, it)| it == event),
            "{event:?} {path} at {zxid}"
        );
        assert!(
            self.reaches(session, path, zxid),
            "{session:?} hears of {path} at {zxid}"
        );
    }
}
