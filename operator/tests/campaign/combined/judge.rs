//! Plays one run: its ingredients, and then the remedies, until the ensemble is healthy.

use std::collections::BTreeSet;
use std::fmt;

use operator::advice::{Advice, Cause, Remedy};
use operator::crd::ZooKeeperEnsembleStatus;
use operator::crd::status::Health;
use serde_json::{Value, json};

use super::ingredients::{
    CLAIMS, EDITS, FEATURES, Ingredient, OBSTACLES, TREE_BYTES, label_node, patch, plain,
};
use super::mishaps::MISHAPS;
use super::pairs::{self, Pair};
use super::rules::Rules;
use super::user::User;
use crate::api_model::World;
use crate::campaign::setup::ensemble;
use crate::campaign::sim::{Counts, Sim, settled};
use crate::campaign::tally::Tally;

/// What is played.
pub struct Run {
    /// The ingredients in their order, with [`MOMENT`] or [`REST`] where time passes.
    pub names: Vec<&'static str>,
    /// The remedy that the user prefers. The run fails if it is never offered.
    pub remedy: Option<Remedy>,
    /// It decides the user's other choices.
    pub seed: u64,
}

/// What runs have shown to work.
#[derive(Default)]
pub struct Coverage {
    pub pairs: BTreeSet<Pair>,
    pub remedies: BTreeSet<Remedy>,
}

struct Judge {
    sim: Sim,
    rules: Rules,
    user: User,
    /// The stored status, which is all that a user sees.
    status: ZooKeeperEnsembleStatus,
}

impl Run {
    /// Reads names, perhaps with a remedy and a seed.
    pub fn parse(line: &str) -> Self {
        let mut run = Self {
            names: Vec::new(),
            remedy: None,
            seed: 0,
        };
        for word in line.split_whitespace() {
            let mut names = known().map(|it| it.0).chain([MOMENT, REST]);
            if let Some(name) = names.find(|it| *it == word) {
                run.names.push(name);
            } else if let Some(remedy) = Remedy::ALL.iter().find(|it| json!(it) == word) {
                run.remedy = Some(*remedy);
            } else {
                run.seed = word.parse().expect(word);
            }
        }
        run
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.names.join(" "), self.seed)?;
        self.remedy.iter().try_for_each(|it| write!(f, " {it:?}"))
    }
}

pub async fn play(run: &Run) -> (Tally, Coverage) {
    let mut spec = plain();
    for name in &run.names {
        if let Some(Ingredient::Feature(yaml)) = ingredient(name) {
            patch(&mut spec, yaml);
        }
    }
    let mut judge = Judge {
        sim: ensemble(spec).await,
        rules: Rules::default(),
        user: User::new(run),
        status: ZooKeeperEnsembleStatus::default(),
    };
    prepare(&mut judge.sim.world.lock());
    let outcome = judge.play(run).await;
    let Judge {
        sim, user, status, ..
    } = judge;
    let name = format!("COMBINED_RUN='{run}', with {:?}", user.played);
    println!("{:>4} passes: {name}", sim.counts.passes);
    let mut covered = Coverage::default();
    if outcome.is_ok() {
        covered.pairs = pairs::within(&run.names);
        covered.remedies.extend(user.played);
    }
    let counts = Counts {
        runs: 1,
        requests: sim.world.lock().requests,
        ..sim.counts
    };
    let tell = |why| {
        sim.tell(
            &name,
            &format!("{why} [{}: {}]", status.summary.reason, status.plan.summary),
        )
    };
    (Tally::of(counts, outcome.map_err(tell)), covered)
}

impl Judge {
    async fn play(&mut self, run: &Run) -> Result<(), String> {
        // The members' figures take half a minute to reach the status.
        self.pass(16).await?;
        self.pass(0).await?;
        for name in &run.names {
            self.sim
                .world
                .lock()
                .note(format!("the run goes on with {name}"));
            match ingredient(name) {
                Some(Ingredient::Feature(_)) => {}
                Some(Ingredient::Edit(yaml)) => {
                    self.sim.world.lock().edit_spec(|it| patch(it, yaml))
                }
                Some(Ingredient::Event(act)) => act(&mut self.sim.world.lock()),
                None if *name == REST => self.until_still().await?,
                None => {
                    for _ in 0..5 + run.seed % 20 {
                        self.pass(0).await?;
                    }
                }
            }
        }
        for _ in 0..REMEDIES_MAX {
            self.until_still().await?;
            if self.status.summary.health == Health::Healthy {
                self.user.check_has_played_preferred()?;
                return settled(&self.sim.world.lock());
            }
            self.user.act(&mut self.sim.world.lock(), &self.status)?;
        }
        Err("the advice goes round in circles".into())
    }

