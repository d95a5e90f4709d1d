//! A rollout over a hundred observers with `zookeeper-operator local`, TLS and the default share.
//! Its time is reported, and not judged.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::needs;
use e2e::operator::{Manifest, Operator, Status};
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use node_client::{Client, State};
use tokio::runtime::Runtime;

const OBSERVERS: u32 = 100;
/// Kazoo's default.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

#[test]
fn a_rollout_reaches_a_hundred_observers_and_ends_no_session() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("a rollout over a hundred observers with TLS");
    // The members and the operator use TLS, and the sessions do without.
    let mut manifest = Manifest {
        tls: Some("{clients: Optional}".into()),
        ..Manifest::new(3, OBSERVERS)
    };
    let mut operator = Operator::start(&manifest, Kind::Ours)?;
    let status = at_rest(&mut operator, &manifest)?;
    let runtime = Runtime::new()?;
    let hosts = Vec::from_iter(status.serving().iter().map(ToString::to_string));
    // Each list has neighbours, which restart together, and a voter for that moment.
    let connect = |near: &[String]| {
        let list = format!("{},{}", near.join(","), hosts[0]);
        let builder = Client::builder().session_timeout(SESSION_TIMEOUT);
        runtime.block_on(builder.connect(&list))
    };
    let clients: Vec<Client> = hosts[3..]
        .chunks(4)
        .map(connect)
        .collect::<Result<_, _>>()?;

    let (before, begun) = (operator.pids()?, Instant::now());
    // `local` has no images. A setting changes the template in the same way.
    manifest.config.insert("maxClientCnxns".into(), 70);
    operator.edit(&manifest)?;
    at_rest(&mut operator, &manifest)?;
    say(format!("the rollout: {:.1?}", begun.elapsed()));

    let after = operator.pids()?;
    let has_restarted = |(id, pid)| before.get(id) != Some(pid);
    ensure!(after.iter().all(has_restarted), "{before:?}, {after:?}");
    for client in &clients {
        // Only a server that takes the session back shows that it has lasted.
        wait_for("a session to go on", MAX_WAIT, || {
            let state = client.state();
            ensure!(!matches!(state, State::Ended(_)), "{state:?}");
            Ok(matches!(state, State::Connected(_)).then_some(()))
        })?;
    }
    operator.passed()
}

fn at_rest(operator: &mut Operator, manifest: &Manifest) -> Result<Status> {
    let is_done = |it: &Status| {
        let all_serve = it.serving().len() == (manifest.voters + manifest.observers) as usize;
        it.at_rest && all_serve && it.manifest.config == manifest.config
    };
    wait_for("all members", Duration::from_secs(450), || {
        Ok(operator.status()?.filter(is_done))
    })
}
