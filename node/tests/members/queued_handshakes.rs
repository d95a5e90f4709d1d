//! Handshakes that wait in a server while their client goes on elsewhere.

use std::fs::File;
use std::io::{Read, Write};
use std::time::Duration;

use bytes::BytesMut;
use node_core::proto::client::Request;

use crate::ensemble::{Ensemble, TIMEOUT, wait, write_request};
use crate::time::pace;

/// The client sends a delete behind its handshake, gets no answer, and creates the node through
/// another server. The first server does not see the end of its connection: that is lost, or waits
/// behind more requests.
#[test]
fn a_write_behind_a_handshake_that_waited_for_the_disk_does_not_follow_later_writes() {
    const BOTH_ANSWERS_BYTES: usize = 41 + 20;
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let session = ensemble.client(leader).session;
    let (path, text) = ensemble.hang_configuration(follower);
    assert_eq!(ensemble.reconfigure(leader).unwrap(), 0);
    // The open succeeds once the follower reads the file, so from now on the follower waits.
    let mut settings = File::options().write(true).open(path).unwrap();

    let (path, mut frame) = ("/a".to_owned(), BytesMut::new());
    let delete = Request::Delete { path, version: -1 };
    write_request(1, &delete, &mut frame);
    let handshakes = || ensemble.count(follower, "connection_revalidate_count");
    let mut call = ensemble.call_back(follower, &session, false);
    call.set_read_timeout(Some(TIMEOUT)).unwrap();
    call.write_all(&frame).unwrap();
    wait("the handshake is read", || handshakes() == 1);
    // The server counts on clients that wait for a while before they give up.
    pace(Duration::from_millis(300));
    let mut client = ensemble.client_of(leader, session).unwrap();
    assert_eq!(client.create("/a").unwrap(), 0);

    settings.write_all(&text).unwrap();
    drop(settings);
    // A closed connection is an answer, too.
    let _ = call.read_exact(&mut [0; BOTH_ANSWERS_BYTES]);
    let exists = ensemble.client(leader).exists("/a").unwrap();
    assert!(exists, "the delete was carried out after the create");
}
