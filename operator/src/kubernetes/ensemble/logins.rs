//! Passes changes of the superuser's password and of the users for SASL on to the files of running
//! members, which follow them.
//!
//! Secrets are not watched, so their versions are read now and then. This is no step of the plan,
//! and its errors fail no pass.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use super::in_place;
use super::password::Passwords;
use crate::backend::{BackendError, Class};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::health;
use crate::kubernetes::parts::secrets::SessionSecret;
use crate::kubernetes::parts::{sasl, secrets};
use crate::observed::Observed;
use crate::status::Now;
use crate::wanted::render::with_super_digest;

/// The memory of an ensemble's Secrets with passwords.
#[derive(Debug, Default)]
pub(crate) struct Logins {
    looked_at: Option<Now>,
    /// The versions of the Secrets that the members' files were last made from.
    versions: BTreeMap<String, Option<String>>,
    /// How many looks there have been.
    looks: u64,
    /// The error of the last look.
    failure: Option<String>,
}

impl Logins {
    /// Looks at the Secrets if it is time to. Returns an error unless it is the same as last time.
    pub(crate) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        passwords: &Passwords,
        session: &mut SessionSecret,
    ) -> Option<BackendError> {
        let looked_at = *self.looked_at.get_or_insert(cx.now);
        if health::elapsed(looked_at, cx.now) < LOOK_EVERY
            || !observed.members.values().any(|it| it.may_run())
        {
            return None;
        }
        self.looked_at = Some(cx.now);
        self.looks += 1;
        let outcome = self.follow(cx, observed, passwords, session).await;
        let error = outcome.err().filter(|it| it.class() != Class::Outdated);
        let before = std::mem::replace(&mut self.failure, error.as_ref().map(ToString::to_string));
        error.filter(|_| self.failure != before)
    }

    async fn follow(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        passwords: &Passwords,
        session: &mut SessionSecret,
    ) -> Result<(), BackendError> {
        let spec = cx.spec;
        let mut secrets = vec![names::super_secret(&spec.name)];
        // This one is made from the first, and is put back if it is lost.
        let servers_secret = names::servers_secret(&spec.name);
        secrets.extend(spec.tls.has_secret_files().then(|| servers_secret.clone()));
        secrets.extend(spec.sasl.as_ref().map(|it| it.secret_name.clone()));
        let is_thorough = self.looks.is_multiple_of(THOROUGH_EVERY);
        // After an error nothing counts as known, so that the next look reads all and tries again.
        let known = std::mem::take(&mut self.versions);
        let mut versions = BTreeMap::new();
        for name in secrets {
            let version = match known.get(&name) {
                Some(version) if name == servers_secret && !is_thorough => version.clone(),
                _ => cx
                    .metadata::<Secret>(&name)
                    .await?
                    .and_then(|it| it.resource_version()),
            };
            versions.insert(name, version);
        }
        if versions != known {
            let superuser = follow_superuser(cx, observed, passwords, session).await;
            superuser.and(sasl::update(cx).await)?;
        }
        // A Secret that was missing has been made, and may be missing again the next time.
        versions.retain(|_, version| version.is_some());
        self.versions = versions;
        Ok(())
    }
}

async fn follow_superuser(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    passwords: &Passwords,
    session: &mut SessionSecret,
) -> Result<(), BackendError> {
    passwords.before(cx, &secrets::super_password(cx).await?);
    let digest = secrets::for_servers(cx, session).await?.super_digest;
    in_place::edit_files(cx, observed, |file, _| with_super_digest(file, &digest)).await
}

/// Leaves the rest of a minute for the kubelet.
const LOOK_EVERY: Duration = Duration::from_secs(45);
/// Only one of so many looks includes the servers' Secret, because that costs a request for each
/// ensemble. Running members keep their files without it, and the start of a member reads it
/// anyway.
const THOROUGH_EVERY: u64 = 10;
