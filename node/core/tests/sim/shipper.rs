//! A backup that reads one server's files. All that it gets must be a part of the final history,
//! without a hole.
//!
//! It only looks on: it uses no random numbers and schedules nothing.

use node_core::proto::client::LogStart;
use node_core::zxid::Zxid;
use node_storage::log_file::zxid_of;
use node_storage::shipping::Bookmark;

use crate::checkers::Checkers;
use crate::disk::Disk;

/// Begins with the oldest snapshot in each life of its server.
#[derive(Default)]
pub(crate) struct Shipper {
    last: Zxid,
    bookmark: Bookmark,
    due: u64,
}

impl Shipper {
    /// Checks what a server offers, and reads a part of it now and then. Returns the number of
    /// records.
    pub(crate) fn ship(&mut self, now: u64, newest: Zxid, disk: &Disk, checkers: &Checkers) -> u64 {
        assert!(
            newest.counter() == 0 || checkers.at(newest).is_some(),
            "{newest} would be shipped, and is not committed"
        );
        if now < self.due || newest == self.last {
            return 0;
        }
        self.due = now + INTERVAL_MS;
        let Some(files) = disk.committed(newest) else {
            return 0;
        };
        let part = match files.log(self.last, PART_BYTES, &mut self.bookmark) {
            // A start does not read the files before the newest snapshot.
            Err(_) if disk.has_rotted => return 0,
            part => part.unwrap(),
        };
        if part.start == LogStart::TooOld {
            self.last = part.oldest;
            return 0;
        }
        assert_eq!(part.start, LogStart::Found, "{} up to {newest}", self.last);
        let zxids = part.records.iter().map(|record| zxid_of(record).unwrap());
        let new: Vec<Zxid> = zxids.skip_while(|zxid| *zxid == self.last).collect();
        let next = checkers.zxids.partition_point(|zxid| *zxid <= self.last);
        assert!(
            checkers.zxids[next..].starts_with(&new),
            "{new:?} is shipped after {}",
            self.last
        );
        self.last = *new.last().expect("each part brings something new");
        new.len() as u64
    }
}

const INTERVAL_MS: u64 = 500;
const PART_BYTES: usize = 8 << 10;
