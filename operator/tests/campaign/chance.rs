//! Thousands of random changes of the spec, with random faults in between. No safety rule may be
//! broken, and in the end the ensemble must match its last spec.

use std::sync::Arc;

use operator::backend::BackendError;
use operator::kubernetes::objects::names;
use operator::membership::{Membership, Role, ServerId};
use operator::plan::Step;
use operator::reconfigure::ReconfigError::NoQuorum;
use operator::wanted::valid_spec::ValidSpec;
use serde_json::{Value, json};

use super::api_model::{Crash, Key, Random, Server, Trouble, World};
use super::manifest::Specs;
use super::model::run;
use super::process::Watch;
use super::scenarios::{delete_ensemble, kill, spec};
use super::sim::{Counts, Sim};
use super::tally::{Tally, in_parallel};

/// Something that happens to a server, a node or the operator.
#[derive(Clone, Copy)]
pub enum Fault {
    PodDeleted,
    /// A server dies, and its pod stays.
    ServerKilled,
    Silence,
    ClaimDeleted,
    /// A claim and its pod are deleted together, so the data goes at once.
    VolumeLost,
    Damage,
    /// Some of the operator's requests fail.
    Requests,
    Node,
    Slowness,
    Cut,
    /// The operator dies during a request.
    Crash,
    Eviction,
    /// The operator is killed between two passes.
    Kill,
}

/// One story: an ensemble with random changes and faults.
async fn story(seed: u64) -> Tally {
    let mut random = Random::new(seed);
    let mut world = World::new(NODES);
    let observers = random.below(3) as u32;
    let first = spec(1 + 2 * random.below(2) as u32, observers);
    world.create_ensemble(first.clone());
    world.ensemble.load = true;
    let watch = if seed.is_multiple_of(2) {
        Watch::Gappy
    } else {
        Watch::Fresh
    };
    let mut sim = Sim::new(world, watch);
    let outcome = tell(&mut sim, first, &mut random).await;
    let outcome = outcome.map_err(|why| sim.tell(&format!("seed {seed}"), &why));
    let counts = Counts {
        runs: 1,
        passes: sim.counts.passes,
        requests: sim.world.lock().requests,
        transitions: CHANGES,
        ..Counts::default()
    };
    Tally::of(counts, outcome)
}

async fn tell(sim: &mut Sim, mut now: Value, random: &mut Random) -> Result<(), String> {
    let mut specs = Specs::new();
    for _ in 0..CHANGES {
        now = specs.next(&now, random);
        sim.world.lock().edit_spec(|spec| *spec = now.clone());
        if random.chance(8) {
            make_anew(sim, &now, random).await?;
        }
        for _ in 0..random.below(PASSES_BETWEEN_MAX) {
            disturb(sim, random, &ALL_FAULTS);
            checked_step(sim).await?;
        }
    }
    // It stops all members, and the status gives this advice to keep the data.
    now["follow"] = Value::Null;
    end(sim, now).await?;
    check_damaged_are_retired(&sim.world.lock())
}

/// Runs one pass, and checks its step against the true state before it. `api_model::safety` sees
/// only requests, which do not say why a member goes.
async fn checked_step(sim: &mut Sim) -> Result<(), String> {
    let (committed, running, serving) = {
        let world = sim.world.lock();
        let all = world.ensemble.servers.values().map(|it| ServerId(it.id));
        let running = Vec::from_iter(all.filter(|id| world.server(*id).is_some()));
        let serving = Vec::from_iter(world.voters().into_iter().filter(|id| world.serves(*id)));
        let committed = world.ensemble.committed.clone().unwrap_or_default();
        (committed, running, serving)
    };
    sim.step().await?;
    let Some(last) = &sim.last else { return Ok(()) };
    let (Some(step), Some(done)) = (&last.plan.next, &last.done) else {
        return Ok(());
    };
    // These ensembles have a history of their own, so `follow` stops them like a suspension.
    let stops_all = |it: &ValidSpec| it.suspended || it.follow.is_some();
    let is_to_stop = last.spec.as_ref().is_some_and(stops_all);
    let is_listed = |id: &ServerId| committed.role(*id).is_some();
    let votes = |id: &ServerId| committed.role(*id) == Some(Role::Voter);
    let runs = |id: &ServerId| running.contains(id);
    let is_needed = |id: ServerId| {
        let others = serving.iter().filter(|other| **other != id).count();
        votes(&id) && 2 * others < committed.voters().count()
    };
    let why = match (step, done) {
        // An observer may be removed while the voters catch up with a new leader. That is rejected
        // and does no harm.
        (Step::Remove { ids, .. }, Err(_)) if !ids.iter().any(votes) => return Ok(()),
        (Step::Promote { .. } | Step::Remove { .. }, Err(BackendError::Reconfig(NoQuorum))) => {
            "no quorum of the new voters follows the leader"
        }
        (_, Err(_)) => return Ok(()),
        (Step::Bootstrap { .. }, _) if !committed.servers.is_empty() => "the ensemble exists",
        (Step::Stop { .. }, _) if is_to_stop => return Ok(()),
        (Step::Stop { ids }, _) if ids.iter().any(|id| is_listed(id) && runs(id)) => {
            "it has not left"
        }
        (Step::Retire { ids, .. }, _) if ids.iter().any(is_listed) => "it has not left",
        (Step::Retire { ids, .. }, _) if ids.iter().any(runs) => "it still runs",
        (Step::Replace { id, .. }, _) if is_needed(*id) => "too few other voters serve",
        _ => return Ok(()),
    };
    Err(format!("{step}: {why}"))
}

