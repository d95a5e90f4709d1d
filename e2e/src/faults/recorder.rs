//! Sessions that record every request and reply for the history checker. They read, write and watch
//! the same few nodes, and create ephemeral ones. They also lose their connections, and are closed
//! or left to expire. If a reply does not arrive, the outcome stays unknown.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::{Buf, Bytes};
use node_core::jute::Reader;
use node_core::proto::client::{Request as Ask, SetWatches};
use node_core::zxid::Zxid;
use node_history::{Event, Reply};

use super::calls::{self, Choice, Known, ROOT};
use crate::client::{Client, ConnectError, Request, code, flags};
use crate::roaming::{RETRY, Roaming};
use fastrand::Rng;

/// Short, so that sessions expire within a run. Servers grant at least two ticks.
const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Debug)]
struct Shared {
    addresses: Vec<SocketAddr>,
    pace: Duration,
    stop: AtomicBool,
    hush: AtomicBool,
    history: Mutex<Vec<Event>>,
    next_op: AtomicU64,
    next_value: AtomicU64,
    /// Error codes that the checker does not know, with their number. The outcome of these requests
    /// stays unknown.
    odd: Mutex<BTreeMap<i32, usize>>,
}

impl Shared {
    fn note(&self, event: Event) -> usize {
        let mut history = self.history.lock().expect("no holder of this lock panics");
        history.push(event);
        history.len() - 1
    }

    fn stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// Running clients that record their requests and replies.
#[derive(Debug)]
pub struct Recorder {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

/// Result of the recording.
#[derive(Debug)]
pub struct Recorded {
    /// All events in the order in which they were recorded.
    pub history: Vec<Event>,
    /// Error codes that no healthy server returns, with their number.
    pub odd: BTreeMap<i32, usize>,
}

impl Recorder {
    /// Starts `count` clients, with a pause of `pace` between the steps of each client.
    pub fn start(
        addresses: &[SocketAddr],
        count: usize,
        pace: Duration,
        seed: u64,
    ) -> Result<Self> {
        let mut client = Client::connect(addresses[0], SESSION_TIMEOUT)?;
        let open = [node_core::proto::data::Acl::open()];
        let reply = client.call(&Request::create(ROOT, b"", &open, flags::PERSISTENT))?;
        ensure!(reply.err == 0, "cannot create {ROOT}: error {}", reply.err);
        client.close()?;
        let shared = Arc::new(Shared {
            addresses: addresses.to_vec(),
            pace,
            stop: AtomicBool::new(false),
            hush: AtomicBool::new(false),
            history: Mutex::default(),
            next_op: AtomicU64::new(1),
            next_value: AtomicU64::new(1),
            odd: Mutex::default(),
        });
        let thread = |number: usize| {
            let shared = Arc::clone(&shared);
            let random = Rng::with_seed(seed.wrapping_mul(1000) + number as u64);
            std::thread::spawn(move || Recording::new(&shared, number, random).run())
        };
        let threads = (0..count).map(thread).collect();
        Ok(Self { shared, threads })
    }

    /// Pauses all clients (true) or resumes them (false). Paused clients keep their sessions.
    pub fn hush(&self, hush: bool) {
        self.shared.hush.store(hush, Ordering::Relaxed);
    }

    /// Number of events recorded so far.
    #[must_use]
    pub fn events(&self) -> usize {
        let history = self.shared.history.lock();
        history.expect("no holder of this lock panics").len()
    }

    /// Stops all clients and returns what they have recorded.
    #[must_use]
    pub fn stop(self) -> Recorded {
        self.shared.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().expect("a recording client does not panic");
        }
        let take =
            |history: &Mutex<Vec<Event>>| std::mem::take(&mut *history.lock().expect("no panic"));
        let history = take(&self.shared.history);
        let odd = self
            .shared
            .odd
            .lock()
            .expect("no holder of this lock panics")
            .clone();
        Recorded { history, odd }
    }
}

struct Recording<'a> {
    shared: &'a Shared,
    random: Rng,
    roaming: Roaming,
    /// True if the client sets its watches again on a new connection. Otherwise it forgets them.
    rewatches: bool,
    /// The client's watches by path. True if the watch waits for a node that does not exist.
    watches: BTreeMap<String, bool>,
    known: Known,
    /// The client stays disconnected until this time, so that its session expires.
    silent_until: Option<Instant>,
}

/// Reason for the end of a connection.
enum End {
    /// The connection broke, or the client left it on purpose.
    Broken,
    /// The session was closed.
    Closed,
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> Self {
        Self::Broken
    }
}

impl<'a> Recording<'a> {
    fn new(shared: &'a Shared, number: usize, random: Rng) -> Self {
        Self {
            shared,
            random,
            roaming: Roaming::new(number, SESSION_TIMEOUT),
            rewatches: number.is_multiple_of(2),
            watches: BTreeMap::new(),
            known: Known::default(),
            silent_until: None,
        }
    }

    fn run(mut self) {
        while !self.shared.stopped() {
            let silent = self
                .silent_until
                .is_some_and(|until| Instant::now() < until);
            let client = if silent { None } else { self.connect() };
            let Some(mut client) = client else {
                std::thread::sleep(RETRY);
                continue;
            };
            self.silent_until = None;
            let end = self.serve(&mut client);
            self.shared.note(Event::Disconnected {
                session: client.session().id,
                forgets_watches: !self.rewatches,
            });
            if !self.rewatches {
                self.watches.clear();
            }
            match end {
                End::Broken => self.roaming.keep(&client),
                End::Closed => self.forget(),
            }
        }
    }

