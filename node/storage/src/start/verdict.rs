//! Decides what a start does next, from a scan alone. It touches no file.
//!
//! The first row that fits applies. Its label goes to the log, and `zookeeper-node check` prints
//! it.

use node_core::peer::history_state::HistoryState;
use node_core::proto::identity::EnsembleId;
use node_core::zxid::Zxid;

use super::StoreOptions;
use super::scan::Scan;
use super::scan::apache::Truncation;
use super::scan::history::{History, Whole};
use crate::StorageError;
use crate::notes::marks::{self, Known};
use crate::notes::not_voting::NotVoting::{self, Empty, Lost, New, SettingAside, TakingBack};
use crate::notes::not_voting::{Half, PLACE_ASIDE};
use crate::notes::{Note, identity, standalone};
use Verdict::{Read, Refuse, Repair, Start, StartEmpty};

pub(super) enum Verdict {
    /// Read snapshot and log, and decide again.
    Read,
    /// Take one step, and scan again.
    Repair(Step),
    Start(Box<Whole>),
    StartEmpty(HistoryState),
    Refuse(StorageError),
}

/// A change to the files. The power may fail at any point of it.
pub(super) enum Step {
    SettleSnapshots,
    UseBackup,
    ForbidTakingBack,
    TakeBack(Half),
    MoveNotesToLog,
    NoteTruncation(Truncation),
    TakeOver(Known),
    NoteStandalone(Known, Zxid),
    FinishInstall(Known, Zxid),
    Salvage(Known),
    ForgetUnused,
    GiveUp(StorageError),
    SetAside,
    StopVoting(NotVoting),
    Clear,
    TakeDeclaration,
}

