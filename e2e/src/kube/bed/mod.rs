//! A bed of real clients next to an ensemble: the programs of `e2e/bed`, in one pod for each
//! library and address.
//!
//! The bed only measures. Each test decides which figures are good enough. Times come from the wall
//! clock, so the clocks of the cluster and of this machine must agree.

mod output;

use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::bed::events::{Log, unix_ms};
use crate::bed::table::{Row, Table};
use crate::client::{Client, Request};
use crate::kube::bed::output::Output;
use crate::kube::cluster::Image;
use crate::kube::ensemble::{CLIENT_PORT, Ensemble};
use crate::kube::forward::Forward;
use crate::kube::namespace::pod;
use crate::report::say;
use crate::tools;

/// Clients that share an address.
#[derive(Clone, Debug)]
pub struct Group {
    /// A name for the address, in tables and in the names of pods.
    pub address: &'static str,
    /// The connect string.
    pub hosts: String,
    /// Number of clients of each library.
    pub clients: usize,
}

/// Options of a bed.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The clients.
    pub groups: Vec<Group>,
    /// True if the clients use TLS, with the ensemble's Secret for clients. That leaves out the C
    /// library.
    pub tls: bool,
    /// The node for the pods. Tests that break or drain a node put the bed on another one.
    pub node: Option<String>,
}

/// Running clients. An ensemble has one bed at a time.
#[derive(Debug)]
pub struct Bed<'a> {
    ensemble: &'a Ensemble<'a>,
    programs: Vec<Program>,
    output: Mutex<Output>,
    /// The time at which all clients were at work.
    pub started: SystemTime,
}

impl<'a> Bed<'a> {
    /// Starts the clients, and waits until all of them are at work.
    pub fn start(ensemble: &'a Ensemble<'a>, plan: &Plan) -> Result<Self> {
        Self::start_with(ensemble, plan, &LIBRARIES)
    }

