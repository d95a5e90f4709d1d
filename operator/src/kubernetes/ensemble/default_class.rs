//! Finds out if a storage class that the manifest has stopped naming is the cluster's default.

use std::collections::BTreeMap;

use k8s_openapi::api::storage::v1::StorageClass;
use kube::{Api, Client, ResourceExt};

use crate::backend::Class;
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects_view::{ObjectsView, outgoing};
use crate::wanted::valid_spec::ValidSpec;

/// The answers for one generation of the manifest, by class.
#[derive(Debug, Default)]
pub(crate) struct DefaultClass {
    generation: Option<i64>,
    answers: BTreeMap<String, bool>,
}

impl DefaultClass {
    /// Fills in [`ValidSpec::default_classes`].
    pub(super) async fn complete(
        &mut self,
        client: &Client,
        spec: &mut ValidSpec,
        seen: &ObjectsView,
    ) -> Result<(), ApiError> {
        if self.generation != spec.generation {
            self.generation = spec.generation;
            self.answers.clear();
        }
        for name in outgoing::unnamed_classes(spec, seen) {
            if !self.answers.contains_key(name) {
                self.answers
                    .insert(name.into(), Box::pin(is_default(client, name)).await?);
            }
            spec.default_classes
                .extend(self.answers[name].then(|| name.to_owned()));
        }
        Ok(())
    }
}

async fn is_default(client: &Client, name: &str) -> Result<bool, ApiError> {
    let api = Api::<StorageClass>::all(client.clone());
    match call(
        format!("reading storage class {name}"),
        api.get_metadata_opt(name),
    )
    .await
    {
        Ok(class) => Ok(class.is_some_and(|it| {
            MARKS
                .iter()
                .any(|key| it.annotations().get(*key).is_some_and(|it| it == "true"))
        })),
        // An operator may have no rights outside its namespaces. No volume is deleted on a guess.
        Err(error) if error.class == Class::Refused => {
            tracing::warn!(%error, "taking it for the default class; to move, name the new class");
            Ok(true)
        }
        Err(error) => Err(error),
    }
}

const MARKS: [&str; 2] = [
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
];
