//! The owner of the election port, with connections on loopback.

use node_core::peer::effect::Input;
use node_core::proto::election::PeerState;
use node_core::zxid::{Epoch, Zxid};

use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::*;
use crate::inbox::Message;

const TWO: ServerId = ServerId(2);

fn election() -> (ElectionPort, mpsc::UnboundedReceiver<Message>) {
    let (driver, reports) = mpsc::unbounded_channel();
    let (events, _) = mpsc::unbounded_channel();
    let election = ElectionPort {
        my_id: ServerId(1),
        known: addresses::Addresses::new(Arc::new(|_| Ok(vec![]))),
        dial: Box::new(|_, _| Box::pin(std::future::pending())),
        own_addresses: vec![],
        peers: BTreeMap::new(),
        voters: vec![],
        uses_sightings: false,
        ack_timeout: Duration::from_millis(limits::PEER_UNACKNOWLEDGED_MS),
        report: Report::new(driver),
        events,
        connections: 0,
    };
    (election, reports)
}

/// The caller's end of a connection, and ours.
async fn connection() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let caller = TcpStream::connect(listener.local_addr().unwrap());
    let (caller, accepted) = tokio::join!(caller, listener.accept());
    (caller.unwrap(), accepted.unwrap().0)
}

/// Lets server 2 call. Returns its end of the connection.
async fn call(election: &mut ElectionPort) -> TcpStream {
    let (caller, accepted) = connection().await;
    election.keep(TWO, Wire::Plain(accepted), BytesMut::new());
    caller
}

fn links(reports: &mut mpsc::UnboundedReceiver<Message>) -> Vec<bool> {
    let mut links = Vec::new();
    while let Ok(message) = reports.try_recv() {
        if let Message::Peer(Input::ElectionLink { up, .. }) = message {
            links.push(up);
        }
    }
    links
}

/// Found by random faults on real processes: a server that had been cut off for a while dialled in
/// vain and was called in the meantime. It then took the caller for unreachable for ever.
#[tokio::test]
async fn a_call_in_vain_says_nothing_of_a_connection_that_came_meanwhile() {
    let (mut election, mut reports) = election();
    let dial = tokio::spawn(std::future::pending());
    election.peers.entry(TWO).or_default().dialling = Some(dial);
    let _caller = call(&mut election).await;
    election.dialled(TWO, Err(std::io::ErrorKind::TimedOut.into()));
    assert_eq!(links(&mut reports), [true]);

    // Without a connection the peer is unreachable.
    election.lost(TWO, 1);
    election.dialled(TWO, Err(std::io::ErrorKind::TimedOut.into()));
    assert_eq!(links(&mut reports), [false, false]);
}

#[tokio::test]
async fn a_call_that_was_given_up_is_no_link_and_replaces_none() {
    let (mut election, mut reports) = election();
    let mut live = call(&mut election).await;
    let (caller, mut accepted) = connection().await;
    drop(caller);
    assert_eq!(accepted.read(&mut [0]).await.unwrap(), 0);
    election.keep(TWO, Wire::Plain(accepted), BytesMut::new());
    assert_eq!(links(&mut reports), [true]);
    election.send(TWO, &vote(1));
    assert_eq!(heard(&mut live).await, vote(1));
}

#[test]
fn an_announced_address_gets_one_try_unless_there_is_no_other() {
    let at = |host: &str| (host.to_owned(), 3888);
    let mut peer = Peer {
        announced: vec![at("inside")],
        ..Peer::default()
    };
    assert_eq!(peer.next_addresses(), [at("inside")]);
    peer.addresses = vec![at("outside")];
    assert_eq!(peer.next_addresses(), [at("outside"), at("inside")]);
    assert_eq!(peer.next_addresses(), [at("outside")]);
}

/// The call back may have gone to an old address, or been lost.
#[tokio::test]
async fn a_server_that_does_not_call_back_is_called_again() {
    let (mut election, _reports) = election();
    let list = "server.1=a:1:2:participant\nserver.2=b:1:2:participant";
    election.set_members(&QuorumConfig::parse(list).unwrap());
    let calls_after = |election: &mut ElectionPort, ms| {
        election.call_all(Instant::now() + Duration::from_millis(ms));
        election.peers[&TWO].dialling.is_some()
    };
    let (_caller, accepted) = connection().await;
    election.dialled(TWO, Ok((Wire::Plain(accepted), BytesMut::new())));
    assert!(!calls_after(&mut election, 0));
    assert!(calls_after(&mut election, limits::ELECTION_CALL_BACK_MS));

    let _caller = call(&mut election).await;
    election.dialled(TWO, Err(std::io::ErrorKind::TimedOut.into()));
    assert!(!calls_after(&mut election, limits::ELECTION_CALL_BACK_MS));
}

#[tokio::test]
async fn a_probe_is_answered_and_takes_the_place_of_no_vote() {
    let (mut election, mut reports) = election();
    let (events, mut happened) = mpsc::unbounded_channel();
    election.events = events;
    let mut peer = call(&mut election).await;
    election.send(TWO, &vote(1));
    election.probe(TWO, Probe::Question);
    let (mut input, mut messages) = (BytesMut::new(), Vec::new());
    while messages.len() < 2 {
        match decode_frame(&mut input).unwrap() {
            Some(message) => messages.push(message),
            None => assert_ne!(peer.read_buf(&mut input).await.unwrap(), 0),
        }
    }
    let question = Probe::Question.encode(limits::PROBE_BYTES);
    assert_eq!(messages, [vote(1).encode(), question.clone()]);
    assert!(Notification::decode(question.clone()).is_err());

    for message in [Probe::Answer.encode(0), question] {
        peer.write_u32(message.len() as u32).await.unwrap();
        peer.write_all(&message).await.unwrap();
    }
    assert!(matches!(happened.recv().await, Some(Event::Probed(TWO))));
    let last = std::iter::from_fn(|| reports.try_recv().ok()).last();
    assert!(matches!(
        last,
        Some(Message::Peer(Input::ProbeAnswered(TWO)))
    ));
}

fn vote(round: i64) -> Notification {
    Notification {
        state: PeerState::Looking,
        leader: ServerId(1),
        zxid: Zxid::ZERO,
        round,
        peer_epoch: Epoch(0),
        version: Notification::VERSION,
        config: String::new(),
        card: None,
    }
}

async fn heard(stream: &mut TcpStream) -> Notification {
    let mut input = BytesMut::new();
    loop {
        if let Some(message) = decode_frame(&mut input).unwrap() {
            return Notification::decode(message).unwrap();
        }
        assert_ne!(stream.read_buf(&mut input).await.unwrap(), 0);
    }
}

/// An emptied server 2 took an old vote of server 1, from its very first election, for its present
/// state.
#[tokio::test]
async fn a_new_connection_says_nothing_of_the_past() {
    let (mut election, _reports) = election();
    let mut first = call(&mut election).await;
    election.send(TWO, &vote(1));
    assert_eq!(heard(&mut first).await, vote(1));
    election.lost(TWO, 1);
    election.send(TWO, &vote(2));

    let mut second = call(&mut election).await;
    // A message that waits would be sent now.
    tokio::task::yield_now().await;
    election.send(TWO, &vote(3));
    assert_eq!(heard(&mut second).await, vote(3));
}
