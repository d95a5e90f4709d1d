//! The order of requests to the log while a snapshot replaces the whole history.
//!
//! Writing such a snapshot takes time. Requests that the peer makes meanwhile come after it, so
//! they wait here. They are void if the peer asks for another such snapshot.
//!
//! ```text
//!                     a snapshot is due
//!   everything passes ─────────────────► everything waits
//!                     ◄───────────────── installed, or superseded
//! ```

use std::collections::VecDeque;

use crate::peer::effect::LogCommand;
use crate::zxid::Zxid;

/// Queue of requests to the log; see the module.
#[derive(Debug, Default)]
pub struct LogOrder {
    /// The snapshot that is being written or installed.
    replacing: Option<Zxid>,
    /// Requests that wait for it: those that follow it, or a later snapshot and those that follow
    /// that one.
    waiting: VecDeque<LogCommand>,
    /// The size of their transactions.
    bytes: usize,
}

impl LogOrder {
    /// Adds a request. A snapshot makes everything void that still waits.
    pub(super) fn ask(&mut self, command: LogCommand) {
        if matches!(command, LogCommand::Replace(_)) {
            self.waiting.clear();
            self.bytes = 0;
        }
        self.bytes += bytes_of(&command);
        self.waiting.push_back(command);
    }

    /// Takes the next command to carry out. After [`LogCommand::Replace`] there is none until its
    /// end is reported.
    pub(super) fn take_due(&mut self) -> Option<LogCommand> {
        if self.replacing.is_some() {
            return None;
        }
        let due = self.waiting.pop_front();
        self.bytes -= due.as_ref().map_or(0, bytes_of);
        if let Some(LogCommand::Replace(zxid)) = due {
            self.replacing = Some(zxid);
        }
        due
    }

    /// The size of the transactions that wait.
    #[must_use]
    pub fn waiting_bytes(&self) -> usize {
        self.bytes
    }

    /// True while a snapshot that replaces the whole history is being written or installed.
    #[must_use]
    pub fn is_replacing(&self) -> bool {
        self.replacing.is_some()
    }

    /// The zxid to report when the snapshot has replaced the history, or `None` if the peer has
    /// asked for a later snapshot since. That may have the same zxid, and the peer could not tell
    /// them apart.
    #[must_use]
    pub fn to_report(&self) -> Option<Zxid> {
        self.replacing.filter(|_| !self.is_overtaken())
    }

    /// Notes that the snapshot is installed. Returns the zxid to report.
    pub(super) fn installed(&mut self) -> Option<Zxid> {
        let replaced = self.to_report();
        self.replacing = None;
        replaced
    }

    /// Notes that the replica was replaced while it was being written, so there is no snapshot. The
    /// new replica is to be written instead.
    pub(super) fn superseded(&mut self) {
        if let Some(asked) = self.replacing.take()
            && !self.is_overtaken()
        {
            self.waiting.push_front(LogCommand::Replace(asked));
        }
    }

    /// True if a later snapshot waits. It is always the first in the queue.
    fn is_overtaken(&self) -> bool {
        matches!(self.waiting.front(), Some(LogCommand::Replace(_)))
    }
}

fn bytes_of(command: &LogCommand) -> usize {
    match command {
        LogCommand::Append(proposal) => proposal.data.len(),
        LogCommand::Truncate(_) | LogCommand::Replace(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::proto::quorum::Proposal;

    fn append(zxid: i64) -> LogCommand {
        let data = Bytes::new();
        let zxid = Zxid(zxid);
        LogCommand::Append(Proposal { zxid, data })
    }

    fn replace(zxid: i64) -> LogCommand {
        LogCommand::Replace(Zxid(zxid))
    }

    fn asked(commands: impl IntoIterator<Item = LogCommand>) -> LogOrder {
        let mut order = LogOrder::default();
        commands.into_iter().for_each(|command| order.ask(command));
        order
    }

    fn due(order: &mut LogOrder) -> Vec<LogCommand> {
        std::iter::from_fn(|| order.take_due()).collect()
    }

    #[test]
    fn requests_after_a_snapshot_wait_until_it_is_installed() {
        let mut order = asked([append(1), append(2)]);
        assert_eq!(due(&mut order), [append(1), append(2)]);
        order.ask(replace(2));
        order.ask(append(3));
        order.ask(LogCommand::Truncate(Zxid(2)));
        assert_eq!(due(&mut order), [replace(2)]);
        assert!(order.is_replacing());
        assert_eq!(order.installed(), Some(Zxid(2)));
        assert_eq!(due(&mut order), [append(3), LogCommand::Truncate(Zxid(2))]);
        assert!(!order.is_replacing());
    }

    #[test]
    fn an_earlier_snapshot_says_nothing_of_a_later_one_of_the_same_zxid() {
        let mut order = asked([replace(5)]);
        assert_eq!(due(&mut order), [replace(5)]);
        // The first leader proposes and is lost. The next one has never heard of that proposal.
        order.ask(append(6));
        order.ask(replace(5));
        order.ask(append(7));
        assert_eq!(order.installed(), None);
        assert_eq!(due(&mut order), [replace(5)], "6 is void");
        assert_eq!(order.installed(), Some(Zxid(5)));
        assert_eq!(due(&mut order), [append(7)]);
    }

    #[test]
    fn a_snapshot_that_is_not_finished_is_followed_by_the_last_one_that_was_asked_for() {
        let mut order = asked([replace(5)]);
        assert_eq!(due(&mut order), [replace(5)]);
        for zxid in [6, 7] {
            order.ask(replace(zxid));
            order.ask(append(zxid + 1));
        }
        order.superseded();
        assert_eq!(due(&mut order), [replace(7)]);
        // Nobody has asked for another snapshot, but the peer still waits for this one to be on
        // disk.
        order.superseded();
        assert_eq!(due(&mut order), [replace(7)]);
        assert_eq!(order.installed(), Some(Zxid(7)));
        assert_eq!(due(&mut order), [append(8)]);
    }
}
