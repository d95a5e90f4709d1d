//! The replies to `ReadSnapshot` and `ReadLog`, with which the superuser copies a server's history
//! (docs/internals/protocol.md §1.11). They hold only what is committed, and what this server has
//! applied and flushed.
//!
//! | error | meaning |
//! |---|---|
//! | `NO_AUTH` | The caller is not the superuser. `skipACL` does not change that. |
//! | `NO_NODE` | No stored snapshot is old enough, or this observer keeps no files. |
//! | `BAD_ARGUMENTS` | This connection has no snapshot that goes on at `offset`. Begin again at 0. |
//! | `THROTTLED_OP` | The server has too many such readers, its disk lags, or it has lost its leader. Try again, or another server. |
//! | `SYSTEM_ERROR` | A file is damaged or was just removed. The server logs which. Try another server. |
//! | `UNIMPLEMENTED` | The server is Apache's. It also closes the connection. |

use bytes::{Bytes, BytesMut};

use crate::jute::{DecodeError, Jute, Reader};
use crate::record;
use crate::zxid::Zxid;

record! {
    /// A part of a snapshot. All parts together are an uncompressed snapshot file, with its
    /// checksums.
    ///
    /// A request with `offset` 0 begins a snapshot. Each further one names the number of bytes
    /// received so far. It must come on the same connection, within 30 s.
    ///
    /// Our servers' snapshots are exact at `zxid`. A stored one that Apache's server has left may
    /// also hold effects of later committed transactions, up to the zxid in the file's trailer. If
    /// that is too late, or if the file is damaged, ask for one that is not after `zxid` − 1.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct SnapshotPart {
        /// The snapshot holds every transaction up to this one. Ask for the log from here on.
        pub zxid: Zxid,
        /// The approximate length of all parts, to show progress.
        pub estimated_bytes: i64,
        /// The bytes from `offset` on: at most 512 KiB.
        pub bytes: Bytes,
        /// True if the snapshot ends here.
        pub is_last: bool,
    }
}

impl SnapshotPart {
    /// As `not_after`, this asks for the tree as it is now. Any other zxid asks for the newest
    /// stored snapshot that is not after it.
    pub const NOW: Zxid = Zxid(-1);
}

record! {
    /// Committed transactions, without a hole. To go on, ask from the last one's zxid, until that
    /// is `newest`. The connection remembers where that record is, so this takes no search.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct LogPart {
        /// The zxid of the oldest stored snapshot behind which the log is complete: the lowest
        /// valid `from` and `not_after`.
        pub oldest: Zxid,
        /// The last transaction that the server had applied when it took up the request. So after a
        /// `sync`, this covers every write that was acknowledged before.
        pub newest: Zxid,
        /// The place of `from` in the server's history. Unless it was found, there are no records.
        pub start: LogStart,
        /// Encoded [`TxnEntry`](crate::proto::txn::TxnEntry)s, as in the log. The first is the one
        /// at `from`, so that the caller can compare it with its own. It is missing only if `from`
        /// is the start of an epoch (such as 0), or if the server has it only in a snapshot. They
        /// end at `newest`, or with the first record after `from` that brings them to 512 KiB.
        pub records: Vec<Bytes>,
    }
}

impl LogPart {
    /// In place of `from`: the end of the connection's last part. So a reader can ask ahead.
    pub const NEXT: Zxid = Zxid(-1);
}

/// The place of a zxid in a server's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogStart {
    /// It is part of the history.
    Found = 0,
    /// It is before `oldest`. Another server may still have it.
    TooOld = 1,
    /// It is after `newest`. If that is so after a `sync`, it belongs to another history.
    TooNew = 2,
    /// The history passes over it, so it belongs to another history.
    Forked = 3,
}

impl Jute for LogStart {
    const MIN_LEN: usize = 4;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let number: i32 = input.read()?;
        let all = [Self::Found, Self::TooOld, Self::TooNew, Self::Forked];
        let found = all.into_iter().find(|start| *start as i32 == number);
        found.ok_or(DecodeError::Value {
            what: "the start of a log",
            value: number.into(),
        })
    }

    fn write(&self, out: &mut BytesMut) {
        (*self as i32).write(out);
    }
}
