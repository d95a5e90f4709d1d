//! Manifest → [`ValidSpec`], or a list of all problems: which field, what is wrong, what to write
//! instead. Pure.
//!
//! First the text is checked against the CRD's own schema (`schema`), which finds all unknown
//! fields and wrong types at once. Then the typed object is checked for what a schema cannot
//! express.

mod backup;
mod clients;
mod config;
mod documents;
mod metadata;
mod pod;
mod reach;
mod schema;
mod sites;
mod standby;
mod storage;
mod take_over;
mod tls;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use k8s_openapi::api::core::v1::{PodTemplateSpec, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use k8s_openapi::jiff::SignedDuration;
use serde_json::Value;

use crate::crd::access::{ServiceKind, ServicesSpec};
use crate::crd::pod::PodSettings;
use crate::crd::spec::{RoleStorageSpec, ZooKeeperEnsembleSpec};
use crate::crd::{API_VERSION, BETA_API_VERSION, KIND, Setting, ZooKeeperEnsemble, spec_schema};
use crate::membership::SERVER_ID_MAX;
use crate::membership::ServerId;
use crate::wanted::valid_spec::{NAME_MAX, RoleSpec, Share, ValidSpec};

pub use backup::backup_on_kubernetes;
pub use config::keys_yaml;
pub(super) use config::refused_line;
pub use documents::{decode, password_of, read_manifest};
pub use reach::beyond_the_pod;
pub use storage::bytes;

/// A problem with a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The field, for example `spec.voters.replicas`. Empty if the problem concerns the manifest as
    /// a whole.
    pub path: String,
    /// The problem and its solution.
    pub message: String,
}

/// Parses a file with one `ZooKeeperEnsemble`, as YAML or JSON. Objects of other kinds are left
/// out.
pub fn parse(text: &str) -> Result<ZooKeeperEnsemble, Vec<Problem>> {
    let mut all = read_each(text, typed)?;
    if all.len() == 1 {
        return Ok(all.remove(0));
    }
    let names: Vec<String> = all.into_iter().filter_map(|it| it.metadata.name).collect();
    let message = format!(
        "more than one ensemble ({}); use one file per ensemble",
        names.join(", ")
    );
    Err(vec![Problem::new("", message)])
}

/// Parses and validates all ensembles of a file. If there are several, each problem says whose it
/// is.
pub fn validate_all(text: &str) -> Result<Vec<ValidSpec>, Vec<Problem>> {
    read_each(text, |value| validate(&typed(value)?))
}

fn read_each<T>(
    text: &str,
    read: impl Fn(Value) -> Result<T, Vec<Problem>>,
) -> Result<Vec<T>, Vec<Problem>> {
    let all = documents::ensembles(text).map_err(|message| vec![Problem::new("", message)])?;
    let has_several = all.len() > 1;
    let one = |(value, number): (Value, usize)| {
        read(value).map_err(|mut problems| {
            for problem in problems.iter_mut().filter(|_| has_several) {
                problem.message += &format!(" (in ensemble {number} of the file)");
            }
            problems
        })
    };
    all.into_iter().zip(1..).map(one).collect()
}

