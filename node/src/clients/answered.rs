//! The latest answers of a connection, as `cons` shows them. The fields are small, because every
//! connection has them.

use std::time::Duration;

use node_core::proto::client::OpCode;
use node_core::zxid::Zxid;

/// The last answer, and the latencies of all. A batch of reads counts as one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answered {
    pub(crate) op: Option<OpCode>,
    /// The last xid that was not negative, as those of pings are.
    pub(crate) xid: i32,
    pub(crate) zxid: Zxid,
    /// Milliseconds since the connection was accepted.
    pub(crate) at_ms: u64,
    /// The last, the least and the greatest latency in milliseconds.
    latency: [u16; 3],
    count: u16,
    mean_ms: f32,
}

impl Default for Answered {
    fn default() -> Self {
        Self {
            op: None,
            // That of the handshake, as in Apache.
            xid: 0,
            zxid: Zxid(-1),
            at_ms: 0,
            latency: [0; 3],
            count: 0,
            mean_ms: 0.0,
        }
    }
}

impl Answered {
    pub(crate) fn note(
        &mut self,
        (op, xid, zxid): (OpCode, i32, Zxid),
        at: Duration,
        took: Duration,
    ) {
        let ms = u16::try_from(took.as_millis()).unwrap_or(u16::MAX);
        let [_, min, max] = self.op.map_or([ms; 3], |_| self.latency);
        self.latency = [ms, min.min(ms), max.max(ms)];
        // After 65,535 answers, the mean follows the recent ones.
        self.count = self.count.saturating_add(1);
        self.mean_ms += (f32::from(ms) - self.mean_ms) / f32::from(self.count);
        (self.op, self.zxid, self.at_ms) = (Some(op), zxid, at.as_millis() as u64);
        if xid >= 0 {
            self.xid = xid;
        }
    }

    /// The last, the least, the mean and the greatest latency in milliseconds.
    pub(crate) fn latencies(&self) -> [u64; 4] {
        let [last, min, max] = self.latency.map(u64::from);
        [last, min, self.mean_ms as u64, max]
    }
}
