//! The ZooKeeper server process: sockets, disk and timers around `node_core`.

pub mod check;
mod chores;
pub mod container;
pub mod logging;
mod ports;
mod promotion;
mod restart;
pub mod serve;
pub mod threads;

pub mod config;

pub mod addresses;
pub mod certificates;
mod memory_limit;
pub mod shared;
mod signals;
mod sites;
mod stopping;

pub mod clients;
pub mod driver;
pub mod inbox;
mod journal;
pub mod link;
pub mod net;

mod backlog;
pub mod disk;
pub mod storage;

pub mod admin;
pub mod measure;
pub mod metrics;
pub mod probe;
pub mod status;
