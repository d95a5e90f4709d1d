//! Bugs that can be put back on purpose, to prove that the simulator finds them. They exist only
//! with the feature `mutants`, which the shipped server never has; without it `mutant!` is just
//! `false`.
//!
//! Most are real bugs of Apache ZooKeeper, named by their issue number.

#[cfg(feature = "mutants")]
use std::cell::Cell;

/// True if one of these mutants is active.
#[cfg(feature = "mutants")]
macro_rules! mutant {
    ($($name:ident)|+) => {
        ($($crate::mutant::is($crate::mutant::Mutant::$name))||+)
    };
}

/// Always false: this build has no mutants.
#[cfg(not(feature = "mutants"))]
macro_rules! mutant {
    ($($name:ident)|+) => {
        false
    };
}

#[cfg(feature = "mutants")]
macro_rules! mutants {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// One bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mutant {
            $($(#[$doc])* $name,)*
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: &[Self] = &[$(Self::$name,)*];
        }
    };
}

#[cfg(feature = "mutants")]
mutants! {
    /// A follower saves the new epoch before it has that epoch's history.
    Zk4643,
    /// A follower acknowledges NEWLEADER before the history is on disk.
    Zk4646,
    /// A commit between NEWLEADER and UPTODATE crashes the follower.
    Zk4394,
    /// A commit between NEWLEADER and UPTODATE is forgotten.
    Zk3023,
    /// A follower acknowledges a proposal before NEWLEADER, and its leader steps down because of
    /// that.
    Zk4685,
    /// Transactions that a follower has not flushed when it loses its leader are still written
    /// later.
    Zk4712,
    /// After a truncation, the tree keeps transactions that are no longer in the log.
    Zk2845,
    /// A follower applies the transactions of a DIFF before a quorum has them.
    Zk3911,
    /// A snapshot from the leader counts as durable before it is completely on disk.
    Zk3642,
    /// Proposals between NEWLEADER and UPTODATE do not reach the follower's disk.
    Zk4785,
    /// A follower forgets the transactions of a DIFF, and passes on the gap when it leads.
    Zk4925,
    /// A `check` outside a multi changes the node.
    Zk2623,
    /// A session that is closing may still create nodes.
    Zk1208,
    /// Closing a session does not delete a node that the session is just creating.
    Zk2355,
    /// After a snapshot, ephemeral nodes have lost their sessions.
    Zk4837,
    /// A client may reconnect to a server that is behind what the client has seen. Neither that
    /// server nor its leader checks.
    NoLastZxidSeen,
    /// A follower acknowledges proposals that are not on its disk.
    AckBeforeFsync,
    /// A leader counts itself before the proposal is on its disk.
    LeaderAckBeforeFsync,
    /// A leader begins an epoch before its history is on its disk.
    LeaderEpochBeforeHistory,
    /// A quorum of the old configuration alone can commit a reconfiguration.
    ReconfigOldQuorum,
    /// A repeated promise for the same epoch counts again.
    EpochPromisedTwice,
    /// A promised epoch is forgotten at a restart.
    EpochPromiseForgotten,
    /// The acks of a disconnected follower still count.
    GoneFollowersAcks,
    /// A follower commits early what is not on its own disk.
    EarlyCommitBeforeFsync,
    /// A leader announces what is not on its disk.
    AnnouncedBeforeFsync,
    /// A follower commits early though it is no quorum with its leader.
    AnyFollowerCommitsEarly,
    /// A leader synchronizes a learner before it has committed what it has announced.
    EarlyCommitsAreTakenBack,
    /// A leader asks for digests while a follower's tree may be ahead.
    PollsIgnoreEarlyCommits,
    /// An observer master passes on the COMMIT of what it has committed early.
    ObserversHearCommitsTwice,
    /// A follower keeps transactions that its leader does not have.
    NoTruncation,
    /// A watch fires after the reply that shows the change.
    WatchAfterReply,
    /// Reads between two writes of a session keep their place among the replies, but already show
    /// the second write.
    ReadsAfterNextWrite,
    /// A client that reconnects is not told what its watches missed.
    MissedWatches,
    /// A session may still write through a connection that its client has left.
    MovedSessionWrites,
    /// Followers do not tell the leader which sessions are active.
    UntouchedSessions,
    /// A follower treats a write as done when it is proposed.
    ReplyBeforeCommit,
    /// A server resends requests to a later leader though it has missed an epoch in between.
    ResentAcrossEpochs,
    /// An observer resends requests through another master while the last one may still deliver
    /// them.
    ResentWithoutFence,
    /// A request that the lost leader committed is sent again to the next one.
    ResentThoughCommitted,
    /// A connection that its client has left stays open with the next leader.
    StaysThoughMoved,
    /// An observer and a voter in different rounds answer each other forever.
    VotesForEver,
    /// A server with an empty disk believes the first message on a connection, however old it is.
    OldWords,
    /// The promises of a quorum of the old configuration alone are enough to start an epoch.
    EpochOldQuorum,
    /// A proposed configuration stays though a leader's history that lacks it has replaced
    /// everything.
    VoidReconfig,
    /// The check for a quorum of the new configuration counts observers, which acknowledge nothing
    /// yet.
    ObserversCarry,
    /// A session counts as ended when its end is proposed, not when that is committed.
    EndsBeforeCommit,
    /// A leader that was suspended mistakes messages it has not read yet for silence.
    PauseEndsSessions,
    /// A backup gets transactions that are flushed, but not committed.
    ShipsProposals,
    /// A leader takes a session that has ended for a local one, and lets it write.
    EndedPassesForLocal,
    /// The upgrade of a local session is not sent again to the next leader.
    UpgradeLost,
    /// The clients of a read-only server stay connected when it finds a leader.
    ReadersStay,
    /// A site lets its readers go whenever home answers a call.
    CallsEndReads,
    /// A site that is behind leaves all handshakes to home.
    LagStopsReads,
    /// Home keeps a site's sessions for as long as the site's reports are late.
    LagKeepsLocks,
    /// A promoted standby may lead though it lacks the zxid of the promotion.
    ShortStandbyLeads,
    /// A standby gives up its tree for any snapshot.
    StandbyTakesAnySnapshot,
    /// A leader gives a standby its history before a quorum has that.
    StandbyGetsProposals,
    /// Home takes a site's packets like those of its own servers.
    SitesAreTrusted,
    /// A leader checks writes against the grants that it has applied, not those that it has
    /// proposed.
    GrantsLag,
    /// A restore goes on when a new leader does not know it.
    RestoreOutlivesLeader,
    /// A leader answers a `sync` without asking a quorum if it still leads, as Apache's does.
    SyncAsksNoQuorum,
    /// Any quorum with equal digests makes another server start over.
    AnyMajorityRepairs,
    /// A server counts against another, though it has copied transactions since their trees were
    /// equal.
    CopiesOutvote,
    /// After a restart, a server takes its whole log for first-hand.
    RestartForgetsCopies,
    /// The only voter makes its observer start over.
    OneWitnessRepairs,
    /// A tree that has differed once is never a witness again.
    NoAgreementAfterMismatch,
    /// A server gives up its tree for a snapshot that contradicts it, and keeps no copy.
    SnapshotIsNeverDisputed,
    /// A restart ends the alert about a mismatch.
    MismatchForgotten,
    /// An observer without a disk gets a vote, and its new disk lacks the note of its mismatch.
    NewDiskLacksMismatch,
    /// An order to start over counts as a repair, although it has never arrived.
    LostOrderCounts,
    /// A server that was told to stop answers the question for its digest.
    StoppingVoterVouches,
    /// Its earlier answer still counts.
    StoppingVoterStaysWitness,
    /// The time in which a leader says that it is alive counts as a gap between its pings.
    AliveIsAGap,
    /// A leader stays for as long as any bytes arrive.
    TrickleIsLife,
    /// A follower leaves a slow leader though the other links are no faster.
    ProbesIgnorePace,
    /// Probes that a traffic shaper lets pass at once make up for the slow ones after them.
    BurstPaysForProbes,
    /// A leader counts as stalled by pings that it has sent before it could have committed.
    OldPingsShowStall,
    /// Locks get room however much they have.
    LockReserveHasNoEnd,
    /// A `multi` may swap locks from the reserve for lasting data.
    LocksBecomeData,
    /// A node's first child or new ACL is not counted as growth.
    ExtraFieldsAreFree,
    /// A full tree refuses the small writes of everybody.
    FullTreeRefusesAll,
    /// A runaway gets more of the reserve with each write, whatever its subtree has taken.
    NewSessionIsForgiven,
    /// Runaways in some folders of a subtree can use up all of its share.
    SubtreeIsNotSharedOut,
    /// What a folder takes beyond its share, as in locks, counts against those around it.
    ExcessReachesNeighbours,
    /// A `multi` that finds no room blames its first operation.
    MultiBlamesFirst,
    /// The replay of a log does not compact the tree.
    ReplayLeavesHoles,
    /// A compaction passes over the ACLs.
    AclsLeaveHoles,
    /// A snapshot for a learner is read only as fast as it is sent.
    SnapshotWaitsForLink,
    /// The disk of another ensemble votes, and is followed.
    ForeignDiskCounts,
    /// A disk counts though another has taken its seat.
    TwinsCount,
    /// A new disk gets its seat before a quorum has noted that.
    SeatNeedsNoQuorum,
    /// A leader goes by the seats that it knows itself.
    LeaderAsksNobodyForSeats,
    /// A copy votes without having heard every voter.
    CopiesHearNobody,
    /// A copy that leads lets the sessions return that it has found.
    CopyKeepsSessions,
    /// The next leader lets the sessions return that a copy has evicted.
    EvictionEndsWithLeader,
    /// A history leads that is shorter than one that is known.
    FloorIsIgnored,
    /// Empty voters begin anew beside an observer that has data.
    EmptyVotersIgnoreObservers,
    /// A learner deletes committed transactions that its leader lacks.
    CommitsAreDeleted,
    /// A history that has parted from a learner's passes for a later state of it.
    LineageIsIgnored,
    /// A learner takes its leader's lineage only when it begins to serve.
    LineageComesLate,
    /// A server takes another's configuration without its seats.
    ConfigComesWithoutSeats,
    /// A leader believes that a disk without an identity holds its seat.
    NamelessDiskHasAnySeat,
    /// Not a bug but normal for Apache's followers, so a leader must accept it: they acknowledge a
    /// proposal before NEWLEADER.
    EarlyAck,
}

