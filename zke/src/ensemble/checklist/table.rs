//! The production checklist. A test makes `docs/production.md` from it. No I/O.

use k8s_openapi::api::core::v1::{ResourceRequirements, TopologySpreadConstraint};
use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use node_core::budget;
use operator_model::crd::ZooKeeperEnsemble;
use operator_model::crd::access::Opening;
use operator_model::crd::tls::ClientsTls;
use operator_model::wanted::valid_spec::ValidSpec;
use operator_model::wanted::validate::bytes;

pub(super) struct Item {
    #[cfg_attr(not(test), expect(dead_code, reason = "only the page shows it"))]
    pub(super) section: &'static str,
    pub(super) title: &'static str,
    #[cfg_attr(not(test), expect(dead_code, reason = "only the page shows it"))]
    pub(super) text: &'static str,
    /// `None` if only a person can tell.
    pub(super) check: Option<Check>,
}

type Check = fn(&Subject<'_>) -> Option<Risk>;

/// A manifest, perhaps with a status.
pub(super) struct Subject<'a> {
    pub(super) ensemble: &'a ZooKeeperEnsemble,
    pub(super) spec: &'a ValidSpec,
}

pub(super) struct Risk {
    pub(super) message: String,
    /// Fields for the spec.
    pub(super) mend: String,
}

#[rustfmt::skip]
pub(super) const ITEMS: &[Item] = &[
    item(STORAGE, "Storage class", None, "Set `storage.storageClass` to one with a low fsync latency, and with `WaitForFirstConsumer`, so that volumes follow their pods into the zones. It should allow expansion. Encrypt it if you need to: the server does not. A later change [replaces every member](guide/kubernetes.md#storage)."),
    item(STORAGE, "A volume for the log", None, "`storage.log` keeps snapshots from slowing down writes. Consider it for a large tree with many writes."),
    item(STORAGE, "Volumes for voters", Some(volumes), "Do not use `storage.ephemeral` for them. It cannot change later."),
    item(AVAILABILITY, "Three or five voters", Some(voters), "Three survive one failure, but none during a rolling restart. Five survive two."),
    item(AVAILABILITY, "A node for each voter, in three zones", Some(spread), "Two zones cannot survive the loss of either. The default anti-affinity and spread are preferences, which the example turns into a rule for zones."),
    item(AVAILABILITY, "PodDisruptionBudgets", Some(budgets), "They are on by default. Leave them on."),
    item(AVAILABILITY, "Lost nodes", Some(lost_nodes), "Set `repair.afterNodeLost`, or a member on a dead node waits for you."),
    item(AVAILABILITY, "Your platform", None, "On EKS, GKE, AKS or OpenShift, and with Istio, read [what it needs](guide/platforms.md)."),
    item(SIZING, "Memory", Some(memory), "Each member holds the whole tree. Set a limit, so that growth is refused before a member is killed. Set `resources` by [the sizing table](reference/memory.md#sizing); the default requests suit only a trial."),
    item(SIZING, "CPU", Some(cpu), "Set a request and no limit. Throttling pauses all clients."),
    item(SIZING, "Disk space", None, "With a backup, each member keeps ten snapshots and their logs. `storage.size` can change later."),
    item(SECURITY, "Who may connect", Some(callers), "`status.clients` [says so](reference/security.md#networkpolicies). If your cluster does not enforce NetworkPolicies, every pod can: set [`tls: {}`](guide/tls.md)."),
    item(SECURITY, "Certificate rotation", None, "Applications must load their Secret again within 45 days of each change, or [less with cert-manager](guide/tls.md)."),
    item(SECURITY, "Several applications", None, "Give each [its own subtree and quota](guide/sharing.md)."),
    item(SECURITY, "The operator", None, "It can create pods. Set the chart's `watchNamespaces` and `networkPolicy.from`. The [security policy](../SECURITY.md#what-you-must-protect) has the rest."),
    item(CLIENTS, "The address", None, "It is the key `connect` of the ensemble's ConfigMap, [never a pod's host name](guide/clients.md#which-address-on-kubernetes)."),
    item(CLIENTS, "Session timeouts", None, "Those of 30 s or more outlast the loss of a node."),
    item(BACKUPS, "A backup", Some(backup), "[Turn it on](guide/backup.md#turn-on-the-backup), in an encrypted bucket whose lifecycle rules expire no current objects. Leave `restore: {}` in the manifest."),
    item(BACKUPS, "The manifest and the bucket's keys", None, "Keep them outside the cluster."),
    item(BACKUPS, "Drills", None, "Run `zke -e demo drill` regularly. It reports what a disaster would lose (RPO), and how long the restore takes (RTO)."),
    item(BACKUPS, "The right procedure", None, "Know [when to restore, recover or promote](concepts.md#restore-recover-clone-or-promote)."),
    item(MONITORING, "Alerts", None, "[Install them](guide/monitoring.md#alerts), with `runbookUrl`. A broken backup stops nothing, so it is easily missed without them."),
    item(MONITORING, "Your pager", None, "[Test it](guide/monitoring.md#test-your-pager) on an ensemble that nobody needs."),
    item(MONITORING, "Limits", None, "Read [the common ones](reference/limits.md#those-that-you-are-most-likely-to-meet)."),
];

