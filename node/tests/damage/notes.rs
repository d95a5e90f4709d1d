//! Damage to the small files beside the log and the snapshots, at a moment when they are needed.

use std::path::Path;

use node::storage::marks;
use node::storage::simulated::{Keep, SimDisk};

use crate::coincidences::{
    nothing_is_lost_if_member_3_is_late, start, with_a_note_lost_during_a_repair, without_member_2,
};
use crate::ensemble::{DATA, DATA_LOG, Ensemble, MEMBERS};
use crate::mounts::{mount, stopped};
use crate::stories::newest_log;

/// The processes are killed. Only the marks tell that the last flush was completed.
#[test]
fn either_place_of_the_marks_shows_that_the_last_flush_is_lost() {
    for place in [0, 512] {
        let mut ensemble = without_member_2();
        let disk = ensemble.members[&1].disk.clone();
        let log = newest_log(&disk);
        let before = disk.content(&log).unwrap();
        let end = before.iter().rposition(|byte| *byte != 0).unwrap() + 1;
        ensemble.write(300);
        for id in [1, 3] {
            ensemble.stop(id, Some(Keep::All));
        }
        let file = Path::new(DATA_LOG).join("version-2").join(marks::FILE);
        assert!(disk.rot(&file, |bytes| bytes[place] ^= 1));
        assert!(disk.rot(&log, |bytes| bytes.truncate(end)));
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

#[test]
fn a_lost_or_damaged_log_place_does_not_hide_an_unfinished_repair() {
    let damages: [fn(&SimDisk, &Path, &Path); 2] = [
        |disk, note, _| disk.lose(note),
        |disk, note, other| {
            // As with a single directory, which has only one such note.
            disk.lose(other);
            assert!(disk.rot(note, |text| *text.last_mut().unwrap() ^= 1));
        },
    ];
    let [note, other] =
        [DATA, DATA_LOG].map(|dir| Path::new(dir).join("version-2/zookeeper-node.log-place"));
    for damage in damages {
        let mut ensemble = with_a_note_lost_during_a_repair();
        damage(&ensemble.members[&1].disk, &note, &other);
        nothing_is_lost_if_member_3_is_late(&mut ensemble);
    }
}

/// Member 1 starts without the disk of its snapshots, is repaired, and acknowledges a write. Then that disk is back.
#[test]
fn lost_marks_do_not_bring_back_the_log_from_before_a_repair() {
    let mut ensemble = stopped();
    let disk = ensemble.members[&1].disk.clone();
    let old = disk.duplicate();
    mount(&disk, DATA, &SimDisk::new());
    start(&mut ensemble, &MEMBERS);
    ensemble.stop(2, None);
    assert!(ensemble.run(60_000, Ensemble::is_settled));
    ensemble.write(10);
    [1, 3].into_iter().for_each(|id| ensemble.stop(id, None));
    mount(&disk, DATA, &old);
    let mut lost = disk.paths();
    lost.retain(|path| path.ends_with(marks::FILE) || path.to_string_lossy().contains("/log."));
    lost.iter().for_each(|path| disk.lose(path));
    [1, 2].into_iter().for_each(|id| ensemble.start(id));
    let leads = ensemble.run(10_000, |e| e.leader().is_some());
    assert!(!leads, "only 3 has what was written last");
}
