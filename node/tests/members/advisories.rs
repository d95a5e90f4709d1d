//! The flaws of Apache's advisories, tried on a whole server. `docs/reference/advisories.md` names
//! these tests.

use bytes::BytesMut;
use node_client::{CreateMode, CreateOptions, op};
use node_core::proto::client::{EventType, OpCode, Request, SetWatches};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, AclList, Id, perms};
use node_core::replica::acl::digest_id;
use node_core::zxid::Zxid;

use crate::admin::{self, http};
use crate::ensemble::{Client, Ensemble, wait};
use crate::own_process::alone;
use crate::warnings::logged_with;

const OK: i32 = ErrorCode::OK.0;
const CLOSED: i32 = ErrorCode::NO_AUTH.0;
const WITH_ACLS: &str = "skipACL=no\n";
const OWNER: &str = "owner:secret";

#[test]
fn restored_watches_tell_of_closed_nodes_only_after_the_login() {
    let ensemble = Ensemble::start_with(1, WITH_ACLS);
    let mut owner = log_in(&ensemble);
    for path in ["/p", "/p/old"] {
        assert_eq!(ask(&mut owner, &create_closed(path)), OK);
    }
    let mut client = ensemble.client(1);
    // So many that the request is taken in parts, and so are the checks after the login.
    let absent = Vec::from_iter((0..10_000).map(|n| format!("/p/new-{n}")));
    let watches = SetWatches {
        relative_zxid: Zxid::ZERO,
        data: vec!["/p/old".into()],
        exist: [&["/p/old".to_owned()], &absent[..]].concat(),
        child: vec!["/p".into()],
    };
    assert_eq!(ask(&mut client, &Request::SetWatches(watches)), OK);
    let creates = absent[1..].iter().map(|it| create_closed(it));
    assert_eq!(ask(&mut owner, &Request::Multi(creates.collect())), OK);
    assert_eq!(client.authenticate("eve:any".into()).unwrap(), OK);
    assert_eq!(events(&mut client), []);

    assert_eq!(client.authenticate(OWNER.into()).unwrap(), OK);
    let mut wanted = vec![
        event(EventType::NodeDataChanged, "/p/old"),
        event(EventType::NodeCreated, "/p/old"),
        event(EventType::NodeChildrenChanged, "/p"),
    ];
    let created = |path: &String| event(EventType::NodeCreated, path);
    wanted.extend(absent[1..].iter().map(created));
    wanted.sort();
    assert!(events(&mut client) == wanted);
    assert_eq!(ask(&mut owner, &create_closed(&absent[0])), OK);
    assert_eq!(events(&mut client), [created(&absent[0])]);
}

#[test]
fn persistent_watches_tell_of_no_closed_node() {
    let ensemble = Ensemble::start_with(1, WITH_ACLS);
    let (mut owner, mut stranger) = (log_in(&ensemble), ensemble.client(1));
    for (path, mode) in [("/", 1), ("/p", 0)] {
        let path = path.to_owned();
        assert_eq!(ask(&mut stranger, &Request::AddWatch { path, mode }), OK);
    }
    for change in [
        create_closed("/p"),
        create_closed("/p/alice"),
        op::set("/p/alice", "", None),
        op::delete("/p/alice", None),
        op::create("/open", "", CreateMode::Persistent),
    ] {
        assert_eq!(ask(&mut owner, &change), OK);
    }
    let open = event(EventType::NodeCreated, "/open");
    assert_eq!(events(&mut stranger), [open]);
}

/// All requests arrive together, so the leader checks the later ones while the first is not
/// committed.
#[test]
fn a_new_acl_counts_before_it_is_committed() {
    let ensemble = Ensemble::start_with(1, WITH_ACLS);
    let mut client = ensemble.client(1);
    for path in ["/a", "/a/b"] {
        assert_eq!(client.create(path).unwrap(), OK);
    }
    let requests = [
        set_acl("/a", closed()),
        op::set("/a", "", None),
        op::delete("/a/b", None),
        op::create("/a/c", "", CreateMode::Persistent),
        set_acl("/a", AclList::open()),
    ];
    let encoded = requests.each_ref().map(|request| {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        (request.op(), body)
    });
    client.send_all(&encoded).unwrap();
    let codes = requests.map(|_| client.answer().unwrap());
    assert_eq!(codes, [OK, CLOSED, CLOSED, CLOSED, CLOSED]);
}

