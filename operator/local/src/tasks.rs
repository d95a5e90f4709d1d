//! The processes that run `zke`: the shipper and the seed. They share the operator's environment
//! and current folder.

use std::path::PathBuf;

use crate::folders::{Dir, last_words};
use crate::ports::Ports;
use crate::process::Process;
use crate::server;
use operator_model::membership::ServerId;
use operator_model::plan::wants_shipper;
use operator_model::stage::Clients;
use operator_model::wanted::backup::{SeedPlace, ShipPlace};
use operator_model::wanted::valid_spec::ValidSpec;
use operator_reconcile::backend::BackendError;
use operator_reconcile::observed::backup::{Backup, Task};
use operator_reconcile::observed::http::{get, shipper_in};
use operator_reconcile::observed::{Instance, Observed};

/// Both processes.
pub(crate) struct Tasks {
    shipper: Run,
    pub(crate) seed: Run,
    /// The shipper's port, once it needs one.
    pub(crate) port: Option<u16>,
}

/// One of them.
#[derive(Default)]
pub(crate) struct Run {
    process: Process,
    log: PathBuf,
    /// The arguments that it should have; `None` if it should not run.
    wanted: Option<Vec<String>>,
    /// The arguments that it was started with; `None` after it was stopped.
    args: Option<Vec<String>>,
    /// The result of its last run.
    end: Option<Result<(), String>>,
}

impl Tasks {
    pub(crate) fn new(dir: &Dir) -> Self {
        let run = |log| Run {
            log: dir.path().join(log),
            ..Run::default()
        };
        Self {
            shipper: run("backup.log"),
            seed: run("seed.log"),
            port: None,
        }
    }

    /// Tells the state of the seed and the shipper, and starts or stops the shipper. That is no
    /// step, because its failure must hold up nothing.
    pub(crate) async fn keep(
        &mut self,
        dir: &Dir,
        mut ports: Ports,
        spec: &ValidSpec,
        observed: &Observed,
    ) -> (Task, Backup) {
        let seed = self.seed.state(seed_args(dir, spec, observed));
        if spec.backup.is_some() && self.port.is_none() {
            self.port = ports.free();
        }
        let address = format!("127.0.0.1:{}", self.port.unwrap_or_default());
        let wanted = ship_args(dir, &address, spec, observed);
        let (mut task, mut answer) = (self.shipper.state(wanted), None);
        if matches!(task, Task::Running | Task::Outdated | Task::Stopping) {
            answer = shipper_in(get(&address, "/state").await);
        }
        match task {
            _ if spec.paused => {}
            Task::Absent => {
                if let Err(error) = self.shipper.start() {
                    task = Task::Failing(error.to_string());
                }
            }
            Task::Outdated | Task::Succeeded => self.shipper.stop(),
            Task::Running | Task::Failing(_) | Task::Stopping => {}
        }
        (seed, Backup::of(task, answer))
    }

    /// Ends both. Call it while the members run, so that the shipper gets its last segment.
    pub(crate) async fn stop_all(&mut self) {
        for Run { process, .. } in [&mut self.shipper, &mut self.seed] {
            process.end().await;
        }
    }
}

impl Run {
    /// Starts it, if it should run.
    pub(crate) fn start(&mut self) -> Result<(), BackendError> {
        if let Some(args) = &self.wanted {
            let zke = server::zke().map_err(BackendError::Refused)?;
            self.process.start_task(&zke, args, &self.log)?;
            (self.args, self.end) = (Some(args.clone()), None);
        }
        Ok(())
    }

    pub(crate) fn stop(&mut self) {
        self.process.stop();
        (self.args, self.end) = (None, None);
    }

    fn state(&mut self, wanted: Option<Vec<String>>) -> Task {
        self.wanted = wanted;
        if let Some(exit) = self.process.check() {
            let why = || last_words(&self.log).unwrap_or_else(|| exit.to_string());
            self.end = Some(exit.success().then_some(()).ok_or_else(why));
        }
        match (self.process.instance(true), &self.end) {
            (Instance::Stopping, _) => Task::Stopping,
            _ if self.args.is_some() && self.args != self.wanted => Task::Outdated,
            (Instance::Running, _) => Task::Running,
            (_, Some(Ok(()))) => Task::Succeeded,
            (Instance::Failed, Some(Err(why))) => Task::Failing(why.clone()),
            (Instance::New | Instance::Stopped | Instance::Failed, _) => Task::Absent,
        }
    }
}

fn ship_args(
    dir: &Dir,
    listen: &str,
    spec: &ValidSpec,
    observed: &Observed,
) -> Option<Vec<String>> {
    let backup = spec
        .backup
        .as_ref()
        .filter(|_| wants_shipper(spec, observed))?;
    let voters = observed.known().into_iter().flat_map(|it| it.voters());
    let hosts = voters.filter_map(|id| Some(observed.members.get(&id)?.address.client()));
    let (hosts, dir) = (Vec::from_iter(hosts).join(","), dir.path().display());
    let tls = (spec.tls.stage.clients != Clients::Plain).then(|| format!("{dir}/tls/client"));
    Some(backup.ship_args(
        observed.recovery.record.as_ref(),
        &ShipPlace {
            // Without members it only looks into the bucket. Its own address is sure to lead to no
            // other ensemble.
            hosts: if hosts.is_empty() { listen } else { &hosts },
            volume: &format!("{dir}/{VOLUME}"),
            password_file: &format!("{dir}/super-password"),
            tls: tls.as_deref(),
            listen,
        },
    ))
}

fn seed_args(dir: &Dir, spec: &ValidSpec, observed: &Observed) -> Option<Vec<String>> {
    let record = observed.recovery.seeding()?;
    let id = ServerId(record.member);
    let from = record
        .source_member()
        .map(|id| dir.member(ServerId(id)).data_dir());
    let from = from.unwrap_or_else(|| dir.path().join(VOLUME));
    let (into, zoo_cfg) = (dir.member(id).data_dir(), dir.member(id).zoo_cfg());
    let place = SeedPlace {
        from: from.to_str()?,
        into: into.to_str()?,
        zoo_cfg: zoo_cfg.to_str()?,
        address: &observed.members.get(&id)?.address,
    };
    Some(
        spec.source(record)?
            .seed_args(spec.backup.as_ref(), record, &place),
    )
}

/// The folder in `DIR` that stands for `backup.volume`.
const VOLUME: &str = "backup";
