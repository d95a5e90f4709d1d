//! The StatefulSet `zk` with three of Apache's servers: its controller, its Services and their
//! names, and the scripts that run on its volumes.
//!
//! An old server is one of the ensemble's as long as the membership has its name and no member has
//! its id. Otherwise it is a stray. Strays need nobody else to elect a leader, even with empty
//! volumes.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use operator::membership::{Membership, ServerId};
use serde_json::{Value, json};

use super::claims::claims_of;
use super::ensemble::{Kind, Server};
use super::store::Key;
use super::world::{Volume, World};

/// The number of servers that the StatefulSet lists. Their ids begin at 1.
pub const SEATS: u32 = 3;
/// The time for which caches keep an address, as the scenarios give it.
const DNS_WAIT: SignedDuration = SignedDuration::from_secs(2);

/// The old servers as a check finds them, and the DNS around them.
#[derive(Clone, Debug, Default)]
pub struct Chart {
    /// The result of a probe.
    pub settings: BTreeMap<String, String>,
    /// The passwords for SASL, by user.
    pub passwords: BTreeMap<String, String>,
    /// True if DNS reads no EndpointSlices.
    pub has_kube_dns: bool,
    /// When an old host name has last led to each pod's address.
    named_at: BTreeMap<String, Timestamp>,
}

