//! Answers the reads between two writes of a connection, on the driver's thread. `client/lookahead`
//! has queued them.
//!
//! They cannot be put off, because the next transaction may be the second write. Room was reserved
//! for what they would have cost when they arrived. If other clients have made them far costlier
//! since, the only way out is to close the connection.

use std::time::{Duration, Instant};

use bytes::Bytes;
use node_core::limits::{self, Limit};
use node_core::replica::cost::{self, Growth};
use node_core::replica::watch::WatchTable;
use node_core::replica::{Replica, ahead};

use super::request::{BATCH, OneRequest, TIME_SLICE, caller};
use crate::clients::outbox::Connection;
use crate::clients::unanswered::Write;
use crate::metrics::tally::Reads;
use crate::shared::Shared;

/// The cost that reads have had beyond their room, towards [`limits::PIPELINED_GROWTH_BYTES`].
#[derive(Debug, Default)]
pub(crate) struct Excess(usize);

/// Answers the reads behind a write whose answer `took` this long. Returns the bytes that the
/// outbox holds.
pub(crate) fn answer(
    shared: &Shared,
    replica: &Replica,
    watches: &mut WatchTable,
    excess: &mut Excess,
    connection: &Connection,
    (write, took): (&Write, Duration),
) -> usize {
    // Replies may always take twice their reservation. Only more than that draws on the credit that
    // all connections share.
    let room = 2 * write.reserved;
    let credit = limits::PIPELINED_GROWTH_BYTES.saturating_sub(excess.0);
    let most = room + credit.min(connection.unread_max / 2);
    let mut run = Run {
        began: write.since + took,
        is_slow: false,
        spent: 0,
        reads: Reads::default(),
    };
    let ids = connection.ids.lock().clone();
    let mut outbox = connection.outbox.lock();
    replica
        .tree()
        .prefetch(ahead::paths_of_reads(&write.reads, BATCH));
    for frame in ahead::frames(&write.reads) {
        connection.append(&mut outbox, |outbox| {
            let request = OneRequest {
                connection,
                shared,
                outbox,
                ids: &ids,
                watches: Some(&mut *watches),
            };
            if run.spent > most || run.answer(request, replica, frame).is_none() {
                shared
                    .metrics
                    .reached(Limit::PipelinedReads, &connection.peer);
                outbox.discard();
            }
        });
    }
    outbox.unanswered.reads_answered(write);
    excess.0 = excess.0.saturating_add(run.spent.saturating_sub(room));
    run.reads.hand_in(&shared.metrics, took);
    outbox.held()
}

/// The reads behind one write, as far as they are answered.
struct Run {
    began: Instant,
    /// True if they take so long that the sizes of their replies may not tell their cost: an ACL
    /// can have grown, too.
    is_slow: bool,
    spent: usize,
    reads: Reads,
}

impl Run {
    /// `None` if the reply has become too long for one step.
    fn answer(
        &mut self,
        mut request: OneRequest<'_>,
        replica: &Replica,
        frame: &[u8],
    ) -> Option<()> {
        let op = ahead::operation(frame)?;
        let start = request.outbox.waiting();
        let is_plain = request.read_plainly(frame, replica, &mut self.reads);
        if !is_plain
            && request.read(op, Bytes::copy_from_slice(frame), replica, &mut self.reads) != Ok(true)
        {
            return None;
        }
        // A plain read takes less time than a look at the clock. The clock only decides how exactly
        // the cost is counted, so a busy machine closes no connection.
        if !is_plain || self.reads.count.is_multiple_of(8) {
            self.is_slow = self.began.elapsed() >= TIME_SLICE;
        }
        self.spent += match self.is_slow {
            true => {
                let caller = caller(request.connection, request.ids);
                cost::of_read(replica, &caller, op, &frame[8..], Growth::default())
                    .unwrap_or(limits::LIST_BYTES)
            }
            false => request.outbox.waiting() - start,
        };
        Some(())
    }
}
