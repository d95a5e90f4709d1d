//! Everything that the planner needs to know, read in one go.
//!
//! Each of the first four predicates implies those above it. The last two are not their opposites:
//! a member that has just started, or whose answer was lost, is none of the six.
//!
//! | predicate | true if the member | decides |
//! |---|---|---|
//! | [`Member::serves`] | says that it has a leader | if a restart costs anything |
//! | [`Observed::in_sync`] | has caught up in its role, and can write | if a quorum has it now |
//! | [`Observed::healthy`] | was not told to stop | if a quorum may rely on it |
//! | [`Observed::ready`] | passes the kubelet's probe | if a rollout goes on |
//! | [`Member::is_idle`] | has served nobody for a while | if it restarts out of turn |
//! | [`Member::is_cut_off`] | is silent, as is its node | if it may serve though it seems idle |

mod addresses;
pub mod backup;
pub mod certificates;
mod excuses;
mod members;
mod pod;
pub mod recovery;
pub mod sites;
pub mod standby;
pub mod take_over;
mod trouble;

use std::collections::BTreeSet;

use crate::advice::Advice;
use crate::membership::{Address, Membership, Role, Server, ServerId};
use crate::stage::TlsStage;

use self::backup::Backup;
use self::certificates::Certificates;
use self::recovery::{Disk, Recovery};
use self::standby::{Follow, Position};

pub(crate) use self::addresses::HOSTS_MAX;
pub use self::members::MemberMap;
pub use self::pod::{Canary, PodFacts, Resize, Services};
pub use self::trouble::{Disruption, Outgoing, Trouble, TroubleKind, Unrecoverable};

/// The observations of one pass over an ensemble.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Observed {
    /// The membership that the ensemble was first started with. `None` until it is decided and
    /// recorded.
    pub initial: Option<Membership>,
    /// The committed membership, as reported by the leader. `None` if unknown, which counts as
    /// unsafe.
    pub committed: Option<Membership>,
    /// The last membership known to be committed. Members start with it while the current one is
    /// unknown.
    pub remembered: Option<Membership>,
    /// UID of the earlier ensemble whose volumes this one has taken over; `None` if they are its
    /// own.
    pub claims_of: Option<String>,
    /// Every member that has a volume (with `local`, a folder), running or not.
    pub members: MemberMap,
    /// The ensemble's slot in the update to the operator's new release.
    pub turn: UpdateSlot,
    /// The request for a volume that the cluster has just refused, for example because of a quota.
    /// Other steps then come first; one of them may even help.
    pub volume_refused: Option<VolumeRequest>,
    /// The kinds of steps that have failed lately, under the current manifest.
    pub failed_steps: Vec<&'static str>,
    /// True if the superuser password has been rejected for minutes, without a restart in that
    /// time. Members that know it but are not healthy are then no longer waited for.
    pub password_overdue: bool,
    /// True if leaders may have come and gone since the last status, because no operator was
    /// watching.
    pub unwatched: bool,
    /// True if the ensemble has been ready under one leader for so long that a better one is worth
    /// an election.
    pub is_calm: bool,
    /// The roles whose template is not known to work.
    pub untried_roles: Vec<Role>,
    /// The fields of the spec that differ from the last template that worked.
    pub edited_fields: Vec<String>,
    /// The zones that have a node for a new voter.
    pub zones: BTreeSet<String>,
    /// The state of the certificates.
    pub certificates: Certificates,
    /// The storage whose claims are all bound, as the status names it.
    pub bound_storage: Vec<String>,
    /// The shipper, and what it says about the backup.
    pub backup: Backup,
    /// The voters that had joined before the backup's end. `None` if there is nothing to continue.
    pub backup_sources: Option<Vec<ServerId>>,
    /// The state of a recovery.
    pub recovery: Recovery,
    /// The state of a standby, also after its promotion.
    pub follow: Option<Follow>,
    /// The way for sites to this ensemble.
    pub sites: sites::Sites,
    /// The state of a take-over.
    pub seats: take_over::Seats,
    /// The Services for clients.
    pub services: Services,
}

