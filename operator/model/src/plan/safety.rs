//! Decides whether a member may go down now. Pure, and pessimistic: unknown counts as unsafe.

use std::fmt;

use super::{Reason, Verdict};
use crate::crd::spec::Retention;
use crate::membership::{Membership, Role, ServerId};
use crate::observed::{Instance, Member, Observed, State};
use crate::wanted::valid_spec::ValidSpec;

/// Why a member must stay up for now, or why a change of the membership must wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsafe {
    /// No member says that it leads, or the leader did not report the membership.
    NoLeader,
    /// Other members do not serve. One that does not come back stops the rollout.
    NotServing(Vec<ServerId>),
    /// A membership is proposed, whose quorum may need this member.
    Reconfiguring,
    /// The member could not start again, because it has no valid certificate.
    NoCertificate,
    /// This member has a new template, and has not been ready for long enough.
    OnCanary(ServerId),
    /// This member has a new template, and this container of it has been restarted.
    CanaryFailed(ServerId, String),
    /// Without this member too few voters would be healthy.
    NoSpare {
        /// Number of voters that are healthy now.
        healthy: usize,
        /// Number of voters that a quorum needs.
        quorum: usize,
    },
}

/// Checks that member `id` can restart without risking the quorum.
///
/// Of three or more voters, the others must form a quorum. An ensemble of one or two voters cannot
/// keep its quorum: a restart is allowed only while all voters are healthy, and interrupts service.
/// An observer may go beside others, up to `observers_at_once` in all. Excused ones do not count.
pub fn may_restart(
    observed: &Observed,
    id: ServerId,
    observers_at_once: usize,
) -> Result<(), Unsafe> {
    let committed = led_membership(observed)?;
    // A member that was told to stop answers for some seconds more.
    let serves = |id: ServerId| {
        observed
            .members
            .get(&id)
            .is_some_and(|it| it.serves() && !it.ends_soon())
    };
    let takes_readers = |id: ServerId| {
        let is_up = |it: &Member| it.instance == Instance::Running && it.pod.ready == Some(true);
        observed.home().is_some() && observed.members.get(&id).is_some_and(is_up)
    };
    // Services send no clients to a member that the kubelet finds not ready. To restart such a
    // member it is enough that the others are healthy. And members that cannot keep up must not
    // wait for each other: the restart may be the fix.
    let here = |other: ServerId| match observed.ready(id) {
        true => observed.ready(other),
        false if observed.healthy(id) => observed.healthy(other),
        // The members of a site that is cut off still serve readers. An edit may restore the link.
        false => serves(other) || takes_readers(other),
    };
    let mut away: Vec<ServerId> = observed
        .members
        .iter()
        .filter(|(other, member)| {
            **other != id && !member.retired && committed.servers.contains_key(other)
        })
        .filter(|(other, member)| !member.is_excused && !here(**other))
        .map(|(other, _)| *other)
        .collect();
    let observes = |id: &ServerId| committed.role(*id) == Some(Role::Observer);
    if observes(&id) && away.iter().all(observes) && away.len() < observers_at_once {
        away.clear();
    }
    if !away.is_empty() {
        return Err(Unsafe::NotServing(away));
    }
    if !may_vote(observed, committed, id) {
        return Ok(());
    }
    if proposal_may_need(observed, id) {
        return Err(Unsafe::Reconfiguring);
    }
    if committed.role(id) != Some(Role::Voter) {
        return confirmed(observed);
    }
    let (total, quorum) = (committed.voters().count(), committed.quorum());
    let left = committed
        .voters()
        .filter(|other| *other != id && observed.healthy(*other))
        .count();
    let enough = if total > 2 {
        left >= quorum
    } else {
        left + 1 == total
    };
    if enough {
        Ok(())
    } else {
        Err(Unsafe::NoSpare {
            healthy: healthy_voters(observed),
            quorum,
        })
    }
}

/// True if a member that serves nobody may be restarted even though others do not serve either. It
/// has nothing to lose, unless a quorum is about to form with it.
pub fn may_be_repaired(observed: &Observed, id: ServerId) -> bool {
    // If the nodes have lost the control plane but not each other, their members still serve. A
    // leader without a quorum may not know which of them vote. But there is no better time to
    // restart the only voter, and a wrong sidecar may be what cuts it off.
    let is_alone = observed.with_role(Role::Voter).eq([id])
        && observed.known().is_some_and(|it| it.voters().eq([id]));
    let is_cut_off = observed.members.get(&id).is_none_or(Member::is_cut_off);
    if is_cut_off && !is_alone && confirmed(observed).is_err() {
        return false;
    }
    if let Ok(committed) = led_membership(observed) {
        let others = committed.voters().filter(|other| *other != id);
        let healthy = others.filter(|other| observed.healthy(*other)).count();
        let is_idle = observed.members.get(&id).is_some_and(Member::is_idle);
        let is_spare = healthy >= committed.quorum() || (is_idle && quorum_stays(observed));
        return !may_vote(observed, committed, id)
            || (is_spare && !proposal_may_need(observed, id));
    }
    // A member that serves has a leader that did not answer, and a silent member may be that
    // leader.
    let mut members = observed.members.values();
    members.all(|member| {
        !member.serves() && (member.instance != Instance::Running || member.is_idle())
    })
}

