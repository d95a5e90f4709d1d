//! Undoes what editors add to a text file: byte order marks and UTF-16. The mark at the start
//! alone tells the encoding.

use encoding_rs::{Encoding, UTF_8};

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// The text of a file that Java reads as UTF-8. Invalid bytes are replaced.
pub(super) fn text(bytes: &[u8]) -> String {
    // Files that were joined have a mark where each began.
    UTF_8.decode(bytes).0.replace('\u{feff}', "")
}

/// The content of a file in the encoding of Java's properties: ISO 8859-1, with `\uXXXX` for other
/// characters. Unless the file is in UTF-16, all bytes but the marks stay as they are.
pub(super) fn plain(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    if Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding != UTF_8) {
        text(bytes)
            .encode_utf16()
            .for_each(|unit| push(&mut out, unit));
    } else {
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            out.extend(line.strip_prefix(UTF8_MARK).unwrap_or(line));
        }
    }
    out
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
    let text = text(bytes);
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
