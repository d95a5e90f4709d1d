//! Limits how many ensembles are updated to a new release of the operator at a time, so that a bad
//! release harms few of them.
//!
//! An ensemble keeps its slot until all its members are back. If one never comes back the slot
//! stays taken, and the other ensembles keep the previous release. The status records who has an
//! update slot, so a new process continues with the same ensembles.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use crate::observed::{Observed, UpdateSlot};
use crate::plan;
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

use super::queue::Key;

/// The ensembles that are being updated. Clones share them.
#[derive(Clone, Debug)]
pub struct UpdateSlots {
    at_once: usize,
    taken: Arc<Mutex<BTreeSet<Key>>>,
}

impl UpdateSlots {
    /// Allows this many ensembles at a time.
    pub(crate) fn new(at_once: usize) -> Self {
        let taken = Arc::default();
        Self { at_once, taken }
    }

    /// Restores the slot of an ensemble whose update an earlier process has begun.
    pub(crate) fn resume(&self, key: Key) {
        self.taken().insert(key);
    }

    /// Takes the slot from an ensemble that is gone, paused, or not managed by this operator.
    pub(crate) fn give_back(&self, key: &Key) {
        self.taken().remove(key);
    }

    /// Takes an update slot for the ensemble if it is about to restart a member, and gives it back
    /// once all members are back.
    pub(crate) fn of(
        &self,
        spec: &ValidSpec,
        desired: &Desired,
        observed: &Observed,
    ) -> UpdateSlot {
        let key = Key {
            namespace: spec.namespace.clone(),
            name: spec.name.clone(),
        };
        let plan = plan::next(spec, desired, observed);
        let next = plan.next.as_ref();
        let restarts = next.is_some_and(|step| plan::is_for_release(desired, observed, step));
        let mut taken = self.taken();
        // Other pending work may never finish, for example a volume that cannot be expanded. Other
        // ensembles need not wait for that.
        if spec.paused
            || spec.suspended
            || !restarts && !plan.waits_for_canary() && observed.is_whole()
        {
            taken.remove(&key);
            return UpdateSlot::NotNeeded;
        }
        if taken.contains(&key) {
            return UpdateSlot::Ours;
        }
        if !restarts {
            return UpdateSlot::NotNeeded;
        }
        if taken.len() >= self.at_once {
            return UpdateSlot::Behind(taken.iter().map(ToString::to_string).collect());
        }
        // A member that is sick already may never be ready, and the slot would stay taken.
        let mut members = next.iter().flat_map(|it| it.restarts());
        if !members.any(|id| observed.ready(*id)) {
            return UpdateSlot::NotNeeded;
        }
        taken.insert(key);
        UpdateSlot::Ours
    }

    fn taken(&self) -> std::sync::MutexGuard<'_, BTreeSet<Key>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use kube::Client;
    use kube::client::Body;
    use kube::core::error_boundary::InvalidObject;
    use serde_json::{Value, json};

    use super::*;
    use crate::contact::Contact;
    use crate::crd::ZooKeeperEnsemble;
    use crate::kubernetes::context::{Context, ReconcileCache, View};
    use crate::kubernetes::controller::tell_unreadable;
    use crate::kubernetes::objects::names;
    use crate::kubernetes::pass::pass;
    use crate::kubernetes::{Settings, members};
    use crate::membership::{Membership, Role, Server, ServerId};
    use crate::observed::query::Report;
    use crate::observed::{Answer, Instance, State};
    use crate::plan::{carry_out, next};
    use crate::reconfigure::{Change, ReconfigError};
    use crate::wanted::desired::desired;

    /// An ensemble at rest, and its manifest under the next release.
    fn ensemble(name: &str) -> (Observed, ValidSpec) {
        let manifest = format!(
            "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {{name: {name}, namespace: ns}}, spec: {{}}}}"
        );
        let spec = crate::wanted::validate::parse(&manifest)
            .and_then(|ensemble| crate::wanted::validate::validate(&ensemble))
            .unwrap();
        let mut world = Observed::default();
        carry_out(&spec, &desired(&spec), &mut world);
        let release_image = Some("node:2".into());
        let spec = ValidSpec {
            release_image,
            ..spec
        };
        (world, spec)
    }

    fn slot(slots: &UpdateSlots, (world, spec): &(Observed, ValidSpec)) -> UpdateSlot {
        slots.of(spec, &desired(spec), world)
    }

