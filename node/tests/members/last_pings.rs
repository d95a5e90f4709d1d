//! The last ping on a connection that ends.

use std::fs::File;
use std::io::Write;
use std::time::Duration;

use crate::ensemble::Ensemble;
use crate::time::outlast;

/// The follower answers the client while it waits for its disk, and then the connection ends. The
/// leader's pings have queued up before the news of that end. The answers to them must not tell the
/// leader that the client was silent.
#[test]
fn a_follower_that_is_behind_reports_the_last_ping_of_a_closed_connection() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut client = ensemble.client_for(follower, 6000);
    let mut silent = ensemble.client_for(leader, 6200);
    outlast(Duration::from_millis(5500));
    let (path, text) = ensemble.hang_configuration(follower);
    assert_eq!(ensemble.reconfigure(leader).unwrap(), 0);
    // The open succeeds once the follower reads the file, so from now on the follower waits.
    let mut settings = File::options().write(true).open(path).unwrap();
    client.ping().unwrap();
    assert_eq!(client.answer().unwrap(), 0);

    // When this session ends, the leader has just sent a ping, and only waits for the follower to
    // end the other one.
    assert!(silent.answer().is_err());
    // The follower may have closed the connection already.
    let _ = client.fall_silent();
    assert!(client.answer().is_err());
    settings.write_all(&text).unwrap();
    drop(settings);

    outlast(Duration::from_millis(500));
    let back = ensemble.client_of(leader, client.session.clone()).unwrap();
    assert_eq!(back.session.id, client.session.id, "it had more time");
}