/// An ensemble's slot for the update to the operator's new release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum UpdateSlot {
    /// No slot is needed now.
    #[default]
    NotNeeded,
    /// This ensemble has an update slot, until all its members are back.
    Ours,
    /// These ensembles come first, as `ns/name`.
    Behind(Vec<String>),
}

/// A request for storage, which the cluster may refuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VolumeRequest {
    /// For the volumes of a new member.
    Create,
    /// For a larger volume.
    Expand,
}

/// An observed member.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// The role it should have, recorded when it was created. A future voter has the role of a
    /// voter here while it is still an observer in the membership.
    pub role: Role,
    /// True if it was created together with the ensemble. Only founders may start with the initial
    /// membership, because a later member has an empty disk.
    pub founder: bool,
    /// True if it has never had a volume. So the member has never run.
    pub unprovisioned: bool,
    /// True if it was scaled down and its data kept. It is not started again, and its id stays
    /// reserved.
    pub retired: bool,
    /// The address of the member.
    pub address: Address,
    /// The state of its process or pod.
    pub instance: Instance,
    /// Hash of the template that it runs with, or last ran with. Also `None` if its pod has failed
    /// and would be created differently now, if it has a toleration that was taken away, or if its
    /// `zoo.cfg` was rewritten from another template.
    pub template_hash: Option<String>,
    /// The part of that hash that depends on the manifest alone, if known. Empty if a toleration
    /// was taken away.
    pub manifest_hash: Option<String>,
    /// Hash of the template that its `zoo.cfg` was written from. It outlasts the pod.
    pub file_hash: Option<String>,
    /// The stage of TLS that it was started with, and that of its `zoo.cfg` if it differs. Empty if
    /// it has no pod or process.
    pub stages: Vec<TlsStage>,
    /// The pod's restart count when it was first seen serving with the current template still
    /// pending. If set, that template was not meant as a fix for this pod.
    pub served_outdated_at: Option<i32>,
    /// True if its `zoo.cfg` has the wrong role, might not lead it to the current voters, or would
    /// let it begin a second history.
    pub stale_file: bool,
    /// True if it was started with an old superuser password. It then rejects changes of the
    /// membership.
    pub old_password: bool,
    /// Its answer to our query; `None` if it did not answer.
    pub answer: Option<Answer>,
    /// Its report of its data. It is only asked while no member serves.
    pub disk: Option<Disk>,
    /// True if it was retired because another member replaces it. Its data is then deleted by
    /// policy, once it is certain that it no longer runs.
    pub replaced: bool,
    /// True if all its objects are deleted, and only finalizers keep its claims.
    pub is_being_deleted: bool,
    /// Facts about its pod.
    pub pod: PodFacts,
    /// True if it is an observer that nothing waits for, see [`Observed::is_excused`].
    pub is_excused: bool,
    /// Why it does not run.
    pub trouble: Option<Trouble>,
    /// The cause and remedies of that trouble. [`Self::set_trouble`] sets both.
    pub advice: Option<Advice>,
    /// A deleted pod or claim of it that another tool's finalizer keeps.
    pub held: Option<Advice>,
    /// Why it can never come back with its data. Another member must replace it.
    pub unrecoverable: Option<Unrecoverable>,
    /// True if its volume was restored from a backup. The latest acknowledged writes may be
    /// missing, so an observer must not start before there is a leader to learn them from. For
    /// voters see [`Observed::is_copy_of_voter`].
    pub restored: bool,
    /// Why the cluster ends its pod, if it does.
    pub disruption: Option<Disruption>,
    /// True if its volume is smaller than the manifest asks for, and its claim asks for another
    /// size.
    pub undersized: bool,
    /// An expansion of its volume that has not succeeded yet.
    pub expansion: Option<Advice>,
    /// True if the cluster has dropped the VolumeAttributesClass from one of its claims.
    pub lacks_attributes: bool,
    /// True if it has never run, and waits for a volume that the manifest no longer asks for.
    pub waits_for_wrong_volume: bool,
    /// Why it is to be replaced, once its successor has caught up.
    pub outgoing: Option<Outgoing>,
    /// True if its log has a volume of its own. `None` until its first start, which follows the
    /// manifest.
    pub has_log_volume: Option<bool>,
}

