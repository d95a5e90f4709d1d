//! The driver's last step on the way of [`crate::stopping`]. All clients are released by then, so
//! no more requests come from them.
//!
//! ```text
//! a leader    answers its own clients ──► hands over ───────────────────────────┐
//!                                                                               ├──► flushes, and sends what is left
//! a learner   answers its own clients, and tells its leader whom it has heard ──┘
//! ```

use std::time::{Duration, Instant};

use node_core::limits;
use node_core::member::Event;
use node_core::member::work::Clients;
use node_core::peer::effect::Input;
use node_core::proto::quorum::Packet;
use node_core::zxid::SessionId;
use tokio::sync::mpsc;
use tokio::sync::oneshot;

use super::Driver;
use super::audit::Audit;
use crate::disk::Disk;
use crate::inbox::Message;

/// The state of a driver that was told to end.
pub(super) struct Ending {
    /// The latest time for the flush to begin.
    pub(super) until: Instant,
    /// True until a learner has answered another ping. Only that answer tells the leader of the
    /// clients' last signs of life.
    owes_report: bool,
}

impl Ending {
    /// Notes an input that the server is about to get.
    pub(super) fn note(&mut self, input: &Input) {
        if let Input::Packet { link, packet } = input {
            self.owes_report &= !(link.is_dialled() && matches!(packet, Packet::Ping { .. }));
        }
    }
}

/// The snapshot before a planned stop. Each state has the task that waits for its end.
pub(super) enum LastSnapshot {
    /// One that is under way must end first. It may have begun a minute ago, with a long log behind
    /// it by now.
    Wanted(oneshot::Sender<()>),
    Requested(oneshot::Sender<()>),
}

impl Driver {
    pub(super) fn shorten_log(&mut self) {
        match self
            .last_snapshot
            .take_if(|_| !self.server.is_taking_snapshot())
        {
            Some(LastSnapshot::Wanted(waiter))
                if self.server.has_long_log() || self.has_shrunk() =>
            {
                tracing::info!(
                    "stopping: this server takes a snapshot, so that its next start is quick"
                );
                self.server.request_snapshot();
                self.last_snapshot = Some(LastSnapshot::Requested(waiter));
            }
            Some(LastSnapshot::Wanted(waiter) | LastSnapshot::Requested(waiter)) => drop(waiter),
            None => {}
        }
    }

    pub(super) async fn begin_ending(&mut self) -> anyhow::Result<()> {
        match self.leads() && self.election.is_some() {
            true => tracing::info!("stopping: this server hands over, and flushes its log"),
            false => tracing::info!("stopping: this server flushes its log"),
        }
        self.ending = Some(Ending {
            until: Instant::now() + STOP_TIMEOUT,
            owes_report: !self.leads(),
        });
        self.event(Event::Touched(self.heard())).await
    }

    /// Steps down if this server is to end, and leads. Its own clients are answered first, because
    /// a leader that steps down forgets what they wait for.
    pub(super) async fn go_on_ending(&mut self) -> anyhow::Result<()> {
        let Some(Ending { until, .. }) = self.ending else {
            return Ok(());
        };
        self.clients.close_answered();
        let now = Instant::now();
        let may_wait = until.saturating_duration_since(now) > HANDOVER_TIME;
        if !self.leads() || may_wait && self.owes_answers() {
            return Ok(());
        }
        self.input(Input::Resign).await?;
        self.end_batch(now).await
    }

    /// True if this server is to end and owes nothing, or has tried for long enough.
    pub(super) fn may_end(&self) -> bool {
        self.ending.as_ref().is_some_and(|ending| {
            let owes_report = ending.owes_report && self.server.member().peer().is_serving();
            Instant::now() >= ending.until || !(self.leads() || owes_report || self.owes_answers())
        })
    }

    /// True if clients wait for answers that this server may still be able to give.
    fn owes_answers(&self) -> bool {
        let member = self.server.member();
        let waits_for_commits = member.is_serving() && member.outstanding() > 0;
        // The answers to committed writes may still be among the work.
        waits_for_commits || !self.server.work().is_empty() || !self.requests.is_empty()
    }

    pub(super) async fn end(
        mut self,
        mut messages: mpsc::UnboundedReceiver<Message>,
    ) -> anyhow::Result<()> {
        self.clients.close_all();
        self.audit.iter_mut().for_each(Audit::stopped);
        let disk = self.disk.take();
        // The disk may hang. Meanwhile the connections on this thread send the last packets and
        // answers, and close.
        let disk = tokio::task::spawn_blocking(move || disk.map(Disk::stop));
        let until = Instant::now() + LINGER;
        loop {
            tokio::time::sleep(Duration::from_millis(1)).await;
            self.send_away(&mut messages);
            if disk.is_finished() && (!self.is_talking() || Instant::now() >= until) {
                break;
            }
        }
        disk.await?;
        // Connections on other threads may have ended just now.
        self.send_away(&mut messages);
        let shared = self.shared.clone();
        tokio::task::spawn_blocking(move || shared.journal.write_out()).await?;
        Ok(())
    }

    /// True if the last answers to clients, the last commits of a leader, or lines of the audit log
    /// may still be on their way.
    fn is_talking(&self) -> bool {
        let is_auditing = self.audit.as_ref().is_some_and(Audit::is_writing);
        !self.shared.connections.lock().is_empty() || self.links.are_closing() || is_auditing
    }

    /// Closes the connections of clients that have come too late, and notes those that have ended.
    fn send_away(&mut self, messages: &mut mpsc::UnboundedReceiver<Message>) {
        while let Ok(message) = messages.try_recv() {
            match message {
                Message::Connect(connection, _) => connection.close(),
                Message::Closed(connection) if connection.session() != SessionId(0) => {
                    self.note_departure(&connection)
                }
                Message::Peer(Input::LinkDown(link)) => self.links.ended(link),
                _ => {}
            }
        }
    }
}

/// How long a leader waits until its last proposals are committed and the others know that.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The end of that time, in which it accepts no more proposals even if its own clients still wait
/// for answers.
const HANDOVER_TIME: Duration = Duration::from_secs(3);

const LINGER: Duration = Duration::from_millis(limits::LINGER_MS);

/// How long the driver may go on after it was told to end. It ends earlier, unless it waits for a
/// disk that hangs.
pub(crate) const END_TIMEOUT: Duration = STOP_TIMEOUT.saturating_add(LINGER);
