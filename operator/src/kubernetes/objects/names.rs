//! Names, labels, annotations and selectors. Member 1 of `demo` has the pod `demo-1`, the claim
//! `data-demo-1` and the configuration `demo-1.zoo.cfg`. The names of two ensembles never collide,
//! not even those of `zk` and `zk-1`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};

pub use crate::crd::pod::CONTAINER;

use crate::certificates::CertSecret;
use crate::membership::{Address, Role, ServerId};
use crate::stage::TlsStage;

/// Field manager of everything that the operator writes.
pub const FIELD_MANAGER: &str = "zookeeper-operator";
/// Key of a member's ConfigMap that holds its configuration.
pub const CONFIG_KEY: &str = "zoo.cfg";
/// Key of the Secret that holds the superuser's password.
pub const PASSWORD_KEY: &str = "password";

/// The shipper's part in names and labels: its pod is `demo-backup`.
pub(crate) const SHIPPER: &str = "backup";
/// The same for the pod that seeds the first voter.
pub(crate) const SEED: &str = "seed";
/// The container of both.
pub(crate) const TASK_CONTAINER: &str = "zke";

/// Label of a backup's claim: name of the ensemble.
pub(crate) const BACKUP_OF: &str = "zookeeper.ensemble.dev/backup-of";
/// Label: name of the ensemble.
pub const ENSEMBLE: &str = "zookeeper.ensemble.dev/ensemble";
/// Label of claims: UID of the ensemble that created them, so that no ensemble ever uses foreign
/// data.
pub const ENSEMBLE_UID: &str = "zookeeper.ensemble.dev/ensemble-uid";
/// Label of pods and claims: the role that the member should have.
pub const ROLE: &str = "zookeeper.ensemble.dev/role";
/// Label of pods and claims: the server id.
pub const ID: &str = "zookeeper.ensemble.dev/id";
/// Label of pods: the ensemble has a PodMonitor of its own, so the chart's must not scrape them
/// again.
pub const OWN_MONITOR: &str = "zookeeper.ensemble.dev/own-monitor";
/// Label of pods, once the operator has taken one out of the Services: `false` while that lasts,
/// `true` on the others.
pub(crate) const STAYS: &str = "zookeeper.ensemble.dev/stays";
/// Annotation of claims: the member was created together with the ensemble.
pub const FOUNDER: &str = "zookeeper.ensemble.dev/founder";
/// Annotation of claims: the member has never had a volume. Written when the claim is created, if
/// no other founder has run by then, and removed once the volume exists.
pub const UNPROVISIONED: &str = "zookeeper.ensemble.dev/unborn";
/// Annotation of claims: the member may have run. Written before its first pod.
pub const STARTED: &str = "zookeeper.ensemble.dev/started";
/// Annotation of claims: identifies the claim, so that a copy can be recognised. Written with
/// [`STARTED`].
pub const HOME: &str = "zookeeper.ensemble.dev/home";
/// Annotation of claims: whether the member has a separate volume for its log. Written with
/// [`STARTED`].
pub const HAS_LOG: &str = "zookeeper.ensemble.dev/has-log";
/// Annotation of claims: the member has had a vote. So the claims alone tell who the voters are,
/// and that there is a history.
pub const VOTED: &str = "zookeeper.ensemble.dev/voted";
/// Annotation on a claim of a standby: its [mark](crate::observed::standby::Follow::mark).
pub const STANDBY: &str = "zookeeper.ensemble.dev/standby";
/// Annotation of claims: the VolumeAttributesClass that the manifest asked for. A cluster without
/// that feature drops it from the claim's spec.
pub const ATTRIBUTES: &str = "zookeeper.ensemble.dev/attributes-class";
/// Annotation of claims: why the member does not come back; see [`retired_value`].
pub const RETIRED: &str = "zookeeper.ensemble.dev/retired";
/// Annotation of claims: the size and class that the manifest asked for. The cluster may fill in or
/// change either in the claim itself.
pub const ORDERED: &str = "zookeeper.ensemble.dev/ordered";
/// Annotation of claims: like [`ORDERED`], but of the last manifest that the volume has fitted.
pub const FITTED: &str = "zookeeper.ensemble.dev/fitted";
/// Annotation of pods: its requests are the operator's default, so it may do without them.
pub const DEFAULT_REQUESTS: &str = "zookeeper.ensemble.dev/default-requests";
/// Annotations that keep Argo CD from deleting an object without an owner. It may take the object
/// for its own, by the label with the instance.
pub const NOT_ARGOS: [(&str, &str); 2] = [
    ("argocd.argoproj.io/compare-options", "IgnoreExtraneous"),
    (
        "argocd.argoproj.io/sync-options",
        "Prune=false,Delete=false",
    ),
];
/// Annotation of a member's pod and ConfigMap: hash of the template that it was made from.
pub const TEMPLATE_HASH: &str = "zookeeper.ensemble.dev/template-hash";
/// Annotation of pods: the part of that hash that depends on the manifest alone.
pub const MANIFEST_HASH: &str = "zookeeper.ensemble.dev/manifest-hash";
/// Annotation of a member's pod and ConfigMap: that hash without CPU and memory. A pod that cannot
/// be resized loses it.
pub(crate) const SHAPE_HASH: &str = "zookeeper.ensemble.dev/shape-hash";
/// Annotation of pods: when the operator has resized it in place.
pub(crate) const RESIZED: &str = "zookeeper.ensemble.dev/resized";
/// Annotation of pods with the last template that worked: hash of the template that they were
/// spared.
pub(crate) const SPARED: &str = "zookeeper.ensemble.dev/spared";
/// Annotation of pods: when [`STAYS`] became `false`.
pub(crate) const WITHDRAWN_AT: &str = "zookeeper.ensemble.dev/withdrawn-at";
/// Annotation of pods: changes together with their log level or passwords, so that the kubelet
/// looks at their files.
pub(crate) const CONFIG_VERSION: &str = "zookeeper.ensemble.dev/config-version";
/// Annotation of pods: the labels and annotations that the manifest gave it, as JSON. Of claims:
/// the keys of such annotations.
pub const GIVEN: &str = "zookeeper.ensemble.dev/given";
/// Annotation of pods: hash of everything that the pod was created with, including what does not
/// justify a restart.
pub const POD_HASH: &str = "zookeeper.ensemble.dev/pod-hash";
/// Annotation of the shipper and the seed: the versions of the objects that their variables come
/// from.
pub(crate) const KEY_VERSIONS: &str = "zookeeper.ensemble.dev/key-versions";
/// Annotation of a member's pod and ConfigMap: the stage of TLS that it was made for, as JSON.
/// Missing without TLS.
pub const TLS_STAGE: &str = "zookeeper.ensemble.dev/tls-stage";
/// Annotation of pods: changes together with their certificates, so that the kubelet looks at them.
pub const CERTIFICATES: &str = "zookeeper.ensemble.dev/certificates";

