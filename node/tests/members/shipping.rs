//! The superuser's requests for a snapshot and for the log.

use std::io::Cursor;
use std::path::Path;

use node::storage::files::FileSystem;
use node::storage::log_file::zxid_of;
use node::storage::read_upload;
use node_core::limits::{SHIPPED_BYTES, SHIPPING_READERS};
use node_core::proto::client::{LogPart, LogStart, Request, Response, Restore, SnapshotPart};
use node_core::proto::code::ErrorCode;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::acl::digest_id;
use node_core::replica::tree::{DataTree, TreeOptions};
use node_core::zxid::Zxid;

use crate::ensemble::{Client, Ensemble, wait};

const NOW: Zxid = SnapshotPart::NOW;

#[test]
fn only_the_superuser_is_answered_even_with_skip_acl() {
    let ensemble = start(1, "");
    let (mut stranger, mut root) = (ensemble.client(1), superuser(&ensemble, 1));
    stranger.authenticate("super:wrong".into()).unwrap();
    for request in [
        Request::ReadLog { from: Zxid::ZERO },
        Request::ReadSnapshot {
            not_after: NOW,
            offset: 0,
        },
        Request::Restore {
            path: "/".into(),
            step: Restore::Begin,
        },
    ] {
        stranger.ask_for(&format!("/{:?}", request.op())).unwrap();
        stranger.send(&request).unwrap();
        let in_turn = [stranger.answer().unwrap(), stranger.answer().unwrap()];
        assert_eq!(in_turn, [0, ErrorCode::NO_AUTH.0]);
        ask(&mut root, &request).unwrap();
        root.send_body(request.op(), b"?").unwrap();
        assert_eq!(root.answer().unwrap(), ErrorCode::MARSHALLING_ERROR.0);
    }
    assert_eq!(log(&mut root, Zxid(i64::MIN)).start, LogStart::TooOld);
    assert_eq!(log(&mut root, Zxid(i64::MAX)).start, LogStart::TooNew);
    assert_eq!(part(&mut root, NOW, 7), Err(ErrorCode::BAD_ARGUMENTS));
}

#[test]
fn any_snapshot_and_the_log_of_any_member_give_the_present_tree() {
    let mut ensemble = start(3, "snapCount=100\n");
    let leader = ensemble.leader().unwrap();
    let [first, second] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    let mut client = superuser(&ensemble, first);
    fill(&mut client, 0..150);
    let early = download(&mut client, NOW, |client| fill(client, 150..160));
    assert!(early.1.get("/149").is_some() && early.1.get("/150").is_none());
    ensemble.stop(leader);
    wait("a new leader", || ensemble.leader().is_some());
    ensemble.wait_until_serving(second);
    let client = &mut superuser(&ensemble, second);
    fill(client, 160..170);

    let (oldest, middle) = (log(client, Zxid::ZERO).oldest, early.0);
    let [present, oldest, stored] = [NOW, oldest, middle].map(|at| download(client, at, |_| {}));
    assert!(oldest.0 < stored.0 && stored.0 <= middle);
    assert_eq!(zxid_of(&log(client, middle).records[0]), Some(middle));
    assert_eq!(log(client, Zxid(middle.0 + 1000)).start, LogStart::Forked);
    for (mut at, mut tree) in [oldest, stored, early] {
        while at < present.0 {
            let part = log(client, at);
            assert_eq!((part.start, part.newest), (LogStart::Found, present.0));
            assert!(part.records.concat().len() < SHIPPED_BYTES + 11_000);
            for entry in part
                .records
                .into_iter()
                .map(|it| TxnEntry::decode(it).unwrap())
            {
                if std::mem::replace(&mut at, entry.header.zxid) != at {
                    tree.apply(&entry.header, &entry.txn).result.unwrap();
                }
            }
        }
        assert_eq!(tree.digest(), present.1.digest());
    }
}

#[test]
fn a_compressed_snapshot_is_sent_without_compression() {
    for method in ["gz", "snappy"] {
        let ensemble = start(
            1,
            &format!("snapCount=10\nsnapshot.compression.method={method}\n"),
        );
        let client = &mut superuser(&ensemble, 1);
        fill(client, 0..12);
        let is_compressed = |path: &std::path::PathBuf| path.extension() == Some(method.as_ref());
        wait("a snapshot", || {
            ensemble.disk(1).paths().iter().any(is_compressed)
        });
        let before = log(client, Zxid::ZERO).newest;
        fill(client, 12..13);
        let (_, tree) = download(client, before, |_| {});
        assert!(tree.get("/0").is_some() && tree.get("/12").is_none());
    }
}

#[test]
fn the_end_of_a_session_has_no_list_if_that_is_turned_off_and_never_a_digest() {
    for is_on in [true, false] {
        let ensemble = start(1, &format!("closeSessionTxn.enabled={is_on}\n"));
        let client = &mut superuser(&ensemble, 1);
        ask(&mut ensemble.client(1), &Request::CloseSession).unwrap();
        let last = TxnEntry::decode(log(client, Zxid::ZERO).records.pop().unwrap()).unwrap();
        let paths = is_on.then(Vec::new);
        assert_eq!((last.txn, last.digest), (Txn::CloseSession { paths }, None));
    }
}

