//! The changes that a standby makes to the planner's inputs.
//!
//! The manifest makes a standby only of a new ensemble. From then on the status decides, or the
//! members' volumes if that is lost. So `spec.follow` cannot overwrite a history, and its removal
//! cannot begin one. An ensemble whose own history was deleted is new again.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use zoo::site::Reception;

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::sites::ids_text;
use crate::crd::standby::{FollowSpec, FollowState, FollowStatus, zxid_in};
use crate::membership::ServerId;
use crate::observed::standby::{FOLLOWING, Follow, is_standby_file};
use crate::observed::{Answer, Instance, Member, Observed, Outgoing, State};
use crate::plan::safety;
use crate::wanted::valid_spec::ValidSpec;

impl ValidSpec {
    /// Turns the default TLS off for a standby that calls its source's servers, because they do not
    /// know its CA.
    pub fn fit_tls_to_source(&mut self, status: Option<&ZooKeeperEnsembleStatus>) {
        let is_site = self.home.is_some() || self.site_secret(status).is_some();
        if self.is_standby_by(status) && !is_site {
            self.tls.goal.get_or_insert_default();
        }
    }
}

impl Observed {
    /// Decides if this is a standby. `marks` are those of the members' volumes.
    pub fn set_follow(
        &mut self,
        spec: Option<&FollowSpec>,
        recorded: Option<&FollowStatus>,
        marks: &[&str],
    ) {
        let mut record = recorded.cloned().unwrap_or_default();
        if let Some(zxid) = marks.iter().find(|it| **it != FOLLOWING) {
            (record.state, record.zxid) = (FollowState::Promoted, Some((*zxid).into()));
            // A new site on these volumes may well have another home than the one that they have
            // left: after a second disaster, its Secret even has the same name.
            let is_site = spec.is_some_and(|it| it.secret_name.is_some());
            record.detached |= is_site && recorded.is_none() && self.claims_of.is_some();
        }
        record.detached |= !record.is_standby() && spec.is_none();
        let is_known = recorded.is_some() || !marks.is_empty();
        let is_kept = !record.is_standby() || is_known && !self.was_led();
        self.follow = is_kept.then(|| Follow::of(record));
        let has_no_data = |it: &Member| !self.was_led() && it.instance == Instance::New;
        let is_new = self.initial.is_none() && self.members.is_empty() && self.follow.is_none();
        if spec.is_some() && is_new && !self.was_led()
            || self.must_not_lead(spec) && self.members.values().all(has_no_data)
        {
            (self.remembered, self.follow) = (None, Some(Follow::default()));
        }
        match (&mut self.follow, spec) {
            // It has a history, even before its first leader.
            (Some(Follow { record, .. }), _) if !record.is_standby() => {
                self.remembered = self.remembered.take().or(self.initial.clone());
            }
            (Some(Follow { record, .. }), Some(spec)) => {
                record.secret_name.clone_from(&spec.secret_name);
                if spec.servers != record.servers {
                    (record.servers, record.source_zxid) = (spec.servers.clone(), None);
                }
            }
            _ => {}
        }
    }

    /// Records the home of a site. Members whose ids it no longer offers make way for new ones.
    /// They stay while none follows, or home refuses them: they serve the readers, and may have
    /// writes that a new home lacks.
    pub(crate) fn set_home(&mut self, spec: &ValidSpec) {
        let answers = self.members.values().flat_map(|it| &it.answer);
        let serving = answers.filter(|it| it.state == State::Observer);
        let household = serving.clone().find_map(|it| it.household.clone());
        let follows = serving.count() > 0;
        if let Some(Follow { record, .. }) = &mut self.follow {
            record.home.clone_from(&spec.home);
            if let Some((household, home)) = household.zip(spec.home.as_ref()) {
                record.home_ensemble = household.ensemble.map(|id| format!("{id:#x}"));
                let others = household.sites.into_iter().filter(|it| it.0 != home.site);
                record.other_sites = others.map(|(name, ids)| (name, ids_text(&ids))).collect();
            }
        }
        if self.home().is_some() && follows && safety::confirmed(self).is_ok() {
            let ids = self.ids_for_members(spec.follow.as_ref());
            for (id, member) in &mut self.members {
                let contact = member.answer.as_ref().and_then(|it| it.home);
                let is_refused = contact.is_some_and(|it| it.reply.reception == Reception::Refused);
                if !ids.contains(&id.0) && !is_refused {
                    member.outgoing.get_or_insert(Outgoing::Requested);
                }
            }
        }
    }

    /// A promoted site that has just become a site again must not take its last home for the new
    /// one. It reads its Secret in the next pass.
    pub(crate) fn forget_former_home(&mut self) {
        if let Some(follow) = self.follow.as_mut().filter(|it| it.record.is_standby()) {
            follow.record.home = None;
        }
    }

    /// A standby's member reads its source's servers only when it starts. So a stale file calls for
    /// a restart, as an edit of the template does.
    pub(crate) fn outdate_stale_standbys(&mut self) {
        if self.standby().is_none() {
            return;
        }
        for (_, member) in &mut self.members {
            if member.stale_file {
                (member.template_hash, member.manifest_hash) = (None, Some(String::new()));
            }
        }
    }

    /// Takes the answers of the source's voters.
    pub fn set_source(&mut self, answers: &[Answer]) {
        let (own, now) = (self.best_copy().map(|(zxid, _)| zxid), self.recovery.now);
        let is_served = self.members.values().any(Member::serves);
        let Some(Follow {
            record,
            leader_zxid,
            ..
        }) = &mut self.follow
        else {
            return;
        };
        let leaders = answers.iter().filter(|it| it.state == State::Leader);
        *leader_zxid = leaders.map(|it| it.zxid).max();
        if !record.is_standby() {
            return;
        }
        let serves = is_served || answers.iter().any(|it| it.state != State::NotServing);
        record.state = match serves || answers.len() > record.servers.len() / 2 {
            true => FollowState::SourceRuns,
            false => FollowState::SourceDown,
        };
        record.zxid = own.map(|it| format!("{it:#x}"));
        // Under load the standby may always be behind this reading, but not behind the one before.
        let before = zxid_in(&record.source_zxid);
        if before.is_some() && own >= before {
            record.complete_until.clone_from(&record.source_seen_at);
        }
        if let Some(zxid) = leader_zxid.filter(|it| Some(*it) >= before) {
            (record.source_zxid, record.source_seen_at) =
                (Some(format!("{zxid:#x}")), Some(Time(now)));
        }
    }

    /// Takes a member's `zoo.cfg`, and judges it if it is that of a standby.
    pub fn note_standby_file(&mut self, id: ServerId, zoo_cfg: &str) {
        let wanted = self.standby_list(id).map(|it| it.lines());
        if let (Some(follow), Some(member)) = (&mut self.follow, self.members.get_mut(&id))
            && is_standby_file(zoo_cfg)
        {
            follow.unpromoted.push(id);
            let listed = zoo_cfg.lines().filter(|it| it.starts_with("server."));
            member.stale_file = wanted.is_none_or(|wanted| !listed.eq(wanted));
        }
    }
}
