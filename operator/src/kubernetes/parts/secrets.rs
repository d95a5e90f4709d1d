//! Reads and writes Secrets that belong to an ensemble, and keeps the superuser's password and the
//! servers' secrets in them.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ObjectMeta;
use kube::{Api, Client, Resource, ResourceExt};

use crate::backend::{BackendError, Class};
use crate::certificates::{Files, read_site_secret};
use crate::crd::ZooKeeperEnsemble;
use crate::crd::sites::Home;
use crate::kubernetes::api::ensemble::{EnsembleApi, Namespaced, post};
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::{common, names};
use crate::kubernetes::objects_view::adoption::is_of_earlier_ensemble;
use crate::kubernetes::objects_view::ask_at;
use crate::reconfigure::new_password;
use crate::wanted::render::{
    SESSION_SECRET, SUPER_DIGEST, kept_session_secret, session_secret, super_digest,
};
use crate::wanted::validate::password_of;

/// The secrets that a server reads when it starts.
pub(crate) struct ServerSecrets {
    pub(crate) super_digest: String,
    /// The session secret that the ensemble has had so far.
    pub(crate) session: Option<String>,
}

/// The session secret as this process has last seen it. If its Secret is lost, members with another
/// one would tell the clients of the others that their sessions have expired.
#[derive(Default)]
pub(crate) struct SessionSecret {
    known: Option<String>,
    was_lost: bool,
}

impl SessionSecret {
    /// Fails once after the Secret had to be made from nothing.
    pub(crate) fn report_loss(&mut self) -> Result<(), BackendError> {
        match std::mem::take(&mut self.was_lost) {
            true => Err(BackendError::Refused(SESSIONS_MAY_EXPIRE.into())),
            false => Ok(()),
        }
    }
}

impl std::fmt::Debug for SessionSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SessionSecret").finish_non_exhaustive()
    }
}

/// Finds the servers' secrets before a `zoo.cfg` is written. Members read them from a Secret, which
/// this keeps up to date. In an ensemble of an earlier release, the session secret moves between
/// that and the ConfigMaps when TLS comes or goes.
pub(crate) async fn for_servers(
    cx: &EnsembleApi<'_>,
    memory: &mut SessionSecret,
) -> Result<ServerSecrets, BackendError> {
    let super_digest = super_digest(&super_password(cx).await?);
    // A site may have the files of a former history, and must go by its home.
    let session = kept_session_secret(cx.seen.files()).filter(|_| cx.spec.home.is_none());
    let has_files = cx.spec.tls.has_secret_files();
    if session.is_some() && !has_files {
        return Ok(ServerSecrets {
            super_digest,
            session,
        });
    }
    let name = names::servers_secret(&cx.spec.name);
    let before = find(cx, &name).await?;
    let stored = before.as_ref().map(files).unwrap_or_default();
    // A site keeps the last good files from its home. They include the session secret.
    let mut wanted = stored.clone();
    wanted.retain(|_, _| cx.spec.home.is_some());
    if let Some(name) = cx.spec.site_secret(cx.ensemble.status.as_ref())
        && let Ok((_, files)) = Box::pin(from_home(cx.client, &cx.ensemble, name)).await?
    {
        wanted.extend(files);
    }
    let kept = wanted.get(SESSION_SECRET).or(stored.get(SESSION_SECRET));
    let kept = kept.filter(|it| !it.is_empty());
    let session = session.or(kept.map(|it| String::from_utf8_lossy(it).into_owned()));
    let session = session.or_else(|| memory.known.clone().filter(|_| has_files));
    let chosen = session
        .clone()
        .unwrap_or_else(|| session_secret(&super_digest));
    wanted.insert(SUPER_DIGEST.into(), super_digest.clone().into());
    wanted.insert(SESSION_SECRET.into(), chosen.clone().into());
    if has_files && wanted != stored {
        write_mounted(cx, &name, before.as_ref().map(|it| &it.metadata), wanted).await?;
    }
    if has_files {
        memory.was_lost |= session.is_none()
            && cx.seen.files().any(|it| it.contains(SESSION_SECRET))
            && !ask_at(&cx.seen).is_empty();
        memory.known = Some(chosen);
    }
    Ok(ServerSecrets {
        super_digest,
        session,
    })
}

/// Reads the Secret of a site, or says why it cannot be used. It needs no label: nothing is taken
/// from a Secret that is not a site's.
pub(crate) async fn from_home(
    client: &Client,
    ensemble: &ZooKeeperEnsemble,
    name: &str,
) -> Result<Result<(Home, Files), String>, ApiError> {
    let api: Api<Secret> =
        Api::namespaced(client.clone(), &ensemble.namespace().unwrap_or_default());
    let found = call(format!("reading Secret {name}"), api.get_opt(name)).await?;
    let found = found.ok_or_else(|| "does not exist".to_owned());
    let found = found.and_then(|it| read_site_secret(&files(&it), ensemble.status.as_ref()));
    Ok(found.map_err(|why| format!("Secret {name} {why}")))
}

/// The superuser password, created if there is none yet.
pub(crate) async fn super_password(cx: &EnsembleApi<'_>) -> Result<String, BackendError> {
    let name = names::super_secret(&cx.spec.name);
    if let Some(password) = stored_password(cx).await? {
        return Ok(password);
    }
    let password = new_password().map_err(BackendError::io("generating a password"))?;
    let files = [(
        names::PASSWORD_KEY.to_owned(),
        password.clone().into_bytes(),
    )];
    match write(cx, &name, None, files.into()).await {
        Ok(_) => Ok(password),
        Err(error) if error.class() == Class::Outdated => stored_password(cx).await?.ok_or(error),
        Err(error) => Err(error),
    }
}

