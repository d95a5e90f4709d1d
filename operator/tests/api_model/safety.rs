//! Checks every request of an operator, as it is made, against the model's true state: it must
//! never cost data or the quorum.

use std::collections::BTreeSet;

use operator::crd::sites::SiteSpec;
use operator::membership::{Membership, Role, ServerId};
use serde_json::Value;

use super::claims::claims_of;
use super::ensemble::{Kind, Mode, Server};
use super::stateful_set::SEATS;
use super::store::{CUSTOM, Key};
use super::world::World;

/// Checks a request before it is carried out.
pub fn before(world: &mut World, operator: u64, verb: &str, key: &Key, body: &Value) {
    match (verb, key.resource.as_str()) {
        ("delete", "pods" | "persistentvolumeclaims") => {
            before_deletion(world, operator, key, body)
        }
        ("patch", "statefulsets") => before_scaling(world, key, body),
        ("delete", CUSTOM) | ("create", CUSTOM) => {
            world.violation(format!("the operator may not {verb} {}", key.name));
        }
        _ => {}
    }
}

fn before_deletion(world: &mut World, operator: u64, key: &Key, body: &Value) {
    let Some(live) = world.store.find(key).cloned() else {
        return;
    };
    let uid = live["metadata"]["uid"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let Some(meant) = body["preconditions"]["uid"].as_str() else {
        world.violation(format!(
            "{} {} is deleted without a precondition",
            key.resource, key.name
        ));
        return;
    };
    if !world
        .shown
        .get(&operator)
        .is_some_and(|shown| shown.contains(meant))
    {
        world.violation(format!(
            "{} {} is deleted, though it was never observed",
            key.resource, key.name
        ));
    }
    let version = body["preconditions"]["resourceVersion"].as_str();
    let stands = meant == uid
        && version.is_none_or(|version| live["metadata"]["resourceVersion"] == version);
    if !stands || !live["metadata"]["deletionTimestamp"].is_null() {
        return;
    }
    match key.resource.as_str() {
        "pods" => before_stop(world, key, &live),
        _ => before_loss(world, key, &uid),
    }
}

/// Fewer replicas stop old servers.
fn before_scaling(world: &mut World, key: &Key, body: &Value) {
    let version = &body["metadata"]["resourceVersion"];
    let live = world.store.find(key);
    let is_current = live.is_some_and(|it| it["metadata"]["resourceVersion"] == *version);
    let (Some(committed), true) = (world.ensemble.committed.clone(), is_current) else {
        return;
    };
    let replicas = body["spec"]["replicas"].as_u64().unwrap() as u32;
    for id in (replicas + 1..=SEATS).map(ServerId) {
        if world.server(id).is_some_and(|it| it.kind == Kind::Old) && !is_going(world, id) {
            world.before_silence(id, &World::seat_key(id.0));
            before_absence(world, &World::seat_key(id.0), id, &committed);
        }
    }
}

/// The data must not go with a pod, and the ensemble must spare it unless all members are to stop.
fn before_stop(world: &mut World, key: &Key, pod: &Value) {
    let Some(committed) = world.ensemble.committed.clone() else {
        return;
    };
    let Some(id) = member_of(pod) else { return };
    // A member that is stopped for good must not be needed, because its claim is deleted with the
    // pod. After a loss, a pod that has found no node keeps nothing that a quorum could use.
    let is_stranded = world.ensemble.robbed && pod["spec"]["nodeName"].is_null();
    if !is_stranded && world.is_doomed(id.0) && committed.role(id) == Some(Role::Voter) {
        let left = world
            .holders()
            .into_iter()
            .filter(|other| *other != id)
            .count();
        if left < committed.quorum() {
            world.violation(format!(
                "the data goes with {}: {left} copies are left",
                key.name
            ));
        }
    }
    let (is_lost, wanted) = (world.ensemble.robbed, world.wanted());
    let has_own_history = world
        .ensemble
        .servers
        .values()
        .all(|it| it.promoted_at == 0);
    if wanted.is_ok_and(|it| {
        let follow = it
            .follow
            .filter(|it| it.promote_at.is_none() || it.secret_name.is_some());
        let is_to_follow = has_own_history && follow.is_some();
        let is_heir = |site: &SiteSpec| {
            world.sites.promoted.as_ref() == Some(&site.name) && site.may_succeed != Some(false)
        };
        let is_to_follow = is_to_follow || it.sites.iter().any(is_heir);
        it.suspended || is_to_follow || is_lost && it.recover_from.is_some()
    }) {
        return;
    }
    if !world.is_doomed(id.0) {
        world.before_silence(id, key);
    }
    before_absence(world, key, id, &committed);
}

/// The others must form a quorum without the pod, and nobody else may already be down.
fn before_absence(world: &mut World, key: &Key, id: ServerId, committed: &Membership) {
    before_quorum_goes(world, key, id, committed);
    let voters: Vec<ServerId> = committed.voters().collect();
    // A member that does not serve can be stopped without a loss.
    if committed.role(id) != Some(Role::Voter) || !world.serves(id) {
        return;
    }
    let away: Vec<ServerId> = voters
        .iter()
        .copied()
        .filter(|other| *other != id && (!world.serves(*other) || is_going(world, *other)))
        .collect();
    // A damaged member never comes back, so the operator need not wait for it.
    if away.iter().any(|other| !world.is_damaged(*other)) {
        world.violation(format!(
            "{} is stopped while the voters {away:?} are away",
            key.name
        ));
    }
    let left = voters.len() - 1 - away.len();
    if voters.len() > 2 && left < committed.quorum() {
        world.violation(format!(
            "{} is stopped: {left} of {} voters are left",
            key.name,
            voters.len()
        ));
    }
}

/// True if a server's pod is terminating.
fn is_going(world: &World, id: ServerId) -> bool {
    let pod = match world.server(id).map(|it| it.kind) {
        Some(Kind::Old) => world.store.find(&World::seat_key(id.0)),
        _ => world.store.find(&World::pod_key(id.0)),
    };
    pod.is_some_and(|pod| !pod["metadata"]["deletionTimestamp"].is_null())
}

/// Voters that are about to elect a leader or to follow also form a quorum, though none of them
/// serves yet.
fn before_quorum_goes(world: &mut World, key: &Key, id: ServerId, committed: &Membership) {
    let up = |id: &ServerId| {
        let server = world.server(*id);
        server.is_some_and(|it| !matches!(it.mode, Mode::Starting(_)))
    };
    let up: Vec<ServerId> = committed.voters().filter(up).collect();
    if committed.voters().count() > 2 && up.len() == committed.quorum() && up.contains(&id) {
        world.violation(format!(
            "{} is stopped, and of the voters only {up:?} are up",
            key.name
        ));
    }
}

/// A claim may only be deleted if a majority does not need its data.
fn before_loss(world: &mut World, key: &Key, uid: &str) {
    let Some(committed) = world.ensemble.committed.clone() else {
        return;
    };
    let Some(volume) = world.volumes.get(uid).cloned() else {
        return;
    };
    let Some(id) = volume.disk.id.map(ServerId) else {
        return;
    };
    // A seat that goes back keeps its id.
    if committed.role(id) == Some(Role::Voter) && !volume.damaged && !world.has_old_names() {
        world.violation(format!("{} is deleted, and its member votes", key.name));
    }
    if committed.role(id) == Some(Role::Voter) {
        let left = world
            .holders()
            .into_iter()
            .filter(|other| *other != id)
            .count();
        if left < committed.quorum() {
            world.violation(format!(
                "{} is deleted: {left} copies of the data are left",
                key.name
            ));
        }
    }
}

/// Only one vote may change at a time, and the remaining voters must form a quorum. Between one
/// voter and three there must be no two, because the loss of either would end the ensemble.
pub fn before_reconfiguration(world: &mut World, committed: &Membership, next: &Membership) {
    let set = |membership: &Membership| membership.voters().collect::<BTreeSet<_>>();
    let (before, after) = (set(committed), set(next));
    let changed = before.symmetric_difference(&after).count();
    if changed > 1 && (changed, before.len().min(after.len())) != (2, 1) {
        world.violation(format!(
            "{changed} votes change at once: {before:?} to {after:?}"
        ));
    }
    // A member that was disconnected a moment ago still looks healthy from outside.
    let in_sync = |id: &ServerId| {
        let mut servers = world.ensemble.servers.values();
        servers.any(|server| server.id == id.0 && server.mode.serves())
    };
    let behind: Vec<ServerId> = after
        .difference(&before)
        .copied()
        .filter(|id| !in_sync(id))
        .collect();
    if !behind.is_empty() {
        world.violation(format!("{behind:?} get a vote before they caught up"));
    }
    let mut servers = world.ensemble.servers.values();
    if servers.any(|it| it.kind == Kind::Old) {
        world.violation("the membership changes while old servers have seats");
    }
    if next.voters().count() == 0 {
        world.violation("nobody would vote any more");
    }
}

/// A volume belongs to one member of one ensemble, and only one process of a member may run.
pub fn before_start(world: &mut World, pod: &Value, server: &Server) {
    let owner = pod["metadata"]["labels"]["app.kubernetes.io/instance"]
        .as_str()
        .unwrap_or_default();
    let identity = format!("{owner}/{}", server.id);
    let Some(volume) = world.volumes.get_mut(&server.volume) else {
        return;
    };
    match &volume.identity {
        None => volume.identity = Some(identity),
        Some(other) if *other == identity => {}
        Some(other) => {
            let text = format!("the volume of {other} is given to {identity}");
            world.violation(text);
        }
    }
    let twice = world
        .ensemble
        .servers
        .values()
        .any(|other| other.id == server.id && other.kind != Kind::Stray);
    if twice {
        world.violation(format!("member {} runs twice", server.id));
    }
    let claims: Vec<&str> = claims_of(pod).collect();
    let volume = world
        .volumes
        .get_mut(&server.volume)
        .expect("it was found above");
    if *volume.claims.get_or_insert(claims.len()) != claims.len() {
        world.violation(format!(
            "member {} starts with its log in another place",
            server.id
        ));
    }
    let role = match pod["metadata"]["labels"]["zookeeper.ensemble.dev/role"] == "voter" {
        true => Role::Voter,
        false => Role::Observer,
    };
    if claims.is_empty()
        && !world
            .wanted()
            .is_ok_and(|it| it.role(role).storage.ephemeral)
    {
        world.violation(format!("member {} runs without a claim", server.id));
    }
}

impl World {
    fn is_damaged(&self, id: ServerId) -> bool {
        let mut volumes = self.volumes.values();
        volumes.any(|volume| volume.disk.id == Some(id.0) && volume.damaged)
    }

    /// True if a member's volume is deleted as soon as its pod is gone.
    pub fn is_doomed(&self, id: u32) -> bool {
        let claims = self.store.all("persistentvolumeclaims");
        let mut own = claims.filter(|(key, _)| key.name == format!("data-demo-{id}"));
        own.all(|(_, claim)| !claim["metadata"]["deletionTimestamp"].is_null())
    }
}

/// The member to which a pod belongs.
pub fn member_of(pod: &Value) -> Option<ServerId> {
    let id = pod["metadata"]["labels"]["zookeeper.ensemble.dev/id"].as_str()?;
    id.parse().ok().map(ServerId)
}
