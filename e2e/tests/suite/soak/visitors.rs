//! Tenants whose sessions come and go. Each session leaves watches and an ephemeral node for the
//! servers to clean up.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, RwLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use e2e::check;
use e2e::client::{self, Client, Reply};
use e2e::servers::{MAX_WAIT, wait_for};
use node_client::{CreateMode, ErrorCode, Request, Stat, op};
use node_core::replica::acl::digest_id;

/// Each has one session at a time.
const TENANTS: usize = 24;
/// Together, the tenants begin 150 sessions a second.
const BETWEEN_VISITS: Duration = Duration::from_millis(160);
const SESSION_TIMEOUT: Duration = Duration::from_secs(4);
/// One of this many sessions is left to expire.
const ABANDON_EVERY: u64 = 10;
/// Far fewer nodes than a tenant creates, so a count that drifts locks it out.
const QUOTA: &str = "countHardLimit=200";
const PERSISTENT_RECURSIVE: i32 = 1;

#[derive(Default)]
struct Shared {
    addresses: RwLock<Vec<SocketAddr>>,
    stop: AtomicBool,
    /// Those that got all their answers.
    sessions: AtomicU64,
    failure: OnceLock<anyhow::Error>,
}

impl Shared {
    fn any_member(&self) -> SocketAddr {
        let addresses = self
            .addresses
            .read()
            .expect("no holder of this lock panics");
        *fastrand::choice(&*addresses).expect("an ensemble at rest has members")
    }
}

pub(super) struct Visitors {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<Tenant>>,
}

impl Visitors {
    pub(super) fn start(members: &[SocketAddr]) -> Result<Self> {
        let tenants = Vec::from_iter((0..TENANTS).map(Tenant::new));
        admit(&tenants, members[0])?;
        let shared = Arc::new(Shared {
            addresses: members.to_vec().into(),
            ..Shared::default()
        });
        let spawn = |tenant: Tenant| {
            let shared = shared.clone();
            std::thread::spawn(move || tenant.run(&shared))
        };
        let threads = tenants.into_iter().map(spawn).collect();
        Ok(Self { shared, threads })
    }

    pub(super) fn set_addresses(&self, members: &[SocketAddr]) {
        *self
            .shared
            .addresses
            .write()
            .expect("no holder of this lock panics") = members.to_vec();
    }

    /// The number of sessions so far. Fails if one has seen something wrong.
    pub(super) fn sessions(&self) -> Result<u64> {
        if let Some(failure) = self.shared.failure.get() {
            bail!("{failure:#}");
        }
        Ok(self.shared.sessions.load(Ordering::Relaxed))
    }

    /// Checks that each member has the tenants' last writes, and drops all their ephemeral nodes.
    pub(super) fn stop_and_check(mut self, members: &[SocketAddr]) -> Result<()> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let tenants = Vec::from_iter(
            self.threads
                .drain(..)
                .map(|it| it.join().expect("a tenant does not panic")),
        );
        self.sessions()?;
        for member in members {
            let mut client = superuser(*member)?;
            for Tenant { name, version, .. } in &tenants {
                let stat = wait_for("abandoned sessions to expire", MAX_WAIT, || {
                    let stat: Stat = client
                        .call(&client::Request::exists(&format!("/{name}")))?
                        .read()?;
                    Ok((stat.num_children == 0).then_some(stat))
                })?;
                ensure!(
                    stat.version >= *version,
                    "{member} lacks version {version} of /{name}"
                );
            }
            client.close()?;
        }
        Ok(())
    }
}

impl Drop for Visitors {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
    }
}

struct Tenant {
    name: String,
    neighbour: String,
    visits: u64,
    /// The last acknowledged version of its root, which each visit sets.
    version: i32,
}

impl Tenant {
    fn new(number: usize) -> Self {
        let name = |number| format!("tenant-{}", number % TENANTS);
        Self {
            name: name(number),
            neighbour: name(number + 1),
            visits: 0,
            version: 0,
        }
    }

    fn login(&self) -> String {
        format!("{}:secret", self.name)
    }

