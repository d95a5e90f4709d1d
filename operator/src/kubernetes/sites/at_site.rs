//! Reads the Secret that home has made. The members never mount it, but a copy, so a mistake in it
//! stops nobody.

use std::time::Duration;

use kube::Client;

use crate::backend::BackendError;
use crate::crd::ZooKeeperEnsemble;
use crate::crd::sites::Home;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects_view::health::elapsed;
use crate::kubernetes::parts::secrets::{self, SessionSecret};
use crate::status::Now;
use crate::wanted::valid_spec::ValidSpec;

/// A site's memory of its Secret.
#[derive(Debug, Default)]
pub(crate) struct HomeSecret {
    /// Its name, when it was read, and what it said.
    read: Option<(String, Now, Result<Home, String>)>,
    /// What the members' copy says.
    delivered: Option<Home>,
}

impl HomeSecret {
    /// Gives the manifest of a site what its Secret says.
    pub(crate) async fn complete(
        &mut self,
        client: &Client,
        ensemble: &ZooKeeperEnsemble,
        spec: &mut ValidSpec,
        now: Now,
    ) -> Result<(), ApiError> {
        let Some(name) = spec.site_secret(ensemble.status.as_ref()) else {
            return Ok(());
        };
        let home = match &self.read {
            Some((it, at, home)) if it == name && elapsed(*at, now) < READ_EVERY => home.clone(),
            _ => {
                let home = secrets::from_home(client, ensemble, name)
                    .await?
                    .map(|(home, _)| home);
                self.read = Some((name.to_owned(), now, home.clone()));
                home
            }
        };
        spec.set_home(home);
        Ok(())
    }

    /// Passes a new Secret on to the members, which follow their files.
    pub(crate) async fn deliver(
        &mut self,
        cx: &EnsembleApi<'_>,
        session: &mut SessionSecret,
    ) -> Result<(), BackendError> {
        let home = self.read.as_ref().and_then(|(.., it)| it.as_ref().ok());
        if home.is_some() && home != self.delivered.as_ref() {
            secrets::for_servers(cx, session).await?;
            self.delivered = home.cloned();
        }
        Ok(())
    }
}

/// Somebody who has just copied it is waiting.
const READ_EVERY: Duration = Duration::from_secs(5);
