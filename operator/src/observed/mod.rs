//! Everything that the planner needs to know, and the questions to the members.

pub(crate) mod http;
pub mod query;
pub(crate) mod source;

pub use crate::earlier::observed::*;
