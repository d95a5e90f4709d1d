//! Compiles the decoders of the large types once.
//!
//! A derived `Deserialize` is generic. Each crate compiles it again, with all types inside it, for
//! each format and each wrapper that it is read through. The types here are read into a
//! [`Value`] first, and decoded from that by a function that is not generic.

use serde_json::{Error, Map, Value};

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

/// Adds the name of the wrong field to an error, since a `Value` has no lines. That is the field
/// which gives the same error when it stands alone.
pub(crate) fn locate(error: Error, value: &Value, error_of: fn(&Value) -> Option<Error>) -> Error {
    let text = error.to_string();
    let is_same = |alone: &Value| error_of(alone).is_some_and(|it| it.to_string() == text);
    let mut fields = value.as_object().into_iter().flatten();
    let alone =
        |name: &String, field: &Value| Map::from_iter([(name.clone(), field.clone())]).into();
    match fields.find(|(name, field)| is_same(&alone(name, field))) {
        // A missing field is missing beside each of the others, and its error names it.
        Some((name, _)) if !is_same(&Map::new().into()) => {
            serde::de::Error::custom(format!("{name}: {text}"))
        }
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use crate::crd::ZooKeeperEnsemble;

    #[test]
    fn an_error_names_the_field() {
        let yaml = "metadata: {}\nspec: {}\nstatus:\n  epoch: 1\n  members: [{id: first}]\n";
        let error = serde_yaml::from_str::<ZooKeeperEnsemble>(yaml).unwrap_err();
        assert!(
            error
                .to_string()
                .contains("members: invalid type: string \"first\""),
            "{error}"
        );
    }
}
