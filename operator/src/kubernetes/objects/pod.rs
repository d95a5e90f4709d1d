//! A member's pod: safe defaults, then the settings of the manifest, then what identifies the
//! member.

use k8s_openapi::DeepMerge;
use k8s_openapi::api::core::v1::{
    Affinity, Capabilities, ConfigMapVolumeSource, Container, ContainerPort, EmptyDirVolumeSource,
    EnvVar, EnvVarSource, KeyToPath, LocalObjectReference, PersistentVolumeClaimVolumeSource, Pod,
    PodAffinityTerm, PodAntiAffinity, PodSecurityContext, PodSpec, PodTemplateSpec,
    ResourceFieldSelector, SeccompProfile, SecretVolumeSource, SecurityContext,
    TopologySpreadConstraint, Volume, VolumeMount, WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;

use super::probes::{probe, readiness};
use crate::certificates::{CertSecret, TRUST_FILE, key_file};
use crate::crd::ZooKeeperEnsemble;
use crate::crd::spec::StorageSpec;
use crate::kubernetes::Settings;
use crate::kubernetes::objects::given::Given;
use crate::kubernetes::objects::names;
use crate::membership::{Role, ServerId};
use crate::observed::certificates::Holder;
use crate::stage::TlsStage;
use crate::wanted::desired::{Desired, hash_of};
use crate::wanted::tls::Tls;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::bytes;

/// The pod of a member. Create it instead of applying it: its fixed name prevents a second one from
/// running.
pub fn pod(
    ensemble: &ZooKeeperEnsemble,
    valid_spec: &ValidSpec,
    desired: &Desired,
    settings: &Settings,
    id: ServerId,
    role: Role,
) -> Pod {
    let spec = valid_spec.role(role);
    let given = Given::of(valid_spec, role);
    let mut template = PodTemplateSpec {
        metadata: Some(ObjectMeta {
            labels: Some(given.labels.clone()),
            annotations: Some(given.annotations.clone()),
            ..ObjectMeta::default()
        }),
        spec: Some(super::sasl::with_files(
            valid_spec,
            pod_spec(ensemble, valid_spec, settings, id, role),
        )),
    };
    for overrides in &spec.overrides {
        template.merge_from(overrides.clone());
    }
    let mut metadata = template.metadata.unwrap_or_default();
    let labels = metadata.labels.get_or_insert_default();
    labels.extend(names::member_labels(&valid_spec.name, id, role));
    let wanted = desired.template(role);
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(names::TEMPLATE_HASH.into(), wanted.hash.clone());
    annotations.insert(names::MANIFEST_HASH.into(), wanted.manifest_hash.clone());
    annotations.insert(names::SHAPE_HASH.into(), wanted.shape_hash.clone());
    names::record_stage(annotations, wanted.stage);
    metadata.name = Some(names::member(&valid_spec.name, id));
    metadata.namespace = Some(valid_spec.namespace.clone());
    metadata.owner_references = ensemble.controller_owner_ref(&()).map(|owner| vec![owner]);
    let mut pod = Pod {
        metadata,
        spec: template.spec,
        status: None,
    };
    let hash = hash_of(&pod);
    let annotations = pod.metadata.annotations.get_or_insert_default();
    annotations.insert(names::POD_HASH.into(), hash);
    // These come after the hash: a pod that gets a toleration later is as good as one that was made
    // with it.
    annotations.insert(names::GIVEN.into(), given.text());
    // A webhook may put a sidecar first, which `kubectl logs` would then show.
    annotations
        .entry(DEFAULT_CONTAINER.into())
        .or_insert(names::CONTAINER.into());
    let labels = pod.metadata.labels.get_or_insert_default();
    labels.extend(names::distinctions(u8::MAX));
    if !given.tolerations.is_empty() {
        pod.spec.get_or_insert_default().tolerations = Some(given.tolerations);
    }
    pod
}

/// How long a server serves on after its pod was deleted: 4 s until its probe has failed, and 2 s
/// until all nodes know. A member's own Service has no other endpoint, so it would lead to a
/// terminating pod for as long as that is ready. Most of the grace period is left for the clients
/// and the handover.
pub(super) fn shutdown_delay_ms(spec: &ValidSpec, role: Role) -> i64 {
    let overrides = spec.role(role).overrides.iter().flat_map(|it| &it.spec);
    let mut own = overrides.filter_map(|it| it.termination_grace_period_seconds);
    own.next_back()
        .unwrap_or(GRACE_PERIOD_S)
        .clamp(0, GRACE_PERIOD_S)
        * 200
}

/// Takes away from `tls` what needs a volume that the pod lacks.
pub(crate) fn limit_to_mounts(pod: &Pod, tls: &mut Tls) {
    let volumes = || pod.spec.iter().flat_map(|spec| &spec.volumes).flatten();
    let mounts = |name: &str| volumes().any(|it| it.name == name);
    tls.by_default &= mounts(SECRETS_VOLUME);
    if !mounts(TLS_VOLUME) {
        tls.stage = TlsStage::default();
    }
}

pub(crate) fn pod_spec(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    settings: &Settings,
    id: ServerId,
    role: Role,
) -> PodSpec {
    let own = &spec.role(role).pod;
    let secrets = ensemble.spec.image_pull_secrets.iter();
    let secrets: Vec<LocalObjectReference> = secrets.cloned().collect();
    let selector = &own.node_selector;
    PodSpec {
        affinity: own
            .affinity
            .clone()
            .or_else(|| Some(apart(&spec.name, role))),
        automount_service_account_token: Some(false),
        containers: vec![server(ensemble, spec, settings, id, role)],
        enable_service_links: Some(false),
        hostname: Some(names::member(&spec.name, id)),
        image_pull_secrets: Some(secrets).filter(|secrets| !secrets.is_empty()),
        node_selector: Some(selector.clone()).filter(|selector| !selector.is_empty()),
        priority_class_name: own.priority_class_name.clone(),
        restart_policy: Some("Always".into()),
        runtime_class_name: own.runtime_class_name.clone(),
        security_context: Some(pod_security(settings, own.security_context.as_ref())),
        subdomain: Some(names::headless_service(&spec.name)),
        termination_grace_period_seconds: Some(GRACE_PERIOD_S),
        topology_spread_constraints: Some(spread(spec, role)),
        volumes: Some(volumes(spec, id, role)),
        ..PodSpec::default()
    }
}

fn server(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    settings: &Settings,
    id: ServerId,
    role: Role,
) -> Container {
    let id = id.to_string();
    let args = ["serve", CONFIG_FILE, "--home", DATA, "--id", &id];
    let image = spec.image.as_ref().or(spec.release_image.as_ref());
    let image = image.unwrap_or(&settings.node_image);
    let read_only = |name, path| VolumeMount {
        read_only: Some(true),
        ..mount(name, path)
    };
    let mut mounts = vec![read_only("config", CONFIG), mount("data", DATA)];
    if spec.role(role).storage.log.is_some() {
        mounts.push(mount("log", LOG));
    }
    if spec.tls.stage.has_tls() {
        mounts.push(read_only(TLS_VOLUME, TLS));
    }
    if spec.tls.has_secret_files() {
        mounts.push(read_only(SECRETS_VOLUME, SECRETS));
    }
    let pull = ensemble.spec.image_pull_policy;
    Container {
        name: names::CONTAINER.into(),
        image: Some(image.clone()),
        image_pull_policy: pull.map(|policy| policy.name().into()),
        args: Some(args.map(str::to_owned).into()),
        env: disk_limits(&spec.role(role).storage),
        liveness_probe: Some(probe("alive", 10, 6)),
        ports: Some(PORTS.map(|(name, port)| container_port(name, port)).into()),
        readiness_probe: Some(readiness(spec.role(role))),
        resources: spec.role(role).resources.clone(),
        security_context: Some(container_security()),
        // Reading a long history at the start may take minutes.
        startup_probe: Some(probe("alive", 2, 300)),
        termination_message_policy: Some("FallbackToLogsOnError".into()),
        volume_mounts: Some(mounts),
        ..Container::default()
    }
}

/// Tells a member without a volume at what size the kubelet would evict it, so that it purges
/// before. A platform may add a limit that the manifest does not show.
fn disk_limits(storage: &StorageSpec) -> Option<Vec<EnvVar>> {
    let size = bytes(&storage.size).filter(|_| storage.ephemeral)? as u64;
    let of_container = EnvVarSource {
        resource_field_ref: Some(ResourceFieldSelector {
            resource: "limits.ephemeral-storage".into(),
            ..ResourceFieldSelector::default()
        }),
        ..EnvVarSource::default()
    };
    let variable = |name: &str, value, value_from| EnvVar {
        name: name.into(),
        value,
        value_from,
    };
    let both = format!("{size},$(CONTAINER_DISK_LIMIT)");
    Some(vec![
        variable("CONTAINER_DISK_LIMIT", None, Some(of_container)),
        variable("ZOOKEEPER_NODE_DISK_LIMITS", Some(both), None),
    ])
}

pub(crate) fn mount(name: &str, path: &str) -> VolumeMount {
    VolumeMount {
        name: name.into(),
        mount_path: path.into(),
        ..VolumeMount::default()
    }
}

pub(super) fn container_port(name: &str, port: u16) -> ContainerPort {
    ContainerPort {
        name: Some(name.into()),
        container_port: port.into(),
        protocol: Some("TCP".into()),
        ..ContainerPort::default()
    }
}

fn volumes(spec: &ValidSpec, id: ServerId, role: Role) -> Vec<Volume> {
    let config = Volume {
        name: "config".into(),
        config_map: Some(ConfigMapVolumeSource {
            name: names::member_config(&spec.name, id),
            ..ConfigMapVolumeSource::default()
        }),
        ..Volume::default()
    };
    let data = match spec.role(role).storage.ephemeral {
        true => Volume {
            name: "data".into(),
            empty_dir: Some(EmptyDirVolumeSource {
                size_limit: Some(spec.role(role).storage.size.clone()),
                ..EmptyDirVolumeSource::default()
            }),
            ..Volume::default()
        },
        false => claim("data", names::data_claim(&spec.name, id)),
    };
    let mut volumes = vec![config, data];
    if spec.role(role).storage.log.is_some() {
        volumes.push(claim("log", names::log_claim(&spec.name, id)));
    }
    if spec.tls.stage.has_tls() {
        volumes.push(certificates(&spec.name, id));
    }
    if spec.tls.has_secret_files() {
        volumes.push(secret(
            SECRETS_VOLUME,
            names::servers_secret(&spec.name),
            None,
        ));
    }
    volumes
}

/// The trusted CAs and the member's own key. The keys of the others are in the same Secret, but are
/// not mounted.
fn certificates(ensemble: &str, id: ServerId) -> Volume {
    let item = |key: String, path: &str| KeyToPath {
        key,
        path: path.into(),
        ..KeyToPath::default()
    };
    let items = vec![
        item(key_file(Holder::Member(id)), KEY_STORE),
        item(TRUST_FILE.into(), TRUST_FILE),
    ];
    secret(
        TLS_VOLUME,
        names::tls_secret(ensemble, CertSecret::Members),
        Some(items),
    )
}

pub(crate) fn claim(name: &str, claim_name: String) -> Volume {
    Volume {
        name: name.into(),
        persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
            claim_name,
            read_only: None,
        }),
        ..Volume::default()
    }
}

