//! Decodes the files that people save: UTF-8, or UTF-16 with a byte order mark, as PowerShell
//! writes it.

use std::borrow::Cow;
use std::path::Path;

use anyhow::{Context, Result, bail};
use encoding_rs::{Encoding, UTF_8};

pub(crate) fn read(file: &Path) -> Result<String> {
    let bytes = std::fs::read(file).map_err(anyhow::Error::from);
    bytes
        .and_then(|bytes| Ok(decode(&bytes)?.into_owned()))
        .with_context(|| format!("cannot read {}", file.display()))
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Cow<'_, str>> {
    let (encoding, mark) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let (text, is_broken) = encoding.decode_without_bom_handling(&bytes[mark..]);
    if is_broken || text.contains('\0') {
        let line = text
            .lines()
            .take_while(|line| !line.contains(['\u{fffd}', '\0']))
            .count()
            + 1;
        bail!(
            "line {line} is not text in {}. Unpack the file, or save it as UTF-8",
            encoding.name()
        );
    }
    Ok(text)
}
