//! What the plan of a site can wait for, beside what any standby can.

use std::fmt;

use crate::advice::{Advice, Cause, Remedy};

/// Why a site waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SiteWait {
    /// It has never had a Secret that it could use. This is the problem, and the Secret's name.
    NoSecret(String, String),
    /// No member serves. `status.sites` says why.
    Home,
    /// Home allows only this many members.
    TooFewIds(usize),
    /// The manifest says to follow, but the volumes have a history of their own. With the
    /// ensemble's namespace and name.
    OwnHistory(String, String),
    /// This site of the ensemble was promoted.
    Succeeded(String),
}

impl SiteWait {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::NoSecret(..) => "SiteNeedsSecret",
            Self::Home => "NotFollowing",
            Self::TooFewIds(_) => "NoFreeServerId",
            Self::OwnHistory(..) => HAS_OWN_HISTORY,
            Self::Succeeded(_) => SITE_PROMOTED,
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
            Self::Succeeded(site) => Advice {
                remedies: vec![Remedy::ResolveConflict],
                ..Advice::new(
                    Cause::Conflict,
                    format!(
                        "site {site} was promoted, so no member may run: there would be two homes. To become a site of the new one, set spec.follow. To go on as home all the same, remove {site} from spec.sites"
                    ),
                )
            },
            Self::OwnHistory(namespace, name) => {
                let finding = format!(
                    "{OWN_HISTORY}. To keep that data, remove spec.follow. To follow, delete it: kubectl -n {namespace} delete pvc -l zookeeper.ensemble.dev/ensemble={name},zookeeper.ensemble.dev/id (with local, the folders member-*)"
                );
                Advice {
                    remedies: vec![Remedy::ResolveConflict],
                    ..Advice::new(Cause::Conflict, finding)
                }
            }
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

pub(crate) const SITE_PROMOTED: &str = "SitePromoted";
pub(crate) const HAS_OWN_HISTORY: &str = "HasOwnHistory";
pub(crate) const OWN_HISTORY: &str = "spec.follow is set, but the volumes have a history of their own, so no member may run: it would accept writes that the source never gets";
