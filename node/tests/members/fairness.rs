//! Clients that use up the room for writes must not keep the others out.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use node_core::proto::client::Request;
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Id};

use crate::ensemble::{Client, Ensemble, wait};
use crate::memory::{offer, set_auth, settled_outstanding};
use crate::requests::create;
use crate::time::pace;

/// Sends short requests that count for much, because of the identities that `auth` adds.
fn flood(mut client: Client, answers: &AtomicUsize, goes_on: impl Fn() -> bool) {
    for n in 0..10 {
        let credential = format!("{n}{}:x", "y".repeat(1_000));
        client.authenticate(credential.into()).unwrap();
    }
    let (scheme, id) = ("auth".into(), String::new());
    let id = Id { scheme, id };
    let set = Request::SetAcl {
        path: "/none".into(),
        acl: vec![Acl { perms: 1, id }; 55].into(),
        version: -1,
    };
    client.send_often(&set, 20).unwrap();
    while goes_on() {
        client.send(&set).unwrap();
        client.answer().unwrap();
        answers.fetch_add(1, Relaxed);
    }
}

/// Lets the disks of three servers work every 30 ms.
fn slow_down(ensemble: &Ensemble, goes_on: impl Fn() -> bool) {
    while goes_on() {
        for (hangs, ms) in [(true, 30), (false, 1)] {
            (1..=3).for_each(|id| ensemble.disk(id).set_faults(|faults| faults.hangs = hangs));
            pace(Duration::from_millis(ms));
        }
    }
}

/// An answer frees room and wakes its own connection, whose next write has long arrived.
#[test]
fn a_write_that_waits_for_room_is_not_overtaken_again_and_again() {
    const GREEDY: usize = 55;
    let ensemble = Ensemble::start_on(1, 3);
    let follower = ensemble.leader().unwrap() % 3 + 1;
    let mut modest = ensemble.client(follower);
    let (answers, is_over) = (&AtomicUsize::new(0), AtomicBool::new(false));
    let goes_on = || !is_over.load(Relaxed) && answers.load(Relaxed) < 600 * GREEDY;
    let overtaken = std::thread::scope(|scope| {
        for client in [(); GREEDY].map(|()| ensemble.client(follower)) {
            scope.spawn(move || flood(client, answers, goes_on));
        }
        scope.spawn(|| slow_down(&ensemble, goes_on));
        wait("the flood runs", || answers.load(Relaxed) > 5 * GREEDY);
        let overtaken = [(); 20].map(|()| {
            let before = answers.load(Relaxed);
            modest.create("/a").unwrap();
            (answers.load(Relaxed) - before) / GREEDY
        });
        is_over.store(true, Relaxed);
        overtaken
    });
    assert!(overtaken.iter().all(|times| *times < 10), "{overtaken:?}");
}

/// Each request has less than 4 kB, and counts for more than 200 kB.
#[test]
fn short_writes_that_count_for_much_leave_the_room_for_small_ones_alone() {
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=0\n");
    let client = || {
        let mut client = ensemble.client(1);
        for n in 0..2 {
            let credential = format!("{n}{}:x", "y".repeat(950));
            assert_eq!(client.authenticate(credential.into()).unwrap(), 0);
        }
        client
    };
    let (mut first, mut modest, mut others) = (client(), client(), [(); 130].map(|()| client()));
    let set = set_auth("/none", 120);
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    offer(&mut first, &set, 450);
    others.iter_mut().for_each(|one| one.send(&set).unwrap());
    let before = settled_outstanding(&ensemble);
    modest.send(&create("/a".into(), None)).unwrap();
    assert_eq!(settled_outstanding(&ensemble), before + 1);

    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    for client in &mut others {
        assert_eq!(client.answer().unwrap(), ErrorCode::NO_NODE.0);
    }
}

/// The last write of a pipeline can wait for a thousand rounds, and so for minutes. Each of these
/// counts for 18 MB.
#[test]
fn the_last_write_of_a_pipeline_does_not_take_the_room_for_first_writes() {
    let ensemble = Ensemble::start(1);
    let (mut greedy, mut modest) = (ensemble.client(1), ensemble.client(1));
    let (scheme, id) = (String::new(), String::new());
    let id = Id { scheme, id };
    let set = Request::SetAcl {
        path: "/none".into(),
        acl: vec![Acl { perms: 1, id }; 66_000].into(),
        version: -1,
    };
    ensemble.disk(1).set_faults(|faults| faults.hangs = true);
    greedy.send_often(&set, 3).unwrap();
    wait("two are taken", || settled_outstanding(&ensemble) >= 2);
    let before = settled_outstanding(&ensemble);
    modest.send(&create("/a".into(), None)).unwrap();
    assert_eq!(settled_outstanding(&ensemble), before + 1);

    ensemble.disk(1).set_faults(|faults| faults.hangs = false);
    (0..3).for_each(|_| assert_ne!(greedy.answer().unwrap(), 0));
}
