//! Ensembles whose data is moved to other machines.

use crate::ensemble::{Ensemble, wait};

/// Each server has a new `zoo.cfg`. The last reconfiguration, which is part of the data, names the
/// old machines.
#[test]
fn an_ensemble_that_was_moved_finds_itself_by_its_new_files() {
    let mut ensemble = Ensemble::start(3);
    assert_eq!(ensemble.reconfigure(1).unwrap(), 0);
    assert_eq!(ensemble.client(2).create("/a").unwrap(), 0);
    (1..=3).for_each(|id| ensemble.stop(id));
    ensemble.move_to_new_addresses();
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    assert!(ensemble.client(3).exists("/a").unwrap());
}

/// The first new files named wrong addresses, and the servers were started with them.
#[test]
fn an_ensemble_that_was_moved_finds_itself_when_wrong_addresses_are_corrected() {
    let mut ensemble = Ensemble::start(3);
    assert_eq!(ensemble.reconfigure(1).unwrap(), 0);
    (1..=3).for_each(|id| ensemble.stop(id));
    ensemble.move_to_new_addresses();
    for id in 1..=3 {
        ensemble.run(id);
        wait("it is there", || !ensemble.ask(id, "ruok").is_empty());
        ensemble.stop(id);
    }
    ensemble.move_to_new_addresses();
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
}

/// The other servers are lost for good, with their disks. A list with a newer version replaces that
/// of the history.
#[test]
fn a_sole_survivor_can_be_made_leader_and_take_in_others() {
    let mut ensemble = Ensemble::start(3);
    assert_eq!(ensemble.reconfigure(1).unwrap(), 0);
    assert_eq!(ensemble.client(3).create("/a").unwrap(), 0);
    let srvr = ensemble.ask(3, "srvr");
    let zxid = srvr.lines().find_map(|line| line.strip_prefix("Zxid: 0x"));
    (1..=3).for_each(|id| ensemble.stop(id));
    (1..=2).for_each(|id| ensemble.disk(id).wipe());
    ensemble.list(3, &[3], zxid.unwrap());
    ensemble.configure(3, "standaloneEnabled=false\n");
    ensemble.run(3);
    ensemble.wait_until_serving(3);
    assert!(ensemble.client(3).exists("/a").unwrap());
    ensemble.list(1, &[1, 3], "0");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    assert!(ensemble.client(1).exists("/a").unwrap());
    assert_eq!(ensemble.reconfigure(1).unwrap(), 0);
    assert_eq!(ensemble.client(1).create("/b").unwrap(), 0);
}

/// One of the two new servers may vote. Without the old one they are no quorum, whatever the order
/// of their starts.
#[test]
fn a_server_that_was_alone_becomes_an_ensemble_with_all_that_it_had() {
    let mut ensemble = Ensemble::prepared(3);
    ensemble.list(1, &[], "0");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    assert_eq!(ensemble.client(1).create("/a").unwrap(), 0);
    ensemble.stop(1);
    ensemble.move_to_new_addresses();
    ensemble.declare_new(2);
    for id in [2, 3, 1] {
        ensemble.run(id);
    }
    for id in 1..=3 {
        ensemble.wait_until_serving(id);
        assert!(ensemble.client(id).exists("/a").unwrap());
    }
}

/// Both new servers may vote, and begin without the third, whose data is another history, even if
/// it is as long.
#[test]
fn an_ensemble_that_began_without_a_server_has_one_history() {
    let mut ensemble = Ensemble::prepared(3);
    ensemble.list(1, &[], "0");
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    assert_eq!(ensemble.client(1).create("/alone").unwrap(), 0);
    ensemble.stop(1);
    ensemble.move_to_new_addresses();
    for id in [2, 3] {
        ensemble.declare_new(id);
        ensemble.run(id);
    }
    ensemble.wait_until_serving(2);
    for n in 0..5 {
        assert_eq!(ensemble.client(2).create(&format!("/{n}")).unwrap(), 0);
    }
    ensemble.run(1);
    for id in [1, 2, 3] {
        ensemble.wait_until_serving(id);
        let mut client = ensemble.client(id);
        let found = ["/alone", "/0", "/4"].map(|path| client.exists(path).unwrap());
        assert_eq!(found, [false, true, true], "on {id}");
    }
    let kept = ensemble.disk(1).paths().into_iter();
    let log = kept
        .filter(|path| path.ends_with("alone.log.1"))
        .find_map(|path| ensemble.disk(1).content(&path));
    assert!(log.unwrap().windows(6).any(|bytes| bytes == b"/alone"));
}

