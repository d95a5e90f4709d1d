//! The scheme `ensemble`, and what SASL users may do beyond their own entries in ACLs.

use bytes::Bytes;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Id, Stat};
use sasl::{Initiator, Password, Service, Step};
use tempfile::NamedTempFile;

use crate::ensemble::{Client, Ensemble};

#[test]
fn a_client_that_asks_for_another_ensemble_is_closed_without_an_answer() {
    let ensemble = Ensemble::start_with(1, "ensembleAuthName=shop, old-shop\n");
    let ask = |name: &'static str| {
        let (mut client, scheme, auth) = (ensemble.client(1), "ensemble".into(), name.into());
        client.send(&Request::Auth { scheme, auth }).unwrap();
        client.answer().ok()
    };
    assert_eq!(
        ["shop", "old-shop", "", "bank"].map(ask),
        [Some(0), Some(0), Some(0), None]
    );
    for count in ["success\t2", "skip\t1", "fail\t1"] {
        assert!(
            ensemble
                .ask(1, "mntr")
                .contains(&format!("zk_ensemble_auth_{count}\n"))
        );
    }
}

#[test]
fn every_sasl_user_matches_the_common_id_but_does_not_become_it() {
    let (ensemble, _jaas) = start(1, "letAnySaslUserDoX=staff\nsuperUser=staff\n");
    let [mut ann, mut bob] = ["ann", "bob"].map(|user| log_in(ensemble.client(1), user));
    for (path, scheme) in [("/common", "sasl"), ("/own", "auth")] {
        let id = Id {
            scheme: scheme.into(),
            id: "staff".into(),
        };
        let acl = vec![Acl { id, ..Acl::open() }].into();
        let create = CreateRequest {
            op: OpCode::Create,
            path: path.into(),
            data: None,
            acl,
            flags: 0,
            ttl: -1,
        };
        assert_eq!(call(&mut ann, &Request::Create(create)), ErrorCode::OK);
    }
    let may = |client: &mut Client, path: &str| {
        [
            client.exists(path).unwrap(),
            client.create(&format!("{path}/child")).unwrap() == 0,
        ]
    };
    assert_eq!(may(&mut ensemble.client(1), "/common"), [false; 2]);
    assert_eq!(may(&mut bob, "/common"), [true; 2]);
    assert_eq!(may(&mut bob, "/own"), [false; 2]);
    bob.send(&Request::WhoAmI).unwrap();
    assert_eq!(
        bob.whole_answer().unwrap().1.read(),
        Ok(2_i32),
        "its address and its name"
    );
}

#[test]
fn only_its_user_can_write_with_a_bound_session_on_any_server_and_after_a_restart_of_all() {
    let (mut ensemble, _jaas) = start(3, "sasl.bindSessions=true\n");
    let mut ann = log_in(ensemble.client(1), "ann");
    assert_eq!(ann.create("/first").unwrap(), 0);
    let path = format!("/zookeeper/config/session-{:x}", ann.session.id.0);
    (1..=3).for_each(|id| ensemble.stop(id));
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    let unbind = Request::Delete {
        path: path.clone(),
        version: -1,
    };
    assert_eq!(call(&mut ensemble.client(1), &unbind), ErrorCode::NO_AUTH);
    let resume = |id| ensemble.client_of(id, ann.session.clone()).unwrap();
    let is_refused = |mut other: Client| {
        assert_eq!(other.create("/other").unwrap(), ErrorCode::NO_AUTH.0);
        assert_eq!(call(&mut other, &Request::CloseSession), ErrorCode::NO_AUTH);
    };
    for id in 1..=3 {
        is_refused(resume(id));
        is_refused(log_in(resume(id), "bob"));
        assert_eq!(
            log_in(resume(id), "ann").create(&format!("/{id}")).unwrap(),
            0
        );
    }
    assert!(ensemble.client(1).exists(&path).unwrap());
    assert_eq!(
        call(&mut log_in(resume(2), "ann"), &Request::CloseSession),
        ErrorCode::OK
    );
    assert!(!ensemble.client(1).exists(&path).unwrap());
}

#[test]
fn a_write_of_a_local_session_is_one_transaction_although_sessions_are_bound() {
    let (ensemble, _jaas) = start(3, "sasl.bindSessions=true\nlocalSessionsEnabled=true\n");
    // After this, the servers send nothing of their own.
    for id in 1..=3 {
        assert_eq!(ensemble.client(id).create(&format!("/{id}")).unwrap(), 0);
    }
    let mut ann = log_in(ensemble.client(1), "ann");
    let [first, second] = ["/1", "/2"].map(|path| {
        let (path, data, version) = (path.into(), None, -1);
        ann.send(&Request::SetData {
            path,
            data,
            version,
        })
        .unwrap();
        ann.whole_answer().unwrap().1.read::<Stat>().unwrap().mzxid
    });
    assert_eq!(second.0, first.0 + 1);
}

/// Starts servers with ACLs, and with two users whose passwords are their names.
fn start(size: usize, settings: &str) -> (Ensemble, NamedTempFile) {
    let jaas = NamedTempFile::new().unwrap();
    let users = r#"Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="ann" user_bob="bob"; };"#;
    std::fs::write(&jaas, users).unwrap();
    let settings = format!(
        "skipACL=no\njava.security.auth.login.config={}\n{settings}",
        jaas.path().display()
    );
    (Ensemble::start_with(size, &settings), jaas)
}

fn log_in(mut client: Client, user: &str) -> Client {
    let login = Initiator::Digest(user.into(), Password(user.into()));
    let (mut exchange, mut challenge) = (login.begin(Service::Clients, "").unwrap(), Bytes::new());
    while let Step::Continue(token) = exchange.step(&challenge).unwrap() {
        let token = Some(token.into());
        client.send(&Request::Sasl { token }).unwrap();
        challenge = client.whole_answer().unwrap().1.read().unwrap();
    }
    client
}

fn call(client: &mut Client, request: &Request) -> ErrorCode {
    client.send(request).unwrap();
    ErrorCode(client.answer().unwrap())
}
