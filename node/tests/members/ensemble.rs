//! Whole servers in this process, on loopback, each with a simulated disk; and a client for them.

mod running;

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::PathBuf;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node::storage::files::{FileSystem, Open};
use node::storage::simulated::SimDisk;
use node::threads;
use node_client::Ticket;
use node_client::blocking::{Connection, four_letter_word};
use node_core::jute::{Jute, Reader};
use node_core::proto::client::{CreateRequest, OpCode, Request, RequestHeader, write_frame};
use node_core::proto::data::AclList;
use node_core::zxid::Zxid;
use parking_lot::{Condvar, Mutex};
use rustix::fs::{CWD, FileType, Mode, mknodat};
use rustix::io::ioctl_fionread;
use rustix::net::sockopt::{
    set_socket_recv_buffer_size, set_socket_send_buffer_size, set_tcp_cork,
};
use tempfile::TempDir;
use tokio::sync::oneshot;

/// Timeout for everything that has no limit of its own. The machine may be busy.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Size of a node's data: more than a log file has reserved.
const BYTES: usize = 10_000;

/// Duration of `syncLimit`.
pub(crate) const SYNC_LIMIT: Duration = Duration::from_secs(3);

struct Running {
    /// Tells the server to stop. If this is dropped, the server ends at once.
    stop: oneshot::Sender<()>,
    kill: oneshot::Sender<()>,
    thread: JoinHandle<anyhow::Result<()>>,
}

pub(crate) struct Server {
    pub(crate) disk: SimDisk,
    port: u16,
    metrics_port: u16,
    running: Option<Running>,
}

static RUNNING: Mutex<usize> = Mutex::new(0);
static ENDED: Condvar = Condvar::new();

/// Permission for one ensemble to run.
struct Place;

impl Place {
    fn take() -> Self {
        let mut running = RUNNING.lock();
        ENDED.wait_while(&mut running, |running| *running == crate::AT_A_TIME);
        *running += 1;
        Self
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        *RUNNING.lock() -= 1;
        ENDED.notify_one();
    }
}

/// Servers with the ids 1, 2 and so on.
pub(crate) struct Ensemble {
    dir: TempDir,
    /// Each server's line in `zoo.cfg`.
    lines: Vec<String>,
    servers: Vec<Server>,
    /// The number of processors that each server believes to have.
    processors: usize,
    _place: Place,
}

pub(crate) fn free_port() -> u16 {
    ports::free().unwrap()
}

impl Ensemble {
    /// Starts this number of servers, and waits until all of them serve.
    pub(crate) fn start(size: usize) -> Self {
        Self::start_with(size, "")
    }

    /// Like `start`, with more lines in each `zoo.cfg`.
    pub(crate) fn start_with(size: usize, settings: &str) -> Self {
        let mut ensemble = Self::prepared(size);
        for id in 1..=size {
            ensemble.configure(id, settings);
            ensemble.run(id);
        }
        (1..=size).for_each(|id| ensemble.wait_until_serving(id));
        ensemble
    }

    /// Like `start`, on a machine with this many processors.
    pub(crate) fn start_on(processors: usize, size: usize) -> Self {
        let mut ensemble = Self::prepared(size);
        ensemble.processors = processors;
        (1..=size).for_each(|id| ensemble.run(id));
        (1..=size).for_each(|id| ensemble.wait_until_serving(id));
        ensemble
    }

    /// Adds lines to a server's `zoo.cfg`, which count from its next start on.
    pub(crate) fn configure(&self, id: usize, settings: &str) {
        self.edit(id, |text| text + settings);
    }

    /// Changes a server's `zoo.cfg`.
    pub(crate) fn edit(&self, id: usize, change: impl FnOnce(String) -> String) {
        let path = self.dir.path().join(format!("{id}/zoo.cfg"));
        std::fs::write(&path, change(std::fs::read_to_string(&path).unwrap())).unwrap();
    }