/// The state of a member's process or pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instance {
    /// Never started.
    New,
    /// Down, and may be started.
    Stopped,
    /// Died, and waiting to be retried.
    Failed,
    /// Running.
    Running,
    /// Told to stop, but still running.
    Stopping,
}

/// A member's answer to our query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// Its current state.
    pub state: State,
    /// Last transaction that it has applied.
    pub zxid: u64,
    /// The epoch in which it serves, which a learner's zxid shows only after a write. `None` if it
    /// did not report one.
    pub epoch: Option<u64>,
    /// Version of the membership that it has; `None` if it did not report one, or is the only voter
    /// and has proposed another.
    pub config_version: Option<u64>,
    /// True if it leads and has proposed a membership that is not committed yet.
    pub proposes: bool,
    /// True if its disk is full or hangs. It then acknowledges nothing, so no quorum can rely on
    /// it.
    pub disk_blocked: bool,
    /// The id of its ensemble, if it reported one.
    pub ensemble: Option<u64>,
    /// True if it has set committed writes aside, because a leader lacked them.
    pub has_lost_writes: bool,
    /// The last leader that it has lost, if it reported that.
    pub loss: Option<zoo::answers::Loss>,
    /// Its load, if it reported that. No plan depends on it.
    pub load: Option<Load>,
    /// Its clients and what it takes up, if it reported that.
    pub usage: Option<zoo::usage::Usage>,
    /// The last slow write that it has logged. No plan depends on it.
    pub slow_write: Option<zoo::answers::SlowWrite>,
    /// The version of its program, if it reported that.
    pub version: Option<String>,
    /// Its data, if it runs as a standby.
    pub standby: Option<Position>,
    /// Its contact with home, if it runs at a site.
    pub home: Option<zoo::site::HomeContact>,
    /// The members of sites that it has heard.
    pub visits: Vec<zoo::site::Visit>,
    /// On a site: what its home has said about itself.
    pub household: Option<zoo::home::Household>,
    /// True if it would refuse writes as the leader.
    pub holds_writes: bool,
    /// True if it is Apache's server, which cannot hand over on request.
    pub is_apache: bool,
    /// True if it is our server, of a release before [`zoo::FLOOR`].
    pub is_below_floor: bool,
    /// True if it was told to stop. Its pod need not show that, as when the kubelet evicts it.
    pub is_shutting_down: bool,
}

/// The load of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    /// Its clients. Apache's server counts all connections, also the operator's.
    pub connections: u64,
    /// Nodes in its tree.
    pub znodes: u64,
}

/// The state that a member reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// Leading.
    Leader,
    /// Following, in sync and serving.
    Follower,
    /// Observing, in sync and serving.
    Observer,
    /// The same, but it may not vote yet. It began with an empty or damaged disk, and its history
    /// is not confirmed. Outside the membership such a server calls itself a follower.
    Unconfirmed,
    /// Running but not serving: looking for a leader, or still catching up.
    #[default]
    NotServing,
}

/// How many transactions a member may be behind and still count as caught up. It is queried a
/// moment after the leader.
pub const LAG_MAX: u64 = 5_000;

impl Observed {
    /// Takes the membership that the leader reports, without the `external` observers. No quorum
    /// needs them, and changes of the membership name only the servers that they concern. A server
    /// at the address of a member is that member, whatever the manifest says. A future voter needs
    /// its id, too.
    pub fn set_committed(
        &mut self,
        reported: Option<Membership>,
        external: &BTreeSet<ServerId>,
        address_of: impl Fn(ServerId) -> Option<Address>,
    ) {
        let voters: Vec<ServerId> = self.with_role(Role::Voter).collect();
        let is_external = |id: ServerId, Server { role, address }: &Server| {
            let is_there = |own: Address| own.host == address.host && own.is_same_place(address);
            let is_ours = voters.contains(&id) || address_of(id).is_some_and(is_there);
            *role == Role::Observer && external.contains(&id) && !is_ours
        };
        self.committed = reported;
        if let Some(committed) = &mut self.committed {
            committed.servers.retain(|id, it| !is_external(*id, it));
        }
    }

