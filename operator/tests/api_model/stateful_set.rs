//! The StatefulSet `zk` with three of Apache's servers: its controller, its Services and their names, and the scripts that run on
//! its volumes.
//!
//! An old server is one of the ensemble's as long as the membership has its name and no member has its id. Otherwise it is a stray.
//! Strays need nobody else to elect a leader, even with empty volumes.

use std::fs;
use std::process::Command;

use operator::membership::{Membership, ServerId};
use serde_json::{Value, json};

use super::claims::claims_of;
use super::ensemble::{Kind, Server};
use super::store::Key;
use super::world::{Volume, World};

/// The number of servers that the StatefulSet lists. Their ids begin at 1.
pub const SEATS: u32 = 3;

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
        let mut servers = self.ensemble.servers.values();
        let server = servers.find(|it| address.starts_with(&format!("{}:", it.ip)));
        let name = host.split('.').next();
        server.is_some_and(|it| it.host == host || self.is_endpoint("zk-headless", name, it))
    }

    /// True if the operator has added a member to a Service, under this host name.
    pub fn is_endpoint(&self, service: &str, name: Option<&str>, member: &Server) -> bool {
        let slices = self.store.all("endpointslices").map(|(_, it)| it);
        let own =
            slices.filter(|it| it["metadata"]["labels"]["kubernetes.io/service-name"] == service);
        let mut endpoints = own.filter_map(|it| it["endpoints"].as_array()).flatten();
        let key = Key::new("services", "ns", &format!("demo-{}", member.id));
        let lasting = self.store.find(&key).map(|it| &it["spec"]["clusterIP"]);
        endpoints.any(|it| {
            (it["addresses"][0] == member.ip || Some(&it["addresses"][0]) == lasting)
                && it["hostname"].as_str() == name
                && it["conditions"]["ready"] == true
        })
    }

    /// Runs a pod's script in a real shell, on a folder that stands for the old volume. `None` if it fails.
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

/// Lays a volume out as Apache's server does, runs the container, and reads back what has become of it.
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
