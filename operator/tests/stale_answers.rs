//! The planner with outdated, wrong or incomplete information from members and caches. Each test
//! starts with an ensemble at rest, changes the manifest, and distorts what the planner sees.

use expect_test::{Expect, expect};
use node::status::Status;
use node::status::VERSION;
use node::storage::log_writer::DiskState;
use operator::contact::Contact;
use operator::membership::{Role, ServerId};
use operator::observed::query::ask;
use operator::observed::{Instance, Member, Observed, State, Trouble, TroubleKind, Unrecoverable};
use operator::plan::{next, plan};
use operator::wanted::desired::desired;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::demo::valid;

/// An ensemble as `from` describes it, in pods that the kubelet finds ready.
fn at_rest(from: &str) -> Observed {
    let mut world = crate::demo::at_rest(&valid(from));
    for member in world.members.values_mut() {
        member.pod.ready = Some(true);
    }
    world
}

/// The plan when the manifest asks for `to`.
fn said(world: &Observed, to: &str) -> String {
    let to = valid(to);
    next(&to, &desired(&to), world).to_string()
}

fn check(world: &Observed, to: &str, expected: Expect) {
    expected.assert_eq(&said(world, to));
}

fn member(world: &mut Observed, id: u32) -> &mut Member {
    world.members.get_mut(&ServerId(id)).unwrap()
}

/// Makes a member report that it does not serve. The kubelet notices later.
fn looks_for_a_leader(world: &mut Observed, id: u32, ready: bool) {
    let member = member(world, id);
    let answer = member.answer.as_mut().unwrap();
    (answer.state, answer.config_version) = (State::NotServing, None);
    member.pod.ready = Some(ready);
}

fn dies(world: &mut Observed, id: u32) {
    let member = member(world, id);
    (member.answer, member.pod.ready) = (None, Some(false));
}

const CHANGED: &str = "config: {tickTime: 3000}";

#[test]
fn voters_that_elect_are_left_alone_though_a_new_template_waits() {
    let mut world = at_rest("");
    dies(&mut world, 3);
    looks_for_a_leader(&mut world, 1, true);
    looks_for_a_leader(&mut world, 2, true);
    world.committed = None;
    check(
        &world,
        CHANGED,
        expect!["waiting for members 1, 2 and 3 to elect a leader"],
    );
    // The kubelet has probed twice since, so they will not find a leader by themselves.
    looks_for_a_leader(&mut world, 1, false);
    looks_for_a_leader(&mut world, 2, false);
    check(&world, CHANGED, expect!["restart member 1"]);
}

#[test]
fn the_last_voter_that_a_leader_has_is_not_restarted_for_being_new() {
    let mut world = at_rest("");
    dies(&mut world, 2);
    looks_for_a_leader(&mut world, 1, false);
    check(
        &world,
        CHANGED,
        expect!["cannot restart member 1 yet: member 2 is not serving"],
    );
}

#[test]
fn a_leader_that_does_not_tell_the_membership_leads_all_the_same() {
    let mut world = at_rest("");
    dies(&mut world, 2);
    looks_for_a_leader(&mut world, 1, false);
    world.committed = None;
    check(
        &world,
        CHANGED,
        expect!["waiting for members 1, 2 and 3 to elect a leader"],
    );
}

#[test]
fn a_corrected_template_reaches_a_voter_that_others_are_to_join() {
    let mut world = at_rest("");
    looks_for_a_leader(&mut world, 1, false);
    member(&mut world, 1).template_hash = Some("wrong".into());
    check(&world, "voters: {replicas: 5}", expect!["restart member 1"]);
}

