//! The metrics of the operator's process, for Prometheus. Those of its ensembles are in `series`.

use std::time::Duration;

use prometheus::proto::MetricFamily;
use prometheus::{Histogram, HistogramOpts, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry};

/// The metrics of the process, in their own registry.
#[derive(Clone, Debug)]
pub struct Metrics {
    registry: Registry,
    reconcile: Histogram,
    errors: IntCounterVec,
    api_requests: IntCounterVec,
    lease_held: IntGauge,
    watches: IntGaugeVec,
}

impl Default for Metrics {
    fn default() -> Self {
        let registry = Registry::new();
        let build = gauges(
            &registry,
            "build_info",
            "Always 1; the label has the operator's version",
            &["version"],
        );
        build.with_label_values(&[env!("CARGO_PKG_VERSION")]).set(1);
        let histogram = HistogramOpts::new(
            name("reconcile_seconds"),
            "Duration of one pass over one ensemble",
        )
        .buckets(prometheus::exponential_buckets(0.001, 2.5, 11).expect("the bounds grow"));
        let reconcile = Histogram::with_opts(histogram).expect("the name is valid");
        register(&registry, reconcile.clone());
        let lease_held = IntGauge::new(
            name("lease_held"),
            "1 while this process holds the lease and is active",
        )
        .expect("the name is valid");
        register(&registry, lease_held.clone());
        let watches = gauges(
            &registry,
            "watch_up",
            "1 while a watch works; the ensembles of a namespace (empty: all namespaces) are managed once each of its watches has worked",
            &["namespace", "resource"],
        );
        let counter = |short, help, labels: &[&str]| counters(&registry, short, help, labels);
        Self {
            errors: counter(
                "reconcile_errors_total",
                "Failed passes, by class of error",
                &["class"],
            ),
            api_requests: counter(
                "api_requests_total",
                "Requests to the API server",
                &["verb", "resource"],
            ),
            reconcile,
            lease_held,
            watches,
            registry,
        }
    }
}

impl Metrics {
    /// The counter of requests to the API server, by verb and resource.
    pub fn api_requests(&self) -> IntCounterVec {
        self.api_requests.clone()
    }

    /// Sets whether this process is active.
    pub fn set_lease_held(&self, held: bool) {
        self.lease_held.set(held.into());
    }

    /// Sets whether a watch works. An empty namespace stands for all.
    pub fn set_watch_up(&self, namespace: &str, resource: &str, up: bool) {
        let gauge = self.watches.with_label_values(&[namespace, resource]);
        gauge.set(up.into());
    }

    /// Records the duration of a pass.
    pub fn pass_took(&self, time: Duration) {
        self.reconcile.observe(time.as_secs_f64());
    }

    /// Counts a failed pass.
    pub fn pass_failed(&self, class: &str) {
        self.errors.with_label_values(&[class]).inc();
    }

    pub(super) fn is_lease_held(&self) -> bool {
        self.lease_held.get() == 1
    }

    pub(super) fn gather(&self) -> Vec<MetricFamily> {
        self.registry.gather()
    }
}

pub(super) fn gauges(registry: &Registry, short: &str, help: &str, labels: &[&str]) -> IntGaugeVec {
    let gauges = IntGaugeVec::new(Opts::new(name(short), help), labels).expect("the name is valid");
    register(registry, gauges.clone());
    gauges
}

pub(super) fn counters(
    registry: &Registry,
    short: &str,
    help: &str,
    labels: &[&str],
) -> IntCounterVec {
    let counters =
        IntCounterVec::new(Opts::new(name(short), help), labels).expect("the name is valid");
    register(registry, counters.clone());
    counters
}

fn name(short: &str) -> String {
    format!("zookeeper_operator_{short}")
}

fn register(registry: &Registry, collector: impl prometheus::core::Collector + 'static) {
    registry
        .register(Box::new(collector))
        .expect("each name is registered once");
}
