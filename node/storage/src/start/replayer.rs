//! Applies a long log on a second thread, while the caller reads, checks and decodes it. A short
//! log starts no thread.

use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread::{self, Scope};

use node_core::proto::txn::TxnEntry;
use node_core::replica::Replica;
use parking_lot::Mutex;

use crate::free_memory::Pace;

/// Large enough to be worth waking a thread, and small enough for its cache.
const BATCH_BYTES: usize = 256 * 1024;
/// Batches that may wait for the thread.
const WAITING_MAX: usize = 4;

type Batch = Vec<TxnEntry>;

/// Takes the transactions of a log, in order.
pub(super) struct Replayer<'scope, 'env> {
    scope: &'scope Scope<'scope, 'env>,
    apply: &'env (dyn Fn(&[TxnEntry]) + Sync),
    batch: Batch,
    bytes: usize,
    thread: Thread,
    pace: Pace,
}

enum Thread {
    Unstarted,
    /// It sends the batches back, because memory is freed fastest by the thread that has allocated
    /// it.
    Running(SyncSender<Batch>, Receiver<Batch>),
    Refused,
}

/// Applies all that `read` adds.
pub(super) fn run<T>(replica: &mut Replica, read: impl FnOnce(&mut Replayer<'_, '_>) -> T) -> T {
    let pace = Pace::new(replica.tree().options().memory);
    let replica = Mutex::new(replica);
    let apply = |batch: &[TxnEntry]| {
        let mut replica = replica.lock();
        // The server that wrote this log has compacted its tree, or it could not have held it.
        let slack = replica.tree().slack_in_replay();
        replica.compact(slack);
        replica.replay(batch);
    };
    let (result, rest) = thread::scope(|scope| {
        let mut replayer = Replayer {
            scope,
            apply: &apply,
            batch: Vec::new(),
            bytes: 0,
            thread: Thread::Unstarted,
            pace,
        };
        (read(&mut replayer), replayer.batch)
    });
    apply(&rest);
    result
}

impl Replayer<'_, '_> {
    /// Adds a transaction that takes `bytes` in the log.
    pub(super) fn add(&mut self, entry: TxnEntry, bytes: usize) {
        self.batch.push(entry);
        self.bytes += bytes;
        if self.bytes < BATCH_BYTES {
            return;
        }
        // A running server that replays its log is alive.
        crate::disk::watchdog::beat();
        if matches!(self.thread, Thread::Unstarted) {
            self.thread = self.start();
        }
        if let Thread::Running(batches, applied) = &self.thread {
            let sent = batches.send(std::mem::take(&mut self.batch));
            sent.expect("the thread outlives its replayer");
            self.batch = applied.try_recv().unwrap_or_default();
        } else {
            (self.apply)(&self.batch);
        }
        self.batch.clear();
        self.bytes = 0;
        self.pace.keep();
    }

    fn start(&self) -> Thread {
        let (batches, inbox) = mpsc::sync_channel::<Batch>(WAITING_MAX);
        let ((outbox, applied), apply) = (mpsc::channel(), self.apply);
        let work = move || {
            for batch in inbox {
                apply(&batch);
                // Nobody takes the last ones back.
                drop(outbox.send(batch));
            }
        };
        let builder = thread::Builder::new().name("replay".into());
        match builder.spawn_scoped(self.scope, work) {
            Ok(_) => Thread::Running(batches, applied),
            Err(error) => {
                tracing::warn!(%error, "cannot start a thread, so the log loads more slowly; check the limit of processes");
                Thread::Refused
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use node_core::proto::data::Acl;
    use node_core::proto::txn::{CreateOp, CreateTxn, Txn};
    use node_core::replica::tree::TreeOptions;
    use node_core::zxid::{SessionId, Zxid};

    use super::*;

    /// Some of them name a node that is missing, as over a fuzzy snapshot.
    fn entry(n: i32) -> TxnEntry {
        let (path, data) = (format!("/{}", n % 13), Some(n.to_string().into()));
        let txn = match n % 7 {
            0 => Txn::CreateSession { timeout_ms: n },
            1 | 2 => Txn::Create(CreateTxn {
                op: CreateOp::Create,
                path,
                data,
                acl: vec![Acl::open()].into(),
                ephemeral: false,
                parent_cversion: -1,
            }),
            3 => Txn::Delete { path },
            _ => Txn::SetData {
                path,
                data,
                version: n,
            },
        };
        TxnEntry::new(SessionId(n.into()), n, Zxid(n.into()), 0, txn)
    }

    #[test]
    fn a_log_of_any_length_gives_the_replica_that_its_commits_gave() {
        for count in [0, 5, 128, 129, 3000] {
            let [mut replayed, mut committed] = [TreeOptions::default(); 2].map(Replica::new);
            run(&mut replayed, |replayer| {
                for entry in (1..=count).map(entry) {
                    committed.apply(&entry.header, &entry.txn);
                    replayer.add(entry, BATCH_BYTES / 128);
                }
            });
            assert_eq!(replayed.last_zxid(), committed.last_zxid());
            assert_eq!(replayed.sessions(), committed.sessions());
            assert_eq!(replayed.tree().digest(), committed.tree().digest());
        }
    }
}
