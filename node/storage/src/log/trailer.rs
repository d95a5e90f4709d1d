//! The end of each flush says where that flush began. All before that was on stable storage, so a
//! broken record there is damage, and no torn write.
//!
//! ```text
//!   … records │ this flush │ zeros up to a sector's start │ begin, checksum │ zeros …
//! ```
//!
//! The trailer is part of the same write, and the next flush overwrites it. Apache's readers stop
//! at the zeros. It has a sector to itself, so that a sector which takes records with it leaves it.

use crate::notes::marks;

/// Unit that a disk writes completely or not at all.
pub(super) const SECTOR: u64 = 512;

/// The least number of zeros before a trailer: a record without an entry.
const GAP: u64 = 13;
const BYTES: usize = 16;

/// The trailer at this offset. With the offset in its checksum, a log in a znode cannot pass for
/// one.
fn encode(at: u64, begin: u64) -> [u8; BYTES] {
    let sum = marks::sum([at, begin].map(u64::to_be_bytes).as_flattened());
    (u128::from(begin) << 64 | u128::from(sum)).to_be_bytes()
}

/// Appends the trailer to the records of a flush that begins at this offset.
pub(super) fn put(begin: u64, records: &mut Vec<u8>) {
    let at = (begin + records.len() as u64 + GAP).next_multiple_of(SECTOR);
    records.resize((at - begin) as usize, 0);
    records.extend_from_slice(&encode(at, begin));
}

/// Takes the trailers out of the last bytes of a file, which begin at `start` and have no zeros at
/// their end. A torn flush can leave two. Returns the latest beginning of a flush that they name.
pub(super) fn take(start: u64, tail: &mut Vec<u8>) -> Option<u64> {
    let end = start + tail.len() as u64;
    tail.resize(tail.len() + BYTES, 0);
    let sectors = (start.next_multiple_of(SECTOR)..end).step_by(SECTOR as usize);
    let begins = sectors.filter_map(|at| {
        let found: &mut [u8; BYTES] = tail[(at - start) as usize..].first_chunk_mut()?;
        let begin = u64::from_be_bytes(*found.first_chunk()?);
        (*found == encode(at, begin)).then(|| {
            found.fill(0);
            begin
        })
    });
    let latest = begins.max();
    tail.truncate(
        tail.iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |last| last + 1),
    );
    latest
}
