//! A user who does what `status.advice` says, one remedy at a time, and nothing else.
//!
//! A remedy must end its cause. It may first run into another cause, such as a quota, if the status
//! names that one, too. The user never tries a second remedy for the same advice.

use operator::advice::{Advice, Cause, Remedy};
use operator::crd::ZooKeeperEnsembleStatus as Status;
use operator::status::INVALID_SPEC;
use serde_json::json;

use super::ingredients::{CLAIMS, FINALIZER, TREE_BYTES, add_voters, patch, volume};
use super::judge::Run;
use super::mishaps::{FOLLOW, client_service, recreate, silence};
use crate::api_model::{Key, Random, World, bytes};
use crate::campaign::losses::delete_claim;
use crate::campaign::moves::request;
use crate::campaign::scenarios::delete;

pub struct User {
    /// The remedies in the order in which they were applied.
    pub played: Vec<Remedy>,
    preferred: Option<Remedy>,
    random: Random,
    /// The advice that was followed, and still stands.
    followed: Vec<Advice>,
}

impl User {
    pub fn new(run: &Run) -> Self {
        Self {
            played: Vec::new(),
            preferred: run.remedy,
            random: Random::new(run.seed),
            followed: Vec::new(),
        }
    }

    /// Notes which causes have ended.
    pub fn watch(&mut self, status: &Status) {
        self.followed.retain(|it| status.advice.contains(it));
        if !self.played.contains(&Remedy::Wait)
            && status.advice.iter().any(|it| it.remedies == [Remedy::Wait])
        {
            self.played.push(Remedy::Wait);
        }
    }

    /// Applies one of the remedies on offer.
    pub fn act(&mut self, world: &mut World, status: &Status) -> Result<(), String> {
        // While the manifest is refused, no other edit would have an effect.
        let count = if is_refused(status) { 1 } else { usize::MAX };
        let open = status
            .advice
            .iter()
            .take(count)
            .filter(|it| !self.followed.contains(it));
        let mut offers =
            Vec::from_iter(open.flat_map(|it| it.remedies.iter().map(move |remedy| (it, *remedy))));
        // Whoever has had to take a size back does not ask for it again.
        offers
            .retain(|it| it.1 != Remedy::GrowVolumes || !self.played.contains(&Remedy::RevertSize));
        offers.sort_by_cached_key(|it| (Some(it.1) != self.preferred, self.random.next()));
        let Some((advice, remedy)) = offers
            .into_iter()
            .find(|(advice, remedy)| apply(world, advice, *remedy))
        else {
            return Err(format!(
                "the advice does not help: {}",
                json!(status.advice)
            ));
        };
        world.note(format!("the user plays {remedy:?} for {:?}", advice.cause));
        self.played.push(remedy);
        if matches!(remedy, Remedy::RevertSize | Remedy::CorrectSpec) {
            // That may have taken back an earlier remedy.
            self.followed.clear();
        }
        self.followed.push(advice.clone());
        Ok(())
    }

    pub fn check_has_played_preferred(&self) -> Result<(), String> {
        match self.preferred.filter(|it| !self.played.contains(it)) {
            Some(remedy) => Err(format!("{remedy:?} was never offered")),
            None => Ok(()),
        }
    }
}

pub fn is_refused(status: &Status) -> bool {
    status
        .condition("Stalled", "True")
        .is_some_and(|it| it.reason == INVALID_SPEC)
}

/// False if there is nothing to do, as when the user is to correct a setting that is right.
fn apply(world: &mut World, advice: &Advice, remedy: Remedy) -> bool {
    if let Some(yaml) = edit(world, advice, remedy) {
        let before = world.spec();
        world.edit_spec(|it| patch(it, &yaml));
        return world.spec() != before;
    }
    repair(world, advice, remedy).unwrap_or_else(|| command(world, advice, remedy))
}

