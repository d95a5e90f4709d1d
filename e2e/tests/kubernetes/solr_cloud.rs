//! Solr's real operator and chart, with Solr's real server in the pods, and our operator in the
//! place of pravega's. That one is not run: its StatefulSet is made by the test, with Apache's
//! server.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::kube::add_on::AddOn;
use e2e::kube::cluster::{Capability, cache_dir};
use e2e::kube::ensemble::{Ensemble, KIND};
use e2e::kube::fault::script;
use e2e::kube::namespace::{Namespace, condition};
use e2e::kube::program::{run, show};
use e2e::kube::source::Source;
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::solr::{NAME, OFF, ON, THEIRS, serve_solr};
use crate::{AT_REST, Stage};

/// Solr's operator restarts one pod at a time, and each start takes a minute on a busy machine.
const SOLR_AT_REST: Duration = Duration::from_secs(600);
const THEIR_CRD: &str = "crd/zookeeperclusters.zookeeper.pravega.io";

#[test]
fn a_solr_cloud_is_created_scaled_and_deleted() -> Result<()> {
    let stage = set("Solr's operator", "solr-cloud")?;
    serve_solr(stage.operator, ON)?;
    let add_on = AddOn::start(&["solr-operator"])?;
    let namespace = stage.namespace();
    let mut solr = SolrCloud::install(namespace, &["--set=zk.chroot=/books"])?;
    solr.create_collection()?;
    let ensemble = provided(namespace);
    ensure!(ensemble.wait_at_rest(AT_REST)?.members().len() == 3);
    // If the two operators disagreed on a field, they would write it in turns.
    let written = generations(namespace)?;

    solr.change(&json!({"replicas": 2}), 2)?;
    ensure!(generations(namespace)? == written, "the operators fight");
    for voters in [5, 3] {
        // Solr's pods get the new list of hosts by a rolling restart.
        let spec = json!({"zookeeperRef": {"provided": {"replicas": voters}}});
        solr.change(&spec, 2)?;
        ensure!(ensemble.wait_at_rest(AT_REST)?.members().len() == voters);
        let hosts = solr.ask("admin/info/system", None)?["zkHost"].to_string();
        ensure!(hosts.split(',').count() == voters, "{hosts}");
        say(format!("Solr works with {voters} voters"));
    }

    solr.helm(&["uninstall", "books"])?;
    let kinds = format!("{THEIRS},{KIND},pods,pvc");
    (namespace.cluster).wait("all of it to go", SOLR_AT_REST, || {
        Ok(namespace.list(&kinds, "")?.is_empty().then_some(()))
    })?;
    drop(add_on);
    end(stage)
}

#[test]
fn a_solr_cloud_that_ran_on_apaches_server_is_taken_over() -> Result<()> {
    let stage = set("a take-over under Solr's operator", "solr-take-over")?;
    let (namespace, cluster) = (stage.namespace(), stage.operator.cluster);
    let crd = cache_dir().join("solr-operator/config/dependencies/zookeeper_cluster_crd.yaml");
    cluster.apply(&[], &std::fs::read_to_string(crd)?)?;
    let add_on = AddOn::start(&["solr-operator"])?;
    Source::Dynamic.create_as(namespace, NAME, &format!("{NAME}-client"))?;
    let mut solr = SolrCloud::install(namespace, &[])?;
    solr.create_collection()?;
    let session = solr.session()?;

    serve_solr(stage.operator, "solr.enabled=true")?;
    let ensemble = provided(namespace);
    ensemble.wait("the check before the first seat", AT_REST, |seen| {
        seen.holds("Ready").then_some(())
    })?;
    ensemble.patch(&json!({"takeOver": {"finish": true, "dnsWait": "3s"}}))?;
    cluster.wait("the end of the take-over", SOLR_AT_REST, || {
        // Solr refuses updates while it is between two servers.
        if let Err(error) = solr.index() {
            say(format!("an update has failed: {error:#}"));
        }
        let seen = ensemble.see()?;
        Ok((seen.is_at_rest() && seen.holds("OldStatefulSet")).then_some(()))
    })?;
    namespace.kubectl(&["delete", "statefulset", NAME, "--wait=false"])?;
    solr.wait_at_work(1)?;
    ensure!(solr.session()? == session, "Solr has lost its session");
    say(format!("all {} documents are found", solr.indexed.len()));

    solr.helm(&["uninstall", "books"])?;
    namespace.kubectl(&["wait", "--for=delete", KIND, &ensemble.name, "--timeout=3m"])?;
    drop(add_on);
    end(stage)
}

