//! Tells from the caches how soon an ensemble needs a pass. Pure. It only orders the passes, so no
//! step depends on it.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::crd::ZooKeeperEnsemble;
use crate::kubernetes::objects_view::{condition, id_of};
use crate::membership::ServerId;

/// The classes of ensembles, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// It has lost its leader or its quorum.
    Leaderless,
    /// A member has no ready pod.
    Degraded,
    /// It is whole, has never served, or is not to be repaired.
    Routine,
}

impl Urgency {
    pub(crate) const ALL: [Self; 3] = [Self::Leaderless, Self::Degraded, Self::Routine];

    /// Compares the last status with the pods. These also show what was lost while no operator ran.
    pub(crate) fn of(ensemble: &ZooKeeperEnsemble, pods: &[Arc<Pod>]) -> Self {
        let is_left_alone = ensemble.spec.suspended
            || ensemble.spec.update_policy.pause
            || ensemble.metadata.deletion_timestamp.is_some();
        let Some(status) = ensemble.status.as_ref().filter(|_| !is_left_alone) else {
            return Self::Routine;
        };
        let ready = pods.iter().filter(|pod| is_ready(pod));
        let ready: Vec<ServerId> = ready.filter_map(|pod| id_of(pod.labels())).collect();
        let is_up = |id: &u32| ready.contains(&ServerId(*id));
        let is_whole = if status.is_standby() {
            status.members.iter().all(|it| is_up(&it.id))
        } else if let Some(known) = &status.membership {
            let up = known.voters.iter().filter(|id| is_up(id)).count();
            if up <= known.voters.len() / 2 || !status.leader.as_ref().is_some_and(is_up) {
                return Self::Leaderless;
            }
            known.voters.iter().chain(&known.observers).all(is_up)
        } else {
            return Self::Routine;
        };
        if is_whole {
            Self::Routine
        } else {
            Self::Degraded
        }
    }
}

fn is_ready(pod: &Pod) -> bool {
    condition::is_ready(pod) && !condition::is_terminating(pod) && !condition::has_ended(pod)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Urgency::{Degraded, Leaderless, Routine};
    use super::*;
    use crate::crd::status::MembershipStatus;
    use crate::kubernetes::objects::names;

    /// Voters 1 to 3, and observer 4.
    fn led_by(leader: Option<u32>) -> ZooKeeperEnsemble {
        let manifest = "{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {name: demo}, spec: {}}";
        let mut ensemble = crate::wanted::validate::parse(manifest).unwrap();
        let status = ensemble.status.get_or_insert_default();
        status.leader = leader;
        status.membership = Some(MembershipStatus {
            version: None,
            voters: vec![1, 2, 3],
            observers: vec![4],
        });
        ensemble
    }

    /// One letter for each member: ready, unready, terminating, failed, or `-` without a pod.
    fn pods(states: &str) -> Vec<Arc<Pod>> {
        let pod = |(id, state): (u32, char)| {
            let deleted = (state == 't').then_some("2026-01-01T00:00:00Z");
            let ready = if state == 'u' { "False" } else { "True" };
            let pod = json!({
                "metadata": {"labels": {names::ID: id.to_string()}, "deletionTimestamp": deleted},
                "status": {"phase": (state == 'f').then_some("Failed"), "conditions": [{"type": "Ready", "status": ready}]},
            });
            Arc::new(serde_json::from_value(pod).unwrap())
        };
        (1..)
            .zip(states.chars())
            .filter(|it| it.1 != '-')
            .map(pod)
            .collect()
    }

    #[test]
    fn the_pods_tell_of_a_loss_before_the_status_does() {
        let cases = [
            ("rrrr", Routine),
            ("rrr-", Degraded),
            ("rurr", Degraded),
            ("rtrr", Degraded),
            ("rfrr", Degraded),
            ("-rrr", Leaderless),
            ("r--r", Leaderless),
        ];
        for (states, urgency) in cases {
            assert_eq!(
                Urgency::of(&led_by(Some(1)), &pods(states)),
                urgency,
                "{states}"
            );
        }
        assert_eq!(Urgency::of(&led_by(None), &pods("rrrr")), Leaderless);
    }

    #[test]
    fn new_suspended_and_paused_ensembles_are_not_urgent() {
        let changes: [fn(&mut ZooKeeperEnsemble); 4] = [
            |it| it.status = None,
            |it| it.status = Some(Default::default()),
            |it| it.spec.suspended = true,
            |it| it.spec.update_policy.pause = true,
        ];
        for change in changes {
            let mut ensemble = led_by(None);
            change(&mut ensemble);
            assert_eq!(Urgency::of(&ensemble, &[]), Routine);
        }
    }
}
