//! Large trees, large ensembles and many sessions: a moderate load, and then a restart of all
//! servers.

use std::fs;
use std::time::{Duration, SystemTime};

use anyhow::Result;

use e2e::faults::storm::Storm;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};

use crate::args::{Args, System};
use crate::loads::{self, MODERATE};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{recovery, setup};

/// Measures a large tree. `snapCount` is so low that even the slowest system should write snapshots
/// meanwhile; a faster one writes more of them. The restart loads a snapshot and the log behind it.
pub(crate) fn large(args: &Args, system: System) -> Result<Sample> {
    let mut ensemble = setup::start(
        &setup::spec(args, system).setting("snapCount=20000"),
        args.nodes,
    )?;
    loads::warm_up(args, system, &ensemble)?;
    let paths = setup::spread(args.nodes);
    let start = SystemTime::now() + Duration::from_secs(args.warm_up);
    let mut sample = loads::measure(args, &ensemble, &MODERATE, &paths, 3 * args.seconds)?;
    sample.sort_by_key(|(metric, _)| *metric != "p99.9 ms");
    sample.push(("snapshots", snapshots_since(&ensemble, start)? as f64));
    finish_snapshots(&ensemble)?;
    sample.extend(recovery::restart(args, &mut ensemble)?);
    ensemble.passed()?;
    Ok(sample)
}

/// Grows one dimension at a time, for our server only.
pub(crate) fn table(cx: &mut Rounds<'_>, clients: usize) {
    let args = cx.args;
    let base = Size {
        nodes: args.nodes.div_ceil(100),
        voters: 3,
        observers: 0,
        sessions: 10,
    };
    let sizes = [1, 10, 100, 1000]
        .map(|times| Size {
            nodes: base.nodes * times,
            ..base
        })
        .into_iter()
        .chain([5, 7].map(|voters| Size { voters, ..base }))
        .chain([2, 8].map(|observers| Size { observers, ..base }))
        .chain([clients / 10, clients].map(|sessions| Size { sessions, ..base }));
    for size in sizes {
        let case = format!(
            "{} nodes, {} voters, {} observers, {} sessions",
            size.nodes, size.voters, size.observers, size.sessions
        );
        cx.run(&case, &[System::Ours], |_| measure(args, size));
    }
}

#[derive(Clone, Copy)]
struct Size {
    nodes: usize,
    voters: usize,
    observers: usize,
    /// Sessions that only send pings, besides those of the load.
    sessions: usize,
}

fn measure(args: &Args, size: Size) -> Result<Sample> {
    let mut ensemble = setup::start(
        &Spec::new(Kind::Ours, size.voters, size.observers).under(args.conditions),
        size.nodes,
    )?;
    let idle = Storm::start(&ensemble.addresses(), size.sessions)?;
    wait_for("the idle sessions", MAX_WAIT, || {
        Ok((idle.connected() == size.sessions).then_some(()))
    })?;
    let paths = setup::spread(size.nodes);
    loads::warm_up(args, System::Ours, &ensemble)?;
    let mut sample = loads::measure(args, &ensemble, &MODERATE, &paths, args.seconds)?;
    idle.stop();
    finish_snapshots(&ensemble)?;
    sample.extend(recovery::restart(args, &mut ensemble)?);
    ensemble.passed()?;
    Ok(sample)
}

/// Waits until no server has written to a snapshot for a second. Otherwise a restart would replay
/// the log that filled the tree.
pub(crate) fn finish_snapshots(ensemble: &Ensemble) -> Result<()> {
    wait_for("the snapshots", 4 * MAX_WAIT, || {
        let recent = snapshots_since(ensemble, SystemTime::now() - Duration::from_secs(1))?;
        Ok((recent == 0).then_some(()))
    })
}

/// Number of snapshot files that all servers have written to since `start`.
pub(crate) fn snapshots_since(ensemble: &Ensemble, start: SystemTime) -> Result<usize> {
    let mut count = 0;
    for server in &ensemble.servers {
        for file in fs::read_dir(server.data_dir().join("version-2"))?.flatten() {
            let modified = file.metadata().and_then(|metadata| metadata.modified());
            let is_snapshot = file.file_name().to_string_lossy().contains("snapshot");
            count += usize::from(is_snapshot && modified.is_ok_and(|time| time > start));
        }
    }
    Ok(count)
}
