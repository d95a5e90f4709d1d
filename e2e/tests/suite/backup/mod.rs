//! Backups and restores, through the programs alone.

mod contenders;
mod fronts;
mod stores;
pub(crate) mod trees;
mod witness;

mod admin;
mod bucket;
mod clouds;
mod locks;
mod points;
mod released;
mod sources;
mod subtree;
