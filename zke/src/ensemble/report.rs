//! One archive for a bug report. It reads no Secret, no `zoo.cfg`, no znode and no sidecar's log,
//! and all the rest passes the [`Redactor`]. A broken ensemble needs it most, so a part that cannot
//! be had is only listed.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use kube::api::{ApiResource, DynamicObject, ListParams, LogParams};
use kube::{Api, Resource, ResourceExt};
use operator_model::crd::pod::CONTAINER;
use operator_model::crd::{GROUP, ZooKeeperEnsemble};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::cluster::{Cluster, answer};
use super::folder::Folder;
use super::place::Place;
use super::redact::Redactor;
use crate::output::{self, Output, Progress};

pub(super) async fn write(
    output: Output,
    place: &Place,
    ensemble: &ZooKeeperEnsemble,
    to: Option<PathBuf>,
) -> Result<()> {
    let (top, now) = (format!("{}-report", ensemble.name_any()), Timestamp::now());
    let path =
        to.unwrap_or_else(|| format!("{top}-{}.tar.gz", now.strftime("%Y%m%dT%H%M%SZ")).into());
    ensure!(
        !path.exists(),
        "{} exists; name a new file with --to",
        path.display()
    );
    let mut report = Report {
        redactor: Redactor::default(),
        files: Vec::new(),
        missing: Vec::new(),
        progress: Progress::start("collecting"),
    };
    report.object("ensemble.yaml", serde_json::to_value(ensemble)?);
    match place {
        Place::Cluster(cluster) => from_cluster(&mut report, cluster, ensemble).await,
        Place::Folder(folder) => from_folder(&mut report, folder, ensemble).await,
    }
    report.object(
        "report.yaml",
        json!({"zke": env!("CARGO_PKG_VERSION"), "time": now, "missing": report.missing}),
    );
    report
        .save(&path, &top, now)
        .with_context(|| format!("cannot write {}", path.display()))?;
    for line in &report.missing {
        output::note(format!("left out {line}"));
    }
    let text = format!(
        "wrote {} with {} files. Logs name clients and znodes, so read it before you share it",
        path.display(),
        report.files.len()
    );
    output.result(
        &json!({"file": path.to_string_lossy(), "missing": report.missing}),
        text,
    )
}

struct Report {
    redactor: Redactor,
    files: Vec<(String, String)>,
    missing: Vec<String>,
    progress: Progress,
}

impl Report {
    fn object(&mut self, file: &str, object: Value) {
        let text = serde_yaml::to_string(&self.redactor.object(object)).expect("JSON is YAML");
        self.files.push((file.to_owned(), text));
    }

    async fn text(&mut self, file: String, work: impl Future<Output = Result<String>>) {
        if let Some(text) = self.attempt(&file, work).await {
            self.files.push((file, self.redactor.text(&text)));
        }
    }

    async fn attempt<T>(&mut self, what: &str, work: impl Future<Output = Result<T>>) -> Option<T> {
        self.progress.set(format!("collecting {what}"));
        let done = tokio::time::timeout(PART_TIMEOUT, work)
            .await
            .context("no answer")
            .flatten();
        done.map_err(|error| self.missing.push(format!("{what}: {error:#}")))
            .ok()
    }

    /// Lists objects as plain JSON.
    async fn list<K: Resource<DynamicType = ()>>(
        &mut self,
        cluster: &Cluster,
        namespace: &str,
        labels: &str,
    ) -> Vec<DynamicObject> {
        let kind = ApiResource::erase::<K>(&());
        let api = Api::<DynamicObject>::namespaced_with(cluster.client.clone(), namespace, &kind);
        let (what, selected) = (
            format!("{} in {namespace}", kind.plural),
            ListParams::default().labels(labels),
        );
        let list = self.attempt(&what, answer(api.list(&selected))).await;
        list.map(|it| it.items).unwrap_or_default()
    }

    /// The archive appears whole or not at all, and only its owner may read it.
    fn save(&self, path: &Path, top: &str, now: Timestamp) -> Result<()> {
        let file = NamedTempFile::new_in(path.parent().context("that is not a file")?)?;
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
        for (name, text) in &self.files {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o600);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(now.as_second().unsigned_abs());
            archive.append_data(&mut header, format!("{top}/{name}"), text.as_bytes())?;
        }
        archive.into_inner()?.finish()?.persist_noclobber(path)?;
        Ok(())
    }
}

async fn from_cluster(report: &mut Report, cluster: &Cluster, ensemble: &ZooKeeperEnsemble) {
    let (name, namespace) = (ensemble.name_any(), cluster.client.default_namespace());
    let label = format!("{GROUP}/ensemble={name}");
    // Applications may carry the label, too.
    let mut pods = report.list::<Pod>(cluster, namespace, &label).await;
    pods.retain(|pod| {
        pod.owner_references()
            .iter()
            .any(|it| Some(&it.uid) == ensemble.metadata.uid.as_ref())
    });
    let claims = report
        .list::<PersistentVolumeClaim>(cluster, namespace, &label)
        .await;
    // The spec of a pod holds whatever overrides and webhooks have put there.
    let brief = |it: &DynamicObject| json!({"name": it.name_any(), "labels": it.labels(), "status": it.data["status"]});
    report.object("pods.yaml", pods.iter().map(brief).collect());
    report.object("claims.yaml", claims.iter().map(brief).collect());

    let subjects: Vec<String> = pods
        .iter()
        .chain(&claims)
        .map(ResourceExt::name_any)
        .chain([name])
        .collect();
    let mut events = report.list::<Event>(cluster, namespace, "").await;
    events.retain(|event| {
        subjects
            .iter()
            .any(|it| event.data["involvedObject"]["name"] == *it)
    });
    events.sort_by_key(ResourceExt::creation_timestamp);
    report.object(
        "events.yaml",
        events.into_iter().map(|it| it.data).collect(),
    );
    for pod in &pods {
        from_pod(report, cluster, pod).await;
    }
    from_operator(report, cluster, ensemble).await;
}

