//! The start from disk. A [scan] reads, the [verdict] decides, and a [repair] takes one step. Then
//! all begins again.
//!
//! Damage is never repaired by guessing. If other voters can have a good copy, the damaged files
//! are set aside, and the server does not vote until a leader has sent it everything. If nobody
//! else can have one, the server does not start.

pub mod recovery;
mod repair;
mod replayer;
mod salvage;
mod scan;
mod verdict;

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use node_core::peer::history_state::HistoryState;
use node_core::proto::identity::Identity;
use node_core::proto::quorum::Proposal;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::dirs::DataDirs;
use crate::disk::dry_run::DryRun;
use crate::disk::files::FileSystem;
use crate::log::txn_log::{LogOptions, TxnLog};
use crate::notes::epoch::EpochFiles;
use crate::notes::identity;
use crate::notes::marks::{Known, Marks};
use crate::notes::not_voting::{self, NotVoting};
use recovery::Effort;
use scan::Scan;
use scan::history::History;
use verdict::{Step, Verdict, verdict};

pub use scan::history::{Recovered, recover};

/// Far more rounds than a start needs, unless the disk ignores its repairs.
const ROUNDS_MAX: usize = 100;

/// Options for opening the files.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// `dataDir`.
    pub data_dir: PathBuf,
    /// `dataLogDir`.
    pub data_log_dir: PathBuf,
    /// True if missing directories are created.
    pub autocreate: bool,
    /// True if a log without a snapshot is trusted to begin with the first transaction.
    pub trust_empty_snapshot: bool,
    /// `db.autocreate`: true if an empty directory means a new server. `None` to find out from the
    /// other servers.
    pub trust_empty: Option<bool>,
    /// True if other servers vote, so that they can have a good copy.
    pub others: bool,
    /// True if the only voter has not saved the outcome of a reconfiguration, so that others may
    /// vote by now.
    pub is_reconfiguring: bool,
    /// True if the only voter must not take an empty directory for a new ensemble, because an
    /// observer or its configuration may know better.
    pub has_witness: bool,
    /// The ensemble that the files must belong to, if they belong to any.
    pub ensemble: Option<i64>,
    /// True for a standalone server. A server that is the only member of an ensemble is not
    /// standalone.
    pub is_alone: bool,
    /// Number of transactions at the end of the log that are kept in memory.
    pub recent: usize,
    /// The most bytes of them. The last one is kept anyway, because it tells this history from
    /// others.
    pub recent_bytes: usize,
    /// Options for building the tree.
    pub tree: TreeOptions,
}

/// The state that a server starts from, and its open files.
#[derive(Debug)]
pub struct Opened {
    /// The directories, locked.
    pub dirs: DataDirs,
    /// The epochs, which are also noted in `marks`.
    pub epochs: EpochFiles,
    /// Record of what is known to be on stable storage.
    pub marks: Marks,
    /// Tree and sessions, with the whole log replayed.
    pub replica: Replica,
    /// The end of the log.
    pub recent: VecDeque<Proposal>,
    /// Says if that is everything the server ever had.
    pub history_state: HistoryState,
    /// Whose history it is.
    pub identity: Identity,
    /// The cost of reading it.
    pub effort: Effort,
}

/// Opens the files of a server. Fails if they are damaged and no other server can have a good copy.
pub fn open(files: &Arc<dyn FileSystem>, options: &StoreOptions) -> Result<Opened, StorageError> {
    run(files.clone(), options, &mut |row| tracing::info!("{row}"))
}

/// Finds out what [`open`] and the opening of the log would do, without a change or a lock. `tell`
/// gets the label of each row of the verdict that applies, and any damage that would be set aside.
/// The result's files are only for reading.
pub fn check(
    files: Arc<dyn FileSystem>,
    options: &StoreOptions,
    mut tell: impl FnMut(&str),
) -> Result<Opened, StorageError> {
    let opened = run(Arc::new(DryRun::new(files)), options, &mut tell)?;
    TxnLog::open(opened.dirs.log_dir(), LogOptions::default())?.with_marks(opened.marks.clone())?;
    Ok(opened)
}

fn run(
    files: Arc<dyn FileSystem>,
    options: &StoreOptions,
    tell: &mut dyn FnMut(&str),
) -> Result<Opened, StorageError> {
    let (data_dir, data_log_dir) = (&options.data_dir, &options.data_log_dir);
    let dirs = DataDirs::open_on(files, data_dir, data_log_dir, options.autocreate)?;
    // A process that was killed may have left directory entries that are not flushed yet.
    dirs.snap_dir().sync()?;
    dirs.log_dir().sync()?;
    let (mut scan, mut history) = (Scan::read(&dirs)?, History::Unread);
    for _ in 0..ROUNDS_MAX {
        let (row, verdict) = verdict(&scan, history, options);
        tell(row);
        let ((marks, epochs), recovered, history_state) = match verdict {
            Verdict::Read => {
                history = History::read(&scan, options).unwrap_or_else(History::Failed);
                continue;
            }
            Verdict::Repair(step) => {
                if let Step::GiveUp(damage) = &step {
                    tell(&damage.to_string());
                }
                let was_taken = matches!(step, Step::TakeDeclaration);
                repair::take(&scan, step, row, options.tree)?;
                (scan, history) = (Scan::read(&dirs)?, History::Unread);
                // A declaration that cannot be removed never counts.
                scan.is_declared_new &= !was_taken;
                continue;
            }
            Verdict::Refuse(error) => return Err(error),
            Verdict::Start(whole) => {
                let notes = repair::resume(&scan, &whole, options)?;
                let history_state = match notes.0.known().is_copy {
                    true => HistoryState::Copied,
                    false => HistoryState::Whole,
                };
                (notes, whole.recovered, history_state)
            }
            Verdict::StartEmpty(history_state) => {
                let notes = repair::begin(&scan, history_state, options)?;
                (notes, Recovered::empty(options.tree), history_state)
            }
        };
        let has_history = matches!(history_state, HistoryState::Whole | HistoryState::Copied);
        if has_history {
            marks.set_history_whole();
        }
        let identity = has_history.then(|| identity::read(dirs.snap_dir()));
        return Ok(Opened {
            identity: identity.transpose()?.unwrap_or_default(),
            dirs,
            epochs,
            marks,
            replica: recovered.replica,
            recent: recovered.recent,
            history_state,
            effort: recovered.effort,
        });
    }
    let why = io::Error::other("changes to its files do not last; check the disk");
    Err(StorageError::io("repair", data_dir)(why))
}

/// Prepares the directories of a server that begins to keep data. Nothing in them counts until a
/// snapshot is installed.
pub fn empty(dirs: &DataDirs) -> Result<(Marks, EpochFiles), StorageError> {
    let why = "This server has only begun to keep its data.";
    repair::take(
        &Scan::read(dirs)?,
        Step::SettleSnapshots,
        why,
        TreeOptions::default(),
    )?;
    let scan = Scan::read(dirs)?;
    if matches!(scan.not_voting, None | Some(NotVoting::SettingAside)) || scan.has_strays() {
        not_voting::set_aside(dirs, scan.not_voting, why)?;
    } else {
        not_voting::clear(dirs)?;
        not_voting::write(dirs, NotVoting::Lost, why)?;
    }
    repair::write_notes(&Scan::read(dirs)?, Known::default(), Zxid::ZERO)
}
