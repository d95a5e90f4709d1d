//! Apache's servers and ours meet the conditions that are asked for, within a quarter.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::in_lab;
use e2e::report::{median, say};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word};
use node_core::proto::data::Stat;

#[test]
fn zones_have_their_round_trip_and_their_flush() -> Result<()> {
    with_both("zones", |leader, client| {
        let write = median_ms(200, || set(client, 100))?;
        ensure!(write >= 4.0, "a write needs both, but takes {write} ms");
        is_near("round trip, ms", round_trip_ms(leader)?, 2.0)?;
        is_near("flush, ms", flush_ms(leader, client)?, 2.0)
    })
}

#[test]
fn regions_have_their_round_trip_and_their_bandwidth() -> Result<()> {
    const BYTES: usize = 1_000_000;
    with_both("regions", |leader, client| {
        let small = median_ms(10, || set(client, 100))?;
        is_near("a small write, ms", small, 60.0)?;
        is_near("round trip, ms", round_trip_ms(leader)?, 60.0)?;
        let large = median_ms(15, || set(client, BYTES))?;
        is_near(
            "Mbit/s",
            8.0 * BYTES as f64 / 1000.0 / (large - small),
            50.0,
        )
    })
}

#[test]
fn small_servers_have_their_memory_limit() -> Result<()> {
    with_both("small", |leader, client| {
        set(client, 100)?;
        let pid = leader.pid().context("the leader has ended")?;
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;
        let group = |mark| Some(groups.lines().find_map(|it| it.split_once(mark))?.1);
        let version_1 = group(":memory:").map(|it| format!("memory{it}/memory.limit_in_bytes"));
        let file = version_1.or(group("0::").map(|it| format!("{it}/memory.max")));
        let limit = fs::read_to_string(format!("/sys/fs/cgroup/{}", file.context("no cgroup")?))?;
        ensure!(limit.trim().parse() == Ok(256 << 20), "{limit}");
        Ok(())
    })
}

#[test]
fn the_network_of_the_machine_is_never_slowed() -> Result<()> {
    e2e::tools::fault_tools()?;
    let refused = Ensemble::prepare(&Spec::new(Kind::Ours, 1, 0).under("regions".parse()?));
    ensure!(refused.is_err_and(|error| error.to_string().contains("in_lab")));
    Ok(())
}

/// Runs `check` on the leader of each kind of ensemble, with a client of that leader.
fn with_both(name: &str, check: fn(&Server, &mut Client) -> Result<()>) -> Result<()> {
    let _alone = crate::alone(name);
    let conditions: Conditions = name.parse()?;
    conditions.provide()?;
    // The machine's own disk may take longer than the flush that is asked for.
    let medium = Medium::Memory {
        mib: 256,
        memory_mib: 256,
    };
    for kind in [Kind::Ours, Kind::Apache] {
        say(format!("{kind:?}, {conditions}"));
        kind.provide()?;
        in_lab(3, medium, |lab| {
            let ensemble =
                Ensemble::start(&Spec::new(kind, 3, 0).at(lab.places()).under(conditions))?;
            let leader = &ensemble.servers[ensemble.wait_leader()? as usize - 1];
            let mut client = Client::open_within(MAX_WAIT, leader.address(), MAX_WAIT, None)?;
            check(leader, &mut client)?;
            ensemble.passed()
        })?;
    }
    Ok(())
}

fn set(client: &mut Client, bytes: usize) -> Result<()> {
    client
        .call(&Request::set("/", &vec![b'x'; bytes], -1))?
        .read::<Stat>()?;
    Ok(())
}

fn median_ms(times: usize, mut work: impl FnMut() -> Result<()>) -> Result<f64> {
    let mut took: Vec<Duration> = Vec::new();
    for _ in 0..times {
        let begin = Instant::now();
        work()?;
        took.push(begin.elapsed());
    }
    Ok(1000.0 * median(&took).context("nothing was timed")?.as_secs_f64())
}

/// The shortest round trip that the kernel has seen from the leader to a follower. Its mean would
/// include delayed acknowledgements.
fn round_trip_ms(leader: &Server) -> Result<f64> {
    let namespace = leader.place.namespace.as_ref().context("no namespace")?;
    let filter = format!("sport = {}", leader.ports.quorum);
    let output = Command::new("ss")
        .args(["--net", namespace, "--tcp", "--info", &filter])
        .output()?;
    let text = String::from_utf8(output.stdout)?;
    let value = text
        .split_whitespace()
        .find_map(|it| it.strip_prefix("minrtt:"));
    Ok(value
        .with_context(|| format!("no round trip in {text}"))?
        .parse()?)
}

/// The time of a flush by the server's own metric. It is the median of some means, so that one
/// stall of the machine does not decide.
fn flush_ms(leader: &Server, client: &mut Client) -> Result<f64> {
    let sum_and_count = || -> Result<(f64, f64)> {
        let mntr = four_letter_word(leader.address(), "mntr")?;
        let value = |key: &str| -> Result<f64> {
            let text = mntr.lines().find_map(|line| line.strip_prefix(key));
            Ok(text.with_context(|| format!("no {key}"))?.trim().parse()?)
        };
        Ok((value("zk_sum_fsynctime")?, value("zk_cnt_fsynctime")?))
    };
    let mut means = Vec::new();
    for _ in 0..31 {
        let before = sum_and_count()?;
        (0..20).try_for_each(|_| set(client, 100))?;
        let after = sum_and_count()?;
        means.push((after.0 - before.0) / (after.1 - before.1));
    }
    median(&means).context("nothing was timed")
}

fn is_near(what: &str, measured: f64, asked: f64) -> Result<()> {
    say(format!("  {what}: {measured:.2} for {asked}"));
    ensure!(
        (measured - asked).abs() <= asked / 4.0,
        "{what}: {measured:.2} is not within a quarter of {asked}"
    );
    Ok(())
}
