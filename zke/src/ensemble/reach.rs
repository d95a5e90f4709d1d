//! The way to an ensemble's client ports. On Kubernetes each member gets a port on loopback, and
//! each connection its own forward. So a session outlives the pod with which it began.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt};
use node_client::{Endpoint, Tls};
use operator_model::certificates::TRUST_FILE;
use operator_model::crd::ZooKeeperEnsemble;
use operator_model::crd::status::{MemberStatus, ZooKeeperEnsembleStatus};
use operator_model::plan::QUORUM_LOST;
use operator_model::stage::Clients;
use operator_model::wanted::validate::password_of;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::cluster::{Kube, answer};
use super::place::Place;
use super::pods::Pods;
use super::show::status_of;
use crate::output;

/// All that a client needs. The forwarded ports close when it is dropped.
pub(crate) struct Reach {
    /// The members; those that serve come first.
    pub(crate) endpoints: Vec<Endpoint>,
    /// The member behind each endpoint.
    pub(crate) members: Vec<MemberStatus>,
    /// The superuser's password. It is read only on request.
    pub(crate) password: Option<String>,
    /// The name of the member at each endpoint's address.
    pub(crate) names: BTreeMap<String, String>,
    /// `None` outside of Kubernetes.
    pub(crate) pods: Option<Pods>,
    /// The names of its sites.
    pub(crate) sites: Vec<String>,
    _forwards: JoinSet<()>,
}

/// Finds the members of an ensemble by its name or folder.
pub(crate) async fn reach(kube: &Kube, name: &str, is_super: bool) -> Result<Reach> {
    let (place, ensemble) = Place::find(kube, name).await?;
    reach_at(&place, &ensemble, is_super).await
}

pub(super) async fn reach_at(
    place: &Place,
    ensemble: &ZooKeeperEnsemble,
    is_super: bool,
) -> Result<Reach> {
    place.check_operator()?;
    let (name, status) = (ensemble.name_any(), status_of(ensemble)?);
    ensure!(
        !ensemble.spec.suspended,
        "{name} is suspended; resume it first"
    );
    let read_only = ensemble.spec.config.get("readonlymode.enabled");
    ensure!(
        status.summary.reason != QUORUM_LOST
            || read_only.is_some_and(|it| it.to_string() == "true"),
        "{name} has lost its quorum; see the command `recover`"
    );
    let config = match status.tls.as_ref().map(|it| it.clients) {
        None | Some(Clients::Plain) => None,
        Some(Clients::AcceptBoth | Clients::TlsOnly) => Some(
            identity(place, &name)
                .await
                .context("cannot load the client's certificate")?,
        ),
    };
    let password = match is_super {
        true => Some(password_of(&place.super_password(&name).await?)),
        false => None,
    };
    let members = members(&name, status)?;
    let (mut endpoints, mut names, mut forwards) = (Vec::new(), BTreeMap::new(), JoinSet::new());
    for member in &members {
        let pod = member.pod.clone();
        let pod = pod.unwrap_or_else(|| format!("{name}-{}", member.id));
        let mut address = member.client_address.clone();
        let parts = address
            .rsplit_once(':')
            .and_then(|(host, port)| Some((host.to_owned(), port.parse().ok()?)));
        let (host, port) =
            parts.with_context(|| format!("the status has the invalid address {address:?}"))?;
        if let Place::Cluster(cluster) = place {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
                .await
                .context("cannot open a port on loopback")?;
            address = listener.local_addr()?.to_string();
            forwards.spawn(forward(listener, cluster.api(), pod.clone(), port));
        }
        let tls = config.clone().map(|config| Tls {
            config,
            server_name: Some(host),
        });
        names.insert(address.clone(), pod);
        endpoints.push(Endpoint { address, tls });
    }
    Ok(Reach {
        endpoints,
        members,
        password,
        names,
        pods: match place {
            Place::Cluster(cluster) => Some(Pods::new(cluster.client.clone())),
            Place::Folder(_) => None,
        },
        sites: Vec::from_iter(ensemble.spec.sites.iter().map(|it| it.name.clone())),
        _forwards: forwards,
    })
}

fn members(name: &str, status: &ZooKeeperEnsembleStatus) -> Result<Vec<MemberStatus>> {
    // A member of an earlier history may still run, with other data.
    let is_former = |id| {
        status
            .recovery
            .as_ref()
            .is_some_and(|it| it.former_members.contains(id))
    };
    let mut members: Vec<_> = status
        .members
        .iter()
        .filter(|it| !is_former(&it.id))
        .cloned()
        .collect();
    members.sort_by_key(|it| !["leader", "follower", "observer"].contains(&it.state.as_str()));
    ensure!(
        !members.is_empty(),
        "{name} has no members; see the command `why`"
    );
    Ok(members)
}

async fn identity(place: &Place, name: &str) -> Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    for ca in CertificateDer::pem_slice_iter(&place.client_file(name, TRUST_FILE).await?) {
        roots.add(ca?)?;
    }
    // Key and chain come from one file, so a renewal cannot fall between them.
    let own = place.client_file(name, "keystore.pem").await?;
    let chain = CertificateDer::pem_slice_iter(&own).collect::<Result<_, _>>()?;
    let config = ClientConfig::builder_with_provider(Arc::new(tls::provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(&own)?)?;
    Ok(Arc::new(config))
}

/// Serves one member's port. The client only sees a closed connection, so each new kind of failure
/// is printed.
pub(super) async fn forward(listener: TcpListener, pods: Api<Pod>, pod: String, port: u16) {
    let (mut connections, mut told) = (JoinSet::new(), String::new());
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((socket, _)) => drop(connections.spawn(relay(socket, pods.clone(), pod.clone(), port))),
                Err(error) => return output::note(format!("the port for pod {pod} has closed: {error}")),
            },
            Some(ended) = connections.join_next() => {
                if let Ok(Err(error)) = ended && error.to_string() != told {
                    told = error.to_string();
                    output::note(format!("cannot forward a port to pod {pod}: {told}. It must run, and you need the right pods/portforward"));
                }
            }
        }
    }
}

async fn relay(mut socket: TcpStream, pods: Api<Pod>, pod: String, port: u16) -> Result<()> {
    socket.set_nodelay(true)?;
    let mut forwarder = answer(pods.portforward(&pod, &[port])).await?;
    let mut stream = forwarder
        .take_stream(port)
        .expect("this port was asked for");
    if let Err(error) = tokio::io::copy_bidirectional(&mut socket, &mut stream).await {
        tracing::debug!(%error, pod, "a forwarded connection broke; the client reconnects");
    }
    forwarder.abort();
    Ok(())
}
