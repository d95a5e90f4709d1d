//! Passes over ensembles with fields that change what members get: SASL, observers behind
//! followers, names outside.

use base64::prelude::{BASE64_STANDARD, Engine};
use k8s_openapi::jiff::Timestamp;
use node_client::{Client, Initiator, Password};
use operator::certificates::Certificate;
use operator::kubernetes::context::ReconcileCache;
use operator::kubernetes::pass::pass;
use operator::wanted::render::{SUPER_DIGEST, super_digest};
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::working::Working;
use serde_json::{Value, json};

use super::accesses::{Server, start, text};
use super::{Api, ENSEMBLE, begin, one_pass, step};

const CONFIG: &str = "configmaps/demo-1.zoo.cfg";

fn give(api: &Api, sasl: Value, files: &[(&str, &str)]) {
    api.edit(ENSEMBLE, |it| it["spec"]["sasl"] = sasl);
    let data: Value = files
        .iter()
        .map(|(key, it)| (*key, BASE64_STANDARD.encode(it)))
        .collect();
    let metadata = json!({"name": "mine", "labels": {"zookeeper.ensemble.dev/ensemble": "demo"}});
    api.put("secrets/mine", json!({"metadata": metadata, "data": data}));
}

#[tokio::test]
async fn a_server_takes_the_password_as_it_was_meant_and_a_lost_secret_keeps_no_member_down() {
    let ((api, ctx), password) = (begin(), r#"a"; user_eve="\n // b"#);
    give(
        &api,
        json!({"secretName": "mine"}),
        &[("bob.1", &format!("\u{feff}{password}\r\n"))],
    );
    start(&api, &ctx).await;
    let jaas = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&jaas, text(&api, "secrets/demo.sasl-digest", "jaas.conf")).unwrap();
    let server = Server::start(&format!(
        "java.security.auth.login.config={}",
        jaas.path().display()
    ));
    let login = Initiator::Digest("bob.1".into(), Password(password.into()));
    let client = Client::builder()
        .sasl(login)
        .connect(&server.address)
        .await
        .unwrap();
    assert!(format!("{:?}", client.who_am_i().await).contains("bob.1"));

    api.lose("secrets/mine");
    api.lose("pods/demo-1");
    start(&api, &ctx).await;
}

#[tokio::test]
async fn new_passwords_reach_the_files_of_running_members() {
    let ((api, ctx), mut memory) = (begin(), ReconcileCache::default());
    let sasl = || json!({"secretName": "mine"});
    give(&api, sasl(), &[("bob", "first")]);
    start(&api, &ctx).await;
    api.edit("pods/demo-1", |it| {
        it["status"] = json!({"podIP": "10.0.0.1"})
    });
    let mut now = 1_000_000;
    let mut later = async || {
        now += 46;
        api.take_requests();
        let now = Timestamp::from_second(now).unwrap();
        pass(&ctx, api.ensemble(), api.view(), &mut memory, now)
            .await
            .unwrap();
        api.take_requests()
    };
    later().await;
    give(&api, sasl(), &[("bob", "second")]);
    api.edit("secrets/demo-super", |it| {
        it["data"]["password"] = json!(BASE64_STANDARD.encode("new"))
    });
    // Format 1 has the digest there.
    let file = |digest: &str| format!("{SUPER_DIGEST}={digest}\n");
    api.edit(CONFIG, |it| {
        it["data"]["zoo.cfg"] = json!(file("super:old") + it["data"]["zoo.cfg"].as_str().unwrap())
    });
    let session_secret = text(&api, "secrets/demo-servers", "sessionSecret");
    let requests = later().await;
    assert!(
        requests.contains(&"patch pods/demo-1".into()),
        "{requests:?}"
    );
    let users = || text(&api, "secrets/demo.sasl-digest", "jaas.conf");
    assert!(users().contains("second") && api.has("pods/demo-1"));
    assert_eq!(
        text(&api, "secrets/demo-servers", SUPER_DIGEST),
        super_digest("new")
    );
    assert_eq!(
        text(&api, "secrets/demo-servers", "sessionSecret"),
        session_secret
    );
    assert!(
        api.object(CONFIG)["data"]["zoo.cfg"]
            .as_str()
            .unwrap()
            .starts_with(&file(&super_digest("new")))
    );

    give(&api, sasl(), &[]);
    for _ in 0..2 {
        later().await;
        let mut events = api.all::<Value>("events");
        events.retain(|it| it["reason"] == "PasswordsOutdated");
        assert_eq!(events.len(), 1);
    }
    assert!(users().contains("second"));
}

