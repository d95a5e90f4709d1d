//! The complete state of the model: objects, nodes, volumes, processes, and everything that has
//! gone wrong.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use operator::kubernetes::Settings;

use super::admission::Policies;
use super::approvals::Approvals;
use super::ensemble::{Disk, Ensemble};
use super::kubelet::Run;
use super::mutant::Mutant;
use super::nodes::Machine;
use super::random::Random;
use super::sites::Sites;
use super::source::Source;
use super::stateful_set::Chart;
use super::store::Store;
use super::tasks::Tasks;

/// A world that the test shares with the operators' clients.
#[derive(Clone, Debug)]
pub struct Shared(Arc<Mutex<World>>);

/// The state itself; see the module's documentation.
#[derive(Clone, Debug)]
pub struct World {
    pub store: Store,
    pub machines: BTreeMap<String, Machine>,
    /// Volumes by the UIDs of their claims.
    pub volumes: BTreeMap<String, Volume>,
    /// The kubelets' state of each pod, by its UID.
    pub runs: BTreeMap<String, Run>,
    pub ensemble: Ensemble,
    pub tasks: Tasks,
    pub source: Source,
    pub sites: Sites,
    pub chart: Chart,
    pub approvals: Approvals,
    /// The bug that all operators have.
    pub mutant: Option<Mutant>,
    /// The settings with which operators start.
    pub settings: Settings,
    /// Operators that are alive. Requests of dead ones have no effect.
    pub alive: BTreeSet<u64>,
    /// UIDs that each operator has seen.
    pub shown: BTreeMap<u64, BTreeSet<String>>,
    /// Names of the Secrets and ConfigMaps whose data an operator has fetched by name.
    pub fetched: BTreeSet<String>,
    /// True if the next query to the leader loses a packet.
    pub loses_packet: bool,
    pub crash: Option<Crash>,
    pub trouble: Option<Trouble>,
    /// Requests that begin with these words are rejected with this code.
    pub refuses: Option<(&'static str, u16)>,
    /// The largest pod that fits on a node.
    pub free_cpu_milli: u64,
    /// The roles whose new pods fit on no node.
    pub no_room_for: BTreeSet<&'static str>,
    /// The members whose pods fit on no node.
    pub fits_on_no_node: BTreeSet<u32>,
    /// True if the next volume for data comes with the files of another server.
    pub has_used_volume: bool,
    /// True if files are closed to other users than their owner.
    pub checks_owners: bool,
    /// An admission plugin: true if it forbids a verb on a resource with this body.
    pub forbids: fn(&str, &str, &serde_json::Value) -> bool,
    pub policies: Policies,
    /// Maximum number of pods in the namespace.
    pub quota: Option<usize>,
    /// Maximum number of volume claims in the namespace.
    pub claims_quota: Option<usize>,
    /// When the operator next ends a pod, the node of another one is drained at the same moment.
    pub drain_beside: bool,
    /// Members that a drain tries to evict just before the operator next writes a budget.
    pub drain_before_budget: Vec<u32>,
    /// True if cert-manager issues nothing.
    pub cert_manager_is_down: bool,
    /// True if servers may fail to understand each other, because their certificates were lost or
    /// have expired.
    pub tls_may_break: bool,
    pub requests: u64,
    /// The bodies of all requests to the API.
    pub request_bytes: usize,
    pub writes: u64,
    /// Verbs and resources that were called.
    pub calls: BTreeSet<(String, String)>,
    /// Each request, such as `patch pods/demo-1`, while they are recorded.
    pub sent: Option<Vec<String>>,
    /// Snapshots of the world before each write and after the last one of a pass, while they are
    /// recorded.
    pub recorder: Option<Vec<Self>>,
    /// Violations of the safety rules.
    pub violations: Vec<String>,
    trace: VecDeque<String>,
}

/// A volume.
#[derive(Clone, Debug, Default)]
pub struct Volume {
    pub disk: Disk,
    /// True if it is damaged.
    pub damaged: bool,
    /// True if it has no room. Its member says so, and acknowledges nothing.
    pub full: bool,
    /// True if it has the files of another server.
    pub is_foreign: bool,
    /// What the storage system can put it back to.
    pub snapshot: Option<Disk>,
    /// True if it has a folder with writes that a leader has lacked.
    pub has_lost_writes: bool,
    /// True if no server can read it for now.
    pub has_io_errors: bool,
    /// The `runAsUser` and `fsGroup` of the last server that ran on it.
    pub owner: Option<(Option<i64>, Option<i64>)>,
    /// Ensemble and id of the member that first wrote to it.
    pub identity: Option<String>,
    /// The number of claims with which its member first ran.
    pub claims: Option<usize>,
    /// The data of an old server that was set aside.
    pub aside: Option<Disk>,
    /// True if a file has the name of the folder that an old server needs, so that it cannot start.
    pub is_sealed: bool,
}

/// The point at which an operator dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Crash {
    /// Number of requests left.
    pub after: u64,
    /// True if the last request is still carried out.
    pub carried_out: bool,
}

