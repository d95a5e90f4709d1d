//! Schemas that need more than a derive: Kubernetes types without their long descriptions, and size
//! limits that let the API server estimate the cost of a rule.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::Value;

/// The schema of a Kubernetes type without descriptions, which would make up most of the CRD.
pub(super) fn plain<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    let mut schema = T::json_schema(generator).to_value();
    strip(&mut schema);
    schema.try_into().expect("what was a schema still is one")
}

/// A list of at most 64 items of a Kubernetes type.
pub(super) fn plain_list<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "array", "maxItems": 64, "items": plain::<T>(generator) })
}

/// `imagePullSecrets`: names only.
pub(super) fn pull_secrets(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array", "maxItems": 16,
        "items": {"type": "object", "properties": {"name": {"type": "string", "maxLength": 253}}, "required": ["name"]}
    })
}

/// Settings of `zoo.cfg`. A structural schema cannot say "string, number or boolean", so it accepts
/// any value, and the operator refuses lists and maps.
pub(super) fn config(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object", "maxProperties": 200,
        "additionalProperties": {"x-kubernetes-preserve-unknown-fields": true}
    })
}

/// Labels, annotations, node selectors.
pub(super) fn texts(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "object", "maxProperties": 100, "additionalProperties": {"type": "string", "maxLength": 4096} })
}

/// The size of a volume.
pub(super) fn size(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "string", "maxLength": 24, "pattern": "^[0-9]+(\\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$" })
}

/// A number or a percentage. The bounds apply to the one, and the pattern to the other.
pub(super) fn share(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "x-kubernetes-int-or-string": true,
        "minimum": 1, "maximum": 50, "maxLength": 4, "pattern": "^(100|[1-9][0-9]?)%$"
    })
}

/// Any object; its content is checked where it is used.
pub(super) fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true })
}

/// Removes descriptions.
fn strip(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            // A property may itself be called `description`; then its value is a schema.
            if fields.get("description").is_some_and(Value::is_string) {
                fields.remove("description");
            }
            fields.values_mut().for_each(strip);
        }
        Value::Array(items) => items.iter_mut().for_each(strip),
        _ => {}
    }
}
