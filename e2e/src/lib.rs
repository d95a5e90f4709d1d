//! Shared code of the end-to-end tests and the benchmark: real servers as processes, our own
//! client, loads that log every acknowledged write, and checks that compare this log with the
//! servers' data.
//!
//! Every test takes the kind of its servers as a parameter, so the same test judges Apache's server
//! and ours.

pub mod ack;
pub mod applications;
pub mod bed;
pub mod check;
pub mod client;
pub mod conditions;
pub mod config;
pub mod connection;
pub mod faults;
pub mod garbage;
pub mod generator;
pub mod harness;
pub mod histogram;
pub mod http;
pub mod kube;
pub mod level;
pub mod load;
pub mod membership;
pub mod mix;
pub mod needs;
pub mod operator;
pub mod outage;
pub mod paced;
pub mod pki;
pub mod prometheus;
pub mod python;
pub mod readers;
pub mod relay;
pub mod releases;
pub mod report;
pub mod roaming;
pub mod s3;
pub mod secure;
pub mod servers;
pub mod stream;
pub mod tools;
mod unmet;
pub mod writers;
mod zipf;
pub mod zke;
