//! Carries out a verdict. Only this part of a start writes, in an order that lets the power fail at
//! any point.

use node_core::peer::history_state::HistoryState;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, Zxid};

use super::scan::Scan;
use super::scan::history::Whole;
use super::verdict::Step;
use super::{StoreOptions, salvage};
use crate::StorageError;
use crate::disk::dirs::{self, DataDirs};
use crate::log::txn_log;
use crate::notes::epoch::EpochFiles;
use crate::notes::log_place::{self, Link};
use crate::notes::marks::{self, Known, Marks};
use crate::notes::not_voting::{self, ASIDE, NotVoting};
use crate::notes::{Note, identity, initialize, log_ends, standalone};
use crate::snapshot::{self, SnapshotWriter, body};

/// Takes one step. `why` is for a person who reads the not-voting note.
pub(super) fn take(
    scan: &Scan<'_>,
    step: Step,
    why: &str,
    tree: TreeOptions,
) -> Result<(), StorageError> {
    let (dirs, note, log_dir) = (scan.dirs, scan.not_voting, scan.log.dir);
    match step {
        Step::SettleSnapshots => settle_snapshots(scan),
        Step::UseBackup => not_voting::remove(dirs),
        Step::ForbidTakingBack => {
            not_voting::forbid_taking_back(dirs)?;
            if let Some(NotVoting::TakingBack(_)) = note {
                not_voting::write(dirs, NotVoting::SettingAside, why)?;
            }
            Ok(())
        }
        Step::TakeBack(half) => not_voting::take_back(dirs, note, half),
        Step::MoveNotesToLog => move_notes_to_log(dirs),
        Step::NoteTruncation(truncation) => {
            log_ends::cut(log_dir, truncation.last)?;
            txn_log::cut_file(log_dir, &truncation.file, truncation.len)
        }
        Step::TakeOver(known) => take_over(scan, known),
        Step::NoteStandalone(known, since) => {
            standalone::note(dirs, scan.alone, since, known.current)?;
            Marks::create(log_dir, known).map(drop)
        }
        Step::FinishInstall(known, zxid) => {
            // The process may have been killed before it flushed this mark.
            let marks = Marks::create(log_dir, known)?;
            txn_log::finish_install(log_dir, dirs.snap_dir(), zxid)?;
            marks.installed(zxid)
        }
        Step::Salvage(known) => salvage::run(scan, known, tree),
        Step::ForgetUnused => {
            log_place::remove(dirs)?;
            not_voting::write(dirs, NotVoting::Empty, why)?;
            not_voting::clear(dirs)
        }
        Step::GiveUp(error) => {
            explain(&error);
            not_voting::set_aside(dirs, note, &error.to_string())
        }
        Step::SetAside => {
            tracing::error!("keeping files under names that begin with {ASIDE} {UNDO}");
            not_voting::set_aside(dirs, note, why)
        }
        Step::StopVoting(note) => {
            if note == NotVoting::Lost {
                tracing::error!("the disk of dataDir is missing or empty: mount it if you can");
            }
            not_voting::write(dirs, note, why)
        }
        Step::Clear => not_voting::clear(dirs),
        Step::TakeDeclaration => take_declaration(dirs, note),
    }
}

/// Says why the files are set aside, and what to do if the other voters cannot help.
fn explain(error: &StorageError) {
    let state = match error.is_doubt() {
        true => "may be incomplete",
        false => "is damaged",
    };
    tracing::error!(%error, "this server's data {state}: it keeps the files under names that begin with {ASIDE}, and asks the leader for everything; until it has that, it does not vote");
    match error {
        StorageError::SnapshotMissing { .. } | StorageError::SnapshotsUnfinished { .. } => {
            tracing::error!("use snapshot.trust.empty only if no leader comes. {UNDO}");
        }
        StorageError::HistoryLost { .. } => tracing::error!(
            "if you have removed the data of all servers to begin anew, stop them all, and empty version-2 in dataDir and dataLogDir"
        ),
        _ if error.is_doubt() => tracing::error!("act only if no leader comes. {UNDO}"),
        _ => {}
    }
}