/// The patch for a remedy that is an edit of the manifest.
fn edit(world: &World, advice: &Advice, remedy: Remedy) -> Option<String> {
    let (spec, target) = (world.spec(), advice.target.as_deref().unwrap_or_default());
    let twice = |path: &str| bytes(spec.pointer(path).unwrap().as_str().unwrap()) >> 19;
    let has = |text: &str| spec.to_string().contains(text);
    let says = |text: &str| advice.message.contains(text);
    Some(match remedy {
        Remedy::Unpause => "updatePolicy: {pause: false}".into(),
        Remedy::Resume => "suspended: false".into(),
        Remedy::CorrectSpec if says("storage.size") => "storage: {size: 10Gi}".into(),
        Remedy::CorrectSpec if says("memory") => "resources: {limits: {memory: 512Mi}}".into(),
        Remedy::CorrectImage if has("missing:") => "image: null".into(),
        Remedy::CorrectPod if has("scratch:") => "image: null".into(),
        Remedy::CorrectConfig => "config: null".into(),
        Remedy::CorrectSidecar => "pod: {overrides: null}".into(),
        Remedy::SkipCanary => "updatePolicy: {minReadySeconds: 0}".into(),
        Remedy::SetFsGroup => "pod: {securityContext: {fsGroup: 2000}}".into(),
        Remedy::RaiseMemory => format!(
            "resources: {{limits: {{memory: {}Mi}}}}",
            twice("/resources/limits/memory")
        ),
        Remedy::ChangePlacement
            if advice.cause == Cause::VolumeOnOtherNode
                && has("nodeSelector")
                && advice
                    .member
                    .and_then(|id| world.node_with_volume(id))
                    .is_some_and(|it| world.is_up(it)) =>
        {
            "pod: {nodeSelector: null}".into()
        }
        Remedy::ChangePlacement => "resources: {requests: {cpu: 100m}}".into(),
        Remedy::SetAfterNodeLost => "repair: {afterNodeLost: 60s}".into(),
        Remedy::CorrectStorage if has("absent") => "storage: {storageClass: standard}".into(),
        Remedy::GrowVolumes => format!("storage: {{size: {}Mi}}", 2 * twice("/storage/size")),
        Remedy::ChangeClass if advice.cause == Cause::ExpansionRefused || has("fixed") => {
            "storage: {storageClass: roomy, size: 40Gi}".into()
        }
        Remedy::RevertSize => "storage: {size: 10Gi}".into(),
        Remedy::LowerSize => format!("storage: {{size: {}Mi}}", bytes(target) >> 19),
        Remedy::RestartMembers => format!("restartedAt: '{}'", world.store.now),
        Remedy::AdoptCopies => format!("repair: {{adoptClaimsOf: '{target}'}}"),
        Remedy::Recover => format!("repair: {{recoverFrom: {target}}}"),
        Remedy::AllowGap => "backup: {allowGap: true}".into(),
        Remedy::RestoreBackup => "restore: {}".into(),
        Remedy::AbandonBackup => format!("backup: {{abandonHistory: {target}}}"),
        Remedy::NameSource => FOLLOW.into(),
        _ => return None,
    })
}

/// Applies a remedy that repairs the cluster, and says if that was broken.
fn repair(world: &mut World, advice: &Advice, remedy: Remedy) -> Option<bool> {
    use std::mem::take;
    let says = |text: &str| advice.message.contains(text);
    Some(match remedy {
        Remedy::RaiseQuota if says("limits.memory=") => world.policies.memory.take().is_some(),
        Remedy::RaiseQuota if says("pods=") => world.quota.take().is_some(),
        Remedy::RaiseQuota => world.claims_quota.take().is_some(),
        Remedy::AllowRequest => take(&mut world.policies.is_webhook_down),
        Remedy::MakeRoom => !take(&mut world.no_room_for).is_empty(),
        Remedy::DeleteZnodes => world.ensemble.tree_bytes.replace(TREE_BYTES) > Some(TREE_BYTES),
        Remedy::FreeSpace => take(&mut volume(world, advice.member?).full),
        Remedy::SaveLostWrites => take(&mut volume(world, advice.member?).has_lost_writes),
        Remedy::EmptyVolume => take(&mut volume(world, advice.member?).is_foreign),
        Remedy::ReadLogs => take(&mut volume(world, advice.member?).has_io_errors),
        Remedy::RepairBackup | Remedy::BringBackCopy => take(&mut world.tasks.bucket_is_away),
        Remedy::CopySecret => world.carry_secrets(),
        Remedy::CheckLink => take(&mut world.sites.are_cut_off),
        Remedy::RepairIssuer => take(&mut world.cert_manager_is_down),
        _ => return None,
    })
}

/// Applies a remedy that is a command of kubectl or zke. False for any other.
fn command(world: &mut World, advice: &Advice, remedy: Remedy) -> bool {
    let target = advice.target.as_ref().and_then(|it| it.split_once('/'));
    let (kind, name) = target.unwrap_or_default();
    match (remedy, advice.member) {
        (Remedy::ReplaceMember | Remedy::MoveToOtherZone, Some(id)) => request(world, id),
        (Remedy::MoveToOtherNode, Some(id)) => {
            world
                .machines
                .values_mut()
                .for_each(|it| it.cordoned = false);
            request(world, id);
        }
        (Remedy::RemoveFinalizer, _) if advice.message.contains(FINALIZER) => {
            let key = Key::new(if kind == "pod" { "pods" } else { CLAIMS }, "ns", name);
            world.store.edit(&key, |it| {
                it["metadata"]["finalizers"]
                    .as_array_mut()
                    .unwrap()
                    .retain(|it| it != FINALIZER)
            });
        }
        (Remedy::RestoreNode, _) => world.set_lost(name, None),
        (Remedy::DeleteNode, Some(id))
            if !advice.message.contains("only if") || world.node_with_volume(id).is_none() =>
        {
            world.remove_node(name)
        }
        (Remedy::GiveUpVolume, Some(id))
            if world
                .node_with_volume(id)
                .is_some_and(|it| !world.machines.contains_key(it)) =>
        {
            world.ensemble.robbed = true;
            delete(world, &Key::new(CLAIMS, "ns", name));
        }
        (Remedy::OpenNetwork, _) => silence(world, 0),
        (Remedy::AddVoters, _) => add_voters(world),
        (Remedy::Recreate, _) => recreate(world),
        (Remedy::ResolveConflict, _) if advice.message.contains("Service demo-client") => {
            delete(world, &client_service())
        }
        (Remedy::DeleteRetained, _) => {
            let members = world.ensemble_object().unwrap()["status"]["members"].clone();
            for member in members
                .as_array()
                .unwrap()
                .iter()
                .filter(|it| it["state"] == "retired")
            {
                delete_claim(world, member["id"].as_u64().unwrap() as u32);
            }
        }
        _ => return false,
    }
    true
}
