//! The objects of a take-over: its record, the trial name, the placeholders, and the pods that set
//! old data aside.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Container, Pod, PodSpec, ResourceRequirements};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use kube::{Resource, ResourceExt};

use crate::crd::ZooKeeperEnsemble;
use crate::crd::take_over::{Alias, Phase, Record};
use crate::kubernetes::Settings;
use crate::kubernetes::objects::{alias, names, pod};
use crate::membership::{Membership, Role, ServerId};
use crate::wanted::render::SESSION_SECRET;
use crate::wanted::valid_spec::ValidSpec;

/// Key of the record in its ConfigMap.
pub(crate) const RECORD_KEY: &str = "record.json";

/// Name of that ConfigMap.
pub(crate) fn record_name(ensemble: &str) -> String {
    format!("{ensemble}.take-over")
}

/// Name of the ConfigMap that keeps the record after the end.
pub(crate) fn archive_name(ensemble: &str) -> String {
    format!("{ensemble}.taken-over")
}

/// A ConfigMap with a take-over's record. While seats may move it outlives the ensemble, as the
/// claims do.
pub(crate) fn record(ensemble: &ZooKeeperEnsemble, name: String, record: &Record) -> ConfigMap {
    let is_owned = record.phase == Phase::Watching || name == archive_name(&ensemble.name_any());
    let owner = ensemble.controller_owner_ref(&()).filter(|_| is_owned);
    let text = serde_json::to_string(record).expect("a record is plain data");
    ConfigMap {
        metadata: ObjectMeta {
            name: Some(name),
            labels: Some(names::task_labels(&ensemble.name_any(), "take-over")),
            owner_references: owner.map(|it| vec![it]),
            ..ObjectMeta::default()
        },
        data: Some([(RECORD_KEY.into(), text)].into()),
        ..ConfigMap::default()
    }
}

/// The trial name, and its address in the family of this old `server`. That address is set aside
/// for examples, so nothing has it.
pub(crate) fn trial_name(
    spec: &ValidSpec,
    settings: &Settings,
    server: SocketAddr,
) -> (String, SocketAddr) {
    let address: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::new(192, 0, 2, 1).into(),
        SocketAddr::V6(_) => Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into(),
    };
    let (service, domain) = (
        names::headless_service(&spec.name),
        &settings.cluster_domain,
    );
    let host = format!("{TRIAL}.{service}.{}.svc.{domain}", spec.namespace);
    (host, SocketAddr::new(address, server.port()))
}

/// The slice with that name. It also has the old server's address, which OpenShift lets only some
/// write. That is not ready, so nobody is led there.
pub(crate) fn trial(
    spec: &ValidSpec,
    settings: &Settings,
    record: &ConfigMap,
    server: SocketAddr,
) -> EndpointSlice {
    let (_, address) = trial_name(spec, settings, server);
    let endpoints = [(address, true), (server, false)].map(|(address, is_trial)| Endpoint {
        addresses: vec![address.ip().to_string()],
        conditions: alias::readiness(is_trial),
        hostname: is_trial.then(|| TRIAL.into()),
        ..Endpoint::default()
    });
    let own = Alias {
        service: names::headless_service(&spec.name),
        hosts: Some(TRIAL.into()),
        advertise: false,
    };
    let metadata = metadata(format!("{}.{TRIAL}", spec.name), spec, TRIAL, record);
    let mut service = alias::service(ObjectMeta::default(), &own)
        .spec
        .unwrap_or_default();
    service.ip_families = server.is_ipv6().then(|| vec!["IPv6".into()]);
    alias::slice(metadata, &own, &service, endpoints.into()).expect("that Service is headless")
}

/// A pod that only occupies a name, since no scheduler takes it. A quota may still insist on
/// resources. It goes only when both the ensemble and the StatefulSet are gone.
pub(crate) fn placeholder(
    ensemble: &ZooKeeperEnsemble,
    valid_spec: &ValidSpec,
    settings: &Settings,
    set: Option<&StatefulSet>,
    record: &Record,
    id: ServerId,
) -> Pod {
    let member = pod::pod_spec(ensemble, valid_spec, settings, id, Role::Voter);
    let little = BTreeMap::from(
        [("cpu", "100m"), ("memory", "128Mi")]
            .map(|(key, it)| (key.to_owned(), Quantity(it.into()))),
    );
    let container = Container {
        name: PLACEHOLDER.into(),
        image: member.containers[0].image.clone(),
        resources: Some(ResourceRequirements {
            limits: Some(little),
            ..ResourceRequirements::default()
        }),
        security_context: Some(pod::container_security()),
        ..Container::default()
    };
    let mut metadata = metadata(record.pod(id), valid_spec, PLACEHOLDER, ensemble);
    let owners = metadata.owner_references.get_or_insert_default();
    owners.extend(set.and_then(|it| it.owner_ref(&())));
    Pod {
        metadata,
        spec: Some(PodSpec {
            automount_service_account_token: Some(false),
            containers: vec![container],
            scheduler_name: Some(NO_SCHEDULER.into()),
            security_context: member.security_context,
            ..PodSpec::default()
        }),
        status: None,
    }
}

/// True if a pod is some ensemble's placeholder.
pub(crate) fn is_placeholder(pod: &Pod) -> bool {
    pod.spec
        .as_ref()
        .and_then(|it| it.scheduler_name.as_deref())
        == Some(NO_SCHEDULER)
}

