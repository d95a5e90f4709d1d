//! How the operator talks to the members: it queries their state and changes the membership.

use std::future::Future;

use node_client::{Builder, Client, Endpoint};

use crate::contact::Contact;
use crate::observed::http;
use crate::observed::query::{Report, ask, four_letter_word};
use crate::reconfigure::{Change, ReconfigError, reconfigure};

/// Access to the members.
pub trait Members {
    /// Queries one member; `None` if it does not answer in time.
    fn ask(&self, contact: &Contact) -> impl Future<Output = Option<Report>>;

    /// Reads a page of a member or of the shipper; `None` if it does not come in time.
    fn get(&self, _address: &str, _path: &str) -> impl Future<Output = Option<String>> {
        std::future::ready(None)
    }

    /// Reads a member's answer to `conf`; `None` if it does not come in time.
    fn conf(&self, contact: &Contact) -> impl Future<Output = Option<String>> {
        four_letter_word(contact, "conf")
    }

    /// Opens a session with one of these members.
    fn session(
        &self,
        builder: Builder,
        members: Vec<Endpoint>,
    ) -> impl Future<Output = Result<Client, node_client::Error>> {
        builder.connect_to(members)
    }

    /// Changes the membership through the first of `contacts` that accepts a session.
    fn reconfigure(
        &self,
        contacts: &[Contact],
        super_password: &str,
        change: &Change,
    ) -> impl Future<Output = Result<(), ReconfigError>>;
}

/// Reaches the members over the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct Network;

impl Members for Network {
    async fn ask(&self, contact: &Contact) -> Option<Report> {
        ask(contact).await
    }

    async fn get(&self, address: &str, path: &str) -> Option<String> {
        http::get(address, path).await
    }

    async fn reconfigure(
        &self,
        contacts: &[Contact],
        super_password: &str,
        change: &Change,
    ) -> Result<(), ReconfigError> {
        reconfigure(contacts, super_password, change).await
    }
}
