//! CEL rules that compare a changed spec with the previous one. They compare the effective value
//! for a role, whether it comes from `spec.storage` or from the role's own `storage`.

/// The role must not change between volumes and `emptyDir` once either is in use.
pub(super) fn same_medium(role: &str) -> String {
    same_if_bound(role, |spec| value(spec, role, "ephemeral", "false"))
}

/// A rule for the whole object, since only such a rule sees the status.
fn same_if_bound(storage: &str, what: impl Fn(&str) -> String) -> String {
    format!(
        "!({} && '{storage}' in oldSelf.status.boundStorage) || {}",
        has("oldSelf", "status.boundStorage"),
        same(|object| what(&format!("{object}.spec")))
    )
}

fn same(what: impl Fn(&str) -> String) -> String {
    format!("{} == {}", what("self"), what("oldSelf"))
}

/// The effective value of a field of the role's storage.
fn value(spec: &str, role: &str, field: &str, default: &str) -> String {
    let common = has(&format!("{spec}.storage"), field);
    format!(
        "({} ? {spec}.{role}.storage.{field} : {common} ? {spec}.storage.{field} : {default})",
        own(spec, role, field)
    )
}

/// CEL that is true if the role sets the field itself.
fn own(spec: &str, role: &str, field: &str) -> String {
    has(&format!("{spec}.{role}"), &format!("storage.{field}"))
}

/// CEL that is true if the field and all its parents are set.
fn has(object: &str, field: &str) -> String {
    let ends = field.match_indices('.').map(|(end, _)| end);
    let parts = ends.chain([field.len()]).filter_map(|end| field.get(..end));
    let parts: Vec<String> = parts.map(|part| format!("has({object}.{part})")).collect();
    parts.join(" && ")
}
