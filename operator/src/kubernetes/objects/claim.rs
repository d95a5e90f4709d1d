//! A member's claims. They record what must be known about a member as long as its data exists.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Resource, ResourceExt};

use crate::crd::ZooKeeperEnsemble;
use crate::crd::spec::{Retention, StorageSpec};
use crate::kubernetes::objects::names;
use crate::membership::{Role, ServerId};
use crate::wanted::valid_spec::ValidSpec;

/// The claims of a member: its data first, then its log if that has its own volume.
///
/// Create them, never apply them, because a claim that already exists may be someone else's. The
/// claim of the data is created first and deleted last; a member without it has no volume. With
/// `storage.ephemeral` it has no spec, and stands for a ConfigMap.
pub fn claims(
    ensemble: &ZooKeeperEnsemble,
    valid_spec: &ValidSpec,
    id: ServerId,
    role: Role,
    founder: bool,
) -> Vec<PersistentVolumeClaim> {
    let storage = &valid_spec.role(role).storage;
    let mut labels = names::member_labels(&valid_spec.name, id, role);
    let uid = claims_uid(ensemble).cloned().unwrap_or_default();
    labels.insert(names::ENSEMBLE_UID.into(), uid);
    let annotations = |size: &Quantity, class: &Option<String>| {
        let mut all = BTreeMap::new();
        if !storage.ephemeral {
            all = annotated(&PersistentVolumeClaim::default(), storage);
            for key in [names::ORDERED, names::FITTED] {
                all.insert(key.into(), order(size, class.as_deref()));
            }
        }
        all.extend(founder.then(|| (names::FOUNDER.into(), "true".into())));
        all
    };
    // The ensemble only owns data that is deleted with it. Everything else outlives it without
    // needing a finalizer.
    let owner = ensemble.controller_owner_ref(&());
    let owner =
        owner.filter(|_| storage.ephemeral || goes_with_ensemble(ensemble, valid_spec, role));
    let owner = owner.map(|owner| vec![owner]);
    let claim = |name: String, size: &Quantity, class: &Option<String>| PersistentVolumeClaim {
        metadata: ObjectMeta {
            name: Some(name),
            namespace: Some(valid_spec.namespace.clone()),
            labels: Some(labels.clone()),
            annotations: Some(annotations(size, class)),
            owner_references: owner.clone(),
            ..ObjectMeta::default()
        },
        spec: (!storage.ephemeral).then(|| PersistentVolumeClaimSpec {
            access_modes: Some(vec!["ReadWriteOnce".into()]),
            storage_class_name: class.clone(),
            resources: Some(requests(size)),
            ..PersistentVolumeClaimSpec::default()
        }),
        status: None,
    };
    let data = names::data_claim(&valid_spec.name, id);
    let log = storage.log.as_ref().map(|log| {
        let plain = claim(
            names::log_claim(&valid_spec.name, id),
            &log.size,
            &log.storage_class,
        );
        with_attributes(plain, log.volume_attributes_class.as_ref())
    });
    let data = claim(data, &storage.size, &storage.storage_class);
    let data = with_attributes(data, storage.volume_attributes_class.as_ref());
    std::iter::once(data).chain(log).collect()
}

fn with_attributes(
    mut claim: PersistentVolumeClaim,
    class: Option<&String>,
) -> PersistentVolumeClaim {
    if let (Some(spec), Some(class)) = (&mut claim.spec, class) {
        spec.volume_attributes_class_name = Some(class.clone());
        claim
            .annotations_mut()
            .insert(names::ATTRIBUTES.into(), class.clone());
    }
    claim
}

/// The value of [`names::ORDERED`].
pub(crate) fn order(size: &Quantity, class: Option<&str>) -> String {
    format!("{} of {}", size.0, class.unwrap_or(DEFAULT_CLASS))
}

/// The size and class in such a value.
pub(crate) fn parse_order(text: &str) -> Option<(Quantity, Option<&str>)> {
    let (size, class) = text.split_once(" of ")?;
    Some((
        Quantity(size.into()),
        Some(class).filter(|it| *it != DEFAULT_CLASS),
    ))
}

const DEFAULT_CLASS: &str = "the default class";

/// All annotations that a claim should have. Those that others have set stay, and so do their
/// options for Argo CD.
pub(crate) fn annotated(
    claim: &PersistentVolumeClaim,
    storage: &StorageSpec,
) -> BTreeMap<String, String> {
    let mut all = claim.annotations().clone();
    for key in all.remove(names::GIVEN).unwrap_or_default().split(',') {
        all.remove(key);
    }
    if !storage.annotations.is_empty() {
        let keys: Vec<&str> = storage.annotations.keys().map(String::as_str).collect();
        all.insert(names::GIVEN.into(), keys.join(","));
        all.extend(storage.annotations.clone());
    }
    for (key, options) in names::NOT_ARGOS {
        let list = all.entry(key.into()).or_insert_with(|| options.into());
        for option in options.split(',') {
            let name = option.split('=').next();
            if !list
                .split(',')
                .any(|it| it.trim().split('=').next() == name)
            {
                *list = format!("{list},{option}");
            }
        }
    }
    all
}

/// True if the data of a role is deleted with the ensemble. If the manifest is invalid, both it and
/// the previous one must say so: the ensemble may be deleted before anyone corrects the manifest.
pub(crate) fn goes_with_ensemble(
    ensemble: &ZooKeeperEnsemble,
    valid_spec: &ValidSpec,
    role: Role,
) -> bool {
    let spec = &ensemble.spec;
    let own = match role {
        Role::Voter => &spec.voters.storage,
        Role::Observer => &spec.observers.storage,
    };
    let own = own.as_ref().and_then(|own| own.when_deleted);
    let written = own.unwrap_or(spec.storage.when_deleted);
    let in_force = valid_spec.role(role).storage.when_deleted;
    [written, in_force] == [Retention::Delete; 2]
}

pub(super) fn requests(size: &Quantity) -> VolumeResourceRequirements {
    VolumeResourceRequirements {
        requests: Some(BTreeMap::from([("storage".into(), size.clone())])),
        limits: None,
    }
}

/// The UID on the label of an ensemble's claims.
pub(crate) fn claims_uid(ensemble: &ZooKeeperEnsemble) -> Option<&String> {
    let status = ensemble.status.as_ref();
    let earlier = status.and_then(|status| status.claims_of.as_ref());
    earlier.or(ensemble.metadata.uid.as_ref())
}
