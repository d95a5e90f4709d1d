//! Asks the leader to hand over, through a session of the superuser. Everything has a timeout.

use std::time::Duration;

use node_client::{Client, ErrorCode, Request, Response};
use thiserror::Error;
use tokio::time::timeout;

use crate::contact::{Contact, close, endpoint};
use operator_model::membership::ServerId;

/// Why the leader does not hand over, or may not.
#[derive(Debug, Error)]
pub enum MoveError {
    /// It was started with another password.
    #[error("the leader rejects the superuser's password")]
    Password,
    /// It has given this reason.
    #[error("the leader refuses to hand over: {0}")]
    Refused(String),
    /// The next observation will show if it has got the request.
    #[error("the leader has not confirmed that it hands over: {0}")]
    Unanswered(String),
}

/// Returns when the leader has begun to hand over. `leader` has the ways to it. Only the best one
/// gets the password.
pub async fn move_leader(
    leader: &[Contact],
    password: &str,
    to: ServerId,
) -> Result<(), MoveError> {
    let ways = leader.first().into_iter().filter(|it| !it.is_fallback);
    let open = Client::builder()
        .single_connection()
        .connect_timeout(TIMEOUT)
        .digest("super", password)
        .connect_to(ways.map(endpoint).collect());
    let client = open.await.map_err(failure)?;
    let to = node_client::ServerId(to.0.into());
    let answer = timeout(TIMEOUT, client.request(Request::MoveLeader { to })).await;
    close(client).await;
    let answer = answer.map_err(|late| MoveError::Unanswered(late.to_string()))?;
    match answer.map_err(failure)? {
        Response::Refusal(Some(why)) => Err(MoveError::Refused(why)),
        _ => Ok(()),
    }
}

fn failure(error: node_client::Error) -> MoveError {
    match error.code() {
        Some(ErrorCode::NO_AUTH) => MoveError::Password,
        _ => MoveError::Unanswered(error.to_string()),
    }
}

const TIMEOUT: Duration = Duration::from_secs(4);
