//! Large replies, which many clients get from one encoding.

use bytes::Bytes;
use node_core::proto::client::Request;
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Acl, Stat, perms};

use crate::ensemble::{Client, Ensemble};

const PATH: &str = "/state";

fn write(client: &mut Client, request: &Request) {
    client.send(request).unwrap();
    assert_eq!(client.answer().unwrap(), 0);
}

fn set(client: &mut Client, data: &Bytes) {
    let (path, data, version) = (PATH.into(), Some(data.clone()), -1);
    write(
        client,
        &Request::SetData {
            path,
            data,
            version,
        },
    );
}

fn get(watch: bool) -> Request {
    let path = PATH.into();
    Request::GetData { path, watch }
}

#[test]
fn each_watcher_gets_the_latest_value_between_its_other_answers() {
    let ensemble = Ensemble::start(1);
    let mut writer = ensemble.client(1);
    assert_eq!(writer.create(PATH).unwrap(), 0);
    let mut watchers = Vec::from_iter((0..5).map(|_| ensemble.client(1)));
    for version in 1..=4 {
        let value = Bytes::from_iter((0..500_000).map(|at| (at % 251 + version) as u8));
        set(&mut writer, &value);
        for watcher in &mut watchers {
            if version > 1 {
                assert_eq!(watcher.numbered_answer().unwrap().0, -1);
            }
            for _ in 0..3 {
                watcher.send(&get(true)).unwrap();
                watcher.ask_for_data("/none").unwrap();
            }
        }
        for watcher in &mut watchers {
            for _ in 0..3 {
                let (_, mut body) = watcher.whole_answer().unwrap();
                assert!(body.read::<Option<Bytes>>().unwrap() == Some(value.clone()));
                assert_eq!(body.read::<Stat>().unwrap().version, version);
                assert_eq!(watcher.answer().unwrap(), ErrorCode::NO_NODE.0);
            }
        }
    }
}

#[test]
fn a_list_shows_each_new_child_at_once() {
    let ensemble = Ensemble::start(1);
    let mut client = ensemble.client(1);
    assert_eq!(client.create(PATH).unwrap(), 0);
    for count in 1..=300 {
        assert_eq!(client.create(&format!("{PATH}/{count}")).unwrap(), 0);
        for _ in 0..2 {
            let (path, watch) = (PATH.into(), false);
            client.send(&Request::GetChildren { path, watch }).unwrap();
            let (_, mut body) = client.whole_answer().unwrap();
            assert_eq!(body.read::<Vec<String>>().unwrap().len(), count);
        }
    }
}

#[test]
fn a_value_that_others_have_just_read_needs_the_right_to_read_it() {
    let ensemble = Ensemble::start_with(1, "skipACL=no\n");
    let mut client = ensemble.client(1);
    assert_eq!(client.create(PATH).unwrap(), 0);
    set(&mut client, &vec![7; 100_000].into());
    write(&mut client, &get(false));
    let mut acl = Acl::open();
    acl.perms = perms::WRITE;
    let (path, acl, version) = (PATH.into(), vec![acl].into(), -1);
    write(&mut client, &Request::SetAcl { path, acl, version });
    client.send(&get(false)).unwrap();
    assert_eq!(client.answer().unwrap(), ErrorCode::NO_AUTH.0);
}