fn typed(value: Value) -> Result<ZooKeeperEnsemble, Vec<Problem>> {
    let mut problems = Vec::new();
    check_envelope(&value, &mut problems);
    if let Some(spec) = value.get("spec") {
        schema::check(spec, spec_schema(), "spec", &mut problems);
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    serde_json::from_value(value)
        .map_err(|error| vec![Problem::new("", format!("not a {KIND}: {error}"))])
}

/// Validates an ensemble and fills in every default.
pub fn validate(ensemble: &ZooKeeperEnsemble) -> Result<ValidSpec, Vec<Problem>> {
    let mut problems = Vec::new();
    let spec = &ensemble.spec;
    check_counts(spec, &mut problems);
    check_memory("spec", spec.resources.as_ref(), &mut problems);
    metadata::check_labels("spec", &spec.labels, &mut problems);
    metadata::check_annotations("spec", &spec.annotations, &mut problems);
    standby::check(spec, &mut problems);
    sites::check(spec, &mut problems);
    check_node_ports(&spec.services, &mut problems);
    storage::check("spec.storage", &spec.storage, &mut problems);
    let (voters, observers) = roles(spec, &mut problems);
    let after_node_lost = spec.repair.after_node_lost.as_deref();
    let after_node_lost = duration("spec.repair.afterNodeLost", after_node_lost, &mut problems);
    let backup = backup::check(ensemble, &mut problems);
    let take_over = take_over::check(ensemble, &mut problems);
    let tls = tls::check(spec, &mut problems);
    let outside = clients::check(spec, &mut problems);
    let observers_at_once = share(spec, &mut problems);
    if !problems.is_empty() {
        problems.dedup();
        return Err(problems);
    }
    let metadata = &ensemble.metadata;
    Ok(ValidSpec {
        name: metadata.name.clone().unwrap_or_default(),
        namespace: metadata
            .namespace
            .clone()
            .unwrap_or_else(|| "default".into()),
        generation: metadata.generation,
        voters,
        observers,
        external: spec.observers.external_ids(),
        image: spec.image.clone(),
        release_image: None,
        default_classes: Default::default(),
        labels: spec.labels.clone(),
        annotations: spec.annotations.clone(),
        restarted_at: spec.restarted_at.clone(),
        paused: spec.update_policy.pause,
        observers_at_once,
        min_ready_seconds: spec.update_policy.min_ready_seconds,
        replace_damaged: spec.repair.replace_damaged,
        after_node_lost,
        pod_monitor: spec.pod_monitor.clone(),
        tls,
        sasl: spec.sasl.clone(),
        access: spec.access.clone(),
        outside,
        rebalance: spec.rebalance,
        backup,
        restore: spec.restore.clone(),
        follow: spec.follow.clone(),
        home: None,
        secret_problem: None,
        sites: spec.sites.clone(),
        site_ids: Default::default(),
        former_site_ids: Vec::new(),
        aliases: spec.aliases.clone(),
        take_over,
        recover_from: spec.repair.recover_from.clone(),
        move_leader_of_epoch: spec.move_leader_of_epoch,
        move_leader_to: spec.move_leader_to.map(|id| ServerId(id.cast_unsigned())),
        preferred_leader_zone: spec.preferred_leader_zone.clone(),
        suspended: spec.suspended,
    })
}

fn share(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) -> Share {
    let (least, percent) = match &spec.update_policy.max_observers_at_once {
        None => (1, DEFAULT_PERCENT),
        Some(IntOrString::Int(count)) => (usize::try_from(*count).unwrap_or(1).max(1), 0),
        Some(IntOrString::String(text)) => {
            let percent = text.strip_suffix('%').and_then(|it| it.parse().ok());
            let percent = percent.filter(|it| (1..=100).contains(it));
            if percent.is_none() {
                let message =
                    format!("{text:?} is neither a number nor a percentage from 1% to 100%");
                problems.push(Problem::new(
                    "spec.updatePolicy.maxObserversAtOnce",
                    message,
                ));
            }
            (1, percent.unwrap_or(0))
        }
    };
    Share { least, percent }
}

/// The settings of the voters, and those of the observers.
fn roles(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) -> (RoleSpec, RoleSpec) {
    let common = config::check("spec.config", &spec.config, problems);
    let (voters, observers) = (&spec.voters, &spec.observers);
    let voters = Own {
        path: "spec.voters",
        replicas: voters.replicas,
        config: &voters.config,
        storage: &voters.storage,
        resources: &voters.resources,
        pod: &voters.pod,
    };
    let observers = Own {
        path: "spec.observers",
        replicas: observers.replicas,
        config: &observers.config,
        storage: &observers.storage,
        resources: &observers.resources,
        pod: &observers.pod,
    };
    let common_overrides = pod::overrides("spec.pod", &spec.pod, problems);
    let mut role = |own: &Own<'_>| role_spec(spec, &common, &common_overrides, own, problems);
    (role(&voters), role(&observers))
}

/// The settings that a role has for itself.
struct Own<'a> {
    path: &'a str,
    replicas: i32,
    config: &'a Config,
    storage: &'a Option<RoleStorageSpec>,
    resources: &'a Option<ResourceRequirements>,
    pod: &'a PodSettings,
}

