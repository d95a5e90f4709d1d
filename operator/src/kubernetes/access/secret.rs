//! The Secret of an access. Its content never decides on a subtree or a name, because the
//! application may change it.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Resource, ResourceExt};

use super::host::Host;
use super::object::failed;
use crate::backend::BackendError;
use crate::certificates::{Files, Offer, Request};
use crate::crd::sharing::{IdentityKind, ZooKeeperAccess};
use crate::kubernetes::api::call;
use crate::kubernetes::api::ensemble::{EnsembleApi, post};
use crate::kubernetes::objects::certificate::Certificate;
use crate::kubernetes::objects::common::labelled;
use crate::kubernetes::objects::names;
use crate::kubernetes::parts::secrets;
use crate::reconfigure::new_password;
use crate::tenant::{NotReady, Tenant};

/// The Secret as it was read, or an empty one that does not exist yet.
pub(super) struct AccessSecret {
    api: Api<Secret>,
    secret: Secret,
}

impl AccessSecret {
    /// Refuses a Secret of somebody else. A restore drops owners, so the label counts for one that
    /// has none.
    pub(super) async fn read(
        cx: &EnsembleApi<'_>,
        access: &ZooKeeperAccess,
        tenant: &Tenant,
    ) -> Result<Self, NotReady> {
        let name = access.spec.secret_name.clone();
        let name = name.unwrap_or_else(|| format!("{}-zookeeper", tenant.name()));
        let api: Api<Secret> = Api::namespaced(cx.client.clone(), tenant.namespace());
        let found = call(format!("reading Secret {name}"), api.get_opt(&name)).await;
        let secret = found.map_err(failed)?.unwrap_or_else(|| {
            let mut new = Secret::default();
            new.metadata.name = Some(name.clone());
            new.labels_mut().insert(LABEL.into(), tenant.name().into());
            new.owner_references_mut()
                .extend(access.controller_owner_ref(&()));
            new
        });
        let is_ours = match secret.owner_references() {
            [] => secret.labels().get(LABEL) == access.metadata.name.as_ref(),
            owners => owners
                .iter()
                .any(|it| Some(&it.uid) == access.metadata.uid.as_ref()),
        };
        if !is_ours {
            let message = format!(
                "Secret {name} does not belong to this access; delete it, or set another spec.secretName"
            );
            return Err(NotReady::new("ForeignSecret", message));
        }
        Ok(Self { api, secret })
    }

    pub(super) fn name(&self) -> String {
        self.secret.name_any()
    }

    /// The kind of identity that it holds.
    pub(super) fn kind(&self) -> Option<IdentityKind> {
        Some(match self.secret.data.as_ref()?.contains_key(USERNAME) {
            true => IdentityKind::Password,
            false => IdentityKind::Certificate,
        })
    }

    /// The content that it should have, and the identity which that proves.
    pub(super) async fn wanted(
        &self,
        host: &Host<'_>,
        tenant: &Tenant,
        kind: IdentityKind,
    ) -> Result<(Files, String), NotReady> {
        let (mut files, identity) = match kind {
            IdentityKind::Certificate => (
                self.with_certificate(host, tenant).await?,
                tenant.identity(kind),
            ),
            IdentityKind::Password => {
                let (user, password) = (tenant.user(), self.password().map_err(failed)?);
                let mut files = texts([
                    (USERNAME, &user),
                    (names::PASSWORD_KEY, &password),
                    ("digest", &format!("{user}:{password}")),
                ]);
                files.extend(host.store.client_trust());
                (files, tenant.digest(&password))
            }
        };
        let (spec, chroot) = (host.cx.spec, tenant.path());
        let servers = names::client_address(
            &spec.name,
            &spec.namespace,
            &host.cx.settings.cluster_domain,
        );
        files.extend(texts([
            ("connect", &format!("{servers}{chroot}")),
            ("servers", &servers),
            ("chroot", &chroot),
        ]));
        Ok((files, identity))
    }

