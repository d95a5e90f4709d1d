//! Bugs that the campaign must find. Each alters the operator's requests on their way, so the
//! operator itself has no switch.

use serde_json::{Value, json};

/// A bug in one of the operator's modes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// A take-over leaves the old servers' data in place.
    KeepsOldData,
    /// It sets their data aside, but lets them start without it.
    LeavesOldVolumesOpen,
    /// A standby does not record that `promoteAt` was set while its source ran.
    ForgetsEarlyPromotion,
    /// The status does not record that `recoverFrom` was set before the loss.
    ForgetsEarlyRecovery,
}

impl Mutant {
    /// Changes the body of a request.
    pub fn alter(self, body: &mut Value) {
        let (path, value) = match self {
            Self::KeepsOldData => ("/spec/containers/0/command/2", json!("true")),
            Self::LeavesOldVolumesOpen => ("/spec/containers/0/command/4", json!("")),
            Self::ForgetsEarlyPromotion => ("/status/follow/spentConsent", Value::Null),
            Self::ForgetsEarlyRecovery => ("/status/spentConsent", Value::Null),
        };
        let is_concerned = match path.starts_with("/status") {
            // The write that begins a recovery stays whole.
            true => body.pointer("/status/recovery").is_none(),
            false => body.pointer("/spec/containers/0/command/0") == Some(&json!("sh")),
        };
        if let Some(field) = body.pointer_mut(path).filter(|_| is_concerned) {
            *field = value;
        }
    }
}
