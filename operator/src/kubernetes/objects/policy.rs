//! The NetworkPolicies of an ensemble, and the status that says whom they admit.

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort,
    NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::monitor::PodMonitor;
use super::{Object, Scope, names, take_over};
use crate::crd::access::{ClientsStatus, Opening};
use crate::crd::spec::ZooKeeperEnsembleSpec;
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::kubernetes::Settings;
use crate::observed::Observed;
use crate::wanted::valid_spec::ValidSpec;

/// Who may connect to the client port. Only an ensemble that cannot have clients yet is closed by
/// default: the operator does not know where those of any other are.
pub(crate) fn clients(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    status: Option<&ZooKeeperEnsembleStatus>,
    has_pods: bool,
) -> ClientsStatus {
    let has_run = has_pods || status.is_some_and(|it| it.initial.is_some());
    let is_new = !has_run && spec.take_over.is_none();
    let recorded = status.and_then(|it| it.clients.as_ref());
    let closed_by_default = recorded.map_or(is_new, |it| it.closed_by_default);
    let own = &ensemble.spec;
    let open = admitted(own, closed_by_default).err();
    let mut groups = Vec::new();
    if admits_own_namespace(own, closed_by_default) {
        groups.push(format!("namespace {}", spec.namespace));
    }
    let tenants = tenants(own, closed_by_default).first();
    groups.extend(tenants.map(|_| "spec.access.namespaces".into()));
    let named = own.network_policy.clients.first();
    groups.extend(named.map(|_| "spec.networkPolicy.clients".into()));
    ClientsStatus {
        admitted: match open {
            Some(_) => "everyone".into(),
            None if groups.is_empty() => "nobody".into(),
            None => groups.join(", "),
        },
        open,
        closed_by_default,
    }
}

/// The clients of the client port, or the reason why everyone is one.
fn admitted(
    spec: &ZooKeeperEnsembleSpec,
    closed_by_default: bool,
) -> Result<Vec<NetworkPolicyPeer>, Opening> {
    if let Some(opening) = spec.opening(closed_by_default) {
        return Err(opening);
    }
    let mut peers = spec.network_policy.clients.clone();
    peers.extend(
        admits_own_namespace(spec, closed_by_default).then(|| NetworkPolicyPeer {
            pod_selector: Some(LabelSelector::default()),
            ..NetworkPolicyPeer::default()
        }),
    );
    peers.extend(namespaces(tenants(spec, closed_by_default)));
    Ok(peers)
}

/// A manifest that chooses among the namespace's pods does not mean all of them.
fn admits_own_namespace(spec: &ZooKeeperEnsembleSpec, closed_by_default: bool) -> bool {
    let settings = &spec.network_policy;
    let chooses =
        |it: &NetworkPolicyPeer| it.pod_selector.is_some() && it.namespace_selector.is_none();
    let by_default = closed_by_default && !settings.clients.iter().any(chooses);
    settings.own_namespace.unwrap_or(by_default)
}

fn tenants(spec: &ZooKeeperEnsembleSpec, closed_by_default: bool) -> &[String] {
    let count = closed_by_default || spec.network_policy.own_namespace.is_some();
    let policy = spec.access.as_ref().filter(|_| count);
    policy.map_or(&[], |it| &it.namespaces)
}

/// All pods of these namespaces, of which `*` stands for all.
fn namespaces(names: &[String]) -> Option<NetworkPolicyPeer> {
    let listed = LabelSelectorRequirement {
        key: NAMESPACE_NAME.into(),
        operator: "In".into(),
        values: Some(names.to_vec()),
    };
    let selector = LabelSelector {
        match_expressions: names.iter().all(|it| it != "*").then(|| vec![listed]),
        match_labels: None,
    };
    names.first().map(|_| NetworkPolicyPeer {
        namespace_selector: Some(selector),
        ..NetworkPolicyPeer::default()
    })
}

