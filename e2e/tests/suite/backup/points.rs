//! A backup that was shipped while leaders died has the tree that clients saw, at every zxid.

use std::fs;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use e2e::check::{Node, Tree};
use e2e::client::{Client, Request, flags};
use e2e::report::say;
use e2e::s3::S3;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, wait_for};
use e2e::zke::{Shipper, Zke};
use node_client::{Acl, Stat, Zxid};

use super::recorder::Recorder;
use super::trees::{ensure_same, exported, seeded, served, voters};

#[test]
fn a_restore_to_any_zxid_equals_the_record_of_the_clients() -> Result<()> {
    let _alone = crate::alone("restores from S3 to random zxids");
    let (s3, mut ensemble) = (
        S3::start()?,
        Ensemble::start(&voters(Kind::Ours, 3).setting("snapCount=500"))?,
    );
    let (live, url) = (
        Zke::superuser(&ensemble.addresses()).bucket(&s3),
        s3.url("demo"),
    );
    let shipper = Shipper::start(&live, &url)?;
    let kills = depth::pick(3, 12);
    let record = record(&mut ensemble, kills, || {
        live.run(&["backup", "--to", &url]).map(drop)
    })?;
    ensure!(shipper.metric("gaps_total")? == 0.0, "{}", shipper.log());
    shipper.stop()?;
    ensemble.passed()?;

    let backup = Zke::on(&url).bucket(&s3);
    backup.run(&["check"])?;
    let mut zxids: Vec<i64> = record
        .iter()
        .flat_map(|it| it.states.keys().skip(1).copied())
        .collect();
    zxids.retain(|zxid| {
        !record
            .iter()
            .flat_map(|it| &it.doubts)
            .any(|it| it.contains(zxid))
    });
    fastrand::shuffle(&mut zxids);
    let points = &zxids[..depth::pick(8, 50)];
    for &zxid in points {
        check_point(&backup, &record, zxid, Kind::Ours).with_context(|| format!("at {zxid:#x}"))?;
    }
    check_point(&backup, &record, points[0], Kind::Apache)
        .context("Apache's server, from a seed")?;
    check_copy(&s3, &record).context("Apache's server, from a copy")?;
    say(format!(
        "{} of {} zxids restored, across {kills} kills of the leader",
        points.len(),
        zxids.len()
    ));
    Ok(())
}

/// Runs the clients while leaders are killed. `halfway` is called once.
fn record(
    ensemble: &mut Ensemble,
    kills: usize,
    halfway: impl Fn() -> Result<()>,
) -> Result<Vec<Recorder>> {
    let (members, changes, stop) = (
        &ensemble.addresses(),
        &AtomicUsize::new(0),
        &AtomicBool::new(false),
    );
    let progress = || {
        let goal = changes.load(Ordering::Relaxed) + 100;
        wait_for("writes", MAX_WAIT, || {
            Ok((changes.load(Ordering::Relaxed) > goal).then_some(()))
        })
    };
    std::thread::scope(|scope| {
        let clients = [0, 1, 2, 3]
            .map(|number| scope.spawn(move || Recorder::run(number, members, changes, stop)));
        let killed = (0..kills).try_for_each(|round| {
            progress()?;
            if round == kills / 2 {
                halfway()?;
            }
            let leader = ensemble.wait_leader()?;
            ensemble.server(leader).kill()?;
            progress()?;
            ensemble.start_all()
        });
        stop.store(true, Ordering::Relaxed);
        let record = clients
            .into_iter()
            .map(|it| it.join().expect("a client does not panic"));
        let record = record.collect::<Result<_>>()?;
        killed.map(|()| record)
    })
}

fn check_point(backup: &Zke, record: &[Recorder], zxid: i64, kind: Kind) -> Result<()> {
    let point = backup.with(&["--at", &format!("{zxid:#x}")]);
    ensure_same(&tree_at(record, zxid), &exported(&point)?).context("the export")?;

    let new = seeded(&point, kind)?;
    let last = record
        .iter()
        .flat_map(|it| it.states.keys())
        .max()
        .context("no write")?;
    let start = Zxid(((last >> 32) + 1000) << 32);
    let wanted = record
        .iter()
        .flat_map(|it| after_seed(it, zxid, start))
        .collect();
    ensure_same(&wanted, &served(&new)?).context("the server")?;

    let mut client = Client::connect(new.servers[0].address(), MAX_WAIT)?;
    client.authenticate("super:test")?;
    for recorder in record.iter().filter(|it| !it.at(zxid).is_empty()) {
        let queue = format!("{}/queue-", recorder.root);
        let create = Request::create(&queue, b"", &[Acl::open()], flags::SEQUENTIAL);
        let (name, stat) = client.call(&create)?.created()?;
        let mut given = recorder.states.values().flat_map(Tree::keys);
        ensure!(
            given.all(|old| *old < name),
            "the number of {name} has gone back"
        );
        ensure!(stat.czxid > start, "{stat:?}");
    }
    new.passed()
}

/// The subtree with the fixes of docs/reference/backup.md: no ephemeral nodes, and numbers above
/// all that the client has seen since.
fn after_seed(recorder: &Recorder, zxid: i64, start: Zxid) -> Tree {
    let mut tree = recorder.at(zxid).clone();
    tree.retain(|_, node| node.stat.ephemeral_owner == 0);
    let paths: Vec<String> = tree.keys().cloned().collect();
    // `cversion` counts creations and deletions.
    let creations = |stat: &Stat| i32::midpoint(stat.cversion, stat.num_children);
    for (path, Node { stat, .. }) in &mut tree {
        let old = *stat;
        let states = recorder.states.range(zxid + 1..);
        let later: Vec<Stat> = states
            .filter_map(|(_, tree)| Some(tree.get(path)?.stat))
            .collect();
        let highest =
            |number: fn(&Stat) -> i32| later.iter().map(number).fold(number(&old), i32::max);
        if later.iter().any(|it| it.mzxid != old.mzxid) {
            (stat.version, stat.mzxid) = (highest(|it| it.version) + 1, start);
        }
        if later
            .iter()
            .any(|it| it.aversion > 0 && (it.czxid, it.aversion) != (old.czxid, old.aversion))
        {
            stat.aversion = highest(|it| it.aversion) + 1;
        }
        let parents = paths.iter().filter_map(|it| Some(it.rsplit_once('/')?.0));
        stat.num_children = parents.filter(|parent| parent == path).count() as i32;
        stat.cversion = 2 * highest(creations) - stat.num_children;
        if stat.cversion != old.cversion {
            stat.pzxid = start;
        }
    }
    tree
}

fn check_copy(s3: &S3, record: &[Recorder]) -> Result<()> {
    let mut apache = Ensemble::prepare(&voters(Kind::Apache, 1))?;
    let dir = apache.server(1).data_dir().join("version-2");
    fs::create_dir(&dir)?;
    for key in s3.keys()? {
        if let Some(name) = key.strip_prefix("demo/history.000001/version-2/") {
            fs::write(dir.join(name), s3.get(&key)?)?;
        }
    }
    apache.start_all()?;
    ensure_same(&tree_at(record, i64::MAX), &served(&apache)?)?;
    apache.passed()
}

fn tree_at(record: &[Recorder], zxid: i64) -> Tree {
    record.iter().flat_map(|it| it.at(zxid).clone()).collect()
}
