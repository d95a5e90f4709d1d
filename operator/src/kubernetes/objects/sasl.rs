//! The parts of a member's pod for SASL.

use k8s_openapi::api::core::v1::{
    EmptyDirVolumeSource, EnvVar, Pod, PodSpec, SecretVolumeSource, Volume, VolumeMount,
};

use crate::crd::sasl::SaslSpec;
use crate::wanted::sasl::{FOLDER, KRB5_CONF};
use crate::wanted::valid_spec::ValidSpec;

/// The Secret that members mount. Each mechanism has its own, since an old pod cannot start with
/// the files of the other.
pub(crate) fn secret_name(ensemble: &str, sasl: &SaslSpec) -> String {
    match sasl.kerberos_principal {
        Some(_) => format!("{ensemble}.sasl-kerberos"),
        None => format!("{ensemble}.sasl-digest"),
    }
}

/// True if a pod has the files.
pub(crate) fn is_mounted(pod: &Pod) -> bool {
    let mut volumes = pod.spec.iter().flat_map(|spec| &spec.volumes).flatten();
    volumes.any(|it| it.name == FILES_VOLUME)
}

/// Gives the files to a pod whose first container is the server.
pub(super) fn with_files(spec: &ValidSpec, mut pod: PodSpec) -> PodSpec {
    let Some(sasl) = &spec.sasl else {
        return pod;
    };
    let files = Volume {
        name: FILES_VOLUME.into(),
        secret: Some(SecretVolumeSource {
            secret_name: Some(secret_name(&spec.name, sasl)),
            ..SecretVolumeSource::default()
        }),
        ..Volume::default()
    };
    mount(&mut pod, files, FOLDER);
    if spec.uses_kerberos() {
        let replays = Volume {
            name: "zookeeper-replays".into(),
            empty_dir: Some(EmptyDirVolumeSource::default()),
            ..Volume::default()
        };
        mount(&mut pod, replays, REPLAYS);
        let variables = [
            ("KRB5_CONFIG", format!("{FOLDER}/{KRB5_CONF}")),
            ("KRB5RCACHEDIR", REPLAYS.into()),
        ];
        let variables = variables.map(|(name, value)| EnvVar {
            name: name.into(),
            value: Some(value),
            value_from: None,
        });
        pod.containers[0]
            .env
            .get_or_insert_default()
            .extend(variables);
    }
    pod
}

fn mount(pod: &mut PodSpec, volume: Volume, path: &str) {
    let mounts = pod.containers[0].volume_mounts.get_or_insert_default();
    mounts.push(VolumeMount {
        name: volume.name.clone(),
        mount_path: path.into(),
        ..VolumeMount::default()
    });
    pod.volumes.get_or_insert_default().push(volume);
}

const FILES_VOLUME: &str = "zookeeper-sasl";
/// Kerberos notes here which tokens it has seen, and accepts none if it cannot.
const REPLAYS: &str = "/var/kerberos-replays";
