//! Keeps the members' files for SASL in a Secret of the ensemble. They never mount the user's own, so a mistake in it stops nobody.

use k8s_openapi::api::core::v1::Secret;

use super::secrets;
use crate::backend::BackendError;
use crate::certificates::Files;
use crate::crd::sasl::SaslSpec;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects::sasl::secret_name;
use crate::plan::Step;
use crate::wanted::sasl::{files, kerberos_image};

/// Updates the files before a step after which a member reads them. While the user's Secret is wrong, no member is restarted,
/// and one that is down starts with the last good files.
pub(crate) async fn prepare_for(cx: &EnsembleApi<'_>, step: &Step) -> Result<(), BackendError> {
    let (Some(sasl), Step::Start { .. } | Step::Restart { .. }) = (&cx.cluster.sasl, step) else {
        return Ok(());
    };
    let name = secret_name(&cx.cluster.name, sasl);
    let before = secrets::find(cx, &name).await?;
    match wanted(cx, sasl).await {
        Ok(files) if before.iter().any(|it| secrets::files(it) == files) => Ok(()),
        Ok(files) => {
            let before = before.as_ref().map(|it| &it.metadata);
            secrets::write(cx, &name, before, files).await.map(drop)
        }
        Err(error) if before.is_some() && matches!(step, Step::Start { .. }) => {
            tracing::warn!(%error, "starting with the last good files for SASL");
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// The files that members would get. A refusal says what is wrong with the Secret.
pub(crate) async fn wanted(cx: &EnsembleApi<'_>, sasl: &SaslSpec) -> Result<Files, BackendError> {
    let (cluster, name) = (cx.cluster, &sasl.secret_name);
    if cluster.uses_kerberos()
        && cluster.image.is_none()
        && kerberos_image(&cx.settings.node_image).is_none()
    {
        let words =
            "the default image has a digest, so its twin with Kerberos is unknown; set spec.image";
        return Err(BackendError::Refused(words.into()));
    }
    let wrong = |why: String| BackendError::Refused(format!("Secret {name} of spec.sasl: {why}"));
    let found = cx.metadata::<Secret>(name).await?;
    let found = found.ok_or_else(|| wrong("it does not exist; create it".into()))?;
    // Those who may edit an ensemble choose its image. They must not get at just any Secret that way.
    cx.check_ours(&found).map_err(|_| {
        let label = names::named(&cluster.name);
        wrong(format!(
            "it is not meant for this ensemble; run `kubectl label secret {name} {label}`"
        ))
    })?;
    files(sasl, &secrets::files(&secrets::read(cx, name).await?)).map_err(wrong)
}
