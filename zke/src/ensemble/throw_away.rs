//! An ensemble that lives as long as one command: an object on Kubernetes, or a
//! `zookeeper-operator local` in a temporary folder.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, PostParams, Preconditions};
use operator_model::crd::ZooKeeperEnsemble;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::change::{Change, State};
use super::cluster::{Cluster, answer};
use super::folder::Folder;
use super::place::Place;
use crate::output::{Exit, Progress};

/// The ensemble. Only [`Self::remove`] ends it.
pub(crate) enum ThrowAway {
    Object(Cluster, Box<ZooKeeperEnsemble>),
    Process(Child, TempDir),
}

impl ThrowAway {
    /// Creates it beside an ensemble in `place`.
    pub(crate) async fn create(place: Place, ensemble: &ZooKeeperEnsemble) -> Result<Self> {
        let Place::Cluster(cluster) = place else {
            return Self::spawn(ensemble);
        };
        let name = ensemble.name_any();
        let api = cluster.api::<ZooKeeperEnsemble>();
        // It would adopt those claims, and take them along when it is deleted.
        let is_taken =
            answer(api.get_opt(&name)).await?.is_some() || has_claims(&cluster, &name).await?;
        ensure!(!is_taken, Exit::Conflict.because(format!(
            "{name} or its claims exist in {}. Wait for the other drill; or, if one has left them behind, delete them",
            cluster.title
        )));
        let created = answer(api.create(&PostParams::default(), ensemble)).await;
        let created =
            created.with_context(|| format!("cannot create {name} in {}", cluster.title))?;
        Ok(Self::Object(cluster, Box::new(created)))
    }

    /// Its name or folder, as for `-e`.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Object(_, ensemble) => ensemble.name_any(),
            Self::Process(_, dir) => dir.path().display().to_string(),
        }
    }

    /// Waits until it serves. A pod without a node may wait for an autoscaler, so that is no
    /// failure yet.
    pub(crate) async fn wait_until_ready(&mut self, max_wait: Duration) -> Result<()> {
        let (progress, began) = (Progress::start("waiting for the operator"), Instant::now());
        loop {
            let words = match self
                .read()
                .await?
                .map(|it| Change::Suspended(false).state(&it))
            {
                Ok(State::Done) => return Ok(()),
                Ok(State::Stuck(words)) if !words.contains("cannot be scheduled") => {
                    bail!("the backup was not restored. {words}")
                }
                Ok(State::Stuck(words) | State::Underway(words)) => words,
                Err(error) => format!("{error:#}"),
            };
            ensure!(
                began.elapsed() < max_wait,
                "the backup was not restored within --max-wait: {words}"
            );
            progress.set(words);
            tokio::time::sleep(POLL).await;
        }
    }

    /// Returns when its data is gone.
    pub(crate) async fn remove(self) -> Result<()> {
        let name = self.name();
        let _progress = Progress::start(format!("removing {name}"));
        match self {
            Self::Object(cluster, ensemble) => {
                delete(&cluster, &ensemble).await.with_context(|| {
                    format!(
                        "{name} may be left in {}; run `kubectl delete zke {name}`",
                        cluster.title
                    )
                })
            }
            Self::Process(mut child, dir) => {
                if let Some(pid) = child.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
                    kill_process(pid, Signal::TERM)?;
                }
                child.wait().await?;
                dir.close().with_context(|| format!("cannot remove {name}"))
            }
        }
    }

    fn spawn(ensemble: &ZooKeeperEnsemble) -> Result<Self> {
        let dir = tempfile::Builder::new()
            .prefix("zke-drill-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()
            .context("cannot create a temporary folder")?;
        let (manifest, zke) = (dir.path().join("manifest.yaml"), std::env::current_exe()?);
        fs::write(&manifest, serde_json::to_string(ensemble)?)?;
        let beside = Some(zke.with_file_name(OPERATOR)).filter(|it| it.is_file());
        let child = Command::new(beside.unwrap_or(OPERATOR.into()))
            .args([
                "local".as_ref(),
                manifest.as_path(),
                "--dir".as_ref(),
                dir.path(),
            ])
            .env("ZKE", zke)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(dir.path().join(ERRORS))?)
            // Ctrl-C is for this program, which then ends it.
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot start {OPERATOR}; put it beside zke, or on PATH"))?;
        Ok(Self::Process(child, dir))
    }

    /// The inner error may pass, such as a restart of the API server.
    async fn read(&mut self) -> Result<Result<ZooKeeperEnsemble>> {
        match self {
            Self::Object(cluster, ensemble) => Ok(cluster.read(&ensemble.name_any()).await),
            Self::Process(child, dir) => {
                if let Some(exit) = child.try_wait()? {
                    bail!(
                        "{OPERATOR} has ended ({exit}): {}",
                        fs::read_to_string(dir.path().join(ERRORS))?.trim()
                    );
                }
                Ok(Folder(dir.path().into()).read())
            }
        }
    }
}

async fn delete(cluster: &Cluster, ensemble: &ZooKeeperEnsemble) -> Result<()> {
    let (name, began) = (ensemble.name_any(), Instant::now());
    let params = DeleteParams::background().preconditions(Preconditions {
        uid: ensemble.uid(),
        resource_version: None,
    });
    answer(cluster.api::<ZooKeeperEnsemble>().delete(&name, &params)).await?;
    while has_claims(cluster, &name).await? {
        ensure!(
            began.elapsed() < REMOVAL,
            "its claims are still there after {REMOVAL:?}"
        );
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

async fn has_claims(cluster: &Cluster, name: &str) -> Result<bool> {
    let own = ListParams::default().labels(&format!("zookeeper.ensemble.dev/ensemble={name}"));
    let claims = answer(cluster.api::<PersistentVolumeClaim>().list(&own)).await;
    Ok(!claims.context("cannot list claims")?.items.is_empty())
}

const OPERATOR: &str = "zookeeper-operator";
const ERRORS: &str = "operator.log";
const POLL: Duration = Duration::from_millis(500);
const REMOVAL: Duration = Duration::from_secs(120);
