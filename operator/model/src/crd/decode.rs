//! Compiles the decoders of the large types once.
//!
//! A derived `Deserialize` is generic. Each crate compiles it again, with all types inside it, for
//! each format and each wrapper that it is read through. The types here are read into a
//! [`Value`] first, and decoded from that by a function that is not generic.

use serde_json::{Error, Value, json};

/// Implements `Deserialize` and `Serialize` for a type that derives them with
/// `#[serde(remote = "Self")]`. That attribute makes them methods of the type.
macro_rules! through_value {
    ($type:ty) => {
        impl $type {
            #[inline(never)]
            fn from_value(value: serde_json::Value) -> Result<Self, serde_json::Error> {
                Self::deserialize(&value).map_err(|error| {
                    $crate::crd::decode::locate(error, &value, |it| Self::deserialize(it).err())
                })
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                Self::from_value(serde::Deserialize::deserialize(input)?)
                    .map_err(serde::de::Error::custom)
            }
        }

        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
                Self::serialize(self, output)
            }
        }
    };
}
pub(crate) use through_value;

/// Adds the path of the wrong value to an error, since a `Value` has no lines.
pub(crate) fn locate(error: Error, value: &Value, error_of: fn(&Value) -> Option<Error>) -> Error {
    let text = error.to_string();
    let fails_alike = |it: Value| error_of(&it).is_some_and(|it| it.to_string() == text);
    match path_in(value, &fails_alike).strip_prefix('.') {
        Some(path) => serde::de::Error::custom(format!("{path}: {text}")),
        None => error,
    }
}

/// Follows the field or item that causes the same error when it stands alone. If an empty object or
/// list causes it, too, then that one is wrong itself: it lacks a field, or has the wrong type.
fn path_in(value: &Value, fails_alike: &dyn Fn(Value) -> bool) -> String {
    let found = match value {
        Value::Object(fields) if !fails_alike(json!({})) => {
            fields.iter().find_map(|(name, field)| {
                let fails_alone = |it: Value| fails_alike(json!({name: it}));
                fails_alone(field.clone())
                    .then(|| format!(".{name}{}", path_in(field, &fails_alone)))
            })
        }
        Value::Array(items) if !fails_alike(json!([])) => {
            let fails_alone = |it: Value| fails_alike(json!([it]));
            let at = items.iter().position(|item| fails_alone(item.clone()));
            at.map(|at| format!("[{at}]{}", path_in(&items[at], &fails_alone)))
        }
        _ => None,
    };
    found.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::crd::ZooKeeperEnsemble;

    #[test]
    fn an_error_names_the_path_of_the_wrong_value() {
        for (status, words) in [
            (
                "{epoch: 1, members: [{id: first}]}",
                "members[0].id: invalid type: string",
            ),
            ("{epoch: 1, members: {id: 1}}", "members: invalid type: map"),
            (
                "{conditions: [], epoch: first}",
                "epoch: invalid type: string",
            ),
        ] {
            let yaml = format!("{{metadata: {{}}, spec: {{}}, status: {status}}}");
            let error = serde_yaml::from_str::<ZooKeeperEnsemble>(&yaml).unwrap_err();
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}
