//! The requests for the parts of an ensemble that its passes and its modes both need.

pub(super) mod bucket_keys;
pub(super) mod claims;
pub(super) mod sasl;
pub(super) mod secrets;
pub(super) mod tasks;