    /// Prepares servers without starting them.
    pub(crate) fn prepared(size: usize) -> Self {
        let place = Place::take();
        let dir = tempfile::tempdir().unwrap();
        let servers = (1..=size).map(|id| {
            let data = dir.path().join(id.to_string());
            std::fs::create_dir(&data).unwrap();
            std::fs::write(data.join("myid"), id.to_string()).unwrap();
            Server {
                disk: SimDisk::new(),
                port: free_port(),
                metrics_port: free_port(),
                running: None,
            }
        });
        let mut ensemble = Self {
            servers: servers.collect(),
            lines: Vec::new(),
            dir,
            processors: threads::processors(),
            _place: place,
        };
        ensemble.move_to_new_addresses();
        ensemble
    }

    /// Declares a server new, as a person would.
    pub(crate) fn declare_new(&self, id: usize) {
        let dir = self.dir.path().join(id.to_string());
        let disk = self.disk(id);
        disk.create_dir_all(&dir).unwrap();
        disk.open_write(&dir.join("initialize"), Open::New).unwrap();
    }

    /// Replaces a server's list of servers by one with this version.
    pub(crate) fn list(&self, id: usize, members: &[usize], version: &str) {
        let lines = members.iter().map(|id| self.lines[id - 1].as_str());
        let lines: Vec<&str> = lines.collect();
        let dir = self.dir.path().join(id.to_string());
        let list = dir.join(format!("zoo.cfg.dynamic.{version}"));
        std::fs::write(&list, lines.join("\n")).unwrap();
        let path = dir.join("zoo.cfg");
        let old = std::fs::read_to_string(&path).unwrap();
        let settings = old
            .lines()
            .filter(|line| !line.starts_with("server.") && !line.starts_with("dynamicConfigFile"));
        let text: String = settings.map(|line| format!("{line}\n")).collect();
        let names = match members {
            [] => String::new(),
            _ => format!("dynamicConfigFile={}\n", list.display()),
        };
        std::fs::write(&path, text + &names).unwrap();
    }

    /// Writes a `zoo.cfg` for each server, with addresses that the others have never heard of.
    pub(crate) fn move_to_new_addresses(&mut self) {
        let ids = (1..=self.servers.len()).filter(|_| self.servers.len() > 1);
        let line = |id| format!("server.{id}=127.0.0.1:{}:{}", free_port(), free_port());
        self.lines = ids.map(line).collect();
        for (id, server) in (1..).zip(&self.servers) {
            let data = self.dir.path().join(format!("{id}"));
            let text = format!(
                "tickTime=500\ninitLimit=20\nsyncLimit=6\nmaxSessionTimeout=40000\npreAllocSize=1\n\
                 extendedTypesEnabled=true\nreconfigEnabled=true\nskipACL=yes\n4lw.commands.whitelist=*\nclientPort={}\nclientPortAddress=127.0.0.1\n\
                 metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n\
                 metricsProvider.httpHost=127.0.0.1\nmetricsProvider.httpPort={}\ndataDir={}\n{}\n",
                server.port,
                server.metrics_port,
                data.display(),
                self.lines.join("\n")
            );
            std::fs::write(data.join("zoo.cfg"), text).unwrap();
        }
    }

    pub(crate) fn disk(&self, id: usize) -> &SimDisk {
        &self.servers[id - 1].disk
    }

    /// Makes every reader of a server's `zoo.cfg` wait until the returned text is written to it.
    pub(crate) fn hang_configuration(&self, id: usize) -> (PathBuf, Vec<u8>) {
        let path = self.dir.path().join(format!("{id}/zoo.cfg"));
        let text = std::fs::read(&path).unwrap();
        std::fs::remove_file(&path).unwrap();
        mknodat(CWD, &path, FileType::Fifo, Mode::RWXU, 0).unwrap();
        (path, text)
    }