/// Port for clients.
pub const CLIENT_PORT: u16 = 2181;
/// Port on which a leader accepts learners.
pub const QUORUM_PORT: u16 = 2888;
/// Port for elections.
pub const ELECTION_PORT: u16 = 3888;
/// Port for metrics.
pub const METRICS_PORT: u16 = 7000;

/// Pod of a member, and its Service.
pub fn member(ensemble: &str, id: impl Display) -> String {
    format!("{ensemble}-{id}")
}

/// ConfigMap of a member. Ensembles have no dot in their names, so it never collides with the
/// ConfigMap of an ensemble.
pub fn member_config(ensemble: &str, id: ServerId) -> String {
    format!("{ensemble}-{id}.zoo.cfg")
}

/// Claim of a member's data.
pub fn data_claim(ensemble: &str, id: ServerId) -> String {
    format!("data-{ensemble}-{id}")
}

/// Claim of a member's transaction log.
pub fn log_claim(ensemble: &str, id: ServerId) -> String {
    format!("log-{ensemble}-{id}")
}

/// Claim of the backup.
pub(crate) fn backup_claim(ensemble: &str) -> String {
    format!("backup-{ensemble}")
}

/// The shipper's NetworkPolicy and PodMonitor.
pub(crate) fn for_shipper(ensemble: &str) -> String {
    format!("{ensemble}.{SHIPPER}")
}

/// The Service that gives members their host names.
pub fn headless_service(ensemble: &str) -> String {
    format!("{ensemble}-headless")
}

/// The Service of all members that are ready.
pub fn client_service(ensemble: &str) -> String {
    format!("{ensemble}-client")
}

