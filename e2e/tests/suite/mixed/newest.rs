//! Apache's newest release as a second judge. With `ZK_E2E_APACHE`, every other test runs against
//! it, too.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::check::{SUPER, SUPER_DIGEST, tree};
use e2e::client::{Client, Request};
use e2e::config::Role;
use e2e::needs;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, four_letter_word};
use e2e::tools::APACHE_NEWEST;
use e2e::writers::{Writers, stop_and_check};
use node_client::{Acl, CreateMode, CreateOptions, Id, op, perms};

use super::SESSIONS;
use super::moving::pass_the_lead_to;

#[test]
fn nothing_is_lost_when_leaders_of_either_kind_are_killed() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("killed leaders, with Apache's newest release");
    let voters = [Kind::Ours, Kind::Apache, Kind::Ours].map(|kind| (kind, Role::Voter));
    let spec = Spec::mixed(voters.into()).apache(APACHE_NEWEST);
    let mut ensemble = Ensemble::prepare(&spec)?;
    super::start_under_server_3(&mut ensemble)?;
    let srvr = four_letter_word(ensemble.server(2).address(), "srvr")?;
    ensure!(
        srvr.contains(&format!("version: {APACHE_NEWEST}-")),
        "{srvr}"
    );
    let writers = Writers::start(&ensemble.addresses(), SESSIONS)?;
    for _ in 0..5 {
        writers.wait_progress(20, MAX_WAIT)?;
        pass_the_lead_to(&mut ensemble, 2)?;
        writers.wait_progress(20, MAX_WAIT)?;
        ensemble.server(2).kill()?;
        writers.wait_progress(20, MAX_WAIT)?;
        ensemble.start_all()?;
        ensure!(ensemble.wait_leader()? != 2, "Apache's server leads again");
    }
    stop_and_check(writers, &ensemble.addresses())?;
    ensemble.passed()
}

/// Each server is killed, so the next one reads both its snapshot and its log.
#[test]
fn each_kind_opens_the_files_of_the_other() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("one data directory, with Apache's newest release");
    let spec = Spec::new(Kind::Ours, 1, 0)
        .apache(APACHE_NEWEST)
        .java(&["-Xmx128m", "-Dzookeeper.extendedTypesEnabled=true"])
        .setting("extendedTypesEnabled=true\nsnapCount=20\npreAllocSize=64")
        .setting(SUPER_DIGEST);
    let (mut ensemble, mut written) = (Ensemble::prepare(&spec)?, None);
    for (turn, kind) in [Kind::Ours, Kind::Apache, Kind::Ours]
        .into_iter()
        .enumerate()
    {
        ensemble.server(1).kind = kind;
        ensemble.start_all()?;
        let address = ensemble.server(1).address();
        let read = || -> Result<_> {
            let mut found = tree(address)?;
            // Each server writes these when it starts.
            found.retain(|path, _| path.starts_with("/turn"));
            Ok(found)
        };
        if let Some(written) = &written {
            let found = read()?;
            ensure!(found == *written, "{kind:?} reads another tree");
            say(format!("{kind:?} has read all {} nodes", found.len()));
        }
        let mut client = Client::connect(address, Duration::from_secs(40))?;
        client.authenticate(SUPER)?;
        for request in (0..10).flat_map(|n| one_of_each(&format!("/turn-{turn}-{n}"))) {
            let code = client.call(&Request::of(&request.clone()))?.err;
            ensure!(code == 0, "{request:?} fails with {code}");
        }
        written = Some(read()?);
        ensemble.kill_all()?;
    }
    ensemble.passed()
}

/// Every kind of node and of change, below a new node.
fn one_of_each(top: &str) -> Vec<node_client::Request> {
    let below = |name| format!("{top}/{name}");
    let id = Id {
        scheme: "ip".into(),
        id: "127.0.0.0/8".into(),
    };
    let (perms, hour) = (perms::READ, Duration::from_secs(3600));
    let with_ttl = CreateOptions::from(CreateMode::PersistentTtl).ttl(hour);
    vec![
        op::create(top, "data", CreateMode::Persistent),
        op::create(&below("ephemeral-"), "", CreateMode::EphemeralSequential),
        op::create(&below("container"), "", CreateMode::Container),
        op::create(&below("ttl"), "", with_ttl),
        node_client::Request::Multi(vec![
            op::create(&below("gone"), "", CreateMode::Persistent),
            op::set(top, "other data", Some(0)),
            op::delete(&below("gone"), None),
        ]),
        node_client::Request::SetAcl {
            path: top.into(),
            acl: vec![Acl { perms, id }].into(),
            version: 0,
        },
    ]
}
