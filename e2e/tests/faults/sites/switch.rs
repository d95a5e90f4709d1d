//! The site becomes the home, with a plan and without one.

use std::fs;
use std::process::{Command, Output};

use anyhow::{Result, ensure};
use e2e::servers::MAX_WAIT;
use e2e::tools;
use e2e::writers::Writers;
use e2e::zke::Zke;
use serde_json::{Value, json};

use super::pair::{Pair, with_pair};

fn heir() -> Value {
    json!({"follow": {"allowPromotion": true}, "backup": {"volume": {"size": "1Gi"}}})
}

fn promote(pair: &Pair, flags: &[&str]) -> Result<Output> {
    let mut command = Command::new(tools::zke()?);
    command.arg("promote").arg(pair.site.operator.dir());
    let output = command.arg("--yes").args(flags).output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{flags:?}: {said}");
    Ok(output)
}

fn names(zke: &Zke) -> Result<Vec<String>> {
    Ok(zke.run(&["ls", "/"])?.lines().map(Into::into).collect())
}

#[test]
fn a_planned_switch_loses_no_write_and_ends_with_a_complete_home() -> Result<()> {
    with_pair("a planned switch of homes", heir(), |pair| {
        pair.home
            .edit(|it| it["config"] = json!({"jute.maxbuffer": 2_000_000}))?;
        pair.home.wait_reason("SiteNeedsSecret")?;
        let at_home = pair.home.at_rest()?;
        pair.carry_secret()?;
        pair.wait_state("InSync")?;
        let at_site = pair.site.at_rest()?;
        let manifest = String::from_utf8(promote(pair, &["--dry-run"])?.stdout)?;
        let config = &serde_yaml::from_str::<Value>(&manifest)?["spec"]["config"];
        ensure!(config["jute.maxbuffer"] == "2000000", "{manifest}");

        let readers = Writers::start(&at_site, 1)?;
        readers.wait_progress(5, MAX_WAIT)?;
        let old = Zke::on(&at_home[0].to_string());
        let written = std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                let names = (0..).map(|number| format!("late-{number}"));
                let create = |name: &String| old.run(&["create", &format!("/{name}")]).is_ok();
                Vec::from_iter(names.take_while(create))
            });
            let home = pair.home.operator.dir().display().to_string();
            let promoted = promote(pair, &["--home", &home]);
            promoted.map(|_| writer.join().expect("it does not panic"))
        })?;
        drop(readers);
        let kept = names(&Zke::on(&at_site[0].to_string()))?;
        ensure!(!written.is_empty() && written.iter().all(|it| kept.contains(it)));
        ensure!(pair.home.status()?["leader"].is_null(), "two homes");
        pair.site
            .wait("a backup", |it| it["backup"]["history"] == 1)?;
        let status = fs::read_to_string(pair.site.operator.dir().join("status.yaml"))?;
        let spec = &serde_yaml::from_str::<Value>(&status)?["spec"];
        ensure!(spec["config"]["jute.maxbuffer"] == "2000000", "{spec}");
        let status = fs::read_to_string(pair.home.operator.dir().join("status.yaml"))?;
        let spec = &serde_yaml::from_str::<Value>(&status)?["spec"];
        ensure!(spec["config"]["holdWrites"] == true, "{spec}");
        Ok(())
    })
}

#[test]
fn a_home_that_was_cut_off_stops_when_it_hears_of_the_promotion() -> Result<()> {
    with_pair("a home that returns", heir(), |pair| {
        let old = Zke::on(&pair.home.at_rest()?[0].to_string());
        pair.site.at_rest()?;
        pair.cut(true)?;
        promote(pair, &["--accept-loss"])?;
        old.run(&["create", "/unheard"])?;
        pair.cut(false)?;
        pair.home.wait_reason("there would be two homes")?;
        ensure!(old.attempt(&["create", "/too-late"])?.is_err());

        pair.home
            .edit(|it| it["sites"][0]["maySucceed"] = false.into())?;
        pair.home.wait("a leader and an alarm", |it| {
            !it["leader"].is_null() && it["sites"][0]["state"] == "Promoted"
        })?;
        pair.home.at_rest()?;
        old.run(&["create", "/all-the-same"]).map(drop)
    })
}
