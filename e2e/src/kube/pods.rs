//! Observes an ensemble's pods during a change: which ones go and come, in which order, and how
//! many are away at once.

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::kube::namespace::{Namespace, condition};

/// State of a pod at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sight {
    /// The pod's name.
    pub name: String,
    /// The pod's unique id. Earlier and later pods with the same name have other ones.
    pub uid: String,
    /// The member's id.
    pub id: u32,
    /// `voter` or `observer`, from the pod's label.
    pub role: String,
    /// True if Kubernetes considers the pod ready, and nobody has asked it to terminate.
    pub serves: bool,
    /// True if the pod no longer exists.
    pub gone: bool,
    /// Number of restarts of the pod's container.
    pub restarts: i64,
}

impl Sight {
    fn of(pod: &Value, gone: bool) -> Self {
        let metadata = &pod["metadata"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let label = |key: &str| text(&metadata["labels"][format!("zookeeper.ensemble.dev/{key}")]);
        let restarts = &pod["status"]["containerStatuses"][0]["restartCount"];
        Self {
            name: text(&metadata["name"]),
            uid: text(&metadata["uid"]),
            id: label("id").parse().unwrap_or_default(),
            role: label("role"),
            serves: !gone && metadata["deletionTimestamp"].is_null() && condition(pod, "Ready"),
            gone,
            restarts: restarts.as_i64().unwrap_or_default(),
        }
    }
}

/// The current state of an ensemble's pods.
pub fn look(namespace: &Namespace<'_>, ensemble: &str) -> Result<Vec<Sight>> {
    let pods = namespace.list("pods", &selector(ensemble))?;
    Ok(pods.iter().map(|pod| Sight::of(pod, false)).collect())
}

fn selector(ensemble: &str) -> String {
    format!("zookeeper.ensemble.dev/ensemble={ensemble}")
}

/// A running `kubectl get pods --watch`.
#[derive(Debug)]
pub struct Watch {
    child: Child,
    reader: JoinHandle<()>,
    seen: Arc<Mutex<Vec<Sight>>>,
}

impl Watch {
    /// Starts the watch. It first reports the pods that already exist.
    pub fn start(namespace: &Namespace<'_>, ensemble: &str) -> Result<Self> {
        let selector = selector(ensemble);
        let arguments = [
            "--namespace",
            &namespace.name,
            "get",
            "pods",
            "--selector",
            &selector,
            "--watch",
            "--output-watch-events",
            "--output=json",
        ];
        let mut child = namespace
            .cluster
            .command("kubectl", &arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .context("cannot run kubectl")?;
        let stdout = child.stdout.take().expect("stdout is piped");
        let seen: Arc<Mutex<Vec<Sight>>> = Arc::default();
        let sink = Arc::clone(&seen);
        let reader = std::thread::spawn(move || {
            let events = serde_json::Deserializer::from_reader(std::io::BufReader::new(stdout));
            for event in events.into_iter::<Value>().map_while(Result::ok) {
                let sight = Sight::of(&event["object"], event["type"] == "DELETED");
                lock(&sink).push(sight);
            }
        });
        let watch = Self {
            child,
            reader,
            seen,
        };
        namespace.cluster.wait(
            "the watch to start",
            std::time::Duration::from_secs(20),
            || Ok((!watch.so_far().is_empty()).then_some(())),
        )?;
        Ok(watch)
    }

    /// All states seen so far, in order.
    #[must_use]
    pub fn so_far(&self) -> Vec<Sight> {
        lock(&self.seen).clone()
    }

    /// Ends the watch. Returns all states seen, in order.
    pub fn end(mut self) -> Result<Vec<Sight>> {
        if let Some(status) = self.child.try_wait()? {
            bail!("the watch exited early ({status}), so some events may be missing");
        }
        self.child.kill()?;
        self.child.wait()?;
        self.reader.join().expect("the reader does not panic");
        Ok(lock(&self.seen).clone())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().expect("no holder of this lock panics")
}

/// The members whose pods were replaced, in the order in which that happened.
#[must_use]
pub fn reborn(before: &[Sight], seen: &[Sight]) -> Vec<u32> {
    let mut known: BTreeSet<String> = before.iter().map(|sight| sight.uid.clone()).collect();
    let new = |sight: &&Sight| !sight.gone && known.insert(sight.uid.clone());
    seen.iter().filter(new).map(|sight| sight.id).collect()
}

/// The largest number of members with this role that were away at the same time.
#[must_use]
pub fn most_away(role: &str, before: &[Sight], seen: &[Sight]) -> usize {
    let of_role = |sight: &&Sight| sight.role == role;
    let mut serving: BTreeMap<u32, (&str, bool)> = BTreeMap::new();
    let mut most = 0;
    for sight in before.iter().chain(seen).filter(of_role) {
        let entry = serving
            .entry(sight.id)
            .or_insert((&sight.uid, sight.serves));
        // The end of an old pod may be reported after the start of its successor.
        if sight.gone && entry.0 != sight.uid {
            continue;
        }
        *entry = (&sight.uid, sight.serves);
        most = most.max(serving.values().filter(|(_, serves)| !serves).count());
    }
    most
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sight(id: u32, uid: &str, serves: bool, gone: bool) -> Sight {
        Sight {
            name: format!("demo-{id}"),
            uid: uid.into(),
            id,
            role: "voter".into(),
            serves,
            gone,
            restarts: 0,
        }
    }

    #[test]
    fn restarts_are_counted_in_order_and_by_how_many_are_away() {
        let before = [sight(1, "a", true, false), sight(2, "b", true, false)];
        let seen = [
            sight(2, "b", false, false),
            sight(2, "b", false, true),
            sight(2, "c", false, false),
            sight(2, "c", true, false),
            sight(1, "a", false, false),
            sight(1, "d", false, false),
            sight(1, "a", false, true),
            sight(1, "d", true, false),
        ];
        assert_eq!(reborn(&before, &seen), [2, 1]);
        assert_eq!(most_away("voter", &before, &seen), 1);
        assert_eq!(most_away("observer", &before, &seen), 0);
        let both = [sight(2, "b", false, false), sight(1, "a", false, false)];
        assert_eq!(most_away("voter", &before, &both), 2);
    }
}