/// Checks that no member can come back with damaged data.
fn check_damaged_are_retired(world: &World) -> Result<(), String> {
    for (key, claim) in world.store.all("persistentvolumeclaims") {
        let metadata = &claim["metadata"];
        let volume = world.volumes.get(metadata["uid"].as_str().unwrap());
        if volume.is_some_and(|it| it.damaged) && metadata["annotations"][names::RETIRED].is_null()
        {
            return Err(format!("{} is damaged, and not retired", key.name));
        }
    }
    Ok(())
}

/// Lets the ensemble settle, and expects it to send nothing more.
pub async fn end(sim: &mut Sim, now: Value) -> Result<(), String> {
    settle(sim, now).await?;
    sim.world.lock().ensemble.load = false;
    sim.rest().await
}

/// Ends all faults, and runs until the ensemble matches this spec.
pub async fn settle(sim: &mut Sim, mut now: Value) -> Result<(), String> {
    calm(sim);
    (now["updatePolicy"]["pause"], now["suspended"]) = (json!(false), json!(false));
    now["repair"]["replaceDamaged"] = json!(true);
    // It names a Secret that nobody has created.
    now["sasl"] = Value::Null;
    sim.world.lock().edit_spec(|spec| *spec = now);
    sim.converge().await
}

/// Deletes the ensemble and creates it again, at once or later; but not if that would delete its
/// data.
async fn make_anew(sim: &mut Sim, spec: &Value, random: &mut Random) -> Result<(), String> {
    {
        let mut world = sim.world.lock();
        let goes = |id: ServerId| {
            let claim = world.store.find(&World::claim_key(id.0));
            let owned = |claim: &Arc<Value>| !claim["metadata"]["ownerReferences"].is_null();
            claim.is_some_and(owned) || world.is_doomed(id.0)
        };
        let voters = world.voters();
        if voters.is_empty() || voters.into_iter().any(goes) {
            return Ok(());
        }
        delete_ensemble(&mut world);
    }
    for _ in 0..random.below(PASSES_BETWEEN_MAX) {
        sim.step().await?;
    }
    sim.world.lock().create_ensemble(spec.clone());
    Ok(())
}

/// Injects one of these faults now and then, but never so many that a majority loses its data or
/// the quorum.
pub fn disturb(sim: &mut Sim, random: &mut Random, faults: &[Fault]) {
    if !random.chance(12) {
        return;
    }
    let mut world = sim.world.lock();
    let servers = world.ensemble.servers.values();
    let ids: Vec<u32> = servers.map(|server| server.id).collect();
    let Some(id) = random.pick(&ids).copied() else {
        return;
    };
    match faults[random.below(faults.len())] {
        Fault::PodDeleted if world.spares(id) || !world.is_doomed(id) => {
            delete(&mut world, [World::pod_key(id)]);
        }
        Fault::ServerKilled if world.spares(id) || !world.is_doomed(id) => kill(&mut world, id),
        Fault::Silence => {
            let ticks = 1 + random.below(10) as u32;
            world.note(format!("member {id} falls silent for {ticks}"));
            each_of(&mut world, id, |server| server.silent = ticks);
        }
        Fault::ClaimDeleted if world.spares(id) => delete(&mut world, [World::claim_key(id)]),
        Fault::VolumeLost if world.spares(id) => {
            delete(&mut world, [World::claim_key(id), World::pod_key(id)]);
        }
        Fault::Damage if world.spares(id) => {
            world.note(format!("the volume of member {id} is damaged"));
            world.damage(id);
        }
        Fault::Requests => {
            let percent = random.below(3) as u32 * 10;
            world.note(format!("{percent} of 100 requests fail"));
            world.trouble = Some(Trouble {
                random: Random::new(random.next()),
                percent,
            });
        }
        Fault::Node => lose_or_find_nodes(&mut world, random),
        Fault::Slowness => {
            let slow = random.below(5) as u32;
            each_of(&mut world, id, |server| server.slow = slow);
        }
        Fault::Cut if world.spares(id) => {
            let ticks = 1 + random.below(20) as u32;
            world.note(format!("member {id} is cut off from its peers for {ticks}"));
            each_of(&mut world, id, |server| server.cut = ticks);
            // Nobody can notice at once, so a moment passes before the operator is held
            // responsible.
            world.tick();
        }
        Fault::Crash => {
            let after = random.below(12) as u64;
            let carried_out = random.chance(50);
            world.crash = Some(Crash { after, carried_out });
        }
        Fault::Eviction if world.spares(id) || !world.is_doomed(id) => {
            let _ = world.evict(&World::pod_key(id));
        }
        Fault::Kill => {
            world.note("the operator is killed");
            let version = world.store.version();
            let old = version - random.next() % (1 + version.min(40));
            let watch = [Watch::Fresh, Watch::Gappy, Watch::Stale(old)][random.below(3)];
            drop(world);
            sim.restart(watch);
        }
        // Members that the ensemble cannot spare now are left alone.
        _ => {}
    }
}

