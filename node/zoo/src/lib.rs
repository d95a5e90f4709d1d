//! The facts about ZooKeeper that the server and the operator share.

pub mod answers;
pub mod keys;
pub mod network;
pub mod server_list;
pub mod site;
pub mod usage;
pub mod words;
