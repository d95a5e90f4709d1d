//! The data that a simulated disk has not flushed, and what a crash leaves of it.
//!
//! Each file has two contents: what the process sees, and what is on stable storage, with the
//! writes between them in order. Directories likewise have visible names and durable names. Of
//! everything that was not flushed, a crash keeps nothing, all, or any part that a real disk may
//! keep: each sector as it was after some of the writes to it, and each change of a name
//! independently.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;

/// Unit that a disk writes completely or not at all.
pub const SECTOR: usize = 512;

/// The part of the unflushed data that a crash keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// Nothing.
    Nothing,
    /// Everything.
    All,
    /// Some of it; the number is the random seed.
    Some(u64),
}

/// The number of each file by its path. Comparing paths by their components took a fifteenth of the
/// simulator's time.
pub(super) type Names = BTreeMap<OsString, u64>;

/// The content of a file.
#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    pub(super) seen: Vec<u8>,
    pub(super) lasting: Vec<u8>,
    pub(super) waiting: Vec<Write>,
    /// True if a failed flush has dropped writes from `waiting`.
    has_dropped: bool,
}

/// A change of a file's content.
#[derive(Clone, Debug)]
pub(super) enum Write {
    Bytes(usize, Vec<u8>),
    Len(usize),
}

/// A change of names: one is removed, one is added, or both for a rename.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) dir: PathBuf,
    pub(super) gone: Option<PathBuf>,
    pub(super) link: Option<(PathBuf, u64)>,
}

impl Change {
    pub(super) fn apply(&self, names: &mut Names) {
        if let Some(gone) = &self.gone {
            names.remove(gone.as_os_str());
        }
        if let Some((path, file)) = &self.link {
            names.insert(path.into(), *file);
        }
    }
}

impl Write {
    pub(super) fn apply(&self, content: &mut Vec<u8>) {
        match self {
            Self::Bytes(at, bytes) => {
                let end = at + bytes.len();
                if content.len() < end {
                    content.resize(end, 0);
                }
                content[*at..end].copy_from_slice(bytes);
            }
            Self::Len(len) => content.resize(*len, 0),
        }
    }

    /// The part of the write that lies in a sector.
    fn in_sector(&self, sector: usize) -> Option<Self> {
        let Self::Bytes(at, bytes) = self else {
            return None;
        };
        let from = (sector * SECTOR).max(*at);
        let to = ((sector + 1) * SECTOR).min(at + bytes.len());
        (from < to).then(|| Self::Bytes(from, bytes[from - at..to - at].to_vec()))
    }

    pub(super) fn end(&self) -> usize {
        match self {
            Self::Bytes(at, bytes) => at + bytes.len(),
            Self::Len(len) => *len,
        }
    }
}

impl Content {
    /// Makes all that is seen last. It repeats the writes, because a copy of a long log at each
    /// flush would take most of a test's time.
    pub(super) fn flush(&mut self) {
        let waiting = std::mem::take(&mut self.waiting);
        if std::mem::take(&mut self.has_dropped) {
            return self.lasting.clone_from(&self.seen);
        }
        for write in waiting {
            write.apply(&mut self.lasting);
        }
    }

    /// The waiting writes stay visible, but a crash loses them.
    pub(super) fn fail_to_flush(&mut self) {
        self.waiting.clear();
        self.has_dropped = true;
    }

    /// Applies a crash. Each sector is then as it was after some of the writes to it, and the
    /// length as it was after some of its changes.
    pub(super) fn settle(&mut self, keep: Keep, dice: &mut Dice) {
        let waiting = std::mem::take(&mut self.waiting);
        let all = waiting.len() as u64;
        let mut reached = || match keep {
            Keep::Nothing => 0,
            Keep::All => all,
            // The ends of the range are the most frequent cases.
            Keep::Some(_) => (dice.next() % (3 * all + 1)).min(all) * (dice.next() % 2),
        };
        let longest = waiting.iter().map(Write::end).max().unwrap_or(0);
        let of_length = reached();
        let of_sector: Vec<u64> = (0..=longest / SECTOR).map(|_| reached()).collect();
        for (nth, write) in (0_u64..).zip(&waiting) {
            if let Write::Len(_) = write {
                if nth < of_length {
                    write.apply(&mut self.lasting);
                }
                continue;
            }
            for (sector, reached) in of_sector.iter().enumerate() {
                if nth < *reached
                    && let Some(part) = write.in_sector(sector)
                {
                    part.apply(&mut self.lasting);
                }
            }
        }
        self.seen = self.lasting.clone();
    }
}

/// A small random generator with a seed, so that a run can be repeated exactly.
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub(super) fn one_in(&mut self, n: u64) -> bool {
        self.next().is_multiple_of(n)
    }
}