/// `host:port` of that Service.
pub(crate) fn client_address(ensemble: &str, namespace: &str, domain: &str) -> String {
    let service = client_service(ensemble);
    format!("{service}.{namespace}.svc.{domain}:{CLIENT_PORT}")
}

/// The Service of the observers, and their PodDisruptionBudget.
pub fn observers(ensemble: &str) -> String {
    format!("{ensemble}-observers")
}

/// The Service that sites call.
pub fn sites_service(ensemble: &str) -> String {
    format!("{ensemble}-sites")
}

/// A host name that every certificate of a member has, whatever the cluster's domain was when it
/// was issued.
pub(crate) fn certified_host(ensemble: &str, namespace: &str) -> String {
    format!("{}.{namespace}.svc", client_service(ensemble))
}

/// The voters' PodDisruptionBudget.
pub fn voters(ensemble: &str) -> String {
    format!("{ensemble}-voters")
}

/// The Secret with the superuser's password.
pub fn super_secret(ensemble: &str) -> String {
    format!("{ensemble}-super")
}

/// The Secret with the superuser's digest and the session secret.
pub fn servers_secret(ensemble: &str) -> String {
    format!("{ensemble}-servers")
}

/// The Secret with one set of certificates.
pub fn tls_secret(ensemble: &str, secret: CertSecret) -> String {
    format!("{ensemble}-tls-{}", secret.name())
}

/// The Certificate that asks cert-manager on behalf of a holder, and the Secret with the answer.
pub fn certificate(ensemble: &str, holder: impl Display) -> String {
    format!("{ensemble}.tls-{holder}")
}

/// The host names of an ensemble's Services, with and without namespace and domain.
pub fn service_hosts(ensemble: &str, namespace: &str, domain: &str) -> Vec<String> {
    let services = [
        client_service(ensemble),
        observers(ensemble),
        headless_service(ensemble),
    ];
    in_all_forms(services, namespace, domain)
}

/// These names with and without namespace and domain.
pub(crate) fn in_all_forms(
    names: impl IntoIterator<Item = String>,
    namespace: &str,
    domain: &str,
) -> Vec<String> {
    let forms = |name: String| {
        let (near, far) = (
            format!("{name}.{namespace}"),
            format!("{name}.{namespace}.svc"),
        );
        [format!("{far}.{domain}"), far, near, name]
    };
    names.into_iter().flat_map(forms).collect()
}

/// Writes [`TLS_STAGE`] into annotations.
pub(super) fn record_stage(annotations: &mut BTreeMap<String, String>, stage: TlsStage) {
    let text = serde_json::to_string(&stage).expect("a stage is plain data");
    match stage.has_tls() {
        true => annotations.insert(TLS_STAGE.into(), text),
        false => annotations.remove(TLS_STAGE),
    };
}

/// The host name of a member.
pub fn host(ensemble: &str, namespace: &str, domain: &str, id: impl Display) -> String {
    let (pod, service) = (member(ensemble, id), headless_service(ensemble));
    format!("{pod}.{service}.{namespace}.svc.{domain}")
}

/// The host name of a member's Service.
pub(crate) fn service_host(ensemble: &str, namespace: &str, domain: &str, id: ServerId) -> String {
    format!("{}.{namespace}.svc.{domain}", member(ensemble, id))
}

/// `host:port` of the observers' Service.
pub(crate) fn observers_address(ensemble: &str, namespace: &str, domain: &str) -> String {
    format!(
        "{}.{namespace}.svc.{domain}:{CLIENT_PORT}",
        observers(ensemble)
    )
}

/// Finds the cluster's domain in the `resolv.conf` of a pod.
pub fn domain_in(resolver: &str) -> Option<&str> {
    let search = resolver
        .lines()
        .filter_map(|line| line.strip_prefix("search"));
    let mut domains = search.flat_map(str::split_whitespace);
    domains.find_map(|domain| domain.strip_prefix("svc."))
}

/// The address of a member.
pub fn address(ensemble: &str, namespace: &str, domain: &str, id: ServerId) -> Address {
    Address {
        host: host(ensemble, namespace, domain, id),
        quorum_port: QUORUM_PORT,
        election_port: ELECTION_PORT,
        client_port: CLIENT_PORT,
        client_host: None,
    }
}

