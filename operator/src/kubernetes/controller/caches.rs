//! Watches the ensembles, their pods, claims and other objects, and the nodes. Each change triggers
//! a pass over an ensemble.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, select_all};
use futures::{FutureExt, StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::ListParams;
use kube::core::{DeserializeGuard, NamespaceResourceScope, PartialObjectMeta};
use kube::runtime::reflector::{ObjectRef, Store, store};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinSet;

use crate::crd::ZooKeeperEnsemble;

use super::labelled::{Labelled, owner_key};
use crate::kubernetes::api::call;
use crate::kubernetes::api::ensemble::Namespaced;
use crate::kubernetes::api::watches::{Watch, Watches};
use crate::kubernetes::ensemble::context::View;
use crate::kubernetes::ensemble::owned::{Owned, OwnedObject};
use crate::kubernetes::objects::monitor::PodMonitor;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::{ObjectsView, condition};
use crate::kubernetes::schedule::queue::Key;

/// A watched ensemble. One that cannot be parsed does not hide the others.
pub(crate) type Guarded = DeserializeGuard<ZooKeeperEnsemble>;

/// Which ensembles need a pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// One ensemble.
    One(Key),
    /// All ensembles, because a watch has restarted or a node has changed.
    All,
}

/// The caches of all watches.
pub(crate) struct Caches {
    scopes: Vec<Scope>,
    nodes: Store<Node>,
    /// The watches. They end with the caches.
    tasks: JoinSet<()>,
}

/// The caches of one namespace, or of all.
struct Scope {
    ensembles: Store<Guarded>,
    pods: Labelled<Pod>,
    claims: Labelled<PersistentVolumeClaim>,
    services: Labelled<PartialObjectMeta<Service>>,
    config_maps: Labelled<ConfigMap>,
    budgets: Labelled<PartialObjectMeta<PodDisruptionBudget>>,
    policies: Labelled<PartialObjectMeta<NetworkPolicy>>,
    /// Empty as long as the cluster lacks this kind, so nothing waits for it.
    monitors: Labelled<PartialObjectMeta<PodMonitor>>,
}

impl Caches {
    /// Starts the watches. No `namespaces` means all of them.
    pub(crate) fn start(
        client: &Client,
        namespaces: &[String],
        trigger: &UnboundedSender<Trigger>,
        known: &Watches,
    ) -> Self {
        let mut watches = Begun {
            client,
            trigger,
            known,
            tasks: JoinSet::new(),
        };
        let scopes = match namespaces {
            [] => vec![watches.scope(None)],
            some => some
                .iter()
                .map(|namespace| watches.scope(Some(namespace)))
                .collect(),
        };
        let nodes = watches.nodes();
        Self {
            scopes,
            nodes,
            tasks: watches.tasks,
        }
    }

    /// Waits until there is something to manage: the nodes and everything in at least one namespace
    /// have been read. The other namespaces get a moment to follow, because they too tell which
    /// ensembles are being updated. One that may not be watched does not hold up the rest.
    pub(crate) async fn ready(&self) {
        // An error would mean that a watch has ended, which does not happen while the caches exist.
        let _ = self.nodes.wait_until_ready().await;
        let scopes = self.scopes.iter().map(|scope| scope.ready().boxed());
        let (.., others) = select_all(scopes).await;
        // A timeout only means that some namespaces follow later.
        let _ = tokio::time::timeout(OTHERS_WITHIN, join_all(others)).await;
    }

    /// Waits until a watch ends, which only a bug can cause. Dropping the future ends the watches.
    pub(crate) fn take_tasks(&mut self) -> impl Future<Output = ()> + use<> {
        let mut tasks = std::mem::take(&mut self.tasks);
        async move {
            tasks.join_next().await;
        }
    }

