//! The pods that run `zke`: the shipper and the seed. Also the claim of a backup.
//!
//! Only these pods get the bucket's keys. They run the image of `--zke-image`, take no
//! `pod.overrides`, and match no selector of the members.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    ConfigMapKeySelector, Container, EnvFromSource, EnvVar, EnvVarSource, PersistentVolumeClaim,
    PersistentVolumeClaimSpec, Pod, PodSpec, SecretEnvSource, SecretKeySelector, Volume,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Resource, ResourceExt};

use super::claim::requests;
use super::given::{DO_NOT_DISRUPT, Given};
use super::names;
use super::pod::{self, DATA, LOG, SECRETS, TLS};
use crate::certificates::CertSecret;
use crate::crd::ZooKeeperEnsemble;
use crate::crd::backup::{BackupVolume, BucketCa};
use crate::kubernetes::Settings;
use crate::membership::{Role, ServerId};
use crate::observed::Observed;
use crate::plan::wants_shipper;
use crate::stage::Clients;
use crate::wanted::backup::{Login, SeedPlace, ShipPlace, Source};
use crate::wanted::desired::hash_of;
use crate::wanted::valid_spec::ValidSpec;

/// The makings of both pods.
pub(crate) struct TaskPods<'a> {
    pub(crate) ensemble: &'a ZooKeeperEnsemble,
    pub(crate) spec: &'a ValidSpec,
    pub(crate) settings: &'a Settings,
    pub(crate) observed: &'a Observed,
}

impl TaskPods<'_> {
    /// The shipper, if it should run.
    pub(crate) fn shipper(&self) -> Option<Pod> {
        let (valid_spec, name) = (self.spec, &self.spec.name);
        let backup = valid_spec
            .backup
            .as_ref()
            .filter(|_| wants_shipper(valid_spec, self.observed))?;
        let mut voters: Vec<ServerId> = self
            .observed
            .known()
            .iter()
            .flat_map(|it| it.voters())
            .collect();
        if voters.is_empty() {
            voters.extend((1..).map(ServerId).take(valid_spec.voters.replicas));
        }
        let hosts = voters
            .iter()
            .map(|id| self.settings.address(valid_spec, *id).client());
        let tls = (valid_spec.tls.stage.clients != Clients::Plain).then_some(TLS);
        let mut mounts = vec![(
            SECRETS,
            pod::secret("super", names::super_secret(name), None),
        )];
        mounts.extend(tls.map(|at| {
            (
                at,
                pod::secret("tls", names::tls_secret(name, CertSecret::Client), None),
            )
        }));
        mounts.extend(self.backup_volume());
        let place = ShipPlace {
            hosts: &Vec::from_iter(hosts).join(","),
            volume: BACKUP,
            password_file: &format!("{SECRETS}/{}", names::PASSWORD_KEY),
            tls,
            listen: &format!("[::]:{}", names::METRICS_PORT),
        };
        let container = Container {
            args: Some(backup.ship_args(self.observed.recovery.record.as_ref(), &place)),
            ports: Some(vec![pod::container_port(
                "http-metrics",
                names::METRICS_PORT,
            )]),
            resources: backup.spec.resources.clone(),
            ..Container::default()
        };
        let spec = PodSpec {
            affinity: None,
            topology_spread_constraints: None,
            ..self.spec(container, mounts)
        };
        Some(self.pod(names::SHIPPER, spec, backup.login()))
    }

    /// The pod that seeds the first voter, if that is due. It is scheduled like a voter, because
    /// the volume may stay on its node.
    pub(crate) fn seed(&self) -> Option<Pod> {
        let (valid_spec, record) = (self.spec, self.observed.recovery.seeding()?);
        let (source, id) = (valid_spec.source(record)?, ServerId(record.member));
        self.observed
            .members
            .get(&id)
            .filter(|it| !it.retired && !it.lost_its_volume())?;
        let mut mounts = self.mounts_of(id, [DATA, LOG])?;
        let backup = valid_spec.backup.as_ref();
        let (from, from_log, login) = match source {
            Source::Member(from) if from == id => (DATA, Some(LOG), Login::default()),
            Source::Member(from) => {
                mounts.extend(self.mounts_of(from, [FROM, FROM_LOG])?);
                (FROM, Some(FROM_LOG), Login::default())
            }
            Source::Own(own, ..) => {
                mounts.extend(self.backup_volume());
                (BACKUP, None, own.login())
            }
            Source::Url(..) => (BACKUP, None, valid_spec.restore.as_ref()?.login(backup)),
        };
        let place = SeedPlace {
            from,
            into: DATA,
            zoo_cfg: &format!("{DATA}/conf/zoo.cfg"),
            address: &self.settings.address(valid_spec, id),
        };
        let mut args = source.seed_args(valid_spec.backup.as_ref(), record, &place);
        for (flag, dir) in [("log-dir", from_log), ("log-into", Some(LOG))] {
            let mounted = mounts.iter().find(|(at, _)| Some(*at) == dir);
            args.extend(mounted.map(|(at, _)| format!("--{flag}={at}")));
        }
        let container = Container {
            args: Some(args),
            resources: (valid_spec.voters.resources.clone())
                .or_else(|| backup?.spec.resources.clone()),
            ..Container::default()
        };
        let spec = PodSpec {
            restart_policy: Some("OnFailure".into()),
            ..self.spec(container, mounts)
        };
        Some(self.pod(names::SEED, spec, login))
    }

    /// A member's volumes, to be mounted at these paths.
    fn mounts_of(&self, id: ServerId, [data, log]: [&'static str; 2]) -> Option<Vec<Mount>> {
        let (name, member) = (&self.spec.name, self.observed.members.get(&id)?);
        let own = self.spec.with_log_volume(member.has_log_volume);
        let own_log = own.role(member.role).storage.log.as_ref();
        let mut mounts = vec![claimed(data, names::data_claim(name, id))];
        mounts.extend(own_log.map(|_| claimed(log, names::log_claim(name, id))));
        Some(mounts)
    }

    fn backup_volume(&self) -> Option<Mount> {
        self.spec.backup.as_ref()?.spec.volume.as_ref()?;
        Some(claimed(BACKUP, names::backup_claim(&self.spec.name)))
    }

    /// A voter's placement and security around another container.
    fn spec(&self, container: Container, mounts: Vec<Mount>) -> PodSpec {
        let pull = self.ensemble.spec.image_pull_policy;
        let container = Container {
            name: names::TASK_CONTAINER.into(),
            image: Some(self.settings.zke_image.clone()),
            image_pull_policy: pull.map(|policy| policy.name().into()),
            command: Some(vec![PROGRAM.into()]),
            security_context: Some(pod::container_security()),
            termination_message_policy: Some("FallbackToLogsOnError".into()),
            volume_mounts: Some(
                mounts
                    .iter()
                    .map(|(at, it)| pod::mount(&it.name, at))
                    .collect(),
            ),
            ..container
        };
        PodSpec {
            containers: vec![container],
            hostname: None,
            subdomain: None,
            tolerations: self.spec.voters.pod.tolerations.clone(),
            volumes: Some(mounts.into_iter().map(|(_, it)| it).collect()),
            ..pod::pod_spec(
                self.ensemble,
                self.spec,
                self.settings,
                ServerId(1),
                Role::Voter,
            )
        }
    }

    fn pod(&self, task: &str, mut spec: PodSpec, login: Login) -> Pod {
        let valid_spec = self.spec;
        let container = &mut spec.containers[0];
        // EKS adds the cluster's own region unless `env` has one, and that wins over `envFrom`.
        let region = variable("AWS_REGION", login.region);
        for it in region.into_iter().chain(login.ca.map(ca)) {
            container.env.get_or_insert_default().push(it);
        }
        container.env_from = login.env_from.as_deref().map(keys);
        spec.service_account_name = login.service_account_name;
        let mut given = Given::of(valid_spec, Role::Voter);
        // These pods go on wherever they start again.
        given.annotations.retain(|key, _| {
            key != DO_NOT_DISRUPT || valid_spec.voters.pod.annotations.contains_key(key)
        });
        given.labels.extend(login.pod_labels);
        given
            .labels
            .extend(names::task_labels(&valid_spec.name, task));
        let mut pod = Pod {
            metadata: ObjectMeta {
                name: Some(names::member(&valid_spec.name, task)),
                namespace: Some(valid_spec.namespace.clone()),
                labels: Some(given.labels),
                annotations: Some(given.annotations),
                owner_references: self
                    .ensemble
                    .controller_owner_ref(&())
                    .map(|owner| vec![owner]),
                ..ObjectMeta::default()
            },
            spec: Some(spec),
            status: None,
        };
        // The backup's claim is resized when the shipper is created.
        let hash = hash_of(&(&pod, valid_spec.backup.as_ref().map(|it| &it.spec.volume)));
        pod.annotations_mut().insert(names::POD_HASH.into(), hash);
        pod
    }
}

