//! The files that a crash leaves at the beginning of an epoch do not count as damaged.

use std::path::Path;
use std::sync::Arc;

use node::storage::files::{FileSystem, Open};
use node::storage::simulated::{Keep, SimDisk};
use node::storage::store::{self, Opened, StoreOptions};
use node::storage::txn_log::{LogOptions, TxnLog};
use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::tree::TreeOptions;
use node_core::zxid::{Epoch, SessionId, Zxid};

fn options() -> StoreOptions {
    StoreOptions {
        data_dir: "/data".into(),
        data_log_dir: "/data".into(),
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

fn log(opened: &mut Opened, zxid: Zxid) {
    let (dir, marks) = (opened.dirs.log_dir(), opened.marks.clone());
    let log = TxnLog::open(dir, LogOptions::default()).unwrap();
    let mut log = log.with_marks(marks).unwrap();
    let txn = Txn::Error { code: -1 };
    let entry = TxnEntry::new(SessionId(0), 0, zxid, 0, txn);
    log.append(zxid, &entry.encode());
    log.flush().unwrap();
}

/// Found by the simulator (its seed 1): an epoch that began without a transaction was taken for
/// damage.
#[test]
fn an_epoch_without_a_transaction_is_no_damage() {
    let disk = SimDisk::new();
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let mut first = store::open(&files, &options()).unwrap();
    first.epochs.save_accepted(Epoch(3)).unwrap();
    first.epochs.save_current(Epoch(3)).unwrap();
    drop(first);
    disk.crash(Keep::Nothing);
    let second = store::open(&files, &options()).unwrap();
    assert_eq!(second.history_state, HistoryState::Whole);
    assert_eq!(second.epochs.epochs().current, Epoch(3));
}

/// Found by the simulator (its seed 12): a follower crashed while it took over an epoch's history.
#[test]
fn transactions_of_a_promised_epoch_are_no_damage() {
    let disk = SimDisk::new();
    let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
    let mut first = store::open(&files, &options()).unwrap();
    first.epochs.save_accepted(Epoch(1)).unwrap();
    log(&mut first, Epoch(1).start().next().unwrap());
    drop(first);
    disk.crash(Keep::Nothing);
    let second = store::open(&files, &options()).unwrap();
    assert_eq!(second.history_state, HistoryState::Whole);
    let epochs = second.epochs.epochs();
    assert_eq!((epochs.accepted, epochs.current), (Epoch(1), Epoch(1)));
    assert_eq!(second.replica.last_zxid(), Zxid(1 << 32 | 1));
}

/// With `db.autocreate=false`, only the file `initialize` lets a server begin, and the first start
/// removes it.
#[test]
fn a_server_that_was_declared_new_is_new_whenever_the_power_fails() {
    for others in [false, true] {
        let strict = StoreOptions {
            trust_empty: Some(false),
            others,
            ..options()
        };
        for points in 0..200 {
            let disk = SimDisk::new();
            let files: Arc<dyn FileSystem> = Arc::new(disk.clone());
            let dir = Path::new("/data");
            disk.create_dir_all(dir).unwrap();
            let file = disk.open_write(&dir.join("initialize"), Open::New).unwrap();
            file.sync_all().unwrap();
            disk.sync_dir(dir).unwrap();
            let until = disk.operations() + points;
            disk.set_faults(|faults| faults.power_until = Some(until));
            drop(store::open(&files, &strict));
            disk.crash(Keep::Nothing);
            let history_state = store::open(&files, &strict).unwrap().history_state;
            assert_eq!(history_state, HistoryState::Whole, "after {points}");
        }
    }
}
