//! The settings that members must do without until a take-over is finished.

use super::valid_spec::ValidSpec;
use crate::crd::take_over::{Phase, Record};

pub use crate::crd::take_over::{Progress, TakeOver};

impl ValidSpec {
    /// The record of a take-over that is under way.
    pub fn take_over_record(&self) -> Option<&Record> {
        match &self.take_over.as_ref()?.progress {
            Progress::Recorded(record) => Some(record),
            Progress::New | Progress::Over => None,
        }
    }

    /// The record of a take-over, as long as the servers call each other by the old names.
    pub fn old_names(&self) -> Option<&Record> {
        self.take_over_record()
            .filter(|it| it.phase < Phase::Renamed)
    }

    /// True if Apache's servers may be in the ensemble, now or later.
    pub fn is_mixed(&self) -> bool {
        self.take_over_phase()
            .is_some_and(|it| it < Phase::Finishing)
    }

    pub(crate) fn take_over_phase(&self) -> Option<Phase> {
        match &self.take_over.as_ref()?.progress {
            Progress::New => Some(Phase::Watching),
            Progress::Recorded(record) => Some(record.phase),
            Progress::Over => None,
        }
    }

    /// The key of `zoo.cfg` under the old names. Its end restarts the members, which then get the
    /// session secret.
    pub(super) fn mixed_keys(&self) -> Option<(String, String)> {
        self.old_names()
            .map(|_| ("db.autocreate".into(), "false".into()))
    }
}