/// The password in this ensemble's Secret, if that exists.
pub(crate) async fn stored_password(cx: &EnsembleApi<'_>) -> Result<Option<String>, BackendError> {
    let secret = find(cx, &names::super_secret(&cx.spec.name)).await?;
    secret.as_ref().map(password_in).transpose()
}

/// One of this ensemble's Secrets, if it exists.
pub(crate) async fn find(cx: &EnsembleApi<'_>, name: &str) -> Result<Option<Secret>, BackendError> {
    match metadata(cx, name).await? {
        Some(_) => read(cx, name).await.map(Some),
        None => Ok(None),
    }
}

/// Creates a Secret, or replaces the one that was read `before`. It fails if somebody else has
/// written in between.
pub(crate) async fn write(
    cx: &EnsembleApi<'_>,
    name: &str,
    before: Option<&ObjectMeta>,
    files: Files,
) -> Result<Secret, BackendError> {
    let data = files.into_iter().map(|(name, it)| (name, ByteString(it)));
    let mut secret = Secret {
        metadata: before.cloned().unwrap_or_default(),
        data: Some(data.collect()),
        ..Secret::default()
    };
    secret.metadata.name = Some(name.to_owned());
    secret.labels_mut().extend(names::labels(&cx.spec.name));
    common::update(&mut secret.metadata, cx.spec);
    let lacks_owner = secret.owner_references().is_empty();
    if lacks_owner {
        secret
            .owner_references_mut()
            .extend(cx.ensemble.controller_owner_ref(&()));
    }
    let (api, what): (Api<Secret>, _) = (cx.api(), format!("writing Secret {name}"));
    if before.is_none() {
        return Ok(cx.write(what, api.create(&post(), &secret)).await?);
    }
    let written = cx
        .write(what.clone(), api.replace(name, &post(), &secret))
        .await;
    match written {
        // A restore drops owners, and OpenShift lets only those add one who may delete the Secret.
        Err(error) if lacks_owner && error.class == Class::Refused => {
            tracing::info!(%error, "trying again without an owner");
            secret.metadata.owner_references = None;
            for (key, value) in names::NOT_ARGOS {
                secret
                    .annotations_mut()
                    .entry(key.into())
                    .or_insert(value.into());
            }
            Ok(cx.write(what, api.replace(name, &post(), &secret)).await?)
        }
        written => Ok(written?),
    }
}

/// Like [`write()`], for a Secret whose files running members follow.
pub(crate) async fn write_mounted(
    cx: &EnsembleApi<'_>,
    name: &str,
    before: Option<&ObjectMeta>,
    files: Files,
) -> Result<(), BackendError> {
    let version = write(cx, name, before, files).await?.resource_version();
    for id in ask_at(&cx.seen).into_keys().filter(|_| before.is_some()) {
        if let Err(error) = cx.wake_kubelet(id, names::CONFIG_VERSION, &version).await {
            tracing::info!(%error, "member {id} gets the new Secret {name} only in a minute or two");
        }
    }
    Ok(())
}

/// The metadata of one of this ensemble's Secrets, if it exists.
pub(crate) async fn metadata(
    cx: &EnsembleApi<'_>,
    name: &str,
) -> Result<Option<ObjectMeta>, BackendError> {
    let Some(found) = cx.metadata::<Secret>(name).await? else {
        return Ok(None);
    };
    check_secret(cx, &found)?;
    Ok(Some(found.metadata))
}

/// A Secret with its data. Ask only after [`metadata`] has shown whose it is.
pub(crate) async fn read(cx: &EnsembleApi<'_>, name: &str) -> Result<Secret, BackendError> {
    let api: Api<Secret> = cx.api();
    let secret = call(format!("reading Secret {name}"), api.get(name)).await?;
    // It may have been replaced between the two requests.
    check_secret(cx, &secret)?;
    Ok(secret)
}

/// Refuses a foreign Secret that happens to have the name: its content is passed to the members,
/// and whoever creates an ensemble decides what runs there.
fn check_secret(cx: &EnsembleApi<'_>, secret: &impl Namespaced) -> Result<(), BackendError> {
    let name = secret.name_any();
    if is_of_earlier_ensemble(&cx.ensemble, secret) {
        let why = "it belongs to an earlier ensemble and is being deleted";
        return Err(ApiError::outdated(format!("reading Secret {name}"), why).into());
    }
    cx.check_ours(secret)
}

pub(crate) fn password_in(secret: &Secret) -> Result<String, BackendError> {
    let (name, key) = (secret.name_any(), names::PASSWORD_KEY);
    let data = secret.data.as_ref().and_then(|data| data.get(key));
    let password = data.map(|data| password_of(&data.0));
    let password = password.filter(|password| !password.is_empty());
    password.ok_or_else(|| {
        BackendError::Refused(format!(
            "Secret {name} has no key {key:?}; restore it, or delete the Secret to have a new one created"
        ))
    })
}

/// The content of a Secret.
pub(crate) fn files(secret: &Secret) -> Files {
    let data = secret.data.iter().flatten();
    data.map(|(name, it)| (name.clone(), it.0.clone()))
        .collect()
}

const SESSIONS_MAY_EXPIRE: &str = "the Secret with the session secret was lost, and is made anew; sessions may expire once when the \
    members restart. To prevent that, restore its key sessionSecret first";
