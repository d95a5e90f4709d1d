//! The leadership passes between Apache's servers and ours four times, while clients write and
//! members join, leave and swap roles.
//!
//! There are three voters. The leader is of one kind, its two followers are of the other kind, so
//! the next leader is too.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::config::Role;
use e2e::needs;
use e2e::report::{millis, say};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::writers::{Writers, stop_and_check};

use super::SESSIONS;

/// The servers, grouped by kind: 1 and 2 are Apache's, 3 and 4 are ours.
const TEAMS: [[u32; 2]; 2] = [[1, 2], [3, 4]];
/// Longest acceptable time without a write. It usually takes far less.
const WITHOUT_WRITES: Duration = Duration::from_secs(20);

/// The way in which a leader loses the leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// It is stopped, and restarts with an empty disk.
    Stopped,
    /// A `reconfig` removes it from the ensemble, and another one adds it again.
    Removed,
}

#[test]
fn the_lead_passes_to_the_other_kind_while_members_come_and_go() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("the leadership passes to the other kind four times");
    let (apache, ours) = (Kind::Apache, Kind::chosen()?);
    let members = vec![
        (apache, Role::Voter),
        (apache, Role::Voter),
        (ours, Role::Voter),
        (ours, Role::Observer),
    ];
    let spec = Spec::mixed(members).reconfigurable();
    // A server that has lost its data does not vote before `initLimit` is over, so make that short.
    let spec = spec.setting("tickTime=1000").setting("initLimit=5");
    let mut ensemble = Ensemble::prepare(&spec)?;
    super::start_under_server_3(&mut ensemble)?;
    let writers = Writers::start(&ensemble.addresses(), SESSIONS)?;
    for end in [End::Stopped, End::Removed, End::Removed, End::Stopped] {
        let leader = ensemble.wait_leader()?;
        let kind = ensemble.server(leader).kind;
        pass_on(&mut ensemble, &writers, leader, end)
            .with_context(|| format!("the leader, server {leader} ({kind:?}), was {end:?}"))?;
    }
    stop_and_check(writers, &ensemble.addresses())?;
    ensemble.passed()
}

fn pass_on(ensemble: &mut Ensemble, writers: &Writers, leader: u32, end: End) -> Result<()> {
    let (own, others) = match TEAMS {
        [own, others] if own.contains(&leader) => (own, others),
        [others, own] => (own, others),
    };
    let companions: Vec<_> = own.iter().filter(|id| **id != leader).collect();
    let demoted: Vec<_> = companions
        .iter()
        .map(|id| (**id, Some(Role::Observer)))
        .collect();
    let promoted = others.map(|id| (id, Some(Role::Voter)));
    let start = Instant::now();
    std::thread::scope(|scope| {
        let one = scope.spawn(|| ensemble.reconfigure(&demoted));
        let other = ensemble.reconfigure(&promoted);
        one.join().expect("clients do not panic").and(other)
    })?;
    let exchanged = start.elapsed();
    ensure!(
        ensemble.leader() == Some(leader),
        "the leader changed during the reconfigurations"
    );
    writers.wait_progress(20, MAX_WAIT)?;

    let start = Instant::now();
    match end {
        End::Stopped => drop(ensemble.server(leader).terminate(MAX_WAIT)?),
        End::Removed => ensemble.reconfigure(&[(leader, None)])?,
    }
    let next = wait_for("a leader of the other kind", MAX_WAIT, || {
        Ok(ensemble
            .leaders()
            .into_iter()
            .find(|id| others.contains(id)))
    })?;
    writers.wait_progress(20, MAX_WAIT)?;
    let gap = writers.acknowledged().longest_gap(start, Instant::now());
    say(format!(
        "two reconfigurations at once took {}; server {leader} {end:?}, server {next} leads, no writes for {}",
        millis(exchanged),
        millis(gap)
    ));
    ensure!(gap < WITHOUT_WRITES, "no writes for {gap:?}");
    match end {
        End::Stopped => super::come_back_empty(ensemble, leader)?,
        End::Removed => ensemble.reconfigure(&[(leader, Some(Role::Voter))])?,
    }
    ensemble.wait_serving()?;
    writers.wait_progress(20, MAX_WAIT)
}
