//! The kubelets, as far as members notice them: they pull images, and start, restart and stop
//! processes.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use operator::wanted::render::SUPER_DIGEST;
use serde_json::Value;

use super::capacity::Exit;
use super::ensemble::{Kind, Mode, Server, value_in};
use super::stateful_set::is_old;
use super::store::Key;
use super::tls::{Mounted, Tls};
use super::world::World;

/// The kubelet's state of a pod.
#[derive(Clone, Debug)]
pub struct Run {
    pub key: Key,
    pub node: String,
    pub stage: Stage,
    pub restarts: u32,
    pub last_exit: Option<Exit>,
    /// The mounted file, and the moments until a change of it becomes visible.
    pub mounted: Option<String>,
    pub refresh: u32,
    /// The mounted certificates. They change together with the file.
    pub certificates: Option<Arc<Mounted>>,
    /// Moments for which its probe has failed.
    pub unready: u32,
    /// The pod's status as the kubelet last wrote it.
    pub reported: Option<(Stage, bool)>,
}

/// The phase of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Something that it needs is missing.
    Creating(&'static str),
    Pulling(u32),
    /// The image cannot be pulled.
    BadImage(u32),
    Running,
    /// It has ended and is restarted after a pause.
    BackOff(u32),
    /// The process was told to stop.
    Stopping(u32),
}

impl World {
    pub fn tick_kubernetes(&mut self) {
        self.tick_nodes();
        self.bind_claims();
        self.finish_claims();
        self.place_pods();
        let pods: Vec<(Key, Arc<Value>)> = self
            .store
            .all("pods")
            .map(|(key, pod)| (key.clone(), pod.clone()))
            .collect();
        self.stop_the_gone(&pods);
        for (key, pod) in pods {
            let node = pod["spec"]["nodeName"].as_str().unwrap_or_default();
            if self.is_up(node) && pod["spec"]["containers"][0]["name"] == "zke" {
                self.tick_task(&key, &pod);
            } else if self.is_up(node) {
                self.tick_pod(&key, &pod);
            }
        }
    }

    /// Ends the processes of deleted pods, if a kubelet can still do so.
    fn stop_the_gone(&mut self, pods: &[(Key, Arc<Value>)]) {
        let gone: Vec<String> = self
            .runs
            .iter()
            .filter(|(uid, run)| {
                let reached = self
                    .machines
                    .get(&run.node)
                    .is_none_or(|machine| machine.lost.is_none());
                reached
                    && !pods
                        .iter()
                        .any(|(_, pod)| pod["metadata"]["uid"] == uid.as_str())
            })
            .map(|(uid, _)| uid.clone())
            .collect();
        for uid in gone {
            self.stop_server(&uid);
            self.runs.remove(&uid);
        }
    }