#[test]
fn no_client_may_send_delete_container() {
    let ensemble = Ensemble::start_with(1, WITH_ACLS);
    let mut owner = log_in(&ensemble);
    assert_eq!(ask(&mut owner, &create_closed("/a")), OK);
    let delete = Request::DeleteContainer { path: "/a".into() };
    let unknown = ErrorCode::UNIMPLEMENTED.0;
    assert_eq!(ask(&mut ensemble.client(1), &delete), unknown);
    assert_ne!(
        ask(&mut ensemble.client(1), &Request::Multi(vec![delete])),
        OK
    );
    assert!(owner.exists("/a").unwrap());
}

#[test]
fn only_an_administrator_of_a_node_sees_the_digests_in_its_acl() {
    let ensemble = Ensemble::start_with(1, WITH_ACLS);
    let mut owner = log_in(&ensemble);
    let reader = Acl {
        perms: perms::READ,
        ..Acl::open()
    };
    let readable: AclList = [&closed()[..], &[reader]].concat().into();
    for (path, acl) in [("/closed", closed()), ("/readable", readable)] {
        let options = CreateOptions::from(CreateMode::Persistent).acl(acl);
        assert_eq!(ask(&mut owner, &op::create(path, "", options)), OK);
    }
    let first_id = |client: &mut Client, path: &str| {
        client.send(&Request::GetAcl { path: path.into() }).unwrap();
        match client.whole_answer().unwrap() {
            (OK, mut body) => Ok(body.read::<Vec<Acl>>().unwrap()[0].id.id.clone()),
            (code, _) => Err(code),
        }
    };
    let mut stranger = ensemble.client(1);
    assert_eq!(first_id(&mut stranger, "/closed"), Err(CLOSED));
    assert_eq!(first_id(&mut stranger, "/readable"), Ok("owner:x".into()));
    assert_eq!(first_id(&mut owner, "/readable"), Ok(digest_id(OWNER)));
}

#[test]
fn no_quota_node_stops_a_server_or_its_next_start() {
    let mut ensemble = Ensemble::start_with(1, "enforceQuota=true\n");
    let texts = [
        "",
        "nonsense",
        "count=x,bytes=",
        "count=99999999999999999999,bytes=-99999999999999999999",
        "count=9223372036854775807,bytes=9223372036854775807",
        "count=-9223372036854775808,bytes=-9223372036854775808",
        ",;=,;=\u{0}",
    ];
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/a").unwrap(), OK);
    // Quotas on the root, on a missing node, on the quotas themselves, and below the nodes of
    // another quota.
    let places = [
        "",
        "/a",
        "/none",
        "/zookeeper",
        "/zookeeper/quota",
        "/a/zookeeper_limits",
        "/a/zookeeper_stats",
    ];
    let nodes = places.map(|place| {
        ["", "/zookeeper_limits", "/zookeeper_stats"]
            .map(|it| format!("/zookeeper/quota{place}{it}"))
    });
    let nodes = nodes.concat();
    // Each may be refused, but must be answered.
    for text in texts {
        for path in &nodes {
            ask(&mut client, &op::create(path, text, CreateMode::Persistent));
            ask(&mut client, &op::set(path, text, None));
            ask(
                &mut client,
                &op::create("/a/b", "x", CreateMode::Persistent),
            );
            ask(&mut client, &op::set("/a", text, None));
            ask(&mut client, &op::delete("/a/b", None));
        }
        assert!(ensemble.metrics(1).contains("znode_count"));
    }
    assert!(nodes.iter().all(|path| client.exists(path).unwrap()));
    ensemble.stop(1);
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let mut client = ensemble.client(1);
    for path in nodes[1..].iter().rev() {
        ask(&mut client, &op::delete(path, None));
    }
    assert_eq!(client.create("/a/b").unwrap(), OK);
    assert!(ensemble.all_live());
}

#[test]
fn the_name_of_an_ensemble_forges_no_line_of_the_log() {
    alone(|| {
        let lines = logged_with("ensembleAuthName=shop\n", "forged", |ensemble| {
            let (scheme, auth) = ("ensemble".into(), "x\nERROR forged".into());
            let mut client = ensemble.client(1);
            client.send(&Request::Auth { scheme, auth }).unwrap();
            assert!(client.answer().is_err());
        });
        let is_whole = |line: &str| line.contains("ensembleAuthName does not list");
        assert!(matches!(&lines[..], [line] if is_whole(line)), "{lines:?}");
    });
}

