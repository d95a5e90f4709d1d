//! A bucket that loses or damages objects, does not answer, or is taken over.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::check::Tree;
use e2e::needs;
use e2e::prometheus::Stack;
use e2e::report::{millis, say};
use e2e::s3::S3;
use e2e::servers::{Ensemble, Kind, MAX_WAIT};
use e2e::writers::{Writers, stop_and_check};
use e2e::zke::{Shipper, Zke};
use serde_json::json;
use tempfile::TempDir;

use super::trees::{EXPORT, ensure_same, exported, parse, seeded, served, voters};

#[test]
fn a_lost_or_damaged_object_gives_the_right_tree_or_an_error() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("each object in S3 is removed or damaged");
    let s3 = S3::start()?;
    let (zxid, early, last) = fill(&s3)?;
    let backup = Zke::on(&s3.url("demo")).bucket(&s3);
    let at = backup.with(&["--at", &format!("{zxid:#x}")]);
    let judge = || -> Result<[Option<String>; 2]> {
        let read = match at.attempt(&EXPORT)? {
            Ok(export) => ensure_same(&early, &parse(&export)?).map(|()| None)?,
            Err(message) => Some(message),
        };
        Ok([read, seed(&backup, &last)?])
    };
    ensure!(judge()? == [None, None], "the intact backup is refused");
    let (keys, mut cases, mut errors) = (s3.keys()?, 0, 0);
    for key in &keys {
        let intact = s3.get(key)?;
        for (harm, content) in harms(&intact) {
            content.map_or_else(|| s3.delete(key), |it| s3.put(key, &it))?;
            let case = format!("{key} {harm}");
            let messages: Vec<String> = judge()
                .context(case.clone())?
                .into_iter()
                .flatten()
                .collect();
            for message in &messages {
                println!("{case}: {message}");
                ensure!(
                    message.contains(&s3.url("demo/history.")),
                    "{case}: no place in: {message}"
                );
            }
            ensure!(
                messages.is_empty() || backup.attempt(&["check"])?.is_err(),
                "{case}: the check passes"
            );
            (cases, errors) = (cases + 2, errors + messages.len());
        }
        s3.put(key, &intact)?;
    }
    backup.run(&["check"])?;
    ensure!(
        0 < errors && errors < cases,
        "{errors} errors in {cases} cases"
    );
    say(format!(
        "{} objects: {errors} errors, {} right trees",
        keys.len(),
        cases - errors
    ));
    Ok(())
}

#[test]
fn writes_go_on_while_the_bucket_is_away_and_shipping_catches_up() -> Result<()> {
    let _beside = crate::beside("the bucket is away");
    let (s3, ensemble) = (S3::start()?, Ensemble::start(&voters(Kind::Ours, 3))?);
    let (members, url) = (ensemble.addresses(), s3.url("demo"));
    let shipper = Shipper::start(&Zke::superuser(&members).bucket(&s3), &url)?;
    // The alert takes five minutes.
    let stack = depth::is_long().then(|| scraping(&shipper)).transpose()?;
    let writers = Writers::start_paced(&members, 3, Duration::from_millis(200))?;
    writers.wait_progress(10, MAX_WAIT)?;

    s3.pause()?;
    let began = Instant::now();
    writers.wait_progress(20, MAX_WAIT)?;
    let complete = shipper.metric(COMPLETE)?;
    writers.wait_progress(40, MAX_WAIT)?;
    if let Some(stack) = &stack {
        while began.elapsed() < Duration::from_mins(5) {
            writers.wait_progress(20, MAX_WAIT)?;
        }
        let page = stack.wait_page("demo", ALERT, "firing")?;
        say(format!(
            "the page came after {}: {}",
            millis(page.at - began),
            page.text
        ));
        ensure!(shipper.metric("errors_total")? > 0.0, "{}", shipper.log());
    }
    ensure!(
        shipper.metric(COMPLETE)? <= complete,
        "the shipper reports writes that it cannot have stored"
    );
    s3.resume()?;
    let ended = Instant::now();
    shipper.wait_complete()?;
    let pause = writers.acknowledged().longest_gap(began, ended);
    let [away, caught_up, longest] = [ended - began, ended.elapsed(), pause].map(millis);
    say(format!(
        "away for {away}, caught up in {caught_up}; the longest pause of the paced writers was {longest}"
    ));

    let (_, logs) = stop_and_check(writers, &members)?;
    ensure!(
        logs.iter().all(|log| log.expired == 0),
        "a session has expired"
    );
    if let Some(stack) = stack {
        stack.wait_page("demo", ALERT, "resolved")?;
        stack.passed()?;
    }
    ensure!(shipper.metric("gaps_total")? == 0.0, "{}", shipper.log());
    println!("{}", shipper.log());
    shipper.stop()?;
    let backup = Zke::on(&url).bucket(&s3);
    backup.run(&["check"])?;
    ensure_same(&served(&ensemble)?, &exported(&backup)?)?;
    ensemble.passed()
}

