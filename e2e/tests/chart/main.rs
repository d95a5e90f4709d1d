//! Tests the operator's chart as helm renders it: with many combinations of values, its permissions
//! and its alerts. Needs no cluster. `.ci/packages` fetches helm and promtool if they are missing.

mod alerts;
mod dashboards;
mod matrix;
mod mutants;
mod render;
mod rights;
mod selection;
