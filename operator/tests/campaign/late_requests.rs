//! A request to change the membership that arrives after the operator has given it up.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::thread;

use node_client::{OpCode, SessionId};
use node_wire::proto::client::ConnectResponse;
use operator::contact::Contact;
use operator::plan::Step;
use operator::reconfigure::{Change, ReconfigError, reconfigure};
use serde_json::{Value, json};

use super::api_model::{Key, World};
use super::model::run;
use super::scenarios::{spec, voters};
use super::setup::ensemble;

/// The request is delayed, and the manifest asks for one voter again. If the newcomers got their
/// votes while their pods end, the only voter would lose its quorum. `fault` strikes the pass that
/// is to stop them.
fn take_back_a_promotion(fault: fn(&mut World)) {
    run(async {
        let mut sim = ensemble(spec(1, 0)).await;
        sim.world.lock().ensemble.delays_change = true;
        voters(&mut sim.world.lock(), 3);
        for _ in 0..100 {
            if sim.world.lock().ensemble.delayed.is_none() {
                sim.step().await.unwrap();
            }
        }
        voters(&mut sim.world.lock(), 1);
        let data = sim.world.lock().store.get(&secret()).unwrap()["data"].clone();
        fault(&mut sim.world.lock());
        let outcome = sim.operator.pass().await.unwrap().unwrap();
        set_secret(&mut sim.world.lock(), data);
        let step = outcome.plan.next;
        assert!(matches!(step, Some(Step::Stop { .. })), "{step:?}");
        let arrival = sim.world.lock().deliver_change();
        for _ in 0..20 {
            sim.step().await.unwrap();
            let leader = sim.world.lock().leader();
            assert!(leader.is_some(), "no leader after {arrival:?}");
        }
        sim.converge().await.unwrap();
    });
}

#[test]
fn a_promotion_that_arrives_while_its_members_stop_is_refused() {
    take_back_a_promotion(|_| {});
}

#[test]
fn members_do_not_stop_if_the_connection_breaks_before_their_promotion_is_void() {
    take_back_a_promotion(|world| world.ensemble.fails_change = Some(error_of_a_reset));
}

#[test]
fn members_do_not_stop_if_the_password_to_void_their_promotion_cannot_be_read() {
    take_back_a_promotion(|world| set_secret(world, json!({})));
}

fn secret() -> Key {
    Key::new("secrets", "ns", "demo-super")
}

fn set_secret(world: &mut World, data: Value) {
    world.store.edit(&secret(), |it| it["data"] = data);
}

/// The error of the real client if its connection is reset during the request.
fn error_of_a_reset() -> ReconfigError {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addresses = [Contact::plain(&listener.local_addr().unwrap().to_string())];
    thread::spawn(move || reset_at_reconfig(&listener));
    let client = thread::spawn(move || {
        let change = Change {
            joining: Vec::new(),
            leaving: Vec::new(),
            from_version: 1,
        };
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().unwrap();
        runtime.block_on(reconfigure(&addresses, "secret", &change))
    });
    client.join().unwrap().unwrap_err()
}

/// Accepts a session, and closes its connection with a `reconfig` partly unread. That resets it.
fn reset_at_reconfig(listener: &TcpListener) {
    let (mut stream, _) = listener.accept().unwrap();
    let mut granted = Default::default();
    ConnectResponse {
        timeout_ms: 4_000,
        session: SessionId(1),
        ..ConnectResponse::expired(None)
    }
    .encode(&mut granted);
    let mut session = Some(granted.to_vec());
    // Length, xid and operation.
    let mut head = [0; 12];
    while stream.read_exact(&mut head).is_ok() && head[8..] != RECONFIG.to_be_bytes() {
        let len = u32::from_be_bytes(head[..4].try_into().unwrap());
        stream.read_exact(&mut vec![0; len as usize - 8]).unwrap();
        let answer = session.take().unwrap_or([&head[4..8], &[0; 12]].concat());
        let len = u32::try_from(answer.len()).unwrap().to_be_bytes();
        stream.write_all(&[&len[..], &answer].concat()).unwrap();
    }
}

const RECONFIG: i32 = OpCode::Reconfig as i32;