/// Merges the common settings into those of a role.
fn role_spec(
    spec: &ZooKeeperEnsembleSpec,
    common: &BTreeMap<String, String>,
    common_overrides: &Option<PodTemplateSpec>,
    own: &Own<'_>,
    problems: &mut Vec<Problem>,
) -> RoleSpec {
    let path = format!("{}.config", own.path);
    let mut config = common.clone();
    config.extend(config::check(&path, own.config, problems));
    if spec.backup.is_some() {
        let (key, value) = backup::RETAINED;
        config.entry(key.into()).or_insert(value.into());
    }
    clients::add_keys(spec, &mut config, problems);
    config::check_together(&path, &config, problems);
    let storage = storage::merged(
        &format!("{}.storage", own.path),
        &spec.storage,
        own.storage.as_ref(),
        problems,
    );
    check_memory(own.path, own.resources.as_ref(), problems);
    let overrides = pod::overrides(&format!("{}.pod", own.path), own.pod, problems);
    RoleSpec {
        replicas: usize::try_from(own.replicas).unwrap_or_default(),
        config,
        storage,
        storage_stands_alone: false,
        resources: own.resources.as_ref().or(spec.resources.as_ref()).cloned(),
        pod: pod::merged(&spec.pod, own.pod),
        overrides: common_overrides.iter().cloned().chain(overrides).collect(),
    }
}

/// Kubernetes accepts `1500m`, which is a byte and a half.
fn check_memory(path: &str, resources: Option<&ResourceRequirements>, problems: &mut Vec<Problem>) {
    let limit = resources.and_then(|it| it.limits.as_ref()?.get("memory"));
    if let Some(limit) =
        limit.filter(|it| bytes(it).is_some_and(|bytes| bytes > 0.0 && bytes < 1e6))
    {
        let message = format!(
            "{:?} is less than a megabyte; write a unit such as Mi or Gi (m means thousandths)",
            limit.0
        );
        problems.push(Problem::new(
            &format!("{path}.resources.limits.memory"),
            message,
        ));
    }
}

/// Parses a duration such as `90s`, `10m` or `2h`.
fn duration(path: &str, text: Option<&str>, problems: &mut Vec<Problem>) -> Option<Duration> {
    let text = text?;
    let parsed = text
        .parse::<SignedDuration>()
        .ok()
        .filter(|it| it.as_secs() > 0);
    if parsed.is_none() {
        let message =
            format!("{text:?} is not a duration; write for example \"90s\", \"10m\" or \"2h\"");
        problems.push(Problem::new(path, message));
    }
    parsed.map(SignedDuration::unsigned_abs)
}

/// Checks `apiVersion`, `kind` and `metadata.name`, and that there are no unknown fields beside
/// them.
fn check_envelope(value: &Value, problems: &mut Vec<Problem>) {
    let Value::Object(fields) = value else {
        problems.push(Problem::new(
            "",
            format!("not a {KIND}: a manifest has apiVersion, kind, metadata and spec"),
        ));
        return;
    };
    let fields_and_values: [(_, &[_]); 2] = [
        ("apiVersion", &[BETA_API_VERSION, API_VERSION]),
        ("kind", &[KIND]),
    ];
    for (field, allowed) in fields_and_values {
        let want = allowed[0];
        match value.get(field).and_then(Value::as_str) {
            Some(found) if allowed.contains(&found) => {}
            Some(found) => {
                problems.push(Problem::new(field, format!("is {found:?}; write {want:?}")))
            }
            None => problems.push(Problem::new(field, format!("is missing; write {want:?}"))),
        }
    }
    let known = ["apiVersion", "kind", "metadata", "spec", "status"];
    for field in fields
        .keys()
        .filter(|field| !known.contains(&field.as_str()))
    {
        problems.push(schema::unknown_field(field, field, known.into_iter()));
    }
    match value.pointer("/metadata/name") {
        Some(Value::String(name)) => check_name(name, problems),
        Some(_) => problems.push(Problem::new(
            "metadata.name",
            "is not a string. Put it in quotes".into(),
        )),
        None => problems.push(Problem::new(
            "metadata.name",
            "is missing; every ensemble has a name".into(),
        )),
    }
    if value.get("spec").is_none() {
        let message = "is missing; write \"spec: {}\" for three voters with default settings";
        problems.push(Problem::new("spec", message.into()));
    }
}

