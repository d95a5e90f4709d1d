//! `sessions`, judged by clients whose fate the test knows.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::stage::Stage;

/// A client without a library, which would ping and reconnect. Its timeout is the least.
fn connect(stage: &Stage) -> (TcpStream, String) {
    let (stream, id, _) = handshake(stage);
    (stream, format!("{id:#x}"))
}

/// Its connection, session id and password.
pub(crate) fn handshake(stage: &Stage) -> (TcpStream, i64, [u8; 16]) {
    let mut stream = TcpStream::connect(("127.0.0.1", stage.port)).unwrap();
    let mut request = [0; 48];
    (request[3], request[19], request[31]) = (44, 1, 16);
    stream.write_all(&request).unwrap();
    let mut answer = [0; 40];
    stream.read_exact(&mut answer).unwrap();
    let id = i64::from_be_bytes(answer[12..20].try_into().unwrap());
    (stream, id, answer[24..].try_into().unwrap())
}

fn wait_for_end(stage: &Stage, id: &str) -> Value {
    let began = Instant::now();
    loop {
        let seen = stage.json(&format!("zke --super -o json sessions {id}"));
        if !seen["cause"].is_null() {
            return seen;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "{seen}");
        sleep(Duration::from_millis(100));
    }
}

#[test]
fn each_end_has_its_true_cause_and_its_client_also_after_a_restart() {
    const SHORT: &str = "tickTime=500\nminSessionTimeout=2000\n";
    let mut stage = Stage::without_server();
    stage.start(SHORT);
    let mut random = fastrand::Rng::with_seed(1);
    let (mut truths, mut open) = (Vec::new(), Vec::new());
    for _ in 0..12 {
        let (mut stream, id) = connect(&stage);
        let address = stream.local_addr().unwrap().to_string();
        let cause = ["closed", "silent", "disconnected"][random.usize(..3)];
        if cause == "closed" {
            let close = [8, 1, -11].map(i32::to_be_bytes).concat();
            stream.write_all(&close).unwrap();
        }
        open.extend((cause != "disconnected").then_some(stream));
        truths.push((id, address, cause));
    }
    for (id, ..) in &truths {
        wait_for_end(&stage, id);
    }
    let (stream, id) = connect(&stage);
    assert!(stage.ok("zke --super sessions").contains(&id));
    truths.push((id, stream.local_addr().unwrap().to_string(), "server-away"));
    stage.stop();
    stage.start(SHORT);
    for (id, address, cause) in &truths {
        let seen = wait_for_end(&stage, id);
        assert_eq!(
            (&seen["cause"], &seen["address"]),
            (&(*cause).into(), &address.as_str().into()),
            "{seen}"
        );
        let listed = stage.ok(&format!(
            "zke --super sessions --since '1h ago' --cause {cause}"
        ));
        assert!(listed.contains(id), "{listed}");
    }
    assert_eq!(stage.run("zke sessions").0, 4);
}

#[test]
fn history_names_who_has_deleted_a_node_and_a_name_stays_text() {
    let stage = Stage::new();
    stage.ok("zke create /a; zke --digest $'ev\\e[2Jil\\nx' rm /a --yes");
    assert!(stage.ok("zke --super history /a").contains("127.0.0.1:"));
    let listed = stage.ok("zke --super sessions --since '1h ago'");
    assert!(
        listed.contains("[2Jil") && !listed.contains('\x1b'),
        "{listed}"
    );
}

#[test]
fn a_dead_client_is_found_by_its_lock_its_user_and_its_time() {
    const KEYS: &str = "tickTime=500\nminSessionTimeout=4000\n";
    let mut stage = Stage::without_server();
    stage.start(KEYS);
    let (mut stream, id) = connect(&stage);
    let address = stream.local_addr().unwrap().to_string();
    let numbers = |all: &[i32]| Vec::from_iter(all.iter().flat_map(|it| it.to_be_bytes()));
    let text = |it: &str| [numbers(&[it.len() as i32]), it.into()].concat();
    let mut call = |parts: &[Vec<u8>]| {
        let request = parts.concat();
        stream
            .write_all(&[numbers(&[request.len() as i32]), request].concat())
            .unwrap();
        let mut size = [0; 4];
        stream.read_exact(&mut size).unwrap();
        stream
            .read_exact(&mut vec![0; u32::from_be_bytes(size) as usize])
            .unwrap();
    };
    call(&[numbers(&[-4, 100, 0]), text("digest"), text("holder:x")]);
    for n in 1..=30 {
        let open = [numbers(&[0, 1, 31]), text("world"), text("anyone")].concat();
        call(&[
            numbers(&[n, 1]),
            text(&format!("/lock{n}")),
            open,
            numbers(&[1]),
        ]);
    }
    drop(stream);
    assert!(stage.ok("zke --super lock /lock1").contains(&address));
    assert!(
        stage
            .ok("zke --super sessions --since 1h --user holder")
            .contains(&id)
    );
    let end = wait_for_end(&stage, &id);
    let events = end["timeline"].as_array().unwrap();
    assert!(events.iter().any(|it| it["event"] == "login"), "{end}");
    for n in 1..=30 {
        let listed = stage.ok(&format!("zke --super sessions --since 1h --path lock{n}/"));
        assert!(listed.contains(&id), "{listed}");
    }
    assert_eq!(stage.run("zke --super sessions --pod x").0, 2);
    assert_eq!(stage.run("zke --super sessions --address localhost").0, 2);
}