/// Each server was started before its list was written, as packages do, and somebody used it. The
/// election decides whose history counts.
#[test]
fn servers_that_were_each_alone_become_an_ensemble_with_one_history() {
    let mut ensemble = Ensemble::prepared(3);
    for id in 1..=3 {
        ensemble.list(id, &[], "0");
        ensemble.run(id);
        ensemble.wait_until_serving(id);
        for n in 0..id {
            let path = format!("/{id}-{n}");
            assert_eq!(ensemble.client(id).create(&path).unwrap(), 0);
        }
        ensemble.stop(id);
    }
    ensemble.move_to_new_addresses();
    (1..=3).for_each(|id| ensemble.run(id));
    let seen = [1, 2, 3].map(|id| {
        ensemble.wait_until_serving(id);
        let mut client = ensemble.client(id);
        let paths = ["/1-0", "/2-0", "/2-1", "/3-0", "/3-1", "/3-2"];
        paths.map(|path| client.exists(path).unwrap())
    });
    assert!(seen.iter().all(|found| *found == seen[0]), "{seen:?}");
    let [one, two, and_two, three, and_three, all_three] = seen[0];
    let whole = [one, two && and_two, three && and_three && all_three];
    assert_eq!(
        whole.iter().filter(|is_whole| **is_whole).count(),
        1,
        "{seen:?}"
    );
}

/// All data was lost or restored from a backup, but the files of the last reconfiguration are still
/// there.
#[test]
fn an_ensemble_whose_data_are_older_than_its_configuration_can_be_reconfigured() {
    let mut ensemble = Ensemble::start_with(3, "standaloneEnabled=false\n");
    for _ in 0..2 {
        assert_eq!(ensemble.reconfigure(1).unwrap(), 0);
        (1..=3).for_each(|id| ensemble.stop(id));
        (1..=3).for_each(|id| ensemble.run(id));
        (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    }
    assert_eq!(ensemble.reconfigure(1).unwrap(), 0);
    (1..=3).for_each(|id| ensemble.stop(id));
    (1..=3).for_each(|id| ensemble.disk(id).wipe());
    (1..=3).for_each(|id| ensemble.run(id));
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    assert_eq!(ensemble.remove(&[2, 3]).unwrap(), 0);
    [2, 3].into_iter().for_each(|id| ensemble.stop(id));
    ensemble.wait_until_serving(1);
    assert_eq!(ensemble.client(1).create("/a").unwrap(), 0);
}

/// Its `zoo.cfg` was replaced by that of a package, which lists no servers. Then all servers are
/// restarted. This one would have the latest epoch if it had begun one.
#[test]
fn a_server_started_without_its_list_does_not_harm_the_others() {
    let mut ensemble = Ensemble::start(3);
    let leader = ensemble.leader().unwrap();
    let alone = leader % 3 + 1;
    ensemble.stop(alone);
    ensemble.list(alone, &[], "0");
    // Its data is from before identities, or somebody has removed the note as the refusal says.
    let paths = ensemble.disk(alone).paths();
    let note = paths
        .iter()
        .find(|it| it.ends_with(node::storage::identity::FILE));
    note.inspect(|note| ensemble.disk(alone).lose(note));
    ensemble.run(alone);
    ensemble.wait_until_serving(alone);
    assert_eq!(ensemble.client(leader).create("/a").unwrap(), 0);
    (1..=3).for_each(|id| ensemble.stop(id));
    ensemble.list(alone, &[1, 2, 3], "0");
    (1..=3).for_each(|id| ensemble.run(id));
    for id in 1..=3 {
        ensemble.wait_until_serving(id);
        assert!(ensemble.client(id).exists("/a").unwrap(), "on {id}");
    }
}