impl Scope<'_> {
    /// The shipper's PodMonitor, and the policy that opens its port even in a namespace that denies
    /// all by default.
    pub(super) fn for_shipper(&self) -> impl Iterator<Item = Object> {
        let name = &self.spec.name;
        let metadata = self.metadata(names::for_shipper(name));
        let own = self.spec.pod_monitor.as_ref();
        let monitor = own.map(|own| Box::new(PodMonitor::of_shipper(metadata.clone(), name, own)));
        let settings = &self.ensemble.spec.network_policy;
        let mut rules = vec![NetworkPolicyIngressRule {
            from: None,
            ports: Some(vec![policy_port(names::METRICS_PORT)]),
        }];
        rules.extend_from_slice(&settings.extra_ingress);
        let spec = Some(NetworkPolicySpec {
            ingress: Some(rules),
            pod_selector: Some(names::shipper_selector(name)),
            policy_types: Some(vec!["Ingress".into()]),
            egress: None,
        });
        let policy = settings
            .enabled
            .then(|| Box::new(NetworkPolicy { metadata, spec }));
        policy
            .map(Object::NetworkPolicy)
            .into_iter()
            .chain(monitor.map(Object::PodMonitor))
    }

    pub(super) fn network_policy(&self, settings: &Settings, observed: &Observed) -> NetworkPolicy {
        let members = NetworkPolicyPeer {
            pod_selector: Some(names::label_selector(&self.spec.name, None)),
            ..NetworkPolicyPeer::default()
        };
        let is_closed = observed
            .services
            .clients
            .iter()
            .any(|it| it.closed_by_default);
        let clients = admitted(&self.ensemble.spec, is_closed);
        let mut may_ask = vec![members.clone(), operator_pods(settings)];
        may_ask.extend(self.spec.backup.as_ref().map(|_| NetworkPolicyPeer {
            pod_selector: Some(names::shipper_selector(&self.spec.name)),
            ..NetworkPolicyPeer::default()
        }));
        may_ask.extend(clients.iter().flatten().cloned());
        let rule = |ports: &[u16], from: Vec<NetworkPolicyPeer>| NetworkPolicyIngressRule {
            from: Some(from).filter(|from| !from.is_empty()),
            ports: Some(ports.iter().map(|port| policy_port(*port)).collect()),
        };
        let may_ask = if clients.is_err() {
            Vec::new()
        } else {
            may_ask
        };
        let servers = std::iter::once(members).chain(take_over::old_servers(self.spec));
        let mut among_servers = vec![names::QUORUM_PORT, names::ELECTION_PORT];
        among_servers.extend(self.spec.observer_port());
        let mut rules = vec![
            rule(&among_servers, servers.collect()),
            rule(&[names::CLIENT_PORT], may_ask),
            rule(&[names::METRICS_PORT], Vec::new()),
        ];
        // Behind a load balancer, nothing tells where a site calls from. Its key does.
        rules.extend((!self.spec.sites.is_empty()).then(|| rule(&[zoo::site::PORT], Vec::new())));
        rules.extend_from_slice(&self.ensemble.spec.network_policy.extra_ingress);
        NetworkPolicy {
            metadata: self.metadata(self.spec.name.clone()),
            spec: Some(NetworkPolicySpec {
                ingress: Some(rules),
                pod_selector: Some(names::label_selector(&self.spec.name, None)),
                policy_types: Some(vec!["Ingress".into()]),
                egress: None,
            }),
        }
    }
}

/// The operator's pods, which query the members. Only those in the operator's namespace: elsewhere
/// anyone could use the same labels.
fn operator_pods(settings: &Settings) -> NetworkPolicyPeer {
    let labels = BTreeMap::from([("app.kubernetes.io/name".into(), names::FIELD_MANAGER.into())]);
    let namespace = settings.namespace.iter();
    let namespace = namespace.map(|name| (NAMESPACE_NAME.into(), name.clone()));
    let namespace: BTreeMap<String, String> = namespace.collect();
    NetworkPolicyPeer {
        namespace_selector: Some(LabelSelector {
            match_labels: Some(namespace).filter(|labels| !labels.is_empty()),
            ..LabelSelector::default()
        }),
        pod_selector: Some(LabelSelector {
            match_labels: Some(labels),
            ..LabelSelector::default()
        }),
        ip_block: None,
    }
}

fn policy_port(port: u16) -> NetworkPolicyPort {
    NetworkPolicyPort {
        port: Some(IntOrString::Int(port.into())),
        protocol: Some("TCP".into()),
        end_port: None,
    }
}

const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";
