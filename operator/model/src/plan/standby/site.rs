//! What the plan of a site can wait for, beside what any standby can.

use std::fmt;

use crate::advice::{Advice, Cause, Remedy};
use crate::observed::Observed;
use crate::plan::{Reason, Verdict};
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::Desired;

/// Why a site waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SiteWait {
    /// It has never had a Secret that it could use. This is the problem, and the Secret's name.
    NoSecret(String, String),
    /// No member serves. `status.sites` says why.
    Home,
    /// Home allows only this many members.
    TooFewIds(usize),
    /// The manifest is a site's, and so has no voters. But the volumes have a history of their own.
    OwnHistory,
}

impl SiteWait {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::NoSecret(..) => "SiteNeedsSecret",
            Self::Home => "NotFollowing",
            Self::TooFewIds(_) => "NoFreeServerId",
            Self::OwnHistory => "HasOwnHistory",
        }
    }

    pub(crate) fn advice(&self) -> Advice {
        match self {
            Self::NoSecret(problem, name) => Advice::new(Cause::SiteNeedsSecret, problem)
                .about(name)
                .offer(&[Remedy::CopySecret]),
            Self::Home => Advice::new(Cause::InProgress, "waiting for home").offer(&[Remedy::Wait]),
            Self::TooFewIds(most) => {
                let finding = format!("home allows {most} members, by the site's maxMembers there");
                Advice::new(Cause::NoFreeId, finding).offer(&[Remedy::CorrectSpec])
            }
            Self::OwnHistory => Advice::new(Cause::InProgress, "spec.follow has no effect here")
                .offer(&[Remedy::Wait]),
        }
    }
}

impl fmt::Display for SiteWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Home => f.write_str("waiting for home; if that lasts, status.sites says why"),
            _ => self.advice().fmt(f),
        }
    }
}

/// The members that fit run, and the plan says why there are no more.
pub(super) fn has_room(cluster: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let ids = observed.home().and_then(|it| zoo::site::ids(&it.ids));
    match ids.map(|it| it.len()) {
        Some(most) if most < cluster.voters.replicas + cluster.observers.replicas => {
            Verdict::Wait(Reason::Site(SiteWait::TooFewIds(most)))
        }
        _ => Verdict::Pass,
    }
}

/// Keeps an ensemble that has lost its status from removing its voters. The status of this pass
/// shows that it is no standby.
pub(in crate::plan) fn has_voters(cluster: &Cluster, _: &Desired, _: &Observed) -> Verdict {
    match cluster.voters.replicas {
        0 => Verdict::Wait(Reason::Site(SiteWait::OwnHistory)),
        _ => Verdict::Pass,
    }
}
