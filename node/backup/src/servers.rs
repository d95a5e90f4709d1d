//! Reaches members with the client.

use futures::FutureExt;
use futures::future::BoxFuture;
use node_client::{Builder, Client};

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
        let client = self.builder.clone().single_connection().connect(server);
        async { client.await.map(Member::from).map_err(Error::ensemble) }.boxed()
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
