//! Cuts the power at every single disk operation of a scripted history. After each cut, whatever
//! part of the unflushed data the disk keeps, a start finds everything that was flushed and nothing
//! that was never written.

use std::collections::BTreeSet;
use std::sync::Arc;

use node::storage::StorageError;
use node::storage::files::FileSystem;
use node::storage::retention;
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::{LogOptions, TxnLog};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{CreateOp, CreateTxn, Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, SessionId, Zxid};

const LOG: LogOptions = LogOptions {
    preallocate_bytes: 2048,
    force_sync: true,
    roll_at_bytes: None,
};

fn options() -> StoreOptions {
    StoreOptions {
        data_dir: "/data".into(),
        data_log_dir: "/log".into(),
        autocreate: true,
        trust_empty_snapshot: false,
        trust_empty: Some(true),
        others: true,
        is_reconfiguring: false,
        has_witness: false,
        ensemble: None,
        is_alone: false,
        recent: 10,
        recent_bytes: usize::MAX,
        tree: TreeOptions::default(),
    }
}

fn z(epoch: i64, counter: i64) -> Zxid {
    Zxid(epoch << 32 | counter)
}

fn entry(zxid: Zxid, name: &str) -> TxnEntry {
    let txn = Txn::Create(CreateTxn {
        op: CreateOp::Create,
        path: format!("/{name}{:x}", zxid.0),
        data: Some(vec![b'x'; 300].into()),
        acl: vec![].into(),
        ephemeral: false,
        parent_cversion: -1,
    });
    TxnEntry::new(SessionId(1), 1, zxid, 1, txn)
}

fn replica(entries: &[TxnEntry]) -> Replica {
    let mut replica = Replica::new(TreeOptions::default());
    for entry in entries {
        replica.apply(&entry.header, &entry.txn);
    }
    replica
}

/// The last transaction, and the tree's digest.
type End = (Zxid, Option<i64>);

fn end_of(replica: &Replica) -> End {
    (replica.last_zxid(), replica.tree().digest())
}

/// The data that a start may find.
#[derive(Clone, Default)]
struct Model {
    /// Transactions that were flushed.
    sure: Vec<TxnEntry>,
    /// The state that the current operation leads to.
    next: Vec<TxnEntry>,
    /// True if a start must find one of the two states, and nothing between them.
    at_once: bool,
    sure_epochs: (Epoch, Epoch),
    next_epochs: (Epoch, Epoch),
}

impl Model {
    fn done(&mut self) {
        self.sure = self.next.clone();
        self.sure_epochs = self.next_epochs;
        self.at_once = false;
    }

    /// All ends that a start may find.
    fn allowed(&self) -> Vec<End> {
        let end = |entries: &[TxnEntry]| end_of(&replica(entries));
        if self.at_once {
            return vec![end(&self.sure), end(&self.next)];
        }
        let (short, long) = if self.sure.len() < self.next.len() {
            (&self.sure, &self.next)
        } else {
            (&self.next, &self.sure)
        };
        (short.len()..=long.len())
            .map(|len| end(&long[..len]))
            .collect()
    }
}

struct Server {
    opened: Opened,
    log: TxnLog,
}

fn open(disk: &SimDisk) -> Result<Server, StorageError> {
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let opened = store::open(&files, &options())?;
    let log = TxnLog::open(opened.dirs.log_dir(), LOG)?.with_marks(opened.marks.clone())?;
    Ok(Server { opened, log })
}

impl Server {
    fn append(
        &mut self,
        model: &mut Model,
        zxids: &[Zxid],
        name: &str,
    ) -> Result<(), StorageError> {
        for zxid in zxids {
            let entry = entry(*zxid, name);
            self.log.append(*zxid, &entry.encode());
            model.next.push(entry);
        }
        self.log.flush()?;
        self.log.mark()?;
        // The header lags by any number of flushes.
        if self.log.last().counter().is_multiple_of(3) {
            self.log.mark_header()?;
        }
        model.done();
        Ok(())
    }

    fn promise(&mut self, model: &mut Model, epoch: i64) -> Result<(), StorageError> {
        model.next_epochs.0 = Epoch(epoch);
        self.opened.epochs.save_accepted(Epoch(epoch))?;
        model.done();
        Ok(())
    }

    fn epoch(&mut self, model: &mut Model, epoch: i64) -> Result<(), StorageError> {
        self.promise(model, epoch)?;
        model.next_epochs.1 = Epoch(epoch);
        self.opened.epochs.save_current(Epoch(epoch))?;
        model.done();
        Ok(())
    }

    fn snapshot(&mut self, model: &Model) -> Result<(), StorageError> {
        self.log.roll()?;
        store::save(&self.opened.dirs, &mut replica(&model.sure))
    }

    fn truncate(&mut self, model: &mut Model, to: Zxid) -> Result<(), StorageError> {
        model.next.retain(|entry| entry.header.zxid <= to);
        self.log.truncate(to, self.opened.dirs.snap_dir())?;
        model.done();
        Ok(())
    }

    /// Replaces everything by a leader's snapshot.
    fn install(&mut self, model: &mut Model, entries: Vec<TxnEntry>) -> Result<(), StorageError> {
        model.next = entries;
        model.at_once = true;
        let mut replica = replica(&model.next);
        store::save_to_install(&self.opened.dirs, &mut replica)?;
        self.log
            .install(replica.last_zxid(), self.opened.dirs.snap_dir())?;
        model.done();
        Ok(())
    }
}

