//! The objects of an alias. Its EndpointSlice adds the members to a Service, whatever that selects.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, Service, ServicePort, ServiceSpec};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointPort, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;

use super::{names, service_port};
use crate::crd::GROUP;
use crate::crd::take_over::{Alias, is_client_port};
use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Observed};
use crate::wanted::cluster::Cluster;

/// The name of an alias's EndpointSlice, and of the ConfigMap that owns it.
pub(crate) fn name(ensemble: &str, service: &str) -> String {
    format!("{ensemble}.alias.{service}")
}

/// The aliases' names for the members' certificates. Any voter may come to have any of the host names.
pub(crate) fn certified_names(cluster: &Cluster, domain: &str) -> Vec<String> {
    let mut all = Vec::new();
    for Alias { service, hosts } in &cluster.aliases {
        all.push(service.clone());
        if let Some(stem) = hosts {
            all.extend((0..cluster.voters.replicas).map(|it| format!("{stem}-{it}.{service}")));
        }
    }
    names::in_all_forms(all, &cluster.namespace, domain)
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

/// The member behind each numbered host name. A name stays with the id that it has in most charts, or else gets a voter that has
/// none, or else shares one. While servers call each other by these names, each must lead to its own id or nowhere.
pub fn hosts(cluster: &Cluster, observed: &Observed) -> BTreeMap<u32, ServerId> {
    let ours = observed
        .with_role(Role::Voter)
        .filter(|id| !observed.seats.foreign.contains(id));
    if let Some(record) = cluster.old_names() {
        return ours.map(|id| (record.ordinal(id), id)).collect();
    }
    let voters: Vec<ServerId> = ours.collect();
    let first = u32::from(!voters.contains(&ServerId(0)));
    let usual = first..first + cluster.voters.replicas as u32;
    let spare = voters.iter().filter(|id| !usual.contains(&id.0));
    let mut others = spare.chain(voters.iter().cycle());
    let mut member = |id| {
        voters
            .iter()
            .find(|it| it.0 == id)
            .or_else(|| others.next())
    };
    usual
        .clone()
        .filter_map(|id| Some((id - first, *member(id)?)))
        .collect()
}

/// The endpoints with all addresses of their pods. A host name must resolve before its server is ready.
pub(crate) fn endpoints<'a>(
    cluster: &Cluster,
    observed: &Observed,
    alias: &Alias,
    pod_of: impl Fn(ServerId) -> Option<&'a Pod>,
) -> Vec<Endpoint> {
    let endpoint = |id: ServerId, hostname: Option<String>| {
        let (pod, member) = (
            pod_of(id)?,
            observed.members.get(&id).filter(|it| it.may_run())?,
        );
        let serves = member.instance == Instance::Running && member.pod.ready == Some(true);
        let addresses = pod.status.as_ref()?.pod_ips.iter().flatten();
        Some(Endpoint {
            addresses: addresses.map(|it| it.ip.clone()).collect(),
            conditions: Some(EndpointConditions {
                ready: Some(serves || hostname.is_some()),
                ..EndpointConditions::default()
            }),
            hostname,
            node_name: member.pod.node.clone(),
            target_ref: Some(pod.object_ref(&())),
            ..Endpoint::default()
        })
    };
    match &alias.hosts {
        Some(stem) => {
            let hosts = hosts(cluster, observed).into_iter();
            hosts
                .filter_map(|(ordinal, id)| endpoint(id, Some(format!("{stem}-{ordinal}"))))
                .collect()
        }
        None => {
            let ids = observed
                .with_role(Role::Voter)
                .chain(observed.with_role(Role::Observer));
            ids.filter_map(|id| endpoint(id, None)).collect()
        }
    }
}

/// The EndpointSlice for the Service's first IP family. The error says why the Service does not fit.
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
    let is_headless = service.cluster_ip.as_deref() == Some("None");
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

/// Leads a port to that of the members' clients, if it is meant for them. Ports are matched by their names.
fn client_port(port: &ServicePort) -> Option<EndpointPort> {
    is_client_port(port).then(|| EndpointPort {
        name: port.name.clone(),
        port: Some(names::CLIENT_PORT.into()),
        ..EndpointPort::default()
    })
}
