//! The changes that sites make to a manifest: at home, the server ids of each; at a site, all that
//! its Secret says.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use zoo::site::Admission;

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::sites::Home;
use crate::membership::{SERVER_ID_MAX, ServerId};
use crate::wanted::valid_spec::ValidSpec;

impl ValidSpec {
    /// True if no new member may get this id, because a server elsewhere has it. Sessions are
    /// numbered by it.
    pub(crate) fn reserves(&self, id: ServerId) -> bool {
        let has_it =
            |ids: &RangeInclusive<u8>| u8::try_from(id.0).is_ok_and(|it| ids.contains(&it));
        let former = self.former_site_ids.iter().map(|(_, ids)| ids);
        self.external.contains(&id) || self.site_ids.values().chain(former).any(has_it)
    }

    /// Takes the sites' ids from the members' `zoo.cfg` files, in case the status is lost.
    pub fn recall_site_ids<'a>(&mut self, files: impl Iterator<Item = &'a String>) {
        let lines = files
            .flat_map(|it| it.lines())
            .filter_map(|it| it.split_once('='));
        let lists = lines.filter(|(key, _)| *key == zoo::site::SITES);
        for site in lists
            .filter_map(|(_, it)| Admission::parse_all(it))
            .flatten()
        {
            if self.sites.iter().any(|it| it.name == site.name) {
                self.site_ids.entry(site.name).or_insert(site.ids);
            }
        }
    }

    /// Gives each site its ids. Those on record stay, so that one site's coming and going changes
    /// no other's Secret. If a range changes, the old one stays admitted: its members must go on
    /// until the site has the new Secret, and has replaced them.
    pub(crate) fn place_sites(&mut self, status: Option<&ZooKeeperEnsembleStatus>) {
        let records = status.iter().flat_map(|it| &it.sites);
        for record in records.filter(|it| self.sites.iter().any(|site| site.name == it.name)) {
            let named = |text: &String| Some((record.name.clone(), zoo::site::ids(text)?));
            self.site_ids.extend(record.ids.iter().filter_map(named));
            let former = record.former_ids.iter().filter_map(named);
            self.former_site_ids.extend(former);
        }
        // A promoted site takes over its home's other sites as they are.
        let inherited = status.iter().flat_map(|it| &it.follow);
        for (name, ids) in inherited.flat_map(|it| &it.other_sites) {
            let is_free = |ids: &RangeInclusive<u8>| {
                !ids.clone().any(|id| self.reserves(ServerId(id.into())))
            };
            if let Some(ids) = zoo::site::ids(ids).filter(is_free) {
                self.site_ids.entry(name.clone()).or_insert(ids);
            }
        }
        let members = status.iter().flat_map(|it| &it.members).map(|it| it.id);
        let taken: BTreeSet<u32> = members.collect();
        for site in self.sites.clone() {
            let (before, count) = (self.site_ids.remove(&site.name), site.max_members as usize);
            let own = self
                .former_site_ids
                .extract_if(.., |(name, _)| *name == site.name);
            let mut former = Vec::from_iter(own.map(|(_, ids)| ids).chain(before.clone()));
            let is_free =
                |id: u8| !taken.contains(&id.into()) && !self.reserves(ServerId(id.into()));
            let ids = match before {
                Some(same) if same.len() == count => Some(same),
                // A site that cannot grow goes on as it is.
                before => best_range(count, before.as_ref(), is_free).or(before),
            };
            former.retain(|old| !old.clone().all(|id| ids.iter().any(|it| it.contains(&id))));
            let former = former.into_iter().map(|it| (site.name.clone(), it));
            self.former_site_ids.extend(former);
            self.site_ids.extend(ids.map(|it| (site.name, it)));
        }
        let is_listed = |name: &String| self.sites.iter().any(|it| it.name == *name);
        self.site_ids.retain(|name, _| is_listed(name));
    }

    /// The ranges that a site has had, and may still use.
    pub(crate) fn former_ids_of(&self, site: &str) -> impl Iterator<Item = &RangeInclusive<u8>> {
        let own = self.former_site_ids.iter().filter(move |it| it.0 == site);
        own.map(|(_, ids)| ids)
    }

    /// The name of the Secret that this ensemble is to read, because it is a site or about to
    /// become one. The record stands in for a manifest that has lost `follow`.
    pub fn site_secret<'a>(
        &'a self,
        status: Option<&'a ZooKeeperEnsembleStatus>,
    ) -> Option<&'a str> {
        let name = match &self.follow {
            Some(follow) => &follow.secret_name,
            None => &status?.follow.as_ref()?.secret_name,
        };
        name.as_deref().filter(|_| self.is_standby_by(status))
    }

    /// Takes what that Secret says, or why it cannot be used.
    pub fn set_home(&mut self, read: Result<Home, String>) {
        (self.home, self.secret_problem) = (read.clone().ok(), read.err());
    }

    /// Fills in what a site leaves to its home. The record stands in for a Secret that is gone, and
    /// outlasts a promotion.
    pub fn join_home(&mut self, status: Option<&ZooKeeperEnsembleStatus>) {
        let is_standby = self.is_standby_by(status);
        let follows_servers = self.follow.iter().any(|it| it.secret_name.is_none());
        let recorded = status.and_then(|it| it.follow.as_ref()?.home.clone());
        self.home = (self.home.take().or(recorded)).filter(|_| !(is_standby && follows_servers));
        for role in [&mut self.voters, &mut self.observers] {
            let Some(home) = &self.home else { break };
            // Otherwise its own `spec.access` would let in clients that home refuses.
            let is_homes = |key: &str| SHARED_KEYS.contains(&key) || key == zoo::keys::HOLD_WRITES;
            role.config.retain(|key, _| !is_standby || !is_homes(key));
            for (key, value) in &home.settings {
                role.config.entry(key.clone()).or_insert(value.clone());
            }
        }
        let has_voters = match &self.follow {
            Some(follow) => follow.secret_name.is_none() || follow.allow_promotion,
            None => status
                .iter()
                .flat_map(|it| &it.initial)
                .all(|it| !it.voters.is_empty()),
        };
        // It waits for the promotion.
        self.backup.take_if(|_| is_standby);
        if is_standby && !has_voters {
            self.voters.replicas = 0;
        }
    }

    /// True for a standby before its promotion, as far as that is known without a look at the
    /// members.
    pub(crate) fn is_standby_by(&self, status: Option<&ZooKeeperEnsembleStatus>) -> bool {
        match status.filter(|it| it.initial.is_some()) {
            Some(status) => status.is_standby(),
            None => self.follow.is_some(),
        }
    }

    /// The settings that its sites must share.
    pub(crate) fn settings_for_sites(&self) -> BTreeMap<String, String> {
        let mut settings = self.voters.config.clone();
        settings.retain(|key, _| SHARED_KEYS.contains(&key.as_str()));
        settings
    }
}

