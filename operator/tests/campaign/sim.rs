//! Runs an operator in a world, step by step and with injected faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use operator::crd::ZooKeeperEnsemble;
use operator::crd::maintenance::REPLACE_ANNOTATION;
use operator::crd::spec::StorageSpec;
use operator::kubernetes::pass::Outcome;
use operator::membership::{Membership, Role, ServerId};
use operator::plan::{Plan, Reason};
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::validate;
use serde_json::{Value, json};

use super::api_model::{CUSTOM, Key, Shared, World, bytes};
use super::process::{Operator, Watch};
use super::{addresses, modes};

/// Counts for the report.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub runs: u64,
    pub passes: u64,
    pub requests: u64,
    pub crash_points: u64,
    pub transitions: u64,
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.runs += other.runs;
        self.passes += other.passes;
        self.requests += other.requests;
        self.crash_points += other.crash_points;
        self.transitions += other.transitions;
    }
}

/// A world and its operator.
pub struct Sim {
    pub world: Shared,
    pub operator: Operator,
    pub watch: Watch,
    pub last: Option<Outcome>,
    pub counts: Counts,
    /// The kinds of the steps that were taken.
    pub kinds: BTreeSet<&'static str>,
    lives: u64,
}

impl Sim {
    /// Starts an operator in a world.
    pub fn new(world: World, watch: Watch) -> Self {
        let lives = world.shown.keys().next_back().copied().unwrap_or_default() + 1;
        let world = Shared::new(world);
        let operator = Operator::start(&world, lives, watch);
        Self {
            world,
            operator,
            watch,
            last: None,
            counts: Counts::default(),
            kinds: BTreeSet::new(),
            lives,
        }
    }

    /// Kills the operator and starts another one with an empty memory.
    pub fn restart(&mut self, watch: Watch) {
        self.lives += 1;
        self.world.lock().alive.clear();
        self.watch = watch;
        self.operator = Operator::start(&self.world, self.lives, watch);
    }

    /// Runs one pass and lets a moment pass. Fails if a safety rule was broken.
    pub async fn step(&mut self) -> Result<(), String> {
        let outcome = self.operator.pass().await;
        if let Some(Err(error)) = &outcome {
            self.world
                .lock()
                .note(format!("the pass ends early: {error}"));
        }
        self.last = outcome.and_then(Result::ok);
        let done = self
            .last
            .iter()
            .filter(|it| matches!(it.done, Some(Ok(()))));
        self.kinds
            .extend(done.filter_map(|it| Some(it.plan.next.as_ref()?.kind())));
        self.counts.passes += 1;
        if !self.operator.lives() {
            self.restart(self.watch);
        }
        let mut world = self.world.lock();
        let violations = std::mem::take(&mut world.violations);
        if !violations.is_empty() {
            return Err(violations.join("; "));
        }
        if world.recorder.is_some() {
            world.record();
        }
        world.tick();
        match std::mem::take(&mut world.violations) {
            none if none.is_empty() => Ok(()),
            some => Err(some.join("; ")),
        }
    }

    pub async fn steps(&mut self, count: u64) -> Result<(), String> {
        for _ in 0..count {
            self.step().await?;
        }
        Ok(())
    }

    /// Runs until the world matches the spec and the operator has nothing left to do.
    pub async fn converge(&mut self) -> Result<(), String> {
        let mut why = String::new();
        for _ in 0..PASSES_MAX {
            self.step().await?;
            let rests =
                |plan: &Plan| plan.at_rest() && !matches!(plan.waiting, Some(Reason::Turn(_)));
            if !self.last.as_ref().is_some_and(|last| rests(&last.plan)) {
                continue;
            }
            match settled(&self.world.lock()) {
                Ok(()) => return Ok(()),
                Err(unsettled) => why = unsettled,
            }
        }
        let plan = self
            .last
            .as_ref()
            .map(|last| (last.plan.to_string(), &last.done));
        Err(format!(
            "no rest after {PASSES_MAX} passes: {plan:?}; {why}"
        ))
    }

    /// Runs until the status contains this text.
    pub async fn until_said(&mut self, words: &str) -> Result<(), String> {
        for _ in 0..PASSES_MAX {
            self.step().await?;
            if self.world.lock().says(words) {
                return Ok(());
            }
        }
        let status = self
            .world
            .lock()
            .ensemble_object()
            .map(|it| it["status"].to_string());
        Err(format!("the status never says {words:?}: {status:?}"))
    }