/// Prepares the files of a server that starts with its history.
pub(super) fn resume(
    scan: &Scan<'_>,
    whole: &Whole,
    options: &StoreOptions,
) -> Result<(Marks, EpochFiles), StorageError> {
    let (dirs, snap_dir) = (scan.dirs, scan.snap.dir);
    for name in scan.snapshots_with(".new") {
        snap_dir.remove(&snap_dir.join(name))?;
    }
    // This comes before the marks. With them and without it, an unused server would pass for a
    // member.
    if options.is_alone {
        standalone::note(dirs, scan.alone, whole.end, whole.known.current)?;
        // Without an ensemble, the note has only this server's own session key.
        if scan.ensemble.number != 0 {
            snap_dir.discard(identity::FILE)?;
        }
    }
    // No quorum relies on a standalone server, so its copy is as good as the original.
    let is_copy = whole.known.is_copy && !options.is_alone;
    let notes = write_notes(
        scan,
        Known {
            is_copy,
            ..whole.known
        },
        whole.recovered.replica.last_zxid(),
    )?;
    if !options.is_alone {
        snap_dir.discard(standalone::FILE)?;
    }
    if whole.recovered.is_log_only {
        let names = scan.snap.names.iter();
        for name in names.filter(|name| dirs::zxid_of(name, dirs::SNAPSHOT).is_some()) {
            not_voting::keep(snap_dir, "unfinished.", name)?;
        }
        // Not the tree that was loaded: the log's end may not be committed.
        save_empty_tree(dirs, options)?;
        tracing::warn!("trusted the log and wrote a snapshot: remove snapshot.trust.empty");
    }
    initialize::remove(dirs, "this server has data")?;
    Ok(notes)
}

/// Writes the first files of a server without data. They count when the not-voting note is gone.
pub(super) fn begin(
    scan: &Scan<'_>,
    history_state: HistoryState,
    options: &StoreOptions,
) -> Result<(Marks, EpochFiles), StorageError> {
    // Files that were set aside may still be taken back, and need their identity then.
    if history_state != HistoryState::Lost {
        scan.snap.dir.discard(identity::FILE)?;
    }
    if history_state != HistoryState::Whole {
        return write_notes(scan, Known::default(), Zxid::ZERO);
    }
    save_empty_tree(scan.dirs, options)?;
    let notes = write_notes(scan, Known::default(), Zxid::ZERO)?;
    if options.is_alone {
        standalone::note(scan.dirs, Note::Missing, Zxid::ZERO, Epoch(0))?;
    }
    log_place::complete(scan.dirs)?;
    not_voting::remove(scan.dirs)?;
    Ok(notes)
}

/// Writes the marks, each `log-place`, and the epoch files, for a log that ends with `last`. The
/// marks do not claim that end: it may not be on stable storage until the log is opened for
/// writing.
pub(super) fn write_notes(
    scan: &Scan<'_>,
    known: Known,
    last: Zxid,
) -> Result<(Marks, EpochFiles), StorageError> {
    let (snap, log) = (&scan.snap, &scan.log);
    let mut link = Link::new(log.pair().or(snap.pair()).or(scan.begun));
    let has_left_marks = scan.known().is_none() && snap.pair().is_some();
    if has_left_marks {
        // New marks count their writes anew. So only a new number can show that the log's old
        // directory has an older copy.
        link = Link::new(log.pair());
        // This note names no directory. After a crash, the marks would count as lost there.
        let path = snap.dir.join(log_place::FILE);
        snap.dir.replace(&path, link.line().as_bytes())?;
    }
    let marks = Marks::create(log.dir, known)?;
    // A single directory is copied as a whole, so the log in it cannot be older than the snapshots.
    if scan.are_apart {
        link.write_count = marks.write_count();
    }
    let incomplete = scan.not_voting.map_or("", |_| log_place::INCOMPLETE);
    let text = (link.note(scan.dirs) + incomplete).into_bytes();
    // The log's note comes last. On its own, it would mean that the log was used without these
    // snapshots.
    let sides = [snap].into_iter().chain(scan.are_apart.then_some(log));
    for side in sides.filter(|side| has_left_marks || side.place.as_ref() != Some(&text)) {
        match side.dir.replace(&side.dir.join(log_place::FILE), &text) {
            // The older note still says that there is a log.
            Err(error) if error.is_full() && side.place.is_some() => {}
            noted => noted?,
        }
    }
    let epochs = EpochFiles::open(snap.dir, last, Some(&marks))?.with_marks(&marks)?;
    Ok((marks, epochs))
}

