//! A site and two tenants of an ensemble that is upgraded. One tenant has a certificate and writes
//! at home. The other has a password, and writes through the site.

use anyhow::Result;
use e2e::kube::cluster::Image;
use e2e::kube::ensemble::{Ensemble, KIND};
use e2e::kube::namespace::{Namespace, condition, pod};
use e2e::report::say;
use serde_json::json;

use super::{AT_REST, wait_for_members};
use crate::recover::zke;

const SITE_SECRET: &str = "demo-site-eu";
const SITE_OBSERVERS: usize = 2;
const TENANTS: [&str; 2] = ["solr", "cart"];
/// Writes in one session until its subtree has the node `stop`. It fails if that session ends, a
/// write is lost, or it can ever pass its quota or read the neighbour's subtree.
const APPLICATION: &str = "
import sys, time
from pathlib import Path
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, NoAuthError, QuotaExceededError

servers, neighbour = sys.argv[1:]
secret = Path('/zookeeper')
root = (secret / 'chroot').read_text()
if (secret / 'digest').exists():
    login = dict(auth_data=[('digest', (secret / 'digest').read_text())])
else:
    login = dict(use_ssl=True, ca='/zookeeper/ca.crt', certfile='/zookeeper/tls.crt', keyfile='/zookeeper/tls.key')
client = KazooClient(servers, timeout=30, connection_retry=dict(max_tries=-1, max_delay=1), **login)
client.start(60)
client.create(root + '/held', ephemeral=True)

def is_refused(error, call, *arguments):
    try:
        call(*arguments)
    except error:
        return True
    return False

version = 0
while True:
    try:
        before, version = version, client.set(root + '/held', b'').version
        assert version > before, f'version {version} follows {before}'
        assert is_refused(QuotaExceededError, client.set, root, bytes(2048)), 'no quota'
        assert is_refused(NoAuthError, client.get, neighbour), 'not confined'
        if client.exists(root + '/stop'):
            break
    except ConnectionLoss:
        pass
    time.sleep(0.05)
print(version, 'writes in one session')
client.stop()";

pub(super) struct Dependents<'a> {
    home: &'a Ensemble<'a>,
    site: Namespace<'a>,
}

impl<'a> Dependents<'a> {
    /// Lines for the home's spec.
    pub(super) const WANTED: &'static str = "  access: {}\n  sites: [{name: eu}]\n";

    /// Returns when both tenants have begun to write.
    pub(super) fn start(home: &'a Ensemble<'a>) -> Result<Self> {
        let site = Namespace::create(home.namespace.cluster, "way-back-eu")?;
        let dependents = Self { home, site };
        dependents.start_site()?;
        for (name, identity) in TENANTS.into_iter().zip(["Certificate", "Password"]) {
            let spec = json!({"ensemble": {"name": "demo"}, "identity": identity, "quota": {"bytes": "1Ki"}, "whenDeleted": "Delete"});
            home.namespace
                .apply(&object("ZooKeeperAccess", name, &spec))?;
        }
        dependents.wait_for_grants()?;
        let [at_home, at_site] = TENANTS;
        dependents.start_application(at_home, &home.connect()?, at_site)?;
        dependents.start_application(at_site, &dependents.site().connect()?, at_home)?;
        Ok(dependents)
    }

    /// Waits until the site runs this image and is in step, and the tenants are ready.
    pub(super) fn wait_for_release(&self, node: &str) -> Result<()> {
        wait_for_members(&self.site(), node, SITE_OBSERVERS)?;
        for side in [self.home, &self.site()] {
            side.wait("a site in step", AT_REST, |seen| {
                let is_in_sync = seen.0["status"]["sites"][0]["state"] == "InSync";
                (is_in_sync && seen.is_at_rest()).then_some(())
            })?;
        }
        self.wait_for_grants()
    }

    /// Takes the tenants' verdicts, and then removes them with their data, and the site.
    pub(super) fn finish(self) -> Result<()> {
        let namespace = self.home.namespace;
        for name in TENANTS {
            let stop = format!("{}/stop", self.path(name));
            zke(self.home, &["--super", "create", &stop])?;
            say(format!("{name}: {}", namespace.wait_end(name, AT_REST)?));
        }
        namespace.kubectl(&["delete", "zka", "--all", "--timeout=2m"])?;
        self.site.kubectl(&["delete", KIND, "demo"])?;
        self.home.patch(&json!({"sites": null}))?;
        self.site.passed()
    }

    fn site(&self) -> Ensemble<'_> {
        Ensemble {
            namespace: &self.site,
            name: "demo".into(),
        }
    }

    fn start_site(&self) -> Result<()> {
        let (home, secret) = (self.home.namespace, ["secret", SITE_SECRET]);
        let mut copy = home.wait("the site's Secret", secret, AT_REST, |it| Some(it.clone()))?;
        copy["metadata"] = json!({"name": SITE_SECRET});
        self.site.apply(&copy.to_string())?;
        let spec = json!({"follow": {"secretName": SITE_SECRET}, "observers": {"replicas": SITE_OBSERVERS}, "storage": {"size": "1Gi"}});
        self.site
            .apply(&object("ZooKeeperEnsemble", "demo", &spec))?;
        self.site().wait_at_rest(AT_REST).map(drop)
    }

    fn wait_for_grants(&self) -> Result<()> {
        TENANTS.into_iter().try_for_each(|name| {
            let is_ready = |access: &_| condition(access, "Ready").then_some(());
            let namespace = self.home.namespace;
            namespace.wait("a grant", ["zka", name], AT_REST, is_ready)
        })
    }

    fn start_application(&self, name: &str, servers: &str, neighbour: &str) -> Result<()> {
        let namespace = self.home.namespace;
        let image = namespace.cluster.image(Image::Kazoo)?;
        let arguments = ["-c", APPLICATION, servers, &self.path(neighbour)];
        namespace.apply(&format!(
            "{}    volumeMounts: [{{name: zk, mountPath: /zookeeper}}]\n  volumes: [{{name: zk, secret: {{secretName: {name}-zookeeper}}}}]\n",
            pod(name, &image, &arguments)
        ))?;
        namespace.cluster.wait("a tenant's session", AT_REST, || {
            let children = zke(self.home, &["--super", "ls", &self.path(name)])?;
            Ok(children.contains("held").then_some(()))
        })
    }

    fn path(&self, tenant: &str) -> String {
        format!("/{}/{tenant}", self.home.namespace.name)
    }
}

fn object(kind: &str, name: &str, spec: &serde_json::Value) -> String {
    let object = json!({"apiVersion": "zookeeper.ensemble.dev/v1beta1", "kind": kind, "metadata": {"name": name}, "spec": spec});
    object.to_string()
}
