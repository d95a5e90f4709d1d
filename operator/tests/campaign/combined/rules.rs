//! The operator's promises about changes, checked against the model's true state. The rules for
//! quorum and data are in `api_model/safety`, and hold here, too.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use operator::advice::Cause;
use operator::crd::ZooKeeperEnsembleStatus as Status;
use operator::crd::status::{Health, MemberStatus};
use operator::kubernetes::objects::names;
use operator::membership::{Role, SERVER_ID_MAX};
use operator::plan::Step;
use serde_json::Value;

use super::ingredients::{CLAIMS, TREE_BYTES};
use super::user::is_refused;
use crate::api_model::{World, bytes, condition_is, tree_limit};

/// What the rules remember of earlier passes.
#[derive(Default)]
pub struct Rules {
    /// The writes in each volume's log, by the UID of its claim. A new member gets a snapshot, so
    /// its log begins when it joins.
    logs: BTreeMap<String, Range<u64>>,
    /// The members' Services that a connect string has had for a voter.
    handed_out: BTreeSet<String>,
}

impl Rules {
    /// The rules that hold after every pass.
    pub fn check_pass(
        &mut self,
        world: &World,
        status: &Status,
        step: Option<&Step>,
    ) -> Result<(), String> {
        for id in world.voters() {
            if status
                .connect_string
                .iter()
                .any(|it| it.contains(&format!("demo-{id}.ns.")))
            {
                self.handed_out.insert(format!("demo-{id}"));
            }
        }
        verdict_has_advice(status)?;
        leavers_are_not_restarted(status, step)?;
        data_fits(world)?;
        only_differences_move(world, status)?;
        ids_last(world, status)?;
        self.backup_keeps_its_logs(world)
    }

    /// The rules that hold once nothing moves any more.
    pub fn check_still(&self, world: &World, status: &Status) -> Result<(), String> {
        harmless_changes_are_done(world, status)?;
        moves_need_no_expansion(status)?;
        pending_observers_hold_up_no_drain(world, status)?;
        self.addresses_lead_to_voters(world)
    }

    fn backup_keeps_its_logs(&mut self, world: &World) -> Result<(), String> {
        let mut gone = std::mem::take(&mut self.logs);
        let is_first = gone.is_empty();
        for claim in live_claims(world) {
            let uid = claim["metadata"]["uid"].as_str().unwrap();
            if let Some(disk) = world
                .volumes
                .get(uid)
                .map(|it| &it.disk)
                .filter(|it| it.zxid > 0)
            {
                let start = gone
                    .remove(uid)
                    .map_or(if is_first { 0 } else { disk.held }, |it| it.start);
                self.logs.insert(uid.into(), start..disk.held);
            }
        }
        let backup = &world.spec()["backup"];
        // After a loss it is not the operator that has deleted them.
        if backup.is_null() || backup["allowGap"] == true || world.ensemble.robbed {
            return Ok(());
        }
        let shipped = world.tasks.backup.as_ref().map_or(0, |it| it.0.held);
        let mut needed = gone
            .into_values()
            .flatten()
            .filter(|it| (shipped..world.ensemble.acknowledged).contains(it));
        match needed.find(|write| !self.logs.values().any(|it| it.contains(write))) {
            Some(write) => Err(format!(
                "the last log with write {write} is deleted before its backup"
            )),
            None => Ok(()),
        }
    }

    fn addresses_lead_to_voters(&self, world: &World) -> Result<(), String> {
        let voters = world.voters();
        if voters.is_empty() || !voters.iter().all(|id| world.serves(*id)) {
            return Ok(());
        }
        for service in &self.handed_out {
            let pods = world.behind(service);
            if !voters.iter().any(|id| pods.contains(&format!("demo-{id}"))) {
                return Err(format!(
                    "{service} was handed out for a voter, and leads to {pods:?}"
                ));
            }
        }
        Ok(())
    }
}

fn verdict_has_advice(status: &Status) -> Result<(), String> {
    let is_healthy = status.summary.health == Health::Healthy;
    match is_healthy == status.advice.is_empty()
        && status.advice.iter().all(|it| !it.remedies.is_empty())
    {
        true => Ok(()),
        false => Err(format!(
            "{:?} comes with {:?}",
            status.summary, status.advice
        )),
    }
}

/// One that serves nobody has nothing to lose.
fn leavers_are_not_restarted(status: &Status, step: Option<&Step>) -> Result<(), String> {
    let restarts = |id| step.is_some_and(|it| it.restarts().iter().any(|it| it.0 == id));
    let leaves = |it: &&MemberStatus| restarts(it.id) && it.outgoing.is_some() && it.zxid.is_some();
    match status.members.iter().find(leaves) {
        Some(MemberStatus { id, .. }) => Err(format!(
            "member {id} is restarted, though it is about to leave"
        )),
        None => Ok(()),
    }
}

