//! Backups and restores, through the programs alone.

mod contenders;
mod fronts;
mod recorder;
mod stores;
pub(crate) mod trees;

mod admin;
mod bucket;
mod clouds;
mod locks;
mod points;
mod released;
mod sources;
mod subtree;
