//! An operator in the model's world: runs passes of the real code on caches of any age, and can die
//! and start again.

use std::any::{Any, TypeId};
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::jiff::SignedDuration;
use kube::core::PartialObjectMeta;
use kube::{Client, Resource, ResourceExt};
use operator::backend::BackendError;
use operator::contact::Contact;
use operator::crd::ZooKeeperEnsemble;
use operator::kubernetes::context::{Context, ReconcileCache, View};
use operator::kubernetes::members::Members;
use operator::kubernetes::objects::monitor::PodMonitor;
use operator::kubernetes::objects_view::ObjectsView;
use operator::kubernetes::owned::{Owned, OwnedObject};
use operator::kubernetes::pass::{Outcome, pass};
use operator::membership::ServerId;
use operator::move_leader::MoveError;
use operator::observed::State;
use operator::observed::query::Report;
use operator::plan::rebalance::Shed;
use operator::reconfigure::{Change, ReconfigError};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::api_model::{Api, CUSTOM, Cache, Life, Random, Shared};

/// How well an operator's watches keep up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watch {
    /// They show every change at once.
    Fresh,
    /// Each lags behind at random, and misses events in between.
    Gappy,
    /// The first lists come from an old version. After that the watches lag behind.
    Stale(u64),
    /// The one for pods stays at this version. The others show every change at once.
    PodsAt(u64),
}

/// An operator process.
pub struct Operator {
    pub life: Life,
    pub context: Context<Reached>,
    memory: ReconcileCache,
    cache: Cache,
    watch: Watch,
    random: Random,
    /// How far its clock is ahead of the others.
    pub ahead: SignedDuration,
}

/// The model's members, as an operator process reaches them.
#[derive(Clone, Debug)]
pub struct Reached(Life);

impl Members for Reached {
    async fn ask(&self, contact: &Contact) -> Option<Report> {
        let report = self.0.question(|world| world.answer(contact)).await?;
        let leads = report.answer.state == State::Leader;
        if leads && std::mem::take(&mut self.0.world.lock().loses_packet) {
            return super::lossy::ask_leader(&report).await;
        }
        Some(report)
    }

    async fn get(&self, address: &str, path: &str) -> Option<String> {
        self.0.question(|world| world.page(address, path)).await
    }

    async fn read_config(&self, contact: &Contact) -> Result<(ServerId, String), String> {
        let config = self.0.question(|world| world.config_at(&contact.address));
        config.await.ok_or("it does not serve".into())
    }

    async fn probe(&self, _: &Contact) -> std::io::Result<BTreeMap<String, String>> {
        Ok(self.0.question(|world| world.chart.settings.clone()).await)
    }

    async fn logs_in(
        &self,
        _: &Contact,
        user: &str,
        password: &str,
    ) -> Result<bool, node_client::Error> {
        let known = self
            .0
            .question(|world| world.chart.passwords.get(user).cloned());
        Ok(known.await.is_some_and(|it| it == password))
    }

    async fn leads_to(&self, host: &str, address: &str) -> bool {
        self.0.question(|world| world.leads_to(host, address)).await
    }

    async fn shed(&self, contact: &Contact, _: &str, order: Shed) -> Result<(), String> {
        let told = self.0.request("shed clients", |world| {
            world.shed(&contact.address, order.count)
        });
        told.await.ok_or("the answer was lost")?
    }

    async fn move_leader(
        &self,
        leader: &[Contact],
        password: &str,
        to: ServerId,
    ) -> Result<(), MoveError> {
        let what = format!("hand over to {to}");
        let answer = self.0.request(&what, |world| {
            let open = leader.iter().find(|it| world.answer(it).is_some());
            world.move_leader(open.map_or("", |it| &it.address), password, to)
        });
        let lost = || Err(MoveError::Unanswered("the connection broke".into()));
        answer.await.unwrap_or_else(lost)
    }

    async fn reconfigure(
        &self,
        contacts: &[Contact],
        password: &str,
        change: &Change,
    ) -> Result<(), ReconfigError> {
        let what = format!(
            "reconfigure: {:?} join, {:?} leave",
            change.joining, change.leaving
        );
        let answer = self
            .0
            .request(&what, |world| {
                let open = contacts.iter().filter(|it| world.answer(it).is_some());
                let addresses: Vec<String> = open.map(|it| it.address.clone()).collect();
                world.reconfigure(&addresses, password, change)
            })
            .await;
        answer.unwrap_or(Err(ReconfigError::Lost))
    }
}

impl Operator {
    /// A process that has just started.
    pub fn start(world: &Shared, id: u64, watch: Watch) -> Self {
        Self::of(Life::new(world, id), watch)
    }

