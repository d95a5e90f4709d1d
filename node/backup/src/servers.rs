//! Reaches members with the client.

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use node_client::{Builder, Client, Endpoint};
use tokio::time::timeout;
use zoo::answers::Srvr;

use crate::error::{Error, Result};
use crate::member::Member;
use crate::ship::Ensemble;

/// An ensemble at fixed addresses.
pub struct Servers {
    /// TLS, timeouts, and the superuser's login.
    pub builder: Builder,
    /// `host:port` of each member.
    pub addresses: Vec<String>,
}

impl Ensemble for Servers {
    fn servers(&self) -> BoxFuture<'_, Result<Vec<String>>> {
        async { Ok(self.addresses.clone()) }.boxed()
    }

    fn connect<'a>(&'a self, server: &'a str) -> BoxFuture<'a, Result<Member>> {
        let endpoint = Endpoint {
            address: server.to_owned(),
            tls: None,
        };
        Member::connect(self.builder.clone(), endpoint).boxed()
    }
}

impl Member {
    /// Opens a session with this server alone, and asks for the id of its ensemble.
    pub async fn connect(builder: Builder, server: Endpoint) -> Result<Self> {
        let server = builder.secure(server);
        let client = builder.single_connection().connect_to(vec![server.clone()]);
        let mut member = Self::from(client.await.map_err(Error::ensemble)?);
        let answer = timeout(WORD_TIME, server.four_letter_word("srvr", WORD_BYTES)).await;
        let answer = answer.map_err(Error::ensemble)?.map_err(Error::ensemble)?;
        member.ensemble = Srvr(&answer).ensemble();
        Ok(member)
    }
}

impl From<Client> for Member {
    fn from(client: Client) -> Self {
        Self::new(move |request| {
            client.request(request).map(|answer| match answer {
                Ok(response) => Ok(Ok(response)),
                Err(error) => error.code().map(Err).ok_or_else(|| Error::ensemble(error)),
            })
        })
    }
}

const WORD_TIME: Duration = Duration::from_secs(5);
const WORD_BYTES: usize = 64 << 10;
