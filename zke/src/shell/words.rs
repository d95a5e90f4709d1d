//! Splits a line into words. Commands, flags and the path follow the rules of `sh`. Later words are
//! taken as typed, as in zkCli, unless they begin with a quote.

use anyhow::{Result, bail, ensure};
use serde::de::IgnoredAny;

use crate::output::Exit;

pub(super) fn split(line: &str) -> Result<Vec<String>> {
    let (mut words, mut rest) = (Vec::<String>::new(), line);
    loop {
        rest = rest.trim_ascii_start();
        let plain = Vec::from_iter(words.iter().filter(|word| !word.starts_with('-')));
        let command = plain.first().map_or("", |it| it.as_str());
        let is_late = plain.len() >= 2 && command != "cp";
        // A colour like #ff0000 is data.
        let may_be_data = is_late
            && ["create", "set"].contains(&command)
            && (plain.len() == 2 || !rest.starts_with("# "));
        if rest.is_empty() || rest.starts_with('#') && !may_be_data {
            return Ok(words);
        }
        let word;
        (word, rest) = match json_len(rest) {
            Some(len) => (rest[..len].into(), &rest[len..]),
            None if !is_late || rest.starts_with("--") => unquote(rest, false)?,
            None if rest.starts_with(['\'', '"']) => unquote(rest, true)?,
            None => as_typed(rest),
        };
        words.push(word);
    }
}

/// The length of an object or array at the start. It is one word, even with spaces.
fn json_len(text: &str) -> Option<usize> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let is_json = text.starts_with(['{', '[']) && values.next()?.is_ok();
    let len = values.byte_offset();
    (is_json && text.as_bytes().get(len).is_none_or(u8::is_ascii_whitespace)).then_some(len)
}

/// The first word and the rest. A backslash only joins across a space.
fn as_typed(text: &str) -> (String, &str) {
    let mut ends = text.match_indices([' ', '\t']).map(|(at, _)| at);
    let end = ends.find(|at| !(text[..*at].ends_with('\\') && text[*at..].starts_with(' ')));
    let (word, rest) = text.split_at(end.unwrap_or(text.len()));
    (word.replace("\\ ", " "), rest)
}

/// The first word as `sh` reads it, and the rest. In data, nothing may stand between the quotes:
/// `"{"a":1}"` would lose the inner ones.
fn unquote(text: &str, is_data: bool) -> Result<(String, &str)> {
    let (mut word, mut open, mut chars) = (String::new(), None, text.chars());
    while let Some(c) = chars.next() {
        match (c, open) {
            (' ' | '\t', None) => break,
            ('\\', None) => word.extend(chars.next()),
            ('\\', Some('"')) if chars.as_str().starts_with(['"', '\\', '$', '`']) => {
                word.extend(chars.next())
            }
            ('\'' | '"', None) => open = Some(c),
            (_, None) if is_data => bail!(Exit::Usage.because(
                "a word goes on after its closing quote. Put it in the other kind of quotes"
            )),
            _ if open == Some(c) => open = None,
            _ => word.push(c),
        }
    }
    ensure!(open.is_none(), Exit::Usage.because("a quote is not closed"));
    Ok((word, chars.as_str()))
}