#[test]
fn the_example_for_solrs_chart_works() -> Result<()> {
    let stage = set("examples/solr", "solr-example")?;
    // Only for its CRD: unlike its chart, `e2e/cluster/control` never tells Solr's operator to do
    // without.
    serve_solr(stage.operator, ON)?;
    let add_on = AddOn::start(&["solr-operator"])?;
    let namespace = stage.namespace();
    namespace.apply(include_str!("../../../examples/solr/zookeeper.yaml"))?;
    let values = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/solr/values.yaml");
    let mut solr = SolrCloud::install(namespace, &["--values", values])?;
    solr.create_collection()?;
    let page = solr.ask("admin/zookeeper/status", None)?["zkStatus"].take();
    ensure!(
        page["ensembleSize"] == 3 && page["status"] != "red",
        "{page:#}"
    );
    ensure!(namespace.list(THEIRS, "")?.is_empty());
    solr.helm(&["uninstall", "books", "--wait"])?;
    drop(add_on);
    end(stage)
}

fn set(title: &str, name: &str) -> Result<Stage> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::LoadImages, Capability::ChangeAddOns])?;
    let stage = Stage::set(title, name)?;
    AddOn::build("solr-operator")?;
    show(Command::new(script("images")).args(["--load", "solr"]))?;
    let namespace = stage.namespace();
    // Helm would not adopt the CRD that another test has applied.
    namespace.kubectl(&["delete", THEIR_CRD, "--ignore-not-found"])?;
    // Solr's operator gives its init containers no security context.
    let level = "pod-security.kubernetes.io/enforce=baseline";
    namespace.kubectl(&["label", "--overwrite", "namespace", &namespace.name, level])?;
    Ok(stage)
}

fn end(stage: Stage) -> Result<()> {
    stage.operator.check_rights()?;
    serve_solr(stage.operator, OFF)?;
    stage.namespace().kubectl(&["delete", THEIR_CRD])?;
    stage.passed()
}

/// The ensemble that our operator makes for the SolrCloud.
fn provided<'a>(namespace: &'a Namespace<'a>) -> Ensemble<'a> {
    let name = "books-solr-zk".into();
    Ensemble { namespace, name }
}

fn generations(namespace: &Namespace<'_>) -> Result<String> {
    let all = "-o=jsonpath={.items[*].metadata.generation}";
    namespace.kubectl(&["get", &format!("{THEIRS},{KIND}"), all])
}

/// The SolrCloud `books`, with a collection of that name.
struct SolrCloud<'a> {
    namespace: &'a Namespace<'a>,
    /// The ids of the documents that Solr has acknowledged.
    indexed: Vec<String>,
}

