//! The merge patch from one object to another.

use serde_json::Value;

/// The merge patch from one object to another. It names only what differs, so fields written by a
/// newer operator are preserved. Lists are replaced as a whole; they only hold observations, which
/// are never acted on without observing again.
pub(crate) fn difference(before: &Value, after: Value) -> Value {
    let (Value::Object(old), Value::Object(new)) = (before, &after) else {
        return after;
    };
    let gone = old.keys().filter(|field| !new.contains_key(*field));
    let gone = gone.map(|field| (field.clone(), Value::Null));
    let changed = new
        .iter()
        .filter(|(field, value)| before[*field] != **value);
    let changed =
        changed.map(|(field, value)| (field.clone(), difference(&before[field], value.clone())));
    gone.chain(changed).collect()
}