/// The claim of a backup. It has no owner, and none of the labels by which people delete an
/// ensemble's volumes.
pub(crate) fn backup_claim(ensemble: &str, volume: &BackupVolume) -> PersistentVolumeClaim {
    let mut annotations =
        BTreeMap::from(names::NOT_ARGOS.map(|(key, value)| (key.into(), value.into())));
    let ordered = super::claim::order(&volume.size, volume.storage_class.as_deref());
    annotations.insert(names::ORDERED.into(), ordered);
    PersistentVolumeClaim {
        metadata: ObjectMeta {
            name: Some(names::backup_claim(ensemble)),
            labels: Some(BTreeMap::from([(names::BACKUP_OF.into(), ensemble.into())])),
            annotations: Some(annotations),
            ..ObjectMeta::default()
        },
        spec: Some(PersistentVolumeClaimSpec {
            access_modes: Some(vec!["ReadWriteOnce".into()]),
            storage_class_name: volume.storage_class.clone(),
            resources: Some(requests(&volume.size)),
            ..PersistentVolumeClaimSpec::default()
        }),
        status: None,
    }
}

/// A volume, and its path in the container.
type Mount = (&'static str, Volume);

fn claimed(at: &'static str, claim: String) -> Mount {
    (at, pod::claim(at.trim_start_matches('/'), claim))
}

fn keys(secret: &str) -> Vec<EnvFromSource> {
    let (name, optional) = (secret.to_owned(), None);
    vec![EnvFromSource {
        secret_ref: Some(SecretEnvSource { name, optional }),
        ..EnvFromSource::default()
    }]
}

fn variable(name: &str, value: Option<String>) -> Option<EnvVar> {
    Some(EnvVar {
        name: name.into(),
        value: Some(value?),
        value_from: None,
    })
}

fn ca(ca: BucketCa) -> EnvVar {
    let (key, optional) = (ca.key, None);
    let source = EnvVarSource {
        secret_key_ref: ca.secret_name.map(|name| SecretKeySelector {
            name,
            key: key.clone(),
            optional,
        }),
        config_map_key_ref: ca.config_map_name.map(|name| ConfigMapKeySelector {
            name,
            key,
            optional,
        }),
        ..EnvVarSource::default()
    };
    EnvVar {
        name: "ZKE_BUCKET_CA".into(),
        value: None,
        value_from: Some(source),
    }
}

const PROGRAM: &str = "/zke";
const BACKUP: &str = "/backup";
const FROM: &str = "/from";
const FROM_LOG: &str = "/from-log";