    fn forget(&mut self) {
        self.roaming.forget();
        self.watches.clear();
        self.known = Known::default();
    }

    fn connect(&mut self) -> Option<Client> {
        let earlier = self.roaming.session().map(|session| session.id);
        let connected = self.roaming.connect(&self.shared.addresses);
        match (&connected, earlier) {
            (Ok(client), _) => {
                let session = client.session().id;
                self.shared.note(Event::Connected { session });
            }
            (Err(ConnectError::Expired), Some(session)) => {
                self.shared.note(Event::Expired { session });
                self.forget();
            }
            (Err(_), _) => {}
        }
        connected.ok()
    }

    /// Uses a connection until it ends.
    fn serve(&mut self, client: &mut Client) -> End {
        let again = self.watch_again(client);
        let end = again.and_then(|()| {
            loop {
                self.step(client)?;
            }
        });
        match end {
            Ok(never) => never,
            Err(end) => end,
        }
    }

    fn watch_again(&mut self, client: &mut Client) -> Result<(), End> {
        if self.watches.is_empty() {
            return Ok(());
        }
        let those = |waiting: bool| {
            let watches = self.watches.iter().filter(|(_, waits)| **waits == waiting);
            watches.map(|(path, _)| path.clone()).collect()
        };
        let watches = SetWatches {
            relative_zxid: Zxid(client.session().last_zxid),
            data: those(false),
            exist: those(true),
            child: Vec::new(),
        };
        let reply = client.call(&Request::of(&Ask::SetWatches(watches)))?;
        self.note_fired(client);
        if reply.err == 0 {
            Ok(())
        } else {
            Err(End::Broken)
        }
    }

    /// Sends a few requests at once. Sometimes it leaves the connection, closes the session or lets
    /// it expire instead.
    fn step(&mut self, client: &mut Client) -> Result<(), End> {
        if self.shared.stopped() {
            return Err(End::Broken);
        }
        std::thread::sleep(self.shared.pace);
        if self.shared.hush.load(Ordering::Relaxed) {
            return Ok(());
        }
        match self.random.u64(..400) {
            0 => {
                let silence = client.timeout() * 3 / 2 + Duration::from_secs(1);
                self.silent_until = Some(Instant::now() + silence);
                return Err(End::Broken);
            }
            1 => {
                self.ask(client, vec![Choice::close()])?;
                return Err(End::Closed);
            }
            2..6 => return Err(End::Broken),
            _ => {}
        }
        let count = 1 + self.random.u64(..3);
        let value = || self.shared.next_value.fetch_add(1, Ordering::Relaxed);
        let choices = (0..count).map(|_| calls::choose(&mut self.random, &mut self.known, value));
        let choices = choices.collect();
        self.ask(client, choices)
    }

    fn ask(&mut self, client: &mut Client, choices: Vec<Choice>) -> Result<(), End> {
        let session = client.session().id;
        let mut places = Vec::new();
        for choice in &choices {
            let op = self.shared.next_op.fetch_add(1, Ordering::Relaxed);
            let call = choice.call.clone();
            places.push((op, self.shared.note(Event::Invoke { op, session, call })));
        }
        let requests: Vec<Request> = choices
            .iter()
            .map(|choice| choice.request.clone())
            .collect();
        client.send(&requests)?;
        for (choice, (op, place)) in choices.iter().zip(places) {
            let reply = client.receive()?;
            self.note_fired(client);
            if matches!(reply.err, code::SESSION_EXPIRED | code::SESSION_MOVED) {
                return Err(End::Broken);
            }
            let Some(answer) = calls::answer(choice, &reply) else {
                let mut odd = self
                    .shared
                    .odd
                    .lock()
                    .expect("no holder of this lock panics");
                *odd.entry(reply.err).or_default() += 1;
                return Err(End::Broken);
            };
            if let Some(call) = answer.really {
                let mut history = self
                    .shared
                    .history
                    .lock()
                    .expect("no holder of this lock panics");
                history[place] = Event::Invoke { op, session, call };
            }
            if let Some((path, waits)) = answer.watches {
                self.watches.insert(path, waits);
            }
            self.known.learn(choice, &answer.result);
            let (zxid, result) = (reply.zxid, answer.result);
            self.shared.note(Event::Return { op, zxid, result });
        }
        Ok(())
    }

    /// Records the watch events that arrived before the last reply.
    fn note_fired(&mut self, client: &mut Client) {
        let session = client.session().id;
        for event in client.events.drain(..) {
            if let Some(path) = fired(event) {
                self.watches.remove(&path);
                self.shared.note(Event::Fired { session, path });
            }
        }
    }
}

/// The path of a watch event. `None` if the event is about the connection's state.
fn fired(mut event: Bytes) -> Option<String> {
    if event.remaining() < 8 {
        return None;
    }
    let kind = event.get_i32();
    let _state = event.get_i32();
    let path = Reader::new(event).read().ok()?;
    (kind > 0).then_some(path)
}

/// True if there is any real answer. A history without answers proves nothing.
#[must_use]
pub fn answered(history: &[Event]) -> bool {
    let real = |event: &Event| matches!(event, Event::Return { result: Ok(reply), .. } if *reply != Reply::Done);
    history.iter().any(real)
}
