//! Answers of the client port.

use std::fs::File;
use std::io::Write;
use std::time::{Duration, Instant};

use node_core::member::session;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::AclList;

use crate::ensemble::{Ensemble, Session, wait};
use crate::time::{let_notice, pace};

#[test]
fn envi_tells_clients_the_version_whether_the_server_serves_or_not() {
    let mut ensemble = Ensemble::prepared(3);
    ensemble.run(1);
    wait("an answer", || !ensemble.ask(1, "envi").is_empty());
    let answer = ensemble.ask(1, "envi");
    assert!(!ensemble.serves(1), "it is alone");
    assert!(
        answer.starts_with("Environment:\nzookeeper.version=3.9.7-"),
        "{answer}"
    );
    assert!(answer.contains("\nos.name=Linux\n"), "{answer}");
}

#[test]
fn dirs_tells_the_size_of_snapshots_and_log() {
    let ensemble = Ensemble::start(1);
    let answer = ensemble.ask(1, "dirs");
    let sizes: Vec<&str> = answer.lines().collect();
    let size = |at: usize, name| sizes[at].strip_prefix(name).unwrap().parse::<u64>();
    assert!(size(0, "datadir_size: ").unwrap() > 0, "{answer}");
    assert!(size(1, "logdir_size: ").unwrap() > 0, "{answer}");
}

/// A leader, ours or Apache's, never gets a request that it could not decode.
#[test]
fn a_write_that_cannot_be_read_is_answered_by_its_own_server_and_in_its_turn() {
    let ensemble = Ensemble::start(3);
    let follower = (1..=3).find(|id| Some(*id) != ensemble.leader()).unwrap();
    let mut client = ensemble.client(follower);
    client.ask_for("/a").unwrap();
    client
        .send_body(OpCode::Create, b"\0\0\0\x7fno path")
        .unwrap();
    client.ask_for("/b").unwrap();
    let answers: Vec<i32> = (0..3).map(|_| client.answer().unwrap()).collect();
    assert_eq!(answers, [0, ErrorCode::MARSHALLING_ERROR.0, 0]);
    let zxid = |id: usize| {
        let answer = ensemble.ask(id, "srvr");
        answer
            .lines()
            .find(|line| line.starts_with("Zxid"))
            .unwrap()
            .to_owned()
    };
    // One session and two nodes.
    assert_eq!(zxid(follower), "Zxid: 0x100000003");
}

/// Only a `multi` may contain `check`, and only servers may use the others.
#[test]
fn a_request_that_is_not_for_clients_is_answered_in_its_turn() {
    let ensemble = Ensemble::start(3);
    for op in [
        OpCode::Check,
        OpCode::CreateSession,
        OpCode::DeleteContainer,
    ] {
        let mut client = ensemble.client(1);
        let path = format!("/{op:?}");
        client.ask_for(&path).unwrap();
        client.send_body(op, b"").unwrap();
        let answers = [client.answer().ok(), client.answer().ok()];
        assert_eq!(
            answers,
            [Some(0), Some(ErrorCode::UNIMPLEMENTED.0)],
            "{op:?}"
        );
        assert!(client.answer().is_err(), "it is closed then");
    }
}

#[test]
fn a_time_to_live_needs_a_mode_that_has_one() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let mut create = |flags, ttl| {
        client.send(&Request::Create(CreateRequest {
            op: OpCode::CreateTtl,
            path: "/a".into(),
            data: None,
            acl: AclList::open(),
            flags,
            ttl,
        }))?;
        client.answer()
    };
    for (flags, ttl) in [(0, -1), (0, 1000), (1, -1), (5, -1)] {
        let code = create(flags, ttl).unwrap();
        assert_eq!(code, ErrorCode::BAD_ARGUMENTS.0, "{flags} {ttl}");
    }
    assert_eq!(create(5, 1000).unwrap(), 0);
}

#[test]
fn a_wrong_password_ends_nobody_else_s_connection() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    let password = vec![0; 16].into();
    let guessed = Session {
        password,
        ..client.session
    };
    let stranger = ensemble.client_of(1, guessed).unwrap();
    assert_eq!(stranger.session.id.0, 0, "it is refused");
    assert_eq!(client.create("/a").unwrap(), 0);
}

/// Reconnects with the password that Apache derives from the session's id. Returns true if the
/// server accepts it.
fn is_guessed(ensemble: &Ensemble, server: usize, session: &Session) -> bool {
    let password = session::apaches_password(session.id).to_vec().into();
    let guessed = Session {
        password,
        ..*session
    };
    ensemble.client_of(server, guessed).unwrap().session.id == session.id
}

#[test]
fn with_a_secret_a_password_cannot_be_derived_from_the_session_id() {
    let mut ensemble = Ensemble::start_with(3, "apacheSessionPasswords=true\n");
    let before = ensemble.client(1).session;
    assert!(is_guessed(&ensemble, 2, &before), "as with Apache's");
    // The secret is introduced on one server after the other. The last one does not have it yet.
    for id in [1, 2] {
        ensemble.edit(id, |text| text.replace("apacheSessionPasswords=true", ""));
        ensemble.configure(id, "sessionSecret=drawn-by-chance-0\n");
        ensemble.stop(id);
        ensemble.run(id);
        ensemble.wait_until_serving(id);
    }
    let session = ensemble.client(1).session;
    assert!(!is_guessed(&ensemble, 2, &session));
    // This client names no zxid. A later session on the third server shows that it has caught up.
    ensemble.client(3);
    let client = |id, session: &Session| ensemble.client_of(id, session.clone());
    assert!(client(3, &session).is_err(), "it sends it to the others");
    assert_eq!(client(2, &session).unwrap().session.id, session.id);
    assert_eq!(client(2, &before).unwrap().session.id, before.id);
}

