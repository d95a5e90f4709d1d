//! Random ways through a take-over, a promotion and a recovery, with random edits, faults and a
//! careless user.

use serde_json::{Value, json};

use super::api_model::{Random, SEATS, World};
use super::chance::{Fault, disturb, end, seeds, settle};
use super::manifest::Specs;
use super::model::run;
use super::process::Watch;
use super::recovery::{OFFER, approve, lose_volumes, with_backup};
use super::scenarios::scenario;
use super::sim::Sim;
use super::standby::{following, promote, promote_at, stop_source};
use super::stories::installed;
use super::take_over::{delete_by_force, delete_placeholders, scale, seats, taking, upgrade_chart};
use super::tally::{Tally, in_parallel};

#[test]
fn no_mode_loses_data_to_a_careless_user() {
    let seeds = seeds(depth::pick(3, 36));
    in_parallel("a careless user", &seeds, |seed| run(story(*seed))).finish();
}

struct Story {
    sim: Sim,
    random: Random,
    specs: Specs,
}

async fn story(seed: u64) -> Tally {
    let start = [taking(0), following(), with_backup()][seed as usize % 3].clone();
    let world = installed(&scenario("careless", start, Vec::new())).await;
    let mut story = Story {
        sim: Sim::new(world, [Watch::Fresh, Watch::Gappy][seed as usize % 2]),
        random: Random::new(seed),
        specs: Specs::new(),
    };
    let outcome = match seed % 3 {
        0 => story.take_over().await,
        1 => story.standby().await,
        _ => story.recovery().await,
    };
    let outcome = outcome.map_err(|why| story.sim.tell(&format!("seed {seed}"), &why));
    Tally::of(story.sim.counts, outcome)
}

impl Story {
    async fn take_over(&mut self) -> Result<(), String> {
        for round in 0..2 * ROUNDS {
            let (number, id) = (self.below(SEATS + 1), 1 + self.below(SEATS));
            let may_go_back = self.sim.world.lock().spec()["takeOver"]["finish"] != true;
            match self.below(12) {
                0 => self.act(|world| scale(world, number)),
                1 => self.act(delete_placeholders),
                2 => self.act(upgrade_chart),
                3 => {
                    self.act(|it| drop(it.store.delete(&World::seat_key(id), &Default::default())))
                }
                4 => self.make_anew().await?,
                5 => self.edit(),
                6 | 7 if round > ROUNDS => self.act(finish),
                _ if may_go_back => self.act(|world| seats(world, number)),
                _ => {}
            }
            self.wait().await?;
        }
        // The operator leaves the StatefulSet alone while it has no seat of it. Whoever scales it
        // at such a time must follow the advice.
        if self.sim.world.lock().says("make both the same") {
            self.act(|world| scale(world, SEATS));
        }
        self.act(finish);
        self.end().await?;
        self.act(upgrade_chart);
        self.end().await
    }

    async fn standby(&mut self) -> Result<(), String> {
        for _ in 0..ROUNDS {
            let is_set = self.random.chance(50);
            // With the source out of reach, the operator takes `promoteAt` at its word.
            let is_heard = self.sim.world.lock().source.is_heard();
            match self.below(6) {
                0 => self.act(|world| world.source.is_cut_off = is_set),
                1 if is_heard => {
                    self.act(|world| promote_at(world, json!("latest")));
                    self.sim.until_said("SourceRan").await?;
                }
                2 if is_heard => {
                    self.make_anew().await?;
                    self.sim.until_said("HasSource").await?;
                }
                _ => self.edit(),
            }
            self.wait().await?;
        }
        self.act(|world| {
            world.source.is_cut_off = false;
            promote_at(world, Value::Null);
        });
        self.settle().await?;
        self.act(stop_source);
        self.sim.until_said("SourceDown").await?;
        self.act(promote);
        self.sim.until_said("Promoted").await?;
        self.go_on().await
    }

    async fn recovery(&mut self) -> Result<(), String> {
        self.wait().await?;
        self.settle().await?;
        let lost = [&[1, 2][..], &[2, 3], &[1, 2, 3]][self.random.below(3)];
        self.act(|world| lose_volumes(world, lost));
        self.sim.until_said(OFFER).await?;
        self.act(|world| approve(world, 0));
        self.sim.until_said("Recovering").await?;
        self.go_on().await
    }

    /// Edits and disturbs an ensemble that has just begun to change its mode.
    async fn go_on(&mut self) -> Result<(), String> {
        for _ in 0..ROUNDS / 2 {
            self.wait().await?;
            self.edit();
        }
        self.end().await
    }

    /// Deletes the ensemble, and applies it again after a while.
    async fn make_anew(&mut self) -> Result<(), String> {
        let spec = self.sim.world.lock().spec();
        self.act(delete_by_force);
        self.wait().await?;
        self.act(|world| world.create_ensemble(spec));
        Ok(())
    }

    /// Changes the spec at random, but not the fields that the story depends on.
    fn edit(&mut self) {
        let before = self.sim.world.lock().spec();
        let mut all = std::iter::repeat_with(|| self.specs.next(&before, &mut self.random));
        let is_kept = |next: &Value, path: &&str| next.pointer(path) == before.pointer(path);
        let next = all.find(|next| KEPT.iter().all(|path| is_kept(next, path)));
        self.act(|world| world.edit_spec(|spec| *spec = next.unwrap()));
    }

    /// Lets some passes go by, with faults.
    async fn wait(&mut self) -> Result<(), String> {
        for _ in 0..self.random.below(PASSES_BETWEEN_MAX) {
            disturb(&mut self.sim, &mut self.random, &FAULTS);
            self.sim.step().await?;
        }
        Ok(())
    }

    async fn settle(&mut self) -> Result<(), String> {
        let spec = self.sim.world.lock().spec();
        settle(&mut self.sim, spec).await
    }

    async fn end(&mut self) -> Result<(), String> {
        let spec = self.sim.world.lock().spec();
        end(&mut self.sim, spec).await
    }

    fn act(&self, act: impl FnOnce(&mut World)) {
        act(&mut self.sim.world.lock());
    }

    fn below(&mut self, bound: u32) -> u32 {
        self.random.below(bound as usize) as u32
    }
}

fn finish(world: &mut World) {
    world.edit_spec(|spec| {
        (spec["takeOver"]["seats"], spec["takeOver"]["finish"]) = (json!(SEATS), json!(true))
    });
}

/// Without these, the user would ask for another story, or for the deletion of the data.
const KEPT: [&str; 10] = [
    "/aliases",
    "/backup",
    "/follow",
    "/takeOver",
    "/restore",
    "/observers/viaFollowers",
    "/repair/recoverFrom",
    "/storage/whenDeleted",
    "/voters/storage/whenDeleted",
    "/observers/storage/whenDeleted",
];
/// Faults that destroy no data.
const FAULTS: [Fault; 7] = [
    Fault::PodDeleted,
    Fault::Silence,
    Fault::Requests,
    Fault::Slowness,
    Fault::Crash,
    Fault::Eviction,
    Fault::Kill,
];
const ROUNDS: u32 = 10;
const PASSES_BETWEEN_MAX: usize = 25;
