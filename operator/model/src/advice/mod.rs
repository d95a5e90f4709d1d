//! Advice as data: what is wrong, and what the user can do about it.
//!
//! Whoever finds a problem describes it, and offers remedies. Their words come from [`Remedy`], so
//! the campaign in `tests/campaign/combined` can do what a user is told, and see if it helps.

mod cause;
mod remedy;

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::membership::ServerId;

pub use cause::Cause;
pub use remedy::Remedy;

/// One cause of a verdict that is not `Healthy`, with its remedies.
#[derive(JsonSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advice {
    /// What is wrong, for example `DiskFull`. Later releases may add values.
    // No enum in the schema: with it, an older CRD would refuse the whole status.
    #[schemars(with = "String")]
    pub cause: Cause,
    /// The affected member, if it is a single one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub member: Option<u32>,
    /// The object that the remedies act on, such as `pvc/data-demo-1`, or the value that they need.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The ways to end the cause, for example `GrowVolumes`. One is enough. `Wait` needs no action.
    #[schemars(with = "Vec<String>")]
    pub remedies: Vec<Remedy>,
    /// The cause and its remedies in words.
    pub message: String,
}

impl Advice {
    /// A finding that has no remedy yet.
    pub fn new(cause: Cause, finding: impl Into<String>) -> Self {
        Self {
            cause,
            member: None,
            target: None,
            remedies: Vec::new(),
            message: finding.into(),
        }
    }

    /// The advice for an error of the API server, which tells its causes apart only in words.
    pub fn for_refusal(error: &str) -> Self {
        let cause = if error.contains("exceeded quota") || error.contains("the quota ") {
            Cause::QuotaExceeded
        } else if error.contains("must support resize") {
            Cause::ExpansionRefused
        } else {
            Cause::RequestFails
        };
        Self::new(cause, error)
    }

    /// Names the member. Call it before the remedies that mention it are offered.
    #[must_use]
    pub fn of(mut self, id: ServerId) -> Self {
        self.member = Some(id.0);
        self
    }

    /// Names the target. Call it before the remedies that mention it are offered.
    #[must_use]
    pub fn about(mut self, target: impl fmt::Display) -> Self {
        self.target = Some(target.to_string());
        self
    }

    /// Adds alternative remedies, and their words.
    #[must_use]
    pub fn offer(self, remedies: &[Remedy]) -> Self {
        self.offer_after("", remedies)
    }

    /// The same after a condition or a purpose, such as "if it is full, ".
    #[must_use]
    pub fn offer_after(mut self, lead: &str, remedies: &[Remedy]) -> Self {
        self.remedies.extend(remedies);
        let words = Vec::from_iter(remedies.iter().map(|it| it.words(&self)));
        match words.as_slice() {
            [] => self,
            [one] => self.note(&format!("{lead}{one}")),
            [first @ .., last] => self.note(&format!("{lead}{}, or {last}", first.join(", "))),
        }
    }

    /// Adds a remark that is no remedy.
    #[must_use]
    pub fn note(mut self, remark: &str) -> Self {
        self.message = format!("{}; {remark}", self.message);
        self
    }

    /// Adds a second finding that may be the true cause, with its remedies.
    #[must_use]
    pub fn or(mut self, other: &Self) -> Self {
        self.remedies.extend(&other.remedies);
        self.note(&other.message)
    }

    /// True if it asks the user to do something.
    pub fn needs_action(&self) -> bool {
        self.remedies.iter().any(|it| *it != Remedy::Wait)
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
