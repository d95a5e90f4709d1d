//! Recovery, restore and suspension.

use std::time::Duration;

use expect_test::expect;
use operator::observed::backup::{Bucket, Shipper};
use operator::observed::recovery::Disk;
use operator::observed::{Answer, Observed, Unrecoverable};
use operator::plan::{Step, next};
use operator::status::Now;
use operator::wanted::backup::Source;
use operator::wanted::desired::desired;
use operator::wanted::validate::validate_all;

use super::{check, check_now, member};
use crate::demo::valid;

/// Leaves no leader. These members have data up to these zxids, and the others have none.
fn survivors(zxids: &[(u32, u64)]) -> impl FnOnce(&mut Observed) {
    move |world| {
        world.remembered = world.committed.take();
        for member in world.members.values_mut() {
            (member.answer, member.disk) = (Some(Answer::default()), Some(Disk::default()));
            member.pod.is_joining = true;
        }
        for &(id, zxid) in zxids {
            member(world, id).disk = Some(Disk {
                can_vote: true,
                epoch: zxid >> 32,
                zxid,
                voters: 3,
                ..Disk::default()
            });
        }
    }
}

#[test]
fn a_quorum_is_lost_only_with_the_data_of_a_majority() {
    let spec = "observers: {replicas: 1}";
    check_now(
        spec,
        spec,
        survivors(&[(1, 0x100000005), (2, 0x100000005)]),
        expect![[r#"
            waiting for members 1, 2 and 3 to elect a leader
        "#]],
    );
    check_now(
        spec,
        spec,
        survivors(&[(1, 0x100000005), (4, 0x100000007)]),
        expect![[r#"
            too few voters have data to elect a leader; status.copies lists the copies; to go on from the best one, run zke recover, or set spec.repair.recoverFrom: {member: 4, zxid: "0x100000007"}
        "#]],
    );
    check_now(
        spec,
        spec,
        survivors(&[]),
        expect![[r#"
            too few voters have data to elect a leader; status.copies lists the copies; none of them can be used now; bring a member or the bucket back, and run zke recover
        "#]],
    );
    let new = |world: &mut Observed| {
        survivors(&[])(world);
        world.remembered = None;
    };
    check_now(
        spec,
        spec,
        new,
        expect![[r#"
        waiting for members 1, 2 and 3 to elect a leader
    "#]],
    );
}

#[test]
fn an_incomplete_copy_is_neither_offered_nor_taken() {
    let newer_but_incomplete = |world: &mut Observed| {
        survivors(&[(1, 0x100000005), (2, 0x100000009)])(world);
        member(world, 2).disk.as_mut().unwrap().can_vote = false;
    };
    let approval = "repair: {recoverFrom: {member: 2, zxid: '0x100000009'}}";
    check_now(
        "",
        approval,
        newer_but_incomplete,
        expect![[r#"
        too few voters have data to elect a leader; status.copies lists the copies; to go on from the best one, run zke recover, or set spec.repair.recoverFrom: {member: 1, zxid: "0x100000005"}
    "#]],
    );
}

#[test]
fn until_takes_each_form_of_a_time_that_has_a_zone() {
    let moment: Now = "2026-12-27T14:02:00Z".parse().unwrap();
    for form in [
        "2026-12-27T14:02Z",
        "2026-12-27 15:02:00.000+01:00",
        "2026-12-27 14:02:00 UTC",
        "2026-12-27 15:02:00 +0100",
        "1798380120",
        "1798380120000",
    ] {
        let restore = valid(&format!("restore: {{url: 's3://b', until: '{form}'}}"))
            .restore
            .unwrap();
        assert_eq!(restore.refuse_future(moment), None, "{form}");
        assert!(
            restore
                .refuse_future(moment - Duration::from_millis(1))
                .is_some(),
            "{form}"
        );
    }
}

#[test]
fn a_recovery_retires_the_others_before_it_seeds() {
    let approval = "repair: {recoverFrom: {member: 2, zxid: '0x100000005'}}";
    check_now(
        "",
        approval,
        survivors(&[(2, 0x100000005)]),
        expect![[r#"
        recover from member 2 at 0x100000005
          then stop members 1, 2 and 3
          then retire member 1 and keep its data
          then retire member 3 and keep its data
          then record that no member runs
          then seed member 2
          then record that member 2 is seeded
          then withdraw the order to seed
          then begin a new history with member 2
          then start member 2
          then create member 4 as a future voter
          then create member 5 as a future voter
          then start members 4 and 5
    "#]],
    );
}

#[test]
fn the_bucket_and_the_manifest_decide_how_a_new_ensemble_begins() {
    let mut table = String::new();
    for more in [
        "}",
        ", abandonHistory: 2}",
        "}, restore: {}",
        "}, restore: {until: '0x5'}",
        "}, restore: {url: 's3://b/default/demo-2'}",
        "}, restore: {url: 's3://b/default/demo/history.000001'}",
    ] {
        let spec = format!("backup: {{url: 's3://b'{more}");
        let (valid_spec, mut world) = (valid(&spec), Observed::default());
        table += &format!("{spec}\n");
        for (bucket, history) in [
            (Bucket::Unknown, None),
            (Bucket::Empty, None),
            (Bucket::HasBackup, Some(2)),
        ] {
            world.backup.shipper = Some(Shipper {
                bucket,
                history,
                ..Shipper::default()
            });
            table += &format!(
                "  {bucket:?}: {}\n",
                next(&valid_spec, &desired(&valid_spec), &world)
            );
        }
    }
    expect![[r#"
        backup: {url: 's3://b'}
          Unknown: waiting for the shipper to look for a backup
          Empty: set up a new ensemble: members 1, 2 and 3 as voters
          HasBackup: this ensemble is new, but its backup exists; to restore that, set spec.restore: {}; to begin empty, set spec.backup.abandonHistory: 2
        backup: {url: 's3://b', abandonHistory: 2}
          Unknown: waiting for the shipper to look for a backup
          Empty: set up a new ensemble: members 1, 2 and 3 as voters
          HasBackup: set up a new ensemble: members 1, 2 and 3 as voters
        backup: {url: 's3://b'}, restore: {}
          Unknown: waiting for the shipper to look for a backup
          Empty: set up a new ensemble: members 1, 2 and 3 as voters
          HasBackup: restore a backup
        backup: {url: 's3://b'}, restore: {until: '0x5'}
          Unknown: waiting for the shipper to look for a backup
          Empty: restore a backup
          HasBackup: restore a backup
        backup: {url: 's3://b'}, restore: {url: 's3://b/default/demo-2'}
          Unknown: waiting for the shipper to look for a backup
          Empty: restore a backup
          HasBackup: this ensemble is new, and has a backup of its own besides spec.restore.url; to restore that URL, set spec.backup.abandonHistory: 2; to restore its own, set spec.restore: {}
        backup: {url: 's3://b'}, restore: {url: 's3://b/default/demo/history.000001'}
          Unknown: waiting for the shipper to look for a backup
          Empty: restore a backup
          HasBackup: restore a backup
    "#]].assert_eq(&table);
}

#[test]
fn a_point_in_the_own_backup_counts_only_in_its_newest_history_unless_another_is_named() {
    let with = |restore: &str| {
        valid(&format!(
            "backup: {{url: 's3://b'}}, restore: {{{restore}}}"
        ))
    };
    let mut world = Observed::default();
    world.backup.shipper = Some(Shipper {
        bucket: Bucket::HasBackup,
        history: Some(2),
        ..Shipper::default()
    });
    let (until, clone) = ("until: '0x5'", "url: 's3://other', until: '0x5'");
    for (first, corrected, wanted) in [
        (until, until, (Some(2), Some("0x5"))),
        (until, "", (Some(2), None)),
        (until, "until: '0x5', history: 1", (Some(1), Some("0x5"))),
        (clone, clone, (Some(2), None)),
        (clone, until, (Some(2), Some("0x5"))),
    ] {
        let (begun, corrected) = (with(until), with(corrected));
        let Some(Step::Recover(mut record)) = next(&begun, &desired(&begun), &world).next else {
            panic!("nothing is restored");
        };
        // Format 3 may store it in this way.
        record.prefers_own_backup = first == clone;
        let source = corrected.source(&record);
        assert!(
            matches!(source, Some(Source::Own(_, history, until)) if (history, until) == wanted),
            "{source:?}"
        );
    }
}

#[test]
fn a_history_that_was_chosen_among_open_ones_is_the_one_that_the_restore_replaces() {
    let spec = valid("backup: {url: 's3://b'}, restore: {history: 5}");
    let mut world = Observed::default();
    world.backup.shipper = Some(Shipper {
        bucket: Bucket::HasBackup,
        ..Shipper::default()
    });
    operator::plan::carry_out(&spec, &desired(&spec), &mut world);
    assert_eq!(world.recovery.record.unwrap().history, Some(5));
}

#[test]
fn a_suspension_first_removes_a_voter_whose_volume_would_go_with_its_pod() {
    check(
        "",
        "suspended: true",
        expect![[r#"
        stop members 1, 2 and 3
    "#]],
    );
    let doomed =
        |world: &mut Observed| member(world, 1).unrecoverable = Some(Unrecoverable::VolumeDeleted);
    check_now(
        "",
        "suspended: true",
        doomed,
        expect![[r#"
        replace member 1: its volume was deleted
          then remove member 1 from the ensemble
          then stop members 1, 2 and 3
    "#]],
    );
}

#[test]
fn a_wrong_backup_or_restore_is_refused_with_its_fix() {
    let mut table = String::new();
    for spec in [
        "backup: {}",
        "backup: {url: 'ftp://b', interval: 0s, keep: 0d}",
        "backup: {url: 's3://key:secret@b'}",
        "backup: {url: 's3://b', ca: {}, podLabels: {zookeeper.ensemble.dev/role: voter}}",
        "restore: {until: yesterday}",
        "restore: {url: 's3://b', until: '2026-12-27 14:02:11'}",
        "repair: {recoverFrom: {zxid: latest}}",
        "suspended: true, storage: {ephemeral: true}",
    ] {
        let head = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {name: demo}";
        for problem in validate_all(&format!("{head}\nspec: {{{spec}}}")).unwrap_err() {
            table += &format!("{problem}\n");
        }
    }
    expect![[r#"
        spec.backup: set either url or volume
        spec.backup.url: is not a bucket; write s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH
        spec.backup.keep: "0d" is not a duration; write for example "90s", "10m" or "2h"
        spec.backup.interval: "0s" is not a duration; write for example "90s", "10m" or "2h"
        spec.backup.url: must not contain "@", "?" or "$"; keys belong into the Secret of envFrom
        spec.backup.ca: set either secretName or configMapName
        spec.backup.podLabels.zookeeper.ensemble.dev/role: managed by the operator, which finds members by it; remove it
        spec.restore: names no backup; set its url, or spec.backup
        spec.restore.until: "yesterday" is no zxid and no time with its zone; write for example "2026-12-27T14:02:00Z" or "0x500001a2c"
        spec.restore.until: "2026-12-27 14:02:11" is no zxid and no time with its zone; write for example "2026-12-27T14:02:00Z" or "0x500001a2c"
        spec.repair.recoverFrom.zxid: is not a zxid; take it from status.copies
        spec.suspended: needs voters with volumes, and these have storage.ephemeral; remove it
    "#]].assert_eq(&table);
}

#[test]
fn copies_of_the_files_can_be_chosen_if_a_voter_is_gone() {
    let copied = |world: &mut Observed| {
        survivors(&[(1, 0x100000005), (2, 0x100000007)])(world);
        for disk in world.members.values_mut().filter_map(|it| it.disk.as_mut()) {
            (disk.can_vote, disk.is_copy) = (false, disk.zxid > 0);
        }
    };
    check_now(
        "",
        "",
        copied,
        expect![[r#"
        waiting for members 1, 2 and 3 to elect a leader
    "#]],
    );
    let one_is_gone = |world: &mut Observed| {
        copied(world);
        member(world, 3).retired = true;
    };
    check_now(
        "",
        "",
        one_is_gone,
        expect![[r#"
        too few voters have data to elect a leader; status.copies lists the copies; to go on from the best one, run zke recover, or set spec.repair.recoverFrom: {member: 2, zxid: "0x100000007"}
    "#]],
    );
}

#[test]
fn without_volumes_an_observer_does_not_hold_up_a_new_history() {
    let spec = "observers: {replicas: 1}, storage: {ephemeral: true}";
    let emptied = |world: &mut Observed| {
        survivors(&[(4, 0x100000005)])(world);
        member(world, 4).pod.name = Some("demo-4".into());
    };
    check_now(
        spec,
        spec,
        emptied,
        expect![[r#"
        stop member 4
          then start member 4
    "#]],
    );
}
