//! The soak test: all features at once and for long, in three zones and under a memory limit.
//! Nothing is lost, and nothing leaks.
//!
//! A restart hides a leak. So there are two acts: in the first, every member and the shipper are
//! restarted or killed. In the second, one follower is killed again and again while an observer
//! comes and goes, and all other processes must stay and level off.

mod clients;
mod ensembles;
mod launch;
mod stock;
mod usage;
mod visitors;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::bed::Bed;
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::in_lab;
use e2e::report::say;
use e2e::zke::Zke;
use e2e::{check, needs, tools};
use serde_json::Value;

use crate::backup::trees::{ensure_same, exported, of_applications};
use clients::Clients;
use ensembles::{Ensembles, Event};
use usage::Usage;

/// That is 200,000 in 25 minutes.
const LEAST_SESSIONS_PER_MINUTE: u64 = 8000;
const BETWEEN_EVENTS: Duration = Duration::from_secs(10);

const FIRST_ACT: [Event; 11] = [
    Event::KillLeader,
    Event::Observers(2),
    Event::Restart,
    Event::KillShipper,
    Event::KillAtSite,
    Event::Voters(5),
    Event::KillLeader,
    Event::RestartSite,
    Event::Voters(3),
    // A new observer gets the lowest free id, and the highest ones leave. So the one that is left
    // here outlasts the second act.
    Event::Observers(3),
    Event::Observers(1),
];

#[derive(Clone, Copy)]
struct Size {
    nodes: u32,
    conditions: &'static str,
    /// Multiplies the time between snapshots, and the time that the backup keeps.
    cycles: u32,
    /// `ZK_E2E_SECONDS` replaces it. Logs and backup take some cycles to reach their full size.
    seconds: u64,
}

/// A small tree leaves a leak no place to hide.
#[test]
fn nothing_is_lost_and_nothing_leaks() -> Result<()> {
    soak(Size {
        nodes: 1000,
        conditions: "zones,memory-mib=128",
        cycles: 1,
        seconds: 25 * 60,
    })
}

#[test]
fn nor_with_a_million_nodes_in_two_hours() -> Result<()> {
    soak(Size {
        nodes: 1_000_000,
        conditions: "zones,memory-mib=768",
        cycles: 8,
        seconds: 120 * 60,
    })
}

fn soak(size: Size) -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("the soak test");
    let seconds = std::env::var("ZK_E2E_SECONDS").map_or(Ok(size.seconds), |text| text.parse());
    let time = Duration::from_secs(seconds.context("ZK_E2E_SECONDS must be a number")?);
    // The lab has no network, so all is fetched and built beforehand.
    size.conditions.parse::<Conditions>()?.provide()?;
    tools::node().and(tools::operator()).and(tools::zke())?;
    Bed::provide()?;
    in_lab(0, Medium::Folder, |_| {
        let mut ensembles = Ensembles::start(size)?;
        let clients = Clients::start(&mut ensembles, size.nodes)?;
        while clients.begun.elapsed() < time / 4 {
            for event in FIRST_ACT {
                play(&mut ensembles, &clients, event)?;
            }
        }
        let samples = second_act(&mut ensembles, &clients, time)?;
        let sessions = clients.visitors.sessions()?;
        // A leak is reported after a loss, but its figures are always printed.
        let level = e2e::level::ensure_level(&usage::RESOURCES, &samples);
        stop_and_check(&mut ensembles, clients).and(level)?;
        let least = time.as_secs() * LEAST_SESSIONS_PER_MINUTE / 60;
        ensure!(sessions >= least, "only {sessions} sessions, not {least}");
        ensembles.passed()
    })
}

fn play(ensembles: &mut Ensembles, clients: &Clients, event: Event) -> Result<()> {
    ensembles.undergo(event)?;
    let went_on = clients.go_on_with(&ensembles.serving()?);
    went_on.with_context(|| format!("after {event:?}"))?;
    std::thread::sleep(BETWEEN_EVENTS);
    let seconds = clients.begun.elapsed().as_secs();
    let sessions = clients.visitors.sessions()?;
    say(format!("{seconds} s, {sessions} sessions: {event:?}"));
    Ok(())
}

/// Returns what each lasting process has used after each event.
fn second_act(
    ensembles: &mut Ensembles,
    clients: &Clients,
    end: Duration,
) -> Result<BTreeMap<String, Vec<Usage>>> {
    let victim = ensembles.home.member_that_is("follower")?;
    let lasting = ensembles.processes_without(victim)?;
    let mut samples: BTreeMap<String, Vec<Usage>> = BTreeMap::new();
    let round = [
        Event::Kill(victim),
        Event::Observers(2),
        Event::Observers(1),
    ];
    for event in round.into_iter().cycle() {
        play(ensembles, clients, event)?;
        for process in &lasting {
            let own = samples.entry(process.name.clone()).or_default();
            own.push(process.usage()?);
        }
        if clients.begun.elapsed() >= end {
            break;
        }
    }
    Ok(samples)
}

/// Home, the site and the backup have the same tree, with every acknowledged write.
fn stop_and_check(ensembles: &mut Ensembles, clients: Clients) -> Result<()> {
    let [home, site] = ensembles.serving()?;
    clients.stop_and_check(&home)?;
    let served = of_applications(check::tree(home[0])?);
    for member in site {
        let own = of_applications(check::tree(member)?);
        ensure_same(&served, &own).with_context(|| format!("at the site's {member}"))?;
    }
    ensembles.stop()?;
    check_backup(&ensembles.backup(), &served)
}

/// The backup must be one history without a gap, which ends with the served tree.
fn check_backup(backup: &Zke, served: &check::Tree) -> Result<()> {
    let histories = backup.run(&["check", "-o", "json"])?;
    let only: Value = serde_json::from_str(&histories).context(histories)?;
    ensure!(only["origin"] == "first", "{only}");
    ensure_same(served, &exported(backup)?)
}