    /// All ensembles.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let ensembles = self.read().flat_map(|scope| scope.ensembles.state());
        ensembles
            .filter_map(|ensemble| key_of(&*ensemble))
            .collect()
    }

    /// The ensembles that have `spec.access`.
    pub(crate) fn shared(&self) -> Vec<Key> {
        let all = self.read().flat_map(|scope| scope.ensembles.state());
        let shared = all.filter(|it| it.0.as_ref().is_ok_and(|it| it.spec.access.is_some()));
        shared.filter_map(|it| key_of(&*it)).collect()
    }

    /// One ensemble.
    pub(crate) fn ensemble(&self, key: &Key) -> Option<Arc<Guarded>> {
        let name = ObjectRef::new(&key.name).within(&key.namespace);
        self.read().find_map(|scope| scope.ensembles.get(&name))
    }

    /// An ensemble's pods.
    pub(crate) fn pods(&self, key: &Key) -> Vec<Arc<Pod>> {
        self.scopes.iter().flat_map(|it| it.pods.of(key)).collect()
    }

    /// The namespaces that have been read completely. Only there are all objects of an ensemble
    /// known.
    fn read(&self) -> impl Iterator<Item = &Scope> {
        let scopes = self.scopes.iter();
        scopes.filter(|scope| scope.ready().now_or_never().is_some())
    }

    /// An ensemble's objects, and all nodes.
    pub(crate) fn view(&self, key: &Key) -> View {
        let mut seen = ObjectsView {
            nodes: self.nodes.state(),
            ..ObjectsView::default()
        };
        let mut owned = Owned::new();
        for scope in &self.scopes {
            seen.pods.extend(scope.pods.of(key));
            seen.claims.extend(scope.claims.of(key));
            seen.configs.extend(scope.config_maps.of(key));
            note(&mut owned, "Service", &scope.services, key);
            note(&mut owned, "ConfigMap", &scope.config_maps, key);
            note(&mut owned, "PodDisruptionBudget", &scope.budgets, key);
            note(&mut owned, "NetworkPolicy", &scope.policies, key);
            note(&mut owned, "PodMonitor", &scope.monitors, key);
        }
        View { seen, owned }
    }
}

impl Scope {
    /// Waits until each watch has read everything once.
    async fn ready(&self) {
        // An error would mean that a watch has ended, which does not happen while the caches exist.
        let _ = self.ensembles.wait_until_ready().await;
        let _ = self.pods.store.wait_until_ready().await;
        let _ = self.claims.store.wait_until_ready().await;
        let _ = self.services.store.wait_until_ready().await;
        let _ = self.config_maps.store.wait_until_ready().await;
        let _ = self.budgets.store.wait_until_ready().await;
        let _ = self.policies.store.wait_until_ready().await;
    }
}

/// The watches being started.
struct Begun<'a> {
    client: &'a Client,
    trigger: &'a UnboundedSender<Trigger>,
    known: &'a Watches,
    tasks: JoinSet<()>,
}