    /// Writes new content. It fails if somebody else has written since the Secret was read.
    pub(super) async fn write(&self, cx: &EnsembleApi<'_>, files: Files) -> Result<(), NotReady> {
        if files == secrets::files(&self.secret) {
            return Ok(());
        }
        let data = files.into_iter().map(|(key, it)| (key, ByteString(it)));
        let secret = Secret {
            data: Some(data.collect()),
            ..labelled(&self.secret, cx.spec)
        };
        let (name, params) = (self.name(), post());
        let what = format!("writing Secret {name}");
        let written = match secret.metadata.resource_version {
            Some(_) => {
                cx.write(what, self.api.replace(&name, &params, &secret))
                    .await
            }
            None => cx.write(what, self.api.create(&params, &secret)).await,
        };
        written.map(drop).map_err(failed)
    }

    fn password(&self) -> Result<String, BackendError> {
        match self.kind() {
            Some(IdentityKind::Password) => secrets::password_in(&self.secret),
            Some(IdentityKind::Certificate) | None => {
                new_password().map_err(BackendError::io("generating a password"))
            }
        }
    }

    async fn with_certificate(&self, host: &Host<'_>, tenant: &Tenant) -> Result<Files, NotReady> {
        let (cx, has) = (host.cx, secrets::files(&self.secret));
        let offer = Box::pin(offer(cx, tenant)).await.map_err(failed)?;
        let files = host
            .store
            .tenant_files(cx.spec, tenant, &has, offer.as_ref(), cx.now);
        files.map_err(failed)?.ok_or_else(|| {
            let see = match cx.spec.tls.issuer {
                Some(_) => format!(
                    "Certificate {} beside the ensemble",
                    request_name(cx, tenant)
                ),
                None => "status.tls of the ensemble".into(),
            };
            NotReady::new(
                "NoCertificate",
                format!("the certificate is not issued yet; see {see}"),
            )
        })
    }
}

/// Stops cert-manager from renewing a tenant's certificate.
pub(super) async fn cancel_request(
    cx: &EnsembleApi<'_>,
    tenant: &Tenant,
) -> Result<(), BackendError> {
    if cx.spec.tls.issuer.is_some()
        && let Some(found) = cx
            .metadata::<Certificate>(&request_name(cx, tenant))
            .await?
        && cx.owns(&found)
    {
        cx.delete(&found).await?;
    }
    Ok(())
}

/// Asks cert-manager, if the ensemble has an issuer. That happens in the ensemble's namespace,
/// since an Issuer serves only its own.
async fn offer(cx: &EnsembleApi<'_>, tenant: &Tenant) -> Result<Option<Offer>, BackendError> {
    if cx.spec.tls.issuer.is_none() {
        return Ok(None);
    }
    let name = request_name(cx, tenant);
    // This refuses a foreign Secret, which cert-manager would overwrite.
    let answer = secrets::find(cx, &name).await?;
    let offer = answer.and_then(|it| Offer::read(&secrets::files(&it)));
    let found: Option<Certificate> = cx.get("Certificate", &name).await?;
    found.iter().try_for_each(|it| cx.check_ours(it))?;
    if let Some(request) = Request::of(cx.spec, &[], offer.as_ref())
        && found.and_then(|it| it.request()).as_ref() != Some(&request)
    {
        let subject = (tenant.namespace(), tenant.name());
        cx.apply(&Certificate::named(
            &cx.ensemble,
            cx.spec,
            name,
            subject,
            &request,
        ))
        .await?;
    }
    Ok(offer)
}

fn request_name(cx: &EnsembleApi<'_>, tenant: &Tenant) -> String {
    format!("{}.access.{}", cx.spec.name, tenant.user())
}

fn texts(pairs: [(&str, &String); 3]) -> Files {
    Files::from(pairs.map(|(key, text)| (key.to_owned(), text.clone().into_bytes())))
}

/// Label of the Secret: name of the access.
const LABEL: &str = "zookeeper.ensemble.dev/access";
const USERNAME: &str = "username";
