//! The task around a session. It finds a server, moves bytes, and tells the time.

use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_wire::proto::client::Request;
use sasl::Initiator;
use tokio::sync::mpsc;
use tokio::time::{sleep, sleep_until, timeout_at};

use crate::endpoint::Endpoint;
use crate::frames::Ticket;
use crate::link::{Link, Progress};
use crate::session::{Command, Session, Stop};
use crate::state::{End, SharedState, State};

/// The owner of a session.
pub(crate) struct Task {
    pub(crate) session: Session,
    pub(crate) dialer: Dialer,
    pub(crate) commands: mpsc::UnboundedReceiver<Command>,
    pub(crate) state: SharedState,
}

impl Task {
    /// Finds a server for the session. Calls queue up meanwhile.
    pub(crate) async fn connect(&mut self, until: Instant) -> Result<Link, Stop> {
        let session = &mut self.session;
        let greeting = Greeting {
            handshake: session.ticket.handshake_for(
                session.last_zxid,
                session.timeout,
                self.dialer.read_only,
            ),
            identities: session.identities.clone(),
            timeout: session.timeout,
        };
        let (link, ticket, timeout) = tokio::select! {
            biased;
            () = queue_until_closed(session, &mut self.commands) => return Err(End::Closed.into()),
            found = self.dialer.find(&greeting, until) => found?,
        };
        session.connected(now(), ticket, timeout);
        self.state
            .set(State::Connected(self.dialer.server().address.clone()));
        Ok(link)
    }

    /// Serves the session until it ends.
    pub(crate) async fn run(mut self, mut link: Link) {
        let end = loop {
            let since = now();
            let Err(stop) = self.serve(link).await;
            // The pauses keep growing if connections break at once.
            if now() - since > LONGEST_PAUSE {
                self.dialer.pause = Duration::ZERO;
            }
            let reason = match stop {
                Stop::Broken(error) => format!("{}: {error}", self.dialer.server().address),
                Stop::Ended(end) => break end,
            };
            tracing::debug!(session = %self.session.ticket.id, reason, "lost the connection");
            self.state.set(State::Disconnected);
            self.session.disconnected(&reason);
            if !self.dialer.retries {
                break End::Unreachable;
            }
            link = match self.connect(self.session.give_up_at()).await {
                Ok(link) => link,
                Err(Stop::Broken(_)) => break End::Unreachable,
                Err(Stop::Ended(end)) => break end,
            };
        };
        self.state.set(State::Ended(end.clone()));
        self.commands.close();
        while let Some(command) = self.commands.recv().await {
            self.session.take(command);
        }
        self.session.end(&end);
    }

    async fn serve(&mut self, mut link: Link) -> Result<Infallible, Stop> {
        let (session, mut commands) = (&mut self.session, Vec::new());
        // Traffic only moves the next wake-up back, so the timer is set anew only when it has
        // fired.
        let mut timer = pin!(sleep_until(session.wake_at().into()));
        loop {
            session.transmit(now(), &mut link.output);
            tokio::select! {
                count = self.commands.recv_many(&mut commands, BATCH), if !session.is_closing() => match count {
                    0 => session.close(),
                    _ => commands.drain(..).for_each(|command| session.take(command)),
                },
                progress = link.transfer() => if progress? == Progress::Read {
                    session.hear(now());
                    while let Some(frame) = link.frame()? {
                        session.receive(frame)?;
                    }
                },
                () = &mut timer => {
                    if now() >= session.leave_at() {
                        return Err(no_answer().into());
                    }
                    timer.as_mut().reset(session.wake_at().into());
                }
            }
        }
    }
}

async fn queue_until_closed(
    session: &mut Session,
    commands: &mut mpsc::UnboundedReceiver<Command>,
) {
    while !session.is_closing()
        && let Some(command) = commands.recv().await
    {
        session.take(command);
    }
}

/// Tries the servers in turn.
pub(crate) struct Dialer {
    /// Not empty.
    pub(crate) servers: Vec<Endpoint>,
    pub(crate) sasl: Option<Initiator>,
    pub(crate) max_reply_bytes: usize,
    pub(crate) retries: bool,
    pub(crate) read_only: bool,
    pub(crate) attempts: usize,
    /// The last pause between two rounds.
    pub(crate) pause: Duration,
}

/// The part of a session that a new connection needs.
struct Greeting {
    handshake: BytesMut,
    identities: Vec<Request>,
    timeout: Duration,
}

/// A connection, with the session and the timeout that its server has granted.
type Granted = (Link, Ticket, Duration);

impl Dialer {
    /// The server of the last attempt.
    fn server(&self) -> &Endpoint {
        &self.servers[(self.attempts - 1) % self.servers.len()]
    }

    async fn find(&mut self, greeting: &Greeting, until: Instant) -> Result<Granted, Stop> {
        let mut failure = no_answer();
        // A silent server must leave time for the others, even behind one name. A slow one gets
        // more at each attempt.
        let has_one_attempt = !self.retries && self.servers.len() == 1;
        let mut time_limit = greeting.timeout / if has_one_attempt { 1 } else { 10 };
        let rounds = async {
            loop {
                // Random, so that the clients of a failed server do not all come at once.
                if self.attempts > 0 {
                    self.pause = (self.pause * 2)
                        .min(greeting.timeout / 8)
                        .clamp(FIRST_PAUSE, LONGEST_PAUSE);
                    sleep(self.pause.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
                }
                for _ in 0..self.servers.len() {
                    self.attempts += 1;
                    failure = match tokio::time::timeout(time_limit, self.open(greeting)).await {
                        Ok(Err(Stop::Broken(error))) => error,
                        Ok(outcome) => return Some(outcome),
                        Err(_) => {
                            time_limit = time_limit.mul_f64(1.5).min(greeting.timeout);
                            no_answer()
                        }
                    };
                    tracing::debug!(server = self.server().address, %failure, "cannot connect");
                }
                if !self.retries {
                    return None;
                }
            }
        };
        match timeout_at(until.into(), rounds).await {
            Ok(Some(outcome)) => outcome,
            Ok(None) | Err(_) => Err(failure.into()),
        }
    }

    async fn open(&self, greeting: &Greeting) -> Result<Granted, Stop> {
        let (server, round) = (self.server(), (self.attempts - 1) / self.servers.len());
        let mut link = Link::new(server.connect(round).await?, self.max_reply_bytes);
        link.output.extend_from_slice(&greeting.handshake);
        let (ticket, timeout) = Ticket::granted(link.exchange().await?)?.ok_or(End::Expired)?;
        if let Some(initiator) = &self.sasl {
            let principal = format!("zookeeper/{}", server.name());
            link.sasl(initiator.clone(), principal).await?;
        }
        for identity in &greeting.identities {
            link.log_in(identity).await?;
        }
        Ok((link, ticket, timeout))
    }
}

/// The runtime's time, which a test may have paused.
pub(crate) fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

fn no_answer() -> io::Error {
    io::Error::new(ErrorKind::TimedOut, "the server did not answer in time")
}

/// The most calls that are taken between two writes.
const BATCH: usize = 1024;
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_name_whose_server_is_silent_is_tried_again() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = silent.local_addr().unwrap().to_string();
        let timeout = Duration::from_secs(3);
        let builder = crate::Client::builder()
            .session_timeout(timeout)
            .connect_timeout(timeout);
        let twice = async {
            [
                silent.accept().await.unwrap(),
                silent.accept().await.unwrap(),
            ]
        };
        tokio::select! {
            _ = twice => {}
            _ = builder.connect(&address) => panic!("one attempt has taken all the time"),
        }
    }
}
