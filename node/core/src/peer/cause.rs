//! The reasons for which a server ends a connection to another one. Each has a name for the log and
//! the metrics, and a row in docs/guide/troubleshooting.md.

macro_rules! causes {
    ($(#[$doc:meta])* $type:ident { $($variant:ident, $name:literal, $meaning:literal;)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $type {
            $(#[doc = $meaning] $variant,)*
        }

        impl $type {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The value of the label `cause`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// What has happened, in words.
            #[must_use]
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning,)*
                }
            }
        }
    };
}

causes! {
    /// Why a leader or an observer master drops a learner, or refuses one.
    DropCause {
        Silent, "silent", "it was not heard in time";
        NoAck, "no_ack", "it has not acknowledged a committed write within syncLimit";
        QueueFull, "queue_full", "it is too far behind, and must synchronize again";
        Replaced, "replaced", "a server with its id has connected again";
        Diverged, "diverged", "its tree differs from that of a quorum, so it starts over";
        Protocol, "protocol", "it has sent a packet that the protocol does not allow here";
        TooOld, "too_old", "it runs a release before 0.6.0; upgrade to 0.6.0 first";
        SameId, "same_id", "it has this server's own id";
        ForeignDisk, "foreign_disk", "its disk belongs to another ensemble";
        Superseded, "superseded", "another disk has taken the place of its own";
        SeatTaken, "seat_taken", "it has no vote yet, and a voter with its id is connected";
        OtherMembership, "other_membership", "its list of servers does not fit this server's";
        Reconfiguring, "reconfiguring", "it has no vote yet, and must wait for the end of a reconfiguration";
        EpochAhead, "epoch_ahead", "it has promised an epoch that is too far ahead";
        HistoryAhead, "history_ahead", "its history is newer than that of this server, which was just elected";
        SiteOversteps, "site_oversteps", "it calls as a site, but has a member's id, or asks for a vote or another membership";
        NeedsLeader, "needs_leader", "it cannot learn from this observer master, and must ask the leader";
    }
}

causes! {
    /// Why a server gives up its leader, or gives up leading.
    LeaveCause {
        HandOver, "handover", "the leader has stepped down on purpose";
        NewRole, "new_role", "the membership has changed, or this server's part in it";
        Disconnected, "disconnected", "the connection to the leader has ended";
        Unreachable, "unreachable", "the elected leader takes no call";
        Silent, "silent", "the leader was not heard in time";
        Slow, "slow", "the packets of the leader or the observer master are far behind";
        Stalled, "stalled", "the leader commits nothing, and another voter looks for a leader";
        NoQuorum, "no_quorum", "no quorum has followed this server in time";
        LostQuorum, "lost_quorum", "this server has led, and hears no quorum any more";
        LaterEpoch, "later_epoch", "a voter has promised a later epoch than the leader's";
        Disk, "disk", "this server's disk is full or hangs";
        Protocol, "protocol", "the other side has broken the protocol";
        TooOld, "too_old", "the leader runs a release before 0.6.0; upgrade to 0.6.0 first";
        ForeignDisk, "foreign_disk", "the leader belongs to another ensemble";
        Superseded, "superseded", "another disk has taken the place of this server's";
        SourceBehind, "source_behind", "the source of this standby has lost data";
    }
}