    /// The leader. If several members say that they lead, the one with the newest epoch. `None` if
    /// some member serves in a newer epoch: then the leader we see is deposed, and the current one
    /// did not answer. Also `None` if the leader has changed the membership since it answered.
    pub fn leader(&self) -> Option<ServerId> {
        self.members.leadership().leader
    }

    /// True if the leader has proposed another membership. A quorum of that one is needed, too, and
    /// its voters are unknown.
    pub fn is_reconfiguring(&self) -> bool {
        let leader = self.leader().and_then(|id| self.members.get(&id));
        let answer = leader.and_then(|leader| leader.answer.as_ref());
        answer.is_some_and(|answer| answer.proposes)
    }

    /// The leader's last transaction.
    pub fn leader_zxid(&self) -> Option<u64> {
        self.leader()
            .and_then(|id| self.members.get(&id))
            .map(Member::zxid)
    }

    /// True if a member is [in sync](Self::in_sync) and was not told to stop.
    pub fn healthy(&self, id: ServerId) -> bool {
        let stays = |member: &Member| {
            let is_shutting_down = member.answer.as_ref().is_some_and(|it| it.is_shutting_down);
            member.instance == Instance::Running && !is_shutting_down
        };
        self.in_sync(id) && self.members.get(&id).is_some_and(stays)
    }

    /// True if a member serves in the role that it has in the committed membership, has caught up,
    /// has that membership, and can write to its disk.
    pub fn in_sync(&self, id: ServerId) -> bool {
        let (Some(member), Some(committed)) = (self.members.get(&id), &self.committed) else {
            return self.standby().is_some() && self.keeps_up(id);
        };
        let Some(answer) = &member.answer else {
            return false;
        };
        // Right after a change of its role a member still reports the old one.
        let in_role = match committed.role(id) {
            Some(Role::Voter) => matches!(answer.state, State::Leader | State::Follower),
            Some(Role::Observer) => answer.state.observes(),
            None => answer.state != State::NotServing,
        };
        in_role
            && self.is_with_leader(id)
            && !answer.disk_blocked
            && answer.config_version == Some(committed.version)
            && self.lag(id).is_some_and(|lag| lag <= LAG_MAX)
    }

    /// True if a member is in the leader's epoch. Only the epoch shows that a member follows a
    /// deposed leader.
    pub(crate) fn is_with_leader(&self, id: ServerId) -> bool {
        self.members.get(&id).is_some_and(|member| {
            let is_in_epoch = self.leader_zxid().map(epoch) == Some(member.epoch());
            // A deposed leader may be silent. So a member that reports no epoch must have some of
            // what is written in the current one.
            let reports_none = member.answer.as_ref().is_some_and(|it| it.epoch.is_none());
            self.members
                .leadership()
                .deposed
                .is_none_or(|old| member.epoch() > old)
                && (is_in_epoch || (reports_none && self.lag(id) == Some(0)))
        })
    }

    /// True if a member is healthy and Services send clients to it, because the kubelet finds it
    /// ready.
    pub fn ready(&self, id: ServerId) -> bool {
        let member = self.members.get(&id);
        self.healthy(id) && member.is_some_and(|member| member.pod.ready != Some(false))
    }

    /// True if a member would come back with its data after it has stopped.
    pub(crate) fn keeps_data(&self, id: ServerId) -> bool {
        self.members.get(&id).is_some_and(Member::keeps_data)
    }

    /// True if a server has no volume any more, or was written off.
    pub(crate) fn is_given_up(&self, id: ServerId) -> bool {
        self.members.get(&id).is_none_or(|it| it.retired)
    }

    /// True if a server is a voter in the [known](Self::known) membership.
    pub fn votes(&self, id: ServerId) -> bool {
        self.known().and_then(|it| it.role(id)) == Some(Role::Voter)
    }

    /// True if a member is to make way for a new one.
    pub(crate) fn is_outgoing(&self, id: ServerId) -> bool {
        self.members.get(&id).is_some_and(Member::is_outgoing)
    }