    /// Runs until the ensemble is healthy, or nothing moves and the status calls for the user.
    async fn until_still(&mut self) -> Result<(), String> {
        let (mut before, mut since) = (Value::Null, 0);
        for _ in 0..PASSES_MAX {
            let (state, now) = outline(&self.sim.world.lock());
            if state != before {
                (before, since) = (state, now);
            }
            let still_s = now - since;
            // Passes are what costs time, so they get rarer while nothing moves.
            self.pass((still_s / 4).min(14)).await?;
            let time_limit_s = match self.status.summary.health {
                Health::Healthy => NOTICED_S,
                _ if self.calls_for_user() => RETRIED_S,
                _ if still_s > STALLED_S => {
                    return Err("nothing moves, but it is not Stalled".into());
                }
                _ => continue,
            };
            if still_s >= time_limit_s && outline(&self.sim.world.lock()).0 == before {
                return self.rules.check_still(&self.sim.world.lock(), &self.status);
            }
        }
        Err("it never stands still".into())
    }

    fn calls_for_user(&self) -> bool {
        let is_asked_for = |it: &Advice| matches!(it.cause, Cause::Paused | Cause::Suspended);
        ["Stalled", "Ready"]
            .iter()
            .any(|it| self.status.condition(it, "True").is_some())
            || self.status.advice.iter().any(is_asked_for)
    }

    /// Runs one pass, and then lets this many more moments go by.
    async fn pass(&mut self, moments: i64) -> Result<(), String> {
        self.sim.step().await?;
        let mut world = self.sim.world.lock();
        let stored = &world.ensemble_object().unwrap()["status"];
        self.status = serde::Deserialize::deserialize(stored).map_err(|it| format!("{it}"))?;
        self.user.watch(&self.status);
        let last = self
            .sim
            .last
            .as_ref()
            .filter(|it| matches!(it.done, Some(Ok(()))));
        self.rules.check_pass(
            &world,
            &self.status,
            last.and_then(|it| it.plan.next.as_ref()),
        )?;
        (0..moments).for_each(|_| world.tick());
        Ok(())
    }
}

/// Gives the data a size, and the cluster a second pool of nodes.
fn prepare(world: &mut World) {
    world.ensemble.tree_bytes = Some(TREE_BYTES);
    world.checks_owners = true;
    for name in (1..=8).map(|it| format!("pool-{it}")) {
        world.add_node(&name);
        label_node(world, &name, "pool", "new");
    }
}

/// What changes whenever the operator gets anywhere, and the time in seconds.
fn outline(world: &World) -> (Value, i64) {
    let objects = world
        .store
        .all("pods")
        .chain(world.store.all(CLAIMS))
        .map(|(_, it)| {
            let (metadata, spec) = (&it["metadata"], &it["spec"]);
            [
                &metadata["uid"],
                &metadata["deletionTimestamp"],
                &spec["resources"],
                &spec["containers"][0]["resources"],
            ]
        });
    let secrets = world
        .store
        .all("secrets")
        .map(|(_, it)| &it["metadata"]["resourceVersion"]);
    let version = world.ensemble.committed.as_ref().map(|it| it.version);
    (
        json!([Vec::from_iter(objects), Vec::from_iter(secrets), version]),
        world.store.now.as_second(),
    )
}

fn known() -> impl Iterator<Item = &'static (&'static str, Ingredient)> {
    [FEATURES, OBSTACLES, EDITS, MISHAPS].into_iter().flatten()
}

fn ingredient(name: &str) -> Option<Ingredient> {
    known().find(|it| it.0 == name).map(|it| it.1)
}

/// Some passes go by.
pub const MOMENT: &str = "moment";
/// Time goes by until nothing moves. The user follows no advice yet.
pub const REST: &str = "rest";
/// The time that a failing backup takes to show.
const NOTICED_S: i64 = 30;
/// Longer than the operator's and the kubelet's pauses between attempts.
const RETRIED_S: i64 = 100;
/// Longer than anything may take without counting as stalled.
const STALLED_S: i64 = 660;
const PASSES_MAX: usize = 900;
const REMEDIES_MAX: usize = 16;
