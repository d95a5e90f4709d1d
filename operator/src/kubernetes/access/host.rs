//! A shared ensemble during one pass: its certificates, what its members enforce, and a session as
//! its superuser.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use node_client::{Client, ErrorCode};
use tokio::time::timeout;

use super::object::failed;
use crate::certificates::Store;
use crate::contact::{Contact, endpoint};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::ensemble::certificates::CertCache;
use crate::kubernetes::ensemble::context::Context;
use crate::kubernetes::members::Members;
use crate::kubernetes::parts::secrets;
use crate::membership::ServerId;
use crate::tenant::{Enforcement, NotReady};

pub(super) struct Host<'a> {
    pub(super) cx: &'a EnsembleApi<'a>,
    pub(super) store: Store,
    pub(super) enforcement: Enforcement,
    pub(super) session: Client,
}

impl<'a> Host<'a> {
    pub(super) async fn open(
        cx: &'a EnsembleApi<'a>,
        ctx: &Context<impl Members>,
    ) -> Result<Self, NotReady> {
        let members = &ctx.members;
        let mut certificates = CertCache::default();
        Box::pin(certificates.read(cx)).await.map_err(failed)?;
        let best = |(id, ways): (ServerId, Vec<Contact>)| {
            (id, ways.into_iter().find(|it| !it.is_fallback))
        };
        let contacts: BTreeMap<_, _> = certificates.contacts(cx).into_iter().map(best).collect();
        let asked = contacts
            .values()
            .map(async |it| members.conf(it.as_ref()?).await);
        let answers = contacts
            .keys()
            .copied()
            .zip(join_all(asked).await)
            .collect();
        let enforcement = Enforcement::of(&answers, |id| cx.settings.address(cx.spec, id));
        if enforcement.enforcing.is_empty() {
            enforcement.check_for_renewal()?;
        }
        let password = secrets::stored_password(cx).await.map_err(failed)?;
        let password = password.ok_or_else(|| NotReady::new(UNAVAILABLE, WRONG_PASSWORD))?;
        let ways = enforcement.enforcing.iter().flat_map(|id| &contacts[id]);
        let mut builder = Client::builder()
            .connect_timeout(CONNECT_TIMEOUT)
            .digest("super", &password);
        if let Some(previous) = ctx.passwords.before(cx, &password) {
            builder = builder.digest("super", &previous);
        }
        let session = members.session(builder, ways.map(endpoint).collect()).await;
        Ok(Self {
            cx,
            store: certificates.store,
            enforcement,
            session: session.map_err(unavailable)?,
        })
    }

    /// Runs requests to the ensemble for a limited time, provided that this process may still act.
    pub(super) async fn run<T>(
        &self,
        requests: impl Future<Output = Result<T, node_client::Error>>,
    ) -> Result<T, NotReady> {
        self.cx
            .fence
            .check("writing to the ensemble")
            .map_err(failed)?;
        match timeout(WORK_TIMEOUT, requests).await {
            Ok(answer) => answer.map_err(unavailable),
            Err(_) => Err(NotReady::new(
                "InProgress",
                "the ensemble needs more time; the operator continues",
            )),
        }
    }
}

fn unavailable(error: node_client::Error) -> NotReady {
    match error.code() {
        Some(ErrorCode::NO_AUTH) => NotReady::new(UNAVAILABLE, WRONG_PASSWORD),
        _ => NotReady::new(
            UNAVAILABLE,
            format!("{error}; see the status of the ensemble"),
        ),
    }
}

const UNAVAILABLE: &str = "EnsembleUnavailable";
const WRONG_PASSWORD: &str = "the members do not have the superuser's new password yet; if that lasts for minutes, restart them with spec.restartedAt";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const WORK_TIMEOUT: Duration = Duration::from_secs(10);
