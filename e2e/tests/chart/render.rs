//! Runs helm and promtool, and parses the objects that the chart renders.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
pub(crate) use e2e::tools::packaged as tool;
use serde::Deserialize;
use serde_json::Value;

/// The namespace for which the chart is rendered.
pub(crate) const NAMESPACE: &str = "zk";
/// The name of the helm release.
pub(crate) const RELEASE: &str = "zookeeper-operator";

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The chart's folder.
pub(crate) fn chart() -> PathBuf {
    repository().join("charts/zookeeper-operator")
}

/// Runs a program and returns its output. If it fails, the error contains the output.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let output = command
        .output()
        .with_context(|| format!("cannot run {command:?}"))?;
    let text = String::from_utf8(output.stdout)?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        bail!("{command:?} failed ({}):\n{text}{errors}", output.status);
    }
    Ok(text)
}

/// Runs helm on the chart. `values` is the text of a values file.
pub(crate) fn helm(arguments: &[&str], values: &str) -> Result<String> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(file.path(), values)?;
    output(
        Command::new(tool("helm")?)
            .args(arguments)
            .arg(chart())
            .args(["--namespace", NAMESPACE, "--values"])
            .arg(file.path()),
    )
}

/// Renders the chart with these values.
pub(crate) fn render(values: &str) -> Result<Vec<Value>> {
    render_for(&[], values)
}

/// Renders the chart for a cluster that also serves these APIs.
pub(crate) fn render_for(apis: &[&str], values: &str) -> Result<Vec<Value>> {
    let apis = apis.iter().flat_map(|api| ["--api-versions", *api]);
    let arguments: Vec<&str> = ["template", RELEASE].into_iter().chain(apis).collect();
    let text = helm(&arguments, values)?;
    let documents = serde_yaml::Deserializer::from_str(&text);
    let objects = documents.map(|document| Ok(Value::deserialize(document)?));
    let objects: Result<Vec<Value>> = objects.collect();
    Ok(objects?.into_iter().filter(|it| !it.is_null()).collect())
}

/// All objects of one kind.
pub(crate) fn of_kind<'a>(objects: &'a [Value], kind: &str) -> Vec<&'a Value> {
    objects.iter().filter(|it| it["kind"] == kind).collect()
}

/// The only object of a kind. Fails if there is none, or more than one.
pub(crate) fn the<'a>(objects: &'a [Value], kind: &str) -> Result<&'a Value> {
    match of_kind(objects, kind).as_slice() {
        [one] => Ok(one),
        others => bail!("{} objects of kind {kind} instead of one", others.len()),
    }
}

/// True if an object belongs to `helm test`.
pub(crate) fn is_test(object: &Value) -> bool {
    object["metadata"]["annotations"]["helm.sh/hook"] == "test"
}
