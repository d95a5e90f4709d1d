//! Tests of sources, seeds and the shipper. They reach nothing but their own servers.
#![allow(clippy::unwrap_used, reason = "tests")]

mod model;
mod store;

mod chain;
mod damage;
mod directories;
mod histories;
mod in_place;
mod protected;
mod rivals;
mod s3;
mod seeds;
mod servers;
