//! The names of the pods that have certain addresses, as far as the user may list pods. A refusal
//! is no error: the address is shown.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};

pub(crate) struct Pods {
    client: Client,
    /// Each address with its pod, and the time of the look-up.
    known: BTreeMap<String, (Option<Named>, Instant)>,
}

struct Named {
    /// `namespace/name`.
    name: String,
    since_ms: i64,
}

impl Pods {
    pub(super) fn new(client: Client) -> Self {
        let known = BTreeMap::new();
        Self { client, known }
    }

    /// Asks for those of the addresses that are not known. A cluster may have too many pods to list
    /// them all.
    pub(crate) async fn look_up(&mut self, mut hosts: BTreeSet<String>) {
        self.known.retain(|_, (_, at)| at.elapsed() < KEPT);
        hosts.retain(|host| !self.known.contains_key(host));
        let find = |host| tokio::time::timeout(TIME_LIMIT, self.find(host));
        let found = join_all(hosts.iter().map(String::as_str).map(find)).await;
        let names = found
            .into_iter()
            .map(|it| (it.ok().flatten(), Instant::now()));
        self.known.extend(hosts.into_iter().zip(names));
    }

    pub(crate) fn name(&self, host: &str) -> Option<String> {
        self.name_at(host, i64::MAX)
    }

    /// A younger pod has taken the address over from another.
    pub(crate) fn name_at(&self, host: &str, time_ms: i64) -> Option<String> {
        let pod = self.known.get(host)?.0.as_ref()?;
        (pod.since_ms <= time_ms).then(|| pod.name.clone())
    }

    /// Looks in all namespaces, or else in the ensemble's.
    async fn find(&self, host: &str) -> Option<Named> {
        let wanted = format!("status.podIP={host},status.phase=Running");
        let wanted = ListParams::default().fields(&wanted);
        let client = || self.client.clone();
        let pods = match Api::<Pod>::all(client()).list(&wanted).await {
            Ok(pods) => pods,
            Err(_) => Api::default_namespaced(client()).list(&wanted).await.ok()?,
        };
        // A pod in the network of its node shares the address with all else there.
        let has_own = |it: &&Pod| it.spec.as_ref().and_then(|it| it.host_network) != Some(true);
        let pod = pods.iter().find(has_own)?;
        let started = pod.status.as_ref().and_then(|it| it.start_time.clone());
        let since = started.or(pod.creation_timestamp());
        Some(Named {
            name: format!("{}/{}", pod.namespace()?, pod.name_any()),
            since_ms: since.map_or(0, |it| it.0.as_millisecond()),
        })
    }
}

const TIME_LIMIT: Duration = Duration::from_secs(2);

/// How long a name is trusted. The address of a deleted pod goes to another.
const KEPT: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::http::Uri;
    use axum::routing::get;
    use serde_json::json;

    use super::*;

    async fn list(uri: Uri) -> String {
        let is_node = !uri.to_string().contains("10.0.0.1");
        let spec = json!({"hostNetwork": is_node, "containers": []});
        let pod = json!({"metadata": {"namespace": "prod", "name": "web-0"}, "spec": spec});
        json!({"metadata": {}, "items": [pod]}).to_string()
    }

    #[tokio::test]
    async fn a_pod_is_named_wherever_the_user_may_list_it() {
        for (allowed, name) in [
            ("/api/v1/pods", Some("prod/web-0")),
            ("/api/v1/namespaces/prod/pods", Some("prod/web-0")),
            ("/api/v1/namespaces/other/pods", None),
        ] {
            let server: Router = Router::new().route(allowed, get(list));
            let mut pods = Pods::new(Client::new(server, "prod"));
            pods.look_up(["10.0.0.1".into(), "10.9.0.2".into()].into())
                .await;
            assert_eq!(pods.name("10.0.0.1").as_deref(), name);
            assert_eq!(pods.name("10.9.0.2"), None);
        }
    }
}
