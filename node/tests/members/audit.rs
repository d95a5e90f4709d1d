//! The audit log.

use std::io::{Read, Write};

use bytes::BytesMut;
use expect_test::expect;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::AclList;

use crate::ensemble::{Ensemble, wait, write_request};

fn delete(path: &str) -> Request {
    Request::Delete {
        path: path.into(),
        version: -1,
    }
}

fn with_one_xid(requests: &[Request]) -> BytesMut {
    let mut frames = BytesMut::new();
    for request in requests {
        write_request(7, request, &mut frames);
    }
    frames
}

/// The audit log of a server whose client does a bit of everything.
fn log(format: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let settings = format!(
        "audit.enable=true\naudit.format={format}\naudit.file={}\n",
        path.display()
    );
    let mut ensemble = Ensemble::start_with(1, &settings);
    let mut client = ensemble.client(1);
    assert_eq!(client.authenticate("bob:secret".into()).unwrap(), 0);
    let create = |path: &str, flags| {
        let (op, acl) = (OpCode::Create, AclList::open());
        Request::Create(CreateRequest {
            op,
            path: path.into(),
            data: None,
            acl,
            flags,
            ttl: -1,
        })
    };
    for request in [
        create("/e", 3),
        create("/no-container", 4),
        Request::SetAcl {
            path: "/".into(),
            acl: AclList::open(),
            version: -1,
        },
        delete("/a\tresult=success\n"),
        Request::Multi(vec![create("/m", 0), delete("/m")]),
        Request::Multi(vec![create("/m", 0), delete("/n")]),
        Request::CloseSession,
    ] {
        client.send(&request).unwrap();
        client.answer().unwrap();
    }
    ensemble.stop(1);
    let read = || std::fs::read_to_string(&path).unwrap();
    wait("the last line", || read().contains("serverStop"));
    read().replace(&client.session.id.to_string(), "S")
}

#[test]
fn each_change_has_a_line_in_apaches_form() {
    let log = log("text");
    let is_of_client = |line: &&str| line.contains("ip=");
    let lines = log
        .lines()
        .filter(is_of_client)
        .map(|line| line.split_once(' ').unwrap().1);
    expect![[r#"
        INFO audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=create | znode=/e0000000000 | znode_type=ephemeral_sequential | result=success
        INFO audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=create | znode=/no-container | znode_type=persistent | result=success
        INFO audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=setAcl | znode=/ | acl=world:anyone:cdrwa | result=success
        ERROR audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=delete | znode=/a�result=success� | result=failure
        INFO audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=create | znode=/m | znode_type=persistent | result=success
        INFO audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=delete | znode=/m | result=success
        ERROR audit.Slf4jAuditLogger: session=S | user=bob,127.0.0.1 | ip=127.0.0.1 | operation=multiOperation | result=failure"#]].assert_eq(&lines.collect::<Vec<_>>().join("\n").replace('\t', " | "));
    assert!(log.contains("ephemeralZNodeDeletionOnSessionCloseOrExpire\tznode=/e0000000000\t"));
}

#[test]
fn or_as_json() {
    let parse = |line| serde_json::from_str::<serde_json::Value>(line).unwrap();
    let log = log("json");
    let lines: Vec<_> = log.lines().map(parse).collect();
    assert_eq!(
        (lines.len(), &lines[0]["operation"]),
        (10, &"serverStart".into())
    );
    assert_eq!(lines[4]["znode"], "/a\tresult=success\n");
}

#[test]
fn a_write_that_is_lost_with_the_quorum_is_not_taken_for_a_later_one_with_its_xid() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let settings = format!("audit.enable=true\naudit.file={}\n", path.display());
    let mut ensemble = Ensemble::start_with(2, &settings);
    let leader = ensemble.leader().unwrap();
    let (follower, mut client) = (3 - leader, ensemble.client(leader));
    ensemble.disk(follower).fill(0);
    client.ask_for("/first").unwrap();
    wait("it waits", || {
        ensemble
            .ask(leader, "mntr")
            .contains("zk_outstanding_requests\t1\n")
    });
    let session = client.session.clone();
    drop(client);
    ensemble.stop(follower);
    let read = || std::fs::read_to_string(&path).unwrap();
    ensemble
        .disk(follower)
        .set_faults(|faults| *faults = Default::default());
    ensemble.run(follower);
    (1..=2).for_each(|id| ensemble.wait_until_serving(id));
    let mut client = ensemble.client_of(leader, session).unwrap();
    assert_eq!(client.create("/second").unwrap(), 0);
    wait("its line", || {
        read().contains("znode=/second\tznode_type=persistent\tresult=success")
    });
    wait("the line of the other", || {
        read().contains("znode=/first\t")
    });
    assert_eq!(read().matches("operation=create").count(), 2);
}

#[test]
fn the_answer_to_a_sync_does_not_make_a_write_with_its_xid_look_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let ensemble = Ensemble::start_with(
        1,
        &format!("audit.enable=true\naudit.file={}\n", path.display()),
    );
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/a").unwrap(), 0);
    let requests = [Request::Sync { path: "/".into() }, delete("/a")];
    let mut stream = ensemble.call(1);
    stream.write_all(&with_one_xid(&requests)).unwrap();
    let read = || std::fs::read_to_string(&path).unwrap();
    wait("its line", || read().contains("operation=delete"));
    assert!(
        read().contains("operation=delete\tznode=/a\tresult=success"),
        "{}",
        read()
    );
}

#[test]
fn a_client_cannot_hide_a_write_behind_the_refusals_of_its_last_connection() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let settings = format!("audit.enable=true\naudit.file={}\n", path.display());
    let ensemble = Ensemble::start_with(3, &settings);
    let leader = ensemble.leader().unwrap();
    let (follower, to) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let read = || std::fs::read_to_string(&path).unwrap();
    for (round, from) in [follower, leader].repeat(10).into_iter().enumerate() {
        let (mut client, node) = (ensemble.client(leader), format!("/{round}"));
        assert_eq!(client.create(&node).unwrap(), 0);
        let mut old = ensemble.call_back(from, &client.session, false);
        old.read_exact(&mut [0; 4]).unwrap();
        old.write_all(&with_one_xid(&vec![delete("/nothing"); 600]))
            .unwrap();
        let mut new = ensemble.call_back(to, &client.session, false);
        new.write_all(&with_one_xid(&[delete(&node)])).unwrap();
        let line = format!("operation=delete\tznode={node}\tresult=");
        wait("its line", || read().contains(&line));
        assert!(read().contains(&format!("{line}success")));
        assert_eq!(read().matches(&line).count(), 1);
    }
}