/// True if the quorum may rely on a voter that seems to have failed: other voters may serve, but
/// too few are known to go on by themselves. The kubelet reports a recovery late, and answers may
/// be lost.
pub(super) fn may_serve_unseen(observed: &Observed, id: ServerId) -> bool {
    let Some(known) = observed.known() else {
        return false;
    };
    let member = |id: ServerId| observed.members.get(&id);
    let may_serve = |it: &Member| {
        let joins = it.instance == Instance::Running && it.pod.is_joining;
        it.is_unheard() || it.answer.is_none() && joins
    };
    let voters = known.voters().chain(observed.with_role(Role::Voter));
    // Any member that serves has a leader, even an observer.
    let may_be_led =
        observed.members.values().any(Member::serves) || voters.filter_map(member).any(may_serve);
    // A node that is cut off reports no recovery, and would not end the pod before it is back.
    let is_cut_off = member(id).is_some_and(Member::is_cut_off);
    let is_spare = quorum_stays(observed) && !proposal_may_need(observed, id);
    may_vote(observed, known, id) && (is_cut_off || may_be_led) && !is_spare
}

/// True if a membership is proposed whose quorum may rely on this voter, heard or not. The leader
/// soon commits it or steps down, unless a disk is blocked. Then the fix may be to restart the
/// member with that disk, or one that is down.
fn proposal_may_need(observed: &Observed, id: ServerId) -> bool {
    let is_stuck = observed.members.iter().any(|(other, it)| {
        it.is_blocked() && it.role == Role::Voter && observed.is_with_leader(*other)
    });
    let is_down = |it: &Member| !it.serves() && it.pod.ready != Some(true);
    let needs_restart = |it: &Member| it.is_blocked() || (is_stuck && is_down(it));
    observed.is_reconfiguring() && !observed.members.get(&id).is_some_and(needs_restart)
}

/// True if a member is a voter or a future one. It may have been promoted since the membership was
/// last heard, or since the leader that reports it was deposed. In a standby, nobody
/// votes yet.
fn may_vote(observed: &Observed, known: &Membership, id: ServerId) -> bool {
    let member = observed.members.get(&id);
    let is_meant = member.is_some_and(|it| it.role == Role::Voter);
    observed.standby().is_none() && (known.role(id) == Some(Role::Voter) || is_meant)
}

/// True if the voters that say that they serve keep their leader, whatever happens to a voter that
/// does not.
fn quorum_stays(observed: &Observed) -> bool {
    let Ok(committed) = led_membership(observed) else {
        return false;
    };
    let member = |id: ServerId| observed.members.get(&id);
    // A leader counts even if its disk is blocked. It would have handed over if the others were a
    // quorum without it. So does a blocked follower, which would have been dropped. Otherwise both
    // stay, and writes wait for the missing voter.
    let is_blocked = |it: &Member| it.state() == Some(State::Follower) && it.is_ready_but_blocked();
    let counts = |id: &ServerId| {
        observed.in_sync(*id)
            || observed.leader() == Some(*id)
            || (member(*id).is_some_and(is_blocked) && observed.is_with_leader(*id))
    };
    let voters = committed.voters().filter(counts).filter_map(member);
    voters.filter(|it| !it.ends_soon()).count() >= committed.quorum()
}

/// Checks that these voters may leave the membership. There must be a quorum to decide it. The
/// remaining voters must form a quorum of the smaller ensemble, and either one more of them or all
/// must be healthy.
pub fn may_leave(observed: &Observed, ids: &[ServerId]) -> Result<(), Unsafe> {
    let committed = led_membership(observed)?;
    confirmed(observed)?;
    if observed.standby().is_some() {
        return Ok(());
    }
    let staying: Vec<ServerId> = committed.voters().filter(|id| !ids.contains(id)).collect();
    let healthy = staying
        .iter()
        .filter(|other| observed.healthy(**other))
        .count();
    let quorum = staying.len() / 2 + 1;
    let leaver_serves = ids.iter().any(|id| observed.healthy(*id));
    if staying.is_empty()
        || healthy < quorum
        || (leaver_serves && healthy == quorum && healthy < staying.len())
    {
        return Err(Unsafe::NoSpare { healthy, quorum });
    }
    Ok(())
}