/// `once/absent_observers` has the other ways to be down, and what else must go on.
fn pending_observers_hold_up_no_drain(world: &World, status: &Status) -> Result<(), String> {
    let pods = world.store.all("pods");
    let pods = pods.filter(|(_, it)| it["metadata"]["labels"][names::ROLE] == "observer");
    let (pending, placed): (Vec<_>, Vec<_>) =
        pods.partition(|(_, it)| it["spec"]["nodeName"].is_null());
    let is_kept_up = status.leader.is_some()
        && status.plan.last_error.is_none()
        && !is_refused(status)
        && status.summary.health != Health::Unknown
        && world.spec()["updatePolicy"]["pause"] != true;
    let is_well = |pod: &Value| {
        condition_is(pod, "Ready", "True") && pod["metadata"]["deletionTimestamp"].is_null()
    };
    if !is_kept_up || pending.is_empty() || !placed.iter().all(|(_, it)| is_well(it)) {
        return Ok(());
    }
    match placed.iter().find(|(key, _)| world.may_evict(key).is_err()) {
        Some((key, _)) => Err(format!("a pending observer keeps {} in place", key.name)),
        None => Ok(()),
    }
}

/// Another class is the remedy for one that cannot expand, so it must not lead to that cause.
fn moves_need_no_expansion(status: &Status) -> Result<(), String> {
    let cannot_grow = |id| {
        status
            .advice
            .iter()
            .any(|it| it.cause == Cause::ExpansionRefused && it.member == Some(id))
    };
    match status
        .members
        .iter()
        .find(|it| it.outgoing.is_some() && cannot_grow(it.id))
    {
        Some(it) => Err(format!(
            "member {} is to move, but waits for its old volume to grow",
            it.id
        )),
        None => Ok(()),
    }
}

fn data_fits(world: &World) -> Result<(), String> {
    for id in [Role::Voter, Role::Observer]
        .map(|it| world.members(it))
        .concat()
    {
        if world
            .memory_limit(id.0)
            .is_some_and(|it| tree_limit(it) < TREE_BYTES)
        {
            return Err(format!("member {id} gets too little memory for the data"));
        }
    }
    match live_claims(world).find(|it| size(it) < 3 * TREE_BYTES) {
        Some(it) => Err(format!(
            "{} is too small for the data",
            it["metadata"]["name"]
        )),
        None => Ok(()),
    }
}

fn only_differences_move(world: &World, status: &Status) -> Result<(), String> {
    let moving = status
        .members
        .iter()
        .filter(|it| it.outgoing.as_deref() == Some("Storage") && !is_refused(status));
    for MemberStatus { id, .. } in moving {
        let wanted = &world.spec()["storage"];
        let fits = |claim: &Value| {
            claim["spec"]["storageClassName"]
                == wanted["storageClass"].as_str().unwrap_or("standard")
                && size(claim) <= bytes(wanted["size"].as_str().unwrap())
        };
        if world
            .store
            .find(&World::claim_key(*id))
            .is_some_and(|it| fits(it))
        {
            return Err(format!(
                "member {id} moves, though its volume fits the manifest"
            ));
        }
    }
    Ok(())
}

/// Only data that the user keeps may use up the ids.
fn ids_last(world: &World, status: &Status) -> Result<(), String> {
    let is_out = status.advice.iter().any(|it| it.cause == Cause::NoFreeId);
    match is_out && status.members.len() < SERVER_ID_MAX as usize {
        true => Err(format!(
            "no id is free, with {} claims",
            live_claims(world).count()
        )),
        false => Ok(()),
    }
}

/// More memory and larger volumes stop nobody. While all voters are well, only the user, or the
/// cluster's refusal of that very change, may hold them up.
fn harmless_changes_are_done(world: &World, status: &Status) -> Result<(), String> {
    if is_refused(status) {
        // No run has more pods than its quota allows, and an edit replaces pods one by one.
        return match world.says("allows pods=") {
            true => Err("an edit is refused for a quota of pods".into()),
            false => Ok(()),
        };
    }
    let spec = world.spec();
    if status.condition("Degraded", "False").is_none()
        || spec["updatePolicy"]["pause"] == true
        || spec["suspended"] == true
    {
        return Ok(());
    }
    let wanted = |value: &Value| bytes(value.as_str().unwrap());
    let needs_no_restart = ["image", "pod", "tls"].iter().all(|it| spec[it].is_null());
    let mut claims = live_claims(world);
    let can_expand = claims.all(|it| it["spec"]["storageClassName"] != "fixed");
    for id in world.voters() {
        if status
            .members
            .iter()
            .any(|it| it.id == id.0 && it.outgoing.is_some())
        {
            continue;
        }
        if needs_no_restart
            && world.policies.memory.is_none()
            && world.memory_limit(id.0) < Some(wanted(&spec["resources"]["limits"]["memory"]))
        {
            return Err(format!("more memory for member {id} waits without need"));
        }
        let claim = world
            .store
            .get(&World::claim_key(id.0))
            .map_err(|it| it.message)?;
        let stays = claim["metadata"]["annotations"][names::RETIRED].is_null();
        if can_expand && stays && size(&claim) < wanted(&spec["storage"]["size"]) {
            return Err(format!(
                "a larger volume for member {id} waits without need"
            ));
        }
    }
    Ok(())
}

fn live_claims(world: &World) -> impl Iterator<Item = &Value> {
    world
        .store
        .all(CLAIMS)
        .map(|(_, it)| &**it)
        .filter(|it| it["metadata"]["deletionTimestamp"].is_null())
}

fn size(claim: &Value) -> u64 {
    bytes(
        claim["spec"]["resources"]["requests"]["storage"]
            .as_str()
            .unwrap(),
    )
}