    /// Runs until this member is gone and others vote in its place.
    pub async fn until_succeeded(&mut self, id: ServerId) -> Result<(), String> {
        for _ in 0..PASSES_MAX {
            if self.world.lock().is_succeeded(id) {
                return Ok(());
            }
            self.step().await?;
        }
        Err(format!("member {id} stays"))
    }

    /// Checks that nothing is written at rest.
    pub async fn rest(&mut self) -> Result<(), String> {
        // Lagging caches and delayed writes of the status need some passes to settle.
        self.steps(RESTLESS_PASSES).await?;
        let before = self.world.lock().writes;
        self.steps(RESTING_PASSES).await?;
        let world = self.world.lock();
        let changed = world.store.last_change(&ensemble_key());
        // The status shows every 30 seconds that it is kept, and how far a backup or a site is
        // complete.
        let is_time = |it: &String| it.contains(".observedAt") || it.contains(".resourceVersion");
        let is_progress =
            changed.iter().all(is_time) || changed.iter().any(|it| it.contains(".completeUntil"));
        if world.writes <= before + u64::from(is_progress) {
            return Ok(());
        }
        Err(format!(
            "{} writes at rest; the ensemble's last change: {changed:?}",
            world.writes - before
        ))
    }

    /// Describes a failure in detail.
    pub fn tell(&self, what: &str, why: &str) -> String {
        let world = self.world.lock();
        let mut text = format!("{what}: {why}\n");
        let _ = writeln!(text, "{}", world.trace());
        let _ = writeln!(text, "committed: {:?}", world.ensemble.committed);
        for server in world.ensemble.servers.values() {
            let _ = writeln!(
                text,
                "member {} on {}: {:?}",
                server.id, server.node, server.mode
            );
        }
        for (uid, volume) in &world.volumes {
            let disk = &volume.disk;
            let _ = writeln!(
                text,
                "volume {uid} of {:?}: zxid {:x}, damaged {}",
                volume.identity, disk.zxid, volume.damaged
            );
        }
        if let Some(object) = world.ensemble_object() {
            let _ = writeln!(
                text,
                "spec: {}\nplan: {}",
                object["spec"], object["status"]["plan"]
            );
        }
        text
    }
}

impl World {
    /// The object of the ensemble.
    pub fn ensemble_object(&self) -> Option<&Value> {
        self.store.find(&ensemble_key()).map(AsRef::as_ref)
    }

    /// True if the status contains this text.
    pub fn says(&self, words: &str) -> bool {
        let object = self.ensemble_object();
        object.is_some_and(|it| it["status"].to_string().contains(words))
    }

    /// Creates the ensemble, as a user would.
    pub fn create_ensemble(&mut self, spec: Value) {
        let object = json!({
            "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble", "metadata": {}, "spec": spec,
        });
        self.store.create(&ensemble_key(), object).unwrap();
        self.note("the ensemble is created");
    }

    /// Edits the spec, as a user would.
    pub fn edit_spec(&mut self, change: impl FnOnce(&mut Value)) {
        self.store
            .edit(&ensemble_key(), |object| change(&mut object["spec"]));
        let spec = self
            .ensemble_object()
            .map(|object| object["spec"].to_string());
        self.note(format!("the spec is now {}", spec.unwrap_or_default()));
    }

    /// The target state, from the spec.
    pub fn wanted(&self) -> Result<ValidSpec, String> {
        let object = self.ensemble_object().ok_or("there is no ensemble")?;
        let ensemble: ZooKeeperEnsemble =
            serde_json::from_value(object.clone()).map_err(|error| error.to_string())?;
        validate(&ensemble).map_err(|problems| format!("{problems:?}"))
    }

    /// A member's pod.
    pub fn pod_key(id: u32) -> Key {
        Key::new("pods", "ns", &format!("demo-{id}"))
    }

    /// The claim of a member's data.
    pub fn claim_key(id: u32) -> Key {
        Key::new("persistentvolumeclaims", "ns", &format!("data-demo-{id}"))
    }

    /// The members of a role in the committed membership.
    pub fn members(&self, role: Role) -> Vec<ServerId> {
        self.ensemble
            .committed
            .iter()
            .flat_map(|committed| committed.with_role(role).collect::<Vec<_>>())
            .collect()
    }