/// The name of a [`cleaner`]. Its work counts only as long as this placeholder has kept the old
/// server away.
pub(crate) fn cleaner_name(placeholder: &Pod) -> String {
    format!("set-aside-{}", placeholder.uid().unwrap_or_default())
}

/// The pod that renames `version-2` on these claims, which are given by volume. It has the image
/// and user of the `old` pods. Its `job` is [`SEAL`] or [`SET_ASIDE`].
pub(crate) fn cleaner(
    valid_spec: &ValidSpec,
    job: &str,
    placeholder: &Pod,
    old: PodSpec,
    claims: &BTreeMap<String, String>,
) -> Pod {
    let has_data = |it: &&Container| {
        it.volume_mounts
            .iter()
            .flatten()
            .any(|it| claims.contains_key(&it.name))
    };
    let server = old
        .containers
        .iter()
        .find(has_data)
        .or(old.containers.first())
        .cloned()
        .unwrap_or_default();
    let note = if job == SEAL { NOTE } else { "" };
    let container = Container {
        name: names::TASK_CONTAINER.into(),
        image: server.image,
        image_pull_policy: server.image_pull_policy,
        command: Some(["sh", "-ec", SCRIPT, "sh", note].map(String::from).into()),
        resources: server.resources,
        security_context: server.security_context,
        termination_message_policy: Some("FallbackToLogsOnError".into()),
        volume_mounts: Some(
            claims
                .keys()
                .map(|it| pod::mount(it, &format!("/old/{it}")))
                .collect(),
        ),
        ..Container::default()
    };
    Pod {
        metadata: metadata(cleaner_name(placeholder), valid_spec, job, placeholder),
        spec: Some(PodSpec {
            automount_service_account_token: Some(false),
            containers: vec![container],
            image_pull_secrets: old.image_pull_secrets,
            node_selector: old.node_selector,
            restart_policy: Some("OnFailure".into()),
            security_context: old.security_context,
            service_account_name: old.service_account_name,
            tolerations: old.tolerations,
            volumes: Some(
                claims
                    .iter()
                    .map(|(volume, claim)| pod::claim(volume, claim.clone()))
                    .collect(),
            ),
            ..PodSpec::default()
        }),
        status: None,
    }
}

/// The host name of a seat.
pub(crate) fn old_host(
    spec: &ValidSpec,
    settings: &Settings,
    record: &Record,
    id: ServerId,
) -> String {
    format!(
        "{}.{}.{}.svc.{}",
        record.pod(id),
        record.service,
        spec.namespace,
        settings.cluster_domain
    )
}

/// Gives the servers the old names, if they call each other by those.
pub(crate) fn use_old_names(spec: &ValidSpec, settings: &Settings, membership: &mut Membership) {
    if let Some(record) = spec.old_names() {
        for (id, server) in &mut membership.servers {
            server.address.host = old_host(spec, settings, record, *id);
        }
    }
}

/// A `zoo.cfg` without the session secret, if clients may take their sessions to Apache's servers.
pub(crate) fn with_shared_sessions(spec: &ValidSpec, zoo_cfg: &str) -> String {
    let lines = zoo_cfg.split_inclusive('\n');
    lines
        .filter(|it| !spec.is_mixed() || !it.starts_with(SESSION_SECRET))
        .collect()
}

/// The old servers, while they may call the members.
pub(crate) fn old_servers(spec: &ValidSpec) -> Option<NetworkPolicyPeer> {
    let record = spec.take_over_record().filter(|_| spec.is_mixed())?;
    Some(NetworkPolicyPeer {
        pod_selector: Some(LabelSelector {
            match_labels: Some(record.selector.clone()),
            ..LabelSelector::default()
        }),
        ..NetworkPolicyPeer::default()
    })
}

fn metadata(
    name: String,
    spec: &ValidSpec,
    task: &str,
    owner: &impl Resource<DynamicType = ()>,
) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        labels: Some(names::task_labels(&spec.name, task)),
        owner_references: owner.controller_owner_ref(&()).map(|it| vec![it]),
        ..ObjectMeta::default()
    }
}

/// The job of keeping an old server from starting.
pub(crate) const SEAL: &str = "seal";
/// The job of letting it start without its data.
pub(crate) const SET_ASIDE: &str = "set-aside";
const NOTE: &str = "A member of a ZooKeeperEnsemble has taken this server's seat. This file keeps it from starting, \
    and version-2.old has its outdated data. To go back, lower spec.takeOver.seats.";
const TRIAL: &str = "trial";
const PLACEHOLDER: &str = "placeholder";
const NO_SCHEDULER: &str = "never.zookeeper.ensemble.dev";
/// All else stays: without its files, the first pod of pravega's operator would found an ensemble
/// of its own.
const SCRIPT: &str = r#"[ -d /old ] || exit 0
found=
for dir in /old/* /old/*/* /old/*/*/* /old/*/*/*/*; do
  if [ -d "$dir/version-2" ]; then
    rm -rf "$dir/version-2.old"
    mv "$dir/version-2" "$dir/version-2.old"
  fi
  if [ -d "$dir/version-2.old" ] || [ -f "$dir/version-2" ]; then
    found=yes
    if [ -n "$1" ]; then echo "$1" > "$dir/version-2"; else rm -f "$dir/version-2"; fi
  fi
done
[ -n "$found" ] || { echo "no folder version-2 was found; delete the old server's claims, and then this pod"; exit 1; }
"#;
