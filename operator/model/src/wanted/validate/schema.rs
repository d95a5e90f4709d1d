//! Checks a value against a structural schema, as the API server does, but reports all problems at
//! once and in plain words.

use serde_json::Value;
use zoo::words::nearest;

use super::Problem;

/// Checks a value and everything in it.
pub(super) fn check(value: &Value, schema: &Value, path: &str, problems: &mut Vec<Problem>) {
    let is_share = schema["x-kubernetes-int-or-string"] == true;
    if value.is_null()
        && (schema["nullable"] == true || schema.get("default").is_some() || is_share)
    {
        return;
    }
    match schema["type"].as_str() {
        Some("object") if schema["x-kubernetes-preserve-unknown-fields"] == true => {
            check_any_object(value, path, problems);
        }
        Some("object") => check_object(value, schema, path, problems),
        Some("array") => match value {
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    check(
                        item,
                        &schema["items"],
                        &format!("{path}[{index}]"),
                        problems,
                    );
                }
            }
            _ => wrong_type(value, "a list", path, problems),
        },
        Some("integer") => check_integer(value, schema, path, problems),
        Some("boolean") if !value.is_boolean() => {
            wrong_type(value, "true or false", path, problems)
        }
        Some("string") => check_string(value, schema, path, problems),
        None if is_share && !value.is_string() => {
            check_integer(value, schema, path, problems);
        }
        // Apart from those, only the settings of zoo.cfg have no type.
        None => check_setting(value, path, problems),
        _ => {}
    }
}

/// The problem of an unknown field, with the one that was probably meant.
pub(super) fn unknown_field<'a>(
    path: &str,
    field: &str,
    known: impl Iterator<Item = &'a str>,
) -> Problem {
    let known: Vec<&str> = known.collect();
    let fix = match nearest(field, known.iter().copied()) {
        Some(near) => format!("did you mean {near:?}?"),
        None => format!("known fields: {}", known.join(", ")),
    };
    Problem::new(path, format!("unknown field; {fix}"))
}

fn check_object(value: &Value, schema: &Value, path: &str, problems: &mut Vec<Problem>) {
    let Value::Object(fields) = value else {
        wrong_type(value, "a map of fields", path, problems);
        return;
    };
    let properties = schema["properties"].as_object();
    let others = schema.get("additionalProperties");
    for (field, value) in fields {
        let path = format!("{path}.{field}");
        match (
            properties.and_then(|properties| properties.get(field)),
            others,
        ) {
            (Some(schema), _) | (None, Some(schema)) => check(value, schema, &path, problems),
            (None, None) => {
                let known = properties
                    .into_iter()
                    .flatten()
                    .map(|(known, _)| known.as_str());
                problems.push(unknown_field(&path, field, known));
            }
        }
    }
}

/// The content is checked where it is used.
fn check_any_object(value: &Value, path: &str, problems: &mut Vec<Problem>) {
    if !value.is_object() {
        wrong_type(value, "a map of fields", path, problems);
    }
}

fn check_integer(value: &Value, schema: &Value, path: &str, problems: &mut Vec<Problem>) {
    let Some(number) = value.as_i64() else {
        wrong_type(value, "a whole number", path, problems);
        return;
    };
    let bound = |name: &str| schema[name].as_f64().map(|bound| bound as i64);
    if let Some(minimum) = bound("minimum").filter(|minimum| number < *minimum) {
        problems.push(Problem::new(
            path,
            format!("{number} is too small; the minimum is {minimum}"),
        ));
    }
    if let Some(maximum) = bound("maximum").filter(|maximum| number > *maximum) {
        problems.push(Problem::new(
            path,
            format!("{number} is too large; the maximum is {maximum}"),
        ));
    }
}

fn check_string(value: &Value, schema: &Value, path: &str, problems: &mut Vec<Problem>) {
    let Value::String(text) = value else {
        wrong_type(value, "a string", path, problems);
        return;
    };
    if let Value::Array(allowed) = &schema["enum"]
        && !allowed.contains(value)
    {
        let allowed: Vec<&str> = allowed.iter().filter_map(Value::as_str).collect();
        problems.push(Problem::new(
            path,
            format!("{text:?} is not allowed; use one of {}", allowed.join(", ")),
        ));
    }
    if let Some(max) = schema["maxLength"]
        .as_u64()
        .filter(|max| text.len() as u64 > *max)
    {
        problems.push(Problem::new(
            path,
            format!("has {} characters; at most {max} are allowed", text.len()),
        ));
    }
}

fn check_setting(value: &Value, path: &str, problems: &mut Vec<Problem>) {
    if matches!(value, Value::Null | Value::Array(_) | Value::Object(_)) {
        wrong_type(value, "a string, a number, true or false", path, problems);
    }
}

fn wrong_type(value: &Value, wanted: &str, path: &str, problems: &mut Vec<Problem>) {
    let found = match value {
        Value::Null => "empty".to_owned(),
        Value::Array(_) => "a list".to_owned(),
        Value::Object(_) => "a map of fields".to_owned(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    };
    // YAML reads `no` and `0123` as other things than words.
    let fix = match (value, wanted) {
        (Value::Bool(_) | Value::Number(_), "a string") => ". Put it in quotes",
        _ => "",
    };
    let words = format!("is {found}; expected {wanted}{fix}");
    problems.push(Problem::new(path, words));
}