impl Begun<'_> {
    fn scope(&mut self, namespace: Option<&String>) -> Scope {
        let ensembles = self.ensembles(namespace);
        Scope {
            monitors: self.monitors(namespace, ensembles.clone()),
            ensembles,
            pods: self.labelled(namespace),
            claims: self.labelled(namespace),
            services: self.labelled(namespace),
            config_maps: self.labelled(namespace),
            budgets: self.labelled(namespace),
            policies: self.labelled(namespace),
        }
    }

    /// Watches the ensembles. Only changes by users trigger a pass, not our own writes of the
    /// status.
    fn ensembles(&mut self, namespace: Option<&String>) -> Store<Guarded> {
        let api: Api<Guarded> = self.api(namespace);
        let mut has_changed = changes_of(|ensemble: &Guarded| {
            let meta = ensemble.meta();
            (
                meta.uid.clone(),
                meta.generation,
                meta.annotations.clone(),
                meta.deletion_timestamp.is_some(),
            )
        });
        let trigger = move |ensemble: &Guarded, gone: bool| {
            let key = key_of(ensemble)?;
            has_changed(&key.to_string(), ensemble, gone).then_some(Trigger::One(key))
        };
        self.watch_all(namespace, api, trim, trigger)
    }

    fn labelled<K>(&mut self, namespace: Option<&String>) -> Labelled<K>
    where
        K: Namespaced + Send + Sync + 'static,
    {
        let api: Api<K> = self.api(namespace);
        let config = watcher::Config::default().labels(names::ENSEMBLE);
        let (cache, write) = Labelled::with_writer();
        self.watch(namespace, api, config, trim, write, |object, _| {
            owner_key(object).map(Trigger::One)
        });
        cache
    }

    /// Watches the PodMonitors, once the cluster knows them. After the start, it only asks again
    /// while an ensemble wants one.
    fn monitors(
        &mut self,
        namespace: Option<&String>,
        ensembles: Store<Guarded>,
    ) -> Labelled<PartialObjectMeta<PodMonitor>> {
        let api: Api<PartialObjectMeta<PodMonitor>> = self.api(namespace);
        let ((reader, write), send) = (Labelled::with_writer(), self.trigger.clone());
        let wants_one = |it: &Guarded| it.0.as_ref().is_ok_and(|it| it.spec.pod_monitor.is_some());
        self.tasks.spawn(async move {
            while let Err(error) = call("", api.list(&ListParams::default().limit(1))).await {
                tracing::debug!(%error, "cannot list PodMonitors; the cluster may lack that kind");
                tokio::time::sleep(LOOK_FOR_KIND_EVERY).await;
                while ensembles.find(wants_one).is_none() {
                    tokio::time::sleep(LOOK_FOR_KIND_EVERY).await;
                }
            }
            let config = watcher::Config::default().labels(names::ENSEMBLE);
            let stream = watcher(api, config.page_size(PAGE))
                .default_backoff()
                .modify(trim)
                .inspect_ok(write);
            let mut stream = std::pin::pin!(stream.touched_objects());
            while let Some(object) = stream.next().await {
                match object {
                    // An error means that the loop has ended, and the process with it.
                    Ok(object) => drop(owner_key(&object).map(|key| send.send(Trigger::One(key)))),
                    Err(error) => {
                        tracing::warn!(%error, "the watch of PodMonitors failed and is restarted")
                    }
                }
            }
        });
        reader
    }

    /// Watches the nodes. Heartbeats trigger nothing.
    fn nodes(&mut self) -> Store<Node> {
        let api: Api<Node> = Api::all(self.client.clone());
        let slim = |node: &mut Node| {
            trim(node);
            if let Some(status) = &mut node.status {
                status.images = None;
            }
        };
        let mut has_changed = changes_of(|node: &Node| {
            let spec = node.spec.clone().unwrap_or_default();
            let ready = condition::readiness(node).map(|it| it.status.clone());
            (
                node.metadata.labels.clone(),
                spec.taints,
                spec.unschedulable,
                ready,
            )
        });
        let trigger = move |node: &Node, gone: bool| {
            has_changed(&node.name_any(), node, gone).then_some(Trigger::All)
        };
        self.watch_all(None, api, slim, trigger)
    }

    fn api<K>(&self, namespace: Option<&String>) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        match namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        }
    }

    /// Watches all objects of a kind, whatever their labels.
    fn watch_all<K>(
        &mut self,
        namespace: Option<&String>,
        api: Api<K>,
        trim: fn(&mut K),
        trigger: impl FnMut(&K, bool) -> Option<Trigger> + Send + 'static,
    ) -> Store<K>
    where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
    {
        let ((reader, mut writer), config) = (store(), watcher::Config::default());
        let write = move |event: &watcher::Event<K>| writer.apply_watcher_event(event);
        self.watch(namespace, api, config, trim, write, trigger);
        reader
    }

    fn watch<K>(
        &mut self,
        namespace: Option<&String>,
        api: Api<K>,
        config: watcher::Config,
        trim: fn(&mut K),
        write: impl FnMut(&watcher::Event<K>) + Send + 'static,
        mut trigger: impl FnMut(&K, bool) -> Option<Trigger> + Send + 'static,
    ) where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
    {
        let send = self.trigger.clone();
        let watch = Watch {
            namespace: namespace.cloned(),
            resource: K::plural(&()).into_owned(),
        };
        let known = self.known.clone();
        known.begin(&watch);
        let stream = watcher(api, config.page_size(PAGE))
            .default_backoff()
            .modify(trim)
            .inspect_ok(write);
        self.tasks.spawn(async move {
            let mut stream = std::pin::pin!(stream);
            while let Some(event) = stream.next().await {
                let triggered = match event {
                    Ok(watcher::Event::Apply(object)) => trigger(&object, false),
                    Ok(watcher::Event::Delete(object)) => trigger(&object, true),
                    // Objects deleted while the watch was down are only noticed by their absence.
                    Ok(watcher::Event::InitDone) => {
                        known.has_read(&watch);
                        Some(Trigger::All)
                    }
                    Ok(watcher::Event::Init | watcher::Event::InitApply(_)) => None,
                    Err(error) => {
                        tracing::warn!(%watch, %error, "the watch failed and is restarted; does the account have the rights to list and watch?");
                        known.broke_off(&watch, error.to_string());
                        None
                    }
                };
                // An error means that the loop has ended, and the process with it.
                let _ = triggered.map(|trigger| send.send(trigger));
            }
        });
    }
}

/// Makes a function that takes an object's name, the object, and whether it is gone. It returns
/// true if the relevant `part` has changed.
fn changes_of<K, T: PartialEq>(part: impl Fn(&K) -> T) -> impl FnMut(&str, &K, bool) -> bool {
    let mut last = BTreeMap::new();
    move |name, object, gone| {
        if gone {
            last.remove(name);
            return true;
        }
        last.insert(name.to_owned(), part(object)).as_ref() != last.get(name)
    }
}