    /// The same with only these libraries.
    pub fn start_with(
        ensemble: &'a Ensemble<'a>,
        plan: &Plan,
        libraries: &[&'static str],
    ) -> Result<Self> {
        let image = ensemble.namespace.cluster.image(Image::Bed)?;
        let mut programs = Vec::new();
        for group in &plan.groups {
            for library in libraries.iter().copied() {
                if !plan.tls || library != "c" {
                    programs.push(Program {
                        pod: format!("{}-bed-{library}-{}", ensemble.name, group.address),
                        library,
                        group: group.clone(),
                    });
                }
            }
        }
        let manifest = |it: &Program| it.manifest(&image, &ensemble.name, plan);
        let pods: Vec<Value> = programs.iter().map(manifest).collect::<Result<_>>()?;
        let list = json!({"apiVersion": "v1", "kind": "List", "items": pods});
        ensemble.namespace.apply(&list.to_string())?;
        let mut bed = Self {
            ensemble,
            programs,
            output: Mutex::default(),
            started: SystemTime::now(),
        };
        let (selector, timeout) = (bed.selector(), format!("--timeout={}s", COMEBACK.as_secs()));
        let ready = ["wait", "--for=condition=Ready", "pods", &selector, &timeout];
        ensemble.namespace.kubectl(&ready)?;
        bed.wait_at_work()?;
        bed.started = SystemTime::now();
        say(format!("the clients' log: {}", bed.file()?.display()));
        Ok(bed)
    }

    /// The figures from `from` until a few seconds from now, which is long enough to notice a lost
    /// watch.
    pub fn since(&self, from: SystemTime) -> Result<Table> {
        self.between(from, SystemTime::now() + NOTICE)
    }

    /// The figures of an interval. A wait counts in full if it overlaps the interval.
    pub fn between(&self, from: SystemTime, to: SystemTime) -> Result<Table> {
        let logs = self.logs_beyond(to, SILENCE)?;
        let (interval, now) = (unix_ms(from)..unix_ms(to), unix_ms(SystemTime::now()));
        let row = |(program, log): (&Program, &Log)| Row {
            library: program.library,
            address: program.group.address,
            figures: log.judge(&interval, now),
        };
        let rows = self.programs.iter().zip(&logs).map(row).collect();
        Ok(Table { rows, to })
    }

    /// Waits until every client is at work, and returns the figures since the start. They are the
    /// only complete ones, because a client learns of its session's end when it is back.
    pub fn all_along(&self) -> Result<Table> {
        self.wait_at_work()?;
        self.between(self.started, SystemTime::now())
    }

    /// Ends the clients, and waits until their ephemeral nodes are gone. From then on, the members'
    /// trees can be compared.
    pub fn finish(self) -> Result<()> {
        let namespace = self.ensemble.namespace;
        namespace.kubectl(&["delete", "pods", &self.selector(), "--grace-period=1"])?;
        let seen = self.ensemble.see()?;
        // A site has no leader of its own.
        let member = seen.leader().or_else(|| Some(seen.members().first()?.id));
        let pod = self.ensemble.pod(member.context("there is no member")?);
        let forward = Forward::start(namespace, &format!("pod/{pod}"), CLIENT_PORT)?;
        let mut client = Client::connect(forward.address, COMEBACK)?;
        let is_ephemeral = |node: &String| {
            let stem = node.rsplit_once('-').map(|(stem, _)| stem);
            self.programs.iter().any(|it| stem == Some(&it.pod))
        };
        namespace
            .cluster
            .wait("the sessions to end", COMEBACK, || {
                let (nodes, _) = client.call(&Request::children("/"))?.children()?;
                Ok((!nodes.iter().any(is_ephemeral)).then_some(()))
            })?;
        Ok(client.close()?)
    }

    fn wait_at_work(&self) -> Result<()> {
        let now = SystemTime::now();
        for (program, log) in self.programs.iter().zip(self.logs_beyond(now, COMEBACK)?) {
            ensure!(
                log.reaches(unix_ms(now)),
                "a client in pod {} has got nothing done for {COMEBACK:?}; see {}",
                program.pod,
                self.file()?.display()
            );
        }
        Ok(())
    }

    /// The logs, once every client has got something done after `time`, or `max_wait` later.
    fn logs_beyond(&self, time: SystemTime, max_wait: Duration) -> Result<Vec<Log>> {
        // Reading the logs takes processor time from the clients, so it is done seldom.
        std::thread::sleep(time.duration_since(SystemTime::now()).unwrap_or_default());
        let begin = Instant::now();
        loop {
            std::thread::sleep(REPORTS);
            let logs = self.logs()?;
            if logs.iter().all(|log| log.reaches(unix_ms(time))) || begin.elapsed() > max_wait {
                return Ok(logs);
            }
        }
    }

    /// Reads and saves the logs. Fails if a program has ended.
    fn logs(&self) -> Result<Vec<Log>> {
        let (namespace, selector) = (self.ensemble.namespace, self.selector());
        let text = self.output.lock().read(Timestamp::now(), |options| {
            namespace.kubectl(&[&["logs", &selector], options].concat())
        })?;
        let file = self.file()?;
        std::fs::write(&file, &text)?;
        let running = ["get", "pods", &selector, RUNNING, "--output=name"];
        let running = namespace.kubectl(&running)?;
        let log = |Program { pod, group, .. }: &Program| {
            let runs = running.lines().any(|line| line == format!("pod/{pod}"));
            ensure!(runs, "the program in pod {pod} has ended");
            let prefix = format!("[pod/{pod}/main] ");
            let lines = text.lines().filter_map(|line| line.strip_prefix(&prefix));
            Log::parse(group.clients, lines).with_context(|| format!("in the log of pod {pod}"))
        };
        let logs: Result<_> = self.programs.iter().map(log).collect();
        logs.with_context(|| format!("see {}", file.display()))
    }

    fn selector(&self) -> String {
        format!("--selector=bed={}", self.ensemble.name)
    }

    fn file(&self) -> Result<PathBuf> {
        let (namespace, time) = (&self.ensemble.namespace.name, unix_ms(self.started));
        Ok(tools::work_dir()?.join(format!("{namespace}-bed-{time}.txt")))
    }
}

/// The clients of one library on one address.
#[derive(Debug)]
struct Program {
    pod: String,
    library: &'static str,
    group: Group,
}

impl Program {
    fn manifest(&self, image: &str, ensemble: &str, plan: &Plan) -> Result<Value> {
        let mut command = match self.library {
            "kazoo" => vec!["/usr/bin/python3", "-B", "/bed/kazoo_clients.py"],
            "java" => [&JAVA[..], &["Apache"]].concat(),
            "curator" => [&JAVA[..], &["Curator"]].concat(),
            "go" => vec!["/bed/go"],
            _ => vec!["/bed/c"],
        };
        let (count, path) = (self.group.clients.to_string(), format!("/{}", self.pod));
        command.extend([&self.group.hosts, &count, &path].map(String::as_str));
        command.extend(plan.tls.then_some("/tls"));
        let mut manifest: Value = serde_yaml::from_str(&pod(&self.pod, image, &command))?;
        manifest["metadata"]["labels"]["bed"] = ensemble.into();
        let spec = &mut manifest["spec"];
        // The C library resolves all its hosts for every request. This makes each of them one query
        // instead of eight.
        spec["dnsConfig"] =
            json!({"options": [{"name": "ndots", "value": "2"}, {"name": "no-aaaa"}]});
        // A pod without a request gets only the processor time that is left over, and would measure
        // that.
        let cpu = format!("{}m", (3 * self.group.clients).max(30));
        spec["containers"][0]["resources"] = json!({"requests": {"cpu": cpu}});
        if let Some(node) = &plan.node {
            spec["nodeSelector"] = json!({"kubernetes.io/hostname": node});
        }
        if plan.tls {
            let secret = format!("{ensemble}-tls-client");
            spec["volumes"] = json!([{"name": "tls", "secret": {"secretName": secret}}]);
            spec["containers"][0]["volumeMounts"] = json!([{"name": "tls", "mountPath": "/tls"}]);
        }
        Ok(manifest)
    }
}

const LIBRARIES: [&str; 5] = ["kazoo", "java", "curator", "go", "c"];
const JAVA: [&str; 8] = [
    "/opt/java/bin/java",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Xmx256m",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    "-cp",
    "/bed/java:/bed/java/*:/opt/apache/lib/*",
];
const RUNNING: &str = "--field-selector=status.phase=Running";
/// Every client that is at work reports within this time.
const REPORTS: Duration = Duration::from_millis(1500);
/// Time from the loss of a watch until the reports show it.
const NOTICE: Duration = Duration::from_secs(4);
/// Time after which an interval is judged although a client still waits.
const SILENCE: Duration = Duration::from_secs(15);
/// Time limit for a client to start, or to come back.
const COMEBACK: Duration = Duration::from_secs(120);
