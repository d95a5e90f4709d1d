//! The soak test: all features at once and for long, in three zones and under a memory limit.
//! Nothing is lost, and nothing leaks.
//!
//! A restart hides a leak. So there are two acts: in the first, every member and the shipper are
//! restarted or killed. In the second, one follower is killed again and again while an observer
//! comes and goes, and all other processes must stay and level off.

mod site;
mod usage;
mod visitors;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::in_lab;
use e2e::report::{millis, say};
use e2e::servers::MAX_WAIT;
use e2e::writers::{Writers, stop_and_check};
use e2e::zke::Zke;
use e2e::{check, needs, tools};
use serde_json::Value;

use crate::backup::trees::{ensure_same, exported, of_applications};
use site::{Event, Site};
use usage::Usage;
use visitors::Visitors;

const CONDITIONS: &str = "zones,memory-mib=128";
/// That is 200,000 in 25 minutes.
const LEAST_SESSIONS_PER_MINUTE: u64 = 8000;
const BETWEEN_EVENTS: Duration = Duration::from_secs(10);

const FIRST_ACT: [Event; 9] = [
    Event::KillLeader,
    Event::Observers(2),
    Event::Restart,
    Event::KillShipper,
    Event::Voters(5),
    Event::KillLeader,
    Event::Voters(3),
    // A new observer gets the lowest free id, and the highest ones leave. So the one that is left
    // here outlasts the second act.
    Event::Observers(3),
    Event::Observers(1),
];

/// `ZK_E2E_SECONDS` sets its length. Logs and backup take some minutes to reach their full size.
#[test]
fn nothing_is_lost_and_nothing_leaks() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("the soak test");
    let seconds = std::env::var("ZK_E2E_SECONDS").map_or(Ok(1500), |text| text.parse());
    let time = Duration::from_secs(seconds.context("ZK_E2E_SECONDS must be a number")?);
    let conditions: Conditions = CONDITIONS.parse()?;
    // The lab has no network, so all is fetched and built beforehand.
    conditions.provide()?;
    tools::node().and(tools::operator()).and(tools::zke())?;
    in_lab(0, Medium::Folder, |_| soak(conditions, time))
}

fn soak(conditions: Conditions, time: Duration) -> Result<()> {
    let mut site = Site::start(conditions)?;
    let members = site.at_rest()?.serving();
    // The writers remember every write, so they go slowly.
    let writers = Writers::start_paced(&members, 2, Duration::from_millis(100))?;
    let visitors = Visitors::start(&members)?;
    let begun = Instant::now();
    let play = |site: &mut Site, event| -> Result<()> {
        let members = site.undergo(event)?.serving();
        writers.set_addresses(&members);
        visitors.set_addresses(&members);
        writers.wait_progress(10, MAX_WAIT)?;
        std::thread::sleep(BETWEEN_EVENTS);
        let (seconds, sessions) = (begun.elapsed().as_secs(), visitors.sessions()?);
        say(format!("{seconds} s, {sessions} sessions: {event:?}"));
        Ok(())
    };

    while begun.elapsed() < time / 4 {
        FIRST_ACT.iter().try_for_each(|it| play(&mut site, *it))?;
    }
    let victim = site.member_that_is("follower")?;
    let lasting = site.processes_without(victim)?;
    let mut samples: BTreeMap<&str, Vec<Usage>> = BTreeMap::new();
    let second_act = [
        Event::Kill(victim),
        Event::Observers(2),
        Event::Observers(1),
    ];
    for event in second_act.into_iter().cycle() {
        play(&mut site, event)?;
        for process in &lasting {
            samples
                .entry(&process.name)
                .or_default()
                .push(process.usage()?);
        }
        if begun.elapsed() >= time {
            break;
        }
    }

    let (sessions, members) = (visitors.sessions()?, site.at_rest()?.serving());
    let pause = writers.acknowledged().longest_gap(begun, Instant::now());
    say(format!("the longest pause of writes: {}", millis(pause)));
    visitors.stop_and_check(&members)?;
    stop_and_check(writers, &members)?;
    let served = of_applications(check::tree(members[0])?);
    site.stop()?;
    check_backup(&site.backup(), &served)?;
    e2e::level::ensure_level(&usage::RESOURCES, &samples)?;
    let least = time.as_secs() * LEAST_SESSIONS_PER_MINUTE / 60;
    ensure!(sessions >= least, "only {sessions} sessions, not {least}");
    site.passed()
}

/// The backup must be one history without a gap, which ends with the served tree.
fn check_backup(backup: &Zke, served: &check::Tree) -> Result<()> {
    let histories = backup.run(&["check", "-o", "json"])?;
    let only: Value = serde_json::from_str(&histories).context(histories)?;
    ensure!(only["origin"] == "first", "{only}");
    ensure_same(served, &exported(backup)?)
}
