//! The objects that an ensemble has beside its members: Services, budgets, a network policy and
//! configuration. They are applied on every pass, and no change of them restarts a member.

/// Makes a struct with `metadata` stand for version 1 of a kind that another project defines.
macro_rules! foreign_resource {
    ($kind:ident, $group:literal, $plural:literal) => {
        impl k8s_openapi::Resource for $kind {
            const API_VERSION: &'static str = concat!($group, "/v1");
            const GROUP: &'static str = $group;
            const KIND: &'static str = stringify!($kind);
            const VERSION: &'static str = "v1";
            const URL_PATH_SEGMENT: &'static str = $plural;
            type Scope = k8s_openapi::NamespaceResourceScope;
        }

        impl k8s_openapi::Metadata for $kind {
            type Ty = ObjectMeta;

            fn metadata(&self) -> &ObjectMeta {
                &self.metadata
            }

            fn metadata_mut(&mut self) -> &mut ObjectMeta {
                &mut self.metadata
            }
        }
    };
}

pub mod alias;
pub(super) mod certificate;
pub mod claim;
pub(super) mod common;
pub(super) mod given;
pub(super) mod merge_patch;
pub mod monitor;
pub mod names;
pub mod pod;
pub(super) mod policy;
mod probes;
pub(super) mod record;
pub(super) mod requests;
pub(super) mod sasl;
mod services;
pub(super) mod take_over;
pub(super) mod task;
pub(super) mod zones;

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ConfigMap, Service, ServicePort};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::Resource;
use zoo::answers::SHUTDOWN_DELAY;

use crate::certificates::TRUST_FILE;
use crate::crd::ZooKeeperEnsemble;
use crate::kubernetes::Settings;
use crate::kubernetes::objects::monitor::PodMonitor;
use crate::kubernetes::objects::pod::{DATA, KEY_STORE, LOG, SECRETS, TLS, shutdown_delay_ms};
use crate::membership::{Membership, Role, Server, ServerId};
use crate::observed::Observed;
use crate::plan::safety::lacks_third_voter;
use crate::wanted::desired::Desired;
use crate::wanted::render::{MembershipSource, NO_NEW_HISTORY, Place, zoo_cfg};
use crate::wanted::valid_spec::ValidSpec;

/// An object beside the members.
#[derive(Clone, Debug, PartialEq)]
pub enum Object {
    /// A Service.
    Service(Box<Service>),
    /// A ConfigMap.
    ConfigMap(Box<ConfigMap>),
    /// A PodDisruptionBudget.
    PodDisruptionBudget(Box<PodDisruptionBudget>),
    /// A NetworkPolicy.
    NetworkPolicy(Box<NetworkPolicy>),
    /// A PodMonitor.
    PodMonitor(Box<PodMonitor>),
}

/// Kinds of [`Object`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A Service.
    Service,
    /// A ConfigMap.
    ConfigMap,
    /// A PodDisruptionBudget.
    PodDisruptionBudget,
    /// A NetworkPolicy.
    NetworkPolicy,
    /// A PodMonitor.
    PodMonitor,
}

impl Object {
    /// Its kind.
    pub fn kind(&self) -> Kind {
        match self {
            Self::Service(_) => Kind::Service,
            Self::ConfigMap(_) => Kind::ConfigMap,
            Self::PodDisruptionBudget(_) => Kind::PodDisruptionBudget,
            Self::NetworkPolicy(_) => Kind::NetworkPolicy,
            Self::PodMonitor(_) => Kind::PodMonitor,
        }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        let metadata = match self {
            Self::Service(it) => &it.metadata,
            Self::ConfigMap(it) => &it.metadata,
            Self::PodDisruptionBudget(it) => &it.metadata,
            Self::NetworkPolicy(it) => &it.metadata,
            Self::PodMonitor(it) => it.meta(),
        };
        metadata.name.as_deref().unwrap_or_default()
    }
}

/// The objects that should exist. The headless Service comes first, since members find each other
/// through it.
pub fn shared(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    settings: &Settings,
    observed: &Observed,
) -> Vec<Object> {
    let scope = Scope { ensemble, spec };
    let services = scope.services(observed).into_iter();
    let mut objects: Vec<Object> = services.map(|it| Object::Service(Box::new(it))).collect();
    objects.push(Object::ConfigMap(Box::new(
        scope.for_clients(settings, observed),
    )));
    objects.extend(
        scope
            .budgets(observed)
            .map(|it| Object::PodDisruptionBudget(Box::new(it))),
    );
    if ensemble.spec.network_policy.enabled {
        objects.push(Object::NetworkPolicy(Box::new(
            scope.network_policy(settings, observed),
        )));
    }
    if let Some(own) = &spec.pod_monitor {
        let monitor = PodMonitor::new(scope.metadata(spec.name.clone()), &spec.name, own);
        objects.push(Object::PodMonitor(Box::new(monitor)));
    }
    if spec.backup.is_some() {
        objects.extend(scope.for_shipper());
    }
    objects
}

