//! The steps and waits of a take-over in words.

use std::fmt;

use super::{SeatStep, SeatWait};
use crate::crd::take_over::Phase;
use crate::membership::ServerId;
use crate::plan::words::members;

impl SeatStep {
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Record(_) | Self::End => "RecordTakeOver",
            Self::Withdraw(_) | Self::Readmit => "WithdrawMembers",
            Self::Vacate(_) => "VacateSeat",
            Self::Hold(_) => "HoldSeat",
            Self::Seal(_) | Self::SetAside(_) => "SetOldDataAside",
            Self::Release(_) => "ReleaseSeat",
            Self::Scale(_) => "ScaleStatefulSet",
            Self::Rename(_) => "RenameMembers",
        }
    }

    pub(crate) fn disturbs(&self, leader: ServerId) -> bool {
        *self == Self::Vacate(leader) || matches!(self, Self::Rename(_))
    }
}

impl fmt::Display for SeatStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Record(it) => match it.phase {
                Phase::Watching => write!(
                    f,
                    "record that StatefulSet {} has all {} seats",
                    it.stateful_set, it.seats
                ),
                Phase::Moving => write!(f, "begin to take over StatefulSet {}", it.stateful_set),
                Phase::Finishing => f.write_str("give up the way back"),
                Phase::Renamed => f.write_str("record that the members have their own host names"),
            },
            Self::Withdraw(id) => write!(f, "lead the old host name of server {id} to the members"),
            Self::Readmit => f.write_str("lead each old host name to its own server"),
            Self::Vacate(id) => write!(f, "stop the old server {id}"),
            Self::Hold(id) => write!(f, "hold seat {id} with a placeholder pod"),
            Self::Seal(id) => write!(f, "seal the volumes of the old server {id}"),
            Self::SetAside(id) => write!(f, "set the data of the old server {id} aside"),
            Self::Release(id) => write!(f, "release seat {id}"),
            Self::Scale(replicas) => write!(f, "scale the StatefulSet to {replicas}"),
            Self::Rename(_) => f.write_str("give the members their own host names"),
            Self::End => f.write_str("end the take-over"),
        }
    }
}

impl SeatWait {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Obstacle(_) => "TakeOverBlocked",
            Self::Dns(_) | Self::Trial | Self::OldData(_) | Self::Asked { .. } => "TakingOver",
        }
    }
}

impl fmt::Display for SeatWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Obstacle(why) => write!(f, "no seat of the StatefulSet can move: {why}"),
            Self::Dns(ids) => write!(
                f,
                "waiting for DNS caches to learn of {} (spec.takeOver.dnsWait)",
                members(ids)
            ),
            Self::Trial => f.write_str("waiting for DNS to resolve a trial name"),
            Self::OldData(id) => write!(
                f,
                "waiting for the data of the old server {id} to be set aside"
            ),
            Self::Asked { taken, of } => {
                let on = if taken == of {
                    "set spec.takeOver.finish"
                } else {
                    "raise spec.takeOver.seats"
                };
                let back = if *taken == 0 {
                    ""
                } else {
                    ", or lower the seats to go back"
                };
                write!(f, "{taken} of {of} seats taken; {on} to go on{back}")
            }
        }
    }
}
