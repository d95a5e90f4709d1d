//! The members' own Services in their certificates. Each names those that lead to it.
//!
//! The Service of a voter that is gone leads to the voters. Those of a few observers lead to the
//! observers, and to the voters while there is none. So a new observer renews no certificate, and
//! all certificates together grow no faster than the number of members.

use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Observed};
use crate::wanted::valid_spec::ValidSpec;

pub(super) struct MemberServices<'a> {
    observed: &'a Observed,
    /// False if clients have no TLS, and so verify no name.
    are_verified: bool,
    /// The names for each voter.
    of_voters: Vec<String>,
    /// The names for each observer.
    of_observers: Vec<String>,
}

impl<'a> MemberServices<'a> {
    pub(super) fn of(spec: &ValidSpec, observed: &'a Observed) -> Self {
        let (mut of_voters, mut of_observers) = (Vec::new(), Vec::new());
        for (id, host) in &observed.services.hosts {
            let member = observed.members.get(id);
            let role = observed
                .services
                .roles
                .get(id)
                .or(member.map(|it| &it.role));
            // Nobody has been given the address of a member that has yet to start.
            let is_new = member.is_some_and(|it| !it.retired && it.instance == Instance::New);
            if role == Some(&Role::Voter) {
                of_voters.extend(all_forms(host));
            } else if observed.heirs_of_address(*id).is_some() && !is_new {
                // Only the form that clients are given, because each observer's certificate has it.
                of_voters.push(host.clone());
                of_observers.push(host.clone());
            }
        }
        Self {
            observed,
            are_verified: spec.tls.is_used_by_clients(),
            of_voters,
            of_observers,
        }
    }

    pub(super) fn names(&self, id: ServerId) -> Vec<String> {
        if !self.are_verified {
            return Vec::new();
        }
        let mut names = match self.observes(id) {
            true => self.of_observers.clone(),
            false => self.of_voters.clone(),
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