/// The labels of everything that belongs to an ensemble.
pub fn labels(ensemble: &str) -> BTreeMap<String, String> {
    let pairs = [
        (NAME, "zookeeper"),
        (INSTANCE, ensemble),
        (MANAGED_BY, FIELD_MANAGER),
        (ENSEMBLE, ensemble),
    ];
    pairs.map(|(key, value)| (key.into(), value.into())).into()
}

/// The labels of the [`SHIPPER`] or the [`SEED`]. They lack the second one of the members'
/// [`selector`].
pub(crate) fn task_labels(ensemble: &str, task: &str) -> BTreeMap<String, String> {
    BTreeMap::from([
        (NAME.into(), format!("zookeeper-{task}")),
        (ENSEMBLE.into(), ensemble.into()),
    ])
}

/// True if an object has the [`task_labels`] of this task.
pub(crate) fn is_for(labels: &BTreeMap<String, String>, task: &str) -> bool {
    labels.get(NAME) == Some(&format!("zookeeper-{task}"))
}

/// Selects the shipper.
pub(crate) fn shipper_selector(ensemble: &str) -> LabelSelector {
    LabelSelector {
        match_labels: Some(task_labels(ensemble, SHIPPER)),
        ..LabelSelector::default()
    }
}

/// A label for each bit of `number`. Every member's pod has them all, so they change nothing about
/// what a Service selects. But they make its selector unique, which policies such as AKS's demand.
pub(crate) fn distinctions(number: u8) -> impl Iterator<Item = (String, String)> {
    let bits = (0..u8::BITS).filter(move |bit| number >> bit & 1 == 1);
    bits.map(|bit| (format!("zookeeper.ensemble.dev/s{bit}"), "1".into()))
}

/// The labels of a member's pod and claims.
pub fn member_labels(ensemble: &str, id: ServerId, role: Role) -> BTreeMap<String, String> {
    let mut labels = labels(ensemble);
    labels.insert(ROLE.into(), role.to_string());
    labels.insert(ID.into(), id.to_string());
    labels
}

/// Selects the pods of an ensemble, of one role or of both. The second label excludes clients,
/// which may carry the ensemble's name too.
pub fn selector(ensemble: &str, role: Option<Role>) -> BTreeMap<String, String> {
    let pairs = [(ENSEMBLE, ensemble), (MANAGED_BY, FIELD_MANAGER)];
    let mut labels = BTreeMap::from(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
    labels.extend(role.map(|role| (ROLE.to_owned(), role.to_string())));
    labels
}

/// [`selector`] as an object.
pub fn label_selector(ensemble: &str, role: Option<Role>) -> LabelSelector {
    LabelSelector {
        match_labels: Some(selector(ensemble, role)),
        ..LabelSelector::default()
    }
}

/// Selects the pods of these members.
pub fn members_selector(ensemble: &str, ids: &BTreeSet<ServerId>) -> LabelSelector {
    let these = LabelSelectorRequirement {
        key: ID.into(),
        operator: "In".into(),
        values: Some(ids.iter().map(ToString::to_string).collect()),
    };
    LabelSelector {
        match_expressions: Some(vec![these]),
        ..label_selector(ensemble, None)
    }
}

/// Selects everything that has the ensemble's name as a label, for lists. Names then tell to which
/// member an object belongs, because other tools may change any other label, and a member whose
/// claim is not found would be written off.
pub fn named(ensemble: &str) -> String {
    format!("{ENSEMBLE}={ensemble}")
}

/// The value of [`RETIRED`] for a member that was scaled down and whose data is kept.
pub const SCALED_AWAY: &str = "scaled away";

/// The value of [`RETIRED`] for a member that is replaced by another one.
pub fn retired_value(why: &str) -> String {
    format!("{REPLACED}{why}")
}

/// True if a value of [`RETIRED`] says that the member was replaced, not scaled down.
pub(crate) fn was_replaced(value: &str) -> bool {
    value.starts_with(REPLACED)
}

const REPLACED: &str = "replaced: ";
const NAME: &str = "app.kubernetes.io/name";
const INSTANCE: &str = "app.kubernetes.io/instance";
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pods_resolver_tells_the_clusters_domain() {
        let pods = "nameserver 10.96.0.10\nsearch ops.svc.corp.example svc.corp.example corp.example\noptions ndots:5\n";
        assert_eq!(domain_in(pods), Some("corp.example"));
        assert_eq!(domain_in("nameserver 9.9.9.9\nsearch home.arpa\n"), None);
    }
}