    #[test]
    fn the_first_ensemble_that_does_not_come_back_halts_the_rest() {
        let slots = UpdateSlots::new(1);
        let (mut a, mut b) = (ensemble("a"), ensemble("b"));
        assert_eq!(slot(&slots, &a), UpdateSlot::Ours);
        let behind = UpdateSlot::Behind(vec!["ns/a".into()]);
        assert_eq!(slot(&slots, &b), behind);

        // One of its members is restarted and stays down.
        let member = a.0.members.get_mut(&ServerId(1)).unwrap();
        (member.instance, member.answer) = (Instance::Failed, None);
        member.template_hash = Some(desired(&a.1).voter.hash);
        assert_eq!(next(&a.1, &desired(&a.1), &a.0).next, None);
        assert_eq!(slot(&slots, &a), UpdateSlot::Ours);
        assert_eq!(slot(&slots, &b), behind);

        carry_out(&a.1, &desired(&a.1), &mut a.0);
        assert_eq!(slot(&slots, &a), UpdateSlot::NotNeeded);
        assert_eq!(slot(&slots, &b), UpdateSlot::Ours);
        b.1.paused = true;
        assert_eq!(
            slot(&slots, &b),
            UpdateSlot::NotNeeded,
            "a pause may be long"
        );
    }

    #[test]
    fn an_ensemble_that_cannot_be_restarted_takes_no_slot() {
        let slots = UpdateSlots::new(1);
        let (mut sick, well) = (ensemble("sick"), ensemble("well"));
        sick.0.members.get_mut(&ServerId(1)).unwrap().answer = None;
        assert_eq!(slot(&slots, &sick), UpdateSlot::NotNeeded);
        let fix = next(&sick.1, &desired(&sick.1), &sick.0).next;
        let id = ServerId(1);
        assert_eq!(fix, Some(plan::Step::Restart { id }));
        assert_eq!(slot(&slots, &well), UpdateSlot::Ours);
        // Now the release is a canary, and the member may be well in a moment.
        assert_eq!(
            slot(&slots, &sick),
            UpdateSlot::Behind(vec!["ns/well".into()])
        );
    }

    #[test]
    fn what_is_left_to_do_when_all_members_are_back_holds_nobody_up() {
        let slots = UpdateSlots::new(1);
        let (mut a, b) = (ensemble("a"), ensemble("b"));
        assert_eq!(slot(&slots, &a), UpdateSlot::Ours);
        let hash = desired(&a.1).voter.hash;
        for member in a.0.members.values_mut() {
            // Many storage classes do not support expansion.
            (member.template_hash, member.undersized) = (Some(hash.clone()), true);
        }
        let id = ServerId(1);
        let left = next(&a.1, &desired(&a.1), &a.0).next;
        assert_eq!(left, Some(plan::Step::GrowVolume { id }));
        slot(&slots, &a);
        assert_eq!(slot(&slots, &b), UpdateSlot::Ours);
    }

    /// Members that all give the same answer, or none.
    struct Members(Option<Report>);

    impl members::Members for Members {
        async fn ask(&self, _: &Contact) -> Option<Report> {
            self.0.clone()
        }

        async fn reconfigure(
            &self,
            _: &[Contact],
            _: &str,
            _: &Change,
        ) -> Result<(), ReconfigError> {
            Err(ReconfigError::Nobody)
        }
    }