    pub fn of(life: Life, watch: Watch) -> Self {
        let client = Client::new(Api(life.clone()), "ns");
        let cache = match watch {
            Watch::Stale(version) | Watch::PodsAt(version) => Cache::stale(version),
            Watch::Fresh | Watch::Gappy => Cache::stale(life.world.lock().store.version()),
        };
        let random = Random::new(life.id);
        let settings = life.world.lock().settings.clone();
        let context = Context::new(client, Reached(life.clone()), settings);
        Self {
            context,
            life,
            memory: ReconcileCache::default(),
            cache,
            watch,
            random,
            ahead: SignedDuration::ZERO,
        }
    }

    /// Runs one pass. `None` if the operator died during it, or there was no ensemble to look at.
    pub async fn pass(&mut self) -> Option<Result<Outcome, BackendError>> {
        self.catch_up();
        let (ensemble, view, now) = self.look()?;
        let died = self.life.died.clone();
        tokio::select! {
            biased;
            outcome = pass(&self.context, ensemble, view, &mut self.memory, now) => Some(outcome),
            () = died.notified() => None,
        }
    }

    pub fn lives(&self) -> bool {
        self.life.world.lock().alive.contains(&self.life.id)
    }

    fn catch_up(&mut self) {
        let version = self.life.world.lock().store.version();
        for resource in WATCHED {
            let seen = self.cache.version(resource);
            let to = match self.watch {
                Watch::PodsAt(_) if resource == "pods" => seen,
                Watch::Fresh | Watch::PodsAt(_) => version,
                _ if self.random.chance(50) => version,
                _ if self.random.chance(50) => seen + self.random.next() % (version - seen + 1),
                _ => seen,
            };
            self.cache.advance(resource, to);
        }
    }

    /// The objects as the watches show them.
    fn look(&self) -> Option<(Arc<ZooKeeperEnsemble>, View, operator::status::Now)> {
        let mut world = self.life.world.lock();
        let ensemble = self.cache.list(&world.store, CUSTOM).into_iter().next()?;
        let lists: Vec<(&str, Vec<Arc<Value>>)> = WATCHED
            .iter()
            .map(|resource| (*resource, self.cache.list(&world.store, resource)))
            .collect();
        lists
            .iter()
            .flat_map(|(_, objects)| objects)
            .for_each(|object| world.show(self.life.id, object));
        let now = world.store.now + self.ahead;
        drop(world);
        let of = |resource: &str| {
            lists
                .iter()
                .find(|(name, _)| *name == resource)
                .map_or(&[][..], |(_, list)| list)
        };
        let seen = ObjectsView {
            pods: of("pods").iter().map(typed::<Pod>).collect(),
            claims: of("persistentvolumeclaims")
                .iter()
                .map(typed::<PersistentVolumeClaim>)
                .collect(),
            configs: of("configmaps").iter().map(typed::<ConfigMap>).collect(),
            nodes: of("nodes").iter().map(typed::<Node>).collect(),
            ..ObjectsView::default()
        };
        let mut owned = Owned::new();
        note::<Service>(&mut owned, of("services"));
        note::<ConfigMap>(&mut owned, of("configmaps"));
        note::<PodDisruptionBudget>(&mut owned, of("poddisruptionbudgets"));
        note::<NetworkPolicy>(&mut owned, of("networkpolicies"));
        note::<PodMonitor>(&mut owned, of("podmonitors"));
        Some((
            typed::<ZooKeeperEnsemble>(&ensemble),
            View { seen, owned },
            now,
        ))
    }
}

fn note<K>(owned: &mut Owned, objects: &[Arc<Value>])
where
    K: Resource<DynamicType = ()> + Clone + Send + Sync + 'static,
{
    for object in objects {
        let object = typed::<PartialObjectMeta<K>>(object);
        let shown = OwnedObject::of(&object.metadata);
        owned.insert((K::kind(&()).into_owned(), object.name_any()), shown);
    }
}

/// The typed form of an object, parsed once for each version.
fn typed<K>(object: &Arc<Value>) -> Arc<K>
where
    K: DeserializeOwned + ResourceExt + Send + Sync + 'static,
{
    type Kept = HashMap<(*const Value, TypeId), (Arc<Value>, Arc<dyn Any + Send + Sync>)>;
    thread_local!(static KEPT: RefCell<Kept> = RefCell::default());
    KEPT.with_borrow_mut(|kept| {
        if kept.len() > KEPT_MAX {
            kept.clear();
        }
        let make = || -> Arc<dyn Any + Send + Sync> {
            Arc::new(serde_json::from_value::<K>((**object).clone()).unwrap())
        };
        let (_, typed) = kept
            .entry((Arc::as_ptr(object), TypeId::of::<K>()))
            .or_insert_with(|| (object.clone(), make()));
        Arc::clone(typed).downcast::<K>().unwrap()
    })
}

const WATCHED: [&str; 9] = [
    CUSTOM,
    "pods",
    "persistentvolumeclaims",
    "nodes",
    "services",
    "configmaps",
    "poddisruptionbudgets",
    "networkpolicies",
    "podmonitors",
];
const KEPT_MAX: usize = 4_000;
