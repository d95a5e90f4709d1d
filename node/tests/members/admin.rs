//! The AdminServer.

use std::io::{Read, Write};
use std::net::TcpStream;

use node::storage::files::Dir;
use node::storage::snapshot::{self, Fed, SnapshotBody};
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::{Acl, AclList, Id, perms};
use node_core::replica::acl::digest_id;
use node_core::replica::tree::{ImageReader, TreeOptions};
use serde_json::Value;

use crate::ensemble::{Ensemble, free_port, wait};

/// Starts servers with an AdminServer each, and returns their ports.
pub(crate) fn start(size: usize, settings: &str) -> (Ensemble, Vec<u16>) {
    let mut ensemble = Ensemble::prepared(size);
    let ports: Vec<u16> = (0..size).map(|_| free_port()).collect();
    for (id, port) in (1..).zip(&ports) {
        let admin = format!(
            "admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort={port}\n"
        );
        ensemble.configure(id, &(admin + settings));
        ensemble.run(id);
    }
    (1..=size).for_each(|id| ensemble.wait_until_serving(id));
    (ensemble, ports)
}

/// The head and the body of the answer to a request such as `GET /commands`.
pub(crate) fn http(port: u16, request: &str, headers: &str) -> (String, Vec<u8>) {
    let (mut stream, mut all) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), Vec::new());
    write!(stream, "{request} HTTP/1.0\r\n{headers}\r\n").unwrap();
    stream.read_to_end(&mut all).unwrap();
    let body = all.split_off(all.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4);
    (String::from_utf8(all).unwrap(), body)
}

pub(crate) fn command(port: u16, name: &str) -> Value {
    serde_json::from_slice(&http(port, &format!("GET /commands/{name}"), "").1).unwrap()
}

struct Body(ImageReader);

impl SnapshotBody for Body {
    fn feed(&mut self, bytes: &[u8]) -> Result<Fed, node::storage::ConsumerError> {
        let progress = self.0.feed(bytes)?;
        Ok(if progress.done {
            Fed::Done(progress.consumed)
        } else {
            Fed::More
        })
    }
}

#[test]
fn a_snapshot_needs_all_permissions_on_the_root_and_has_all_that_was_written() {
    let (mut ensemble, ports) = start(1, "");
    ensemble.stop(1);
    ensemble.edit(1, |text| text.replace("skipACL=yes\n", ""));
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let mut client = ensemble.client(1);
    (0..20).for_each(|n| assert_eq!(client.create(&format!("/{n}")).unwrap(), 0));
    let entry = |perms, credential| Acl {
        perms,
        id: Id {
            scheme: "digest".into(),
            id: digest_id(credential),
        },
    };
    let acl = vec![
        entry(perms::ALL, "root:secret"),
        entry(perms::READ, "bob:secret"),
    ]
    .into();
    client
        .send(&Request::SetAcl {
            path: "/".into(),
            acl,
            version: -1,
        })
        .unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    let ask = |request, who: &str| http(ports[0], request, &format!("Authorization: {who}\r\n"));
    let (head, body) = ask("GET /commands/snapshot", "digest root:secret");
    assert!(head.contains("last_zxid: 0x16\r"), "{head}");
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("snapshot.16");
    std::fs::write(&path, body).unwrap();
    let mut body = Body(ImageReader::new(TreeOptions::default()));
    snapshot::read(&Dir::real(dir.path()), &path, &mut body).unwrap();
    assert!(body.0.finish().unwrap().tree.get("/19").is_some());
    for (request, who, status) in [
        ("GET /commands/snapshot", "digest root:secret", "429"),
        ("GET /commands/snapshot", "digest root:wrong", "403"),
        ("GET /commands/snap", "digest bob:secret", "403"),
        ("GET /commands/snapshot", "ip", "403"),
        ("GET /commands/snapshot", "super", "401"),
        ("POST /commands/restore", "digest root:secret", "400"),
        ("GET /commands/restore", "digest root:secret", "405"),
        ("POST /commands/restore", "digest bob:secret", "403"),
        ("TRACE /commands/ruok", "ip", "405"),
        ("GET /commandsruok", "ip", "404"),
    ] {
        assert_eq!(&ask(request, who).0[9..12], status, "{request} by {who}");
    }
    assert_eq!(
        command(ports[0], "snapshot")["error"],
        "Auth info is missing for the command"
    );
}

