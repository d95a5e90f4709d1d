//! `v1alpha1` and `v1beta1` are two names of one schema. `upgrade::api_versions` has the upgrade.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::Stage;

const VERSIONS: [&str; 2] = [
    "zookeeper.ensemble.dev/v1alpha1",
    "zookeeper.ensemble.dev/v1beta1",
];

#[test]
fn every_example_applies_under_both_and_gives_the_same_spec() -> Result<()> {
    let stage = Stage::set("the examples under both API versions", "api-versions")?;
    let namespace = stage.namespace();
    let examples = examples(Path::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../examples"
    )))?;
    ensure!(examples.len() > 10, "examples are missing");
    for example in examples {
        let specs = VERSIONS.map(|version| {
            let text = (example.replace(VERSIONS[0], VERSIONS[1])).replace(VERSIONS[1], version);
            // Some examples name namespaces of their own, which do not exist here.
            let lines = text.lines().filter(|it| !it.starts_with("  namespace:"));
            let text = Vec::from_iter(lines).join("\n");
            let apply = [
                "-n",
                &namespace.name,
                "apply",
                "--dry-run=server",
                "-o=json",
                "-f=-",
            ];
            let mut kubectl = namespace.cluster.command("kubectl", &apply);
            let applied: Value = e2e::kube::program::run(&mut kubectl, &text)?.parse()?;
            let objects = applied["items"]
                .as_array()
                .cloned()
                .unwrap_or(vec![applied]);
            let ours = objects.iter().filter(|it| it["apiVersion"] == version);
            anyhow::Ok(Vec::from_iter(ours.map(|it| it["spec"].clone())))
        });
        let [alpha, beta] = specs;
        let (alpha, beta) = (alpha?, beta?);
        ensure!(!alpha.is_empty() && alpha == beta, "{example}");
    }
    stage.passed()
}

/// The texts of all manifests in and below a folder that have one of our objects.
fn examples(folder: &Path) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(examples(&path)?);
            continue;
        }
        let text = fs::read_to_string(path)?;
        if text.contains("\napiVersion: zookeeper.ensemble.dev/") {
            found.push(text);
        }
    }
    Ok(found)
}
