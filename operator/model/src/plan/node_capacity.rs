//! Keeps observers from taking the room that a voter leaves between two of its pods.
//!
//! The scheduler gives that room to a pod that is already pending, and a quota to whoever asks
//! first. So while a voter's pod ends, pending observers lose their pods, and no observer gets one.
//! Afterwards the voter's pod is created first. If an observer wins a quota's room all the same,
//! the backend takes it back.

use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Member, Observed};

/// True if a member must not have a pod that waits for room now. A voter's pod that hangs holds up
/// the observers only as long as a normal end takes.
pub(super) fn gives_way(observed: &Observed, id: ServerId) -> bool {
    let leaves_room =
        |it: &Member| it.role == Role::Voter && it.ends_soon() && it.pod.is_just_deleted;
    let waits = |it: &Member| {
        it.role == Role::Observer && it.pod.node.is_none() && it.instance != Instance::Stopping
    };
    observed.members.get(&id).is_some_and(waits)
        && !observed.votes(id)
        && observed.members.values().any(leaves_room)
}
