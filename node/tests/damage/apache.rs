//! Directories in which Apache's servers have run in the meantime. They leave our own files as they are.

use std::path::Path;

use node_core::peer::standing::Standing;

use crate::coincidences::{nothing_is_lost_if_member_3_is_late, start};
use crate::ensemble::{DATA, Ensemble, MEMBERS};
use crate::mounts::{copy, starts_whole_whenever_the_power_fails};

/// Writes a member's epoch files as Apache's server does.
fn begin_epoch(ensemble: &Ensemble, id: i64, epoch: i64) {
    for name in ["acceptedEpoch", "currentEpoch"] {
        let path = format!("{DATA}/version-2/{name}");
        let text = epoch.to_string().into_bytes();
        let disk = &ensemble.members[&id].disk;
        disk.rot(path.as_ref(), |bytes| bytes.clone_from(&text));
    }
}

fn written() -> Ensemble {
    let mut ensemble = Ensemble::new();
    MEMBERS.into_iter().for_each(|id| ensemble.start(id));
    assert!(ensemble.run(5_000, Ensemble::is_settled));
    (0..5).for_each(|_| ensemble.write(10));
    MEMBERS.into_iter().for_each(|id| ensemble.stop(id, None));
    ensemble
}

fn has_all(ensemble: &mut Ensemble) {
    for id in MEMBERS {
        ensemble.start(id);
        let member = &ensemble.members[&id];
        assert_eq!(
            member.standing,
            Some(Standing::Whole),
            "{:?}",
            member.failed
        );
    }
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    for id in MEMBERS {
        assert_eq!(ensemble.missing(id), Vec::<&String>::new(), "on {id}");
    }
}

#[test]
fn epochs_of_apache_in_which_nothing_was_written_are_no_damage() {
    let mut ensemble = written();
    MEMBERS
        .into_iter()
        .for_each(|id| begin_epoch(&ensemble, id, 7));
    has_all(&mut ensemble);
}

/// The members had waited for each other, and Apache's servers did not.
#[test]
fn apaches_data_beside_the_note_of_an_empty_member_is_kept() {
    let mut ensemble = Ensemble::new();
    for id in MEMBERS {
        ensemble.start(id);
        ensemble.run(1_000, |_| false);
        assert_eq!(ensemble.members[&id].standing, Some(Standing::Empty));
        ensemble.stop(id, None);
    }
    let apache = written();
    for id in MEMBERS {
        begin_epoch(&apache, id, 1);
        let (from, to) = (&apache.members[&id].disk, &ensemble.members[&id].disk);
        copy(to, from, |path| {
            !path.to_string_lossy().contains("zookeeper-node")
        });
    }
    ensemble.acknowledged = apache.acknowledged;
    starts_whole_whenever_the_power_fails(&ensemble);
    has_all(&mut ensemble);
}

/// Apache's server ran as member 1 for an epoch, so the marks have the one before. Member 2 lacks the last write.
#[test]
fn a_lost_epoch_file_of_apache_does_not_let_a_shorter_history_win() {
    let mut ensemble = written();
    let disk = ensemble.members[&1].disk.clone();
    let before = disk.duplicate();
    start(&mut ensemble, &MEMBERS);
    ensemble.write(10);
    ensemble.stop(2, None);
    ensemble.write(10);
    let epoch = ensemble.running(1).unwrap().peer.current_epoch();
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    let is_note = |path: &Path| path.to_string_lossy().contains("zookeeper-node.");
    let mut notes = disk.paths();
    notes.retain(|path| is_note(path));
    notes.iter().for_each(|path| disk.lose(path));
    copy(&disk, &before, is_note);
    begin_epoch(&ensemble, 1, epoch.0);
    disk.lose(&Path::new(DATA).join("version-2/currentEpoch"));
    nothing_is_lost_if_member_3_is_late(&mut ensemble);
}
