//! How the operator talks to the members: it queries their state and changes the membership.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::time::Duration;

use node_client::{Builder, Client, Endpoint, probe};

use super::objects::names::CLIENT_PORT;
use crate::contact::{Contact, endpoint};
use crate::membership::ServerId;
use crate::move_leader::{MoveError, move_leader};
use crate::observed::http;
use crate::observed::query::{Report, ask, four_letter_word, read_config};
use crate::plan::rebalance::Shed;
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

    /// Reads the id of any server, and its `/zookeeper/config`.
    fn read_config(
        &self,
        contact: &Contact,
    ) -> impl Future<Output = Result<(ServerId, String), String>> {
        async { read_config(contact).await.map_err(|it| it.to_string()) }
    }

    /// Finds the settings of any server.
    fn probe(
        &self,
        contact: &Contact,
    ) -> impl Future<Output = io::Result<BTreeMap<String, String>>> {
        async { probe::settings(&endpoint(contact)).await }
    }

    /// True if any server accepts this password.
    fn logs_in(
        &self,
        contact: &Contact,
        user: &str,
        password: &str,
    ) -> impl Future<Output = Result<bool, node_client::Error>> {
        async { probe::logs_in(&endpoint(contact), user, password).await }
    }

    /// True if DNS leads a host name to this address for clients.
    fn leads_to(&self, host: &str, address: &str) -> impl Future<Output = bool> {
        async move {
            let lookup = tokio::net::lookup_host((format!("{host}."), CLIENT_PORT));
            match tokio::time::timeout(Duration::from_secs(1), lookup).await {
                Ok(Ok(mut all)) => all.any(|it| it.to_string() == address),
                Ok(Err(_)) | Err(_) => false,
            }
        }
    }

    /// Asks the leader to hand over.
    fn move_leader(
        &self,
        leader: &[Contact],
        super_password: &str,
        to: ServerId,
    ) -> impl Future<Output = Result<(), MoveError>> {
        move_leader(leader, super_password, to)
    }

    /// Opens a session with one of these members.
    fn session(
        &self,
        builder: Builder,
        members: Vec<Endpoint>,
    ) -> impl Future<Output = Result<Client, node_client::Error>> {
        builder.connect_to(members)
    }

    /// Tells a member to let clients go.
    fn shed(
        &self,
        contact: &Contact,
        super_password: &str,
        order: Shed,
    ) -> impl Future<Output = Result<(), String>> {
        operator_reconcile::shed::one(contact, super_password, order)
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