    /// Gives a server a client address in the membership, through a client of its own.
    pub(crate) fn reconfigure(&self, id: usize) -> io::Result<i32> {
        let (line, port) = (&self.lines[id - 1], self.servers[id - 1].port);
        let mut client = self.client(id);
        client.send(&Request::Reconfig {
            joining: Some(format!("{line}:participant;127.0.0.1:{port}")),
            leaving: None,
            new_members: None,
            from_config: -1,
        })?;
        client.answer()
    }

    /// Removes servers from the membership, through a client of server 1.
    pub(crate) fn remove(&self, ids: &[usize]) -> io::Result<i32> {
        let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
        let mut client = self.client(1);
        client.send(&Request::Reconfig {
            joining: None,
            leaving: Some(ids.join(",")),
            new_members: None,
            from_config: -1,
        })?;
        client.answer()
    }

    /// Address for the server's learners.
    pub(crate) fn quorum_address(&self, id: usize) -> String {
        let (_, addresses) = self.lines[id - 1].split_once('=').unwrap();
        addresses.rsplit_once(':').unwrap().0.to_owned()
    }

    /// Address for votes.
    pub(crate) fn election_address(&self, id: usize) -> String {
        let (_, port) = self.lines[id - 1].rsplit_once(':').unwrap();
        format!("127.0.0.1:{port}")
    }

    /// Stops a server as SIGTERM does. It must end without an error.
    pub(crate) fn stop(&mut self, id: usize) {
        self.tell_to_stop(id).join().unwrap().unwrap();
    }

    /// Like `stop`, but does not wait for the server's end.
    pub(crate) fn tell_to_stop(&mut self, id: usize) -> JoinHandle<anyhow::Result<()>> {
        let Running { stop, thread, .. } = self.servers[id - 1].running.take().unwrap();
        stop.send(()).unwrap();
        thread
    }

    /// Answer to a four-letter word, as far as there is one.
    pub(crate) fn ask(&self, id: usize, word: &str) -> String {
        ask(self.servers[id - 1].port, word).unwrap_or_default()
    }

    /// The metrics page.
    pub(crate) fn metrics(&self, id: usize) -> String {
        self.get(id, "/metrics")
    }

    /// The whole answer of the port for metrics.
    pub(crate) fn get(&self, id: usize, path: &str) -> String {
        let request = format!("GET {path} HTTP/1.0\r\n\r\n");
        ask(self.servers[id - 1].metrics_port, &request).unwrap()
    }

    /// The value of a counter or a gauge.
    pub(crate) fn count(&self, id: usize, name: &str) -> u64 {
        let (all, start) = (self.metrics(id), format!("{name} "));
        let value = all.lines().find_map(|line| line.strip_prefix(&start));
        value.unwrap().parse().unwrap()
    }

    pub(crate) fn serves(&self, id: usize) -> bool {
        self.ask(id, "srvr").contains("Mode: ")
    }

    pub(crate) fn wait_until_serving(&self, id: usize) {
        wait(&format!("server {id} serves"), || self.serves(id));
    }

    /// The leader, according to the servers themselves.
    pub(crate) fn leader(&self) -> Option<usize> {
        (1..=self.servers.len()).find(|id| self.ask(*id, "srvr").contains("Mode: leader"))
    }

    pub(crate) fn client(&self, id: usize) -> Client {
        self.client_for(id, 40_000)
    }

    /// Begins a handshake without waiting for the answer.
    pub(crate) fn call(&self, id: usize) -> TcpStream {
        self.call_back(id, &Session::NEW, false)
    }

    /// Like `call`, with a session. If `held_back`, the handshake is sent only when the connection
    /// is closed.
    pub(crate) fn call_back(&self, id: usize, session: &Session, held_back: bool) -> TcpStream {
        let mut stream = self.connect(id);
        set_tcp_cork(&stream, held_back).unwrap();
        let handshake = session.handshake(Zxid::ZERO, Duration::from_secs(40));
        stream.write_all(&handshake).unwrap();
        stream
    }

