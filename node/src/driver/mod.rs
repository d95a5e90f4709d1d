//! The loop that owns the server. [`Server`] decides; this passes it what happens, and carries out
//! the steps that come back: sockets, disk, clock.
//!
//! Messages are handled in batches. Packets are sent at the end of each, and then the work on the
//! replica is done.

mod apply;
mod audit;
mod catch_up;
mod clients;
mod deletions;
mod effects;
mod ending;
mod fair_queue;
mod gauges;
mod links;
mod live;
mod memory;
mod mismatch;
mod move_leader;
mod pacing;
mod persist;
mod replacement;
mod requests;
mod sessions;
mod site_requests;
mod trace;

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::anyhow;
use node_core::limits;
use node_core::member::{Clock, Event as MemberEvent};
use node_core::peer::effect::{Effect, Input, LinkId, LogCommand};
use node_core::proto::data::SessionTimeout;
use node_core::proto::election::PeerState;
use node_core::proto::quorum::Packet;
use node_core::replica::Replica;

use node_core::replica::watch::ConnectionId;
use node_core::server::{DiskReport, Event, Output, Server, Step};
use node_core::zxid::{SessionId, Time};
use tokio::sync::mpsc;
use tokio::time::Sleep;

use crate::clients::unanswered::Write;
use crate::disk::Disk;
use crate::inbox::{Message, Report};
use crate::net::election::ElectionCommand;
use crate::shared::Shared;
use crate::storage::log_writer::DiskState;
use crate::threads;
use audit::Audit;
use clients::LocalClients;
pub(crate) use ending::END_TIMEOUT;
use ending::{Ending, LastSnapshot};
use gauges::Gauges;
use links::Links;
use memory::Memory;
use mismatch::MismatchNote;
use pacing::Pacing;
use requests::Requests;
use site_requests::SiteRequests;
use trace::Trace;

/// The loop and its surroundings; see the module.
pub struct Driver {
    server: Server,
    shared: Arc<Shared>,
    /// `None` for an observer that keeps no data.
    disk: Option<Disk>,
    /// Commands for the election port; `None` for a standalone server.
    election: Option<mpsc::UnboundedSender<ElectionCommand>>,
    report: Report,
    /// Start of the driver's clock.
    started: Instant,
    /// The time of the current message.
    clock: Clock,
    links: Links,
    clients: LocalClients,
    requests: Requests,
    site_requests: SiteRequests,
    pacing: Pacing,
    memory: Memory,
    mismatch: MismatchNote,
    gauges: Gauges,
    trace: Trace,
    /// `None` if there is no audit log.
    audit: Option<Audit>,
    /// `None` unless the process is about to end.
    ending: Option<Ending>,
    last_snapshot: Option<LastSnapshot>,
    /// The steps of an event. Kept for its memory.
    output: Output,
    /// Lets the other tasks of this thread run while there is always another message.
    time_slice: threads::TimeSlice,
    /// The backlog being timed for [`limits::BACKLOG`]: the work items left, and the time spent so
    /// far.
    backlog: (usize, Duration),
    /// The unanswered writes of closed connections. They still take up memory, here or on the
    /// leader.
    abandoned: Vec<(SessionId, ConnectionId, Vec<Write>)>,
    departures: sessions::Departures,
}

impl Driver {
    /// Puts the parts together. `started` is the start of the clock that the server's times count
    /// from. Fails if the audit log cannot be opened.
    pub fn new(
        server: Server,
        shared: Arc<Shared>,
        disk: Option<Disk>,
        election: Option<mpsc::UnboundedSender<ElectionCommand>>,
        report: Report,
        started: Instant,
    ) -> anyhow::Result<Self> {
        shared.configure(&mut shared.replica.write());
        sessions::note_server(&shared, zoo::sessions::Event::Started, "");
        let audit = shared.config.audit.as_ref();
        let budget = shared.status.lock().memory.budget;
        let peak = shared.replica.read().tree().replayed_peak();
        Ok(Self {
            audit: audit.map(|audit| Audit::open(audit, &shared)).transpose()?,
            mismatch: MismatchNote::recall(disk.as_ref(), &shared.metrics)?,
            server,
            disk,
            election,
            started,
            clock: clock(started),
            links: Links::new(report.clone(), budget),
            clients: LocalClients::new(shared.clone()),
            requests: Requests::default(),
            site_requests: SiteRequests::default(),
            pacing: Pacing::default(),
            memory: Memory::new(budget, peak),
            gauges: Gauges::default(),
            trace: Trace::default(),
            ending: None,
            last_snapshot: None,
            output: Output::default(),
            time_slice: threads::TimeSlice::new(limits::BATCH_TIME),
            backlog: (0, Duration::ZERO),
            abandoned: Vec::new(),
            departures: Default::default(),
            shared,
            report,
        })
    }