#[test]
fn a_corrected_template_reaches_a_future_voter_that_never_catches_up() {
    // The fourth voter is an observer until it has caught up; the second and the third join the
    // membership then.
    for (voters, newcomer, role) in [(3, 4, Some(Role::Observer)), (1, 2, None)] {
        let mut world = at_rest("voters: {replicas: 5}");
        world.members.retain(|id, _| id.0 <= newcomer.max(3));
        let servers = &mut world.committed.as_mut().unwrap().servers;
        servers.retain(|id, _| id.0 <= voters || id.0 == newcomer && role.is_some());
        if let Some(server) = servers.get_mut(&ServerId(newcomer)) {
            server.role = Role::Observer;
        }
        member(&mut world, 1).answer.as_mut().unwrap().state = State::Leader;
        looks_for_a_leader(&mut world, newcomer, false);
        let to = "voters: {replicas: 5}";
        let waits = format!("waiting for member {newcomer} to catch up before it can vote");
        assert_eq!(said(&world, to), waits);
        member(&mut world, newcomer).template_hash = Some("wrong".into());
        assert_eq!(said(&world, to), format!("restart member {newcomer}"));
    }
}

#[test]
fn a_corrected_template_reaches_the_member_first_that_is_never_ready() {
    let mut world = at_rest("");
    member(&mut world, 2).pod.ready = Some(false);
    member(&mut world, 2).template_hash = Some("wrong".into());
    check(&world, CHANGED, expect!["restart member 2"]);
}

#[test]
fn a_corrected_template_reaches_an_ensemble_in_which_nobody_was_ever_ready() {
    // They serve, but a custom probe says that they do not.
    let mut world = at_rest("");
    for member in world.members.values_mut() {
        (member.pod.ready, member.template_hash) = (Some(false), Some("wrong".into()));
    }
    check(&world, CHANGED, expect!["restart member 1"]);
    let silent = member(&mut world, 2);
    (silent.answer, silent.pod.ready) = (None, Some(true));
    let waits = expect!["cannot restart member 1 yet: member 2 is not serving"];
    check(&world, CHANGED, waits);
}

#[test]
fn a_leader_that_others_have_left_is_no_spare_voter() {
    let mut world = at_rest("");
    for (id, state) in [(1, State::Follower), (2, State::Leader)] {
        let answer = member(&mut world, id).answer.as_mut().unwrap();
        (answer.state, answer.zxid) = (state, 2 << 32);
    }
    check(&world, CHANGED, expect!["restart member 3"]);
}

#[test]
fn a_leader_of_long_ago_lets_no_data_be_deleted() {
    let mut world = at_rest("voters: {replicas: 5}");
    // Member 5 was suspended while members 3 and 4 were promoted, and reports the membership before
    // that.
    for id in 1..=2 {
        let answer = member(&mut world, id).answer.as_mut().unwrap();
        (answer.zxid, answer.config_version) = (2 << 32, Some(2 << 32));
    }
    for id in 3..=4 {
        dies(&mut world, id);
        member(&mut world, id).instance = Instance::Stopped;
    }
    let committed = world.committed.as_mut().unwrap();
    committed.servers.retain(|id, _| ![3, 4].contains(&id.0));
    check(
        &world,
        "",
        expect!["waiting for members 1, 2, 3, 4 and 5 to elect a leader"],
    );
    // The members with the current membership are silent.
    (1..=2).for_each(|id| member(&mut world, id).answer = None);
    check(
        &world,
        "",
        expect!["waiting for members 1 and 2 to apply the new membership"],
    );
}

#[test]
fn members_that_cannot_keep_up_do_not_wait_for_each_other() {
    // Two observers have too little CPU, and the manifest now gives them more. Clients write all
    // the time.
    for (from, slow) in [
        ("observers: {replicas: 2}", [4, 5]),
        ("voters: {replicas: 5}", [1, 2]),
    ] {
        let mut world = at_rest(from);
        for (id, member) in &mut world.members {
            if !slow.contains(&id.0) {
                member.answer.as_mut().unwrap().zxid += 20_000;
            }
        }
        let to = format!("{from}, {CHANGED}");
        assert_eq!(said(&world, &to), format!("restart member {}", slow[0]));
    }
}

