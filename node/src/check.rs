//! `zookeeper-node check`: tells what a start would do with a server's files. It changes nothing.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::ensure;
use node_core::peer::history_state::HistoryState;
use node_core::replica::tree::TreeOptions;

use crate::config::image;
use crate::storage::StorageError;
use crate::storage::dirs::{self, DataFile, VERSION_DIR};
use crate::storage::files::{Dir, RealFiles};
use crate::storage::store::{self, StoreOptions};
use crate::{disk, serve};

/// Checks the data that `path` leads to, and gives each line of the report to `say`. Fails as a
/// start would.
pub fn check(
    path: &Path,
    log_dir: Option<&Path>,
    mut say: impl FnMut(&str),
) -> anyhow::Result<HistoryState> {
    let mut options = if path.is_dir() {
        let data_dir = data_dir(path)?;
        say(
            "Without zoo.cfg, the settings are the defaults, and a file myid means that there are other voters.",
        );
        assumed_options(&data_dir)
    } else {
        let config = image::read(path)?;
        disk::store_options(&config, serve::tree_options(&config))
    };
    if let Some(log_dir) = log_dir {
        options.data_log_dir = data_dir(log_dir)?;
    }
    say(match (options.is_alone, options.others) {
        (true, _) => "Server:    standalone",
        (false, true) => "Server:    a member of an ensemble with other voters",
        (false, false) => "Server:    the only voter of its ensemble",
    });
    let snapshots = listed(&options.data_dir, dirs::snapshot_files)?;
    let logs = listed(&options.data_log_dir, dirs::log_files)?;
    say(&format!("Snapshots: {snapshots}\nLog files: {logs}"));
    let is_half = snapshots.starts_with("none") != logs.starts_with("none");
    ensure!(
        !(is_half && path.is_dir() && log_dir.is_none()),
        "this may be only half of the data: name zoo.cfg, or dataDir with --log-dir. Without a dataLogDir, give dataDir twice"
    );
    say("A start would go like this:");
    let opened = store::check(Arc::new(RealFiles), &options, |row| {
        say(&format!("  - {row}"))
    })?;
    if !path.is_dir() {
        disk::refuse_unknown_kinds(&opened.replica)?;
    }
    let (last, nodes) = (
        opened.replica.last_zxid(),
        opened.replica.tree().node_count(),
    );
    let epoch = opened.epochs.epochs().current;
    say(&match opened.history_state {
        HistoryState::Whole => format!(
            "Verdict:   The server would start with {nodes} nodes, at zxid {last} in epoch {epoch}.\nNext:      Start it."
        ),
        HistoryState::Copied => format!(
            "Verdict:   The server would start on a copy with {nodes} nodes, at zxid {last} in epoch {epoch}.\nNext:      Start it. It votes once a leader has sent it the rest, or when all voters have started."
        ),
        HistoryState::Empty => format!(
            "{NO_VOTE}\nNext:      Start it and all other voters. If it should have data, mount its disks first."
        ),
        HistoryState::Lost => format!(
            "{NO_VOTE}\nNext:      If a disk is missing, mount it. If the other voters are a quorum, start it: their leader sends it everything.\n           Otherwise keep all its files. They may be the last copy."
        ),
    });
    Ok(opened.history_state)
}

/// The data directory that `path` is, or whose `version-2` it is.
fn data_dir(path: &Path) -> anyhow::Result<PathBuf> {
    let mut dir = std::path::absolute(path)?;
    if dir.ends_with(VERSION_DIR) {
        dir.pop();
    }
    let path = path.display();
    ensure!(
        dir.join(VERSION_DIR).try_exists()?,
        "{path} has no {VERSION_DIR}: name a directory that a server has used, or its zoo.cfg"
    );
    Ok(dir)
}

fn assumed_options(data_dir: &Path) -> StoreOptions {
    let others = data_dir.join("myid").exists();
    StoreOptions {
        data_dir: data_dir.into(),
        data_log_dir: data_dir.into(),
        autocreate: true,
        trust_empty_snapshot: false,
        trust_empty: None,
        others,
        is_reconfiguring: false,
        has_witness: false,
        ensemble: None,
        is_alone: !others,
        recent: 1,
        recent_bytes: usize::MAX,
        tree: TreeOptions::default(),
    }
}

fn listed(
    data_dir: &Path,
    list: fn(&Dir) -> Result<Vec<DataFile>, StorageError>,
) -> anyhow::Result<String> {
    let dir = Dir::real(data_dir.join(VERSION_DIR));
    let files = dir.path().try_exists()?.then(|| list(&dir)).transpose()?;
    Ok(match files.as_deref() {
        Some(all @ [.., newest]) => format!("{}, up to {}", all.len(), newest.path.display()),
        _ => format!("none in {}", dir.path().display()),
    })
}

const NO_VOTE: &str = "Verdict:   The server would start without data and without a vote.";