    /// Sends messages to this driver.
    #[must_use]
    pub fn report(&self) -> &Report {
        &self.report
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Runs until the process is told to stop, or until an error ends it.
    pub async fn run(
        mut self,
        mut messages: mpsc::UnboundedReceiver<Message>,
    ) -> anyhow::Result<()> {
        self.audit.iter().for_each(Audit::started);
        self.divide_memory();
        // The history can hold a later configuration than the files.
        let members = self.server.member().peer().last_seen_config();
        self.elect(ElectionCommand::Members((**members).clone()));
        self.input(Input::Tick).await?;
        self.end_batch(Instant::now()).await?;
        let mut batch = Vec::with_capacity(limits::BATCH_MESSAGES);
        let mut tick = pin!(tokio::time::sleep(Duration::ZERO));
        let mut paced = pin!(tokio::time::sleep(Duration::ZERO));
        while !self.may_end() {
            set_timer(tick.as_mut(), self.deadline());
            let waits = self
                .pacing
                .deadline()
                .inspect(|end| set_timer(paced.as_mut(), *end))
                .is_some();
            let begun = tokio::select! {
                _ = messages.recv_many(&mut batch, limits::BATCH_MESSAGES) => self.messages(batch.drain(..)).await?,
                () = &mut paced, if waits => self.messages(std::iter::empty()).await?,
                () = &mut tick => {
                    // Process what has arrived before judging anybody by silence.
                    let arrived = std::iter::from_fn(|| messages.try_recv().ok());
                    let begun = self.messages(arrived.take(limits::BATCH_MESSAGES)).await?;
                    self.clock = clock(self.started);
                    self.input(Input::Tick).await?;
                    begun
                }
            };
            self.end_batch(begun).await?;
            self.go_on_ending().await?;
        }
        self.end(messages).await
    }

    fn deadline(&self) -> Instant {
        let due = self.started + Duration::from_millis(self.server.member().next_deadline().0);
        if self.has_more_to_do() {
            // Keep an overdue deadline: it fires at once. A timer set to now takes a millisecond,
            // so messages would starve it.
            return due.min(Instant::now());
        }
        let due = due.min(Instant::now() + Duration::from_secs(60));
        let disk = self.disk.as_ref().and_then(Disk::look_again_at);
        disk.into_iter()
            .chain(self.ending.as_ref().map(|it| it.until))
            .fold(due, Instant::min)
    }

    fn leads(&self) -> bool {
        self.server.member().peer().state() == PeerState::Leading
    }

    fn has_more_to_do(&self) -> bool {
        !self.server.work().is_empty()
            || self.site_requests.has_next(self.room_for_sites())
            || !self.requests.is_empty() && !self.pacing.has_held_requests()
    }

    /// Handles messages, and then some requests. Returns when the current batch began, which is
    /// still to be ended.
    async fn messages(
        &mut self,
        messages: impl Iterator<Item = Message>,
    ) -> anyhow::Result<Instant> {
        let mut begun = Instant::now();
        // Each further proposal would only wait in memory, at several times the size of its
        // request.
        let is_behind = self.leads() && !(self.server.work().is_empty() && self.has_room_for_log());
        for message in messages {
            self.message(message, &mut begun).await?;
            self.end_batch_if_long(&mut begun).await?;
        }
        self.take_site_requests(&mut begun).await?;
        self.take_requests(is_behind).await?;
        Ok(begun)
    }

    async fn end_batch_if_long(&mut self, begun: &mut Instant) -> anyhow::Result<()> {
        if begun.elapsed() >= limits::BATCH_TIME {
            self.end_batch(*begun).await?;
            *begun = Instant::now();
            self.clock = clock(self.started);
        }
        Ok(())
    }

    /// Handles a message. It can hold hundreds of packets, and so take several batches.
    async fn message(&mut self, message: Message, begun: &mut Instant) -> anyhow::Result<()> {
        self.clock = clock(self.started);
        match message {
            Message::Peer(input) => {
                if let Input::LinkDown(link) = input {
                    self.links.ended(link);
                    self.site_requests.link_ended(link);
                }
                self.input(input).await?;
            }
            Message::LinkUp(id, link) => {
                self.links.opened(id, link);
                self.input(Input::LinkUp(id)).await?;
            }
            Message::Packets(link, packets) => self.packets(link, packets, begun).await?,
            Message::SitePackets(batch) => self.site_requests.push(batch),
            Message::SnapshotReceived {
                link,
                zxid,
                received,
            } => self.snapshot_received(link, zxid, received).await?,
            Message::Connect(connection, _) if self.ending.is_some() => connection.close(),
            Message::Connect(connection, request) => {
                self.requests.push_handshake(connection.id, request)
            }
            Message::Writes(connection, writes) => self.requests.push_writes(connection, writes),
            Message::Closed(connection) => self.closed(connection).await?,
            Message::Disk(report) => {
                if let DiskReport::Flushed(zxid) = report {
                    self.trace.flushed(zxid, Instant::now());
                }
                self.event(report).await?;
            }
            Message::CheckDisk => {}
            Message::Failed(error) => return Err(error),
            Message::MoveLeader(to, refusal) => self.move_leader(to, refusal).await?,
            Message::Configured(live) => self.configure(live),
            Message::SitePromoted => self.hold_writes_if_due(),
            Message::MemoryLimit(bytes) => self.resize(bytes),
            Message::AskForRoom(reader) => self.memory.waiting.push(reader),
            Message::Snapshot => self.server.request_snapshot(),
            Message::Purge => self.disk.iter().for_each(Disk::purge),
            Message::ShortenLog(waiter) => {
                self.last_snapshot = self.disk.as_ref().map(|_| LastSnapshot::Wanted(waiter));
                self.input(Input::Stopping).await?;
            }
            Message::Stop => self.begin_ending().await?,
        }
        Ok(())
    }

    async fn packets(
        &mut self,
        link: LinkId,
        packets: Vec<Packet>,
        begun: &mut Instant,
    ) -> anyhow::Result<()> {
        self.time_packets(link, &packets);
        let master_batch = self.time_master_batch(&packets);
        if packets.iter().any(|packet| packet.is_of_client()) {
            self.input(Input::SignOfLife(link)).await?;
        }
        let mut packets = packets.into_iter();
        while let Some(input) = self.server.member().peer().next_input(link, &mut packets) {
            match input {
                Input::Packet { packet, .. } if packet.is_of_client() => {
                    self.queue_packet(link, packet)
                }
                input => {
                    self.input(input).await?;
                    self.end_batch_if_long(begun).await?;
                }
            }
        }
        master_batch.inspect(|it| it.end(&self.shared.metrics));
        Ok(())
    }

    /// Stops counting the writes of closed connections that are committed or lost.
    fn release_abandoned(&mut self) {
        let member = self.server.member();
        // The audit log must see their transactions first.
        let has_work = self.audit.is_some() && !self.server.work().is_empty();
        let is_done =
            |(session, ..): &mut (SessionId, _, _)| !has_work && !member.has_abandoned(*session);
        for (session, connection, writes) in self.abandoned.extract_if(.., is_done) {
            writes
                .iter()
                .for_each(|write| self.shared.intake.outstanding.answered(write));
            self.audit
                .iter_mut()
                .for_each(|it| it.lost(session, connection));
        }
    }

    async fn input(&mut self, input: Input) -> anyhow::Result<()> {
        if self
            .server
            .asks_for_activity(&input, || time_since(self.started))
        {
            let sessions = self.heard();
            self.event(MemberEvent::Touched(sessions)).await?;
        }
        if let Some(ending) = &mut self.ending {
            ending.note(&input);
        }
        self.event(input).await
    }

    /// The sessions whose clients were heard since the last call.
    fn heard(&self) -> Vec<SessionTimeout> {
        let connections = self.shared.connections.lock();
        let mut ended = self.shared.last_touches.lock();
        let open = connections.values().filter_map(|c| c.take_touch());
        ended.drain(..).chain(open).collect()
    }

    /// Passes an event to the server, and carries out what follows from it.
    async fn event(&mut self, event: impl Into<Event>) -> anyhow::Result<()> {
        let mut output = std::mem::take(&mut self.output);
        output.then = Some(event.into());
        self.finish(output).await
    }

    /// Carries out steps, and then the events that follow from them.
    async fn finish(&mut self, mut output: Output) -> anyhow::Result<()> {
        loop {
            for step in output.steps.drain(..) {
                match step {
                    // Most steps are of these kinds, and need no future.
                    Step::Effect(Effect::Send { link, packet }) => self.send(link, &packet),
                    Step::Log(command) => self.log(command)?,
                    step => self.step(step).await?,
                }
            }
            let Some(event) = output.then.take() else {
                break;
            };
            self.server
                .step(self.clock, event, &self.shared.replica.read(), &mut output);
        }
        self.output = output;
        Ok(())
    }

    fn log(&mut self, command: LogCommand) -> anyhow::Result<()> {
        if let LogCommand::Append(proposal) = &command {
            self.gauges.logged.add(proposal.data.len());
        }
        self.disk()?.carry_out(command);
        Ok(())
    }

    /// Passes the appends of this batch to the log's thread, unless they are to wait.
    fn submit(&mut self, now: Instant) {
        let member = self.server.member();
        let may_wait = member.is_serving() && member.peer().state() == PeerState::Observing;
        let disk = self.disk.as_ref().filter(|_| may_wait);
        if !self.pacing.holds_appends(now, disk.map(Disk::append_bytes)) {
            self.disk.iter_mut().for_each(Disk::submit);
        }
    }

    async fn step(&mut self, step: Step) -> anyhow::Result<()> {
        match step {
            Step::Perform(work) => self.perform(work),
            Step::Effect(effect) => self.effect(effect).await?,
            Step::Log(command) => self.log(command)?,
            Step::InstallReplacement(zxid) => self.disk()?.install(zxid),
            Step::TakeSnapshot => self.disk()?.take_snapshot(),
            Step::Reload => self.reload().await?,
            Step::Clear => {
                let empty = Replica::new(self.shared.tree_options);
                self.shared.replace_replica(empty);
            }
        }
        Ok(())
    }

    fn disk(&mut self) -> anyhow::Result<&mut Disk> {
        self.disk.as_mut().ok_or_else(no_disk)
    }

    async fn end_batch(&mut self, mut begun: Instant) -> anyhow::Result<()> {
        self.watch_the_disk().await?;
        self.shorten_log();
        // Packets go first, so that other servers do not wait for pings while this one applies a
        // lot.
        self.count_logged();
        self.links.wake();
        self.submit(begun);
        // They are sent by tasks of this thread.
        let took = begun.elapsed();
        self.trace_batch(begun + took);
        if self.time_slice.end_if_long().await {
            self.shared.metrics.counted.turn.time(took);
            begun = Instant::now();
        }
        self.clock = clock(self.started);
        let until = Instant::now() + 2 * limits::BATCH_TIME;
        loop {
            let mut output = std::mem::take(&mut self.output);
            self.server
                .end_batch(self.clock, limits::BATCH_CHANGES, &mut output);
            for step in output.steps.drain(..) {
                match step {
                    Step::Perform(work) => self.perform_until(until, work),
                    step => self.step(step).await?,
                }
            }
            self.output = output;
            if self.server.work().is_empty() || Instant::now() >= until {
                break;
            }
        }
        self.release_abandoned();
        self.watch_the_memory(until);
        self.publish();
        self.shared.metrics.counted.turn.time(begun.elapsed());
        Ok(())
    }

    /// Tells the peer if the disk stops working or works again, and logs that for a person.
    async fn watch_the_disk(&mut self) -> anyhow::Result<()> {
        let Some(disk) = &mut self.disk else {
            return Ok(());
        };
        let state = disk.log_stats().disk_state();

        if state == DiskState::Works {
            disk.flush_epochs_if_due();
            if disk.has_epochs_to_write() {
                self.save_on_disk(Disk::write_epochs).await?;
            }
        }
        let was = std::mem::replace(&mut self.shared.status.lock().disk, state);
        if state == was {
            let leaves = state != DiskState::Works && !self.has_room_for_log();
            return if leaves {
                self.input(Input::DiskOverrun).await
            } else {
                Ok(())
            };
        }
        match state {
            DiskState::Works => tracing::info!("the disk works again, and this server goes on"),
            state => tracing::error!(
                "the disk {}: this server logs and acknowledges nothing until it works again, and then goes on by itself",
                state.word()
            ),
        }
        self.input(Input::DiskBlocked(state != DiskState::Works))
            .await
    }
}

/// Moves a timer. Most batches leave it where it is, which saves a system call.
fn set_timer(timer: Pin<&mut Sleep>, to: Instant) {
    if timer.deadline().into_std() != to {
        timer.reset(to.into());
    }
}

fn clock(started: Instant) -> Clock {
    let wall = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis());
    Clock {
        now: time_since(started),
        wall_ms: i64::try_from(wall).unwrap_or(i64::MAX),
    }
}

fn time_since(started: Instant) -> Time {
    Time(u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX))
}

fn no_disk() -> anyhow::Error {
    anyhow!("this server has no disk in use, but the protocol asks for one")
}
