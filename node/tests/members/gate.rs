//! Only the ensemble's servers get in at the quorum port and the election port. The members are at
//! 127.0.0.1, and strangers call from another loopback address.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use node_core::proto::election::{Introduction, Notification, PeerState};
use node_core::proto::quorum::{LearnerInfo, PROTOCOL_VERSION, Packet};
use node_core::zxid::{Epoch, ServerId, Zxid};
use rustix::net::{AddressFamily, SocketType, bind, connect, socket};

use crate::ensemble::Ensemble;

const HOME: Ipv4Addr = Ipv4Addr::LOCALHOST;
const ELSEWHERE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 9);

pub(crate) fn call(from: Ipv4Addr, to: &str) -> TcpStream {
    let socket = socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
    bind(&socket, &SocketAddr::from((from, 0))).unwrap();
    connect(&socket, &to.parse::<SocketAddr>().unwrap()).unwrap();
    socket.into()
}

fn is_answered(mut stream: TcpStream, bytes: &[u8]) -> bool {
    stream
        .set_read_timeout(Some(Duration::from_secs(5)))
        .unwrap();
    stream.write_all(bytes).unwrap();
    matches!(stream.read(&mut [0]), Ok(1))
}

/// Calls the leader's quorum port and the election port of server 1 as server `id`. Returns for
/// each if it answers.
pub(crate) fn answers(ensemble: &Ensemble, id: i64, from: Ipv4Addr) -> [bool; 2] {
    let id = ServerId(id);
    let mut learner = BytesMut::new();
    let info = LearnerInfo {
        id,
        protocol: PROTOCOL_VERSION,
        config_version: Zxid::ZERO,
        wants_master: false,
        identity: None,
    };
    let accepted_epoch = Epoch(0);
    Packet::FollowerInfo {
        accepted_epoch,
        info,
    }
    .encode(&mut learner);
    let introduction = Introduction {
        id: Some(id),
        addresses: vec![(from.to_string(), 1)],
    };
    let vote = Notification {
        state: PeerState::Looking,
        leader: id,
        zxid: Zxid::ZERO,
        round: 1,
        peer_epoch: Epoch(0),
        version: Notification::VERSION,
        config: String::new(),
        card: None,
    };
    let (mut voter, vote) = (BytesMut::from(introduction.encode()), vote.encode());
    voter.put_u32(vote.len() as u32);
    voter.put_slice(&vote);
    let leader = ensemble.leader().unwrap();
    [
        is_answered(call(from, &ensemble.quorum_address(leader)), &learner),
        is_answered(call(from, &ensemble.election_address(1)), &voter),
    ]
}

#[test]
fn a_caller_must_be_a_member_and_come_from_its_host() {
    let mut ensemble = Ensemble::start_with(3, "quorum.allowFrom=\n");
    let member = if ensemble.leader() == Some(3) { 2 } else { 3 };
    assert_eq!(answers(&ensemble, 99, HOME), [false; 2]);
    assert_eq!(answers(&ensemble, member, ELSEWHERE), [false; 2]);
    assert!(!ensemble.metrics(1).contains("{limit=\"unknown_server\"} 0"));
    ensemble.stop(member as usize);
    crate::ensemble::wait("a leader", || ensemble.leader().is_some());
    assert_eq!(answers(&ensemble, member, HOME), [true; 2]);
}

#[test]
fn an_administrator_can_allow_networks_and_hosts() {
    let ensemble = Ensemble::start_with(
        3,
        "quorum.allowFrom=127.0.1.0/24, localhost, 127.0.0.{id}\n",
    );
    assert_eq!(
        answers(&ensemble, 99, Ipv4Addr::new(127, 0, 1, 7)),
        [true; 2]
    );
    assert_eq!(answers(&ensemble, 98, HOME), [true; 2]);
    assert_eq!(answers(&ensemble, 9, ELSEWHERE), [true; 2]);
    assert_eq!(answers(&ensemble, 8, ELSEWHERE), [false; 2]);
}

#[test]
fn silent_strangers_keep_no_server_out() {
    let ensemble = Ensemble::start(3);
    let ports = [
        ensemble.quorum_address(ensemble.leader().unwrap()),
        ensemble.election_address(1),
    ];
    let _silent: Vec<_> = (0..200).map(|n| call(ELSEWHERE, &ports[n % 2])).collect();
    assert_eq!(answers(&ensemble, 99, HOME), [true; 2]);
}

/// Each server is listed with a second address of its machine. The system calls from the first,
/// 127.0.0.1.
#[test]
fn servers_on_secondary_addresses_get_in() {
    for everywhere in [false, true] {
        let mut ensemble = Ensemble::prepared(3);
        for id in 1..=3 {
            ensemble.edit(id, |text| {
                let moved = |text: String, n| {
                    text.replace(&format!(".{n}=127.0.0.1:"), &format!(".{n}=127.0.3.{n}:"))
                };
                (1..=3).fold(text, moved)
                    + &format!("quorum.allowFrom=\nquorumListenOnAllIPs={everywhere}\n")
            });
            ensemble.run(id);
        }
        (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    }
}

/// The member's greeting is late, as after a lost packet. A name is looked up when the first
/// stranger calls.
#[test]
fn strangers_push_no_member_out_of_a_server_that_has_just_started() {
    for host in ["127.0.0.1", "localhost"] {
        let mut ensemble = Ensemble::prepared(3);
        ensemble.edit(1, |text| {
            let text = text.replace("=127.0.0.1:", &format!("={host}:"));
            text.replace(&format!("server.1={host}:"), "server.1=127.0.3.1:")
                + "quorum.allowFrom=\n"
        });
        ensemble.run(1);
        let port = ensemble
            .election_address(1)
            .replace("127.0.0.1", "127.0.3.1");
        crate::ensemble::wait("the port", || TcpStream::connect(&port).is_ok());
        let stays = || {
            let mut member = call(HOME, &port);
            let _silent: Vec<_> = (1..=70)
                .map(|n| call(Ipv4Addr::new(127, 0, 2, n), &port))
                .collect();
            member
                .set_read_timeout(Some(Duration::from_millis(500)))
                .unwrap();
            member
                .read(&mut [0])
                .is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)
        };
        assert!(
            stays() || host == "localhost" && (0..5).any(|_| stays()),
            "{host} is pushed out"
        );
    }
}