    fn tick_pod(&mut self, key: &Key, pod: &Value) {
        let uid = pod["metadata"]["uid"]
            .as_str()
            .expect("every object has a uid")
            .to_owned();
        if matches!(
            pod["status"]["phase"].as_str(),
            Some("Succeeded" | "Failed")
        ) {
            self.stop_server(&uid);
            if !pod["metadata"]["deletionTimestamp"].is_null() {
                self.store.end_pod(key);
            }
            return;
        }
        let mut run = self.runs.get(&uid).cloned().unwrap_or_else(|| Run {
            key: key.clone(),
            node: pod["spec"]["nodeName"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            stage: Stage::Creating("ContainerCreating"),
            restarts: 0,
            last_exit: None,
            mounted: None,
            refresh: 0,
            certificates: None,
            unready: 0,
            reported: None,
        });
        let deleting = !pod["metadata"]["deletionTimestamp"].is_null();
        run.stage = match run.stage {
            Stage::Stopping(0) => {
                self.stop_server(&uid);
                self.runs.remove(&uid);
                self.volumes.remove(&uid);
                self.store.end_pod(key);
                return;
            }
            Stage::Stopping(left) => {
                self.stop_server(&uid);
                Stage::Stopping(left - 1)
            }
            _ if deleting => Stage::Stopping(1),
            Stage::Creating(_) => self.prepare(key, pod, &mut run),
            Stage::Pulling(0) => self.launch(&uid, pod, &mut run),
            Stage::Pulling(left) => Stage::Pulling(left - 1),
            Stage::BadImage(turn) if !is_pulled(pod) => Stage::BadImage(turn + 1),
            Stage::BadImage(_) => Stage::Pulling(1),
            Stage::BackOff(0) => {
                run.restarts += 1;
                self.launch(&uid, pod, &mut run)
            }
            Stage::BackOff(left) => Stage::BackOff(left - 1),
            Stage::Running if self.stops_for_promotion(&uid, &run) => {
                self.launch(&uid, pod, &mut run)
            }
            Stage::Running => self.supervise(&uid, &mut run),
        };
        if run.refresh == 0 {
            run.mounted = self.file_of(key, pod).or(run.mounted);
            run.certificates = self.certificates_of(key, pod, run.certificates.take());
            if let Some(server) = self.ensemble.servers.get_mut(&uid) {
                server.tls.loaded.clone_from(&run.certificates);
            }
            run.refresh = REFRESH_TICKS;
        }
        run.refresh -= 1;
        self.runs.insert(uid, run);
    }

    /// Ends a standby's member if its file has changed over. It then starts again by itself.
    fn stops_for_promotion(&mut self, uid: &str, run: &Run) -> bool {
        let (server, file) = (self.ensemble.servers.get(uid), run.mounted.as_ref());
        server.is_some_and(|it| it.kind == Kind::Standby)
            && file.is_some_and(|it| value_in(it, "standby").is_none())
            && self.ensemble.servers.remove(uid).is_some()
    }

    /// Mounts a pod's volumes and files. They must all be there before the image is pulled.
    fn prepare(&mut self, key: &Key, pod: &Value, run: &mut Run) -> Stage {
        run.mounted = self.file_of(key, pod);
        run.certificates = self.certificates_of(key, pod, None);
        if let Some(uid) = empty_dir_of(pod) {
            self.volumes.entry(uid).or_default();
        }
        let uid = self.data_volume_of(key, pod);
        let busy = self
            .ensemble
            .servers
            .values()
            .any(|server| Some(&server.volume) == uid.as_ref());
        let lacks_file = run.mounted.is_none() && !is_old(pod);
        if uid.is_none() || busy || lacks_file || !self.secrets_there(key, pod) {
            return Stage::Creating("ContainerCreating");
        }
        if image_of(pod).contains(EMPTY_IMAGE) {
            Stage::Creating("CreateContainerError")
        } else if is_pulled(pod) {
            Stage::Pulling(1)
        } else {
            Stage::BadImage(0)
        }
    }

    fn launch(&mut self, uid: &str, pod: &Value, run: &mut Run) -> Stage {
        let key = run.key.clone();
        let Some(volume) = self.data_volume_of(&key, pod) else {
            return Stage::BackOff(2);
        };
        let Some(id) = argument(pod, "--id").and_then(|id| id.parse().ok()) else {
            run.last_exit = Some((2, None));
            return Stage::BackOff(2);
        };
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let spec = &pod["spec"];
        let (host, subdomain) = (text(&spec["hostname"]), text(&spec["subdomain"]));
        let server = Server {
            id,
            kind: Kind::Member,
            host: format!("{host}.{subdomain}.{}.svc.cluster.local", key.namespace),
            ip: super::report::ip(uid),
            node: run.node.clone(),
            volume,
            view: Default::default(),
            may_begin: true,
            promoted_at: 0,
            at_least: 0,
            super_digest: String::new(),
            tls: Tls {
                loaded: run.certificates.clone(),
                ..Tls::default()
            },
            mode: Mode::Starting(2),
            silent: 0,
            cut: 0,
            slow: 0,
            barred: 0,
            heard: None,
        };
        let started = if is_old(pod) {
            self.start_old_server(uid, server)
                .map_err(|code| (code, None))
        } else {
            super::safety::before_start(self, pod, &server);
            let file = run.mounted.clone().unwrap_or_default() + &self.digest_line(&key, pod);
            self.open_volume(pod, &server).and_then(|()| {
                self.start_server(uid, server, &file)
                    .map_err(|code| (code, None))
            })
        };
        match started {
            Ok(()) => Stage::Running,
            Err(exit @ (code, _)) => {
                self.note(format!("{} exits with {code}", key.name));
                run.last_exit = Some(exit);
                Stage::BackOff((2 << run.restarts.min(4)).min(BACK_OFF_TICKS_MAX))
            }
        }
    }

    /// Ends processes whose disks are damaged.
    fn supervise(&mut self, uid: &str, run: &mut Run) -> Stage {
        let server = self.ensemble.servers.get(uid);
        let damaged = server.is_some_and(|it| {
            self.volumes
                .get(&it.volume)
                .is_none_or(|volume| volume.damaged)
        });
        if server.is_some() && !damaged {
            return Stage::Running;
        }
        self.stop_server(uid);
        run.last_exit = Some((
            if damaged {
                super::ensemble::EXIT_DAMAGED
            } else {
                137
            },
            None,
        ));
        Stage::BackOff((1 << run.restarts.min(4)).min(BACK_OFF_TICKS_MAX))
    }

    /// The mounted `zoo.cfg`.
    fn file_of(&self, key: &Key, pod: &Value) -> Option<String> {
        let volume = volume_at(pod, "/etc/zookeeper")?;
        let name = volume["configMap"]["name"].as_str()?;
        let map = self
            .store
            .find(&Key::new("configmaps", &key.namespace, name))?;
        map["data"]["zoo.cfg"].as_str().map(str::to_owned)
    }

    /// The superuser's digest in the mounted Secret, as a line of `zoo.cfg`. Empty if there is
    /// none.
    fn digest_line(&self, key: &Key, pod: &Value) -> String {
        let read = || {
            let name =
                volume_at(pod, "/etc/zookeeper-secrets")?["secret"]["secretName"].as_str()?;
            let secret = self
                .store
                .find(&Key::new("secrets", &key.namespace, name))?;
            let digest = BASE64_STANDARD
                .decode(secret["data"][SUPER_DIGEST].as_str()?)
                .ok()?;
            Some(format!(
                "{SUPER_DIGEST}={}\n",
                String::from_utf8(digest).ok()?
            ))
        };
        read().unwrap_or_default()
    }

    /// The volume under `/data`.
    fn data_volume_of(&self, key: &Key, pod: &Value) -> Option<String> {
        let volume = volume_at(pod, "/data")?;
        let Some(name) = volume["persistentVolumeClaim"]["claimName"].as_str() else {
            return empty_dir_of(pod);
        };
        let claim = self
            .store
            .find(&Key::new("persistentvolumeclaims", &key.namespace, name))?;
        let uid = claim["metadata"]["uid"].as_str()?;
        self.volumes.contains_key(uid).then(|| uid.to_owned())
    }

    fn secrets_there(&self, key: &Key, pod: &Value) -> bool {
        let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
        volumes.map(|volume| &volume["secret"]).all(|source| {
            let Some(name) = source["secretName"].as_str() else {
                return true;
            };
            let mut items = source["items"].as_array().into_iter().flatten();
            let secret = self.store.find(&Key::new("secrets", &key.namespace, name));
            secret.is_some_and(|it| {
                items.all(|item| it["data"][item["key"].as_str().unwrap()].is_string())
            })
        })
    }
}

pub fn volume_at<'a>(pod: &'a Value, path: &str) -> Option<&'a Value> {
    let mounts = pod["spec"]["containers"][0]["volumeMounts"].as_array()?;
    let mount = mounts.iter().find(|mount| mount["mountPath"] == path)?;
    let volumes = pod["spec"]["volumes"].as_array()?;
    volumes
        .iter()
        .find(|volume| volume["name"] == mount["name"])
}

