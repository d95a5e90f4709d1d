//! The operator's tests. They are one program, because each program is linked and run by itself.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod api_model;
mod campaign;
mod chart;
mod clients;
mod demo;
mod every_key;
mod examples;
mod generated;
mod kubernetes_pass;
mod leader_changes;
mod local;
mod manifests;
mod objects;
mod objects_view;
mod plan;
mod promotions;
mod rebalance;
mod saved;
mod sites;
mod solr;
mod stale_answers;
mod status;
mod update;
