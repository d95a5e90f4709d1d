//! When the errors of passes are reported, and with which reason.

use crate::backend::{BackendError, Class};
use crate::kubernetes::api::events::Notice;

/// The passes that have failed in a row.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    pub(crate) count: u32,
    /// The same without errors outside the plan.
    pub(crate) of_steps: u32,
    /// The error of the last one.
    pub(crate) last: Option<String>,
    /// The last error that was published as an event.
    published: Option<String>,
}

impl Failures {
    /// Remembers and logs an error. Returns its event, the first time that it is worth one.
    pub(crate) fn note(&mut self, error: &BackendError) -> Option<Notice<'static>> {
        let (class, words) = (error.class(), error.to_string());
        if matches!(class, Class::Outdated | Class::Deposed) {
            tracing::debug!(class = class.name(), "{words}");
            return None;
        }
        match self.last.as_ref() == Some(&words) {
            true => tracing::debug!(class = class.name(), "still: {words}"),
            false => tracing::warn!(class = class.name(), "{words}"),
        }
        (self.count, self.last) = (self.count.saturating_add(1), Some(words.clone()));
        if !self.is_lasting(class) || self.published == self.last {
            return None;
        }
        self.published.clone_from(&self.last);
        Some(Notice::warning(reason_of(class), "Reconcile", words))
    }

    pub(crate) fn count_step(&mut self, error: Option<&BackendError>) {
        self.of_steps = match error.map(BackendError::class) {
            None => 0,
            Some(Class::Outdated | Class::Deposed) => self.of_steps,
            Some(_) => self.of_steps.saturating_add(1),
        };
    }

    /// True if an error belongs in the status and in an event. A single lost answer does not.
    pub(crate) fn is_lasting(&self, class: Class) -> bool {
        match class {
            Class::Refused | Class::Contradiction => true,
            Class::Transport => self.count >= TELL_AFTER_FAILURES,
            Class::Outdated | Class::Deposed => false,
        }
    }
}

pub(crate) fn reason_of(class: Class) -> &'static str {
    match class {
        Class::Contradiction => "Contradiction",
        Class::Transport => "NotReached",
        Class::Refused | Class::Outdated | Class::Deposed => "Refused",
    }
}

pub(crate) const TELL_AFTER_FAILURES: u32 = 3;
