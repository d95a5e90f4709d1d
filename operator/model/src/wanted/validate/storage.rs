//! Validates volume sizes and merges the storage settings of a role.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube_quantity::ParsedQuantity;

use super::Problem;
use super::metadata::check_annotations;
use crate::crd::spec::{Retention, RoleStorageSpec, StorageSpec};

/// Checks the volumes of all members.
pub(super) fn check(path: &str, storage: &StorageSpec, problems: &mut Vec<Problem>) {
    let log = storage.log.as_ref().map(|log| &log.size);
    check_sizes(path, Some(&storage.size), log, problems);
    check_annotations(path, &storage.annotations, problems);
}

/// The storage settings of a role over those for all members.
pub(super) fn merged(
    path: &str,
    common: &StorageSpec,
    own: Option<&RoleStorageSpec>,
    problems: &mut Vec<Problem>,
) -> StorageSpec {
    let mut merged = common.clone();
    let own = own.cloned().unwrap_or_default();
    check_annotations(path, &own.annotations, problems);
    merged.annotations.extend(own.annotations);
    merged.ephemeral = own.ephemeral.unwrap_or(merged.ephemeral);
    let log_size = own.log.as_ref().and_then(|log| log.size.as_ref());
    check_sizes(path, own.size.as_ref(), log_size, problems);
    merged.size = own.size.unwrap_or(merged.size);
    merged.storage_class = own.storage_class.or(merged.storage_class);
    merged.volume_attributes_class = own
        .volume_attributes_class
        .or(merged.volume_attributes_class);
    merged.when_scaled_down = own.when_scaled_down.unwrap_or(merged.when_scaled_down);
    merged.when_deleted = own.when_deleted.unwrap_or(merged.when_deleted);
    if let Some(own) = own.log {
        let log = merged.log.get_or_insert_default();
        log.size = own.size.unwrap_or_else(|| log.size.clone());
        log.storage_class = own.storage_class.or(log.storage_class.take());
        log.volume_attributes_class = own
            .volume_attributes_class
            .or(log.volume_attributes_class.take());
    }
    if merged.ephemeral {
        (merged.log, merged.when_scaled_down) = (None, Retention::Delete);
    }
    merged
}

fn check_sizes(
    path: &str,
    data: Option<&Quantity>,
    log: Option<&Quantity>,
    problems: &mut Vec<Problem>,
) {
    for (field, size) in [("size", data), ("log.size", log)] {
        if let Some(size) = size {
            check_size(&format!("{path}.{field}"), size, problems);
        }
    }
}

pub(super) fn check_size(path: &str, size: &Quantity, problems: &mut Vec<Problem>) {
    if bytes(size).is_none_or(|bytes| bytes < 1.0) {
        let message = format!(
            "{:?} is not a size; write a number with a unit, for example \"10Gi\"",
            size.0
        );
        problems.push(Problem::new(path, message));
    }
}

/// A size in bytes; `None` if it is not a number with a unit.
pub fn bytes(size: &Quantity) -> Option<f64> {
    let bytes = ParsedQuantity::try_from(size).ok()?.to_bytes_f64();
    bytes.filter(|bytes| *bytes >= 0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_in_bytes() {
        let size = |text: &str| bytes(&Quantity(text.into()));
        assert_eq!(size("1Ki"), Some(1024.0));
        assert_eq!(size("1.5k"), Some(1500.0));
        assert_eq!(size("7"), Some(7.0));
        assert_eq!(size("1e9"), Some(1e9));
        assert_eq!(size("1Gi"), Some(1_073_741_824.0));
        assert_eq!(size("1Gb"), None);
        for odd in ["-1Gi", "nan", "inf", "1e99"] {
            assert_eq!(size(odd), None, "{odd}");
        }
        assert_eq!(size("huge"), None);
        assert_eq!(size("1 Gi"), None);
    }
}