/// Answers `srvr` with this text, and `conf` with a membership of this version.
async fn serve(listener: TcpListener, srvr: &str, version: u64) {
    let conf = format!("membership: \nserver.1=a:1:2:participant\nversion={version:x}");
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut word = String::new();
        BufReader::new(&mut stream)
            .read_line(&mut word)
            .await
            .unwrap();
        let answer = if word == "srvr\n" { srvr } else { &conf };
        stream.write_all(answer.as_bytes()).await.unwrap();
    }
}

/// Makes a member give this answer to `srvr`.
async fn answers(world: &mut Observed, id: u32, srvr: &str) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let contact = Contact::plain(&listener.local_addr().unwrap().to_string());
    let report = tokio::select! {
        report = ask(&contact) => report,
        () = serve(listener, srvr, world.committed.as_ref().unwrap().version) => None,
    };
    member(world, id).answer = report.map(|report| report.answer);
}

#[tokio::test]
async fn a_follower_whose_disk_is_full_is_no_spare_voter() {
    let mut world = at_rest("");
    let before = said(&world, CHANGED);
    assert_eq!(before, "restart member 1");
    let full = "Zxid: 0x100000000\nMode: follower\nNode count: 5\nDisk is full\n";
    answers(&mut world, 2, full).await;
    // Without member 1 nothing could be committed.
    assert_eq!(said(&world, CHANGED), "restart member 2");
    let to = valid(CHANGED);
    let blocked_by = plan(&to, &desired(&to), &world).blocked_by;
    assert!(blocked_by[0].starts_with("member 2: its disk is full or hangs"));
}

#[test]
fn a_full_disk_grows_before_anything_waits_for_its_member() {
    let mut world = at_rest("");
    let full = member(&mut world, 2);
    full.undersized = true;
    full.answer.as_mut().unwrap().disk_blocked = true;
    check(&world, CHANGED, expect!["grow the volume of member 2"]);
    // All disks are full, so there is no leader.
    (1..=3).for_each(|id| looks_for_a_leader(&mut world, id, true));
    world.committed = None;
    check(&world, "", expect!["grow the volume of member 2"]);
}

#[test]
fn a_member_that_cannot_come_back_gets_no_vote() {
    // Its volume is deleted as soon as its pod ends, and the manifest forbids to replace it.
    let to = "voters: {replicas: 5}, repair: {replaceDamaged: false}";
    let mut world = at_rest("voters: {replicas: 3}, observers: {replicas: 1}");
    member(&mut world, 4).role = Role::Voter;
    check(&world, to, expect!["promote member 4 to voter"]);
    member(&mut world, 4).unrecoverable = Some(Unrecoverable::VolumeDeleted);
    let waits =
        "member 4 needs help: its volume was deleted, and spec.repair.replaceDamaged is false";
    assert_eq!(said(&world, to), waits);
}

#[test]
fn voters_leave_one_at_a_time_though_their_claims_call_them_observers() {
    let mut world = at_rest("voters: {replicas: 5}");
    (1..=3).for_each(|id| member(&mut world, id).role = Role::Observer);
    check(
        &world,
        "voters: {replicas: 3}",
        expect!["remove member 3 from the ensemble"],
    );
}

#[test]
fn an_operator_that_reaches_nobody_says_so() {
    // A network policy lets clients in, but not the operator.
    let mut world = at_rest("");
    (1..=3).for_each(|id| member(&mut world, id).answer = None);
    world.committed = None;
    let to = valid(CHANGED);
    let plan = plan(&to, &desired(&to), &world).to_string();
    assert!(plan.contains("does not answer the operator"), "{plan}");
}