const STORAGE: &str = "Before you create the ensemble";
const AVAILABILITY: &str = "Availability";
const SIZING: &str = "Sizing";
const SECURITY: &str = "Security";
const CLIENTS: &str = "Clients";
const BACKUPS: &str = "Backups and disaster recovery";
const MONITORING: &str = "Monitoring";

const fn item(
    section: &'static str,
    title: &'static str,
    check: Option<Check>,
    text: &'static str,
) -> Item {
    Item {
        section,
        title,
        text,
        check,
    }
}

fn risk(holds: bool, message: &str, mend: &str) -> Option<Risk> {
    holds.then(|| Risk {
        message: message.into(),
        mend: mend.into(),
    })
}

impl Subject<'_> {
    fn condition(&self, kind: &str, value: &str) -> Option<&str> {
        let status = self.ensemble.status.as_ref()?;
        Some(&status.condition(kind, value)?.message)
    }

    /// A site's voters and backup wait for a promotion, if it has any.
    fn is_reader(&self) -> bool {
        let mut follow = self.spec.follow.iter();
        follow.any(|it| it.secret_name.is_some() && !it.allow_promotion)
    }

    /// The first risk in the resources of a role that runs. `check` mends the field `resources`,
    /// which is the role's own if it has one.
    fn resources(&self, check: impl Fn(&ResourceRequirements) -> Option<Risk>) -> Option<Risk> {
        let spec = &self.ensemble.spec;
        let roles = [
            ("voters", !self.is_reader(), &spec.voters.resources),
            (
                "observers",
                self.spec.observers.replicas > 0,
                &spec.observers.resources,
            ),
        ];
        let mut running = roles.into_iter().filter(|(_, runs, _)| *runs);
        running.find_map(|(role, _, own)| match own {
            None => check(&spec.resources.clone().unwrap_or_default()),
            Some(own) => check(own).map(|it| Risk {
                mend: format!("{role}: {{{}}}", it.mend),
                ..it
            }),
        })
    }
}

fn limit<'a>(resources: &'a ResourceRequirements, name: &str) -> Option<&'a Quantity> {
    resources.limits.as_ref()?.get(name)
}

fn volumes(it: &Subject<'_>) -> Option<Risk> {
    let holds = it.spec.voters.storage.ephemeral && !it.is_reader();
    risk(
        holds,
        "the data is lost if most pods are; create the ensemble anew",
        "storage: {ephemeral: false}",
    )
}

fn voters(it: &Subject<'_>) -> Option<Risk> {
    let (replicas, mend) = (it.spec.voters.replicas, "voters: {replicas: 3}");
    let message = match replicas {
        ..3 => "the loss of one voter stops it",
        _ => "four voters survive no more than three, and not the loss of a zone with two",
    };
    risk(
        (replicas < 3 || replicas == 4) && !it.is_reader(),
        message,
        mend,
    )
}

fn spread(it: &Subject<'_>) -> Option<Risk> {
    const ZONE: &str = "topology.kubernetes.io/zone";
    const RULE: &str = "voters: {pod: {topologySpread: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, minDomains: 3, whenUnsatisfiable: DoNotSchedule}]}}";
    let pod = &it.spec.voters.pod;
    let spreads = |rule: &TopologySpreadConstraint| {
        rule.topology_key == ZONE
            && rule.max_skew == 1
            && rule.min_domains >= Some(3)
            && rule.when_unsatisfiable == "DoNotSchedule"
    };
    let apart = pod.affinity.iter().flat_map(|it| &it.pod_anti_affinity);
    let mut apart = apart
        .flat_map(|it| &it.required_during_scheduling_ignored_during_execution)
        .flatten();
    let has_rule = pod.topology_spread.iter().flatten().any(spreads)
        || apart.any(|it| it.topology_key == ZONE);
    let found = it.condition("QuorumOnOneNode", "True");
    let found = found.or(it.condition("QuorumInOneZone", "True"));
    let message = found.unwrap_or("nothing forces the voters into three zones");
    risk(
        (found.is_some() || !has_rule) && !it.is_reader(),
        message,
        RULE,
    )
}

