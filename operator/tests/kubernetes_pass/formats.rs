//! The objects that each release left in a cluster. `e2e/record-format` made the files.

use std::process::Command;
use std::time::Duration;

use operator::kubernetes::context::ReconcileCache;
use operator::kubernetes::pass::pass;
use serde_json::Value;

use super::{ENSEMBLE, begin};

/// The objects of a format, by their paths.
fn stored(format: u32) -> Vec<(String, Value)> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/formats");
    let file = format!("{folder}/{format}/objects.json.gz");
    let text = Command::new("gzip").args(["-dc", &file]).output().unwrap();
    let list: Value = serde_json::from_slice(&text.stdout).unwrap();
    let with_path = |object: &Value| {
        let kind = object["kind"].as_str().unwrap().to_lowercase();
        let name = object["metadata"]["name"].as_str().unwrap();
        let resource = kind.replace("policy", "policie") + "s";
        (format!("{resource}/{name}"), object.clone())
    };
    let objects = list["items"].as_array().unwrap();
    objects.iter().map(with_path).collect()
}

#[tokio::test]
async fn the_objects_of_each_format_keep_their_members_volumes_and_secrets() {
    for format in 1..=7 {
        let ((api, ctx), stored) = (begin(), stored(format));
        for (path, object) in &stored {
            api.restore(path, object.clone());
        }
        let membership = api.object(ENSEMBLE)["status"]["initial"].clone();
        assert!(membership.is_object(), "format {format}");
        let mut memory = ReconcileCache::default();
        // The certificates are valid from then on.
        let created = api.ensemble().metadata.creation_timestamp.clone().unwrap();
        let now = created.0 + Duration::from_secs(60);
        for _ in 0..5 {
            let outcome = pass(&ctx, api.ensemble(), api.view(), &mut memory, now);
            outcome.await.unwrap();
        }
        assert_eq!(api.object(ENSEMBLE)["status"]["initial"], membership);
        assert_eq!(api.status().members.len(), 4, "format {format}");
        let holds_state = |path: &str| {
            let resources = ["pods/", "persistentvolumeclaims/", "secrets/"];
            resources.iter().any(|it| path.starts_with(it))
        };
        for (path, old) in stored.iter().filter(|(path, _)| holds_state(path)) {
            let new = api.object(path);
            assert_eq!(new["metadata"]["uid"], old["metadata"]["uid"], "{path}");
            assert!(new["metadata"]["deletionTimestamp"].is_null(), "{path}");
            for (key, value) in old["data"].as_object().into_iter().flatten() {
                assert_eq!(&new["data"][key], value, "format {format}: {path} {key}");
            }
        }
    }
}
