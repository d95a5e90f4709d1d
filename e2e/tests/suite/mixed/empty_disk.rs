//! One of our servers loses its disk in the ensemble's first epoch, and then receives old votes
//! from Apache's servers.

use std::time::Duration;

use anyhow::{Result, bail};
use e2e::config::Role;
use e2e::relay::Way;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use e2e::writers::{Writers, stop_and_check};

use super::SESSIONS;

/// Longer than two servers need to elect a leader, which takes about a second.
const ELECTION: Duration = Duration::from_secs(3);

/// Server 3 leads. Server 2 does not receive its last writes, and server 1 loses them with its
/// disk. So these two must not elect a leader without server 3. But Apache's servers repeat their
/// last vote on each new connection, and here it says "looking, with no history".
#[test]
fn an_emptied_server_does_not_take_old_votes_for_a_new_ensemble() -> Result<()> {
    let _beside =
        crate::beside("one of our servers loses its disk and receives old votes from Apache's");
    let members = vec![
        (Kind::chosen()?, Role::Voter),
        (Kind::Apache, Role::Voter),
        (Kind::Apache, Role::Voter),
    ];
    let mut ensemble = Ensemble::prepare(&Spec::mixed(members))?;
    let port = ensemble.server(3).ports.quorum;
    let (one, two) = (ensemble.relay(1, port)?, ensemble.relay(2, port)?);
    super::start_under_server_3(&mut ensemble)?;
    let writers = Writers::start(&[ensemble.server(3).address()], SESSIONS)?;
    writers.wait_progress(20, MAX_WAIT)?;

    two.set(Way::Mute);
    writers.wait_progress(20, MAX_WAIT)?;
    one.set(Way::Mute);
    ensemble.server(1).kill()?;
    super::lose_data(&mut ensemble, 1)?;
    let calls = one.calls();
    ensemble.server(1).start()?;
    wait_for("server 1 to learn that server 3 leads", MAX_WAIT, || {
        Ok((one.calls() > calls).then_some(()))
    })?;
    ensemble.server(3).kill()?;
    if let Ok(leader) = wait_for("a leader", ELECTION, || Ok(ensemble.leader())) {
        bail!("server {leader} leads, but does not have the last writes");
    }

    one.set(Way::Open);
    two.set(Way::Open);
    ensemble.server(3).start()?;
    writers.set_addresses(&ensemble.addresses());
    writers.wait_progress(20, MAX_WAIT)?;
    ensemble.wait_serving()?;
    wait_for("server 1 to vote again", MAX_WAIT, || {
        let srvr = ensemble.server(1).srvr();
        Ok(srvr.filter(|srvr| srvr.mode != "observer").map(drop))
    })?;
    stop_and_check(writers, &ensemble.addresses())?;
    ensemble.passed()
}