    /// True if a voter serves without a vote, as an observer. It has lost its data, and votes again
    /// only after a while.
    pub fn lacks_vote(&self, id: ServerId) -> bool {
        let member = self.members.get(&id);
        self.votes(id)
            && self.standby().is_none()
            && member.is_some_and(|member| member.state().is_some_and(State::observes))
    }

    /// True if a voter lacks its vote, or if its pod is ready and the answer that would tell is
    /// missing. Silence only counts for a while, so that an operator that reaches nobody does not
    /// forbid drains for ever.
    pub fn may_lack_vote(&self, id: ServerId) -> bool {
        let may_wait = |member: &Member| member.is_unheard() && member.pod.is_joining;
        self.lacks_vote(id) || self.members.get(&id).is_some_and(may_wait)
    }

    /// True if a voter would start from a backup. It would use the membership of that time, in
    /// which it might be a quorum, alone or with other copies. If it was an observer then, it would
    /// vote without the writes that it has acknowledged since. So a new member takes its place.
    pub fn is_copy_of_voter(&self, id: ServerId) -> bool {
        let votes = self.votes(id);
        self.members.get(&id).is_some_and(|member| {
            let is_down = matches!(member.instance, Instance::Stopped | Instance::Failed);
            member.restored && is_down && (votes || member.role == Role::Voter)
        })
    }

    /// True if all members of the membership are ready, apart from excused observers.
    pub fn is_whole(&self) -> bool {
        let is_fine = |id: &ServerId| self.ready(*id) || self.is_excused(*id);
        self.in_force()
            .is_some_and(|it| it.servers.keys().all(is_fine))
    }

    /// How many transactions a member is behind the leader, if known. A learner that has taken none
    /// since the leader's epoch began still shows a zxid of the previous epoch; it lacks all that
    /// the leader has proposed since.
    pub fn lag(&self, id: ServerId) -> Option<u64> {
        let leader = self.leader_zxid().or_else(|| self.standby()?.leader_zxid)?;
        let member = self.members.get(&id)?.answer.as_ref()?.zxid;
        Some(match epoch(leader) == epoch(member) {
            true => leader.saturating_sub(member),
            false if leader < member => 0,
            false => leader & u64::from(u32::MAX),
        })
    }

    /// True if the ensemble has ever had a leader, and therefore has a history.
    pub fn was_led(&self) -> bool {
        self.committed.is_some() || self.remembered.is_some()
    }

    /// The membership to start members with: the committed one, otherwise the last one known.
    pub fn known(&self) -> Option<&Membership> {
        let known = self.committed.as_ref().or(self.remembered.as_ref());
        known.or(self.initial.as_ref())
    }

    /// The members of a role, without retired ones.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = ServerId> {
        let members = self.members.iter();
        members
            .filter(move |(_, member)| member.role == role && !member.retired)
            .map(|(id, _)| *id)
    }
}

impl Member {
    /// A member whose volume has just been created.
    pub fn new(role: Role, founder: bool, address: Address) -> Self {
        Self {
            role,
            founder,
            unprovisioned: false,
            retired: false,
            address,
            instance: Instance::New,
            template_hash: None,
            manifest_hash: None,
            file_hash: None,
            stages: Vec::new(),
            served_outdated_at: None,
            stale_file: false,
            old_password: false,
            answer: None,
            disk: None,
            replaced: false,
            is_being_deleted: false,
            pod: PodFacts::default(),
            is_excused: false,
            trouble: None,
            advice: None,
            held: None,
            unrecoverable: None,
            restored: false,
            disruption: None,
            undersized: false,
            expansion: None,
            lacks_attributes: false,
            waits_for_wrong_volume: false,
            outgoing: None,
            has_log_volume: None,
        }
    }

    /// True if it would come back with its data after it has stopped.
    pub fn keeps_data(&self) -> bool {
        !self.retired && self.unrecoverable.is_none()
    }

    /// True if it has yet to make way for a new member.
    pub fn is_outgoing(&self) -> bool {
        self.outgoing.is_some() && !self.retired
    }

    /// True if its pod is ready, but it did not answer. It probably serves.
    pub(crate) fn is_unheard(&self) -> bool {
        self.answer.is_none() && self.pod.ready == Some(true)
    }

