//! The addresses that clients are given. The ConfigMap, the status, `zke` and the page all have
//! these.

use std::collections::BTreeSet;

use super::Observed;
use crate::crd::status::ServerIds;
use crate::membership::{Role, ServerId};

impl Observed {
    /// The recommended connect string; `None` before there is a voter, unless this is a site.
    ///
    /// A client keeps its list for as long as it runs. So on Kubernetes one entry stands for all
    /// observers, also for later ones. Without that Service, only the first observers are listed.
    pub fn connect_string(&self) -> Option<String> {
        if self.services.observers_address.is_none() {
            let observers = self.with_role(Role::Observer);
            let ids = self.with_role(Role::Voter).chain(observers).take(HOSTS_MAX);
            return self.joined(BTreeSet::from_iter(ids));
        }
        let voters = self.listed(Role::Voter).count();
        let observers = self
            .listed(Role::Observer)
            .take(HOSTS_MAX.saturating_sub(voters));
        let observers = self.observers_service().or_else(|| self.joined(observers));
        match self.addresses_of(Role::Voter) {
            Some(voters) => joined([voters].into_iter().chain(observers)),
            None => observers.filter(|_| self.home().is_some()),
        }
    }

    /// The connect string of one role. Observers are listed one by one only while all have
    /// addresses that outlast them. Otherwise their Service stands for them.
    pub fn addresses_of(&self, role: Role) -> Option<String> {
        let lasts = |id| role == Role::Voter || self.is_lasting(id);
        let service = self
            .observers_service()
            .filter(|_| !self.listed(role).all(lasts));
        service.or_else(|| self.joined(self.listed(role).take(HOSTS_MAX)))
    }

    /// A new member is listed once it is in the membership, where a standby's never are.
    fn listed(&self, role: Role) -> impl Iterator<Item = ServerId> {
        let members = self
            .members
            .iter()
            .filter(move |(id, it)| match self.standby() {
                Some(_) => !it.retired && it.role == role,
                None => self.known().and_then(|known| known.role(**id)) == Some(role),
            });
        members.map(|(id, _)| *id)
    }

    fn joined(&self, ids: impl IntoIterator<Item = ServerId>) -> Option<String> {
        joined(ids.into_iter().map(|id| self.members[&id].address.client()))
    }

    /// The role to whose members the Service of an id forwards, because its own member is gone.
    /// `None` if it leads to that member, or refuses.
    pub fn heirs_of_address(&self, id: ServerId) -> Option<Role> {
        let own = self.members.get(&id).map(|it| &it.role);
        let role = *self.services.roles.get(&id).or(own)?;
        let forwards = role == Role::Voter || self.is_lasting(id);
        (forwards && !self.owns_address(id)).then_some(role)
    }

    /// True if an id is among the first that observers were given. New members take the lowest free
    /// ids, so these are the ones that clients most likely still know.
    fn is_lasting(&self, id: ServerId) -> bool {
        let all = self.services.roles.iter();
        let observers = all.filter(|(_, role)| **role == Role::Observer);
        observers.take(LASTING_MAX).any(|(it, _)| *it == id)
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

/// The most hosts in a connect string. A client tries each for its session timeout divided by their
/// number: with kazoo's 10 s, a hundred leave 100 ms, which a long link or a slow disk exceeds.
pub(crate) const HOSTS_MAX: usize = 12;
/// How many Services of removed observers forward. Each costs a write of an EndpointSlice whenever
/// a pod behind it changes, and one controller writes 20 a second for the whole cluster. With the
/// four or five Services that select a pod anyway, this makes ten at most.
const LASTING_MAX: usize = 5;
