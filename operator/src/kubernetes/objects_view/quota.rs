//! The arithmetic of ResourceQuotas. Pure.
//!
//! A dry run counts a new pod beside the old one, so the API server cannot say if it fits in its
//! place.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, ResourceQuota, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::condition;
use crate::wanted::validate::bytes;

/// Amounts by a quota's names for them. They are whole thousandths, so that three times 100m fit
/// into 300m.
pub(crate) type Amounts = BTreeMap<String, i128>;

/// The state of one quota.
#[derive(Debug)]
pub(crate) struct Quota {
    pub(crate) name: String,
    hard: Amounts,
    used: Amounts,
}

impl Quota {
    /// `None` if it counts only some pods. The API server knows which, and names such a quota in
    /// its refusal.
    pub(crate) fn listed(quota: ResourceQuota) -> Option<Self> {
        quota
            .spec
            .filter(|it| it.scopes.is_none() && it.scope_selector.is_none())?;
        let status = quota.status?;
        Some(Self {
            name: quota.metadata.name?,
            hard: amounts(status.hard?),
            used: amounts(status.used?),
        })
    }

    /// The quota in a refusal, and what the object has asked of it.
    pub(crate) fn exceeded(refusal: &str) -> Option<(Self, Amounts)> {
        let (_, rest) = refusal.split_once("exceeded quota: ")?;
        let list = |label: &str| {
            let list = rest.split_once(label)?.1.split([' ', ';']).next()?;
            let pairs = list.split(',').filter_map(|it| it.split_once('='));
            Some(amounts(
                pairs.map(|(name, it)| (name.into(), Quantity(it.into()))),
            ))
        };
        let quota = Self {
            name: rest.split(',').next()?.into(),
            hard: list(" limited: ")?,
            used: list(" used: ")?,
        };
        Some((quota, list(" requested: ")?))
    }

    /// Says what is missing to get `needed` once `freed` is given back.
    pub(crate) fn shortage(&self, needed: &Amounts, freed: &Amounts) -> Option<String> {
        self.hard.iter().find_map(|(name, hard)| {
            let [used, needed, freed] =
                [&self.used, needed, freed].map(|it| it.get(name).copied().unwrap_or(0));
            let after = used - freed + needed;
            let [limit, sum] = [*hard, after].map(in_words);
            (needed > 0 && after > *hard).then(|| {
                format!(
                    "the quota {} allows {name}={limit}, and the namespace would need {sum}",
                    self.name
                )
            })
        })
    }
}

/// What a quota counts for a pod.
pub(crate) fn charge(pod: &Pod) -> Amounts {
    let Some(spec) = pod.spec.as_ref().filter(|_| !condition::has_ended(pod)) else {
        return Amounts::new();
    };
    let mut sum = Amounts::from([("pods".into(), 1000), ("count/pods".into(), 1000)]);
    // An init container ends before the next starts, but runs beside the sidecars before it.
    let mut peaks = Vec::new();
    for container in spec.init_containers.iter().flatten() {
        let mut with_it = sum.clone();
        add(&mut with_it, &of_resources(container.resources.as_ref()), 1);
        match container.restart_policy {
            Some(_) => sum = with_it,
            None => peaks.extend(with_it),
        }
    }
    for container in &spec.containers {
        add(&mut sum, &of_resources(container.resources.as_ref()), 1);
    }
    for (name, amount) in peaks {
        let most = sum.entry(name).or_default();
        *most = amount.max(*most);
    }
    // What the pod asks for as a whole stands in place of its containers' sum.
    sum.extend(of_resources(spec.resources.as_ref()));
    let mut overhead = of_resources(Some(&ResourceRequirements {
        limits: spec.overhead.clone(),
        ..ResourceRequirements::default()
    }));
    // A RuntimeClass's overhead makes no limit where there is none.
    overhead.retain(|name, _| !name.starts_with("limits.") || sum.contains_key(name));
    add(&mut sum, &overhead, 1);
    sum
}

pub(crate) fn add(sum: &mut Amounts, each: &Amounts, times: usize) {
    for (name, amount) in each {
        *sum.entry(name.clone()).or_default() += amount * times as i128;
    }
}

fn of_resources(resources: Option<&ResourceRequirements>) -> Amounts {
    let resources = resources.cloned().unwrap_or_default();
    let limits = resources.limits.unwrap_or_default();
    // A missing request defaults to the limit.
    let mut requests = limits.clone();
    requests.extend(resources.requests.unwrap_or_default());
    let lists = [
        ("limits.", &limits),
        ("requests.", &requests),
        ("", &requests),
    ];
    amounts(lists.into_iter().flat_map(|(prefix, list)| {
        list.iter()
            .map(move |(name, it)| (format!("{prefix}{name}"), it.clone()))
    }))
}

fn amounts(all: impl IntoIterator<Item = (String, Quantity)>) -> Amounts {
    all.into_iter()
        .filter_map(|(name, it)| Some((name, (bytes(&it)? * 1000.0).round() as i128)))
        .collect()
}

fn in_words(thousandths: i128) -> String {
    match (thousandths / 1000) >> 20 {
        0 => (thousandths as f64 / 1000.0).to_string(),
        mebibytes => format!("{mebibytes}Mi"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_that_exceeds_a_quota_may_fit_in_the_place_of_another() {
        let (quota, needed) = Quota::exceeded(
            "pods \"zk-1\" is forbidden: exceeded quota: team, requested: limits.memory=512Mi,requests.cpu=100m, \
             used: limits.memory=1Gi,requests.cpu=300m, limited: limits.memory=1Gi,requests.cpu=300m",
        ).unwrap();
        let old = |memory: &str| {
            let server =
                json!({"name": "a", "resources": {"limits": {"cpu": "0.1", "memory": memory}}});
            charge(&serde_json::from_value(json!({"spec": {"containers": [server]}})).unwrap())
        };
        assert_eq!(quota.shortage(&needed, &old("512Mi")), None);
        assert_eq!(
            quota.shortage(&needed, &old("256Mi")).unwrap(),
            "the quota team allows limits.memory=1024Mi, and the namespace would need 1280Mi"
        );
    }

    #[test]
    fn overhead_sidecars_and_the_resources_of_the_whole_pod_count() {
        let cpu = |amount: &str| json!({"requests": {"cpu": amount}});
        let init = json!({"name": "i", "resources": cpu("500m")});
        let sidecar = json!({"name": "s", "restartPolicy": "Always", "resources": cpu("20m")});
        for (mut spec, expected) in [
            (json!({"overhead": {"cpu": "250m"}}), 350),
            (json!({"initContainers": [sidecar]}), 120),
            (json!({"initContainers": [sidecar, init]}), 520),
            (json!({"initContainers": [init, sidecar]}), 500),
            (
                json!({"resources": cpu("1"), "overhead": {"cpu": "5m"}}),
                1005,
            ),
        ] {
            spec["containers"] = json!([{"name": "a", "resources": cpu("100m")}]);
            let charged = charge(&serde_json::from_value(json!({"spec": spec})).unwrap());
            assert_eq!(charged["requests.cpu"], expected, "{spec}");
            assert_eq!(charged.get("limits.cpu"), None);
        }
    }
}
