//! A server lets some clients go if the superuser or the AdminServer asks, and `srvr` counts those
//! that are left.

use std::time::{Duration, Instant};

use node_core::proto::client::{Request, Response};
use node_core::proto::code::ErrorCode;
use node_core::replica::acl::digest_id;
use serde_json::{Value, json};
use zoo::usage::Usage;

use crate::admin::{http, start};
use crate::ensemble::{Client, Ensemble, wait};
use crate::shipping::{ask, superuser};

#[test]
fn the_oldest_clients_go_and_keep_their_sessions_and_the_superuser_stays() {
    let ensemble = Ensemble::start_with(3, &with_superuser(""));
    let mut root = superuser(&ensemble, 1);
    let mut clients: Vec<Client> = (0..4).map(|_| ensemble.client(1)).collect();
    wait_for_sessions(&ensemble, 1, Some(4));
    let shed = |client: &mut Client, count| {
        ask(
            client,
            &Request::ShedClients {
                count,
                newest: false,
            },
        )
    };
    assert_eq!(shed(&mut clients[0], 1), Err(ErrorCode::NO_AUTH));
    assert_eq!(shed(&mut root, -1), Err(ErrorCode::BAD_ARGUMENTS));
    assert_eq!(shed(&mut root, 2), Ok(Response::Number(2)));
    wait_for_sessions(&ensemble, 1, Some(2));
    let served = Vec::from_iter(clients.iter_mut().map(|it| it.exists("/").is_ok()));
    assert_eq!(served, [false, false, true, true]);
    let back = ensemble.client_of(2, clients[0].session.clone()).unwrap();
    assert_eq!(back.session.id, clients[0].session.id);
    assert_eq!(shed(&mut root, i32::MAX), Ok(Response::Number(2)));
    wait_for_sessions(&ensemble, 1, Some(0));
    assert!(root.exists("/").unwrap());
}

#[test]
fn the_newest_go_on_request_once_they_had_time_to_log_in() {
    let ensemble = Ensemble::start_with(3, &with_superuser(""));
    let (mut old, mut new) = (ensemble.client(1), ensemble.client(1));
    let (since, mut root) = (Instant::now(), superuser(&ensemble, 1));
    wait("that time", || since.elapsed() > Duration::from_millis(500));
    let newest = Request::ShedClients {
        count: 1,
        newest: true,
    };
    assert_eq!(ask(&mut root, &newest), Ok(Response::Number(1)));
    wait_for_sessions(&ensemble, 1, Some(1));
    assert!(new.exists("/").is_err() && old.exists("/").is_ok());
}

#[test]
fn a_local_session_stays_and_a_leader_that_takes_no_clients_says_so() {
    let settings = with_superuser("localSessionsEnabled=true\nleaderServes=no\n");
    let ensemble = Ensemble::start_with(3, &settings);
    let leader = ensemble.leader().unwrap();
    wait_for_sessions(&ensemble, leader, None);
    let follower = leader % 3 + 1;
    let (mut local, mut root) = (ensemble.client(follower), superuser(&ensemble, follower));
    let all = Request::ShedClients {
        count: 9,
        newest: false,
    };
    assert_eq!(ask(&mut root, &all), Ok(Response::Number(0)));
    wait("its reads count", || {
        let mut reader = ensemble.client(follower);
        (0..50).for_each(|_| assert!(reader.exists("/").unwrap()));
        let usage = Usage::parse(&ensemble.ask(follower, "srvr")).unwrap();
        usage.reads_per_s > 0 && usage.memory_bytes > 0
    });
    assert!(local.exists("/").unwrap());
}

#[test]
fn the_admin_server_sheds_a_percentage_as_apaches_does() {
    let (ensemble, ports) = start(1, "");
    let mut clients: Vec<Client> = (0..4).map(|_| ensemble.client(1)).collect();
    let call = |method: &str, login: &str, body: &str| {
        // The helper ends the head with a line break, which here follows the body.
        let rest = format!("{login}Content-Length: {}\r\n\r\n{body}", body.len() + 2);
        let (head, body) = http(ports[0], &format!("{method} /commands/shed"), &rest);
        (
            head[9..12].to_owned(),
            serde_json::from_slice::<Value>(&body).unwrap(),
        )
    };
    let (login, half) = ("Authorization: digest a:b\r\n", r#"{"percentage": 50}"#);
    assert_eq!(call("POST", "", half).0, "401");
    assert_eq!(call("GET", login, half).0, "405");
    for bad in [
        "",
        "[",
        "{}",
        r#"{"percentage": 101}"#,
        r#"{"percentage": -1}"#,
        r#"{"percentage": "x"}"#,
    ] {
        assert_eq!(call("POST", login, bad).0, "400", "{bad}");
    }
    assert_eq!(
        call("POST", login, r#"{"percentage": 0}"#).1["connections_shed"],
        0
    );
    let answer = json!({"command": "shed_connections", "error": null, "connections_shed": 2, "percentage_requested": 50});
    assert_eq!(call("POST", login, half), ("200".into(), answer));
    wait("two have left", || {
        ensemble.ask(1, "cons").matches("sid=").count() == 2
    });
    assert!(clients[0].exists("/").is_err() && clients[3].exists("/").is_ok());
}

#[test]
fn the_admin_server_sheds_nobody_if_that_is_turned_off() {
    let (_ensemble, ports) = start(1, "admin.shed.enabled=false\n");
    let rest = "Authorization: digest a:b\r\nContent-Length: 21\r\n\r\n{\"percentage\": 100}";
    let (head, _) = http(ports[0], "POST /commands/shed", rest);
    assert_eq!(&head[9..12], "503");
}

fn with_superuser(settings: &str) -> String {
    let digest = digest_id("super:secret");
    format!("DigestAuthenticationProvider.superDigest={digest}\n{settings}")
}

fn wait_for_sessions(ensemble: &Ensemble, id: usize, sessions: Option<u64>) {
    wait(&format!("{sessions:?} sessions"), || {
        Usage::parse(&ensemble.ask(id, "srvr")).is_some_and(|it| it.sessions == sessions)
    });
}