    /// The names of the pods that a Service selects.
    pub fn behind(&self, service: &str) -> Vec<String> {
        let Some(service) = self.store.find(&Key::new("services", "ns", service)) else {
            return Vec::new();
        };
        let selector = service["spec"]["selector"]
            .as_object()
            .into_iter()
            .flatten();
        let selected = self.store.all("pods").filter(|(_, pod)| {
            let labels = &pod["metadata"]["labels"];
            selector.clone().all(|(key, value)| labels[key] == *value)
        });
        selected.map(|(key, _)| key.name.clone()).collect()
    }

    /// True if a member is gone and others vote.
    pub fn is_succeeded(&self, id: ServerId) -> bool {
        let voters = self.voters();
        !voters.is_empty() && !voters.contains(&id) && self.server(id).is_none()
    }

    /// The leader's id.
    pub fn leader(&self) -> Option<ServerId> {
        let leader = self.ensemble.leader.as_ref()?;
        self.ensemble
            .servers
            .get(leader)
            .map(|server| ServerId(server.id))
    }
}

/// The key of the ensemble's object.
pub fn ensemble_key() -> Key {
    Key::new(CUSTOM, "ns", "demo")
}

/// Checks that the world matches the spec.
pub fn settled(world: &World) -> Result<(), String> {
    let spec = world.wanted()?;
    let finish = spec.take_over.as_ref().map(|it| it.finish);
    match (finish, &world.ensemble.committed) {
        (Some(false), _) => modes::settled_seats(world, &spec)?,
        (None, None) if spec.follow.is_some() => modes::settled_standby(world, &spec)?,
        _ => settled_members(world, &spec)?,
    }
    if finish == Some(true) {
        modes::settled_placeholders(world)?;
    }
    modes::settled_aliases(world, &spec)?;
    settled_status(world)
}

fn settled_members(world: &World, spec: &ValidSpec) -> Result<(), String> {
    let committed = world.ensemble.committed.clone().unwrap_or_default();
    for role in [Role::Voter, Role::Observer] {
        let members = world.members(role);
        if members.len() != spec.role(role).replicas {
            return Err(format!(
                "{members:?} are {role}s, and {} are wanted",
                spec.role(role).replicas
            ));
        }
        if let Some(down) = members.iter().find(|id| !world.serves(**id)) {
            return Err(format!("member {down} does not serve"));
        }
    }
    // The pod of a lost node stays until the node is back or deleted.
    let stranded = |pod: &Value| {
        let node = pod["spec"]["nodeName"].as_str().unwrap_or_default();
        let away = world
            .machines
            .get(node)
            .is_some_and(|machine| machine.lost.is_some());
        away && !pod["metadata"]["deletionTimestamp"].is_null()
    };
    let pods = world
        .store
        .all("pods")
        .filter(|(_, pod)| !stranded(pod))
        .filter(|(key, _)| !modes::may_stay(world, spec, key))
        .filter(|(key, _)| spec.backup.is_none() || key.name != "demo-backup")
        .count();
    if pods != committed.servers.len() {
        return Err(format!(
            "{pods} pods for {} members",
            committed.servers.len()
        ));
    }
    settled_objects(world, spec, &committed)?;
    settled_shared(world, spec)
}

fn settled_status(world: &World) -> Result<(), String> {
    let status = &world.ensemble_object().ok_or("there is no ensemble")?["status"];
    let ready = status["conditions"].as_array().is_some_and(|conditions| {
        conditions
            .iter()
            .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
    });
    if !ready {
        return Err(format!("not Ready: {}", status["conditions"]));
    }
    let (health, conditions) = (
        &status["summary"]["health"],
        status["conditions"].as_array().into_iter().flatten(),
    );
    let fails = |kind: &str| {
        conditions
            .clone()
            .any(|it| it["type"] == kind && it["status"] == "False")
    };
    let has_failure = fails("BackedUp") || !status["plan"]["lastError"].is_null();
    if fails("Available") || health == "Down" || health == "Healthy" && has_failure {
        return Err(format!("the verdict is wrong: {}", status["summary"]));
    }
    let generation =
        &world.ensemble_object().ok_or("there is no ensemble")?["metadata"]["generation"];
    if status["observedGeneration"] != *generation {
        return Err(format!(
            "the status is of generation {}, not {generation}",
            status["observedGeneration"]
        ));
    }
    Ok(())
}