fn budgets(it: &Subject<'_>) -> Option<Risk> {
    let holds = !it.ensemble.spec.pod_disruption_budget.enabled;
    risk(
        holds,
        "a drain can take the quorum",
        "podDisruptionBudget: {enabled: true}",
    )
}

fn lost_nodes(it: &Subject<'_>) -> Option<Risk> {
    let holds = it.ensemble.spec.repair.after_node_lost.is_none();
    risk(
        holds,
        "a member on a dead node is not replaced",
        "repair: {afterNodeLost: 10m}",
    )
}

fn memory(it: &Subject<'_>) -> Option<Risk> {
    let size = it.ensemble.status.as_ref().and_then(|it| it.data_size);
    let tree = size.map_or(0, |it| it.tree_bytes.unsigned_abs() as usize);
    let needed = budget::advised_limit(tree);
    let mib = needed.div_ceil(1 << 20).next_power_of_two().max(256);
    let mend = format!("resources: {{requests: {{memory: {mib}Mi}}, limits: {{memory: {mib}Mi}}}}");
    it.resources(
        |resources| match limit(resources, "memory").and_then(bytes) {
            None => risk(
                true,
                "it has no limit, so the kubelet may evict all members before any warning",
                &mend,
            ),
            Some(limit) => {
                let size = crate::output::size(tree as u64);
                risk(
                    (limit as usize) < needed,
                    &format!("the limit is small for a tree of {size}"),
                    &mend,
                )
            }
        },
    )
}

fn cpu(it: &Subject<'_>) -> Option<Risk> {
    const MEND: &str = "resources: {requests: {cpu: 500m}}";
    it.resources(|resources| {
        let request = resources.requests.as_ref().and_then(|it| it.get("cpu"));
        let has_request =
            request.is_some_and(|it| it.0.contains(|digit| ('1'..='9').contains(&digit)));
        let throttled = "its limit can pause all clients; remove limits.cpu, and keep a request";
        risk(limit(resources, "cpu").is_some(), throttled, MEND).or_else(|| {
            risk(
                !has_request,
                "without a request of its own, busy neighbours can starve it",
                MEND,
            )
        })
    })
}

fn callers(it: &Subject<'_>) -> Option<Risk> {
    let spec = &it.ensemble.spec;
    let recorded = it
        .ensemble
        .status
        .as_ref()
        .and_then(|it| it.clients.as_ref());
    let closed_by_default = recorded.map_or(spec.take_over.is_none(), |it| it.closed_by_default);
    let is_everyone = |peer: &NetworkPolicyPeer| {
        let selectors = [&peer.namespace_selector, &peer.pod_selector];
        peer.ip_block
            .as_ref()
            .is_some_and(|it| it.cidr.ends_with("/0"))
            || peer.namespace_selector.is_some()
                && selectors
                    .into_iter()
                    .flatten()
                    .all(|it| *it == Default::default())
    };
    let (message, mend) = match spec.opening(closed_by_default) {
        Some(Opening::ServiceExposed) => (
            "whoever reaches its Service may connect",
            "networkPolicy: {clients: [{ipBlock: {cidr: 10.1.0.0/16}}]}",
        ),
        Some(_) => (
            "every pod of the cluster may connect",
            "networkPolicy: {enabled: true, ownNamespace: true}",
        ),
        None if spec.network_policy.clients.iter().any(is_everyone) => (
            "networkPolicy.clients admits everyone",
            "tls: {clients: Required, allowAnonymousClients: false}",
        ),
        None => return None,
    };
    let mut tls = spec.tls.iter();
    let needs_certificate =
        tls.any(|it| it.clients == ClientsTls::Required && !it.allow_anonymous_clients);
    risk(!needs_certificate, message, mend)
}

fn backup(it: &Subject<'_>) -> Option<Risk> {
    let failing = it.condition("BackedUp", "False");
    let holds = failing.is_some() || it.spec.backup.is_none() && !it.is_reader();
    let mend = "backup: {url: 's3://BUCKET/zookeeper', envFrom: bucket-keys}";
    risk(holds, failing.unwrap_or("it has none"), mend)
}
