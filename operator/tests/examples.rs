//! Validates the files in `examples` and `e2e/manifests`. It runs none of them.

use std::fs;
use std::path::Path;

use operator::crd::sharing::ZooKeeperAccess;
use operator::crd::{API_VERSION, BETA_API_VERSION};
use operator::wanted::validate::{backup_on_kubernetes, parse, validate};
use serde_json::Value;

#[test]
fn every_example_manifest_is_valid_under_both_api_versions() {
    let files = [files("examples"), files("e2e/manifests")].concat();
    for (name, text) in files.iter().filter(|(name, _)| is_ensemble(name)) {
        let [ensemble, as_beta] = [API_VERSION, BETA_API_VERSION].map(|version| {
            let text = text.replace(API_VERSION, BETA_API_VERSION);
            parse(&text.replace(BETA_API_VERSION, version))
                .unwrap_or_else(|problems| panic!("{name}: {problems:?}"))
        });
        assert_eq!(ensemble, as_beta, "{name}");
        let mut problems = validate(&ensemble).err().unwrap_or_default();
        problems.extend(backup_on_kubernetes(&ensemble, false));
        assert!(problems.is_empty(), "{name}: {problems:?}");
    }
}

#[test]
fn the_tenants_have_only_fields_that_an_access_knows() {
    let text = example("tenants.yaml");
    let documents: Vec<&str> = text.split("\n---\n").skip(1).collect();
    assert!(!documents.is_empty());
    for document in documents {
        let written: Value = serde_yaml::from_str(document).unwrap();
        let access: ZooKeeperAccess = serde_json::from_value(written.clone()).unwrap();
        let understood = serde_json::to_value(&access.spec).unwrap();
        for (field, value) in written["spec"].as_object().unwrap() {
            assert_eq!(&understood[field.as_str()], value, "{field}");
        }
    }
}

#[test]
fn each_service_of_the_compose_file_lists_all_servers_under_their_ids() {
    let compose: Value = serde_yaml::from_str(&example(COMPOSE)).unwrap();
    let services = compose["services"].as_object().unwrap();
    let mut servers = Vec::new();
    for (host, service) in services {
        let id = service["environment"]["ZOO_MY_ID"].as_str().unwrap();
        servers.push(format!("server.{id}={host}:2888:3888;2181"));
    }
    assert_eq!(servers.len(), 3);
    for service in services.values() {
        let listed = service["environment"]["ZOO_SERVERS"].as_str().unwrap();
        assert_eq!(listed, servers.join(" "));
        assert!(service["image"].as_str().unwrap().ends_with("-official"));
    }
}

#[test]
fn every_example_begins_with_a_comment_and_is_in_the_index() {
    let index = example("README.md");
    for (name, text) in files("examples") {
        assert!(text.starts_with("# "), "{name} has no comment");
        assert!(index.contains(&format!("({name})")), "{name} is missing");
    }
}

/// False for the examples that are meant for other programs.
fn is_ensemble(name: &str) -> bool {
    ![COMPOSE, "argocd.yaml", "flux.yaml"].contains(&name)
        && !name.starts_with("apache/")
        && !name.ends_with("/values.yaml")
}

/// The path and text of each file in and below a folder of the repository, except its index.
fn files(folder: &str) -> Vec<(String, String)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(Path::new(REPOSITORY).join(folder)).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        if entry.path().is_dir() {
            let inner = self::files(&format!("{folder}/{name}")).into_iter();
            files.extend(inner.map(|(file, text)| (format!("{name}/{file}"), text)));
        } else if name != "README.md" {
            files.push((name, fs::read_to_string(entry.path()).unwrap()));
        }
    }
    assert!(!files.is_empty(), "{folder} is empty");
    files
}

fn example(name: &str) -> String {
    fs::read_to_string(format!("{REPOSITORY}/examples/{name}")).unwrap()
}

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const COMPOSE: &str = "compose.yaml";