/// Adds what a cache shows of the objects of one kind.
fn note<K>(owned: &mut Owned, kind: &str, cache: &Labelled<K>, key: &Key)
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    for object in cache.of(key) {
        let at = (kind.to_owned(), object.name_any());
        owned.insert(at, OwnedObject::of(object.meta()));
    }
}

fn key_of<K: Resource>(ensemble: &K) -> Option<Key> {
    Some(Key {
        namespace: ensemble.meta().namespace.clone()?,
        name: ensemble.meta().name.clone()?,
    })
}

/// Drops a large field that nobody reads.
fn trim<K: Resource>(object: &mut K) {
    object.meta_mut().managed_fields = None;
}

/// Objects in one page of a list. A page is parsed whole before it is trimmed, so its size shows in
/// the peak of memory.
const PAGE: u32 = 100;
const LOOK_FOR_KIND_EVERY: Duration = Duration::from_secs(5);
const OTHERS_WITHIN: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use http::{Request, Response};
    use kube::client::Body;
    use serde_json::json;
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    /// An API server with an ensemble `demo` in each namespace. Pods in namespace `b` are forbidden
    /// unless `allowed`.
    fn client(allowed: &Arc<AtomicBool>) -> Client {
        let allowed = Arc::clone(allowed);
        let service = tower::service_fn(move |request: Request<Body>| {
            let allowed = allowed.load(Ordering::Relaxed);
            async move {
                let (path, query) = (request.uri().path(), request.uri().query());
                if query.is_some_and(|query| query.contains("watch=true")) {
                    // Nothing ever changes.
                    std::future::pending::<()>().await;
                }
                let refused = path.ends_with("/b/pods") && !allowed;
                if path.contains("/b/") {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                let namespace = path.split('/').rev().nth(1).unwrap_or_default();
                let ensemble = json!({
                    "apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble",
                    "metadata": {"name": "demo", "namespace": namespace}, "spec": {},
                });
                let items = match path.ends_with("/zookeeperensembles") {
                    true => vec![ensemble],
                    false => Vec::new(),
                };
                let list = json!({"metadata": {"resourceVersion": "1"}, "items": items});
                let refusal = json!({"status": "Failure", "message": "pods is forbidden", "reason": "Forbidden", "code": 403});
                let (code, answer) = if refused { (403, refusal) } else { (200, list) };
                let answer = Body::from(answer.to_string().into_bytes());
                let response = Response::builder().status(code).body(answer);
                Ok::<_, std::convert::Infallible>(response.expect("it is well formed"))
            }
        });
        Client::new(service, "ns")
    }

    #[tokio::test]
    async fn all_namespaces_are_read_that_can_be() {
        let allowed = Arc::new(AtomicBool::new(true));
        let (send, _triggers) = unbounded_channel();
        let namespaces = ["b".to_owned(), "a".to_owned()];
        let caches = Caches::start(&client(&allowed), &namespaces, &send, &Watches::default());
        caches.ready().await;
        // Ensembles in any of them may have an update slot.
        assert_eq!(caches.keys().len(), 2);
    }

    #[tokio::test]
    async fn a_namespace_that_may_not_be_watched_stops_no_other_and_is_named() {
        let allowed = Arc::new(AtomicBool::new(false));
        let (send, mut triggers) = unbounded_channel();
        let watches = Watches::default();
        let namespaces = ["b".to_owned(), "a".to_owned()];
        let caches = Caches::start(&client(&allowed), &namespaces, &send, &watches);
        caches.ready().await;
        let keys = |caches: &Caches| -> Vec<String> {
            caches.keys().iter().map(ToString::to_string).collect()
        };
        assert_eq!(keys(&caches), ["a/demo"]);
        let other = Key {
            namespace: "b".into(),
            name: "demo".into(),
        };
        assert!(caches.ensemble(&other).is_none(), "its pods are not known");
        while !watches.troubles().contains("pods is forbidden") {
            tokio::task::yield_now().await;
        }
        let troubles = watches.troubles();
        assert!(
            troubles.starts_with("watching pods in namespace b: "),
            "{troubles}"
        );
        // Once the rights are granted, the namespace follows.
        allowed.store(true, Ordering::Relaxed);
        while keys(&caches).len() < 2 {
            assert!(triggers.recv().await.is_some());
        }
        assert_eq!(watches.troubles(), "");
    }
}
