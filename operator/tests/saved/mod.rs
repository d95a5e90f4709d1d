//! Manifests as editors, shells and tools save them. Each means the same as the clean file.

use std::path::Path;

use expect_test::expect;
use operator::plan_between;
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{decode, parse, validate};
use serde_json::{Value, json};

const HEAD: &str = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata:\n  name: shop\n";
const SPEC: &str = "spec:\n  allowEvenVoters: true\n  voters:\n    replicas: 4\n  config:\n    snapCount: 1000000\n  \
    pod:\n    annotations:\n      team: Büro\n      backup: 'no'\n    overrides:\n      spec:\n        enableServiceLinks: true\n";
const OTHER: &str = "apiVersion: v1\nkind: ConfigMap\ndata:\n  80: x\n  text: |\n    ---\n";

fn read(bytes: &[u8]) -> Result<ValidSpec, String> {
    let spec = parse(&decode(bytes)).and_then(|it| validate(&it));
    spec.map_err(|problems| problems[0].to_string())
}

#[test]
fn the_files_of_this_folder_mean_what_kubectl_sends() {
    let merged = "{voters: {config: {maxClientCnxns: 200}}, observers: {replicas: 1, config: {maxClientCnxns: 200, syncEnabled: false}}}";
    for (name, spec) in [
        ("after-a-namespace", "{}"),
        ("byte-order-mark", "{}"),
        ("config-commented-out", "{}"),
        ("list", "{}"),
        ("merge-key", merged),
        ("separator-at-the-end", "{}"),
        ("yes-as-a-boolean", "{config: {extendedTypesEnabled: true}}"),
    ] {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/saved/{name}.yaml"));
        let clean = read(format!("{HEAD}spec: {spec}").as_bytes()).unwrap();
        assert_eq!(read(&std::fs::read(&file).unwrap()), Ok(clean), "{name}");
        assert!(
            plan_between(None, &file)
                .unwrap()
                .contains("set up a new ensemble")
        );
    }
}

#[test]
fn every_spelling_in_every_encoding_means_the_same() {
    let text = format!("{HEAD}{SPEC}");
    let clean = Ok(read(text.as_bytes()).unwrap());
    for text in spellings(&text) {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let encodings: [Vec<u8>; 4] = [
            text.clone().into(),
            windows.clone().into(),
            windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for bytes in encodings {
            assert_eq!(read(&bytes), clean, "{text}");
        }
    }
    assert_eq!(read(&[b"# B\xfcro\n", text.as_bytes()].concat()), clean);
}

fn spellings(text: &str) -> Vec<String> {
    let object: Value = serde_yaml::from_str(text).unwrap();
    let replaced = [
        ("\n", "  \n\n"),
        ("\n", " # note\n"),
        ("  ", "    "),
        (": ", ":\t"),
        ("true", "yes"),
        ("true", "On"),
        ("true", "TRUE"),
        ("1000000", "1e+06"),
        ("1000000", "1_000_000"),
        ("1000000", "0xF4240"),
        ("1000000", "03641100"),
        ("1000000", "\"1000000\""),
        ("replicas: 4", "replicas: 4.0"),
        ("replicas: 4", "replicas: 1\n    replicas: 4"),
        ("replicas: 4", "<<: [{replicas: 4}, {replicas: 1}]"),
        (
            "  config:",
            "  storage:\n  observers: ~\n  config:\n    tickTime: null",
        ),
        ("  name:", "  creationTimestamp: null\n  labels:\n  name:"),
    ];
    let mut all = vec![
        text.trim_end().to_owned(),
        format!("---\n# Source: a.yaml\n---\n{text}---\n\n--- # end\n"),
        format!("%YAML 1.1\n---\n{text}...\n"),
        format!("{OTHER}---\n{text}---\n{OTHER}"),
        format!("{OTHER}---\n\u{feff}{text}"),
        format!("{text}status:\n  members: [{{}}]\n"),
        format!("{object:#}").replace("  ", "\t"),
        format!("{{\"kind\": \"Namespace\"}}\n---\n{object}"),
        json!({"kind": "ZooKeeperEnsembleList", "items": [object]}).to_string(),
    ];
    all.extend(replaced.map(|(from, to)| text.replace(from, to)));
    all
}

#[test]
fn a_file_that_cannot_be_meant_is_refused_with_the_cause() {
    let texts = [
        "# nothing\n---\n".to_owned(),
        format!("{OTHER}---\n{OTHER}"),
        format!("{OTHER}---\n{}{SPEC}", HEAD.replace("Keeper", "keeper")),
        format!("{HEAD}spec:\n\tvoters: {{}}\n"),
        format!("{HEAD}spec: *missing\n"),
        format!("{HEAD}{SPEC}---\n{HEAD}spec: {{voter: 3}}"),
    ];
    let errors = texts.map(|text| read(text.as_bytes()).unwrap_err() + "\n");
    expect![[r#"
        the file is empty; write a ZooKeeperEnsemble with apiVersion, kind, metadata and spec
        no object is a ZooKeeperEnsemble; the file has: ConfigMap, ConfigMap
        kind: is "ZookeeperEnsemble"; write "ZooKeeperEnsemble"
        not valid YAML: tabs disallowed within this context (block indentation) at line 6, column 2
        not valid YAML: reference to unknown value at line 5, column 7
        spec.voter: unknown field; did you mean "voters"? (in ensemble 2 of the file)
    "#]]
    .assert_eq(&errors.concat());
}

#[test]
fn several_ensembles_get_a_plan_each() {
    let folder = tempfile::tempdir().unwrap();
    let (from, to) = (folder.path().join("from"), folder.path().join("to"));
    let shop = format!("{HEAD}spec: {{}}\n");
    std::fs::write(&from, &shop).unwrap();
    std::fs::write(&to, format!("{}---\n{shop}", shop.replace("shop", "new"))).unwrap();
    expect![[r#"
        default/new:
          1. set up a new ensemble: members 1, 2 and 3 as voters
          2. start members 1, 2 and 3
        default/shop:
        nothing to do
    "#]]
    .assert_eq(&plan_between(Some(&from), &to).unwrap());
}

/// `kubectl` sends them as numbers and booleans too, and the API server refuses them.
#[test]
fn a_string_that_looks_like_a_number_needs_quotes() {
    for word in ["0123", "1_000", "no"] {
        let error = read(format!("{HEAD}spec: {{restartedAt: {word}}}").as_bytes()).unwrap_err();
        assert!(
            error.starts_with("spec.restartedAt") && error.contains("quot"),
            "{error}"
        );
        let spec = read(format!("{HEAD}spec: {{restartedAt: '{word}'}}").as_bytes());
        assert_eq!(spec.unwrap().restarted_at.unwrap(), word);
    }
}

#[test]
fn an_encoding_without_a_mark_is_named() {
    let text = format!("{HEAD}{SPEC}");
    let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin1 = text.chars().map(|c| u8::try_from(c).unwrap()).collect();
    for bytes in [utf16, latin1] as [Vec<u8>; 2] {
        let error = read(&bytes).unwrap_err();
        assert!(error.ends_with("as UTF-8"), "{error}");
    }
}

#[test]
fn a_no_break_space_is_named() {
    let error = read(HEAD.replacen(' ', "\u{a0}", 1).as_bytes()).unwrap_err();
    assert!(error.contains("line 1 has a no-break space"), "{error}");
}
