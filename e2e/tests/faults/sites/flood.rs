//! A large site writes to a small home, under the kernel's own memory limit.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::client::{Client, Request};
use e2e::conditions::{MemoryLimit, lab_namespace};
use e2e::needs;
use e2e::report::say;
use e2e::servers::MAX_WAIT;
use serde_json::json;

use super::observers;
use super::pair::with_pair;

#[test]
fn home_with_128_mib_keeps_its_leader_under_twenty_members_that_write_without_pause() -> Result<()>
{
    needs::long()?;
    with_pair("a flood from a site", observers(20), |pair| {
        pair.set_link("round-trip-ms=1")?;
        let config = json!({"memoryLimitInMb": HOME_MIB.to_string()});
        pair.home.edit(|it| it["config"] = config)?;
        pair.home.at_rest()?;
        let site = pair.site.at_rest()?;
        ensure!(site.len() == 20, "{site:?}");
        let (pids, epoch) = (
            pair.home.operator.pids()?,
            pair.home.status()?["epoch"].take(),
        );
        for pid in pids.values() {
            MemoryLimit::new(&lab_namespace()?, HOME_MIB)?.admit(*pid)?;
        }

        for bytes in [100, 900_000] {
            let end = Instant::now() + Duration::from_secs(20);
            let written: usize = thread::scope(|scope| {
                let start = |&member| scope.spawn(move || write_until(member, bytes, end));
                let writers = Vec::from_iter(site.iter().map(start));
                writers.into_iter().map(|it| it.join().unwrap()).sum()
            });
            say(format!("{written} writes of {bytes} bytes"));
            ensure!(written > site.len(), "the flood has not reached home");
        }

        pair.wait_state("InSync")?;
        ensure!(pair.home.operator.pids()? == pids, "a voter has ended");
        ensure!(pair.home.status()?["epoch"] == epoch, "home has elected");
        Ok(())
    })
}

/// Returns the number of acknowledged writes. Home may drop a member that lags, so a lost
/// connection is no failure.
fn write_until(member: SocketAddr, bytes: usize, end: Instant) -> usize {
    let count = (8_000_000 / bytes).min(1000);
    let batch = vec![Request::set("/", &vec![7; bytes], -1); count];
    let mut written = 0;
    while Instant::now() < end {
        let Ok(mut client) = Client::connect(member, MAX_WAIT) else {
            thread::sleep(Duration::from_millis(100));
            continue;
        };
        while Instant::now() < end
            && let Ok(replies) = client.pipeline(&batch)
        {
            written += replies.iter().filter(|it| it.err == 0).count();
        }
    }
    written
}

const HOME_MIB: u32 = 128;
