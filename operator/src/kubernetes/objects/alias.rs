//! The objects of an alias. Its EndpointSlice adds the members to a Service, whatever that selects.

use k8s_openapi::api::core::v1::{Pod, Service, ServicePort, ServiceSpec};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointPort, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Resource, ResourceExt};

use super::{names, service_port};
use crate::crd::GROUP;
use crate::crd::take_over::{Alias, is_client_port};
use crate::membership::{Role, ServerId};
use crate::observed::take_over::Names;
use crate::observed::{Instance, Member, Observed};
use crate::wanted::valid_spec::ValidSpec;

pub use crate::plan::take_over::names::hosts;

/// The name of an alias's EndpointSlice, and of the ConfigMap that owns it.
pub(crate) fn name(ensemble: &str, service: &str) -> String {
    format!("{ensemble}.alias.{service}")
}

/// The aliases' names for the members' certificates. Any voter may come to have any of the host
/// names.
pub(crate) fn certified_names(spec: &ValidSpec, domain: &str) -> Vec<String> {
    let mut all = Vec::new();
    for Alias { service, hosts, .. } in &spec.aliases {
        all.push(service.clone());
        if let Some(stem) = hosts {
            all.extend((0..spec.voters.replicas).map(|it| format!("{stem}-{it}.{service}")));
        }
    }
    names::in_all_forms(all, &spec.namespace, domain)
}

/// The Service, for when nobody else provides it.
pub(crate) fn service(metadata: ObjectMeta, alias: &Alias) -> Service {
    Service {
        metadata,
        spec: Some(ServiceSpec {
            cluster_ip: alias.hosts.as_ref().map(|_| "None".into()),
            ports: Some(vec![service_port("tcp-client", names::CLIENT_PORT)]),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// The endpoints, with all addresses of the members' pods. A host name must resolve before its
/// server is ready.
///
/// The addresses of a headless Service go straight to clients, which keep them. So a member that
/// has one of these `services` is listed with the address of that. While servers call each other by
/// these names, they need the pods' own addresses. A seat's name then leads to the Service of all
/// members when it has no pod, or is withdrawn: there, only clients get through.
pub(crate) fn endpoints<'a>(
    spec: &ValidSpec,
    observed: &Observed,
    alias: &Alias,
    pod_of: impl Fn(ServerId) -> Option<&'a Pod>,
    services: &[Service],
) -> Vec<Endpoint> {
    let at_pod = |id: ServerId, member: &Member| {
        let pod = pod_of(id).filter(|_| member.may_run())?;
        let addresses = pod.status.as_ref()?.pod_ips.iter().flatten();
        Some(Endpoint {
            addresses: addresses.map(|it| it.ip.clone()).collect(),
            node_name: member.pod.node.clone(),
            target_ref: Some(pod.object_ref(&())),
            ..Endpoint::default()
        })
    };
    let endpoint = |id: ServerId, hostname: Option<String>| {
        let member = observed.members.get(&id)?;
        let serves = member.instance == Instance::Running
            && member.pod.ready == Some(true)
            && !member.pod.is_withdrawn
            && observed.seats.names != Names::Withdrawn(id);
        let lasting = at_service(services, &names::member(&spec.name, id));
        let lasting = lasting.filter(|_| spec.old_names().is_none());
        Some(Endpoint {
            conditions: readiness(serves || hostname.is_some()),
            hostname,
            ..lasting.or_else(|| at_pod(id, member))?
        })
    };
    let seat = |id: ServerId, ordinal: u32, hostname: String| {
        let (seats, is_ours) = (&observed.seats, !observed.seats.foreign.contains(&id));
        let is_withdrawn = seats.names == Names::Withdrawn(id);
        let own = endpoint(id, Some(hostname.clone()));
        let own = own.filter(|it| !is_withdrawn && !it.addresses.is_empty());
        let is_vacant = is_withdrawn || is_ours && ordinal >= seats.replicas;
        own.or(is_vacant.then(|| Endpoint {
            hostname: Some(hostname),
            conditions: readiness(true),
            ..at_service(services, &names::client_service(&spec.name)).unwrap_or_default()
        }))
    };
    match (&alias.hosts, spec.old_names()) {
        (Some(stem), Some(record)) => {
            let seats = record.ids().zip(0..);
            seats
                .filter_map(|(id, at)| seat(id, at, format!("{stem}-{at}")))
                .collect()
        }
        (Some(stem), None) => {
            let hosts = hosts(spec, observed).into_iter();
            hosts
                .filter_map(|(ordinal, id)| endpoint(id, Some(format!("{stem}-{ordinal}"))))
                .collect()
        }
        (None, _) => {
            let ids = observed
                .with_role(Role::Voter)
                .chain(observed.with_role(Role::Observer));
            ids.filter_map(|id| endpoint(id, None)).collect()
        }
    }
}

fn at_service(services: &[Service], name: &str) -> Option<Endpoint> {
    let service = services.iter().find(|it| it.name_any() == name)?;
    Some(Endpoint {
        addresses: service.spec.as_ref()?.cluster_ips.clone()?,
        ..Endpoint::default()
    })
}

/// The conditions of an endpoint. DNS has only those that are ready.
pub(crate) fn readiness(is_ready: bool) -> Option<EndpointConditions> {
    Some(EndpointConditions {
        ready: Some(is_ready),
        ..EndpointConditions::default()
    })
}

/// The EndpointSlice for the Service's first IP family. The error says why the Service does not
/// fit.
pub(crate) fn slice(
    mut metadata: ObjectMeta,
    alias: &Alias,
    service: &ServiceSpec,
    mut endpoints: Vec<Endpoint>,
) -> Result<EndpointSlice, &'static str> {
    let ports: Vec<EndpointPort> = service
        .ports
        .iter()
        .flatten()
        .filter_map(client_port)
        .collect();
    let is_headless = is_headless(service);
    if !is_headless && alias.hosts.is_some() {
        return Err("is not headless; remove hosts from its alias");
    }
    if !is_headless && ports.is_empty() {
        return Err("has no port for ZooKeeper's clients; give it the port or targetPort 2181");
    }
    let family = service
        .ip_families
        .iter()
        .flatten()
        .next()
        .map_or("IPv4", String::as_str);
    endpoints.retain_mut(|it| {
        it.addresses
            .retain(|ip| ip.contains(':') == (family == "IPv6"));
        !it.addresses.is_empty()
    });
    metadata.labels.get_or_insert_default().extend([
        ("kubernetes.io/service-name".into(), alias.service.clone()),
        (
            "endpointslice.kubernetes.io/managed-by".into(),
            GROUP.into(),
        ),
    ]);
    Ok(EndpointSlice {
        metadata,
        address_type: family.into(),
        endpoints: Some(endpoints),
        ports: Some(ports),
    })
}

/// True if DNS answers with the addresses of a Service's endpoints.
pub(crate) fn is_headless(service: &ServiceSpec) -> bool {
    service.cluster_ip.as_deref() == Some("None")
}

/// Leads a port to that of the members' clients, if it is meant for them. Ports are matched by
/// their names.
fn client_port(port: &ServicePort) -> Option<EndpointPort> {
    is_client_port(port).then(|| EndpointPort {
        name: port.name.clone(),
        port: Some(names::CLIENT_PORT.into()),
        ..EndpointPort::default()
    })
}