/// Requests that fail at random.
#[derive(Clone, Debug)]
pub struct Trouble {
    pub random: Random,
    pub percent: u32,
}

impl Shared {
    pub fn new(world: World) -> Self {
        Self(Arc::new(Mutex::new(world)))
    }

    /// The locked world. Do not hold it across an await.
    pub fn lock(&self) -> MutexGuard<'_, World> {
        self.0.lock().expect("whoever panicked has failed the test")
    }
}

impl World {
    /// A world with nodes that are up, and nothing else.
    pub fn new(nodes: usize) -> Self {
        let start: Timestamp = "2026-01-01T00:00:00Z".parse().expect("it is a moment");
        let mut world = Self {
            store: Store::new(start),
            machines: BTreeMap::new(),
            volumes: BTreeMap::new(),
            runs: BTreeMap::new(),
            ensemble: Ensemble::default(),
            tasks: Tasks::default(),
            source: Source::default(),
            sites: Sites::default(),
            chart: Chart::default(),
            approvals: Approvals::default(),
            mutant: None,
            settings: settings(),
            alive: BTreeSet::new(),
            shown: BTreeMap::new(),
            fetched: BTreeSet::new(),
            loses_packet: false,
            crash: None,
            trouble: None,
            refuses: None,
            free_cpu_milli: 8_000,
            no_room_for: BTreeSet::new(),
            fits_on_no_node: BTreeSet::new(),
            has_used_volume: false,
            checks_owners: false,
            forbids: |_, _, _| false,
            policies: Policies::default(),
            quota: None,
            claims_quota: None,
            drain_beside: false,
            drain_before_budget: Vec::new(),
            cert_manager_is_down: false,
            tls_may_break: false,
            requests: 0,
            request_bytes: 0,
            writes: 0,
            calls: BTreeSet::new(),
            sent: None,
            recorder: None,
            violations: Vec::new(),
            trace: VecDeque::new(),
        };
        for number in 1..=nodes {
            world.add_node(&format!("node-{number}"));
        }
        world
    }

    /// Lets a moment of two seconds pass.
    pub fn tick(&mut self) {
        self.store.now += SignedDuration::from_secs(TICK_SECONDS);
        self.store.collect_garbage();
        self.note_approvals();
        self.tick_cert_manager();
        self.tick_names();
        self.tick_stateful_set();
        self.tick_kubernetes();
        self.tick_ensemble();
        self.tick_sites();
        self.check_history();
        self.check_display();
        self.report();
    }

    /// Records a snapshot of this moment, if snapshots are wanted.
    pub fn record(&mut self) {
        if let Some(mut records) = self.recorder.take() {
            records.push(self.clone());
            self.recorder = Some(records);
        }
    }

    /// Clears the log, but leaves the world as it is.
    pub fn forget(&mut self) {
        self.store.forget_before(self.store.version());
        self.trace.clear();
        (self.requests, self.writes) = (0, 0);
    }

    /// Logs what happened, for the report of a failure.
    pub fn note(&mut self, what: impl Into<String>) {
        if self.trace.len() == TRACE_MAX {
            self.trace.pop_front();
        }
        let seconds = self.store.now.as_second() % 100_000;
        self.trace.push_back(format!("{seconds} {}", what.into()));
    }

    /// Records a violation.
    pub fn violation(&mut self, what: impl Into<String>) {
        let what = what.into();
        self.note(format!("VIOLATION: {what}"));
        self.violations.push(what);
    }

    /// The end of the log.
    pub fn trace(&self) -> String {
        self.trace.iter().map(|line| format!("{line}\n")).collect()
    }
}

/// The operator's usual settings.
fn settings() -> Settings {
    Settings {
        node_image: "node:1".into(),
        zke_image: "zke:1".into(),
        cluster_domain: "cluster.local".into(),
        namespace: Some("zookeeper-operator".into()),
        operator: None,
        cluster_sets_users: false,
        any_pod_overrides: false,
    }
}

/// Length of a moment.
pub const TICK_SECONDS: i64 = 2;
const TRACE_MAX: usize = 200;