impl World {
    /// Installs the chart, and waits until its servers serve.
    pub fn install_chart(&mut self) {
        let (labels, ports) = (json!({"app": "zk"}), json!([{"name": "zk", "port": 2181}]));
        for (name, address) in [("zk", "10.96.9.9"), ("zk-headless", "None")] {
            let spec = json!({"selector": labels, "ports": ports, "clusterIP": address});
            self.put("services", name, json!({"spec": spec}));
        }
        let mounts = json!([{"name": "data", "mountPath": "/data"}]);
        let container = json!({"name": "zookeeper", "image": "apache:3.9", "volumeMounts": mounts});
        let claim = json!({"resources": {"requests": {"storage": "1Gi"}}});
        let spec = json!({
            "replicas": SEATS, "serviceName": "zk-headless", "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        });
        self.put("statefulsets", "zk", json!({"spec": spec}));
        self.ensemble.load = true;
        while !(1..=SEATS).all(|id| self.serves(ServerId(id))) {
            self.tick();
        }
    }

    /// The key of the StatefulSet.
    pub fn set_key() -> Key {
        Key::new("statefulsets", "ns", "zk")
    }

    /// The key of the pod that has the name of a seat.
    pub fn seat_key(id: u32) -> Key {
        Key::new("pods", "ns", &format!("zk-{}", id - 1))
    }

    /// The replicas that the StatefulSet should have; `None` if it is gone.
    pub fn replicas(&self) -> Option<u32> {
        let set = self.store.find(&Self::set_key())?;
        set["spec"]["replicas"].as_u64().map(|it| it as u32)
    }

    /// Creates the pods whose names are free, and deletes those that are too many.
    pub fn tick_stateful_set(&mut self) {
        let Some(replicas) = self.replicas() else {
            return;
        };
        for id in 1..=SEATS {
            let key = Self::seat_key(id);
            match self.store.find(&key).map(|pod| is_old(pod)) {
                None if id <= replicas => self.create_old_pod(&key.name),
                Some(true) if id > replicas => drop(self.store.delete(&key, &Default::default())),
                _ => {}
            }
        }
    }

    /// Notes the addresses that DNS hands out for the old host names.
    pub fn tick_names(&mut self) {
        if self.replicas().is_none() {
            return;
        }
        let selected = self.behind("zk-headless");
        let is_named = |server: &&Server| {
            let name = format!("zk-{}", server.id.wrapping_sub(1));
            match server.kind {
                Kind::Old => selected.contains(&name),
                _ => self.lists("zk-headless", Some(&name), &json!(server.ip)),
            }
        };
        let named = self.ensemble.servers.values().filter(is_named);
        let named = Vec::from_iter(named.map(|it| (it.ip.clone(), self.store.now)));
        self.chart.named_at.extend(named);
    }

    /// Checks a server that is stopped while all is well. A client that still has its pod's address
    /// would wait there in vain.
    pub fn before_silence(&mut self, id: ServerId, pod: &Key) {
        let pod_now = self.store.find(pod).into_iter();
        let mut conditions = pod_now
            .filter_map(|it| it["status"]["conditions"].as_array())
            .flatten();
        let is_ready = conditions.any(|it| it["type"] == "Ready" && it["status"] == "True");
        let named_at = self
            .server(id)
            .and_then(|it| self.chart.named_at.get(&it.ip));
        let is_cached = named_at.is_some_and(|at| self.store.now <= *at + DNS_WAIT);
        if is_cached && is_ready && self.serves(id) {
            self.violation(format!(
                "{} is stopped while its old host name leads to its address",
                pod.name
            ));
        }
    }

    fn create_old_pod(&mut self, name: &str) {
        let set = self.store.get(&Self::set_key()).unwrap();
        let claim = format!("data-{name}");
        let key = Key::new("persistentvolumeclaims", "ns", &claim);
        if self.store.find(&key).is_none() {
            let template = set["spec"]["volumeClaimTemplates"][0].clone();
            self.store.create(&key, template).unwrap();
        }
        let mut pod = set["spec"]["template"].clone();
        pod["metadata"]["ownerReferences"] = json!([{
            "apiVersion": "apps/v1", "kind": "StatefulSet", "name": "zk", "uid": set["metadata"]["uid"], "controller": true,
        }]);
        let spec = &mut pod["spec"];
        (spec["hostname"], spec["subdomain"]) = (json!(name), json!("zk-headless"));
        spec["containers"][0]["args"] = json!(["--id", id_of(name).to_string()]);
        spec["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]);
        self.note(format!("the StatefulSet creates {name}"));
        self.put("pods", name, pod);
    }

    fn put(&mut self, resource: &str, name: &str, object: Value) {
        let key = Key::new(resource, "ns", name);
        self.store.create(&key, object).unwrap();
    }

    /// Starts an old server on whatever its volume holds. An error is its exit code.
    pub fn start_old_server(&mut self, pod: &str, mut server: Server) -> Result<(), i32> {
        let volume = self.volumes.get_mut(&server.volume);
        let volume = volume.filter(|it| !it.is_sealed).ok_or(1)?;
        volume.disk.id = Some(server.id);
        server.view = Membership::parse(&old_config()).unwrap();
        server.kind = self.kind_of_old(pod, server.id);
        self.ensemble.servers.insert(pod.to_owned(), server);
        Ok(())
    }

    fn kind_of_old(&self, pod: &str, id: u32) -> Kind {
        let mut servers = self.ensemble.servers.iter();
        let is_taken = servers.any(|(other, it)| it.id == id && other != pod);
        match is_taken || self.ensemble.committed.is_some() && !self.has_old_names() {
            true => Kind::Stray,
            false => Kind::Old,
        }
    }

    /// True if the servers call each other by the host names of the StatefulSet's pods.
    pub fn has_old_names(&self) -> bool {
        let mut servers = self.ensemble.committed.iter().flat_map(|it| &it.servers);
        servers.any(|(_, it)| it.address.host.starts_with("zk-"))
    }

    /// Lets a stray join when its id is free, and a majority of strays elect a leader of their own.
    pub fn tick_strays(&mut self) {
        let servers = self.ensemble.servers.clone().into_iter();
        let strays = Vec::from_iter(servers.filter(|(_, it)| it.kind == Kind::Stray));
        let mut held = Vec::new();
        for (pod, server) in strays {
            let kind = self.kind_of_old(&pod, server.id);
            self.ensemble.servers.get_mut(&pod).unwrap().kind = kind;
            if kind == Kind::Stray && self.is_up(&server.node) {
                held.extend(self.volumes.get(&server.volume).map(|it| it.disk.held));
            }
        }
        if held.len() <= SEATS as usize / 2 {
            return;
        }
        let (held, all) = (held.iter().max().unwrap(), self.ensemble.acknowledged);
        let mut servers = self.ensemble.servers.values();
        let behind_service = |it: &Server| self.is_serving(it) && self.is_endpoint("zk", None, it);
        let what = match servers.any(behind_service) {
            true => "two ensembles serve under one name",
            false => "old data replaces newer",
        };
        self.violation(format!(
            "{what}: behind Service zk, the old servers elect a leader with {held} of {all} acknowledged writes"
        ));
    }

    /// An old server's id and its `/zookeeper/config`.
    pub fn config_at(&self, address: &str) -> Option<(ServerId, String)> {
        let server = self.server_at(address).filter(|it| self.is_serving(it))?;
        Some((ServerId(server.id), old_config()))
    }

    /// True if a host name of the headless Service leads to this address.
    pub fn leads_to(&self, host: &str, address: &str) -> bool {
        if host == "trial.demo-headless.ns.svc.cluster.local" {
            let address = json!(address.strip_suffix(":2181"));
            return !self.chart.has_kube_dns
                && self.lists("demo-headless", Some("trial"), &address);
        }
        let mut servers = self.ensemble.servers.values();
        let server = servers.find(|it| address.starts_with(&format!("{}:", it.ip)));
        let name = host.split('.').next();
        server.is_some_and(|it| it.host == host || self.is_endpoint("zk-headless", name, it))
    }

    /// True if the operator has added a member to a Service, under this host name.
    pub fn is_endpoint(&self, service: &str, name: Option<&str>, member: &Server) -> bool {
        let key = Key::new("services", "ns", &format!("demo-{}", member.id));
        let lasting = self.store.find(&key).map(|it| &it["spec"]["clusterIP"]);
        self.lists(service, name, &json!(member.ip))
            || lasting.is_some_and(|it| self.lists(service, name, it))
    }

    /// True if one of the operator's EndpointSlices for the Service has this address as ready.
    pub fn lists(&self, service: &str, name: Option<&str>, address: &Value) -> bool {
        let slices = self.store.all("endpointslices").map(|(_, it)| it);
        let own =
            slices.filter(|it| it["metadata"]["labels"]["kubernetes.io/service-name"] == service);
        let mut endpoints = own.filter_map(|it| it["endpoints"].as_array()).flatten();
        endpoints.any(|it| {
            it["addresses"][0] == *address
                && it["hostname"].as_str() == name
                && it["conditions"]["ready"] == true
        })
    }

    /// Runs a pod's script in a real shell, on a folder that stands for the old volume. `None` if
    /// it fails.
    pub fn run_script(&mut self, pod: &Value) -> Option<()> {
        let claim = claims_of(pod).next().and_then(|name| {
            let key = Key::new("persistentvolumeclaims", "ns", name);
            self.store.find(&key)?["metadata"]["uid"].as_str()
        });
        let Some(uid) = claim.map(str::to_owned) else {
            return Some(());
        };
        if self.ensemble.servers.values().any(|it| it.volume == uid) {
            self.violation("the data of an old server is moved while it runs");
        }
        run_on(&pod["spec"]["containers"][0], self.volumes.get_mut(&uid)?)
    }
}

/// True if a pod is one of the StatefulSet's.
pub fn is_old(pod: &Value) -> bool {
    pod["metadata"]["labels"]["app"] == "zk"
}

fn id_of(pod: &str) -> u32 {
    pod.strip_prefix("zk-").unwrap().parse::<u32>().unwrap() + 1
}

fn old_config() -> String {
    let line = |id: u32| {
        let host = format!("zk-{}.zk-headless.ns.svc.cluster.local", id - 1);
        format!("server.{id}={host}:2888:3888:participant;0.0.0.0:2181\n")
    };
    String::from_iter((1..=SEATS).map(line)) + "version=0"
}

/// Lays a volume out as Apache's server does, runs the container, and reads back what has become of
/// it.
fn run_on(container: &Value, volume: &mut Volume) -> Option<()> {
    let root = tempfile::tempdir().unwrap();
    let data = root.path().join("old/data/zookeeper");
    let (current, aside) = (data.join("version-2"), data.join("version-2.old"));
    let used = Some(volume.disk.clone()).filter(|it| it.id.is_some());
    let disks = [(&current, used), (&aside, volume.aside.clone())];
    fs::create_dir_all(&data).unwrap();
    for (at, (folder, disk)) in disks.iter().enumerate() {
        if disk.is_some() {
            fs::create_dir(folder).unwrap();
            fs::write(folder.join("log.1"), [at as u8]).unwrap();
        }
    }
    if volume.is_sealed {
        fs::write(&current, "").unwrap();
    }
    let words = container["command"].as_array().unwrap().iter();
    let words = Vec::from_iter(words.map(|it| it.as_str().unwrap().replace(" /old", " old")));
    assert!(
        words[0] == "sh" && !words.concat().contains(" /"),
        "the script stays in its folder: {words:?}"
    );
    let mut shell = Command::new("sh");
    let output = shell.args(&words[1..]).current_dir(&root).output().unwrap();
    let [current_disk, aside_disk] = [&current, &aside].map(|folder| {
        let at = fs::read(folder.join("log.1")).ok()?[0];
        disks[usize::from(at)].1.clone()
    });
    (volume.disk, volume.aside) = (current_disk.unwrap_or_default(), aside_disk);
    volume.is_sealed = current.is_file();
    output.status.success().then_some(())
}