#[test]
fn a_member_that_got_a_snapshot_offers_nothing_before_it() {
    let mut ensemble = start(3, "commitLogCount=1\nsnapshotSizeFactor=0\n");
    let leader = ensemble.leader().unwrap();
    let behind = leader % 3 + 1;
    let before = log(&mut superuser(&ensemble, behind), Zxid::ZERO).newest;
    ensemble.stop(behind);
    fill(&mut ensemble.client(leader), 0..600);
    ensemble.run(behind);
    ensemble.wait_until_serving(behind);
    let client = &mut superuser(&ensemble, behind);
    let refusal = log(client, before);
    assert_eq!(
        (refusal.start, refusal.records.len()),
        (LogStart::TooOld, 0)
    );
    assert_eq!(part(client, before, 0), Err(ErrorCode::NO_NODE));
    assert_eq!(log(client, refusal.oldest).start, LogStart::Found);
}

#[test]
fn a_lost_log_file_is_an_error_and_not_a_hole() {
    let mut ensemble = start(1, "");
    for names in [0..3, 3..6] {
        fill(&mut ensemble.client(1), names);
        ensemble.stop(1);
        ensemble.run(1);
        ensemble.wait_until_serving(1);
    }
    let (client, from) = (&mut superuser(&ensemble, 1), Zxid::ZERO);
    assert_eq!(log(client, from).records.len(), 9);
    let conf = ensemble.ask(1, "conf");
    let dir = conf.lines().find_map(|it| it.strip_prefix("dataLogDir="));
    let second = Path::new(dir.unwrap()).join("log.5");
    ensemble.disk(1).remove(&second).unwrap();
    assert_eq!(
        ask(client, &Request::ReadLog { from }),
        Err(ErrorCode::SYSTEM_ERROR)
    );
}

#[test]
fn stalled_readers_hold_up_neither_writes_nor_the_log() {
    let ensemble = start(1, "");
    let client = &mut superuser(&ensemble, 1);
    fill(client, 0..200);
    let mut stalled = Vec::from_iter((0..SHIPPING_READERS).map(|_| superuser(&ensemble, 1)));
    for reader in &mut stalled {
        assert!(!part(reader, NOW, 0).unwrap().is_last);
    }
    fill(client, 200..210);
    assert_eq!(log(client, Zxid::ZERO).start, LogStart::Found);
    assert_eq!(part(client, NOW, 0), Err(ErrorCode::THROTTLED_OP));
    stalled.pop();
    assert!(download(client, NOW, |_| {}).1.get("/209").is_some());
}

pub(crate) fn start(size: usize, settings: &str) -> Ensemble {
    let digest = digest_id("super:secret");
    Ensemble::start_with(
        size,
        &format!("DigestAuthenticationProvider.superDigest={digest}\n{settings}"),
    )
}

pub(crate) fn superuser(ensemble: &Ensemble, id: usize) -> Client {
    let mut client = ensemble.client(id);
    client.authenticate("super:secret".into()).unwrap();
    client
}

fn fill(client: &mut Client, names: std::ops::Range<u32>) {
    names.for_each(|name| assert_eq!(client.create(&format!("/{name}")).unwrap(), 0));
}

pub(crate) fn ask(client: &mut Client, request: &Request) -> Result<Response, ErrorCode> {
    client.send(request).unwrap();
    match client.whole_answer().unwrap() {
        (0, mut body) => Ok(Response::decode(request.op(), body.rest()).unwrap()),
        (code, _) => Err(ErrorCode(code)),
    }
}

fn log(client: &mut Client, from: Zxid) -> LogPart {
    match ask(client, &Request::ReadLog { from }) {
        Ok(Response::Log(part)) => part,
        other => panic!("{other:?}"),
    }
}

fn part(client: &mut Client, not_after: Zxid, offset: i64) -> Result<SnapshotPart, ErrorCode> {
    match ask(client, &Request::ReadSnapshot { not_after, offset })? {
        Response::Snapshot(part) => Ok(part),
        other => panic!("{other:?}"),
    }
}

/// Reads a whole snapshot, and does something `meanwhile`, after the first part.
fn download(
    client: &mut Client,
    not_after: Zxid,
    meanwhile: impl FnOnce(&mut Client),
) -> (Zxid, DataTree) {
    let mut last = part(client, not_after, 0).unwrap();
    let mut file = last.bytes.to_vec();
    meanwhile(client);
    while !last.is_last {
        assert_eq!(last.bytes.len(), SHIPPED_BYTES);
        last = part(client, not_after, file.len() as i64).unwrap();
        file.extend_from_slice(&last.bytes);
    }
    (
        last.zxid,
        read_upload(Cursor::new(file), TreeOptions::default()).unwrap(),
    )
}