    fn run(mut self, shared: &Shared) -> Self {
        let mut due = Instant::now() + BETWEEN_VISITS.mul_f64(fastrand::f64());
        while !shared.stop.load(Ordering::Relaxed) && shared.failure.get().is_none() {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            let member = shared.any_member();
            let Some((replies, events)) = self.visit(member) else {
                std::thread::sleep(BETWEEN_VISITS / 10);
                continue;
            };
            if let Err(error) = self.judge(&replies, events) {
                shared
                    .failure
                    .get_or_init(|| error.context(format!("{} at {member}", self.name)));
            }
            shared.sessions.fetch_add(1, Ordering::Relaxed);
            due += BETWEEN_VISITS;
        }
        self
    }

    /// The replies and the number of watch events of one session. `None` if its server went away,
    /// which is part of the test.
    fn visit(&mut self, member: SocketAddr) -> Option<(Vec<Reply>, usize)> {
        self.visits += 1;
        let mut client = Client::connect(member, SESSION_TIMEOUT).ok()?;
        client.authenticate(&self.login()).ok()?;
        let requests = self
            .requests()
            .map(|(request, _)| client::Request::of(&request));
        let replies = client.pipeline(&requests).ok()?;
        let events = client.events.len();
        if !self.visits.is_multiple_of(ABANDON_EVERY) {
            // If this fails, the session expires like the abandoned ones.
            let _ = client.close();
        }
        Some((replies, events))
    }

    /// The requests of a visit, with their right answers. Each visit has new paths, so that what a
    /// server keeps of them adds up.
    fn requests(&self) -> [(Request, ErrorCode); 6] {
        let path = |kind: &str| format!("/{}/{kind}-{}", self.name, self.visits);
        let watch = |path| Request::Exists { path, watch: true };
        let watch_tree = |path| Request::AddWatch {
            path,
            mode: PERSISTENT_RECURSIVE,
        };
        [
            (
                op::set(&format!("/{}", self.name), "visited", None),
                ErrorCode::OK,
            ),
            (watch(path("never")), ErrorCode::NO_NODE),
            (watch_tree(path("quiet")), ErrorCode::OK),
            (watch(path("own")), ErrorCode::NO_NODE),
            (
                op::create(&path("own"), "", CreateMode::Ephemeral),
                ErrorCode::OK,
            ),
            (op::get(&format!("/{}", self.neighbour)), ErrorCode::NO_AUTH),
        ]
    }

    fn judge(&mut self, replies: &[Reply], events: usize) -> Result<()> {
        for ((request, right), reply) in self.requests().iter().zip(replies) {
            ensure!(
                reply.err == right.0,
                "{request:?} ends with code {}",
                reply.err
            );
        }
        ensure!(events == 1, "{events} watches have fired, not one");
        let version = replies[0].read::<Stat>()?.version;
        ensure!(
            version > self.version,
            "a write is lost: version {version} follows {}",
            self.version
        );
        self.version = version;
        Ok(())
    }
}

/// Writes the grants and quotas. On Kubernetes, the operator does that for each `ZooKeeperAccess`.
fn admit(tenants: &[Tenant], member: SocketAddr) -> Result<()> {
    let mut client = superuser(member)?;
    let mut create = |path: &str, data: &str| -> Result<()> {
        let request = op::create(path, data.to_owned(), CreateMode::Persistent);
        let code = client.call(&client::Request::of(&request))?.err;
        ensure!(code == 0, "cannot create {path}: code {code}");
        Ok(())
    };
    create("/zookeeper/grants", "")?;
    for tenant @ Tenant { name, .. } in tenants {
        let grant = format!("/{name}\ndigest:{}", digest_id(&tenant.login()));
        create(&format!("/{name}"), "")?;
        create(&format!("/zookeeper/grants/{name}"), &grant)?;
        create(&format!("/zookeeper/quota/{name}"), "")?;
        create(&format!("/zookeeper/quota/{name}/zookeeper_limits"), QUOTA)?;
        create(&format!("/zookeeper/quota/{name}/zookeeper_stats"), "")?;
    }
    Ok(client.close()?)
}

fn superuser(member: SocketAddr) -> Result<Client> {
    let mut client = Client::connect(member, MAX_WAIT)?;
    client.authenticate(check::SUPER)?;
    Ok(client)
}