    /// True if it says that its disk is full or hangs.
    pub(crate) fn is_blocked(&self) -> bool {
        self.answer.as_ref().is_some_and(|it| it.disk_blocked)
    }

    /// True if it is no founder, and has never been started.
    pub(crate) fn is_newcomer(&self) -> bool {
        !self.founder && self.instance == Instance::New
    }

    /// True if it runs, or may come to run without being started anew.
    pub fn may_run(&self) -> bool {
        !matches!(self.instance, Instance::New | Instance::Stopped)
    }

    /// True if its volume is gone, so that starting it would be pointless.
    pub fn lost_its_volume(&self) -> bool {
        let lost = [Unrecoverable::VolumeDeleted, Unrecoverable::VolumeLost];
        self.unrecoverable
            .as_ref()
            .is_some_and(|why| lost.contains(why))
    }

    /// True if it has served nobody for a while: it says that it does not serve, or is silent, and
    /// the kubelet has found it not ready repeatedly. A member that has only just lost its leader
    /// is not idle, since it is about to find another. Neither is one that has only just started.
    pub fn is_idle(&self) -> bool {
        // A sidecar may be why the pod is not ready. The last probe on a node that is not ready may
        // be very old.
        let trouble = self.trouble.as_ref().map(|trouble| trouble.kind);
        let passes_probe = self.pod.server_ready && trouble != Some(TroubleKind::Node);
        match self.state() {
            _ if self.pod.is_joining => false,
            Some(State::NotServing) => self.pod.ready != Some(true) && !passes_probe,
            Some(State::Leader | State::Follower | State::Observer | State::Unconfirmed) => false,
            None => self.pod.ready == Some(false),
        }
    }

    /// True if neither it nor its node is reachable. Kubernetes then marks its pod not ready, even
    /// if it serves. The node cache may lag, so a pod that is not ready also counts if the kubelet
    /// last reported its server as ready.
    pub fn is_cut_off(&self) -> bool {
        let trouble = self.trouble.as_ref().map(|trouble| trouble.kind);
        let is_overruled = self.pod.server_ready && self.pod.ready == Some(false);
        self.answer.is_none() && (trouble == Some(TroubleKind::Node) || is_overruled)
    }

    /// True if it is about to end. On a node that is not ready a pod may never end, so nothing
    /// waits for that.
    pub fn ends_soon(&self) -> bool {
        let trouble = self.trouble.as_ref().map(|trouble| trouble.kind);
        self.instance == Instance::Stopping && trouble != Some(TroubleKind::Node)
    }

    /// True if its pod is ready though it acknowledges nothing, because its disk is full or hangs.
    pub fn is_ready_but_blocked(&self) -> bool {
        self.pod.ready == Some(true) && self.is_blocked()
    }

    /// True if it is a voter that nothing threatens: no trouble, no loss, and no replacement.
    pub(crate) fn is_lasting_voter(&self) -> bool {
        self.role == Role::Voter
            && self.trouble.is_none()
            && self.keeps_data()
            && !self.is_outgoing()
    }

    /// True if it says that it serves, but its pod is not ready.
    pub(crate) fn serves_unready(&self) -> bool {
        self.serves() && self.pod.ready == Some(false)
    }

    /// True if it says that it serves.
    pub fn serves(&self) -> bool {
        self.state().is_some_and(|state| state != State::NotServing)
    }

    /// The state that it reported.
    pub fn state(&self) -> Option<State> {
        self.answer.as_ref().map(|answer| answer.state)
    }

    /// The newest epoch that its answer shows.
    fn epoch(&self) -> u64 {
        let reported = self.answer.as_ref().and_then(|answer| answer.epoch);
        epoch(self.zxid()).max(reported.unwrap_or(0))
    }

    fn zxid(&self) -> u64 {
        self.answer.as_ref().map_or(0, |answer| answer.zxid)
    }
}

impl State {
    /// True if it serves as an observer.
    fn observes(self) -> bool {
        matches!(self, Self::Observer | Self::Unconfirmed)
    }
}

/// The epoch of a zxid.
pub fn epoch(zxid: u64) -> u64 {
    zxid >> 32
}
