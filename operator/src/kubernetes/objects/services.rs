//! The Services of an ensemble, and the ConfigMap with their addresses.
//!
//! The address of a pod that is gone answers nothing, and most clients wait there for a whole
//! session timeout. So clients get only addresses of Services, and those are never deleted:
//!
//! | Service | leads to | otherwise |
//! |---|---|---|
//! | `NAME-ID` | its member | refuses while the member is away; once it is gone for good, leads to the members of its role, but of the observers' only the first five do, and the others refuse |
//! | `NAME-observers` | the observers | leads to all members while the last observers leave, and if none is wanted |
//! | `NAME-client` | all members | |
//!
//! `NAME-sites` leads to the voters. It goes with the last site, because its load balancer costs
//! money.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceSpec};

use super::pod::PORTS;
use super::{Scope, names, service_port};
use crate::crd::access::{ServiceKind, ServiceSettings};
use crate::kubernetes::Settings;
use crate::membership::{Role, SERVER_ID_MAX, ServerId};
use crate::observed::{Instance, Member, Observed};
use crate::wanted::valid_spec::ValidSpec;

type Selector = BTreeMap<String, String>;

impl Scope<'_> {
    /// All Services. The headless one comes first, since members find each other through it.
    pub(super) fn services(&self, observed: &Observed) -> Vec<Service> {
        let (name, own) = (&self.spec.name, &self.ensemble.spec.services);
        let select = |role: Option<Role>, id: Option<ServerId>| {
            let mut selector = names::selector(name, role);
            // On EKS, an egress policy admits a Service only if it selects by the labels that the
            // policy names.
            selector.extend(names::labels(name));
            selector.extend(id.map(|id| (names::ID.into(), id.to_string())));
            // One member's withdrawal must not rewrite the Services of all the others.
            let is_out = |it: &Member| it.pod.is_withdrawn;
            let may_lose = id.is_none_or(|id| observed.members.get(&id).is_some_and(is_out));
            if observed.services.are_selective && may_lose {
                selector.insert(names::STAYS.into(), "true".into());
            }
            selector
        };
        let forward = |role: Option<Role>, number: u32| {
            let mut selector = select(role, None);
            let number = u8::try_from(number).ok();
            let number = number.filter(|_| observed.services.may_be_distinct);
            selector.extend(number.into_iter().flat_map(names::distinctions));
            selector
        };
        let client = self.service(names::client_service(name), select(None, None), &own.client);
        let role = keeps_observers(self.spec, observed).then_some(Role::Observer);
        let observers = self.service(
            names::observers(name),
            forward(role, if role.is_none() { NO_ID } else { 0 }),
            &own.observers,
        );
        let mut all = vec![self.headless(), client, observers];
        if !self.spec.sites.is_empty() {
            let (name, voters) = (names::sites_service(name), select(Some(Role::Voter), None));
            all.push(self.service_on(SITES_PORT, name, voters, &own.sites));
        }
        let voters = (self.spec.voters.replicas > 0).then_some(Role::Voter);
        for id in observed.services.hosts.keys().copied() {
            let selector = match observed.heirs_of_address(id) {
                Some(Role::Voter) => forward(voters, id.0),
                Some(Role::Observer) => forward(role, id.0),
                // If ids run out, a voter gets one that clients know as an observer's.
                None if observed.votes(id) && !observed.owns_address(id) => {
                    select(Some(Role::Observer), Some(id))
                }
                // Without the member it selects nothing, so a scale-down need not rewrite it.
                None => select(None, Some(id)),
            };
            all.push(self.service(
                names::member(name, id),
                selector,
                &ServiceSettings::default(),
            ));
        }
        all
    }

    /// The Service that gives every member its host name. It includes members that are not ready,
    /// since they must find each other to elect a leader.
    fn headless(&self) -> Service {
        Service {
            metadata: self.metadata(names::headless_service(&self.spec.name)),
            spec: Some(ServiceSpec {
                cluster_ip: Some("None".into()),
                ports: Some(PORTS.map(|(name, port)| service_port(name, port)).into()),
                publish_not_ready_addresses: Some(true),
                selector: Some(names::selector(&self.spec.name, None)),
                ..ServiceSpec::default()
            }),
            status: None,
        }
    }

    fn service(&self, name: String, selector: Selector, own: &ServiceSettings) -> Service {
        self.service_on(CLIENT_PORT, name, selector, own)
    }

    fn service_on(
        &self,
        (port_name, port): (&str, u16),
        name: String,
        selector: Selector,
        own: &ServiceSettings,
    ) -> Service {
        let mut metadata = self.metadata(name);
        let mut labels = own.labels.clone();
        labels.extend(names::labels(&self.spec.name));
        metadata.labels = Some(labels);
        metadata.annotations = Some(own.annotations.clone()).filter(|it| !it.is_empty());
        let ranges = own.load_balancer_source_ranges.clone();
        let policy = own
            .external_traffic_policy
            .filter(|_| own.type_ != ServiceKind::ClusterIP);
        let mut port = service_port(port_name, port);
        port.node_port = own
            .node_port
            .filter(|_| own.type_ != ServiceKind::ClusterIP);
        // With a value that it does not know, Istio waits for the client's bytes to guess the
        // protocol.
        port.app_protocol = Some("tcp".into());
        Service {
            metadata,
            spec: Some(ServiceSpec {
                type_: Some(own.type_.name().into()),
                external_traffic_policy: policy.map(|policy| policy.name().into()),
                load_balancer_class: own.load_balancer_class.clone(),
                load_balancer_source_ranges: Some(ranges).filter(|it| !it.is_empty()),
                ports: Some(vec![port]),
                selector: Some(selector),
                traffic_distribution: own.traffic_distribution.map(|it| it.name().into()),
                ..ServiceSpec::default()
            }),
            status: None,
        }
    }

    /// The ConfigMap that tells applications how to connect.
    pub(super) fn for_clients(&self, settings: &Settings, observed: &Observed) -> ConfigMap {
        let ValidSpec {
            name, namespace, ..
        } = self.spec;
        let service = names::client_address(name, namespace, &settings.cluster_domain);
        let data = [
            ("connect", observed.connect_string()),
            ("voters", observed.addresses_of(Role::Voter)),
            (
                "observers",
                observed
                    .addresses_of(Role::Observer)
                    .or(observed.observers_service()),
            ),
            ("service", None),
        ];
        // An application may start before the members. With an empty string, it would never find
        // them.
        let data =
            data.map(|(key, value)| (key.to_owned(), value.unwrap_or_else(|| service.clone())));
        ConfigMap {
            metadata: self.metadata(name.clone()),
            data: Some(data.into()),
            ..ConfigMap::default()
        }
    }
}

/// False if the observers' clients are about to need other members. Not so while the first
/// observers start: clients stay where they have landed.
fn keeps_observers(spec: &ValidSpec, observed: &Observed) -> bool {
    let observers = || {
        observed
            .members
            .values()
            .filter(|it| it.role == Role::Observer)
    };
    let leaves = |it: &Member| it.instance == Instance::Stopping || it.pod.is_withdrawn;
    let stays = |it: &Member| it.pod.ready == Some(true) && !leaves(it);
    spec.observers.replicas > 0 && (observers().any(stays) || !observers().any(leaves))
}

/// Tells a selector from those of all members' Services.
const NO_ID: u32 = SERVER_ID_MAX + 1;
const CLIENT_PORT: (&str, u16) = ("tcp-client", names::CLIENT_PORT);
const SITES_PORT: (&str, u16) = ("tcp-sites", zoo::site::PORT);