#[cfg(feature = "mutants")]
impl Mutant {
    /// The mutants for `tests/tree_memory.rs`. The simulator has no memory limit.
    pub const OF_ROOM: &[Self] = &[
        Self::LockReserveHasNoEnd,
        Self::LocksBecomeData,
        Self::ExtraFieldsAreFree,
        Self::FullTreeRefusesAll,
        Self::NewSessionIsForgiven,
        Self::SubtreeIsNotSharedOut,
        Self::ExcessReachesNeighbours,
        Self::MultiBlamesFirst,
    ];

    /// Those that only show in the memory of a real server.
    pub const OF_MEMORY: &[Self] = &[
        Self::ReplayLeavesHoles,
        Self::AclsLeaveHoles,
        Self::SnapshotWaitsForLink,
    ];
}

#[cfg(feature = "mutants")]
thread_local! {
    /// Every thread begins with the mutant that `BUILT_IN_MUTANT` has named at compile time. That
    /// gives a real server a bug.
    static ACTIVE: Cell<Option<Mutant>> = Cell::new(option_env!("BUILT_IN_MUTANT").map(|name| {
        let named = Mutant::ALL.iter().find(|it| format!("{it:?}") == name);
        *named.expect("BUILT_IN_MUTANT names a mutant")
    }));
}

/// Activates a bug for this thread; `None` removes it again.
#[cfg(feature = "mutants")]
pub fn put_back(mutant: Option<Mutant>) {
    ACTIVE.set(mutant);
}

/// True if this bug is active.
#[cfg(feature = "mutants")]
#[must_use]
pub fn is(mutant: Mutant) -> bool {
    ACTIVE.get() == Some(mutant)
}
