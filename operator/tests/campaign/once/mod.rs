//! Stories that are played once, most of them without crashes. Each checks something that a user
//! sees: an object, the status, an event or a metric.

mod absent_observers;
mod addresses;
mod backup;
mod buckets;
mod certificates;
mod chains;
mod closed;
mod foreign_servers;
mod in_place;
mod moves;
mod neighbours;
mod observers;
mod policies;
mod rebalance;
mod recovery;
mod releases;
mod reports;
mod returned;
mod rules;
mod running_pods;
mod seats;
mod settings;
mod shares;
mod stopped_rollouts;
mod storage;
mod summaries;
mod surroundings;
mod zones;

use serde_json::Value;

use super::api_model::{CUSTOM, Key, World, condition_is};
use super::process::Watch;
use super::scenarios::scenario;
use super::sim::Sim;
use super::stories::installed;
use super::tally::STACK_BYTES;

/// Plays a story on a thread with enough stack.
fn play(story: impl AsyncFnOnce() -> Result<(), String> + Send + 'static) {
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    let thread = thread.spawn(|| super::model::run(story())).unwrap();
    thread.join().unwrap().unwrap();
}

/// An ensemble that is at rest with this spec.
async fn running(spec: Value) -> Sim {
    let world = installed(&scenario("at rest", spec, Vec::new())).await;
    Sim::new(world, Watch::Fresh)
}

/// An ensemble that has just been applied to a cluster which `prepare` has set up.
fn applied(spec: Value, prepare: impl FnOnce(&mut World)) -> Sim {
    let mut world = World::new(NODES);
    prepare(&mut world);
    world.create_ensemble(spec);
    Sim::new(world, Watch::Fresh)
}

impl Sim {
    /// Checks that ten minutes at rest cost no request but looks at Secrets, which cannot be
    /// watched: ten at the superuser's, and one at the servers'. And the status gets a new time at
    /// every second pass.
    async fn only_looks_at_its_password(&mut self) -> Result<(), String> {
        self.rest().await?;
        self.world.lock().calls.clear();
        let before = self.world.lock().requests;
        for _ in 0..30 {
            self.world.lock().store.now += k8s_openapi::jiff::SignedDuration::from_secs(18);
            self.step().await?;
        }
        let world = self.world.lock();
        let calls = [("get", "secrets"), ("patch", "zookeeperensembles/status")];
        assert_eq!(
            world.calls,
            calls.map(|(verb, it)| (verb.into(), it.into())).into()
        );
        assert_eq!(world.requests - before, 10 + 1 + 15);
        Ok(())
    }

    /// Runs until something holds.
    async fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> Result<(), String> {
        for _ in 0..PASSES_MAX {
            self.step().await?;
            if holds(self) {
                return Ok(());
            }
        }
        let plan = &self.status()["plan"];
        Err(format!("waited in vain until {what}: {plan}"))
    }

    /// The ensemble's object, in whichever namespace it is.
    fn ensemble(&self) -> Value {
        let world = self.world.lock();
        let (_, object) = world.store.all(CUSTOM).next().unwrap();
        Value::clone(object)
    }

    fn status(&self) -> Value {
        self.ensemble()["status"].take()
    }

    fn is_ready(&self) -> bool {
        condition_is(&self.ensemble(), "Ready", "True")
    }

    /// Runs until the current spec is carried out.
    async fn until_ready(&mut self) -> Result<(), String> {
        self.until("it is ready", Self::is_ready).await
    }

    /// The message of a condition that is true.
    fn warning(&self, kind: &str) -> Option<String> {
        let status = self.status();
        let found = status["conditions"]
            .as_array()?
            .iter()
            .find(|it| it["type"] == kind && it["status"] == "True");
        found?["message"].as_str().map(str::to_owned)
    }

    fn edit(&self, change: impl FnOnce(&mut Value)) {
        self.world.lock().edit_spec(change);
    }

    /// Creates an object, as somebody other than the operator.
    fn create(&self, resource: &str, name: &str, object: Value) -> Value {
        let key = Key::new(resource, "ns", name);
        Value::clone(&self.world.lock().store.create(&key, object).unwrap())
    }

    /// An object, or null if it does not exist.
    fn object(&self, resource: &str, name: &str) -> Value {
        let found = self.world.lock().store.get(&Key::new(resource, "ns", name));
        found.map_or(Value::Null, |object| Value::clone(&object))
    }

    /// One field of all objects of a resource, in the order of their names.
    fn each(&self, resource: &str, pointer: &str) -> Vec<Value> {
        let world = self.world.lock();
        let fields = world.store.all(resource).map(|(_, it)| it.pointer(pointer));
        fields.map(|it| it.cloned().unwrap_or_default()).collect()
    }

    #[track_caller]
    fn assert_event(&self, words: &str) {
        let notes = self.each("events", "/note");
        let mut texts = notes.iter().filter_map(Value::as_str);
        assert!(
            texts.any(|text| text.contains(words)),
            "no event says {words:?}: {notes:?}"
        );
    }
}

const NODES: usize = 5;
const PASSES_MAX: u64 = 120;
