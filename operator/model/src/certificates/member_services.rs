//! The members' own Services in their certificates. Each names those that lead to it.
//!
//! The Service of a member that is gone leads to the voters. So only theirs name other Services, a
//! new observer renews no certificate, and all certificates together grow no faster than the number
//! of members.

use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Observed};
use crate::wanted::cluster::Cluster;

pub(super) struct MemberServices<'a> {
    observed: &'a Observed,
    /// The names for each voter. `None` if clients have no TLS, and so verify no name.
    of_voters: Option<Vec<String>>,
}

impl<'a> MemberServices<'a> {
    pub(super) fn of(cluster: &Cluster, observed: &'a Observed) -> Self {
        let named = |(id, host): (&ServerId, &String)| {
            let member = observed.members.get(id);
            let role = observed
                .services
                .roles
                .get(id)
                .or(member.map(|it| &it.role));
            // Nobody has been given the address of a member that has yet to start.
            let is_new = member.is_some_and(|it| !it.retired && it.instance == Instance::New);
            match role {
                Some(Role::Voter) => all_forms(host),
                // Only the form that clients are given, because Java takes no handshake of more
                // than 32 KiB.
                Some(Role::Observer) if !observed.owns_address(*id) && !is_new => {
                    vec![host.clone()]
                }
                Some(Role::Observer) | None => Vec::new(),
            }
        };
        let of_voters = || observed.services.hosts.iter().flat_map(named).collect();
        Self {
            observed,
            of_voters: cluster.tls.is_used_by_clients().then(of_voters),
        }
    }

    pub(super) fn names(&self, id: ServerId) -> Vec<String> {
        let Some(of_voters) = &self.of_voters else {
            return Vec::new();
        };
        let mut names = match self.observes(id) {
            true => Vec::new(),
            false => of_voters.clone(),
        };
        let own = self
            .observed
            .services
            .hosts
            .get(&id)
            .map(|host| all_forms(host));
        let own = own.into_iter().flatten().filter(|it| !names.contains(it));
        names.extend(Vec::from_iter(own));
        names
    }

    pub(super) fn observes(&self, id: ServerId) -> bool {
        let member = self.observed.members.get(&id);
        member.is_some_and(|it| it.role == Role::Observer)
    }
}

/// A Service's name with and without namespace and domain.
fn all_forms(host: &str) -> Vec<String> {
    let ends = host.match_indices('.').map(|(at, _)| at).take(3);
    Vec::from_iter(ends.chain([host.len()]).map(|end| host[..end].to_owned()))
}