    pub(crate) fn connect(&self, id: usize) -> TcpStream {
        TcpStream::connect(("127.0.0.1", self.servers[id - 1].port)).unwrap()
    }

    /// A client with this session timeout.
    pub(crate) fn client_for(&self, id: usize, timeout_ms: i32) -> Client {
        Client::connect(self.servers[id - 1].port, timeout_ms, Session::NEW).unwrap()
    }

    /// A client that reconnects with a session.
    pub(crate) fn client_of(&self, id: usize, session: Session) -> io::Result<Client> {
        Client::connect(self.servers[id - 1].port, 40_000, session)
    }

    /// True if no server has ended by itself.
    pub(crate) fn all_live(&self) -> bool {
        let mut running = self.servers.iter().filter_map(|s| s.running.as_ref());
        running.all(|running| !running.thread.is_finished())
    }
}

impl Drop for Ensemble {
    fn drop(&mut self) {
        // No thread may be left that waits for a disk.
        for server in &self.servers {
            server
                .disk
                .set_faults(|faults| *faults = Default::default());
        }
    }
}

/// Appends the frame of a request.
pub(crate) fn write_request(xid: i32, request: &Request, out: &mut BytesMut) {
    let mut body = BytesMut::new();
    request.encode(&mut body);
    write_encoded(xid, request.op(), &body, out);
}

fn write_encoded(xid: i32, op: OpCode, body: &[u8], out: &mut BytesMut) {
    write_frame(out, |out| {
        RequestHeader { xid, op: op as i32 }.write(out);
        out.extend_from_slice(body);
    });
}

/// Writes a text to a port, and reads the whole answer.
pub(crate) fn ask(port: u16, words: &str) -> io::Result<String> {
    four_letter_word(("127.0.0.1", port), words, TIMEOUT, usize::MAX)
}

/// Waits for a condition. Returns how long that took.
pub(crate) fn wait(what: &str, done: impl Fn() -> bool) -> Duration {
    let begin = Instant::now();
    while !done() {
        assert!(begin.elapsed() < TIMEOUT, "in vain: {what}");
        thread::sleep(Duration::from_millis(20));
    }
    begin.elapsed()
}

/// Credentials with which a client reconnects.
pub(crate) type Session = Ticket;

/// A single connection with a session. It numbers all requests in turn, even pings.
pub(crate) struct Client {
    connection: Connection<TcpStream>,
    xid: i32,
    /// Its id is 0 if the server has refused it.
    pub(crate) session: Session,
}

