//! The addresses that clients are given. The ConfigMap, the status, `zke` and the page all have
//! these.

use super::Observed;
use crate::crd::status::ServerIds;
use crate::membership::{Role, ServerId};

impl Observed {
    /// The recommended connect string; `None` before there is a voter, unless this is a site.
    ///
    /// A client keeps its list for as long as it runs. So on Kubernetes one entry stands for all
    /// observers, also for later ones.
    pub fn connect_string(&self) -> Option<String> {
        if self.services.observers_address.is_none() {
            let members = self.members.values().filter(|it| !it.retired);
            return joined(members.map(|it| it.address.client()));
        }
        let observers = self
            .observers_service()
            .or_else(|| self.addresses_of(Role::Observer));
        match self.addresses_of(Role::Voter) {
            Some(voters) => joined([voters].into_iter().chain(observers)),
            None => observers.filter(|_| self.home().is_some()),
        }
    }

    /// The connect string of one role. A new member is listed once it is in the membership, where a
    /// standby's never are.
    pub fn addresses_of(&self, role: Role) -> Option<String> {
        let members = self.members.iter().filter(|(id, it)| match self.standby() {
            Some(_) => !it.retired && it.role == role,
            None => self.known().and_then(|known| known.role(**id)) == Some(role),
        });
        joined(members.map(|(_, it)| it.address.client()))
    }

    /// The ids for up to `count` new members, out of the `free` ones. Clients may still have the
    /// address of a former voter as their only way to a voter, so an id keeps its role while there
    /// is another.
    pub(crate) fn choose_ids(
        &self,
        role: Role,
        free: impl Iterator<Item = ServerId>,
        count: usize,
    ) -> Vec<ServerId> {
        let mut ids: Vec<ServerId> = free.collect();
        ids.sort_by_key(|id| self.services.roles.get(id).is_some_and(|it| *it != role));
        ids.truncate(count);
        ids
    }

    /// True if the Service of an id is to lead to that member alone, because the member has the
    /// role that the address stands for. A future voter does not: it may never start.
    pub fn owns_address(&self, id: ServerId) -> bool {
        self.members.get(&id).is_some_and(|member| {
            let role = *self.services.roles.get(&id).unwrap_or(&member.role);
            !member.retired && self.known().and_then(|it| it.role(id)) == Some(role)
        })
    }

    /// Adds the roles of new addresses to those on record.
    pub(crate) fn set_address_roles(&mut self, recorded: Option<&ServerIds>) {
        // Until then the ensemble may begin anew with other members.
        if !self.was_led() && self.standby().is_none() {
            return;
        }
        let role = |id: &ServerId| match (recorded, self.members.get(id)) {
            (Some(it), _) if it.voters.contains(&id.0) => Some(Role::Voter),
            (Some(it), _) if it.observers.contains(&id.0) => Some(Role::Observer),
            (_, Some(member)) => Some(member.role),
            // Its member has left before there was a record, and may have been a voter.
            (None, None) => Some(Role::Voter),
            // Its claims are still being created.
            (Some(_), None) => None,
        };
        let ids = self.services.hosts.keys();
        self.services.roles = ids.filter_map(|id| Some((*id, role(id)?))).collect();
    }

    /// The record of the addresses' roles.
    pub(crate) fn server_ids(&self) -> Option<ServerIds> {
        let roles = &self.services.roles;
        let [voters, observers] = [Role::Voter, Role::Observer].map(|role| {
            roles
                .iter()
                .filter(|(_, it)| **it == role)
                .map(|(id, _)| id.0)
                .collect()
        });
        (!roles.is_empty()).then_some(ServerIds { voters, observers })
    }

    /// The address of the observers' Service, if it exists and is ours.
    pub fn observers_service(&self) -> Option<String> {
        self.services
            .observers_address
            .clone()
            .filter(|_| self.services.has_observers)
    }
}

fn joined(addresses: impl Iterator<Item = String>) -> Option<String> {
    addresses.reduce(|all, one| format!("{all},{one}"))
}
