//! The facts about sites on both sides, and the lines of `zoo.cfg` that they need.

use std::collections::BTreeMap;

use zoo::site::{Admission, FORMER_HOME, HomeContact, MemberState, Reception, SITE_DIR};

use super::{Answer, Observed, State};
use crate::crd::sites::{Home, SiteSpec, SiteState, SiteStatus};
use crate::membership::Role;

/// The way to a home, and its memory of the sites.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sites {
    /// The address for a site that names none; `None` while a load balancer has none.
    pub address: Option<String>,
    /// A host name that the certificates of all voters have.
    pub server_name: String,
    /// The sites in the last status.
    pub records: Vec<SiteStatus>,
}

impl Sites {
    /// The address that a site is to call. The one on record bridges a gap, in which all sites
    /// would be told to fetch a new Secret.
    pub(crate) fn address_of(&self, site: &SiteSpec) -> Option<String> {
        let recorded = || self.record(&site.name)?.address.clone();
        site.address
            .clone()
            .or(self.address.clone())
            .or_else(recorded)
    }

    /// The address that counts for the edition of a site's Secret. Some load balancers list each
    /// node, and a site works for as long as one of its addresses is still listed.
    pub(crate) fn address_of_edition(&self, site: &SiteSpec) -> Option<String> {
        let listed = self.address_of(site)?;
        let is_listed = |one: &str| listed.split(',').any(|it| it.trim() == one.trim());
        let recorded = self.record(&site.name).and_then(|it| it.address.clone());
        recorded
            .filter(|it| it.split(',').any(is_listed))
            .or(Some(listed))
    }

    pub(crate) fn record(&self, name: &str) -> Option<&SiteStatus> {
        self.records.iter().find(|it| it.name == name)
    }
}

impl Observed {
    /// The home of a site; `None` after its promotion, and for any other ensemble.
    pub fn home(&self) -> Option<&Home> {
        self.standby()?.record.home.as_ref()
    }

    pub(crate) fn admission(&self, site: &str) -> Option<&Admission> {
        self.certificates.sites.iter().find(|it| it.name == site)
    }

    /// The value of `sites` in `zoo.cfg`, which only voters get. It is no part of a template, so a
    /// site comes and goes without a restart.
    pub fn admitted_sites(&self, role: Role) -> Option<String> {
        let sites = self
            .certificates
            .sites
            .iter()
            .filter(|_| role == Role::Voter);
        let entries = sites.map(ToString::to_string);
        entries.reduce(|all, one| format!("{all},{one}"))
    }

    /// Adds the keys of a site's member, whose Secret's files are in `dir`. After the promotion,
    /// it only tells its former home.
    pub fn add_site_keys(&self, dir: &str, keys: &mut BTreeMap<String, String>) {
        if self.follow.iter().any(|it| it.record.tells_home) {
            keys.insert(FORMER_HOME.into(), dir.into());
        }
        if self.home().is_some() {
            keys.insert(SITE_DIR.into(), dir.into());
            for (key, value) in SITE_DEFAULTS {
                keys.entry(key.into()).or_insert(value.into());
            }
        }
    }

    /// True if this site has told a voter that it is promoted. The record stands in while none
    /// runs, unless the site is only to raise an alarm.
    pub(crate) fn is_promoted(&self, site: &SiteSpec) -> bool {
        let answers = self.members.values().flat_map(|it| &it.answer);
        let mut visits = answers.flat_map(|it| &it.visits);
        let recorded = self.sites.record(&site.name).map(|it| it.state);
        visits.any(|it| it.site == site.name && it.hello.progress.state == MemberState::Promoted)
            || site.may_succeed() && recorded == Some(SiteState::Promoted)
    }

    /// The site that has succeeded this ensemble. Only the record counts, because the members that
    /// are stopped for it tell nothing any more.
    pub(crate) fn heir<'a>(&self, sites: &'a [SiteSpec]) -> Option<&'a SiteSpec> {
        let state = |it: &SiteSpec| Some(self.sites.record(&it.name)?.state);
        let mut trusted = sites.iter().filter(|it| it.may_succeed());
        trusted.find(|it| state(it) == Some(SiteState::Promoted))
    }

    /// True if home has another id than the data of a member of this site.
    pub(crate) fn has_foreign_home(&self) -> bool {
        let mut answers = self.members.values().flat_map(|it| &it.answer);
        answers.any(|it| {
            let home = it.household.as_ref().and_then(|it| it.ensemble);
            home.zip(it.ensemble).is_some_and(|(home, own)| home != own)
        })
    }

    /// What the members of a site say about their home.
    pub(crate) fn home_contacts(&self) -> impl Iterator<Item = HomeContact> + Clone {
        self.members
            .values()
            .filter_map(|it| it.answer.as_ref()?.home)
    }

    /// The same as answers of a standby's source, because this operator never calls home.
    pub(crate) fn answers_of_home(&self) -> Option<Vec<Answer>> {
        let answer = |HomeContact { reply, .. }| {
            let state = match reply.reception {
                Reception::Welcome | Reception::Outdated => State::Leader,
                // A home that locks the site out runs, and one that nobody has called yet may.
                Reception::Refused | Reception::Untrusted | Reception::Pending => State::Follower,
                Reception::Busy | Reception::Unreachable => return None,
            };
            Some(Answer {
                state,
                zxid: reply.zxid,
                ..Answer::default()
            })
        };
        self.home()?;
        Some(self.home_contacts().filter_map(answer).collect())
    }
}

const SITE_DEFAULTS: [(&str, &str); 2] = [
    // Clients that allow it go on reading while the link is down.
    ("readonlymode.enabled", "true"),
    // A long link stalls now and then, and a site has nobody else to turn to.
    ("minSilenceMs", "4000"),
];
