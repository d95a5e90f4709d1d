//! The paths of requests that are not decoded yet, for a
//! [prefetch](super::tree::DataTree::prefetch).

use crate::proto::client::OpCode;

/// The path that the bodies of most requests begin with. For the others it is nonsense, which only
/// wastes a prefetch.
#[must_use]
pub fn likely_path(body: &[u8]) -> Option<&[u8]> {
    split_counted(body).map(|(path, _)| path)
}

/// The whole frames at the start of a client's input, without their lengths.
pub fn frames(mut input: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let frame;
        (frame, input) = split_counted(input)?;
        Some(frame)
    })
}

/// The operation of a frame, if it is known. The frame's header is enough.
#[inline]
#[must_use]
pub fn operation(frame: &[u8]) -> Option<OpCode> {
    OpCode::from_number(i32::from_be_bytes(*frame.get(4..)?.first_chunk()?))
}

/// The likely paths of the reads among the first `count` of those frames.
pub fn paths_of_reads(input: &[u8], count: usize) -> impl Iterator<Item = &[u8]> {
    frames(input).take(count).filter_map(|frame| {
        operation(frame).filter(|op| !op.is_write())?;
        likely_path(&frame[8..])
    })
}

/// Splits off the bytes that follow their own length.
fn split_counted(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (len, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u32::from_be_bytes(*len) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(bytes: &[u8]) -> Vec<u8> {
        [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
    }

    fn frame(op: OpCode, body: &[u8]) -> Vec<u8> {
        counted(&[&[0; 4], &(op as i32).to_be_bytes(), body].concat())
    }

    #[test]
    fn only_whole_reads_name_a_path() {
        let frames = [
            frame(OpCode::GetData, &counted(b"/a")),
            frame(OpCode::SetData, &counted(b"/b")),
            frame(OpCode::Ping, b""),
            counted(b"x"),
            frame(OpCode::Exists, &[0xff; 4]),
            frame(OpCode::Exists, &counted(b"/c")),
        ];
        let input = frames.concat();
        let paths = |input, count| paths_of_reads(input, count).collect::<Vec<_>>();
        assert_eq!(paths(&input, 9), [b"/a", b"/c"]);
        assert_eq!(paths(&input, 5), [b"/a"]);
        assert_eq!(paths(&input[..input.len() - 1], 9), [b"/a"]);
    }
}