/// A label, and the verdict.
type Row = (&'static str, Verdict);

#[rustfmt::skip]
pub(super) fn verdict(found: &Scan<'_>, history: History, options: &StoreOptions) -> Row {
    let [snap_dir, log_dir] = [found.snap.dir, found.log.dir].map(|dir| dir.path().to_owned());
    let has_apache_joined = found.epochs.has_apache_joined();
    match (found.not_voting, history) {
        _ if let Some(wanted) = options.ensemble && found.has_files() && found.ensemble.is_foreign_to(EnsembleId::settled(wanted)) =>
            ("the disk belongs to another ensemble: refuse to start", Refuse(StorageError::ForeignDisk { dir: snap_dir, found: found.ensemble.number, wanted })),

        // Which files belong together? A backup comes first: it can have the same origin as files
        // that were set aside.
        _ if found.snapshots_with(".tmp").next().is_some() || !found.used_by_apache.is_empty() =>
            ("a snapshot was not finished: remove it, unless Apache's server may have used it", Repair(Step::SettleSnapshots)),
        (Some(Empty | Lost), _) if found.has_backup() =>
            ("a backup was copied to a server that had no history: use it", Repair(Step::UseBackup)),
        (Some(Lost), _) if has_apache_joined && (found.snap.has(PLACE_ASIDE) || found.log.has(PLACE_ASIDE)) =>
            ("Apache's server has run since files were set aside: never take those back", Repair(Step::ForbidTakingBack)),
        (Some(Lost), _) if found.fits_again(Half::Snapshots) =>
            ("the disk of the log is back: take back the snapshots", Repair(Step::TakeBack(Half::Snapshots))),
        (None, _) if found.fits_again(Half::Log) && found.is_log_unused() =>
            ("the disk of the snapshots is back: take back the log", Repair(Step::TakeBack(Half::Log))),
        _ if found.is_log_foreign() =>
            ("log and snapshots do not belong together: refuse to start", Refuse(StorageError::LogForeign { log_dir, snap_dir })),
        (Some(TakingBack(_)), _) if has_apache_joined =>
            ("Apache's server may have run on files that were partly taken back: trust none", Repair(Step::ForbidTakingBack)),
        (Some(TakingBack(half)), _) =>
            ("files were partly taken back: take back the rest", Repair(Step::TakeBack(half))),
        _ if found.are_apart && found.snap.has(marks::FILE) =>
            ("the log has got a directory of its own: move its notes there", Repair(Step::MoveNotesToLog)),
        _ if let Some(known) = found.of_running_copy() =>
            ("the files were copied from a running server: end the history with their good part", Repair(Step::Salvage(known))),

        // Is the history whole? Apache's server ignores the not-voting note, so what it wrote
        // counts even then.
        (note, History::Unread) if found.is_apaches() || (note.is_none() && found.has_files()) =>
            ("there is data: read the snapshot and the log", Read),
        (_, History::TruncatedByApache(truncation)) =>
            ("Apache's server has truncated the log: note its new end", Repair(Step::NoteTruncation(truncation))),
        (_, History::LeftByApache(known)) =>
            ("Apache's server has run on these files: take them over as it left them", Repair(Step::TakeOver(known))),
        (_, History::ExtendedByApache(known, since)) =>
            ("Apache's server has run standalone on these files: note that", Repair(Step::NoteStandalone(known, since))),
        (_, History::Installing(known, zxid)) =>
            ("a leader's snapshot was about to replace the history: finish that", Repair(Step::FinishInstall(known, zxid))),
        (_, History::Failed(error)) => on_failure(found, error, options),
        (_, History::Whole(whole)) => on_whole(found, whole, options),

        // There is no history. The not-voting note says why, before any other file is written.
        (None, _) if found.log.aside.is_some() =>
            ("the log was set aside earlier: note that data is lost", Repair(Step::StopVoting(Lost))),
        (None, _) =>
            ("the directories are empty: note that", Repair(Step::StopVoting(Empty))),
        (Some(SettingAside), _) =>
            ("damaged files were partly set aside: set aside the rest", Repair(Step::SetAside)),
        _ if found.has_strays() =>
            ("a server without a history has logs or snapshots of unknown origin: set them aside", Repair(Step::SetAside)),
        _ if found.has_files() =>
            ("a history was begun but never completed: remove its files", Repair(Step::Clear)),
        _ if found.is_declared_new =>
            ("there is a file initialize: remove it; it counts only if no data is lost", Repair(Step::TakeDeclaration)),

        // May an empty server vote?
        (Some(New), _) =>
            ("this server was declared new: start as new", StartEmpty(HistoryState::Whole)),
        (Some(Lost), _) =>
            ("this server has lost its data: start without a vote", StartEmpty(HistoryState::Lost)),
        (Some(Empty), _) => match (options.trust_empty, options.others) {
            (Some(true), _) => ("db.autocreate=true says that an empty server is new: start as new", StartEmpty(HistoryState::Whole)),
            (Some(false), true) => ("db.autocreate=false says that data is lost: start without a vote", StartEmpty(HistoryState::Lost)),
            (Some(false), false) => ("the only voter has lost its data: refuse to start", Refuse(StorageError::Emptied { dir: snap_dir })),
            (None, true) => ("this server is new, or has lost its disk: start without a vote", StartEmpty(HistoryState::Empty)),
            (None, false) if options.has_witness => ("the only voter is new, or has lost its disk: start without a vote", StartEmpty(HistoryState::Empty)),
            (None, false) => ("the only voter has no data: start as new", StartEmpty(HistoryState::Whole)),
        },
    }
}

#[rustfmt::skip]
fn on_failure(found: &Scan<'_>, error: StorageError, options: &StoreOptions) -> Row {
    match error {
        error if !error.is_repairable() =>
            ("a file cannot be read: refuse to start", Refuse(error)),
        error if error.is_doubt() && !options.others =>
            ("a note is lost, so the only copy of the data may be incomplete: refuse to start", Refuse(StorageError::InDoubt { doubt: error.into() })),
        error if !options.others =>
            ("the only copy of the data is damaged: refuse to start", Refuse(StorageError::NoOtherCopy { damage: error.into() })),
        // To set files aside once more would bury the log that waits to be taken back.
        _ if found.snap.names.is_empty() && found.log.aside.is_some() && found.is_log_unused() =>
            ("the disk of dataDir is still missing, or was emptied: note that data is lost", Repair(Step::StopVoting(Lost))),
        error if error.is_doubt() =>
            ("a note is lost, so the data may be incomplete, and other voters may have a copy: set it aside", Repair(Step::GiveUp(error))),
        error =>
            ("the data is damaged, and other voters may have a copy: set it aside", Repair(Step::GiveUp(error))),
    }
}

#[rustfmt::skip]
fn on_whole(found: &Scan<'_>, whole: Box<Whole>, options: &StoreOptions) -> Row {
    let (is_member, note, end) = (!options.is_alone, found.snap.dir.join(standalone::FILE), whole.end);
    match found.alone {
        _ if !is_member && found.ensemble.number != 0 && !whole.known.is_copy =>
            ("a member has lost its list of servers: refuse to start", Refuse(StorageError::MemberAlone { note: found.snap.dir.join(identity::FILE) })),
        Note::Damaged if is_member =>
            ("this member may have written standalone: refuse to start", Refuse(StorageError::AloneNoteDamaged { note })),
        Note::Whole(alone) if is_member && alone.was_member() && alone.since < end =>
            ("this member has written standalone: refuse to start", Refuse(StorageError::WrittenAlone { note, since: alone.since, end })),
        // Apache's server saves an empty tree at its first start, also on the new disk of a member
        // that has lost its data.
        alone if is_member && whole.is_blank && (alone != Note::Missing || found.marks == Note::Missing) =>
            ("a server ran here but was never used: count the directories as empty", Repair(Step::ForgetUnused)),
        _ if found.snap.files.iter().any(|file| file.zxid > whole.recovered.from) =>
            ("the newest snapshot is damaged, but the log stands in for it: start", Start(whole)),
        _ if is_member && whole.known.is_copy =>
            ("the files are a copy: start without a vote", Start(whole)),
        _ => ("nothing is known to be missing: start", Start(whole)),
    }
}
