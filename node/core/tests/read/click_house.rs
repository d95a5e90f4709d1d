//! ClickHouse's reads.

use node_core::proto::client::click_house::Filter;
use node_core::proto::client::multi::name_errors;
use node_core::replica::confinement::Confinement;

use super::confinement::Reader;
use super::*;

fn detailed(path: &str, filter: Filter) -> Request {
    Request::DetailedList {
        path: path.into(),
        watch: true,
        filter,
        with_stats: true,
        with_data: true,
    }
}

#[test]
fn the_flags_come_from_the_setting() {
    let (mut reader, flags) = (
        Reader::new(Confinement::Off, ""),
        plain(OpCode::GetData, "/keeper/feature_flags"),
    );
    assert!(
        matches!(reader.ask(&flags), Ok(Response::Data(Some(bits), _)) if bits[..] == [0xfa, 0x20])
    );
    reader.replica.announces_extensions = false;
    assert_eq!(reader.ask(&flags), Err(ErrorCode::NO_NODE));
}

#[test]
fn the_zone_comes_from_the_setting() {
    let mut reader = Reader::new(Confinement::Off, "");
    let zone = plain(OpCode::GetData, "/keeper/availability_zone");
    assert_eq!(reader.ask(&zone), Err(ErrorCode::NO_NODE));
    reader.replica.zone = Some("eu-1a".into());
    assert!(matches!(reader.ask(&zone), Ok(Response::Data(Some(name), _)) if name == "eu-1a"));
    reader.replica.announces_extensions = false;
    assert_eq!(reader.ask(&zone), Err(ErrorCode::NO_NODE));
}

#[test]
fn a_list_has_the_stats_and_data_of_the_children_that_pass_its_filter() {
    let mut reader = Reader::new(Confinement::Off, "");
    for (filter, names) in [
        (Filter::All, &["lock", "bob"][..]),
        (Filter::Persistent, &["bob"]),
        (Filter::Ephemeral, &["lock"]),
    ] {
        let Ok(Response::Listing(list)) = reader.ask(&detailed("/apps/ann", filter)) else {
            panic!("no list");
        };
        let nodes = names.iter().map(|name| {
            reader
                .replica
                .tree()
                .get(&format!("/apps/ann/{name}"))
                .unwrap()
        });
        assert_eq!(list.names, names.iter().collect());
        assert_eq!(
            (list.stats, list.data),
            nodes.map(|it| (it.stat(), it.data_bytes())).unzip()
        );
    }
}

#[test]
fn such_a_list_needs_the_right_to_read_each_child() {
    let mut reader = Reader::new(Confinement::Off, "");
    reader.replica = replica();
    assert_eq!(
        reader.ask(&detailed("/", Filter::All)),
        Err(ErrorCode::NO_AUTH)
    );
    assert_eq!(reader.watches.watch_count(), 0);
}

#[test]
fn a_multi_read_gives_the_answers_of_its_parts() {
    let (path, watch) = (String::from, true);
    let ops = vec![
        Request::Exists {
            path: path("/apps"),
            watch,
        },
        Request::Exists {
            path: path("/none"),
            watch,
        },
        Request::GetData {
            path: path("/gone"),
            watch,
        },
        Request::GetChildren2 {
            path: path("/"),
            watch,
        },
        Request::FilteredList {
            path: path("/apps"),
            watch,
            filter: Filter::All,
        },
        detailed("/apps/ann", Filter::Ephemeral),
    ];
    let [mut single, mut multi, mut long] = [""; 3].map(|it| Reader::new(Confinement::Off, it));
    let result = |op: &Request| {
        single.ask(op).map_or_else(MultiResult::Error, |it| {
            MultiResult::Read(op.op(), it.into())
        })
    };
    let (mut expected, request) = (
        Response::Multi(ops.iter().map(result).collect()),
        Request::MultiRead(ops),
    );
    assert_eq!(multi.ask(&request).unwrap(), expected);
    name_errors(&request, &mut expected);
    assert_eq!(long.ask_long(&request), expected);
}