#[test]
fn commands_tell_of_connections_and_watches_but_of_no_secret() {
    let (ensemble, ports) = start(1, "sessionSecret=do-not-tell-this-to-anybody\n");
    let (mut client, ask) = (ensemble.client(1), |name| command(ports[0], name));
    assert_eq!(client.create("/a").unwrap(), 0);
    client
        .send(&Request::GetData {
            path: "/a".into(),
            watch: true,
        })
        .unwrap();
    assert_eq!(client.answer().unwrap(), 0);
    wait("the read is counted", || {
        ask("cons")["connections"][0]["last_operation"] == "GETD"
    });
    let session = client.session.id;
    assert_eq!(ask("wchp")["path_to_session_ids"]["/a"][0], session.0);
    assert_eq!(ensemble.ask(1, "wchc"), format!("{session}\n\t/a\n\n"));
    assert!(ensemble.ask(1, "cons").contains(",lcxid=0x2,lzxid=0x2,"));
    let monitor = ask("mntr");
    assert_eq!(
        (
            &monitor["sum_a_write_per_namespace"],
            &monitor["cnt_a_read_per_namespace"]
        ),
        (&10_002.into(), &1.into())
    );
    assert_eq!(ask("stmk?traceMask=7")["tracemask"], 7);
    assert_eq!(ensemble.ask(1, "gtmk"), "7");
    assert_eq!(ensemble.ask(1, "stmk\0\0\0\0\0\0\0\x09"), "9");
    ask("srst");
    assert_eq!(ask("srvr")["server_stats"]["packets_sent"], 0);
    let shown = ask("icfg").to_string();
    assert!(
        shown.contains("tickTime=500") && !shown.contains("anybody"),
        "{shown}"
    );
    assert_eq!(ask("nonsense")["error"], "Unknown command: nonsense");
}

#[test]
fn a_dump_of_very_long_paths_is_refused() {
    let (ensemble, ports) = start(1, "ephemeralLimitInKb=0\n");
    let (mut client, parent) = (ensemble.client(1), format!("/{}", "p".repeat(900_000)));
    assert_eq!(client.create(&parent).unwrap(), 0);
    let (op, path, acl) = (OpCode::Create, format!("{parent}/e"), AclList::open());
    let create = Request::Create(CreateRequest {
        op,
        path,
        data: None,
        acl,
        flags: 3,
        ttl: -1,
    });
    for _ in 0..20 {
        client.send(&create).unwrap();
        assert_eq!(client.answer().unwrap(), 0);
    }
    assert!(command(ports[0], "dump")["error"].is_string());
    assert!(ensemble.ask(1, "dump").starts_with("There are too many"));
}

/// All of them arrive in one turn of the server's thread. Made at once, their answers would take
/// longer than followers wait.
#[test]
fn a_burst_of_reports_leaves_time_for_everybody_else() {
    let ensemble = Ensemble::start_with(1, "maxClientCnxns=0\n");
    let mut callers: Vec<_> = (0..300).map(|_| ensemble.connect(1)).collect();
    callers
        .iter_mut()
        .for_each(|it| it.write_all(b"mntr").unwrap());
    assert_eq!(ensemble.ask(1, "ruok"), "imok");
    let is_waiting = |it: &TcpStream| rustix::io::ioctl_fionread(it).unwrap() == 0;
    assert!(callers.iter().any(is_waiting));
}

#[test]
fn whoever_does_not_read_a_long_report_is_closed_and_no_watch_forges_a_line_in_it() {
    let ensemble = Ensemble::start_with(1, "clientMemoryLimitInMb=24\n");
    // It holds more than any one report.
    let mut watcher = ensemble.client(1);
    for n in 0..8000 {
        let path = format!("/{n}\n0xforged{}", "x".repeat(1000));
        watcher
            .send(&Request::Exists { path, watch: true })
            .unwrap();
        watcher.answer().unwrap();
    }
    let report = ensemble.ask(1, "wchc");
    assert!(report.len() > 8_000_000 && !report.contains("\n0xforged"));
    let ask = |_| {
        // On a busy machine, the reports take longer than its session lasts.
        watcher.ping().unwrap();
        let mut stream = ensemble.connect(1);
        stream.write_all(b"wchc").unwrap();
        let _answered_or_closed = stream.read(&mut [0]);
        stream
    };
    let unread: Vec<_> = (0..5).map(ask).collect();
    drop(unread);
    wait("some count as dropped", || {
        !ensemble
            .ask(1, "mntr")
            .contains("zk_connection_drop_count\t0\n")
    });
    watcher.ping().unwrap();
}

