//! The way from a member's [`Contact`] to the client library.

use std::time::Duration;

use node_client::{Client, Endpoint};

pub use operator_model::contact::{Contact, Tls};

/// The same address and certificates, as the client library takes them.
pub fn endpoint(contact: &Contact) -> Endpoint {
    let Contact { address, tls, .. } = contact.clone();
    let tls = tls.map(|Tls { config, host }| node_client::Tls {
        config,
        server_name: Some(host),
    });
    Endpoint { address, tls }
}

/// Ends a session. If that fails, it expires by itself.
pub async fn close(client: Client) {
    let outcome = tokio::time::timeout(CLOSE_TIMEOUT, client.close()).await;
    if !matches!(outcome, Ok(Ok(()))) {
        tracing::debug!(
            ?outcome,
            "the end of a session was not confirmed; it will expire"
        );
    }
}

const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