fn check_name(name: &str, problems: &mut Vec<Problem>) {
    let legal = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let ends = |c: Option<char>| c.is_some_and(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    let starts = name.starts_with(|c: char| c.is_ascii_lowercase());
    if !name.chars().all(legal) || !starts || !ends(name.chars().last()) {
        let message = format!(
            "{name:?} cannot be part of a host name; use lower-case letters, digits and \"-\", and start with a letter"
        );
        problems.push(Problem::new("metadata.name", message));
    }
    if name.len() > NAME_MAX {
        let message = format!(
            "has {} characters; at most {NAME_MAX} are allowed, because pod names are derived from it",
            name.len()
        );
        problems.push(Problem::new("metadata.name", message));
    }
}

fn check_counts(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let (voters, observers) = (spec.voters.replicas, spec.observers.replicas);
    if voters % 2 == 0 && !spec.allow_even_voters {
        let message = format!(
            "{voters} voters tolerate no more failures than {}; use {} or {}, or set spec.allowEvenVoters: true",
            voters - 1,
            voters - 1,
            voters + 1
        );
        problems.push(Problem::new("spec.voters.replicas", message));
    }
    let own = spec.voters.storage.as_ref().and_then(|it| it.ephemeral);
    if voters == 2 && own.unwrap_or(spec.storage.ephemeral) {
        let message =
            "2 voters with storage.ephemeral stop for good at the first restart; use 1 or 3";
        problems.push(Problem::new("spec.voters.replicas", message.into()));
    }
    let of_sites = spec.sites.iter().map(|it| i64::from(it.max_members));
    let external = spec.observers.external.len() as i64 + of_sites.sum::<i64>();
    if i64::from(voters) + i64::from(observers) + external > i64::from(SERVER_ID_MAX) {
        let message = format!(
            "at most {SERVER_ID_MAX} voters and observers are allowed in total, because there are no more server ids"
        );
        let message = match spec.sites.is_empty() {
            true => message,
            false => format!("{message}; each site counts with its maxMembers"),
        };
        problems.push(Problem::new("spec.observers.replicas", message));
    }
}

fn check_node_ports(services: &ServicesSpec, problems: &mut Vec<Problem>) {
    let all = [
        ("client", &services.client),
        ("observers", &services.observers),
        ("sites", &services.sites),
    ];
    for (at, (name, service)) in all.iter().enumerate() {
        let path = format!("spec.services.{name}.nodePort");
        let Some(port) = service.node_port else {
            continue;
        };
        if service.type_ == ServiceKind::ClusterIP {
            let message = "needs type: LoadBalancer or NodePort".into();
            problems.push(Problem::new(&path, message));
        }
        if let Some((other, _)) = all[..at].iter().find(|it| it.1.node_port == Some(port)) {
            let message = format!("is also the port of services.{other}; choose another");
            problems.push(Problem::new(&path, message));
        }
    }
}

impl Problem {
    pub(super) fn new(path: &str, message: String) -> Self {
        let path = path.to_owned();
        Self { path, message }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, message } = self;
        if path.is_empty() {
            return f.write_str(message);
        }
        write!(f, "{path}: {message}")
    }
}

type Config = BTreeMap<String, Setting>;

/// As for a Deployment. A rollout then takes about five rounds, whatever the number of observers,
/// and up to four observers go one by one.
const DEFAULT_PERCENT: usize = 25;