/// Plays the history until the power is cut.
fn play(disk: &SimDisk, model: &mut Model) -> Result<(), StorageError> {
    let mut server = open(disk)?;
    server.epoch(model, 1)?;
    server.append(model, &[z(1, 1), z(1, 2), z(1, 3)], "a")?;
    server.append(model, &[z(1, 4)], "a")?;
    server.snapshot(model)?;
    server.append(model, &[z(1, 5), z(1, 6), z(1, 7), z(1, 8), z(1, 9)], "a")?;
    server.truncate(model, z(1, 7))?;
    server.epoch(model, 2)?;
    server.append(model, &[z(2, 1), z(2, 2)], "b")?;
    drop(server);
    let mut server = open(disk)?;
    server.snapshot(model)?;
    server.append(model, &[z(2, 3)], "b")?;
    server.truncate(model, z(1, 6))?;
    server.epoch(model, 3)?;
    server.append(model, &[z(3, 1)], "c")?;
    let mut leaders: Vec<TxnEntry> = (1..=5).map(|n| entry(z(1, n), "a")).collect();
    leaders.extend([entry(z(2, 1), "d"), entry(z(2, 2), "d")]);
    server.install(model, leaders)?;
    server.epoch(model, 4)?;
    for n in 0..4 {
        server.append(model, &[z(4, 2 * n + 1), z(4, 2 * n + 2)], "e")?;
        server.snapshot(model)?;
    }
    retention::purge(&server.opened.dirs, 3)?;
    server.append(model, &[z(4, 9)], "e")?;
    server.log.close()?;
    drop(server);
    let mut server = open(disk)?;
    server.append(model, &[z(4, 10)], "e")?;
    // The next leader's history ends earlier than that of the one before.
    server.promise(model, 5)?;
    let leaders: Vec<TxnEntry> = (1..=5).map(|n| entry(z(1, n), "a")).collect();
    server.install(model, leaders)?;
    server.append(model, &[z(1, 6), z(1, 7)], "a")?;
    // Nothing of the log is left.
    server.truncate(model, z(1, 5))
}

/// A server that loses a log file either notices it or does not need the file.
fn check_lost_files(disk: &SimDisk, end: End, place: &str) {
    let paths = disk.paths();
    let logs = paths.iter().filter(|path| path.starts_with("/log"));
    for log in logs.filter(|path| path.to_string_lossy().contains("/log.")) {
        let without = disk.duplicate();
        without.lose(log);
        let found = open(&without).unwrap_or_else(|error| panic!("{place}: {error}"));
        let found = found.opened;
        let knows = found.history_state == HistoryState::Lost || end_of(&found.replica) == end;
        assert!(knows, "{place}: without {}", log.display());
    }
}

#[test]
fn a_crash_at_any_operation_loses_nothing_flushed_and_invents_nothing() {
    let mut cuts = 0;
    let mut ends = BTreeSet::new();
    loop {
        let disk = SimDisk::new();
        let mut model = Model::default();
        disk.set_faults(|faults| faults.power_until = Some(cuts));
        let whole = play(&disk, &mut model).is_ok();
        for keep in [
            // Only the process ends. Everything it has written is still readable.
            None,
            Some(Keep::Nothing),
            Some(Keep::All),
            Some(Keep::Some(cuts)),
            Some(Keep::Some(cuts + 77)),
            Some(Keep::Some(cuts + 1_777)),
        ] {
            let after = disk.duplicate();
            match keep {
                None => after.kill(),
                Some(keep) => after.crash(keep),
            }
            let place = format!("operation {cuts}, {keep:?}");
            ends.insert(check(&after, &model, &place).0);
        }
        if whole {
            break;
        }
        cuts += 1;
    }
    println!("{cuts} operations, {} different ends", ends.len());
    assert!(cuts > 200, "only {cuts} operations");
}

/// Checks that a start finds an allowed state. Returns its end.
fn check(disk: &SimDisk, model: &Model, place: &str) -> End {
    let server = open(disk).unwrap_or_else(|error| panic!("{place}: {error}"));
    assert_eq!(server.opened.history_state, HistoryState::Whole, "{place}");
    let end = end_of(&server.opened.replica);
    assert!(
        model.allowed().contains(&end),
        "{place}: found {}, where {:?} was flushed",
        end.0,
        model.sure.last().map(|entry| entry.header.zxid)
    );
    let epochs = server.opened.epochs.epochs();
    let may = |found, sure, next| found == sure || found == next;
    assert!(
        may(epochs.accepted, model.sure_epochs.0, model.next_epochs.0)
            && may(epochs.current, model.sure_epochs.1, model.next_epochs.1),
        "{place}: {epochs:?}"
    );
    // That state is durable, even if the power is cut again at once.
    drop(server);
    disk.crash(Keep::Nothing);
    let again = open(disk).unwrap_or_else(|error| panic!("{place}, again: {error}"));
    assert_eq!(end_of(&again.opened.replica), end, "{place}, again");
    drop(again);
    check_lost_files(disk, end, place);
    end
}
