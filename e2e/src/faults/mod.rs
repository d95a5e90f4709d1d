//! Faults on real processes. Ensembles run under load in their own network namespaces, on disks
//! that can be frozen, filled and broken. Each run reports what the clients saw, and whether any
//! acknowledged write was lost.

mod calls;
pub mod campaign;
pub mod damage;
pub mod disk;
pub mod histories;
pub mod hostile;
mod impostors;
pub mod lab;
mod largest;
pub mod network;
pub mod readers;
pub mod recorder;
pub mod row;
pub mod rows;
pub mod stage;
pub mod storm;
pub mod table;
pub mod verdict;
