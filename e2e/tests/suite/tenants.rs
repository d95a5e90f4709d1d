//! Grants, quotas and ClickHouse's operations on whole servers.

use anyhow::Result;
use e2e::check;
use e2e::client::{self, Client};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use node_client::{CreateMode, ErrorCode, op};
use node_core::proto::client::multi::MultiResult;
use node_core::proto::client::{OpCode, Request};
use node_core::replica::acl::digest_id;

const OK: ErrorCode = ErrorCode::OK;
const CLOSED: ErrorCode = ErrorCode::NO_AUTH;

/// Sends requests without waiting in between.
fn codes(client: &mut Client, requests: &[Request]) -> Result<Vec<ErrorCode>> {
    let replies = client.pipeline(&Vec::from_iter(requests.iter().map(client::Request::of)))?;
    Ok(replies.iter().map(|reply| ErrorCode(reply.err)).collect())
}

fn log_in(ensemble: &mut Ensemble, id: u32, credentials: &str) -> Result<Client> {
    let mut client = Client::connect(ensemble.server(id).address(), MAX_WAIT)?;
    client.authenticate(credentials)?;
    Ok(client)
}

#[test]
fn grants_and_quotas_hold_on_each_member_after_a_restart_and_a_snapshot() -> Result<()> {
    let settings = "confinement=granted\nenforceQuota=true\nskipACL=yes\nforceSnapshotSync=true";
    let mut ensemble = Ensemble::start(
        &Spec::new(Kind::Ours, 3, 0)
            .setting(settings)
            .setting(check::SUPER_DIGEST),
    )?;
    let grant = format!("/shop\ndigest:{}", digest_id("shop:secret"));
    let nodes = [
        ("/shop", ""),
        ("/zookeeper/grants", ""),
        ("/zookeeper/grants/shop", &grant),
        ("/zookeeper/quota/shop", ""),
        (
            "/zookeeper/quota/shop/zookeeper_limits",
            "countHardLimit=11",
        ),
        ("/zookeeper/quota/shop/zookeeper_stats", ""),
    ];
    let nodes = nodes.map(|(path, data)| op::create(path, data.to_owned(), CreateMode::Persistent));
    assert_eq!(
        codes(&mut log_in(&mut ensemble, 1, "super:test")?, &nodes)?,
        [OK; 6]
    );
    ensemble.kill_all()?;
    ensemble.start_all()?;
    let next = |path: &str| op::create(path, "", CreateMode::EphemeralSequential);
    for id in 1..=3 {
        let mut shop = log_in(&mut ensemble, id, "shop:secret")?;
        let requests = [next("/shop/"), op::get("/shop"), next("/n"), op::get("/")];
        assert_eq!(codes(&mut shop, &requests)?, [OK, OK, CLOSED, CLOSED]);
        assert_eq!(
            codes(&mut log_in(&mut ensemble, id, "shop:wrong")?, &requests)?,
            [CLOSED, CLOSED, OK, OK]
        );
        let many = codes(&mut shop, &vec![next("/shop/"); 200])?;
        assert_eq!(
            many,
            [&[OK; 9][..], &[ErrorCode::QUOTA_EXCEEDED; 191]].concat()
        );
        shop.close()?;
    }
    ensemble.passed()
}

#[test]
fn only_a_client_that_has_read_the_flags_gets_errors_in_click_houses_form() -> Result<()> {
    let mut ensemble =
        Ensemble::start(&Spec::new(Kind::Ours, 1, 0).setting("clickHouseExtensions=true"))?;
    let mut client = log_in(&mut ensemble, 1, "any:body")?;
    let missing = client::Request::of(&Request::MultiRead(vec![op::get("/none")]));
    for result in [
        MultiResult::Error(ErrorCode::NO_NODE),
        MultiResult::Failed(OpCode::GetData, ErrorCode::NO_NODE),
    ] {
        assert_eq!(client.call(&missing)?.read::<Vec<MultiResult>>()?, [result]);
        assert_eq!(
            codes(&mut client, &[op::get("/keeper/feature_flags")])?,
            [OK]
        );
    }
    ensemble.passed()
}

#[test]
fn without_the_setting_click_houses_operations_are_unknown() -> Result<()> {
    let mut ensemble = Ensemble::start(&Spec::new(Kind::Ours, 1, 0))?;
    let mut client = log_in(&mut ensemble, 1, "any:body")?;
    let remove = Request::RemoveRecursive {
        path: "/a".into(),
        limit: 1,
    };
    let exists = Request::Exists {
        path: "/".into(),
        watch: false,
    };
    for (request, code) in [
        (op::get("/keeper/feature_flags"), ErrorCode::NO_NODE),
        (
            Request::MultiRead(vec![exists]),
            ErrorCode::MARSHALLING_ERROR,
        ),
        (
            Request::Multi(vec![remove.clone()]),
            ErrorCode::MARSHALLING_ERROR,
        ),
        (remove, ErrorCode::UNIMPLEMENTED),
    ] {
        assert_eq!(codes(&mut client, &[request])?, [code]);
    }
    ensemble.passed()
}