#[test]
fn copies_from_a_backup_do_not_start_on_the_word_of_a_leader_without_a_quorum() {
    let restore = |world: &mut Observed, id| {
        dies(world, id);
        let copy = member(world, id);
        (copy.instance, copy.restored) = (Instance::Stopped, true);
    };
    let mut world = at_rest("");
    restore(&mut world, 1);
    check(&world, "", expect!["remove member 1 from the ensemble"]);
    // Member 3 has not noticed yet that it is alone. The copies could elect one of themselves,
    // without the latest writes.
    restore(&mut world, 2);
    let to = valid("");
    assert_eq!(next(&to, &desired(&to), &world).next, None);
}

#[test]
fn a_leader_of_long_ago_lets_no_voter_be_written_off() {
    // Member 3 led when its machine was suspended, and member 4 has replaced it. Now member 1 is
    // dead and the node of member 4 is away. Member 3 wakes up and reports the membership without
    // member 4, which the quorum needs.
    let mut world = at_rest("observers: {replicas: 1}");
    world
        .committed
        .as_mut()
        .unwrap()
        .servers
        .remove(&ServerId(4));
    let old = member(&mut world, 3);
    (old.retired, old.replaced, old.instance) = (true, true, Instance::Stopping);
    dies(&mut world, 1);
    looks_for_a_leader(&mut world, 2, false);
    dies(&mut world, 4);
    let away = member(&mut world, 4);
    away.role = Role::Voter;
    away.unrecoverable = Some(Unrecoverable::NodeLost("its node n4".into()));
    let to = valid("repair: {afterNodeLost: 10m}");
    assert_eq!(next(&to, &desired(&to), &world).next, None);
}

#[test]
fn a_voter_whose_promotion_was_not_heard_is_not_taken_for_an_observer() {
    // Member 3 proposed to promote member 4 and was suspended. The others have committed that, and
    // each is needed. Now their nodes are cut off from the control plane, and member 3 wakes up.
    let mut world = at_rest("observers: {replicas: 1}");
    for id in [1, 2, 4] {
        dies(&mut world, id);
        let away = member(&mut world, id);
        away.role = Role::Voter;
        away.trouble = Some(Trouble {
            kind: TroubleKind::Node,
            words: "its node is not ready".into(),
        });
    }
    let to = valid("voters: {replicas: 5}, config: {tickTime: 3000}");
    for instance in [Instance::Running, Instance::Failed] {
        member(&mut world, 4).instance = instance;
        assert_eq!(next(&to, &desired(&to), &world).next, None);
    }
}

#[test]
fn a_follower_of_a_silent_deposed_leader_is_no_spare_voter() {
    // Members 4 and 5 are cut off from the others, which have elected member 3. The answer of
    // member 5 is lost.
    let mut world = at_rest("voters: {replicas: 5}");
    for id in 1..=3 {
        member(&mut world, id).answer.as_mut().unwrap().zxid = (2 << 32) + 100;
    }
    member(&mut world, 3).answer.as_mut().unwrap().state = State::Leader;
    member(&mut world, 5).answer = None;
    // A new password needs one restart. The quorum needs members 1, 2 and 3.
    (1..=5).for_each(|id| member(&mut world, id).old_password = true);
    check(&world, "voters: {replicas: 5}", expect!["restart member 4"]);
}

#[test]
fn a_member_that_is_never_ready_does_not_keep_the_template_from_one_that_lags() {
    // Member 1 serves, but a wrong probe says that it does not. Member 2 has too little CPU. The
    // manifest corrects both.
    let mut world = at_rest("");
    member(&mut world, 1).pod.ready = Some(false);
    for id in [1, 3] {
        member(&mut world, id).answer.as_mut().unwrap().zxid += 20_000;
    }
    check(&world, CHANGED, expect!["restart member 2"]);
}

#[test]
fn copies_from_a_backup_wait_for_a_quorum_though_their_pods_were_refused() {
    // The cluster refused the pods of members 1 and 2, and their volumes were restored. Now the
    // template is corrected.
    let mut world = at_rest("");
    for id in 1..=2 {
        dies(&mut world, id);
        let copy = member(&mut world, id);
        (copy.instance, copy.restored) = (Instance::Failed, true);
    }
    looks_for_a_leader(&mut world, 3, false);
    world.remembered = world.committed.take();
    check(&world, CHANGED, expect!["restart member 3"]);
}

