//! Reconfigures the ensemble through a client session, as the superuser. Everything has a timeout.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use node_client::{Client, ErrorCode, Request};
use thiserror::Error;
use tokio::time::timeout;
use zoo::server_list::Line;

pub use operator_model::password::new_password;

use crate::contact::{Contact, close, endpoint};
use operator_model::membership::ServerId;

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// Servers that join or change their role, as `reconfig` specifies them.
    pub joining: Vec<String>,
    /// Ids of servers that leave.
    pub leaving: Vec<ServerId>,
    /// The version of the membership that this changes. If another one is in force, the change is
    /// refused.
    pub from_version: u64,
}

/// Why a change of the membership failed, or may have failed.
#[derive(Debug, Error)]
pub enum ReconfigError {
    /// No session could be opened.
    #[error("no session with {address} to reconfigure the ensemble: {error}")]
    Connect {
        /// The address of the member.
        address: String,
        /// The error of the connection.
        error: io::Error,
    },
    /// Another change came first. The next observation will show it.
    #[error("the membership has changed since it was read")]
    Outdated,
    /// Too few voters of the new membership are connected and in sync.
    #[error("too few voters of the new membership currently follow the leader")]
    NoQuorum,
    /// Another change has not been committed yet.
    #[error("another change of the membership is in progress")]
    InProgress,
    /// The ensemble refused the change.
    #[error("the ensemble refused the change of its membership: {}", meaning(*.0))]
    Refused(i32),
    /// No member serves.
    #[error("no member serves, so the membership cannot be changed")]
    Nobody,
    /// The connection broke during the change. The next observation will show if it happened.
    #[error("the connection broke before the change of the membership was confirmed")]
    Lost,
    /// There was no answer in time. The next observation will show if the change happened.
    #[error("no answer to the change of the membership within {0:?}")]
    TimedOut(Duration),
}

/// Performs a `reconfig` through the first of `contacts` that accepts a session and the password.
/// If there is none, a refused password is reported first: it tells more than a member that cannot
/// be reached.
pub async fn reconfigure(
    contacts: &[Contact],
    super_password: &str,
    change: &Change,
) -> Result<(), ReconfigError> {
    let (mut denied, mut unreached) = (None, None);
    let attempt = async {
        for contact in contacts.iter().filter(|it| !it.is_fallback) {
            match reconfigure_at(contact, super_password, change).await {
                Err(error @ ReconfigError::Refused(NO_AUTH)) => denied = Some(error),
                Err(error @ ReconfigError::Connect { .. }) => unreached = Some(error),
                outcome => return Some(outcome),
            }
        }
        None
    };
    let last = match timeout(RECONFIG_TIMEOUT, attempt).await {
        Ok(Some(outcome)) => return outcome,
        Ok(None) => unreached.unwrap_or(ReconfigError::Nobody),
        Err(_) => ReconfigError::TimedOut(RECONFIG_TIMEOUT),
    };
    Err(denied.unwrap_or(last))
}

async fn reconfigure_at(
    contact: &Contact,
    super_password: &str,
    change: &Change,
) -> Result<(), ReconfigError> {
    // With a second connection, the request could be sent long after it was planned.
    let open = Client::builder()
        .single_connection()
        .session_timeout(SESSION_TIMEOUT)
        .connect_timeout(CONNECT_TIMEOUT)
        .digest("super", super_password)
        .connect_to(vec![endpoint(contact)]);
    let client = open.await.map_err(|error| ReconfigError::Connect {
        address: contact.address.clone(),
        error: match error {
            node_client::Error::Connect { kind, reason, .. } => io::Error::new(kind, reason),
            other => io::Error::other(other),
        },
    })?;
    let outcome = send(&client, change).await;
    close(client).await;
    outcome
}

/// Servers take a line without a client address only as part of a whole list.
async fn send(client: &Client, change: &Change) -> Result<(), ReconfigError> {
    let from_config = change.from_version.cast_signed();
    if change.joining.iter().all(|line| line.contains(';')) {
        let leaving: Vec<String> = change.leaving.iter().map(ToString::to_string).collect();
        let answer = client.reconfig(&change.joining, &leaving, Some(from_config));
        return answer.await.map(drop).map_err(failure);
    }
    let (current, _) = client.config().await.map_err(failure)?;
    let request = Request::Reconfig {
        joining: None,
        leaving: None,
        new_members: Some(whole_list(&String::from_utf8_lossy(&current), change)?),
        from_config,
    };
    client.request(request).await.map(drop).map_err(failure)
}

