//! The StatefulSet `zk` with three of Apache's servers, as the source of a take-over. It has the
//! Services `zk` and `zk-headless`.

use std::process::Command;

use anyhow::{Result, ensure};
use node_core::proto::client::Request as CoreRequest;
use serde_json::{Value, json};

use crate::client::{Client, Request};
use crate::kube::fault::script;
use crate::kube::forward::Forward;
use crate::kube::namespace::Namespace;
use crate::kube::program::show;
use crate::servers::MAX_WAIT;

/// The manner of a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The official image with its defaults, a second volume for the log, and a probe that needs a
    /// quorum.
    Official,
    /// Bitnami's image, user and probe.
    Bitnami,
    /// Ids from 0 as in CloudPirates' chart. As with pravega's operator, the membership is dynamic,
    /// and only ready pods have names.
    Dynamic,
}

impl Source {
    /// Creates the objects on the project's own cluster, and waits until the servers serve. Java
    /// remembers addresses for a second.
    pub fn create(self, namespace: &Namespace<'_>) -> Result<()> {
        self.create_as(namespace, "zk", "zk")
    }

    /// The same with other names for the StatefulSet, and for the clients' Service.
    pub fn create_as(self, namespace: &Namespace<'_>, name: &str, client: &str) -> Result<()> {
        show(Command::new(script("images")).args(["--load", self.image()]))?;
        let service = |own: &str, mut spec: Value| {
            spec["selector"] = json!({"app": name});
            spec["ports"] = json!([{"name": "zookeeper", "port": 2181, "targetPort": "client"}]);
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": own}, "spec": spec})
        };
        let items = [
            service(client, json!({})),
            service(
                &format!("{name}-headless"),
                json!({"clusterIP": "None", "publishNotReadyAddresses": self != Self::Dynamic}),
            ),
            self.stateful_set(namespace, name),
        ];
        namespace
            .apply(&json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string())?;
        namespace.kubectl(&[
            "wait",
            &format!("statefulset/{name}"),
            "--for=jsonpath={.status.readyReplicas}=3",
            "--timeout=180s",
        ])?;
        namespace.exec(
            &format!("{name}-0"),
            &[
                "timeout",
                "120",
                "sh",
                "-c",
                "until zkServer.sh status; do sleep 1; done",
            ],
        )?;
        match self {
            Self::Dynamic => reconfigure(namespace, name),
            Self::Official | Self::Bitnami => Ok(()),
        }
    }

    /// The host names of the pods, each with the port for clients.
    #[must_use]
    pub fn addresses(namespace: &Namespace<'_>) -> Vec<String> {
        (0..3)
            .map(|it| host(namespace, "zk", it) + ":2181")
            .collect()
    }

    fn image(self) -> &'static str {
        match self {
            Self::Official | Self::Dynamic => "apache",
            Self::Bitnami => "apache-bitnami",
        }
    }

    fn stateful_set(self, namespace: &Namespace<'_>, name: &str) -> Value {
        let first = u32::from(self != Self::Dynamic);
        let id = format!("$((${{HOSTNAME##*-}} + {first}))");
        let servers = [0, 1, 2].map(|it| match (self, host(namespace, name, it), first + it) {
            (Self::Bitnami, host, id) => format!("{host}:2888:3888::{id}"),
            (Self::Official | Self::Dynamic, host, id) => {
                format!("server.{id}={host}:2888:3888;2181")
            }
        });
        let official =
            format!("ZOO_MY_ID={id} exec /docker-entrypoint.sh zkServer.sh start-foreground");
        let (user, start, probe, folders): (_, _, _, &[&str]) = match self {
            Self::Official => (1000, official, "zkServer.sh status", &["/data", "/datalog"]),
            Self::Dynamic => (
                1000,
                official,
                "echo ruok | nc -w 2 localhost 2181 | grep imok",
                &["/data"],
            ),
            Self::Bitnami => (
                1001,
                format!("ZOO_SERVER_ID={id} exec /entrypoint.sh /run.sh"),
                "/opt/bitnami/scripts/zookeeper/healthcheck.sh",
                &["/bitnami/zookeeper"],
            ),
        };
        let (servers, flags) = (servers.join(" "), "-Djava.security.properties=/conf/dns");
        let mut env = vec![
            ("ZOO_SERVERS", servers.as_str()),
            ("JVMFLAGS", flags),
            ("ZOO_4LW_COMMANDS_WHITELIST", "srvr,ruok"),
        ];
        if self == Self::Dynamic {
            env.extend([
                ("ZOO_CONF_DIR", "/data"),
                ("ZOO_DATA_LOG_DIR", "/data"),
                ("ZOO_CFG_EXTRA", "reconfigEnabled=true skipACL=yes"),
            ]);
        }
        let volumes = || ["data", "log"].into_iter().zip(folders);
        let container = json!({
            "name": "zookeeper",
            "image": format!("localhost/zookeeper-{}:e2e", self.image()),
            "command": ["bash", "-c", format!("printf 'networkaddress.cache.%s=1\\n' ttl negative.ttl > /conf/dns; {start}")],
            "env": Vec::from_iter(env.iter().map(|(name, value)| json!({"name": name, "value": value}))),
            "ports": [{"name": "client", "containerPort": 2181}],
            "readinessProbe": {"exec": {"command": ["sh", "-c", probe]}, "periodSeconds": 3, "timeoutSeconds": 5},
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            "volumeMounts": Vec::from_iter(volumes().map(|(name, path)| json!({"name": name, "mountPath": path}))),
        });
        let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
        let security = json!({"runAsNonRoot": true, "runAsUser": user, "fsGroup": user, "seccompProfile": {"type": "RuntimeDefault"}});
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": {
            "replicas": 3,
            "serviceName": format!("{name}-headless"),
            "podManagementPolicy": if self == Self::Dynamic { "OrderedReady" } else { "Parallel" },
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"securityContext": security, "containers": [container]}},
            "volumeClaimTemplates": Vec::from_iter(volumes().map(|(name, _)| json!({"metadata": {"name": name}, "spec": claim}))),
        }})
    }
}

/// Gives the membership the version of a transaction, as it has after servers have joined one by
/// one.
fn reconfigure(namespace: &Namespace<'_>, name: &str) -> Result<()> {
    let forward = Forward::start(namespace, &format!("pod/{name}-0"), 2181)?;
    let mut client = Client::connect(forward.address, MAX_WAIT)?;
    let reply = client.call(&Request::of(&CoreRequest::Reconfig {
        joining: Some(format!(
            "server.2={}:2888:3888;2181",
            host(namespace, name, 2)
        )),
        leaving: None,
        new_members: None,
        from_config: -1,
    }))?;
    ensure!(reply.err == 0, "the reconfig failed with {}", reply.err);
    Ok(client.close()?)
}

fn host(namespace: &Namespace<'_>, name: &str, ordinal: u32) -> String {
    format!(
        "{name}-{ordinal}.{name}-headless.{}.svc.cluster.local",
        namespace.name
    )
}