#[test]
fn no_user_name_or_acl_forges_a_field_of_the_audit_log() {
    const FORGED: &str = "x\tresult=forged\ny";
    let file = tempfile::NamedTempFile::new().unwrap();
    let settings = format!("audit.enable=true\naudit.file={}\n", file.path().display());
    let ensemble = Ensemble::start_with(1, &settings);
    let mut client = ensemble.client(1);
    let credential = format!("{FORGED}:password");
    assert_eq!(client.authenticate(credential.clone().into()).unwrap(), OK);
    let acl = only("digest", digest_id(&credential));
    assert_eq!(ask(&mut client, &set_acl("/", acl)), OK);
    let read = || std::fs::read_to_string(file.path()).unwrap();
    wait("its line", || read().contains("operation=setAcl"));
    let log = read();
    let line = log.lines().find(|it| it.contains("setAcl")).unwrap();
    assert_eq!(line.matches("result=forged").count(), 2, "{log}");
    assert_eq!(line.matches("\tresult=").count(), 1, "{log}");
}

#[test]
fn the_admin_server_takes_no_address_from_a_header() {
    let (ensemble, ports) = admin::start(1, WITH_ACLS);
    let acl = only("ip", "127.0.0.9".into());
    assert_eq!(ask(&mut ensemble.client(1), &set_acl("/", acl)), OK);
    let headers = "Authorization: ip\r\nX-Forwarded-For: 127.0.0.9\r\nForwarded: for=127.0.0.9\r\n";
    let (head, _) = http(ports[0], "GET /commands/snapshot", headers);
    assert!(head.contains(" 403 "), "{head}");
}

#[test]
fn lists_of_watches_are_off_by_default() {
    let mut ensemble = Ensemble::prepared(1);
    ensemble.edit(1, |text| text.replace("4lw.commands.whitelist=*\n", ""));
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    for word in ["wchc", "wchp"] {
        assert!(ensemble.ask(1, word).contains("not in the whitelist"));
    }
}

#[test]
fn a_multi_read_is_limited_by_apaches_keys() {
    let keys = "multiRead.maxOps=1000\nmultiRead.maxResponseBytes=";
    // A node has 10 kB. The larger limit is beyond what is answered in one step.
    for (bytes, fitting) in [(50_000, 4), (9_000_000, 800)] {
        let ensemble = Ensemble::start_with(1, &format!("{keys}{bytes}\n"));
        let mut client = ensemble.client(1);
        assert_eq!(client.create("/a").unwrap(), OK);
        let mut read =
            |path, count| ask(&mut client, &Request::MultiRead(vec![op::get(path); count]));
        let refused = ErrorCode::BAD_ARGUMENTS.0;
        assert_eq!([read("/none", 1001), read("/none", 1000)], [refused, OK]);
        assert_eq!(
            [read("/a", fitting * 5 / 4), read("/a", fitting)],
            [refused, OK]
        );
    }
}

fn log_in(ensemble: &Ensemble) -> Client {
    let mut client = ensemble.client(1);
    assert_eq!(client.authenticate(OWNER.into()).unwrap(), OK);
    client
}

fn only(scheme: &str, id: String) -> AclList {
    let (perms, scheme) = (perms::ALL, scheme.to_owned());
    let id = Id { scheme, id };
    vec![Acl { perms, id }].into()
}

fn closed() -> AclList {
    only("digest", digest_id(OWNER))
}

fn create_closed(path: &str) -> Request {
    let options = CreateOptions::from(CreateMode::Persistent).acl(closed());
    op::create(path, "", options)
}

fn set_acl(path: &str, acl: AclList) -> Request {
    let (path, version) = (path.to_owned(), -1);
    Request::SetAcl { path, acl, version }
}

/// The error code of the next frame, which must not be an event.
fn ask(client: &mut Client, request: &Request) -> i32 {
    client.send(request).unwrap();
    let (xid, code, _) = client.numbered_answer().unwrap();
    assert_ne!(xid, -1, "an event came first");
    code
}

fn event(kind: EventType, path: &str) -> (i32, String) {
    (kind as i32, path.to_owned())
}

/// The events that come before the answer to a new request, sorted.
fn events(client: &mut Client) -> Vec<(i32, String)> {
    client.send_body(OpCode::Ping, &[]).unwrap();
    let mut events = Vec::new();
    while let (-1, _, mut event) = client.numbered_answer().unwrap() {
        let (kind, _state): (i32, i32) = (event.read().unwrap(), event.read().unwrap());
        events.push((kind, event.read().unwrap()));
    }
    events.sort();
    events
}
