//! The reasons why a member ends, does not run, or cannot come back.

use std::fmt;

use super::Member;
use crate::advice::Advice;

/// Why the cluster ends a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disruption {
    /// Somebody has asked for it through the Eviction API, as a drain does.
    Eviction,
    /// Its node needs the room or shuts down, or a more important pod takes its place.
    Pressure,
    /// Its node is out of reach or gone.
    NodeLost,
}

/// Why a member does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// The kind of problem.
    pub kind: TroubleKind,
    /// The problem and its solution, in words.
    pub words: String,
}

/// Kinds of trouble, by what solves them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TroubleKind {
    /// The manifest must change: image, configuration or pod settings.
    Template,
    /// The cluster has no room for the pod, or refuses it.
    Scheduling,
    /// Its node is not ready.
    Node,
    /// Its volume has a problem.
    Volume,
    /// It keeps crashing.
    Crash,
    /// A sidecar or an init container fails. The server itself may serve.
    OtherContainer,
}

/// Why a member is to make way for a new one, though it may work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outgoing {
    /// The manifest asks for volumes that its own cannot become.
    Storage,
    /// A user has asked for it.
    Requested,
}

/// Why a member can never come back with its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unrecoverable {
    /// Its volume was deleted or is being deleted.
    VolumeDeleted,
    /// The cluster reports that the volume behind the claim is lost.
    VolumeLost,
    /// The server itself has reported damaged data, several times in a row.
    StorageDamaged,
    /// Its node has not been ready for longer than the manifest allows. Holds the node in words,
    /// for example `its node n2`.
    NodeLost(String),
    /// A user has asked for its replacement, and it is down.
    Requested,
    /// The manifest asks for other volumes, and it is down or cannot write.
    Moving,
}

impl Member {
    /// Records why it does not run: the kind for the planner, and the advice for the user.
    pub fn set_trouble(&mut self, kind: TroubleKind, advice: Advice) {
        let words = advice.to_string();
        self.trouble = Some(Trouble { kind, words });
        self.advice = Some(advice);
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words)
    }
}

impl fmt::Display for Unrecoverable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::VolumeDeleted => f.write_str("its volume was deleted"),
            Self::VolumeLost => f.write_str("its volume is lost"),
            Self::StorageDamaged => f.write_str("its data is damaged"),
            Self::Requested => f.write_str("that was requested, and it is down"),
            Self::Moving => f.write_str("spec.storage has changed, and it is down or cannot write"),
            Self::NodeLost(node) => write!(f, "{node} is lost"),
        }
    }
}