#[test]
fn an_observer_learns_the_password_though_the_only_voter_is_called_not_ready() {
    let mut world = at_rest("voters: {replicas: 1}, observers: {replicas: 1}");
    (1..=2).for_each(|id| member(&mut world, id).old_password = true);
    // Member 1 leads, but its kubelet is late or not heard.
    member(&mut world, 1).pod.ready = Some(false);
    check(&world, "voters: {replicas: 1}", expect!["restart member 2"]);
}

#[test]
fn the_only_voter_is_not_restarted_for_a_lost_file_while_its_node_is_not_heard() {
    // It still serves, and its ConfigMap can be written again without a restart.
    let to = valid("voters: {replicas: 1}");
    let mut world = at_rest("voters: {replicas: 1}");
    dies(&mut world, 1);
    world.remembered = world.committed.take();
    let only = member(&mut world, 1);
    (only.stale_file, only.pod.server_ready) = (true, true);
    assert_eq!(next(&to, &desired(&to), &world).next, None);
    // The kubelet is back, and says that the server does not run.
    member(&mut world, 1).pod.server_ready = false;
    check(&world, "voters: {replicas: 1}", expect!["restart member 1"]);
}

#[test]
fn a_silent_voter_is_not_restarted_because_a_deposed_leader_calls_it_an_observer() {
    // Member 3 proposed to promote member 4 and was cut off. The others have committed that, and
    // each is needed. Member 4 leads them. Nothing has been written since, and its answers are
    // lost.
    let mut world = at_rest("observers: {replicas: 1}");
    let promoted = member(&mut world, 4);
    (promoted.role, promoted.answer) = (Role::Voter, None);
    for id in 1..=2 {
        let answer = member(&mut world, id).answer.as_mut().unwrap();
        (answer.zxid, answer.config_version) = ((1 << 32) + 1, Some((1 << 32) + 1));
    }
    // A wrong probe says that it is not ready, and the manifest corrects that.
    let mut unready = world.clone();
    let promoted = member(&mut unready, 4);
    (promoted.pod.ready, promoted.template_hash) = (Some(false), Some("wrong".into()));
    // Or the Secret was lost, and a retry of the promotion was rejected.
    (1..=4).for_each(|id| member(&mut world, id).old_password = true);
    let to = valid("voters: {replicas: 5}");
    let steps = [unready, world].map(|world| next(&to, &desired(&to), &world).next);
    assert_eq!(steps, [None, None]);
}

/// The answer of a follower in epoch 2, in which nothing has been written.
const NEW_FOLLOWER: &str = "Zxid: 0x100000000\nMode: follower\nEpoch: 2\n";

#[tokio::test]
async fn a_follower_of_a_silent_deposed_leader_is_no_spare_voter_before_the_first_write() {
    // Members 4 and 5 are cut off from the others, which have elected member 3. The answer of
    // member 5 is lost.
    let mut world = at_rest("voters: {replicas: 5}");
    answers(&mut world, 1, NEW_FOLLOWER).await;
    answers(&mut world, 2, NEW_FOLLOWER).await;
    answers(&mut world, 3, "Zxid: 0x200000000\nMode: leader\nEpoch: 2\n").await;
    answers(
        &mut world,
        4,
        "Zxid: 0x100000000\nMode: follower\nEpoch: 1\n",
    )
    .await;
    member(&mut world, 5).answer = None;
    (1..=5).for_each(|id| member(&mut world, id).old_password = true);
    check(&world, "voters: {replicas: 5}", expect!["restart member 4"]);
    // It needs no write to count again.
    answers(&mut world, 4, NEW_FOLLOWER).await;
    check(&world, "voters: {replicas: 5}", expect!["restart member 1"]);
}

