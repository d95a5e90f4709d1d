//! The production checklist. A test makes `docs/production.md` from it. No I/O.

use node_core::budget;
use operator_model::crd::ZooKeeperEnsemble;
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

    fn limit(
        &self,
        resource: &str,
    ) -> Option<&k8s_openapi::apimachinery::pkg::api::resource::Quantity> {
        let spec = &self.ensemble.spec;
        let own = match self.is_reader() {
            true => &spec.observers.resources,
            false => &spec.voters.resources,
        };
        own.as_ref()
            .or(spec.resources.as_ref())?
            .limits
            .as_ref()?
            .get(resource)
    }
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
    let holds = it.spec.voters.replicas < 3 && !it.is_reader();
    risk(
        holds,
        "the loss of one voter stops it",
        "voters: {replicas: 3}",
    )
}

fn spread(it: &Subject<'_>) -> Option<Risk> {
    const RULE: &str = "voters: {pod: {topologySpread: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, minDomains: 3, whenUnsatisfiable: DoNotSchedule}]}}";
    let spec = &it.ensemble.spec;
    let placed = serde_json::json!([spec.pod, spec.voters.pod]).to_string();
    let has_rule = placed.contains("DoNotSchedule") || placed.contains("requiredDuringScheduling");
    let found = it.condition("QuorumOnOneNode", "True");
    let found = found.or(it.condition("QuorumInOneZone", "True"));
    let message = found.unwrap_or("nothing forces the voters apart");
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
    let limit = it.limit("memory").and_then(bytes);
    let message = match limit {
        None => "it has no limit, so the kubelet may evict all members before any warning".into(),
        Some(_) => format!(
            "the limit is small for a tree of {}",
            crate::output::size(tree as u64)
        ),
    };
    let mib = needed.div_ceil(1 << 20).next_power_of_two().max(256);
    let mend = format!("resources: {{requests: {{memory: {mib}Mi}}, limits: {{memory: {mib}Mi}}}}");
    risk(
        limit.is_none_or(|it| (it as usize) < needed),
        &message,
        &mend,
    )
}

fn cpu(it: &Subject<'_>) -> Option<Risk> {
    let message = "its limit can pause all clients; keep only a request";
    risk(
        it.limit("cpu").is_some(),
        message,
        "resources: {requests: {cpu: 500m}}",
    )
}

fn callers(it: &Subject<'_>) -> Option<Risk> {
    let spec = &it.ensemble.spec;
    let is_open = !spec.network_policy.enabled || it.condition("OpenToAll", "True").is_some();
    let mend = "networkPolicy: {enabled: true, ownNamespace: true}";
    risk(
        is_open && spec.tls.is_none(),
        "every pod of the cluster may connect",
        mend,
    )
}

fn backup(it: &Subject<'_>) -> Option<Risk> {
    let failing = it.condition("BackedUp", "False");
    let holds = failing.is_some() || it.spec.backup.is_none() && !it.is_reader();
    let mend = "backup: {url: 's3://BUCKET/zookeeper', envFrom: bucket-keys}";
    risk(holds, failing.unwrap_or("it has none"), mend)
}
