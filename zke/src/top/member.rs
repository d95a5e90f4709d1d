//! The session with one server. It is opened again after a failure, so a member that returns is
//! shown again.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use node_client::{Client, ErrorCode, Request, Response};
use node_core::proto::client::Activity;
use tokio::time::{sleep, timeout};

use crate::context;
use crate::servers::Servers;

pub(super) struct Member<'a> {
    pub(super) name: String,
    servers: &'a Servers,
    address: String,
    session: Option<Client>,
    /// True if it does not know the request. Each further one would leave it a session to expire.
    is_apache: bool,
}

impl<'a> Member<'a> {
    pub(super) fn new(servers: &'a Servers, name: String, address: String) -> Self {
        Self {
            name,
            servers,
            address,
            session: None,
            is_apache: false,
        }
    }

    /// Lets a `window` pass, and returns its samples.
    pub(super) async fn look(&mut self, window: Duration) -> Result<Activity> {
        ensure!(!self.is_apache, IS_APACHE);
        let looked = self.wait_and_ask(window).await;
        if let Err(error) = &looked {
            self.close().await;
            self.is_apache = code(error) == Some(ErrorCode::UNIMPLEMENTED);
            ensure!(!self.is_apache, IS_APACHE);
        }
        looked
    }

    pub(super) async fn close(&mut self) {
        if let Some(session) = self.session.take() {
            context::close(session).await;
        }
    }

    async fn wait_and_ask(&mut self, window: Duration) -> Result<Activity> {
        let session = match &self.session {
            Some(session) => session,
            None => {
                let session = self.session.insert(self.servers.only(&self.address).await?);
                // The first request starts the sampling.
                ask(session, window).await?;
                session
            }
        };
        sleep(window).await;
        ask(session, window).await
    }
}

/// The server's error code, if it has sent one.
pub(super) fn code(error: &anyhow::Error) -> Option<ErrorCode> {
    error.downcast_ref().and_then(node_client::Error::code)
}

async fn ask(session: &Client, window: Duration) -> Result<Activity> {
    let window_ms = window.as_millis() as i32;
    let answer = timeout(TIME_LIMIT, session.request(Request::Top { window_ms })).await;
    match answer.ok().context("it does not answer")?? {
        Response::Top(activity) => Ok(activity),
        _ => bail!("it has answered another request"),
    }
}

const TIME_LIMIT: Duration = Duration::from_secs(3);
const IS_APACHE: &str = "it takes no samples: it is Apache's server";
