//! SASL between servers (docs/internals/protocol.md §10.4). On the quorum port it comes first, on
//! the election port after the introduction.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BufMut, BytesMut};
use node_core::limits::{self, Limit};
use sasl::{Exchange, Failure, Service, Step};
use tokio::io::AsyncReadExt;
use tokio::sync::Semaphore;

use super::wire::Wire;
use crate::shared::Shared;

/// Runs the steps of exchanges on other threads, because Kerberos reads files and may call the KDC.
pub(super) struct Steps(Arc<Semaphore>);

impl Steps {
    /// Callers wait for `at_once` threads. Otherwise they could use up those that the disk needs,
    /// too.
    pub(super) fn new(at_once: usize) -> Self {
        Self(Arc::new(Semaphore::new(at_once)))
    }

    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let permit = self.0.clone().acquire_owned().await;
        let done = tokio::task::spawn_blocking(move || (work(), drop(permit)).0).await;
        done.map_err(|_| Failure::from("the server is stopping"))?
    }

    /// Gives a token to an exchange.
    pub(super) async fn step(
        &self,
        mut exchange: Box<dyn Exchange>,
        token: Vec<u8>,
    ) -> Result<(Box<dyn Exchange>, Step), Failure> {
        self.run(move || exchange.step(&token).map(|step| (exchange, step)))
            .await
    }
}

/// Asks a caller for proof, as far as the configuration does. Returns its name; `None` if it gave
/// none and need not.
///
/// A caller that has introduced itself `may_be_silent` until it is asked for its vote.
pub(super) async fn check(
    shared: &Shared,
    steps: &Steps,
    wire: &mut Wire,
    input: &mut BytesMut,
    may_be_silent: bool,
) -> Result<Option<String>, Failure> {
    let Some(acceptor) = shared.config.sasl.servers.clone() else {
        return Ok(None);
    };
    let is_required = shared.config.sasl.is_required_of_servers;
    // If the caller hangs up instead, it has given no proof either.
    tokio::select! {
        _ = fill(wire, input, MAGIC.len()) => {}
        () = tokio::time::sleep(limits::SASL_BEGINS_WITHIN), if may_be_silent && !is_required => {}
    }
    if !input.starts_with(&MAGIC) {
        return match is_required {
            true => Err("it does not use SASL, and quorum.auth.serverRequireSasl is set".into()),
            false => Ok(None),
        };
    }
    let exchange = async {
        let mut exchange = steps.run(move || acceptor.begin(Service::Servers)).await?;
        for _ in 0..ROUNDS {
            let (_, token) = receive(wire, input).await?;
            match steps.step(exchange, token).await? {
                (rest, Step::Continue(token)) => {
                    exchange = send(wire, IN_PROGRESS, Some(&token)).await.map(|()| rest)?
                }
                (_, Step::Done { peer, token }) => {
                    return send(wire, SUCCESS, token.as_deref())
                        .await
                        .map(|()| Some(peer));
                }
            }
        }
        Err("the exchange has no end".into())
    };
    let outcome = exchange.await;
    if outcome.is_err() {
        // The first failure is the one to report.
        let _ = send(wire, ERROR, None).await;
    }
    outcome
}

/// Proves to the server at `host` who this one is, if the configuration asks for that. Bytes that
/// follow stay in `input`.
pub(super) async fn prove(
    shared: &Shared,
    host: &str,
    wire: &mut Wire,
    input: &mut BytesMut,
) -> io::Result<()> {
    let Some(initiator) = shared.config.sasl.learner.clone() else {
        return Ok(());
    };
    let principal = shared
        .config
        .sasl
        .server_principal
        .replace("_HOST", &host.to_lowercase());
    let (steps, refused) = (Steps::new(1), || {
        Failure::from("it has refused this server; its log says why")
    });
    let exchange = async {
        let mut exchange = steps
            .run(move || initiator.begin(Service::Servers, &principal))
            .await?;
        let (mut status, mut token) = (IN_PROGRESS, Vec::new());
        for _ in 0..ROUNDS {
            match steps.step(exchange, token).await? {
                (rest, Step::Continue(answer)) if status == IN_PROGRESS => {
                    exchange = send(wire, IN_PROGRESS, Some(&answer))
                        .await
                        .map(|()| rest)?
                }
                (_, Step::Done { token: None, .. }) if status == SUCCESS => return Ok(()),
                (_, Step::Done { token, .. }) if status == IN_PROGRESS => {
                    send(wire, IN_PROGRESS, token.as_deref()).await?;
                    return (receive(wire, input).await?.0 == SUCCESS)
                        .then_some(())
                        .ok_or_else(refused);
                }
                _ => return Err("it has not proved who it is".into()),
            }
            (status, token) = Some(receive(wire, input).await?)
                .filter(|(status, _)| *status != ERROR)
                .ok_or_else(refused)?;
        }
        Err("the exchange has no end".into())
    };
    exchange.await.map_err(|why| {
        shared.metrics.reached(
            Limit::Authentication,
            &format!("{host}, which this server has called: {why}"),
        );
        io::Error::other(why)
    })
}

async fn send(wire: &mut Wire, status: i32, token: Option<&[u8]>) -> Result<(), Failure> {
    let mut packet = BytesMut::from(&MAGIC[..]);
    packet.put_i32(status);
    packet.put_i32(token.map_or(-1, |token| token.len() as i32));
    packet.put_slice(token.unwrap_or_default());
    wire.send(&packet).await.map_err(broken)
}

/// The status and the token of the next packet.
async fn receive(wire: &mut Wire, input: &mut BytesMut) -> Result<(i32, Vec<u8>), Failure> {
    fill(wire, input, MAGIC.len() + 8).await?;
    let (magic, status, len) = (
        input.split_to(MAGIC.len()),
        input.get_i32(),
        input.get_i32(),
    );
    let len = usize::try_from(len).unwrap_or(0);
    if *magic != MAGIC || len > limits::SASL_TOKEN_BYTES {
        return Err("it has sent something else than a SASL packet; is quorum.auth.enableSasl set on both servers?".into());
    }
    fill(wire, input, len).await?;
    Ok((status, input.split_to(len).into()))
}

async fn fill(wire: &mut Wire, input: &mut BytesMut, len: usize) -> Result<(), Failure> {
    while input.len() < len {
        if wire.stream().read_buf(input).await.map_err(broken)? == 0 {
            return Err("it has closed the connection".into());
        }
    }
    Ok(())
}

fn broken(error: io::Error) -> Failure {
    Failure(error.to_string())
}

const MAGIC: [u8; 8] = 0xa0db_cafe_cafe_1234_u64.wrapping_neg().to_be_bytes();
const IN_PROGRESS: i32 = 0;
const SUCCESS: i32 = 1;
const ERROR: i32 = -1;

/// Kerberos takes three.
const ROUNDS: usize = 5;
