//! How far the history has come. A disk that is put back to a snapshot cannot know that it was, so
//! the operator remembers it, and tells the servers.

use zoo::history::{AT_LEAST, ENSEMBLE, parse};

use crate::crd::recovery::HistoryStatus;
use crate::observed::Observed;
use crate::wanted::valid_spec::ValidSpec;

impl Observed {
    /// The record, brought up to the leader's answer. Voters without volumes and standbys have
    /// none: they may take up another history without a recovery.
    pub fn history(&self, spec: &ValidSpec) -> Option<HistoryStatus> {
        if spec.voters.storage.ephemeral || self.standby().is_some() {
            return None;
        }
        let leader = self.leader().and_then(|id| self.members.get(&id));
        let seen = leader.and_then(|leader| {
            Some(HistoryStatus {
                ensemble: format!("{:#x}", leader.answer.as_ref()?.ensemble?),
                zxid: format!("{:#x}", self.leader_zxid()?),
            })
        });
        let recorded = self.recovery.history.clone();
        let is_news = |seen: &HistoryStatus| {
            let old = recorded.iter().find(|it| it.ensemble == seen.ensemble);
            old.is_none_or(|old| parse(&old.zxid) < parse(&seen.zxid))
        };
        seen.filter(is_news).or(recorded)
    }

    /// The keys of `zoo.cfg` that hold a starting member to that history.
    pub fn history_keys(&self, spec: &ValidSpec) -> impl Iterator<Item = (String, String)> {
        let keys = |it: HistoryStatus| [(ENSEMBLE.into(), it.ensemble), (AT_LEAST.into(), it.zxid)];
        self.history(spec).into_iter().flat_map(keys)
    }
}
