//! With `leaderServes=no`, clients work through the followers. Our leader still answers probes and
//! the superuser.

use std::process::Command;

use anyhow::{Result, ensure};
use e2e::client::Client;
use e2e::client::flags::PERSISTENT;
use e2e::servers::{Ensemble, Kind, four_letter_word};
use e2e::tools;
use node_client::ErrorCode;

use super::{TIMEOUT, create, expect, pairs, spec, start};

#[test]
fn a_leader_that_does_not_serve_leaves_the_clients_to_its_followers() -> Result<()> {
    let _beside = crate::beside("leaderServes=no");
    for pair in pairs() {
        let mut ensemble = Ensemble::prepare(&spec(*pair).setting("leaderServes=no"))?;
        let [follower, _, leader] = start(&mut ensemble)?;
        let mut client = Client::connect(follower, TIMEOUT)?;
        expect(&mut client, &create("/a", PERSISTENT), ErrorCode::OK)?;
        ensure!(Client::connect(leader, TIMEOUT).is_err());
        ensure!(Client::open(leader, TIMEOUT, Some(client.session())).is_err());
        ensure!(four_letter_word(leader, "isro")? == "null");
        expect(&mut client, &create("/b", PERSISTENT), ErrorCode::OK)?;
        if pair[1] == Kind::Ours {
            ensure!(ensemble.leader() == Some(3));
            administer(&leader.to_string())?;
        }
        ensemble.passed()?;
    }
    Ok(())
}

/// Does what Kubernetes and the operator do.
fn administer(leader: &str) -> Result<()> {
    let probe = Command::new(tools::node()?)
        .args(["ready", leader])
        .output()?;
    ensure!(probe.status.success(), "{probe:?}");
    tokio::runtime::Runtime::new()?.block_on(async {
        let builder = node_client::Client::builder().digest("super", "secret");
        builder.connect(leader).await?.sync("/").await?;
        Ok(())
    })
}
