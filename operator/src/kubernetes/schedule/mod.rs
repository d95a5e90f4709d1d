//! Whose turn it is: for a pass, and for the update to a new release.

pub mod queue;
pub(super) mod update_slots;
pub(super) mod urgency;
