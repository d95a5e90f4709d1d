//! Keeps the members' files for SASL in a Secret of the ensemble. They never mount the user's own,
//! so a mistake in it stops nobody.

use k8s_openapi::api::core::v1::Secret;

use super::secrets;
use crate::backend::{BackendError, Class};
use crate::certificates::Files;
use crate::crd::sasl::SaslSpec;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects::sasl::secret_name;
use crate::kubernetes::objects_view::templates;
use crate::observed::Observed;
use crate::wanted::sasl::{files, kerberos_image};
use crate::wanted::valid_spec::ValidSpec;

/// Makes the members' files like the user's Secret. No member is restarted while that fails.
pub(crate) async fn update(cx: &EnsembleApi<'_>) -> Result<(), BackendError> {
    let Some(sasl) = &cx.spec.sasl else {
        return Ok(());
    };
    let name = secret_name(&cx.spec.name, sasl);
    let files = wanted(cx, sasl).await?;
    let before = secrets::find(cx, &name).await?;
    if !before.iter().any(|it| secrets::files(it) == files) {
        let before = before.as_ref().map(|it| &it.metadata);
        secrets::write_mounted(cx, &name, before, files).await?;
    }
    Ok(())
}

/// Updates the files for a member that is down. While the user's Secret is wrong, it starts with
/// the last good ones. If there are none, this returns the last manifest that worked, to make its
/// pod from.
pub(crate) async fn prepare_start(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
) -> Result<Option<Box<ValidSpec>>, BackendError> {
    let mounted = |it: &ValidSpec| it.sasl.as_ref().map(|sasl| secret_name(&it.name, sasl));
    let (Some(name), Err(error)) = (mounted(cx.spec), update(cx).await) else {
        return Ok(None);
    };
    if secrets::metadata(cx, &name).await?.is_some() {
        tracing::warn!(%error, "starting with the last good files for SASL");
        return Ok(None);
    }
    let working = templates::last_working(&cx.ensemble, cx.spec, observed);
    match working.filter(|it| mounted(it).as_ref() != Some(&name)) {
        Some(working) if error.class() == Class::Refused => Ok(Some(working.into())),
        _ => Err(error),
    }
}

/// The files that members would get. A refusal says what is wrong with the Secret.
pub(crate) async fn wanted(cx: &EnsembleApi<'_>, sasl: &SaslSpec) -> Result<Files, BackendError> {
    let (spec, name) = (cx.spec, &sasl.secret_name);
    if spec.uses_kerberos()
        && spec.image.is_none()
        && kerberos_image(&cx.settings.node_image).is_none()
    {
        let words =
            "the default image has a digest, so its twin with Kerberos is unknown; set spec.image";
        return Err(BackendError::Refused(words.into()));
    }
    let wrong = |why: String| BackendError::Refused(format!("Secret {name} of spec.sasl: {why}"));
    let found = cx.metadata::<Secret>(name).await?;
    let found = found.ok_or_else(|| wrong("it does not exist; create it".into()))?;
    // Those who may edit an ensemble choose its image. They must not get at just any Secret that
    // way.
    cx.check_ours(&found).map_err(|_| {
        let label = names::named(&spec.name);
        wrong(format!(
            "it is not meant for this ensemble; run `kubectl label secret {name} {label}`"
        ))
    })?;
    files(sasl, &secrets::files(&secrets::read(cx, name).await?)).map_err(wrong)
}
