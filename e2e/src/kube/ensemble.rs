//! A `ZooKeeperEnsemble` on the cluster, as a user works with it: its manifest, `kubectl scale` and
//! its status.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::kube::namespace::{Namespace, condition};

/// The full name of the resource, for kubectl.
pub const KIND: &str = "zookeeperensembles.zookeeper.ensemble.dev";
/// The members' port for clients.
pub const CLIENT_PORT: u16 = 2181;

/// Contents of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// Number of voters.
    pub voters: u32,
    /// Number of observers.
    pub observers: u32,
    /// Additional lines of YAML for `spec`, indented by two spaces. May be empty.
    pub more: String,
}

impl Wanted {
    /// This many voters and observers, and defaults for everything else.
    #[must_use]
    pub fn new(voters: u32, observers: u32) -> Self {
        Self {
            voters,
            observers,
            more: String::new(),
        }
    }

    /// The manifest of an ensemble with this name.
    #[must_use]
    pub fn manifest(&self, name: &str) -> String {
        let Self {
            voters,
            observers,
            more,
        } = self;
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata:\n  name: {name}\nspec:\n  \
             voters:\n    replicas: {voters}\n  observers:\n    replicas: {observers}\n{more}"
        )
    }
}

/// A member in the status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's server id.
    pub id: u32,
    /// `voter` or `observer`.
    pub role: String,
    /// `leader`, `follower`, `observer`, or the reason why it is none of them.
    pub state: String,
}

/// The ensemble as `kubectl get -o json` shows it.
#[derive(Clone, Debug, PartialEq)]
pub struct Seen(pub Value);

impl Seen {
    /// The members, by id.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let member = |value: &Value| Member {
            id: value["id"].as_u64().unwrap_or_default() as u32,
            role: text(&value["role"]),
            state: text(&value["state"]),
        };
        let members = self.0["status"]["members"].as_array();
        members.into_iter().flatten().map(member).collect()
    }

    /// Number of members in this state.
    #[must_use]
    pub fn count(&self, state: &str) -> usize {
        let members = self.members();
        members.iter().filter(|m| m.state == state).count()
    }

    /// The leader's server id.
    #[must_use]
    pub fn leader(&self) -> Option<u32> {
        let leader = self.0["status"]["leader"].as_u64()?;
        u32::try_from(leader).ok().filter(|id| *id > 0)
    }

    /// True if the condition is `True` and describes the current spec.
    #[must_use]
    pub fn holds(&self, kind: &str) -> bool {
        self.is_current() && condition(&self.0, kind)
    }

    /// The condition of this kind, whatever its status is.
    #[must_use]
    pub fn condition(&self, kind: &str) -> Option<&Value> {
        let mut conditions = self.0["status"]["conditions"].as_array()?.iter();
        conditions.find(|condition| condition["type"] == kind)
    }

    /// True if the status describes the current spec.
    #[must_use]
    pub fn is_current(&self) -> bool {
        let generation = &self.0["metadata"]["generation"];
        !generation.is_null() && self.0["status"]["observedGeneration"] == *generation
    }

    /// The plan's summary, in one line.
    #[must_use]
    pub fn summary(&self) -> &str {
        self.0["status"]["plan"]["summary"]
            .as_str()
            .unwrap_or_default()
    }

    /// True if the ensemble is ready and there is nothing left to do.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.holds("Ready") && self.summary() == "At rest"
    }

    /// Number of planned leader changes so far, and number of all others.
    #[must_use]
    pub fn leader_changes(&self) -> (u64, u64) {
        let changes = &self.0["status"]["leaderChanges"];
        let number = |kind: &str| changes[kind].as_u64().unwrap_or_default();
        (number("planned"), number("unplanned"))
    }
}

/// An ensemble in a test's namespace.
#[derive(Clone, Debug)]
pub struct Ensemble<'a> {
    /// The namespace that contains the ensemble.
    pub namespace: &'a Namespace<'a>,
    /// The ensemble's name.
    pub name: String,
}

impl<'a> Ensemble<'a> {
    /// Applies the manifest of a new ensemble, without waiting for it.
    pub fn create(namespace: &'a Namespace<'a>, name: &str, wanted: &Wanted) -> Result<Self> {
        let ensemble = Self {
            namespace,
            name: name.to_owned(),
        };
        ensemble.apply(wanted)?;
        Ok(ensemble)
    }

    /// Applies a changed manifest, without waiting for the result.
    pub fn apply(&self, wanted: &Wanted) -> Result<()> {
        self.namespace.apply(&wanted.manifest(&self.name)).map(drop)
    }

