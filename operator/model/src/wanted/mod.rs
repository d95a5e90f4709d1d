//! Reads manifests: validates them, fills in defaults, and derives the settings that each member
//! should run with. Pure.

pub mod accepted;
pub mod backup;
pub mod desired;
pub mod drill;
pub mod edit;
pub mod live;
pub mod memory;
pub mod render;
pub mod sasl;
pub mod sites;
pub mod solr;
pub mod take_over;
pub mod tls;
pub mod valid_spec;
pub mod validate;
pub mod working;