pub(super) fn secret(name: &str, secret_name: String, items: Option<Vec<KeyToPath>>) -> Volume {
    Volume {
        name: name.into(),
        secret: Some(SecretVolumeSource {
            secret_name: Some(secret_name),
            items,
            ..SecretVolumeSource::default()
        }),
        ..Volume::default()
    }
}

/// The settings that the restricted Pod Security Standard requires of a container.
pub(crate) fn container_security() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        capabilities: Some(Capabilities {
            add: None,
            drop: Some(vec!["ALL".into()]),
        }),
        read_only_root_filesystem: Some(true),
        ..SecurityContext::default()
    }
}

fn pod_security(settings: &Settings, own: Option<&PodSecurityContext>) -> PodSecurityContext {
    let user = (!settings.cluster_sets_users).then_some(USER);
    let mut context = PodSecurityContext {
        fs_group: user,
        fs_group_change_policy: Some("OnRootMismatch".into()),
        run_as_group: user,
        run_as_non_root: Some(true),
        run_as_user: user,
        seccomp_profile: Some(SeccompProfile {
            type_: "RuntimeDefault".into(),
            localhost_profile: None,
        }),
        ..PodSecurityContext::default()
    };
    if let Some(own) = own {
        context.merge_from(own.clone());
    }
    context
}