/// Checks that a voter may be added: every voter must be healthy.
pub fn may_grow(observed: &Observed) -> Result<(), Unsafe> {
    let committed = led_membership(observed)?;
    let away: Vec<ServerId> = committed
        .voters()
        .filter(|id| may_vote(observed, committed, *id) && !observed.healthy(*id))
        .collect();
    if away.is_empty() {
        Ok(())
    } else {
        Err(Unsafe::NotServing(away))
    }
}

/// True if a replacement has left only two voters, or is about to. Neither can be spared until the
/// third one votes, or until the second has left if the manifest asks for one.
pub fn lacks_third_voter(spec: &ValidSpec, observed: &Observed) -> bool {
    let leaves = |it: &Member| it.retired || (it.unrecoverable.is_some() && spec.replace_damaged);
    let stays = |id: &ServerId| !observed.members.get(id).is_some_and(leaves);
    let voters = || observed.known().into_iter().flat_map(Membership::voters);
    spec.voters.replicas != 2 && voters().count() > 1 && voters().filter(stays).count() <= 2
}

/// The policy for the data of a member that has left. The manifest decides, unless no healthy voter
/// keeps its own data. If servers 1 and 2 have left and the claim of server 3 is being deleted,
/// theirs will be the last copies.
pub(super) fn retention(spec: &ValidSpec, observed: &Observed, member: &Member) -> Retention {
    let mut voters = observed.committed.iter().flat_map(|it| it.voters());
    let is_spare = observed.standby().is_some() && confirmed(observed).is_ok();
    match is_spare || voters.any(|id| observed.healthy(id) && observed.keeps_data(id)) {
        true => spec.role(member.role).storage.when_scaled_down,
        false => Retention::Retain,
    }
}

/// Checks that a quorum confirms what the leader reports. A leader may have lost its followers
/// without noticing yet.
///
/// For a standby, a member must follow the source. Otherwise any of them may have the best copy. A
/// site without voters keeps no copy for anybody.
pub(crate) fn confirmed(observed: &Observed) -> Result<(), Unsafe> {
    if observed.standby().is_some() {
        let follows = |id: &ServerId| observed.healthy(*id) && observed.keeps_data(*id);
        let is_spare = led_membership(observed)?.voters().next().is_none();
        return match is_spare || observed.members.keys().any(follows) {
            true => Ok(()),
            false => Err(Unsafe::NoLeader),
        };
    }
    let (healthy, quorum) = (healthy_voters(observed), led_membership(observed)?.quorum());
    if healthy < quorum {
        return Err(Unsafe::NoSpare { healthy, quorum });
    }
    Ok(())
}

/// The membership as the leader reports it, or the record of a standby.
pub(super) fn led_membership(observed: &Observed) -> Result<&Membership, Unsafe> {
    let led = observed.leader().is_some() || observed.standby().is_some();
    let committed = observed.in_force().filter(|_| led);
    committed.ok_or(Unsafe::NoLeader)
}

/// The number of healthy voters.
pub fn healthy_voters(observed: &Observed) -> usize {
    let committed = observed.in_force().into_iter();
    committed
        .flat_map(|committed| committed.voters())
        .filter(|id| observed.healthy(*id))
        .count()
}

/// Waits until a majority of the voters has applied the committed membership. A standby waits for
/// its source, which may take days, so the other rules go on.
pub(super) fn unsettled(observed: &Observed, committed: &Membership) -> Option<Verdict> {
    if observed.standby().is_some() {
        return confirmed(observed).err().map(|_| Verdict::Pass);
    }
    let late: Vec<ServerId> = committed
        .voters()
        .filter(|id| !observed.healthy(*id))
        .collect();
    let settled = committed.voters().count() - late.len() >= committed.quorum();
    if settled {
        None
    } else {
        Some(Verdict::Wait(Reason::Settle(late)))
    }
}

impl fmt::Display for Unsafe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLeader => f.write_str("no leader is known"),
            Self::NotServing(ids) => write!(f, "{} not serving", crate::plan::are(ids)),
            Self::OnCanary(id) => write!(
                f,
                "member {id} must first stay ready for spec.updatePolicy.minReadySeconds"
            ),
            Self::CanaryFailed(id, container) => write!(
                f,
                "the container {container} of member {id} has restarted since its update; see its log, and correct spec.pod.overrides, \
                 spec.resources or spec.image. If the cause lies elsewhere, wait, or set spec.updatePolicy.minReadySeconds to 0"
            ),
            Self::NoCertificate => f.write_str("it has no valid certificate"),
            Self::Reconfiguring => f.write_str("a change of the membership is in flight"),
            Self::NoSpare { healthy, quorum } => {
                let are = if *healthy == 1 {
                    "voter is"
                } else {
                    "voters are"
                };
                write!(
                    f,
                    "{healthy} {are} healthy and a quorum needs {quorum}, so none can be spared"
                )
            }
        }
    }
}