impl<'a> SolrCloud<'a> {
    /// Installs Solr's chart with one pod, and waits until that is ready.
    fn install(namespace: &'a Namespace<'a>, options: &[&str]) -> Result<Self> {
        let indexed = Vec::new();
        let solr = Self { namespace, indexed };
        let chart = cache_dir().join("solr-operator/helm/solr");
        let values = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/kubernetes/solr-values.yaml"
        );
        let install = ["install", "books", &chart.to_string_lossy(), "-f", values];
        solr.helm(&[&install, options].concat())?;
        solr.wait_ready(1)?;
        Ok(solr)
    }

    fn create_collection(&mut self) -> Result<()> {
        let create = "admin/collections?action=CREATE&name=books&numShards=2";
        self.ask(&format!("{create}&collection.configName=_default"), None)?;
        self.wait_at_work(1)
    }

    fn change(&mut self, spec: &Value, pods: u64) -> Result<()> {
        let before = self.stateful_set()?["metadata"]["generation"].take();
        let patch = json!({ "spec": spec }).to_string();
        (self.namespace).kubectl(&["patch", "solrcloud/books", "--type=merge", "-p", &patch])?;
        (self.namespace.cluster).wait("Solr's operator to begin", AT_REST, || {
            Ok((self.stateful_set()?["metadata"]["generation"] != before).then_some(()))
        })?;
        self.wait_at_work(pods)
    }

    /// Waits until Solr takes a document, and finds all that it has ever acknowledged.
    fn wait_at_work(&mut self, pods: u64) -> Result<()> {
        self.wait_ready(pods)?;
        let cluster = self.namespace.cluster;
        // A pod is ready before its replicas are.
        cluster.wait("an update", AT_REST, || Ok(self.index().ok()))?;
        let found = self.ask("books/select?q=*:*&fl=id&rows=100000", None)?;
        let found = found["response"]["docs"]
            .as_array()
            .context("no documents")?;
        for id in &self.indexed {
            ensure!(found.contains(&json!({ "id": id })), "{id} is lost");
        }
        Ok(())
    }

    /// Waits until all pods are current and ready, and the operator moves no replicas.
    fn wait_ready(&self, pods: u64) -> Result<()> {
        let object = ["statefulset", "books-solrcloud"];
        (self.namespace).wait("Solr's pods", object, SOLR_AT_REST, |it| {
            let (metadata, status) = (&it["metadata"], &it["status"]);
            let counts = ["replicas", "readyReplicas", "updatedReplicas"];
            let is_busy = metadata["annotations"]["solr.apache.org/clusterOpsLock"].is_string();
            let is_current = status["observedGeneration"] == metadata["generation"];
            (is_current && !is_busy && counts.iter().all(|it| status[it] == pods)).then_some(())
        })?;
        let pod = self.namespace.get("pod", "books-solrcloud-0")?;
        ensure!(pod.is_some_and(|it| condition(&it, "Ready")));
        Ok(())
    }

    fn index(&mut self) -> Result<()> {
        let id = format!("book-{}", self.indexed.len());
        self.ask("books/update?commit=true", Some(&json!([{ "id": id }])))?;
        self.indexed.push(id);
        Ok(())
    }

    /// The session that owns the first pod's entry in `/live_nodes`.
    fn session(&self) -> Result<Value> {
        let name = &self.namespace.name;
        let node = format!("books-solrcloud-0.books-solrcloud-headless.{name}:8983_solr");
        let page = format!("admin/zookeeper?detail=true&path=/live_nodes/{node}");
        let mut answer = self.ask(&page, None)?;
        let owner = answer["znode"]["prop"]["ephemeralOwner"].take();
        ensure!(!owner.is_null(), "{answer}");
        Ok(owner)
    }

    /// Calls Solr's Service.
    fn ask(&self, path: &str, body: Option<&Value>) -> Result<Value> {
        let host = format!(
            "books-solrcloud-common.{}.svc.cluster.local",
            self.namespace.name
        );
        let mut curl = Command::new(script("inside"));
        curl.args([
            "curl",
            "-sS",
            "--fail-with-body",
            "-m",
            "90",
            "--noproxy",
            "*",
        ]);
        curl.args(
            body.map(|it| ["--json".into(), it.to_string()])
                .into_iter()
                .flatten(),
        );
        let answer = run(curl.arg(format!("http://{host}/solr/{path}")), "")?;
        serde_json::from_str(&answer).context(answer)
    }

    fn stateful_set(&self) -> Result<Value> {
        let found = self.namespace.get("statefulset", "books-solrcloud")?;
        found.context("Solr has no StatefulSet")
    }

    fn helm(&self, arguments: &[&str]) -> Result<String> {
        let namespace = ["--namespace", &self.namespace.name];
        self.namespace
            .cluster
            .helm(&[&namespace, arguments].concat())
    }
}
