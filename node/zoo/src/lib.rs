//! The facts about ZooKeeper that the server and the operator share.

pub mod answers;
pub mod history;
pub mod home;
pub mod keys;
pub mod network;
pub mod server_list;
pub mod sessions;
pub mod site;
pub mod usage;
pub mod words;

/// The oldest release whose running servers and operators this one works with. Stored data of every
/// release opens.
pub const FLOOR: &str = "0.6.0";

/// The refusal of anything older, to follow its name in a sentence.
pub const BELOW_FLOOR: &str = "runs a release before 0.6.0; upgrade to 0.6.0 first";