/// The objects that should not exist. A Service that clients may know is never among them.
pub fn absent(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    settings: &Settings,
    observed: &Observed,
) -> Vec<(Kind, String)> {
    let all = [
        (Kind::Service, names::sites_service(&spec.name)),
        (Kind::PodDisruptionBudget, names::voters(&spec.name)),
        (Kind::PodDisruptionBudget, names::observers(&spec.name)),
        (Kind::NetworkPolicy, spec.name.clone()),
        (Kind::PodMonitor, spec.name.clone()),
        (Kind::NetworkPolicy, names::for_shipper(&spec.name)),
        (Kind::PodMonitor, names::for_shipper(&spec.name)),
    ];
    let there = shared(ensemble, spec, settings, observed);
    let is_there = |(kind, name): &(Kind, String)| {
        there
            .iter()
            .any(|it| it.kind() == *kind && it.name() == name)
    };
    all.into_iter().filter(|it| !is_there(it)).collect()
}

/// The ConfigMap with a member's `zoo.cfg`. Apply it before creating the pod, and whenever it
/// differs. Once a member has run it keeps the membership itself, and only takes the rest from
/// here.
pub fn member_config(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    desired: &Desired,
    settings: &Settings,
    observed: &Observed,
    id: ServerId,
    super_digest: &str,
) -> ConfigMap {
    let mut membership = observed.known().cloned().unwrap_or_default();
    // A new member that is not in the membership yet begins as an observer.
    membership.servers.entry(id).or_insert_with(|| Server {
        role: Role::Observer,
        address: settings.address(spec, id),
    });
    take_over::use_old_names(spec, settings, &mut membership);
    // A future voter gets the file of a voter, although it is still an observer in the membership.
    // Once it can vote it must start from the membership that it keeps itself, even if this file is
    // never rewritten.
    let member = observed.members.get(&id);
    let meant = member.map_or(Role::Observer, |member| member.role);
    if meant == Role::Observer {
        membership = membership.for_observer(id);
    }
    let own = spec.with_log_volume(member.and_then(|it| it.has_log_volume));
    let log = own.role(meant).storage.log.as_ref();
    let place = Place {
        data_dir: DATA,
        log_dir: log.map(|_| LOG),
        client_host: "0.0.0.0",
        client_port: names::CLIENT_PORT,
        metrics_port: names::METRICS_PORT,
        super_digest,
        secrets_dir: spec.tls.has_secret_files().then_some(SECRETS),
        key_store: &format!("{TLS}/{KEY_STORE}"),
        trust_store: &format!("{TLS}/{TRUST_FILE}"),
        probes_from: "127.0.0.1,::1",
    };
    let mut template = desired.template(meant).clone();
    let must_go_on = observed.was_led() && !may_begin_again(spec, observed);
    let no_new_history = must_go_on.then(|| (NO_NEW_HISTORY.0.into(), NO_NEW_HISTORY.1.into()));
    template.keys.extend(no_new_history);
    template.keys.extend(observed.history_keys(spec));
    // From one voter to three, the new members follow before the membership has them.
    let domain = &settings.cluster_domain;
    template.allow_from(&names::host(
        &spec.name,
        &spec.namespace,
        domain,
        zoo::network::ID,
    ));
    let delay = template.keys.entry(SHUTDOWN_DELAY.into());
    delay.or_insert_with(|| shutdown_delay_ms(spec, meant).to_string());
    observed.add_site_keys(SECRETS, &mut template.keys);
    let sites = observed.admitted_sites(meant);
    template
        .keys
        .extend(sites.map(|it| (zoo::site::SITES.into(), it)));
    let (role, list) = observed.as_standby(id, meant, &mut template.keys);
    let source = MembershipSource::Servers(list.unwrap_or(membership));
    let text = zoo_cfg(&template, &place, role, &source);
    let text = take_over::with_shared_sessions(spec, &text);
    let scope = Scope { ensemble, spec };
    let mut metadata = scope.metadata(names::member_config(&spec.name, id));
    metadata.labels = Some(names::member_labels(&spec.name, id, meant));
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(names::TEMPLATE_HASH.into(), template.hash);
    annotations.insert(names::SHAPE_HASH.into(), template.shape_hash);
    names::record_stage(annotations, template.stage);
    ConfigMap {
        metadata,
        data: Some(BTreeMap::from([(names::CONFIG_KEY.into(), text)])),
        ..ConfigMap::default()
    }
}

/// True if voters without volumes may begin an empty history when all have lost their pods. Not
/// while a voter is being added: it may have been promoted unseen, and hold the old history.
fn may_begin_again(spec: &ValidSpec, observed: &Observed) -> bool {
    let votes = |id| observed.known().and_then(|it| it.role(id)) == Some(Role::Voter);
    spec.voters.storage.ephemeral && observed.with_role(Role::Voter).all(votes)
}