    /// Changes the spec with a JSON merge patch, without waiting for the result.
    pub fn patch(&self, spec: &Value) -> Result<()> {
        let patch = serde_json::json!({ "spec": spec }).to_string();
        let arguments = ["patch", KIND, &self.name, "--type=merge", "--patch", &patch];
        self.namespace.kubectl(&arguments).map(drop)
    }

    /// Sets the number of observers with `kubectl scale`, without waiting for the result.
    pub fn scale(&self, observers: u32) -> Result<()> {
        let replicas = format!("--replicas={observers}");
        let arguments = ["scale", KIND, &self.name, &replicas];
        self.namespace.kubectl(&arguments).map(drop)
    }

    /// Reads the current state of the ensemble.
    pub fn see(&self) -> Result<Seen> {
        let object = self.namespace.get(KIND, &self.name)?;
        object
            .map(Seen)
            .with_context(|| format!("there is no ensemble {}", self.name))
    }

    /// Waits until `probe` finds something in the ensemble's state. The error contains the last
    /// state.
    pub fn wait<T>(
        &self,
        what: &str,
        max_wait: Duration,
        mut probe: impl FnMut(&Seen) -> Option<T>,
    ) -> Result<T> {
        self.namespace
            .wait(what, [KIND, &self.name], max_wait, |object| {
                probe(&Seen(object.clone()))
            })
    }

    /// Waits until the ensemble matches its spec and there is nothing left to do.
    pub fn wait_at_rest(&self, max_wait: Duration) -> Result<Seen> {
        let what = format!("ensemble {} to be at rest", self.name);
        self.wait(&what, max_wait, |seen| {
            seen.is_at_rest().then(|| seen.clone())
        })
    }

    /// The name of a member's pod.
    #[must_use]
    pub fn pod(&self, id: u32) -> String {
        format!("{}-{id}", self.name)
    }

    /// `host:port` of a member, by its pod's own host name.
    #[must_use]
    pub fn address(&self, id: u32) -> String {
        let (name, namespace) = (&self.name, &self.namespace.name);
        format!("{name}-{id}.{name}-headless.{namespace}.svc.cluster.local:{CLIENT_PORT}")
    }

    /// `host:port` of all members in the status.
    pub fn addresses(&self) -> Result<Vec<String>> {
        let members = self.see()?.members();
        Ok(members.iter().map(|m| self.address(m.id)).collect())
    }

    /// `host:port` of the voters in the status, by their pods' own host names.
    pub fn voters(&self) -> Result<Vec<String>> {
        let members = self.see()?.members();
        let voters = members.iter().filter(|m| m.role == "voter");
        Ok(voters.map(|m| self.address(m.id)).collect())
    }

    /// The connect string in the ensemble's ConfigMap.
    pub fn connect(&self) -> Result<String> {
        let config = self.namespace.get("configmap", &self.name)?;
        let connect = config.and_then(|it| Some(it["data"]["connect"].as_str()?.to_owned()));
        connect.with_context(|| format!("ConfigMap {} has no connect string", self.name))
    }

    /// `host:port` of one of the ensemble's Services: `client`, `observers`, or a member's id.
    #[must_use]
    pub fn service(&self, suffix: &str) -> String {
        let (name, namespace) = (&self.name, &self.namespace.name);
        format!("{name}-{suffix}.{namespace}.svc.cluster.local:{CLIENT_PORT}")
    }

    /// `host:port` of the headless Service, whose name resolves to all members, ready or not. It is
    /// best for a load, which finds out by itself which members serve.
    #[must_use]
    pub fn headless_service(&self) -> String {
        self.service("headless")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object() -> Value {
        json!({
            "metadata": {"generation": 2},
            "status": {
                "observedGeneration": 2,
                "conditions": [{"type": "Ready", "status": "True"}],
                "leader": 3,
                "leaderChanges": {"planned": 4, "unplanned": 1},
                "members": [{"id": 1, "role": "voter", "state": "follower"}, {"id": 3, "role": "voter", "state": "leader"}],
                "plan": {"summary": "At rest"},
            },
        })
    }

    #[test]
    fn a_status_is_at_rest_only_for_the_generation_that_it_answers() {
        let mut seen = Seen(object());
        assert!(seen.is_at_rest());
        seen.0["status"]["observedGeneration"] = 1.into();
        assert!(!seen.is_at_rest());
        assert!(!Seen(json!({"metadata": {}, "status": {}})).is_current());
    }

    #[test]
    fn members_and_the_leader_are_read() {
        let seen = Seen(object());
        assert_eq!(seen.leader(), Some(3));
        assert_eq!(seen.count("leader"), 1);
        assert_eq!(seen.leader_changes(), (4, 1));
        let ids: Vec<u32> = seen.members().iter().map(|m| m.id).collect();
        assert_eq!(ids, [1, 3]);
    }
}