/// The key of a pod's `emptyDir` among the volumes, which is the pod's UID.
fn empty_dir_of(pod: &Value) -> Option<String> {
    volume_at(pod, "/data")?.get("emptyDir")?;
    pod["metadata"]["uid"].as_str().map(str::to_owned)
}

fn image_of(pod: &Value) -> &str {
    pod["spec"]["containers"][0]["image"]
        .as_str()
        .unwrap_or_default()
}

/// True if a pod's image can be pulled.
fn is_pulled(pod: &Value) -> bool {
    let (image, secrets) = (image_of(pod), &pod["spec"]["imagePullSecrets"]);
    !image.contains(BAD_IMAGE) && (!image.contains(PRIVATE_IMAGE) || !secrets.is_null())
}

fn argument<'a>(pod: &'a Value, name: &str) -> Option<&'a str> {
    let args = pod["spec"]["containers"][0]["args"].as_array()?;
    let at = args.iter().position(|arg| arg == name)?;
    args.get(at + 1)?.as_str()
}

/// An image that does not exist.
pub const BAD_IMAGE: &str = "missing";
/// An image without the server's program.
const EMPTY_IMAGE: &str = "scratch";
/// An image that needs a pull secret.
const PRIVATE_IMAGE: &str = "private";
/// Moments until a kubelet updates a mounted ConfigMap.
const REFRESH_TICKS: u32 = 5;
const BACK_OFF_TICKS_MAX: u32 = 20;
