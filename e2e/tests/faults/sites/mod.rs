//! A site and its home as real processes, with 60 ms and 50 Mbit/s between them.

mod campaign;
mod flood;
mod impostors;
mod link;
mod pair;
mod switch;
mod upgrade;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::check::{differences, tree};
use e2e::faults::histories;
use e2e::report::say;
use e2e::servers::{MAX_WAIT, four_letter_word};
use e2e::writers::{Writers, stop_and_check};
use e2e::zke::Zke;
use e2e::{needs, tools};
use serde_json::{Value, json};

use pair::{Pair, with_pair};

fn observers(count: u32) -> Value {
    json!({"observers": {"replicas": count}})
}

#[test]
fn a_site_loses_no_write_and_no_session_to_changes_at_home() -> Result<()> {
    type Change = (&'static str, fn(&mut Pair) -> Result<()>);
    let changes: [Change; 7] = [
        ("a killed leader", |it| it.home.kill_one()),
        ("a new CA", change_ca),
        ("six observers", |it| {
            it.site.edit(|it| it["observers"]["replicas"] = 6.into())
        }),
        ("a rolling restart", |it| {
            it.home.edit(|it| it["restartedAt"] = "now".into())
        }),
        ("five voters", |it| {
            it.home.edit(|it| it["voters"]["replicas"] = 5.into())
        }),
        ("three voters", |it| {
            it.home.edit(|it| it["voters"]["replicas"] = 3.into())
        }),
        ("a short outage", short_outage),
    ];
    with_pair("a site and its changing home", observers(2), |pair| {
        let writers = Writers::start(&pair.site.at_rest()?, 3)?;
        for (what, change) in depth::pick(&changes[..2], &changes[..]) {
            writers.wait_progress(5, MAX_WAIT)?;
            let begin = Instant::now();
            change(pair)?;
            writers.wait_progress(5, MAX_WAIT)?;
            pair.addresses()?;
            let gap = writers.acknowledged().longest_gap(begin, Instant::now());
            say(format!("{what}: the site's writes paused for {gap:.1?}"));
        }
        ensure_nothing_is_lost(pair, writers)?;
        let site = &pair.site.operator;
        for id in site.pids()?.keys() {
            let log = std::fs::read_to_string(site.dir().join(format!("member-{id}/node.log")))?;
            ensure!(!log.contains("leader -1"), "home has no id:\n{log}");
        }
        Ok(())
    })
}

/// Both sides have every acknowledged write, and no session has ended.
fn ensure_nothing_is_lost(pair: &mut Pair, writers: Writers) -> Result<()> {
    let home = pair.home.at_rest()?;
    let (_, logs) = stop_and_check(writers, &home)?;
    ensure!(logs.iter().all(|it| it.expired == 0), "a session has ended");
    for member in pair.site.at_rest()? {
        let mut found = differences(&tree(home[0])?, &tree(member)?);
        // Each member of a site lists its own servers there.
        found.retain(|it| !it.starts_with("/zookeeper/config:"));
        ensure!(found.is_empty(), "{found:#?}");
    }
    Ok(())
}

/// The change waits for one copy of the Secret.
fn change_ca(pair: &mut Pair) -> Result<()> {
    let before = pair.home.status()?["tls"]["trusted"].take();
    let tls = json!({"caRenewedAt": "now", "clients": "Disabled"});
    pair.home.edit(|it| it["tls"] = tls)?;
    pair.wait_state("NeedsSecret")?;
    pair.carry_secret()?;
    pair.home.wait("the end of the old CA", |it| {
        it["tls"]["trusted"][1].is_null() && it["tls"]["trusted"] != before
    })?;
    pair.wait_state("InSync")
}

/// It is long enough for the site to give up its voter.
fn short_outage(pair: &mut Pair) -> Result<()> {
    let before = snapshots(pair)?;
    pair.cut(true)?;
    sleep(Duration::from_secs(5));
    pair.cut(false)?;
    pair.addresses()?;
    ensure!(snapshots(pair)? == before, "it has cost a snapshot");
    Ok(())
}

/// The number of snapshots that home's servers have sent.
fn snapshots(pair: &mut Pair) -> Result<f64> {
    let count = |address| {
        let answer = four_letter_word(address, "mntr")?;
        let mut lines = answer.lines();
        let found = lines.find_map(|it| it.strip_prefix("zk_snap_count\t"));
        Ok(found.context("mntr has no snap_count")?.parse::<f64>()?)
    };
    pair.home.at_rest()?.into_iter().map(count).sum()
}

#[test]
fn histories_with_clients_on_both_sides_are_linearizable() -> Result<()> {
    let recorder = tools::porcupine()?;
    with_pair("histories with a site", observers(2), |pair| {
        for seed in 0..depth::pick(1, 20) {
            let addresses = pair.addresses()?;
            histories::around(&recorder, &addresses, seed, || {
                let lasts = Duration::from_millis(500 + seed * 1700 % 6000);
                let what = match seed % 3 {
                    0 => pair.home.kill_one().map(|()| "home's leader is killed"),
                    1 => pair.site.kill_one().map(|()| "a site's member is killed"),
                    _ => pair.cut(true).map(|()| "the link is cut"),
                }?;
                sleep(lasts);
                if seed % 3 == 2 {
                    pair.cut(false)?;
                }
                pair.addresses().map(|_| format!("{what}, {lasts:?}"))
            })?;
        }
        Ok(())
    })
}

#[test]
fn a_site_is_promoted_only_if_its_manifest_says_so() -> Result<()> {
    needs::long()?;
    with_pair("a site's promotion", observers(1), |pair| {
        let zke = Zke::default().with(&["-e", &pair.site.operator.dir().to_string_lossy()]);
        let promote = ["promote", "--accept-loss", "--yes"];
        let refusal = zke.attempt(&promote)?;
        ensure!(refusal.is_err_and(|it| it.contains("allowPromotion")));
        pair.site
            .edit(|it| it["follow"]["allowPromotion"] = true.into())?;
        let site = pair.site.at_rest()?;
        ensure!(site.len() == 4, "{site:?}");

        // These sessions begin at home.
        let writers = Writers::start(&pair.home.at_rest()?, 3)?;
        writers.wait_progress(5, MAX_WAIT)?;
        writers.set_addresses(&site);
        writers.hush(true);
        sleep(Duration::from_secs(1));
        pair.home.operator.stop()?;
        say(zke.run(&promote)?);
        writers.hush(false);
        writers.wait_progress(5, MAX_WAIT)?;
        let (_, logs) = stop_and_check(writers, &pair.site.at_rest()?)?;
        ensure!(logs.iter().all(|it| it.expired == 0), "a session has ended");
        let stage = pair.site.status()?["tls"].take();
        ensure!(stage.to_string().contains("TlsOnly"), "{stage}");
        Ok(())
    })
}