    /// An operator whose API server serves these objects, by the end of their path, and rejects
    /// everything else.
    fn context(objects: Vec<(&'static str, Value)>, report: Option<Report>) -> Context<Members> {
        let service = tower::service_fn(move |request: http::Request<Body>| {
            let path = request.uri().path();
            let found = objects.iter().find(|(end, _)| path.ends_with(end));
            let refusal = json!({"status": "Failure", "message": "no", "reason": "TooManyRequests", "code": 429});
            let (code, answer) = found.map_or((429, &refusal), |(_, object)| (200, object));
            let body = Body::from(answer.to_string().into_bytes());
            let response = http::Response::builder().status(code).body(body);
            async { response }
        });
        let settings = Settings {
            node_image: "node:2".into(),
            zke_image: "zke:1".into(),
            cluster_domain: "cluster.local".into(),
            namespace: None,
            operator: Some("ns/op".into()),
            cluster_sets_users: false,
            any_pod_overrides: false,
        };
        Context::new(Client::new(service, "ns"), Members(report), settings)
    }

    #[tokio::test]
    async fn a_restart_that_is_refused_again_and_again_holds_nobody_up() {
        let labels = json!({
            "zookeeper.ensemble.dev/ensemble": "a", "zookeeper.ensemble.dev/ensemble-uid": "u",
            "zookeeper.ensemble.dev/role": "voter", "zookeeper.ensemble.dev/id": "1",
        });
        let owner =
            json!({"apiVersion": "v1", "kind": "ZooKeeperEnsemble", "name": "a", "uid": "u"});
        let object = json!({
            "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble",
            "metadata": {"name": "a", "namespace": "ns", "uid": "u"}, "spec": {"voters": {"replicas": 1}},
        });
        let pod = json!({
            "metadata": {"name": "a-1", "namespace": "ns", "uid": "p", "labels": labels, "ownerReferences": [owner]},
            "status": {"podIP": "10.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]},
        });
        let claim = json!({"metadata": {"name": "data-a-1", "namespace": "ns", "labels": labels}, "spec": {}});
        let file = "db.autocreate=false\nserver.1:a-1:2888:3888\n";
        let config = json!({"metadata": {"name": "a-1.zoo.cfg"}, "data": {"zoo.cfg": file}});
        let id = ServerId(1);
        let address = names::address("a", "ns", "cluster.local", id);
        let role = Role::Voter;
        let report = Report {
            id: Some(id),
            certificates: Vec::new(),
            answer: Answer {
                state: State::Leader,
                zxid: 1 << 32,
                config_version: Some(0),
                ..Answer::default()
            },
            membership: Some(Membership {
                version: 0,
                servers: [(id, Server { role, address })].into(),
            }),
        };
        let mut view = View::default();
        let seen = &mut view.seen;
        seen.pods = vec![Arc::new(serde_json::from_value(pod.clone()).unwrap())];
        seen.claims = vec![Arc::new(serde_json::from_value(claim.clone()).unwrap())];
        seen.configs = vec![Arc::new(serde_json::from_value(config.clone()).unwrap())];
        let list = |items: Vec<Value>| json!({"metadata": {}, "items": items});
        let objects = vec![
            ("/a", object.clone()),
            ("/a/status", object.clone()),
            ("/pods", list(vec![pod])),
            ("/persistentvolumeclaims", list(vec![claim])),
            ("/configmaps", list(vec![config])),
        ];
        let unread = objects.iter().filter(|(end, _)| *end != "/pods");
        let unread = unread.cloned().collect();
        let a: Arc<ZooKeeperEnsemble> = Arc::new(serde_json::from_value(object).unwrap());
        let behind = UpdateSlot::Behind(vec!["ns/a".into()]);
        for objects in [objects, unread] {
            let ctx = context(objects, Some(report.clone()));
            let cache = &mut ReconcileCache::default();
            let mut slots = Vec::new();
            for _ in 0..3 {
                let now = Timestamp::UNIX_EPOCH;
                let outcome = pass(&ctx, Arc::clone(&a), view.clone(), cache, now).await;
                let done = outcome.map(|outcome| outcome.done);
                assert!(!matches!(done, Ok(None | Some(Ok(())))), "{done:?}");
                slots.push(slot(&ctx.turns, &ensemble("b")));
            }
            assert_eq!(slots, [behind.clone(), behind.clone(), UpdateSlot::Ours]);
        }
    }

    #[tokio::test]
    async fn who_is_left_alone_holds_nobody_up() {
        let left_alone = [
            // It may wait for a pod on a lost node.
            json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}}),
            json!({"status": {"keeper": {"operator": "ns/other"}}}),
            // Its claim below has lost a label, and nothing happens until the label is back.
            json!({"spec": {"updatePolicy": {"pause": true}}}),
        ];
        let label = "zookeeper.ensemble.dev/ensemble";
        let claim = json!({"metadata": {"name": "data-a-1", "labels": {label: "a"}}});
        let mut view = View::default();
        let claim = serde_json::from_value(claim).unwrap();
        view.seen.claims.push(Arc::new(claim));
        let mut slots = Vec::new();
        for part in left_alone {
            let mut object = json!({
                "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble",
                "metadata": {"name": "a", "namespace": "ns"}, "spec": {},
                "status": {"updating": true},
            });
            for (field, value) in part.as_object().unwrap() {
                let fields = value.as_object().unwrap().clone();
                object[field].as_object_mut().unwrap().extend(fields);
            }
            let ctx = context(Vec::new(), None);
            let (namespace, name) = ("ns".into(), "a".into());
            ctx.turns.resume(Key { namespace, name });
            let a = Arc::new(serde_json::from_value(object).unwrap());
            let (view, cache) = (view.clone(), &mut ReconcileCache::default());
            // Most of the pass fails, which does not matter here.
            let _ = pass(&ctx, a, view, cache, Timestamp::UNIX_EPOCH).await;
            slots.push(slot(&ctx.turns, &ensemble("b")));
        }
        assert_eq!(
            slots,
            [UpdateSlot::Ours, UpdateSlot::Ours, UpdateSlot::Ours]
        );
    }

    #[tokio::test]
    async fn who_cannot_be_read_any_more_holds_nobody_up() {
        let ctx = context(Vec::new(), None);
        let (namespace, name) = ("ns".into(), "a".into());
        let key = Key { namespace, name };
        ctx.turns.resume(key.clone());
        let (error, metadata) = ("no such field".into(), Default::default());
        let invalid = InvalidObject { error, metadata };
        tell_unreadable(&ctx, key, ReconcileCache::default(), invalid).await;
        assert_eq!(slot(&ctx.turns, &ensemble("b")), UpdateSlot::Ours);
    }
}
