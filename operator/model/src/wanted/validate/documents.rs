//! Finds the ensembles in a file, and reads them as `kubectl` does. It checks no field.

use std::io::{self, Read};

use serde_json::Value;
use serde_saphyr::{DuplicateKeyPolicy, NonFiniteFloatPolicy, UserMessageFormatter};

use crate::crd::{GROUP, KIND};

/// The text of a file: UTF-8, or UTF-16 with a byte order mark. Invalid bytes are replaced, so they
/// do no harm in a comment.
pub fn decode(bytes: &[u8]) -> String {
    encoding_rs::UTF_8.decode(bytes).0.into_owned()
}

/// The text of a manifest. One that is too large is refused before it fills the memory.
pub fn read_manifest(input: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.take(MANIFEST_MIB << 20).read_to_end(&mut bytes)?;
    match (bytes.len() as u64) < MANIFEST_MIB << 20 {
        true => Ok(decode(&bytes)),
        false => Err(io::Error::other(format!(
            "it has {MANIFEST_MIB} MiB or more; name a file with only the ensembles"
        ))),
    }
}

/// Hundreds of ensembles fit, with their status.
const MANIFEST_MIB: u64 = 16;

/// The password in a file or a Secret, without the byte order mark and the line ending that editors
/// and `echo` add.
pub fn password_of(file: &[u8]) -> String {
    decode(file).trim_end_matches(['\r', '\n']).to_owned()
}

/// The objects that are meant to be ensembles; at least one. A file's only object always counts, so
/// that its mistakes are named.
pub(super) fn ensembles(text: &str) -> Result<Vec<Value>, String> {
    // Files that were joined may each have a byte order mark.
    let text = text.replace("\n\u{feff}", "\n");
    let text = text.trim_start_matches('\u{feff}');
    if text.contains('\0') {
        return Err(
            "the file has zero bytes, like UTF-16 without a byte order mark; save it as UTF-8"
                .into(),
        );
    }
    let mut all = objects(text)?;
    if all
        .iter()
        .any(|object| is_ensemble(object) && object.to_string().contains('\u{fffd}'))
    {
        return Err("a value is not valid UTF-8; save the file as UTF-8".into());
    }
    for object in &mut all {
        normalize(object);
        if let Some(fields) = object.as_object_mut() {
            fields.remove("status");
        }
    }
    match all.as_slice() {
        [] => Err(format!(
            "the file is empty; write a {KIND} with apiVersion, kind, metadata and spec"
        )),
        [_] => Ok(all),
        several if several.iter().any(is_ensemble) => {
            Ok(all.into_iter().filter(is_ensemble).collect())
        }
        others => {
            let kinds: Vec<_> = others
                .iter()
                .map(|it| it["kind"].as_str().unwrap_or("one without a kind"))
                .collect();
            Err(format!(
                "no object is a {KIND}; the file has: {}",
                kinds.join(", ")
            ))
        }
    }
}

/// All documents that are not empty, with lists replaced by their items. As in YAML 1.1, `yes` is
/// true and `0440` is octal.
fn objects(text: &str) -> Result<Vec<Value>, String> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        with_snippet: false,
    };
    let documents =
        serde_saphyr::from_str_multiple_with_options::<Value, Vec<Value>>(text, options)
            .map_err(|error| syntax_error(text, &error))?;
    Ok(documents.iter().flat_map(items).collect())
}

fn syntax_error(text: &str, error: &serde_saphyr::Error) -> String {
    let words = error.render_with_formatter(&UserMessageFormatter);
    // Text that was copied from a web page has them, and no editor shows them.
    match text.lines().position(|line| line.contains('\u{a0}')) {
        Some(at) => format!(
            "not valid YAML: {words}; line {} has a no-break space, which does not count as a space",
            at + 1
        ),
        None if text.contains("}\n{") || text.contains("}\r\n{") => {
            format!("not valid YAML or JSON: {words}; between two objects, put a line ---")
        }
        None => format!("not valid YAML: {words}"),
    }
}

fn items(document: &Value) -> Vec<Value> {
    let is_list = document["kind"]
        .as_str()
        .is_some_and(|it| it.ends_with("List"));
    match document["items"].as_array() {
        Some(list) if is_list => list.iter().flat_map(items).collect(),
        _ => vec![document.clone()],
    }
}

/// True if kind or group are ours, except for an access. A mistake in the other one must not hide
/// the object.
fn is_ensemble(object: &Value) -> bool {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    object["kind"] == KIND || (version.starts_with(GROUP) && object["kind"] != "ZooKeeperAccess")
}

/// Removes empty fields, and makes `3.0` and `1e+06` whole numbers. Helm prints large numbers in
/// the second form.
fn normalize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(normalize);
        }
        Value::Array(list) => list.iter_mut().for_each(normalize),
        Value::Number(number) => {
            let float = number.as_f64().filter(|_| number.is_f64());
            if let Some(whole) = float.and_then(|it| it.to_string().parse::<i64>().ok()) {
                *number = whole.into();
            }
        }
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

#[test]
fn a_saved_password_is_the_typed_one() {
    for file in [" a b ", " a b \n", "\u{feff} a b \r\n"] {
        assert_eq!(password_of(file.as_bytes()), " a b ");
    }
}
