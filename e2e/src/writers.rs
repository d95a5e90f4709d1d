//! Sessions that write without pause and log every acknowledgement, whatever happens to the
//! servers.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use node_core::proto::data::Acl;

use crate::ack::{self, COUNTERS, Entry, Log, Outcome, Write};
use crate::client::{Client, ConnectError, Reply, Request, code, flags};
use crate::outage::Acknowledged;
use crate::roaming::{RETRY, Roaming};
use fastrand::Rng;

const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
const PING_EVERY: Duration = Duration::from_secs(1);
const BATCH: u64 = 8;
const LIVE_NODES: usize = 200;
/// Pause between batches. The load should be steady, but not fill the disk.
const PACE: Duration = Duration::from_millis(10);

/// State shared by all writers of a load.
#[derive(Debug)]
struct Shared {
    /// The members that each writer may connect to.
    addresses: RwLock<Vec<Vec<SocketAddr>>>,
    stop: AtomicBool,
    hush: AtomicBool,
    pace: Duration,
    acknowledged: Arc<Acknowledged>,
}

/// A running load of writes.
#[derive(Debug)]
pub struct Writers {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<Result<Log>>>,
}

impl Writers {
    /// Creates the writers' folders and starts `count` sessions, spread over the members.
    pub fn start(addresses: &[SocketAddr], count: usize) -> Result<Self> {
        Self::start_paced(addresses, count, PACE)
    }

    /// Like [`Writers::start`], with a different pause between the batches of a session.
    pub fn start_paced(addresses: &[SocketAddr], count: usize, pace: Duration) -> Result<Self> {
        Self::start_apart(&vec![addresses.to_vec(); count], pace)
    }

    /// Starts a session for each list of members, which connects to no others.
    pub fn start_apart(addresses: &[Vec<SocketAddr>], pace: Duration) -> Result<Self> {
        let (first, count) = (addresses.iter().flatten().next(), addresses.len());
        prepare(*first.context("the ensemble has no members")?, count)?;
        let shared = Arc::new(Shared {
            addresses: RwLock::new(addresses.to_vec()),
            stop: AtomicBool::new(false),
            hush: AtomicBool::new(false),
            pace,
            acknowledged: Arc::default(),
        });
        let thread = |writer| {
            let shared = Arc::clone(&shared);
            std::thread::spawn(move || Writer::new(writer, &shared).run())
        };
        let threads = (0..count).map(thread).collect();
        Ok(Self { shared, threads })
    }

    /// The times at which writes were acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> Arc<Acknowledged> {
        Arc::clone(&self.shared.acknowledged)
    }

    /// Waits until `count` more batches are acknowledged.
    pub fn wait_progress(&self, count: usize, max_wait: Duration) -> Result<()> {
        let goal = self.shared.acknowledged.count() + count;
        crate::servers::wait_for("writes to continue", max_wait, || {
            ensure!(
                !self.threads.iter().any(JoinHandle::is_finished),
                "a writer stopped unexpectedly"
            );
            Ok((self.shared.acknowledged.count() >= goal).then_some(()))
        })
    }

    /// Pauses all writers (true) or resumes them (false). Paused writers keep their sessions.
    pub fn hush(&self, hush: bool) {
        self.shared.hush.store(hush, Ordering::Relaxed);
    }

    /// Replaces the members' addresses. Writers use the new ones from their next connection on.
    pub fn set_addresses(&self, addresses: &[SocketAddr]) {
        self.set_addresses_apart(&vec![addresses.to_vec(); self.threads.len()]);
    }

    /// Like [`Writers::set_addresses`], with a list for each writer.
    pub fn set_addresses_apart(&self, addresses: &[Vec<SocketAddr>]) {
        *self
            .shared
            .addresses
            .write()
            .expect("no holder of this lock panics") = addresses.to_vec();
    }

    /// Stops the load and returns the writers' logs. Each writer closes its session.
    pub fn stop(self) -> Result<Vec<Log>> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let join =
            |thread: JoinHandle<Result<Log>>| thread.join().expect("a writer does not panic");
        self.threads.into_iter().map(join).collect()
    }
}