/// The list of servers after a change. Lines that it does not concern stay as they are, also those
/// of external observers.
fn whole_list(current: &str, change: &Change) -> Result<String, ReconfigError> {
    let is_version = |line: &str| matches!(Line::parse(line), Ok(Some(Line::Version(it))) if it == change.from_version);
    if !current.lines().any(is_version) {
        return Err(ReconfigError::Outdated);
    }
    let kept = current.lines().filter(|line| !is_version(line));
    let all = kept.chain(change.joining.iter().map(String::as_str));
    let mut lines = BTreeMap::new();
    lines.extend(all.filter_map(|line| Some((line.split_once('=')?.0, line))));
    for id in &change.leaving {
        lines.remove(format!("server.{id}").as_str());
    }
    Ok(Vec::from_iter(lines.into_values()).join(","))
}

fn failure(error: node_client::Error) -> ReconfigError {
    match error.code() {
        Some(ErrorCode::BAD_VERSION) => ReconfigError::Outdated,
        Some(ErrorCode::NEW_CONFIG_NO_QUORUM) => ReconfigError::NoQuorum,
        Some(ErrorCode::RECONFIG_IN_PROGRESS) => ReconfigError::InProgress,
        Some(code) if !error.may_have_been_carried_out() => ReconfigError::Refused(code.0),
        _ => ReconfigError::Lost,
    }
}

/// An error code in words.
fn meaning(code: i32) -> String {
    match ErrorCode(code) {
        ErrorCode::NO_AUTH => "not authorized".into(),
        ErrorCode::BAD_ARGUMENTS => "bad arguments".into(),
        ErrorCode::RECONFIG_DISABLED => "reconfiguration is disabled".into(),
        _ => format!("error {code}"),
    }
}

/// The error code for a client that is not the superuser.
pub const NO_AUTH: i32 = ErrorCode::NO_AUTH.0;
/// A client leaves a silent server after two thirds of this, which is more than
/// [`RECONFIG_TIMEOUT`].
const SESSION_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const RECONFIG_TIMEOUT: Duration = Duration::from_secs(8);

#[cfg(test)]
mod tests {
    use node_client::SessionId;
    use node_wire::proto::client::ConnectResponse;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    async fn send(stream: &mut TcpStream, frame: &[u8]) {
        let len = u32::try_from(frame.len()).unwrap();
        stream.write_all(&len.to_be_bytes()).await.unwrap();
        stream.write_all(frame).await.unwrap();
    }

    /// Accepts a session, and refuses all that only the superuser may do.
    async fn refuse(listener: TcpListener) {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut is_first = true;
        while let Ok(len) = stream.read_u32().await {
            let mut frame = vec![0; len as usize];
            stream.read_exact(&mut frame).await.unwrap();
            if std::mem::take(&mut is_first) {
                let mut session = Default::default();
                ConnectResponse {
                    timeout_ms: 4_000,
                    session: SessionId(1),
                    ..ConnectResponse::expired(None)
                }
                .encode(&mut session);
                send(&mut stream, &session).await;
                continue;
            }
            let by_itself = frame[0] == 0xff;
            let code: i32 = if by_itself { 0 } else { NO_AUTH };
            let answer = [&frame[..4], &[0; 8], &code.to_be_bytes()].concat();
            send(&mut stream, &answer).await;
        }
        std::future::pending().await
    }

    #[test]
    fn a_whole_list_keeps_the_lines_of_others_and_needs_the_observed_version() {
        let change = Change {
            joining: vec!["server.1=a:1:2:participant".into()],
            leaving: vec![ServerId(2)],
            from_version: 0x1a,
        };
        let list = "server.1=a:1:2:observer;a:3\nserver.2=b:1:2:participant\nserver.21=c:1:2:observer;c:3\nversion=1a";
        assert_eq!(
            whole_list(list, &change).unwrap(),
            "server.1=a:1:2:participant,server.21=c:1:2:observer;c:3"
        );
        let older = whole_list(&list.replace("=1a", "=19"), &change);
        assert!(matches!(older, Err(ReconfigError::Outdated)));
    }

    #[tokio::test]
    async fn the_password_is_not_sent_in_clear_to_a_member_that_has_tls() {
        let plain = Contact {
            is_fallback: true,
            ..Contact::plain("127.0.0.1:1")
        };
        let change = Change {
            joining: Vec::new(),
            leaving: vec![ServerId(4)],
            from_version: 1,
        };
        let outcome = reconfigure(&[plain], "secret", &change).await;
        assert!(matches!(outcome, Err(ReconfigError::Nobody)), "{outcome:?}");
    }

    #[tokio::test]
    async fn a_refused_password_is_reported_though_another_member_cannot_be_reached() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let gone = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses =
            [&listener, &gone].map(|it| Contact::plain(&it.local_addr().unwrap().to_string()));
        drop(gone);
        let change = Change {
            joining: Vec::new(),
            leaving: vec![ServerId(4)],
            from_version: 1,
        };
        let outcome = tokio::select! {
            outcome = reconfigure(&addresses, "old", &change) => outcome,
            () = refuse(listener) => unreachable!("it waits for ever"),
        };
        let denied = matches!(outcome, Err(ReconfigError::Refused(NO_AUTH)));
        assert!(denied, "{outcome:?}");
    }
}
