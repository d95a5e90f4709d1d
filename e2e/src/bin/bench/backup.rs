//! The time and memory that `zke` takes for a large tree, and the cost of shipping for writers. The
//! S3 server shares their cores.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tempfile::NamedTempFile;

use e2e::check::SUPER_DIGEST;
use e2e::client::Request;
use e2e::load::{self, Load};
use e2e::mix::{self, Mix};
use e2e::s3::S3;
use e2e::servers::{Ensemble, Kind, Spec};
use e2e::tools;
use e2e::zke::{Shipper, Zke};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::setup;

pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    tools::need("time", "time")?;
    let (args, s3) = (cx.args, S3::start()?);
    let spec = setup::spec(args, System::Ours).setting(SUPER_DIGEST);
    let ensemble = setup::start(&spec, args.nodes)?;
    let server_mib = (ensemble.servers[0].rss()? >> 20) as f64;
    let live = Zke::superuser(&ensemble.addresses()).bucket(&s3);
    let url = s3.url("read");
    live.run(&["backup", "--to", &url])?;
    let stored = Zke::on(&url).bucket(&s3);
    let new_url = || s3.url(&fastrand::u64(..).to_string());
    let mut case = |name: &str, measure: &dyn Fn() -> Result<Sample>| {
        cx.run(
            &format!("{} nodes: {name}", args.nodes),
            &[System::Ours],
            |_| Ok([measure()?, vec![("a server's MiB", server_mib)]].concat()),
        );
    };
    case("backup", &|| {
        timed(&live.command(&["backup", "--to", &new_url()])?)
    });
    case("restore", &|| restore(args, &stored));
    for (source, zke) in [("ensemble", &live), ("backup", &stored)] {
        case(&format!("find in the {source}"), &|| {
            timed(&zke.command(&["find", "/"])?)
        });
        case(&format!("du of the {source}"), &|| {
            timed(&zke.command(&["du", "/"])?)
        });
    }
    cx.run(WRITES.name, &[System::Ours], |_| {
        shipping(args, &ensemble, &s3, &new_url())
    });
    ensemble.passed()
}

/// Seeds a server, and starts it.
fn restore(args: &Args, stored: &Zke) -> Result<Sample> {
    let mut new = Ensemble::prepare(&Spec::new(Kind::Ours, 1, 0).under(args.conditions))?;
    let (began, dir) = (Instant::now(), new.server(1).data_dir());
    let seed = ["seed", "--token", "bench", "--into", &dir.to_string_lossy()];
    let mut sample = timed(&stored.command(&seed)?)?;
    new.start_all()?;
    sample.push(("s until it serves", began.elapsed().as_secs_f64()));
    let mut client = setup::connect(new.server(1).address())?;
    for path in setup::spread(args.nodes).iter().step_by(100) {
        ensure!(
            client.call(&Request::exists(path))?.err == 0,
            "{path} was not restored"
        );
    }
    new.passed()?;
    Ok(sample)
}

/// The rate without a shipper is measured before and after the others, so that a drift cancels out.
/// A piece goes out every second, so that a short measurement has its full share of them.
fn shipping(args: &Args, ensemble: &Ensemble, s3: &S3, url: &str) -> Result<Sample> {
    let addresses = setup::followers_first(ensemble)?;
    let [warm_up, time] = [args.warm_up, args.seconds].map(Duration::from_secs);
    let rate =
        || load::run(&WRITES, &mix::keys(), &addresses, warm_up, time, || Ok(())).map(|it| it.rate);
    let before = rate()?;
    // Like a bucket on another machine, this store takes neither the servers' cores nor their disk.
    let folder = tempfile::tempdir_in("/dev/shm")?;
    let shipper = Shipper::start(
        &Zke::superuser(&addresses),
        &folder.path().to_string_lossy(),
    )?;
    let to_memory = rate()?;
    shipper.stop()?;
    let shipper = Shipper::start(&Zke::superuser(&addresses).bucket(s3), url)?;
    let with = rate()?;
    let ended = Instant::now();
    shipper.wait_complete()?;
    let behind = ended.elapsed();
    s3.pause()?;
    let away = rate();
    drop(shipper);
    s3.resume()?;
    let without = f64::midpoint(before, rate()?);
    Ok(vec![
        ("ops/s without a shipper", without),
        ("% shipping to memory", 100.0 * to_memory / without),
        ("% shipping to S3", 100.0 * with / without),
        ("% with its bucket away", 100.0 * away? / without),
        ("s until all is shipped", behind.as_secs_f64()),
    ])
}

/// Runs a command under GNU time, which knows its peak of resident memory.
pub(crate) fn timed(command: &Command) -> Result<Sample> {
    let (peak, began) = (NamedTempFile::new()?, Instant::now());
    let output = Command::new("time")
        .args(["--format=%M", "--output"])
        .args([peak.path().as_os_str(), command.get_program()])
        .args(command.get_args())
        .current_dir(command.get_current_dir().unwrap_or(Path::new(".")))
        .env_clear()
        .envs(
            command
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .stdout(Stdio::null())
        .output()?;
    let took = began.elapsed();
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let kib: f64 = fs::read_to_string(&peak)?.trim().parse()?;
    Ok(vec![("s", took.as_secs_f64()), ("peak MiB", kib / 1024.0)])
}

const WRITES: Load = Load {
    name: "shipping: set, n60 d1",
    connections: 60,
    depth: 1,
    mix: Mix::Set(100),
};