/// The members of a role prefer separate nodes, but may share one. If observers counted, too, a new
/// voter might avoid them and settle beside another voter.
fn apart(ensemble: &str, role: Role) -> Affinity {
    let term = PodAffinityTerm {
        label_selector: Some(names::label_selector(ensemble, Some(role))),
        topology_key: HOST_NAME.into(),
        ..PodAffinityTerm::default()
    };
    let weighted = WeightedPodAffinityTerm {
        weight: 100,
        pod_affinity_term: term,
    };
    Affinity {
        pod_anti_affinity: Some(PodAntiAffinity {
            preferred_during_scheduling_ignored_during_execution: Some(vec![weighted]),
            ..PodAntiAffinity::default()
        }),
        ..Affinity::default()
    }
}

/// Spreads the members of a role over the zones as evenly as possible.
fn spread(spec: &ValidSpec, role: Role) -> Vec<TopologySpreadConstraint> {
    let over_zones = || {
        vec![TopologySpreadConstraint {
            max_skew: 1,
            topology_key: ZONE.into(),
            when_unsatisfiable: "ScheduleAnyway".into(),
            ..TopologySpreadConstraint::default()
        }]
    };
    let own = spec.role(role).pod.topology_spread.clone();
    let mut constraints = own.unwrap_or_else(over_zones);
    for constraint in &mut constraints {
        let selector = || names::label_selector(&spec.name, Some(role));
        constraint.label_selector.get_or_insert_with(selector);
    }
    constraints
}