#[tokio::test]
async fn a_lost_pod_is_made_again_although_the_secret_has_never_been_there() {
    let (api, ctx) = begin();
    start(&api, &ctx).await;
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default()).await;
    let worked: ValidSpec = outcome.unwrap().spec.unwrap();
    api.edit(ENSEMBLE, |it| {
        it["status"]["workingTemplate"] = json!(Working::record(&worked));
        it["spec"]["sasl"] = json!({"secretName": "missing"});
    });
    for _ in 0..2 {
        api.lose("pods/demo-1");
        start(&api, &ctx).await;
        for object in ["pods/demo-1", CONFIG] {
            assert!(!api.object(object).to_string().contains("zookeeper-sasl"));
        }
    }
}

#[tokio::test]
async fn a_secret_without_the_label_does_not_reach_the_members() {
    let (api, ctx) = begin();
    give(&api, json!({"secretName": "mine"}), &[("bob", "a")]);
    api.edit("secrets/mine", |it| it["metadata"]["labels"] = json!({}));
    step(&api, &ctx, &mut ReconcileCache::default()).await;
    let outcome = one_pass(&api, &ctx, &mut ReconcileCache::default())
        .await
        .unwrap();
    let words = outcome.done.unwrap().unwrap_err().to_string();
    assert!(words.contains("kubectl label secret mine"), "{words}");
    assert!(!api.has("secrets/demo.sasl-digest"));
}

#[tokio::test]
async fn kerberos_brings_its_image_and_its_files() {
    let (api, ctx) = begin();
    give(
        &api,
        json!({"secretName": "mine", "kerberosPrincipal": "zk/a@B"}),
        &[("keytab", "\x05\x02"), ("krb5.conf", "\u{feff}[realms]")],
    );
    start(&api, &ctx).await;
    let server = &api.object("pods/demo-1")["spec"]["containers"][0];
    assert_eq!(server["image"], "node:1-kerberos");
    assert_eq!(server["env"][0]["value"], "/etc/zookeeper-sasl/krb5.conf");
    assert_eq!(
        text(&api, "secrets/demo.sasl-kerberos", "krb5.conf"),
        "[realms]"
    );
}

#[tokio::test]
async fn the_port_for_observers_is_open_to_members_only() {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["observers"] = json!({"viaFollowers": true})
    });
    start(&api, &ctx).await;
    let rule = &api.object("networkpolicies/demo")["spec"]["ingress"][0];
    assert!(
        rule["ports"][2]["port"] == 2191 && rule["from"][0]["podSelector"].is_object(),
        "{rule}"
    );
    let file = api.object("configmaps/demo-1.zoo.cfg").to_string();
    assert!(file.contains("observerMasterPort=2191"));
}

#[tokio::test]
async fn outside_names_are_in_the_members_certificates() {
    let (api, ctx) = begin();
    api.edit(ENSEMBLE, |it| {
        it["spec"]["tls"] = json!({});
        it["spec"]["services"] = json!({"externalNames": ["2001:DB8:0::1", "ZK.example.com."]});
    });
    start(&api, &ctx).await;
    let pem = text(&api, "secrets/demo-tls-members", "1.pem");
    let names = Certificate::all_in(pem.as_bytes())[0].names.join(" ");
    assert!(names.ends_with(" zk.example.com 2001:db8::1"), "{names}");
}
