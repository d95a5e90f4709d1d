//! An ensemble's own PodMonitor. The Prometheus operator defines that kind, so a cluster may lack
//! it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::crd::access::PodMonitorSettings;
use crate::kubernetes::objects::names;

/// Tells Prometheus to scrape the members.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PodMonitor {
    metadata: ObjectMeta,
    spec: Value,
}

impl PodMonitor {
    /// Its series get the same labels as those of the chart's PodMonitor, because the rules need
    /// them.
    pub(super) fn new(mut metadata: ObjectMeta, ensemble: &str, own: &PodMonitorSettings) -> Self {
        let mut labels = own.labels.clone();
        labels.extend(names::labels(ensemble));
        metadata.labels = Some(labels);
        let copy = |label: &str, target: &str| {
            let source = format!(
                "__meta_kubernetes_pod_label_{}",
                label.replace(['.', '/'], "_")
            );
            json!({"action": "replace", "sourceLabels": [source], "targetLabel": target})
        };
        let mut endpoint = json!({
            "port": "http-metrics",
            "relabelings": [copy(names::ENSEMBLE, "ensemble"), copy(names::ID, "member")],
        });
        if let Some(seconds) = own.interval_seconds {
            endpoint["interval"] = format!("{seconds}s").into();
        }
        let spec = json!({
            "selector": names::label_selector(ensemble, None),
            "podTargetLabels": [names::ROLE],
            "podMetricsEndpoints": [endpoint],
        });
        Self { metadata, spec }
    }

    /// The same for the shipper.
    pub(super) fn of_shipper(
        metadata: ObjectMeta,
        ensemble: &str,
        own: &PodMonitorSettings,
    ) -> Self {
        let mut monitor = Self::new(metadata, ensemble, own);
        monitor.spec["selector"] = json!(names::shipper_selector(ensemble));
        monitor
    }
}

foreign_resource!(PodMonitor, "monitoring.coreos.com", "podmonitors");