fn save_empty_tree(dirs: &DataDirs, options: &StoreOptions) -> Result<(), StorageError> {
    let file = SnapshotWriter::create(dirs.snap_dir(), Zxid::ZERO)?;
    body::write(file, &mut Replica::new(options.tree))
}

fn settle_snapshots(scan: &Scan<'_>) -> Result<(), StorageError> {
    let dir = scan.snap.dir;
    for (path, finished) in &scan.used_by_apache {
        // Two files can have the same final name.
        if !snapshot::has_seal(dir, finished) {
            dir.publish(path, finished)?;
        }
    }
    let mut unfinished = scan.snapshots_with(".tmp");
    unfinished.try_for_each(|name| dir.discard(name))
}

/// The marks go last, because they show that there is something to move.
fn move_notes_to_log(dirs: &DataDirs) -> Result<(), StorageError> {
    let (log_dir, snap_dir) = (dirs.log_dir(), dirs.snap_dir());
    for name in [log_ends::FILE, marks::FILE] {
        if let Some(mut content) = snap_dir.content(name)? {
            if name == marks::FILE {
                marks::remove_hints(&mut content);
            }
            log_dir.replace(&log_dir.join(name), &content)?;
        }
        snap_dir.discard(name)?;
    }
    Ok(())
}

/// Removes the notes about files that an Apache server has changed. The marks go last, because they
/// show the change.
fn take_over(scan: &Scan<'_>, mut known: Known) -> Result<(), StorageError> {
    // After a crash, the list of ends must not count as lost.
    known.has_ends = false;
    Marks::create(scan.log.dir, known)?;
    // A member's note stays. Apache's leaders compare only zxids, so they may have left its
    // standalone writes in the log.
    if matches!(scan.alone, Note::Whole(alone) if !alone.was_member()) {
        scan.snap.dir.discard(standalone::FILE)?;
    }
    // The note of a finished repair stays. Without it, files that were set aside beside the log
    // would show a missing disk.
    if scan.not_voting.is_some() {
        not_voting::remove(scan.dirs)?;
    }
    log_place::remove(scan.dirs)?;
    scan.log.dir.discard(log_ends::FILE)?;
    scan.log.dir.discard(marks::FILE)
}

/// Removes the file `initialize`. The note takes its place first, so that it still counts after a
/// crash or on a full disk.
fn take_declaration(dirs: &DataDirs, note: Option<NotVoting>) -> Result<(), StorageError> {
    if note == Some(NotVoting::Empty) {
        not_voting::write(dirs, NotVoting::New, "This server was declared new.")?;
    }
    let is_removed = initialize::remove(dirs, "this server starts without data")?;
    if !is_removed && note != Some(NotVoting::Lost) {
        not_voting::write(dirs, NotVoting::Empty, "The directories were empty.")?;
    }
    Ok(())
}

const UNDO: &str = "To use these files all the same, stop the server. In version-2 of dataDir and dataLogDir, keep only the logs, snapshots and epochs among them, and give those their old names.";
