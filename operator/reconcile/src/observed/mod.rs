//! Everything that the planner needs to know, and the questions to the members.

pub mod http;
pub mod query;
pub mod source;

pub use operator_model::observed::*;
