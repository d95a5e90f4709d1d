//! Performs the work on the replica, many transactions under one lock.

use std::time::{Duration, Instant};

use node_core::limits;
use node_core::member::work::{self, Work};
use node_core::proto::txn::Txn;

use super::Driver;
use super::deletions::Deletions;
use super::gauges::{self, Applied};
use crate::net::pipelined::Excess;

impl Driver {
    pub(super) fn perform(&mut self, work: impl IntoIterator<Item = Work>) {
        let (metrics, mut applied) = (&self.shared.metrics, Applied::default());
        let mut slow = Vec::new();
        let mut deletions = Deletions::default();
        let last = {
            let mut replica = self.shared.replica.write();
            let mut watches = self.shared.watches.lock();
            for work in work {
                match (&work, &mut self.audit) {
                    // Like Apache's, a standalone server shows no configuration.
                    (Work::SetConfig { .. }, _) if self.shared.config.quorum.is_none() => continue,
                    (
                        Work::Apply {
                            entry,
                            waiting,
                            closing,
                            ..
                        },
                        audit,
                    ) => {
                        if let Txn::CloseSession { .. } = entry.txn {
                            let open = closing.and_then(|it| self.clients.open(it));
                            let (tree, open) = (replica.tree(), open.as_deref());
                            self.departures
                                .ended(&self.shared, tree, &entry.header, open);
                        }
                        applied.add(metrics, entry);
                        self.site_requests.applied(&entry.header);
                        deletions.note(metrics, replica.tree(), entry);
                        metrics.warnings.check_write(replica.tree(), &entry.txn);
                        audit
                            .iter_mut()
                            .for_each(|it| it.applies(entry, *waiting, &replica));
                    }
                    (
                        Work::Reply {
                            connection, xid, ..
                        },
                        Some(audit),
                    ) => {
                        audit.refused(self.clients.session(*connection), *connection, *xid);
                    }
                    _ => {}
                }
                let is_transaction = matches!(work, Work::Apply { .. });
                work::perform(work, &mut replica, &mut watches, &mut self.clients);
                gauges::note_digest(metrics, &replica);
                if let Some(write) = self.clients.late.take()
                    && is_transaction
                {
                    slow.push(write);
                }
            }
            replica.last_zxid()
        };
        self.clients.wake();
        self.count_applied(applied);
        deletions.log();
        if !slow.is_empty() {
            self.report_slow_writes(slow);
        }
        self.trace.applied(last);
    }

    /// Performs at least one piece, and leaves what is not done in time for the next batch.
    pub(super) fn perform_until(&mut self, until: Instant, work: Vec<Work>) {
        let txns = work.iter().filter_map(|it| match it {
            Work::Apply { entry, .. } => Some(&entry.txn),
            _ => None,
        });
        self.shared.replica.read().tree().prefetch_txns(txns);
        let (begun, all, mut work) = (Instant::now(), work.len(), work.into_iter());
        let in_time = (0..all).take_while(|n| *n == 0 || Instant::now() < until);
        self.perform(in_time.map_while(|_| work.next()));
        let done = all - work.len();
        self.server.put_back(work);
        self.limit_backlog(done, begun.elapsed());
    }

    /// Counts work that is done, and enforces [`limits::BACKLOG`].
    fn limit_backlog(&mut self, done: usize, took: Duration) {
        let ((left, spent), waiting) = (self.backlog, self.server.work().len());
        let (left, spent) = (left.saturating_sub(done).min(waiting), spent + took);
        self.backlog = (waiting, Duration::ZERO);
        match left {
            0 => self.clients.excess = Excess::default(),
            _ if spent < limits::BACKLOG => self.backlog = (left, spent),
            _ => self.clients.close_watchers(),
        }
    }
}
