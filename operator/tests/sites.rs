//! What a site takes from its Secret, and what it refuses.

use operator::certificates::read_site_secret;
use operator::crd::ZooKeeperEnsembleStatus;
use operator::resolve::resume;
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{parse, validate};
use serde_json::json;

use crate::api_model::sites::secret_of;

fn site(more: &str) -> Result<ValidSpec, String> {
    let manifest = format!(
        "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {{name: demo}}, spec: {{follow: {{secretName: it}}, {more}}}}}"
    );
    validate(&parse(&manifest).unwrap()).map_err(|problems| problems[0].to_string())
}

#[test]
fn a_secret_is_taken_with_any_line_ends_but_only_whole() {
    let whole = secret_of("eu", 0);
    let home = read_site_secret(&whole, None).unwrap().0;
    let mut saved = whole.clone();
    for bytes in saved.values_mut() {
        let text = String::from_utf8_lossy(bytes).replace('\n', "\r\n");
        *bytes = format!("\u{feff}{text}\r\n").into();
    }
    assert_eq!(read_site_secret(&saved, None).unwrap().0, home);
    for (key, bytes) in &whole {
        let mut damaged = whole.clone();
        damaged.insert(key.clone(), bytes[..bytes.len() * 2 / 3].into());
        assert!(
            read_site_secret(&damaged, None).is_err(),
            "{key} is cut off"
        );
        damaged.remove(key);
        assert!(
            read_site_secret(&damaged, None).is_err(),
            "{key} is missing"
        );
    }
}

#[test]
fn a_site_refuses_the_secret_of_another() {
    let status = json!({"follow": {"home": {"site": "eu"}}});
    let status: ZooKeeperEnsembleStatus = serde_json::from_value(status).unwrap();
    assert!(read_site_secret(&secret_of("eu", 1), Some(&status)).is_ok());
    let refusal = read_site_secret(&secret_of("us", 1), Some(&status)).unwrap_err();
    assert_eq!(refusal, "is that of site us, and this is site eu");
}

#[test]
fn a_site_cannot_have_other_shared_settings_than_its_home() {
    let mut own = site("access: {namespaces: [shop]}").unwrap();
    own.set_home(read_site_secret(&secret_of("eu", 0), None).map(|it| it.0));
    let config = resume(own, None, &[], Default::default()).observers.config;
    assert_eq!(config["confinement"], "all");
    let refusal = site("config: {jute.maxbuffer: 9000000}").unwrap_err();
    assert!(refusal.contains("gets this from its home"), "{refusal}");
}