fn prepare(address: SocketAddr, count: usize) -> Result<()> {
    let mut client = Client::connect(address, SESSION_TIMEOUT)?;
    let mut make = |path: &str, acl: &[Acl]| -> Result<()> {
        let reply = client.call(&Request::create(path, b"0", acl, flags::PERSISTENT))?;
        ensure!(
            matches!(reply.err, 0 | code::NODE_EXISTS),
            "cannot create {path}: error {}",
            reply.err
        );
        Ok(())
    };
    make(ack::ROOT, &[Acl::open()])?;
    for writer in 0..count {
        make(&ack::folder(writer), &[Acl::open()])?;
        (0..COUNTERS)
            .try_for_each(|counter| make(&ack::counter(writer, counter), &[Acl::open()]))?;
    }
    client.close()?;
    Ok(())
}

struct Writer<'a> {
    shared: &'a Shared,
    random: Rng,
    log: Log,
    roaming: Roaming,
    pinged: Instant,
    number: u64,
    batch: u64,
    live: Vec<String>,
    /// The last acknowledged value of each counter.
    counters: [u64; COUNTERS as usize],
}

impl<'a> Writer<'a> {
    fn new(writer: usize, shared: &'a Shared) -> Self {
        Self {
            shared,
            random: Rng::with_seed(writer as u64 + 1),
            log: Log {
                writer,
                ..Log::default()
            },
            roaming: Roaming::new(writer, SESSION_TIMEOUT),
            pinged: Instant::now(),
            number: 0,
            batch: 0,
            live: Vec::new(),
            counters: [0; COUNTERS as usize],
        }
    }

    fn run(mut self) -> Result<Log> {
        while !self.stopped() {
            let Some(mut client) = self.connect() else {
                std::thread::sleep(RETRY);
                continue;
            };
            while !self.stopped() && self.step(&mut client).is_ok() {
                std::thread::sleep(self.shared.pace);
            }
            self.roaming.keep(&client);
            if self.stopped() {
                // If this fails, the session expires by itself. It has no ephemeral nodes.
                let _ = client.close();
            }
        }
        Ok(self.log)
    }

    fn step(&mut self, client: &mut Client) -> std::io::Result<()> {
        if !self.hushed() {
            return self.write_batch(client);
        }
        // On a busy machine, a pause can outlast the session's timeout.
        if self.pinged.elapsed() >= PING_EVERY {
            self.pinged = Instant::now();
            client.ping()?;
        }
        Ok(())
    }

    fn stopped(&self) -> bool {
        self.shared.stop.load(Ordering::Relaxed)
    }

    fn hushed(&self) -> bool {
        self.shared.hush.load(Ordering::Relaxed)
    }

    fn connect(&mut self) -> Option<Client> {
        let addresses = self.shared.addresses.read();
        let addresses = addresses.expect("no holder of this lock panics")[self.log.writer].clone();
        let returns = self.roaming.session().is_some();
        let connected = self.roaming.connect(&addresses);
        match &connected {
            Ok(_) => self.log.reconnects += usize::from(returns),
            Err(ConnectError::Expired) => self.log.expired += 1,
            Err(ConnectError::Io(_)) => {}
        }
        connected.ok()
    }

    /// Sends a batch of writes and one read, and logs the outcomes. After an error, the writer must
    /// reconnect.
    fn write_batch(&mut self, client: &mut Client) -> std::io::Result<()> {
        self.batch += 1;
        let begun = Instant::now();
        let writes: Vec<(u64, Write)> = (0..BATCH).map(|place| self.choose(place)).collect();
        let read = self.random.u64(..COUNTERS);
        let folder = ack::folder(self.log.writer);
        let mut requests: Vec<Request> = writes
            .iter()
            .map(|write| self.request(&folder, write))
            .collect();
        requests.push(Request::get(&ack::counter(self.log.writer, read)));
        let mut result = client.send(&requests);
        let mut last_zxid = client.session().last_zxid;
        for (number, write) in writes {
            let reply = result
                .as_ref()
                .map_err(|_| ())
                .and_then(|()| client.receive().map_err(|_| ()));
            let outcome = match reply {
                Ok(reply) => self.outcome(number, &write, &reply, &mut last_zxid),
                Err(()) => None,
            };
            if outcome.is_none() {
                result = Err(std::io::ErrorKind::ConnectionAborted.into());
            }
            let outcome = outcome.unwrap_or(Outcome::Unknown);
            self.log.entries.push(Entry {
                number,
                batch: self.batch,
                write,
                outcome,
            });
        }
        result?;
        self.shared.acknowledged.after(begun);
        let reply = client.receive()?;
        self.check_read(read, &reply, last_zxid);
        Ok(())
    }