fn settled_objects(world: &World, spec: &ValidSpec, committed: &Membership) -> Result<(), String> {
    let mut complete = world.settings.complete(spec.clone());
    let status = world.ensemble_object().map(|it| it["status"].clone());
    let status =
        serde_json::from_value(status.unwrap_or_default()).map_err(|error| error.to_string())?;
    // A promoted site keeps its home's settings.
    complete.join_home(Some(&status));
    complete.tls.resume(Some(&status), &[]);
    if complete.tls.stage != complete.tls.target() {
        return Err(format!("TLS has stopped at: {}", complete.tls.stage));
    }
    let desired = operator::wanted::desired::desired(&complete);
    for (id, server) in &committed.servers {
        let pod = world
            .store
            .find(&World::pod_key(id.0))
            .ok_or(format!("member {id} has no pod"))?;
        let hash = &pod["metadata"]["annotations"]["zookeeper.ensemble.dev/template-hash"];
        if hash != desired.template(server.role).hash.as_str() {
            return Err(format!("member {id} runs an old template"));
        }
        if pod["metadata"]["labels"]["zookeeper.ensemble.dev/role"] != server.role.to_string() {
            return Err(format!(
                "the pod of member {id} says another role than {}",
                server.role
            ));
        }
        let labels = pod["metadata"]["labels"].as_object();
        let given = |text: &str| text.starts_with("given-");
        let labels = labels.into_iter().flatten().filter(|(key, _)| given(key));
        let labels: BTreeMap<String, Value> = labels
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let wanted = spec.role(server.role).pod.labels.iter();
        let wanted = wanted.filter(|(key, _)| given(key));
        if labels
            != wanted
                .map(|(key, value)| (key.clone(), json!(value)))
                .collect()
        {
            return Err(format!("the pod of member {id} has the labels {labels:?}"));
        }
        let claim = world
            .store
            .find(&World::claim_key(id.0))
            .ok_or(format!("member {id} has no claim"))?;
        if !claim["metadata"]["annotations"]["zookeeper.ensemble.dev/unborn"].is_null() {
            return Err(format!(
                "the claim of member {id} says that it has no volume"
            ));
        }
        settled_volumes(&spec.role(server.role).storage, claim, pod)
            .map_err(|why| format!("member {id} {why}"))?;
        let wanted = &spec.role(server.role).storage.size.0;
        let size = claim["status"]["capacity"]["storage"]
            .as_str()
            .unwrap_or_default();
        if bytes(size) < bytes(wanted) {
            return Err(format!(
                "the volume of member {id} is too small: {size:?} of {wanted:?}"
            ));
        }
    }
    Ok(())
}

fn settled_volumes(wanted: &StorageSpec, claim: &Value, pod: &Value) -> Result<(), &'static str> {
    let mut volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    if volumes.any(|it| it["name"] == "log") != wanted.log.is_some() {
        return Err("has its log in the wrong place");
    }
    if claim["spec"]["storageClassName"] != wanted.storage_class.as_deref().unwrap_or("standard") {
        return Err("has the wrong storage class");
    }
    match claim["metadata"]["annotations"][REPLACE_ANNOTATION].is_null() {
        true => Ok(()),
        false => Err("was to be replaced"),
    }
}

/// Checks that the shared objects exist if they should, and only then.
fn settled_shared(world: &World, valid_spec: &ValidSpec) -> Result<(), String> {
    let spec = &world.ensemble_object().ok_or("there is no ensemble")?["spec"];
    let enabled = |what: &str| spec[what]["enabled"] != json!(false);
    let (voters, observers) = (valid_spec.voters.replicas, valid_spec.observers.replicas);
    let budgets = enabled("podDisruptionBudget");
    let wanted = [
        ("services", "demo-headless", true),
        ("services", "demo-client", true),
        ("services", "demo-observers", true),
        ("configmaps", "demo", true),
        ("secrets", "demo-super", true),
        ("networkpolicies", "demo", enabled("networkPolicy")),
        ("poddisruptionbudgets", "demo-voters", budgets && voters > 1),
        (
            "poddisruptionbudgets",
            "demo-observers",
            budgets && observers > 0,
        ),
    ];
    for (resource, name, wanted) in wanted {
        let there = world.store.find(&Key::new(resource, "ns", name)).is_some();
        if there != wanted {
            return Err(format!("{resource} {name}: wanted {wanted}, there {there}"));
        }
    }
    addresses::settled(world)
}

/// More passes than any change takes: half an hour of the model's time.
const PASSES_MAX: u64 = 900;
const RESTLESS_PASSES: u64 = 35;
const RESTING_PASSES: u64 = 10;
