//! Decodes the files that people save: UTF-8, or UTF-16 with a byte order mark, as PowerShell
//! writes it.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result, bail};
use encoding_rs::{DecoderResult, UTF_8};

pub(crate) fn read(file: &Path) -> Result<String> {
    let mut text = String::new();
    let append = |line: &str| {
        text.push_str(line);
        Ok(())
    };
    let opened = File::open(file).map_err(anyhow::Error::from);
    opened
        .and_then(|it| each_line(BufReader::new(it), append))
        .with_context(|| format!("cannot read {}", file.display()))?;
    Ok(text)
}

/// Passes each line to `take`, with its end.
pub(crate) fn each_line(
    mut input: impl BufRead,
    mut take: impl FnMut(&str) -> Result<()>,
) -> Result<()> {
    let (mut decoder, mut text, mut taken) = (UTF_8.new_decoder(), String::new(), 0);
    loop {
        let (bytes, old) = (input.fill_buf()?, text.len());
        let is_last = bytes.is_empty();
        let room = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        text.reserve(room.context("it is too large")?);
        let (result, read) =
            decoder.decode_to_string_without_replacement(bytes, &mut text, is_last);
        input.consume(read);
        if result != DecoderResult::InputEmpty || text[old..].contains('\0') {
            let before = text.chars().take_while(|it| *it != '\0');
            let line = taken + 1 + before.filter(|it| *it == '\n').count();
            let encoding = decoder.encoding().name();
            bail!("line {line} is not text in {encoding}. Unpack the file, or save it as UTF-8");
        }
        let whole = match is_last {
            true => text.len(),
            false => text[old..].rfind('\n').map_or(0, |at| old + at + 1),
        };
        for line in text.drain(..whole).as_str().split_inclusive('\n') {
            take(line)?;
            taken += 1;
        }
        if is_last {
            return Ok(());
        }
    }
}
