//! Splits a large `setWatches`, so that others are served in between. Java's client does the same before it sends one.

use bytes::{BufMut, Bytes};
use node_core::limits::LARGE_REQUEST_BYTES;
use node_core::proto::client::OpCode;

/// The bytes before the lists of paths: xid, operation and zxid.
const HEAD: usize = 16;

/// The number of the last part of a frame.
pub(super) fn last_part(frame: &[u8]) -> usize {
    frame.len() / LARGE_REQUEST_BYTES
}

/// A frame with only the paths that begin in this part of the whole one. `None` if the frame is not a large, valid `setWatches`.
pub(super) fn part(op: OpCode, frame: &[u8], part: usize) -> Option<Bytes> {
    let lists = match op {
        _ if last_part(frame) == 0 => return None,
        OpCode::SetWatches => 3,
        OpCode::SetWatches2 => 5,
        _ => return None,
    };
    // −1 stands for null.
    let length = |at: usize| match i32::from_be_bytes(*frame.get(at..)?.first_chunk()?) {
        -1 => Some(0),
        length => usize::try_from(length).ok(),
    };
    let (mut out, mut at) = (frame[..HEAD].to_vec(), HEAD);
    for _ in 0..lists {
        let (count, mut paths) = (length(at)?, Vec::new());
        at += 4;
        for _ in 0..count {
            let path = frame.get(at..at + 4 + length(at)?)?;
            if at / LARGE_REQUEST_BYTES == part {
                paths.push(path);
            }
            at += path.len();
        }
        out.put_u32(paths.len() as u32);
        out.extend(paths.concat());
    }
    Some(out.into())
}
