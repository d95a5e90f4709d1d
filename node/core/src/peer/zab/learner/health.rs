//! What a learner tells its leader about its tree. An observer master passes none of this on.

use super::Learner;
use crate::peer::core::Context;
use crate::peer::effect::{Digests, Effect, Leave, Notice};
use crate::proto::quorum::{Health, Packet};
use crate::zxid::Zxid;

/// The state of these reports on one connection.
#[derive(Debug, Default)]
pub(super) struct Reports {
    /// The limit that the leader knows.
    tree_limit: Option<usize>,
    /// The transaction whose digest the leader waits for.
    asked: Option<Zxid>,
    /// The zxid of the leader's snapshot, if the tree has begun as that.
    pub(super) snapshot: Option<Zxid>,
}

impl Learner {
    pub(super) fn report_tree_limit(&mut self, cx: &mut Context<'_>) {
        if let Some(&bytes) = cx.core.tree_limits.get(&cx.core.my_id)
            && self.reports.tree_limit.replace(bytes) != Some(bytes)
        {
            self.report(cx, Health::TreeLimit(bytes));
        }
    }

    /// Answers only from a disk that works, and not before a stop. The leader relies on those who
    /// agree to keep the quorum while another server is repaired.
    pub(crate) fn report_digests(&mut self, cx: &mut Context<'_>, digests: &Digests) {
        let is_unfit = cx.core.is_standby() || cx.core.disk_blocked || cx.core.is_stopping;
        if is_unfit || !self.has_judge() {
            return;
        }
        match digests.noted {
            Some((zxid, digest))
                if self.reports.asked == Some(zxid) && cx.core.history.is_durable_to(zxid) =>
            {
                self.reports.asked = None;
                self.report(cx, Health::Copied(digests.provenance.copied_to));
                if let Some(snapshot) = self.reports.snapshot {
                    self.report(cx, Health::Snapshot(snapshot));
                }
                for run in &digests.provenance.agreed {
                    self.report(cx, Health::Agreed(*run.start(), *run.end()));
                }
                self.report(cx, Health::Digest(zxid, digest));
            }
            _ if digests.has_mismatch == Some(true) => self.report(cx, Health::Mismatch),
            _ => {}
        }
    }

    /// Takes back an answer that the leader may still hold.
    pub(crate) fn report_stop(&self, cx: &mut Context<'_>) {
        if self.has_judge() {
            self.report(cx, Health::Stopping);
        }
    }

    fn has_judge(&self) -> bool {
        self.is_broadcasting() && self.feature_level.is_extended()
    }

    pub(super) fn health(&mut self, cx: &mut Context<'_>, health: Health) -> Result<(), Leave> {
        match health {
            Health::AskDigest(zxid) if zxid == cx.core.history.applied() => {
                self.reports.asked = Some(zxid);
                cx.effects.push(Notice::NoteDigest(zxid));
            }
            // Until the first write, the same tree can also go by the start of the epoch.
            Health::AskDigest(_) => {}
            Health::Diverged(zxid) if !cx.core.is_standby() => {
                cx.effects.push(Effect::StartOver(zxid))
            }
            Health::Diverged(_)
            | Health::TreeLimit(_)
            | Health::Mismatch
            | Health::Digest(..)
            | Health::Copied(_)
            | Health::Snapshot(_)
            | Health::Agreed(..)
            | Health::Stopping => {
                return Err(self.unexpected(&Packet::Health(health)));
            }
        }
        Ok(())
    }

    fn report(&self, cx: &mut Context<'_>, health: Health) {
        if self.feature_level.is_extended() && self.master.is_none() {
            self.send(Packet::Health(health), cx.effects);
        }
    }
}
