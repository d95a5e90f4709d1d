//! A cache that finds an ensemble's objects without a look at those of the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kube::runtime::reflector::{ObjectRef, Store, store};
use kube::runtime::watcher::Event;
use kube::{Resource, ResourceExt};

use crate::kubernetes::objects::names;
use crate::kubernetes::schedule::queue::Key;

/// The objects of one kind that have the label of an ensemble.
#[derive(Clone)]
pub(crate) struct Labelled<K: Resource<DynamicType = ()> + 'static> {
    pub(crate) store: Store<K>,
    /// A name stays here if its label changes, so the store has the last word.
    names: Arc<Mutex<Names>>,
}

type Names = BTreeMap<Key, BTreeSet<String>>;

impl<K: Resource<DynamicType = ()> + Clone + 'static> Labelled<K> {
    /// An empty cache, and the function that takes the events of its watch.
    pub(crate) fn with_writer() -> (Self, impl FnMut(&Event<K>)) {
        let (store, mut writer) = store();
        let names = Arc::default();
        let cache = Self { store, names };
        let (shared, mut listed) = (cache.clone(), Names::new());
        let write = move |event: &Event<K>| {
            let mut names = shared.names();
            match event {
                Event::Apply(object) => add(&mut names, object),
                Event::Delete(object) => remove(&mut names, object),
                Event::Init => listed.clear(),
                Event::InitApply(object) => add(&mut listed, object),
                Event::InitDone => *names = std::mem::take(&mut listed),
            }
            writer.apply_watcher_event(event);
        };
        (cache, write)
    }

    /// An ensemble's objects, in the order of their names.
    pub(crate) fn of(&self, key: &Key) -> Vec<Arc<K>> {
        let find = |name: &String| self.store.get(&ObjectRef::new(name).within(&key.namespace));
        let all = self.names();
        let found = all.get(key).into_iter().flatten().filter_map(find);
        found
            .filter(|it| it.labels().get(names::ENSEMBLE) == Some(&key.name))
            .collect()
    }

    fn names(&self) -> MutexGuard<'_, Names> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The ensemble that an object's label names.
pub(crate) fn owner_key<K: Resource>(object: &K) -> Option<Key> {
    Some(Key {
        namespace: object.meta().namespace.clone()?,
        name: object.meta().labels.as_ref()?.get(names::ENSEMBLE)?.clone(),
    })
}

fn add(names: &mut Names, object: &impl Resource) {
    if let Some(key) = owner_key(object) {
        names.entry(key).or_default().insert(object.name_any());
    }
}

fn remove(names: &mut Names, object: &impl Resource) {
    if let Some(key) = owner_key(object)
        && let Some(own) = names.get_mut(&key)
    {
        own.remove(&object.name_any());
        if own.is_empty() {
            names.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;

    use super::*;

    fn pod(namespace: &str, ensemble: &str, name: &str) -> Pod {
        let mut pod = Pod::default();
        pod.metadata.namespace = Some(namespace.into());
        pod.metadata.name = Some(name.into());
        pod.labels_mut()
            .insert(names::ENSEMBLE.into(), ensemble.into());
        pod
    }

    #[test]
    fn the_index_follows_labels_deletions_and_new_lists() {
        let (cache, mut write) = Labelled::<Pod>::with_writer();
        let of = |ensemble| -> String {
            let key = owner_key(&pod("ns", ensemble, "")).unwrap();
            cache.of(&key).iter().map(|it| it.name_any()).collect()
        };
        write(&Event::Apply(pod("ns", "a", "2")));
        write(&Event::Apply(pod("ns", "a", "1")));
        write(&Event::Apply(pod("other", "a", "3")));
        assert_eq!(of("a"), "12");
        write(&Event::Apply(pod("ns", "b", "2")));
        assert_eq!([of("a"), of("b")], ["1", "2"]);
        write(&Event::Init);
        write(&Event::InitApply(pod("ns", "a", "4")));
        assert_eq!(of("a"), "1", "half a list does not count");
        write(&Event::InitDone);
        assert_eq!([of("a"), of("b")], ["4", ""]);
        write(&Event::Delete(pod("ns", "a", "4")));
        assert!(cache.names().is_empty() && cache.store.is_empty());
    }
}