struct Scope<'a> {
    ensemble: &'a ZooKeeperEnsemble,
    spec: &'a ValidSpec,
}

impl Scope<'_> {
    fn metadata(&self, name: String) -> ObjectMeta {
        ObjectMeta {
            name: Some(name),
            namespace: Some(self.spec.namespace.clone()),
            labels: Some(names::labels(&self.spec.name)),
            owner_references: self
                .ensemble
                .controller_owner_ref(&())
                .map(|owner| vec![owner]),
            ..ObjectMeta::default()
        }
    }

    /// The PodDisruptionBudgets. The voters' budget is an absolute number of voters that must stay,
    /// because Kubernetes would compute anything else from the `scale` of the ensemble, which is
    /// the number of observers. Its selector names the voters that it counts, so no other pod
    /// affects the result.
    fn budgets(&self, observed: &Observed) -> impl Iterator<Item = PodDisruptionBudget> {
        let enabled = self.ensemble.spec.pod_disruption_budget.enabled;
        // A future voter that has caught up may be promoted before the next pass, so it counts
        // already. If the leader does not answer or has proposed a change, any of them may be a
        // voter by now.
        let is_unsure = observed.committed.is_none() || observed.is_reconfiguring();
        let future = observed.with_role(Role::Voter);
        let future = future.filter(|id| is_unsure || observed.healthy(*id));
        let known = observed.known().into_iter().flat_map(Membership::voters);
        let voters: BTreeSet<ServerId> = known.chain(future).collect();
        let name = &self.spec.name;
        // A voter may take part in the quorum even if its probe says that it does not serve. So
        // once there is a history, an unready voter may only be evicted if the budget is otherwise
        // met.
        let unready = match observed.was_led() {
            true => "IfHealthyBudget",
            false => "AlwaysAllow",
        };
        let of_voters = (enabled && voters.len() > 1).then(|| {
            // The pod of a voter that lacks its vote or cannot write is ready, but no quorum can
            // rely on it.
            let blocked = |id: ServerId| {
                let member = observed.members.get(&id);
                member.is_some_and(|member| member.is_ready_but_blocked())
            };
            let lacking = voters
                .iter()
                .filter(|id| observed.may_lack_vote(**id) || blocked(**id))
                .count();
            let spare = usize::from(!lacks_third_voter(self.spec, observed));
            let least = i32::try_from(voters.len() - spare + lacking).unwrap_or(i32::MAX);
            let spec = PodDisruptionBudgetSpec {
                min_available: Some(IntOrString::Int(least)),
                selector: Some(names::members_selector(name, &voters)),
                unhealthy_pod_eviction_policy: Some(unready.into()),
                ..PodDisruptionBudgetSpec::default()
            };
            self.budget(names::voters(name), spec)
        });
        let of_observers = (enabled && wants_observers(self.spec, observed)).then(|| {
            let spec = PodDisruptionBudgetSpec {
                max_unavailable: Some(IntOrString::Int(observers_to_spare(self.spec, observed))),
                selector: Some(names::label_selector(name, Some(Role::Observer))),
                // An observer that does not serve protects nothing, so it may always be evicted.
                unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
                ..PodDisruptionBudgetSpec::default()
            };
            self.budget(names::observers(name), spec)
        });
        of_voters.into_iter().chain(of_observers)
    }

    fn budget(&self, name: String, spec: PodDisruptionBudgetSpec) -> PodDisruptionBudget {
        PodDisruptionBudget {
            metadata: self.metadata(name),
            spec: Some(spec),
            status: None,
        }
    }
}

/// The observers' `maxUnavailable`. Kubernetes counts every wanted observer that is not ready
/// against it. So those that cannot start are added to the share: otherwise one that an eviction
/// has left without a node would hold up the rest of that same drain.
fn observers_to_spare(spec: &ValidSpec, observed: &Observed) -> i32 {
    let observers = observed.with_role(Role::Observer);
    let working = observers
        .filter(|id| !observed.members[id].is_stuck())
        .count();
    // Without any there is nothing to free, and the budget must be right when the first ones come.
    let missing = match working {
        0 => 0,
        _ => spec.observers.replicas.saturating_sub(working),
    };
    i32::try_from(spec.observers_at_once.of(working) + missing).unwrap_or(i32::MAX)
}

/// True if observers are wanted, or if some still exist.
fn wants_observers(spec: &ValidSpec, observed: &Observed) -> bool {
    spec.observers.replicas > 0 || observed.with_role(Role::Observer).next().is_some()
}

fn service_port(name: &str, port: u16) -> ServicePort {
    ServicePort {
        name: Some(name.into()),
        port: port.into(),
        protocol: Some("TCP".into()),
        target_port: Some(IntOrString::Int(port.into())),
        ..ServicePort::default()
    }
}