#[test]
fn a_half_closed_client_still_gets_the_answer_to_its_last_write() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/a").unwrap(), 0);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    client.ask_for("/last").unwrap();
    client.fall_silent().unwrap();
    let_notice(Duration::from_millis(300));
    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    assert_eq!(client.answer().ok(), Some(0));
    assert!(client.answer().is_err(), "it is closed then");
}

/// The server was suspended. When it looks at the handshake, the client has long found another
/// server.
#[test]
fn a_handshake_abandoned_before_the_server_saw_it_takes_no_session() {
    let ensemble = Ensemble::start(3);
    let mut client = ensemble.client(1);
    for id in 1..=3 {
        drop(ensemble.call_back(id, &client.session, true));
        // The answer to this write comes after the handshake was dealt with.
        assert_eq!(ensemble.client(id).create(&format!("/{id}")).unwrap(), 0);
        assert!(client.exists("/1").unwrap_or(false), "{id}");
    }
}

#[test]
fn a_handshake_abandoned_while_the_server_was_busy_takes_no_session() {
    let ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let mut client = ensemble.client(leader);
    let (path, text) = ensemble.hang_configuration(follower);
    assert_eq!(ensemble.reconfigure(leader).unwrap(), 0);
    // The open succeeds once the follower reads the file, so from now on the follower waits.
    let mut settings = File::options().write(true).open(path).unwrap();
    let call = ensemble.call_back(follower, &client.session, false);
    let handshakes = || ensemble.count(follower, "connection_revalidate_count");
    wait("the handshake is read", || handshakes() == 1);
    drop(call);
    let_notice(Duration::from_millis(200));
    settings.write_all(&text).unwrap();
    drop(settings);
    assert_eq!(ensemble.client(follower).create("/a").unwrap(), 0);
    assert_eq!(client.create("/b").unwrap(), 0, "it keeps its session");
}

#[test]
fn with_grace_a_session_outlives_its_timeout_after_its_server_has_gone() {
    let mut ensemble = Ensemble::start_with(3, "sessionGrace=100\n");
    let leader = ensemble.leader().unwrap();
    let follower = leader % 3 + 1;
    let session = ensemble.client_for(follower, 1000).session;
    ensemble.stop(follower);
    crate::time::outlast(Duration::from_secs(4));
    let again = ensemble.client_of(leader, session.clone()).unwrap();
    assert_eq!(again.session.id, session.id);
}

/// The client has sent more requests at once than its server reads ahead, so its pings wait behind
/// them.
#[test]
fn a_client_that_slowly_reads_many_answers_keeps_its_session() {
    const TIMEOUT_MS: i32 = 2000;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client_for(1, TIMEOUT_MS);
    assert_eq!(client.create("/a").unwrap(), 0);
    let (path, watch) = ("/a".into(), false);
    client
        .send_often(&Request::GetData { path, watch }, 50_000)
        .unwrap();
    let begin = Instant::now();
    while begin.elapsed() < Duration::from_millis(3 * TIMEOUT_MS as u64) {
        for _ in 0..10 {
            let answer = client.answer();
            assert_eq!(answer.ok(), Some(0), "after {:?}", begin.elapsed());
        }
        pace(Duration::from_millis(20));
    }
}

/// The client's pings wait behind its requests, and those wait behind one long answer.
#[test]
fn a_client_that_slowly_reads_one_answer_keeps_its_session() {
    const TIMEOUT_MS: i32 = 4000;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client_for(1, TIMEOUT_MS);
    client.take_little_at_once().unwrap();
    assert_eq!(client.create("/a").unwrap(), 0);
    let get = || Request::GetData {
        path: "/a".into(),
        watch: false,
    };
    // The longest possible answer.
    let read = Request::MultiRead((0..400).map(|_| get()).collect());
    client.send_often(&read, 2).unwrap();
    client.send_often(&get(), 4_000).unwrap();
    let begin = Instant::now();
    while begin.elapsed() < Duration::from_millis(3 * TIMEOUT_MS as u64) {
        let read = client.read_some(20_000);
        assert!(read.is_ok_and(|n| n > 0), "after {:?}", begin.elapsed());
        client.ping().unwrap();
        pace(Duration::from_millis(40));
    }
    let same = ensemble.client_of(1, client.session.clone()).unwrap();
    assert_eq!(same.session.id, client.session.id);
}

/// It reads nothing, and its pings come behind a request that is longer than what the server reads
/// ahead.
#[test]
fn a_client_that_pings_behind_a_long_request_keeps_its_session() {
    const TIMEOUT_MS: i32 = 2000;
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client_for(1, TIMEOUT_MS);
    client.take_little_at_once().unwrap();
    let long = |path: &str, len| {
        Request::Create(CreateRequest {
            op: OpCode::Create,
            path: path.into(),
            data: Some(vec![7; len].into()),
            acl: AclList::open(),
            flags: 0,
            ttl: -1,
        })
    };
    client.send(&long("/a", 1_000_000)).unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    for _ in 0..20 {
        client.ask_for_data("/a").unwrap();
    }
    client.send(&long("/b", 100_000)).unwrap();
    let begin = Instant::now();
    while begin.elapsed() < Duration::from_millis(3 * TIMEOUT_MS as u64) {
        if client.ping().is_err() {
            break;
        }
        pace(Duration::from_millis(200));
    }
    let same = ensemble.client_of(1, client.session.clone()).unwrap();
    assert_eq!(same.session.id, client.session.id, "it has ended");
}
