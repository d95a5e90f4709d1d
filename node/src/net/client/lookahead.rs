//! Moves reads out of the way of later writes.
//!
//! ```text
//!   W1  r r r  W2  r r       the requests of one connection, while W1 waits for its commit
//!       └─┬─┘      └┬┘
//!       queued      stay in the input
//! ```
//!
//! All five reads must wait for W1. The first three are queued behind it, so that W2 can share its
//! flush and its round trip. The driver [answers them](crate::net::pipelined) between the two
//! writes. The last two hold nothing back. If no write follows in time, this task answers them
//! itself, as fast as the client takes the replies.

use node_core::limits;
use node_core::proto::client::OpCode;
use node_core::proto::data::Id;
use node_core::replica::{Replica, ahead, cost};

use super::frame::{Frame, LENGTH_BYTES};
use super::{Pause, Task};
use crate::clients::unanswered::Unanswered;
use crate::net::request::caller;

impl Task {
    /// Queues the request in the next whole frame behind the last unanswered write, and returns its
    /// cost. Otherwise returns what to wait for.
    pub(super) fn queue_read(
        &mut self,
        op: Option<OpCode>,
        replica: &Replica,
        ids: &[Id],
        unanswered: &mut Unanswered,
    ) -> Result<usize, Pause> {
        if !self.sees_write() {
            return Err(match self.input.len() < limits::SOCKET_READ_BYTES {
                true => Pause::Lookahead,
                false => Pause::Outbox,
            });
        }
        let frame = self.frame();
        let caller = caller(&self.connection, ids);
        let cost = op
            .filter(|_| frame.bytes().len() < limits::LARGE_REQUEST_BYTES)
            .and_then(|op| cost::of_read(replica, &caller, op, frame.body(), unanswered.growth()))
            .filter(|cost| unanswered.has_room_for_read(*cost))
            .filter(|cost| {
                self.shared
                    .intake
                    .outstanding
                    .admit_read(*cost, self.room_for_reads())
            })
            .ok_or(Pause::Outbox)?;
        unanswered.read(frame.bytes(), cost);
        self.skip_frame();
        Ok(cost)
    }

    /// True if a write has begun to arrive. Each frame is passed only once, however often this is
    /// asked.
    fn sees_write(&mut self) -> bool {
        loop {
            let rest = &self.input[self.without_write..];
            if Frame(rest).op().is_some_and(OpCode::is_write) {
                return true;
            }
            match ahead::frames(rest).next() {
                Some(frame) => self.without_write += LENGTH_BYTES + frame.len(),
                None => return false,
            }
        }
    }

    /// The replies will count as the clients' memory. They get half of what is free, so that they
    /// cost nobody the connection.
    fn room_for_reads(&self) -> usize {
        let memory = &self.shared.memory;
        let free = memory.limit().saturating_sub(memory.held());
        limits::ALL_PIPELINED_READ_BYTES.min(free / 2)
    }
}
