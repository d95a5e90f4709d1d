//! Undoes what editors add to a text file: byte order marks and UTF-16. All other bytes stay as
//! they are.

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// The content of a file in the encoding of Java's properties: ISO 8859-1, with `\uXXXX` for other
/// characters.
pub(super) fn plain(bytes: &[u8]) -> Vec<u8> {
    match bytes {
        [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, ..] => from_utf16(bytes, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, ..] => from_utf16(bytes, u16::from_be_bytes),
        // Files that were joined have a mark where each began.
        _ => bytes
            .split_inclusive(|byte| *byte == b'\n')
            .flat_map(|line| line.strip_prefix(UTF8_MARK).unwrap_or(line))
            .copied()
            .collect(),
    }
}

/// Appends a unit of UTF-16 in that encoding.
pub(super) fn push(out: &mut Vec<u8>, unit: u16) {
    match u8::try_from(unit) {
        Ok(byte) => out.push(byte),
        Err(_) => out.extend(format!("\\u{unit:04x}").bytes()),
    }
}

/// The first line with text, without blanks around it.
pub(super) fn first_line(bytes: &[u8]) -> String {
    let bytes = plain(bytes);
    let text = String::from_utf8_lossy(&bytes);
    let line = text.trim_start().split(['\r', '\n']).next();
    line.unwrap_or_default().trim_end().to_owned()
}

/// Makes text from a properties file readable in a message. People write UTF-8, though it is not
/// read as that.
pub(super) fn as_typed(text: &str) -> String {
    let bytes: Option<Vec<u8>> = text.chars().map(|c| u8::try_from(c).ok()).collect();
    let typed = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    typed.unwrap_or_else(|| text.to_owned())
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Vec<u8> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut out = Vec::new();
    for unit in pairs.iter().copied().map(unit).filter(|it| *it != 0xfeff) {
        push(&mut out, unit);
    }
    out.extend(rest);
    out
}