#[test]
fn a_copy_in_the_same_backup_neither_stops_the_original_nor_passes_for_it() -> Result<()> {
    let _alone = crate::alone("a restored copy ships into the original's backup");
    let (original, dir) = (Ensemble::start(&voters(Kind::Ours, 1))?, TempDir::new()?);
    let (live, folder) = (
        Zke::superuser(&original.addresses()),
        dir.path().to_string_lossy(),
    );
    let (backup, back_up) = (Zke::on(&folder), ["backup", "--to", &folder]);
    live.run(&["create", "/early"])?;
    let shipper = Shipper::start(&live, &folder)?;
    let copy = seeded(&backup, Kind::Ours)?;
    let drill = Zke::superuser(&copy.addresses());
    drill.run(&back_up)?;
    shipper.stop()?;
    copy.passed()?;

    live.run(&["create", "/later"])?;
    live.run(&back_up)?;
    let message = backup.attempt(&["ls", "/"])?.err().context("no error")?;
    ensure!(message.contains("Choose one"), "{message}");
    Shipper::start(&live.with(&["--abandon", "2"]), &folder)?.stop()?;
    ensure_same(&served(&original)?, &exported(&backup)?)?;
    original.passed()
}

/// Ships several epochs, with a second snapshot in the middle. Returns a zxid before that with its
/// tree, and the last tree.
fn fill(s3: &S3) -> Result<(i64, Tree, Tree)> {
    let mut ensemble = Ensemble::start(&voters(Kind::Ours, 3))?;
    let (live, url) = (
        Zke::superuser(&ensemble.addresses()).bucket(s3),
        s3.url("demo"),
    );
    let shipper = Shipper::start(&live, &url)?;
    let mut epochs = || {
        for _ in 0..depth::pick(1, 4) {
            let leader = ensemble.wait_leader()?;
            ensemble.server(leader).kill()?;
            ensemble.wait_leader()?;
            ensemble.start_all()?;
            live.run(&["create", &format!("/{}", fastrand::u64(..)), "data"])?;
            shipper.wait_complete()?;
        }
        served(&ensemble)
    };
    let early = epochs()?;
    let zxid = early
        .values()
        .map(|node| node.stat.mzxid.0)
        .max()
        .context("no node")?;
    live.run(&["backup", "--to", &url])?;
    epochs()?;
    // The last piece must matter to the tree.
    live.run(&["create", "/last", "data"])?;
    shipper.stop()?;
    let last = served(&ensemble)?;
    ensemble.passed()?;
    Ok((zxid, early, last))
}

/// The harmed forms of an object, each with its description.
fn harms(intact: &[u8]) -> Vec<(String, Option<Vec<u8>>)> {
    let mut all = vec![("is removed".to_owned(), None)];
    if intact.is_empty() {
        return all;
    }
    for _ in 0..depth::pick(1, 3) {
        let (at, mut flipped) = (fastrand::usize(..intact.len()), intact.to_vec());
        flipped[at] ^= 1;
        all.push((format!("has a wrong bit in byte {at}"), Some(flipped)));
        all.push((format!("is cut to {at} bytes"), Some(intact[..at].to_vec())));
    }
    if depth::is_long() {
        all.push(("is empty".to_owned(), Some(Vec::new())));
        all.push(("is zeroed".to_owned(), Some(vec![0; intact.len()])));
    }
    all
}

/// Seeds a directory, which must get this tree. If that is refused, it must get no data, and the
/// message is returned.
fn seed(backup: &Zke, wanted: &Tree) -> Result<Option<String>> {
    let dir = TempDir::new()?;
    let into = dir.path().to_string_lossy();
    let message = backup
        .attempt(&["seed", "--token", "test", "--into", &into])?
        .err();
    match message {
        Some(_) => ensure!(
            !dir.path().join("version-2").exists(),
            "a failed seed has left data"
        ),
        None => ensure_same(wanted, &exported(&Zke::on(&into))?)?,
    }
    Ok(message)
}

fn scraping(shipper: &Shipper) -> Result<Stack> {
    let stack = Stack::start()?;
    let labels = json!({"namespace": "local", "ensemble": "demo"});
    stack.set_targets(
        "demo",
        &[json!({"targets": [shipper.http], "labels": labels})],
    )?;
    stack.wait_data(&format!("zookeeper_backup_{COMPLETE}"))?;
    Ok(stack)
}

const ALERT: &str = "ZooKeeperBackupBehind";
const COMPLETE: &str = "complete_until_timestamp_seconds";
