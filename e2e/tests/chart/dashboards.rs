//! Tests that the chart delivers the dashboards to Grafana. The test `alerts` of the suite runs
//! their queries.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::alerts::{files, items};
use crate::render::{of_kind, render};

#[test]
fn each_dashboard_is_a_config_map_with_the_usual_label() -> Result<()> {
    let objects = render("monitoring: {dashboards: {enabled: true}}")?;
    let (maps, files) = (of_kind(&objects, "ConfigMap"), files("files/dashboards")?);
    ensure!(maps.len() == 2 && files.len() == 2);
    for (map, file) in maps.into_iter().zip(files) {
        ensure!(map["metadata"]["labels"]["grafana_dashboard"] == "1");
        let text = fs::read_to_string(file)?;
        let board: Value = serde_json::from_str(&text)?;
        let uid = board["uid"].as_str().context("a dashboard has no uid")?;
        let delivered = map["data"][format!("{uid}.json")].as_str();
        ensure!(delivered.map(str::trim) == Some(text.trim()), "{uid}");
        let mut ids = BTreeSet::new();
        for panel in items(&board["panels"]) {
            let title = &panel["title"];
            ensure!(ids.insert(panel["id"].as_u64()), "{title}: its id is taken");
            ensure!(
                panel["type"] == "row" || panel["datasource"]["uid"] == "${datasource}",
                "{title} does not use the chosen data source"
            );
        }
    }
    Ok(())
}