#[test]
fn a_damaged_snapshot_is_written_again_before_it_is_served() {
    let (ensemble, ports) = start(1, "admin.rateLimiterIntervalInMS=0\n");
    let download = || http(ports[0], "GET /commands/snapshot", "Authorization: ip\r\n").1;
    let good = download();
    let mut snapshots = ensemble.disk(1).paths();
    snapshots.retain(|path| path.to_string_lossy().contains("/snapshot."));
    assert!(!snapshots.is_empty());
    for path in snapshots {
        assert!(ensemble.disk(1).rot(&path, |bytes| bytes[40] ^= 1));
    }
    assert!(download() == good);
}

#[test]
fn a_compressed_snapshot_is_served_without_compression() {
    let (ensemble, ports) = start(1, "admin.rateLimiterIntervalInMS=0\n");
    let download = || http(ports[0], "GET /commands/snapshot", "Authorization: ip\r\n").1;
    let (good, disk) = (download(), ensemble.disk(1));
    let is_snapshot = |path: &std::path::PathBuf| path.to_string_lossy().contains("/snapshot.");
    for path in disk.paths().into_iter().filter(is_snapshot) {
        let gzip = format!("{}.gz", path.display());
        let compress = |bytes: &mut Vec<u8>| {
            let mut out = flate2::write::GzEncoder::new(Vec::new(), Default::default());
            out.write_all(bytes).unwrap();
            *bytes = out.finish().unwrap();
        };
        assert!(disk.rot(&path, compress));
        disk.dir(path.parent().unwrap())
            .files()
            .rename(&path, gzip.as_ref())
            .unwrap();
    }
    assert!(download() == good);
}

#[test]
fn a_snapshot_needs_the_scheme_that_clients_need() {
    let (_ensemble, ports) = start(1, "enforce.auth.enabled=true\nenforce.auth.schemes=x509\n");
    let (head, _) = http(
        ports[0],
        "GET /commands/snapshot",
        "Authorization: digest any:body\r\n",
    );
    assert!(head.contains(" 401 "), "{head}");
}

#[test]
fn collectd_and_zk_shell_find_their_lines() {
    let ensemble = Ensemble::start(1);
    let session = ensemble.client(1);
    let beginning = &ensemble.ask(1, "mntr")[..1000];
    for key in [
        "zk_avg_latency",
        "zk_znode_count",
        "zk_max_file_descriptor_count",
    ] {
        assert!(beginning.contains(key), "{beginning}");
    }
    let (dump, end) = (
        ensemble.ask(1, "dump"),
        format!(" sessionId: {}", session.session.id),
    );
    assert!(
        dump.lines()
            .any(|it| it.starts_with("\tip: /127.0.0.1:") && it.ends_with(&end)),
        "{dump}"
    );
}

#[test]
fn monitor_fails_without_a_quorum() {
    let (mut ensemble, ports) = start(2, "");
    let status = |name| http(ports[0], &format!("GET /commands/{name}"), "").0[9..12].to_owned();
    assert_eq!(status("monitor"), "200");
    ensemble.stop(2);
    wait("the quorum is lost", || status("monitor") == "500");
    assert_eq!([status("mntr"), status("ruok")], ["500", "200"]);
    assert!(command(ports[0], "monitor")["uptime"].is_number());
}

#[test]
fn requests_are_counted_by_their_operation() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    assert_eq!(client.create("/a").unwrap(), 0);
    let [exists, get] = [OpCode::Exists, OpCode::GetData].map(|op| (op, b"\0\0\0\x02/a\0"));
    client.send_all(&[get, get, exists, get]).unwrap();
    client.send(&Request::CloseSession).unwrap();
    (0..5).for_each(|_| assert_eq!(client.answer().unwrap(), 0));
    let names = [
        "create_session",
        "create",
        "get_data",
        "exists",
        "close_session",
        "delete",
        "total",
    ];
    let counts = || names.map(|name| ensemble.count(1, &format!("op_count_{name}")));
    wait("all are counted", || counts() == [1, 1, 3, 1, 1, 0, 7]);
}