impl Client {
    fn connect(port: u16, timeout_ms: i32, session: Session) -> io::Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut connection = Connection::new(stream, 0);
        let timeout = Duration::from_millis(timeout_ms as u64);
        let granted = connection.handshake(&session, Zxid::ZERO, timeout)?;
        Ok(Self {
            connection,
            xid: 0,
            session: granted.map_or(Session::NEW, |(session, _)| session),
        })
    }

    fn socket(&self) -> &TcpStream {
        self.connection.stream.get_ref()
    }

    pub(crate) fn send(&mut self, request: &Request) -> io::Result<()> {
        self.send_often(request, 1)
    }

    /// Sends a request with any body, valid or not.
    pub(crate) fn send_body(&mut self, op: OpCode, body: &[u8]) -> io::Result<()> {
        self.send_all(&[(op, body)]).map(drop)
    }

    /// Sends the same request this many times at once.
    pub(crate) fn send_often(&mut self, request: &Request, times: usize) -> io::Result<()> {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        self.send_all(&vec![(request.op(), &body); times]).map(drop)
    }

    /// Sends requests at once, which are numbered from the returned number on.
    pub(crate) fn send_all(&mut self, requests: &[(OpCode, impl AsRef<[u8]>)]) -> io::Result<i32> {
        let first = self.xid + 1;
        self.xid += requests.len() as i32;
        let mut out = BytesMut::new();
        for (xid, (op, body)) in (first..).zip(requests) {
            write_encoded(xid, *op, body.as_ref(), &mut out);
        }
        self.connection
            .stream
            .get_mut()
            .write_all(&out)
            .map(|()| first)
    }

    /// Reads at most this many bytes, whatever they are. Returns their number.
    pub(crate) fn read_some(&mut self, most: usize) -> io::Result<usize> {
        self.socket().read(&mut vec![0; most])
    }

    /// Error code of the next answer.
    pub(crate) fn answer(&mut self) -> io::Result<i32> {
        self.whole_answer().map(|(code, _)| code)
    }

    /// Error code of the next answer, and the rest of it.
    pub(crate) fn whole_answer(&mut self) -> io::Result<(i32, Reader)> {
        self.numbered_answer()
            .map(|(_, code, reader)| (code, reader))
    }

    /// Number of the next answer, its error code, and the rest of it.
    pub(crate) fn numbered_answer(&mut self) -> io::Result<(i32, i32, Reader)> {
        let (header, body) = self.connection.receive()?;
        Ok((header.xid, header.err, Reader::new(body)))
    }

    /// Requests a new node without waiting for the answer.
    pub(crate) fn ask_for(&mut self, path: &str) -> io::Result<()> {
        self.send(&Request::Create(CreateRequest {
            op: OpCode::Create,
            path: path.to_owned(),
            data: Some(Bytes::from(vec![7; BYTES])),
            acl: AclList::open(),
            flags: 0,
            ttl: -1,
        }))
    }

    /// Authenticates the client.
    pub(crate) fn authenticate(&mut self, auth: Bytes) -> io::Result<i32> {
        let scheme = "digest".into();
        self.send(&Request::Auth { scheme, auth })?;
        self.answer()
    }

    /// Creates a node.
    pub(crate) fn create(&mut self, path: &str) -> io::Result<i32> {
        self.ask_for(path)?;
        self.answer()
    }

    /// Sends a ping without waiting for the answer.
    pub(crate) fn ping(&mut self) -> io::Result<()> {
        self.send(&Request::Ping)
    }

    /// Requests a node's data without waiting for the answer.
    pub(crate) fn ask_for_data(&mut self, path: &str) -> io::Result<()> {
        self.send(&Request::GetData {
            path: path.to_owned(),
            watch: false,
        })
    }

    /// Gives the connection small buffers in both directions, as on a real network.
    pub(crate) fn take_little_at_once(&self) -> io::Result<()> {
        set_socket_send_buffer_size(self.socket(), 64 * 1024)?;
        set_socket_recv_buffer_size(self.socket(), 64 * 1024)?;
        self.socket().set_write_timeout(Some(TIMEOUT))
    }

    /// Sending fails if the server takes nothing for this long.
    pub(crate) fn give_up_writing_after(&self, time: Duration) {
        self.socket().set_write_timeout(Some(time)).unwrap();
    }

    /// Sends nothing more, but still reads.
    pub(crate) fn fall_silent(&self) -> io::Result<()> {
        self.socket().shutdown(Shutdown::Write)
    }

    /// True if the node exists.
    pub(crate) fn exists(&mut self, path: &str) -> io::Result<bool> {
        self.send(&Request::Exists {
            path: path.to_owned(),
            watch: false,
        })?;
        Ok(self.answer()? == 0)
    }

    /// Number of bytes that have arrived and are not read yet.
    pub(crate) fn unread_bytes(&self) -> u64 {
        ioctl_fionread(self.socket()).unwrap()
    }

    /// True if nothing arrives within this time.
    pub(crate) fn hears_nothing_for(&mut self, time: Duration) -> bool {
        self.socket().set_read_timeout(Some(time)).unwrap();
        let silent = self.socket().peek(&mut [0]).is_err();
        self.socket().set_read_timeout(Some(TIMEOUT)).unwrap();
        silent
    }
}