fn delete<const N: usize>(world: &mut World, keys: [Key; N]) {
    for key in keys {
        world.note(format!("somebody deletes {}", key.name));
        // It may be gone already.
        let _ = world.store.delete(&key, &Default::default());
    }
}

/// Applies a change to every process of a server.
fn each_of(world: &mut World, id: u32, act: impl FnMut(&mut Server)) {
    let servers = world.ensemble.servers.values_mut();
    servers.filter(|server| server.id == id).for_each(act);
}

/// Loses a node or brings one back. Only one is lost at a time.
fn lose_or_find_nodes(world: &mut World, random: &mut Random) {
    let lost = world
        .machines
        .values()
        .any(|machine| machine.lost.is_some());
    let name = format!("node-{}", 1 + random.below(NODES));
    let (power, spared) = (random.chance(50), world.spares_node(&name));
    match lost {
        true => find_nodes(world),
        false if spared => world.set_lost(&name, Some(power)),
        false => {}
    }
}

/// Ends all faults.
fn calm(sim: &mut Sim) {
    let mut world = sim.world.lock();
    (world.trouble, world.crash) = (None, None);
    find_nodes(&mut world);
}

fn find_nodes(world: &mut World) {
    let names: Vec<String> = world.machines.keys().cloned().collect();
    let lost = names
        .iter()
        .filter(|name| world.machines[*name].lost.is_some());
    let lost: Vec<&String> = lost.collect();
    lost.into_iter().for_each(|name| world.set_lost(name, None));
}

impl World {
    /// True if the voters that serve and have all data form a quorum without these members. A voter
    /// whose claim was deleted counts as lost.
    fn solid_without(&self, away: impl Fn(ServerId) -> bool) -> bool {
        let holders = self.holders().into_iter();
        let left = holders.filter(|id| !away(*id) && !self.is_doomed(id.0) && self.serves(*id));
        let quorum = self.ensemble.committed.as_ref().map(Membership::quorum);
        quorum.is_some_and(|quorum| left.count() >= quorum)
    }

    /// True if the ensemble can spare a member.
    fn spares(&self, id: u32) -> bool {
        self.solid_without(|other| other.0 == id)
    }

    /// True if the ensemble can spare the members on a node.
    fn spares_node(&self, name: &str) -> bool {
        let there = |id| self.server(id).is_some_and(|server| server.node == name);
        self.solid_without(there)
    }
}

/// The seeds of the stories. `CAMPAIGN_CASES` overrides their number, and `CAMPAIGN_SEED` names a
/// single one.
pub fn seeds(cases: u64) -> Vec<u64> {
    let number = |name| std::env::var(name).ok()?.parse().ok();
    let all = 1..=number("CAMPAIGN_CASES").unwrap_or(cases);
    number("CAMPAIGN_SEED").map_or_else(|| all.collect(), |seed| vec![seed])
}

#[test]
fn random_changes_and_faults_end_as_the_last_spec_says() {
    let seeds = seeds(depth::pick(1, 36));
    in_parallel("random changes", &seeds, |seed| run(story(*seed))).finish();
}

const ALL_FAULTS: [Fault; 13] = [
    Fault::PodDeleted,
    Fault::ServerKilled,
    Fault::Silence,
    Fault::ClaimDeleted,
    Fault::VolumeLost,
    Fault::Damage,
    Fault::Requests,
    Fault::Node,
    Fault::Slowness,
    Fault::Cut,
    Fault::Crash,
    Fault::Eviction,
    Fault::Kill,
];
const CHANGES: u64 = 60;
const PASSES_BETWEEN_MAX: usize = 9;
const NODES: usize = 5;
