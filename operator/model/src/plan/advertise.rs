//! Keeps the members' client addresses in the membership, or out of it. Curator replaces its connect string by these addresses,
//! which a client outside the cluster cannot reach.

use super::{Step, Verdict};
use crate::membership::{Membership, Server, ServerId};
use crate::observed::Observed;
use crate::wanted::cluster::Cluster;

/// Rewrites the lines once all members are healthy. Nothing waits for that.
pub(super) fn concern(cluster: &Cluster, observed: &Observed, committed: &Membership) -> Verdict {
    let differs = |it: &Server| cluster.outside.advertise == Some(it.address.client_port == 0);
    let is_in_place = |(id, server): (&ServerId, &Server)| {
        let member = observed.members.get(id);
        observed.healthy(*id) && member.is_some_and(|it| it.address.host == server.address.host)
    };
    let Membership { servers, version } = committed;
    match servers.values().any(differs)
        && servers.iter().all(is_in_place)
        && !observed.is_reconfiguring()
    {
        true => Verdict::Do(Step::Rename { version: *version }),
        false => Verdict::Pass,
    }
}

/// Takes the client addresses out of a forecast, after a step that writes lines without them.
pub(super) fn forecast(cluster: &Cluster, world: &mut Observed, step: &Step) {
    let writes = matches!(
        step,
        Step::Bootstrap { .. } | Step::Join { .. } | Step::Promote { .. } | Step::Rename { .. }
    );
    if writes && cluster.outside.hides_members() {
        let lists = world.initial.iter_mut().chain(&mut world.committed);
        for server in lists.flat_map(|it| it.servers.values_mut()) {
            server.address.client_port = 0;
        }
    }
}
