//! The way to an API server, and its refusals.

use serde_json::json;

use crate::stage::Stage;
use crate::web::Web;

fn with_cluster(cluster: serde_json::Value) -> Stage {
    let stage = Stage::without_server();
    let config = json!({
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a"}}],
        "clusters": [{"name": "a", "cluster": cluster}],
    });
    stage.write("config", config.to_string());
    stage
}

#[test]
fn the_proxy_is_chosen_as_by_kubectl() {
    let web = Web::start(200, json!({"metadata": {}, "items": []}).to_string());
    let (address, port) = (web.address, web.address.port());
    let is_proxied = |cluster, variables: &str| {
        let proxies = format!("HTTPS_PROXY={address} http_proxy={address}");
        with_cluster(cluster).ok(&format!(
            "KUBECONFIG=config {proxies} {variables} zke status"
        ));
        Vec::from_iter(web.requests.try_iter())[0].starts_with("CONNECT")
    };
    // This address reaches this machine, but does not count as loopback.
    let server = format!("http://0.0.0.0:{port}");
    for (list, wanted) in [
        ("", true),
        ("127.0.0.1,.example.test", true),
        ("0.0.0.0:1", true),
        ("*", false),
        (",0.0.0.0,", false),
        ("a.test, 0.0.0.0/8", false),
        (&format!("0.0.0.0:{port}"), false),
    ] {
        let cluster = json!({"server": server});
        assert_eq!(
            is_proxied(cluster, &format!("NO_PROXY='{list}'")),
            wanted,
            "{list}"
        );
    }
    let (local, proxy) = (
        format!("http://localhost:{port}"),
        format!("http://{address}"),
    );
    assert!(!is_proxied(json!({"server": local}), ""));
    assert!(is_proxied(
        json!({"server": local, "proxy-url": proxy}),
        "NO_PROXY='*'"
    ));
}

#[test]
fn a_refusal_gets_only_the_advice_that_fits() {
    for (status, exit, advice) in [
        (401, 4, "no. Log in to the cluster again\n"),
        (
            403,
            4,
            "no. Ask for that right, or choose another --context or -n\n",
        ),
        (404, 3, "no. Check that the operator is installed\n"),
    ] {
        let body = json!({"kind": "Status", "status": "Failure", "code": status, "message": "no"});
        let web = Web::start(status, body.to_string());
        let stage = with_cluster(json!({"server": format!("http://{}", web.address)}));
        let (code, said) = stage.run("zke --kubeconfig config status");
        assert!(code == exit && said.ends_with(advice), "{said}");
        assert_eq!(said.contains("operator"), status == 404);
    }
}
