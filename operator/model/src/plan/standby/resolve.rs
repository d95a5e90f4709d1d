//! The changes that a standby makes to the planner's inputs.
//!
//! The manifest makes a standby only of a new ensemble. From then on the status decides, or the
//! members' volumes if that is lost. So `spec.follow` cannot overwrite a history, and its removal
//! cannot begin one.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::standby::{FollowSpec, FollowState, FollowStatus, zxid_in};
use crate::membership::ServerId;
use crate::observed::standby::{FOLLOWING, Follow, is_standby_file};
use crate::observed::{Answer, Member, Observed, State};
use crate::wanted::cluster::Cluster;

impl Cluster {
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
        let begins = spec.is_some() && self.initial.is_none() && self.members.is_empty();
        let mut record = recorded.cloned().unwrap_or_default();
        if let Some(zxid) = marks.iter().find(|it| **it != FOLLOWING) {
            (record.state, record.zxid) = (FollowState::Promoted, Some((*zxid).into()));
        }
        if !record.is_standby() {
            // It has a history, even before its first leader.
            self.remembered = self.remembered.take().or(self.initial.clone());
        } else if self.was_led() || !(begins || recorded.is_some() || !marks.is_empty()) {
            return;
        } else if let Some(spec) = spec.filter(|it| it.servers != record.servers) {
            (record.servers, record.source_zxid) = (spec.servers.clone(), None);
        }
        self.follow = Some(Follow {
            record,
            ..Follow::default()
        });
    }

    /// Records the home of a site.
    pub(crate) fn set_home(&mut self, cluster: &Cluster) {
        if let Some(follow) = &mut self.follow {
            follow.record.home.clone_from(&cluster.home);
        }
    }

    /// Takes the answers of the source's voters.
    pub fn set_source(&mut self, answers: &[Answer]) {
        let (own, now) = (self.positions().max(), self.recovery.now);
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
