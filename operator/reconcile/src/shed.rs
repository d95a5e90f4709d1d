//! Tells members to let clients go, through a session of the superuser with each.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use node_client::{Client, Request};
use operator_model::membership::ServerId;
use operator_model::plan::rebalance::{Round, Shed};
use tokio::time::timeout;

use crate::contact::{Contact, close, endpoint};

/// Begins a round on all its members at once. A failure does not hold up the others; the first one
/// is returned in words.
pub async fn all<'a, F: Future<Output = Result<(), String>>>(
    round: &Round,
    ways: &'a BTreeMap<ServerId, Vec<Contact>>,
    shed: impl Fn(&'a Contact, Shed) -> F,
) -> Result<(), String> {
    let shed = &shed;
    let told = round.iter().map(|(id, order)| async move {
        let way = ways.get(id).and_then(|it| it.first());
        let outcome = match way.filter(|it| !it.is_fallback) {
            Some(contact) => shed(contact, *order).await,
            None => Err("there is no safe way to it".into()),
        };
        outcome.map_err(|why| format!("cannot tell member {id} to let clients go: {why}"))
    });
    join_all(told).await.into_iter().collect()
}

/// Tells one member. It answers at once, and then releases the clients in groups.
pub async fn one(contact: &Contact, password: &str, order: Shed) -> Result<(), String> {
    let Shed { count, newest } = order;
    let builder = Client::builder().single_connection();
    let tell = async {
        let open = builder.digest("super", password);
        let client = open.connect_to(vec![endpoint(contact)]).await?;
        let answer = client.request(Request::ShedClients { count, newest }).await;
        close(client).await;
        answer.map(drop)
    };
    let answer = timeout(TIMEOUT, tell).await;
    let answer = answer.map_err(|_| format!("no answer within {TIMEOUT:?}"))?;
    answer.map_err(|error| error.to_string())
}

const TIMEOUT: Duration = Duration::from_secs(4);