async fn from_pod(report: &mut Report, cluster: &Cluster, pod: &DynamicObject) {
    let (api, name) = (cluster.api::<Pod>(), pod.name_any());
    for status in pod.data["status"]["containerStatuses"]
        .as_array()
        .into_iter()
        .flatten()
    {
        let Some(container) = [CONTAINER, "zke"]
            .into_iter()
            .find(|it| status["name"] == *it)
        else {
            continue;
        };
        report
            .text(
                format!("logs/{name}.log"),
                answer(api.logs(&name, &tail(container))),
            )
            .await;
        if status["restartCount"] != 0 {
            let previous = LogParams {
                previous: true,
                ..tail(container)
            };
            report
                .text(
                    format!("logs/{name}.previous.log"),
                    answer(api.logs(&name, &previous)),
                )
                .await;
        }
    }
    let metrics = async {
        let pods = kube::core::Request::new(api.resource_url());
        let request = pods.get_subresource("proxy/metrics", &format!("{name}:{METRICS_PORT}"))?;
        answer(cluster.client.request_text(request)).await
    };
    report.text(format!("metrics/{name}.txt"), metrics).await;
}

/// Takes only the lines on this ensemble: the redactor does not know the secrets of the others.
async fn from_operator(report: &mut Report, cluster: &Cluster, ensemble: &ZooKeeperEnsemble) {
    let keeper = ensemble.status.as_ref().and_then(|it| it.keeper.as_ref());
    let Some((home, _)) = keeper.and_then(|it| it.operator.split_once('/')) else {
        return report
            .missing
            .push("the operator's log: the status names no operator".into());
    };
    let name = ensemble.name_any();
    let is_ours = |line: &&str| {
        let words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        let words: Vec<&str> = words.filter(|it| !it.is_empty()).collect();
        let fields = [
            ["ensemble", &name],
            ["namespace", cluster.client.default_namespace()],
        ];
        fields
            .iter()
            .all(|field| words.windows(2).any(|it| it == field))
    };
    let api = Api::<Pod>::namespaced(cluster.client.clone(), home);
    for pod in report
        .list::<Pod>(cluster, home, "app.kubernetes.io/name=zookeeper-operator")
        .await
    {
        let lines = async {
            let log = answer(api.logs(&pod.name_any(), &tail("operator"))).await?;
            Ok(log.split_inclusive('\n').filter(is_ours).collect())
        };
        report
            .text(format!("logs/{}.log", pod.name_any()), lines)
            .await;
    }
}

fn tail(container: &str) -> LogParams {
    LogParams {
        container: Some(container.into()),
        tail_lines: Some(LOG_LINES),
        ..LogParams::default()
    }
}

async fn from_folder(report: &mut Report, folder: &Folder, ensemble: &ZooKeeperEnsemble) {
    for member in ensemble.status.iter().flat_map(|it| &it.members) {
        let home = format!("member-{}", member.id);
        let log = async { file_tail(&folder.0.join(&home).join("node.log")) };
        report.text(format!("logs/{home}.log"), log).await;
        report
            .text(format!("metrics/{home}.txt"), local_metrics(folder, &home))
            .await;
    }
    for file in ["backup.log", "seed.log"] {
        let path = folder.0.join(file);
        if path.exists() {
            report
                .text(format!("logs/{file}"), async { file_tail(&path) })
                .await;
        }
    }
}

/// Begins with a whole line, because half a secret would not be recognized.
fn file_tail(path: &Path) -> Result<String> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    let start = file.metadata()?.len().saturating_sub(FILE_BYTES);
    file.seek(SeekFrom::Start(start))?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes)
        .split_inclusive('\n')
        .skip(usize::from(start > 0))
        .collect())
}

async fn local_metrics(folder: &Folder, home: &str) -> Result<String> {
    folder.check_operator()?;
    let record: Value = serde_yaml::from_slice(&folder.file(&format!("{home}/member.yaml"))?)?;
    let port: u16 = serde_json::from_value(record["metricsPort"].clone())?;
    let address = format!("127.0.0.1:{port}");
    let page = web::get(&address, "/metrics", FILE_BYTES as usize).await;
    page.map_err(anyhow::Error::from_boxed)
        .with_context(|| format!("port {port} serves no metrics"))
}

const METRICS_PORT: u16 = 7000;
const LOG_LINES: i64 = 10_000;
const FILE_BYTES: u64 = 2 << 20;
const PART_TIMEOUT: Duration = Duration::from_secs(15);