#[tokio::test]
async fn a_follower_of_a_silent_new_leader_does_not_confirm_the_deposed_one() {
    // Member 3 is cut off from the others. Member 2 leads now, but its kubelet is late and its
    // answer is lost.
    let mut world = at_rest("");
    answers(&mut world, 1, NEW_FOLLOWER).await;
    dies(&mut world, 2);
    member(&mut world, 2).instance = Instance::Failed;
    let to = valid(CHANGED);
    assert_eq!(next(&to, &desired(&to), &world).next, None);
}

#[test]
fn an_observer_that_serves_shows_that_silent_voters_have_a_quorum() {
    // Member 2 is dead. Member 3 leads on a node that is cut off from the control plane. Member 1
    // follows it again, but its kubelet is late and its answer is lost.
    let mut world = at_rest("observers: {replicas: 1}");
    (1..=3).for_each(|id| dies(&mut world, id));
    world.remembered = world.committed.take();
    member(&mut world, 1).instance = Instance::Failed;
    member(&mut world, 3).pod.server_ready = true;
    let to = format!("observers: {{replicas: 1}}, {CHANGED}");
    let waits = expect!["waiting for members 1, 2 and 3 to elect a leader"];
    check(&world, &to, waits);
    // Now the node may be lost for good, and the new template may be the only way to a quorum.
    looks_for_a_leader(&mut world, 4, true);
    check(&world, &to, expect!["start member 1"]);
}

/// The answer to `srvr` of a server in epoch 1, with its last lines as the server writes them.
fn srvr(mode: &str, change: fn(&mut Status)) -> String {
    let mut status = Status::default();
    status.epoch.0 = 1;
    change(&mut status);
    let own = status.own_lines();
    format!("Zookeeper version: {VERSION}\nZxid: 0x100000000\nMode: {mode}\nNode count: 5\n{own}")
}

/// Checks that a step is not taken, wherever the answer of a member ends.
async fn no_part_allows(world: &mut Observed, id: u32, srvr: &str, to: &str, step: &str) {
    for end in (0..=srvr.len()).rev() {
        answers(world, id, &srvr[..end]).await;
        assert_ne!(said(world, to), step, "after {:?}", &srvr[..end]);
    }
}

#[tokio::test]
async fn an_answer_that_is_cut_short_hides_no_full_disk() {
    let mut world = at_rest("");
    let full = srvr("follower", |it| it.disk = DiskState::Full);
    no_part_allows(&mut world, 2, &full, CHANGED, "restart member 1").await;
    answers(&mut world, 2, &srvr("follower", |_| ())).await;
    check(&world, CHANGED, expect!["restart member 1"]);
}

#[tokio::test]
async fn an_answer_that_is_cut_short_hides_no_unconfirmed_history() {
    let (to, step) = ("voters: {replicas: 5}", "promote member 4 to voter");
    let mut world = at_rest("observers: {replicas: 1}");
    member(&mut world, 4).role = Role::Voter;
    let unconfirmed = srvr("observer", |it| it.cannot_vote = true);
    no_part_allows(&mut world, 4, &unconfirmed, to, step).await;
    answers(&mut world, 4, &srvr("observer", |_| ())).await;
    assert_eq!(said(&world, to), step);
}

#[tokio::test]
async fn an_answer_that_is_cut_short_hides_no_new_epoch() {
    // Member 3 is cut off from the others. Member 2 leads now, but its kubelet is late and its
    // answer is lost.
    let mut world = at_rest("");
    dies(&mut world, 2);
    member(&mut world, 2).instance = Instance::Failed;
    let newer = srvr("follower", |it| it.epoch.0 = 12);
    no_part_allows(&mut world, 1, &newer, CHANGED, "start member 2").await;
    answers(&mut world, 1, &srvr("follower", |_| ())).await;
    check(&world, CHANGED, expect!["start member 2"]);
}
