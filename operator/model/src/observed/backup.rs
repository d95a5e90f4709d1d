//! The two runs of `zke` beside the members: the shipper, and the seed of a new history.

use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The shipper's answer at `/state`. The first four fields describe the bucket, and are filled in
/// even while no member answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Shipper {
    /// The content of the bucket.
    pub bucket: Bucket,
    /// The history that it ships to. Before its first round, the open one, if there is only one.
    pub history: Option<u32>,
    /// The last transaction in it.
    pub last_zxid: Option<u64>,
    /// It has every write that was acknowledged before this.
    pub complete_until: Option<Timestamp>,
    /// The latest time that a restore accepts, if that may be earlier.
    pub recorded_until: Option<Timestamp>,
    /// The last proof that succeeded.
    pub proved: Option<Timestamp>,
    /// The earliest time that can be restored.
    pub oldest: Option<Timestamp>,
    /// The error of the last round, if it failed. While the bucket is unknown, the reason for that.
    pub last_error: Option<String>,
    /// The error of the last proof, if it failed.
    pub proof_error: Option<String>,
}

/// The content of an ensemble's place in the bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Bucket {
    /// The bucket has answered, and has no backup.
    Empty,
    /// It has a backup.
    HasBackup,
    /// It has not answered.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The backup of an ensemble.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backup {
    /// The shipper's pod or process.
    pub task: Task,
    /// Its answer; `None` if it did not answer.
    pub shipper: Option<Shipper>,
}

/// The state of a pod or process that runs `zke`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Task {
    /// There is none.
    #[default]
    Absent,
    /// It is not what would be started now, or will never run again.
    Outdated,
    /// It runs, or is about to.
    Running,
    /// It fails for this reason, and is retried.
    Failing(String),
    /// It was told to stop.
    Stopping,
    /// It has done its work.
    Succeeded,
}

impl Shipper {
    /// The latest time that a restore accepts.
    pub(crate) fn end(&self) -> Option<Timestamp> {
        self.recorded_until.or(self.complete_until)
    }
}

impl Task {
    /// True if it is about to be stopped, or to end.
    pub(crate) fn is_ending(&self) -> bool {
        matches!(self, Self::Outdated | Self::Stopping)
    }
}

impl Backup {
    /// Combines a shipper's state with its answer. One that is ending may have other settings, so
    /// only its error counts.
    pub fn of(task: Task, answer: Option<Shipper>) -> Self {
        let shipper = match task {
            Task::Running => answer,
            Task::Outdated | Task::Stopping => answer.map(|it| Shipper {
                last_error: it.last_error,
                ..Shipper::default()
            }),
            Task::Absent | Task::Failing(_) | Task::Succeeded => None,
        };
        Self { task, shipper }
    }

    /// The content of the bucket.
    pub fn bucket(&self) -> Bucket {
        self.shipper
            .as_ref()
            .map_or(Bucket::Unknown, |it| it.bucket)
    }

    /// The reason why nothing is shipped, if one is known.
    pub fn trouble(&self) -> Option<&String> {
        match (&self.shipper, &self.task) {
            (Some(shipper), _) => shipper.last_error.as_ref(),
            (None, Task::Failing(why)) => Some(why),
            (None, _) => None,
        }
    }
}
