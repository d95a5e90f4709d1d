//! The types of everything on the wire and in the log. Invalid messages are rejected here and do
//! not exist in other modules.

pub mod data;

pub mod code;

pub mod client;

pub mod txn;

pub mod click_house_txn;

pub mod election;

pub mod quorum;

pub mod feature_level;

pub mod identity;

/// The node that holds the membership.
pub const CONFIG_NODE: &str = "/zookeeper/config";