/// Label of a node with its zone.
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";
const HOST_NAME: &str = "kubernetes.io/hostname";
const USER: i64 = 1000;
const GRACE_PERIOD_S: i64 = 30;
const CONFIG: &str = "/etc/zookeeper";
const CONFIG_FILE: &str = "/etc/zookeeper/zoo.cfg";
/// Folder of a member's data.
pub(crate) const DATA: &str = "/data";
/// Folder of a member's log, if it has its own volume.
pub(crate) const LOG: &str = "/log";
/// Folder of a member's certificates.
pub(super) const TLS: &str = "/etc/zookeeper-tls";
/// The file in it with the member's key and chain.
pub(super) const KEY_STORE: &str = "keystore.pem";
/// Folder with the superuser's digest and the session secret. Only members with TLS have it: older
/// servers cannot read such files, and older pods would have to restart for it.
pub(super) const SECRETS: &str = "/etc/zookeeper-secrets";
const SECRETS_VOLUME: &str = "zookeeper-secrets";
const TLS_VOLUME: &str = "zookeeper-tls";
/// The ports of a member, with their names.
pub(super) const PORTS: [(&str, u16); 4] = [
    ("tcp-client", names::CLIENT_PORT),
    ("tcp-quorum", names::QUORUM_PORT),
    ("tcp-election", names::ELECTION_PORT),
    ("http-metrics", names::METRICS_PORT),
];