    fn choose(&mut self, place: u64) -> (u64, Write) {
        self.number += 1;
        let write = match place {
            0 | 1 => Write::Create,
            2 | 3 if self.live.len() > LIVE_NODES => {
                let index = self.random.usize(..self.live.len());
                Write::Delete {
                    path: self.live.swap_remove(index),
                }
            }
            _ => Write::Set {
                counter: self.random.u64(..COUNTERS),
            },
        };
        (self.number, write)
    }

    fn request(&self, folder: &str, (number, write): &(u64, Write)) -> Request {
        let data = number.to_string();
        match write {
            Write::Create => Request::create(
                &format!("{folder}/n-"),
                data.as_bytes(),
                &[Acl::open()],
                flags::SEQUENTIAL,
            ),
            Write::Set { counter } => Request::set(
                &ack::counter(self.log.writer, *counter),
                data.as_bytes(),
                -1,
            ),
            Write::Delete { path } => Request::delete(path),
        }
    }

    /// Determines the outcome of a write from its reply. Returns `None` if this server no longer
    /// serves the session.
    fn outcome(
        &mut self,
        number: u64,
        write: &Write,
        reply: &Reply,
        last_zxid: &mut i64,
    ) -> Option<Outcome> {
        if matches!(reply.err, code::SESSION_EXPIRED | code::SESSION_MOVED) {
            return None;
        }
        if reply.zxid < *last_zxid {
            self.violation(format!(
                "write {number}: its reply has zxid {:#x}, but an earlier one had {last_zxid:#x}",
                reply.zxid
            ));
        }
        *last_zxid = reply.zxid;
        match self.acknowledge(number, write, reply) {
            Ok(outcome) => Some(outcome),
            Err(error) => {
                self.violation(format!("write {number} ({write:?}): {error:#}"));
                Some(Outcome::Unknown)
            }
        }
    }

    fn acknowledge(&mut self, number: u64, write: &Write, reply: &Reply) -> Result<Outcome> {
        let (path, zxid, version) = match write {
            Write::Create => {
                let (path, stat) = reply.created()?;
                self.live.push(path.clone());
                (path, stat.czxid.0, stat.version)
            }
            Write::Set { counter } => {
                let stat: node_core::proto::data::Stat = reply.read()?;
                self.counters[*counter as usize] = number;
                (
                    ack::counter(self.log.writer, *counter),
                    stat.mzxid.0,
                    stat.version,
                )
            }
            Write::Delete { path } => {
                ensure!(reply.err == 0, "error code {}", reply.err);
                (path.clone(), reply.zxid, 0)
            }
        };
        ensure!(
            zxid <= reply.zxid,
            "the node's zxid is {zxid:#x}, but the reply's is only {:#x}",
            reply.zxid
        );
        Ok(Outcome::Acknowledged {
            path,
            zxid,
            version,
        })
    }

    /// Checks that the session sees its own writes, whichever member it is connected to.
    fn check_read(&mut self, counter: u64, reply: &Reply, last_zxid: i64) {
        let expected = self.counters[counter as usize];
        let seen = reply
            .data()
            .and_then(|(data, _)| ack::parse(&data.unwrap_or_default()));
        match seen {
            Ok(seen) if seen >= expected && reply.zxid >= last_zxid => {}
            Ok(seen) => self.violation(format!(
                "counter {counter} is {seen} at zxid {:#x}, though {expected} was acknowledged before, up to {last_zxid:#x}",
                reply.zxid
            )),
            Err(_) if matches!(reply.err, code::SESSION_EXPIRED | code::SESSION_MOVED) => {}
            Err(error) => self.violation(format!("cannot read counter {counter}: {error:#}")),
        }
    }

    fn violation(&mut self, what: String) {
        self.log.violations.push(what);
    }
}

/// Stops the load, compares the members' trees and checks every acknowledgement. Returns the time
/// at which the load ended, and the writers' logs.
pub fn stop_and_check(writers: Writers, addresses: &[SocketAddr]) -> Result<(Instant, Vec<Log>)> {
    let end = Instant::now();
    let logs = writers.stop()?;
    let tree = crate::check::equal_trees(addresses)?;
    ack::check(&logs, &tree)?;
    let (acknowledged, unknown) = ack::totals(&logs);
    let sum = |field: fn(&Log) -> usize| logs.iter().map(field).sum::<usize>();
    crate::report::say(format!(
        "{acknowledged} writes acknowledged, {unknown} with unknown outcome, none lost; {} reconnects, {} sessions \
         expired; {} trees of {} nodes are equal",
        sum(|log| log.reconnects),
        sum(|log| log.expired),
        addresses.len(),
        tree.len()
    ));
    Ok((end, logs))
}