/// The free range that keeps most of the ids from `before`, whose members would have to be
/// replaced. Among equals one within [`BEST_IDS`], and the highest, because home's own members
/// count from 1.
fn best_range(
    count: usize,
    before: Option<&RangeInclusive<u8>>,
    is_free: impl Fn(u8) -> bool,
) -> Option<RangeInclusive<u8>> {
    let all = Vec::from_iter(1..=SERVER_ID_MAX as u8);
    let free = all
        .windows(count)
        .filter(|ids| ids.iter().all(|id| is_free(*id)));
    // Members take the lowest ids of their range first, so those weigh most.
    let kept = |ids: &[u8]| {
        let lowest_first = before.cloned().into_iter().flatten();
        Vec::from_iter(lowest_first.map(|id| ids.contains(&id)))
    };
    let best = free.max_by_key(|ids| (kept(ids), ids.iter().all(|it| BEST_IDS.contains(it))))?;
    Some(*best.first()?..=*best.last()?)
}

/// An id is the top byte of a session's, so the sessions of higher ones are negative. Some
/// applications take a node with such an `ephemeralOwner` for a persistent one. The lowest ids are
/// left to home for the same reason.
const BEST_IDS: RangeInclusive<u8> = 21..=127;

/// The keys on which the meaning of a transaction, a session or a client's rights depends.
pub(crate) const SHARED_KEYS: [&str; 15] = [
    "tickTime",
    "initLimit",
    "syncLimit",
    "minSessionTimeout",
    "maxSessionTimeout",
    "localSessionsEnabled",
    "localSessionsUpgradingEnabled",
    "jute.maxbuffer",
    "digest.enabled",
    "extendedTypesEnabled",
    "clickHouseExtensions",
    "skipACL",
    "confinement",
    "enforceQuota",
    "sasl.bindSessions",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_positive_sessions_and_keeps_the_ids_of_the_first_members() {
        let beside_another = |id| !(235..=254).contains(&id);
        for (count, before, expected) in [
            (20, None, Some(108..=127)),
            (110, None, Some(125..=234)),
            (5, Some(215..=234), Some(215..=219)),
            (30, Some(215..=234), Some(205..=234)),
            (30, Some(100..=119), Some(98..=127)),
            (235, None, None),
        ] {
            assert_eq!(best_range(count, before.as_ref(), beside_another), expected);
        }
    }
}
