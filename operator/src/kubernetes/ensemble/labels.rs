//! Brings `spec.labels` and `spec.annotations` to the objects that are seldom written: claims,
//! files, Secrets and Certificates.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};

use crate::backend::BackendError;
use crate::certificates::CertSecret;
use crate::kubernetes::api::ensemble::{EnsembleApi, Namespaced};
use crate::kubernetes::objects::certificate::Certificate;
use crate::kubernetes::objects::merge_patch::difference;
use crate::kubernetes::objects::{common, names, record, sasl};
use crate::kubernetes::parts::secrets;

/// The memory of that.
#[derive(Debug, Default)]
pub(crate) struct Labels {
    /// True if the objects that no cache shows may be outdated. The others tell, so that an
    /// ensemble at rest costs no request.
    is_due: bool,
}

impl Labels {
    pub(super) async fn update(&mut self, cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
        let claims = cx
            .seen
            .claims
            .iter()
            .filter_map(|it| cx.claim_seen(&it.name_any()).ok());
        let claims = Vec::from_iter(
            claims.filter(|it| !record::is_record(it) && changes(cx, *it).is_some()),
        );
        // The ConfigMap for clients is one of the shared objects.
        let files = cx
            .seen
            .configs
            .iter()
            .map(AsRef::as_ref)
            .filter(|it| cx.owns(*it) && it.name_any() != cx.spec.name);
        let files = Vec::from_iter(files.filter(|it| changes(cx, *it).is_some()));
        let mut outcome = Ok(());
        if self.is_due || !claims.is_empty() || !files.is_empty() {
            outcome = Box::pin(update_unwatched(cx)).await;
            self.is_due = outcome.is_err();
        }
        outcome
            .and(patch_each(cx, claims).await)
            .and(patch_each(cx, files).await)
    }
}

async fn update_unwatched(cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
    let ensemble = &cx.spec.name;
    let mut all = vec![
        names::super_secret(ensemble),
        names::servers_secret(ensemble),
    ];
    all.extend(
        cx.spec
            .sasl
            .as_ref()
            .map(|it| sasl::secret_name(ensemble, it)),
    );
    all.extend(CertSecret::needed(true).map(|it| names::tls_secret(ensemble, it)));
    for name in &all {
        let found = cx.metadata::<Secret>(name).await?;
        if found.is_some_and(|it| cx.check_ours(&it).is_ok() && changes(cx, &it).is_some()) {
            // The operator may not patch Secrets.
            let secret = secrets::read(cx, name).await?;
            secrets::write(cx, name, Some(&secret.metadata), secrets::files(&secret)).await?;
        }
    }
    if cx.spec.tls.issuer.is_some() {
        patch_each(
            cx,
            cx.list::<Certificate>("Certificates")
                .await?
                .iter()
                .collect(),
        )
        .await?;
    }
    let backup = cx
        .get::<PersistentVolumeClaim>("claim", &names::backup_claim(ensemble))
        .await?;
    patch_each(
        cx,
        backup
            .iter()
            .filter(|it| it.labels().get(names::BACKUP_OF) == Some(ensemble))
            .collect(),
    )
    .await
}

async fn patch_each<K: Namespaced>(
    cx: &EnsembleApi<'_>,
    objects: Vec<&K>,
) -> Result<(), BackendError> {
    let mut outcome = Ok(());
    for object in objects {
        if let Some(changes) = changes(cx, object) {
            outcome = outcome.and(cx.patch_metadata(object, changes).await);
        }
    }
    outcome
}

fn changes(cx: &EnsembleApi<'_>, object: &impl Resource) -> Option<Value> {
    let mut wanted = object.meta().clone();
    common::update(&mut wanted, cx.spec);
    (wanted != *object.meta()).then(|| difference(&json!(object.meta()), json!(wanted)))
}
