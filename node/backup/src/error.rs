//! The errors of this crate. Each names the place, and the fix if there is one.

use std::fmt::Display;
use std::path::PathBuf;

use node_storage::StorageError;

/// The reason why a source cannot be read, or a backup or a seed cannot be written.
#[derive(Debug, thiserror::Error)]
#[expect(
    missing_docs,
    reason = "the messages explain the variants and their fields"
)]
pub enum Error {
    #[error("cannot use {given:?}: {what}")]
    Invalid { given: String, what: String },
    #[error("cannot {act} {place}: {reason}. {}", fix(reason).unwrap_or("Check the address, the keys and their permissions"))]
    Bucket {
        act: &'static str,
        place: String,
        reason: String,
    },
    #[error(
        "{place} overwrites objects when it is told not to, which could break a backup. Use a store that has conditional writes (If-None-Match)"
    )]
    Overwrites { place: String },
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("cannot read from the ensemble: {reason}")]
    Ensemble { reason: String },
    /// The store has answered, and has no backup there.
    #[error("there is no backup in {place}")]
    NoBackup { place: String },
    #[error(
        "{place} has format {found}, which only a later release understands: upgrade this program"
    )]
    NewerFormat { place: String, found: u64 },
    #[error("{place} is missing. Put it back, or choose an earlier zxid or history")]
    Missing { place: String },
    #[error("{place} is damaged: {what}. Use another copy, or choose an earlier zxid or history")]
    Damaged { place: String, what: String },
    #[error("{place} does not have the tree {point}: {what}. Choose another point or source")]
    OutOfRange {
        place: String,
        point: String,
        what: String,
    },
    #[error(
        "{place} has the histories {open:?} of different ensembles, such as an original and its copy. Choose one: `zke check` describes them. Then set restore.history, or add its folder to the URL, in the form {place}/history.000123"
    )]
    Undecided { place: String, open: Vec<u32> },
    #[error(
        "the present ensemble's backup in {place} has no tree {point}. An abandoned history may have one, perhaps with another ensemble's data. `zke check` describes them. To read one, add its folder to the URL: {}",
        folders.join(" or ")
    )]
    Abandoned {
        place: String,
        point: String,
        folders: Vec<String>,
    },
    #[error(
        "history {chosen} of {place} is outdated: history {later} began after its end. To restore that, remove the choice from spec.restore. To go back to {chosen} all the same, abandon history {later} (backup.abandonHistory, or --abandon)"
    )]
    Outdated {
        place: String,
        chosen: u32,
        later: u32,
    },
    #[error("{} has data already. Choose an empty directory, or have the data set aside", dir.display())]
    Occupied { dir: PathBuf },
    #[error("the work was stopped before its end")]
    Stopped,
}

impl Error {
    /// True if stored data is gone or broken. Another try does not help then.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Missing { .. } | Self::Damaged { .. })
            || matches!(self, Self::Storage(error) if error.is_damage())
    }

    /// True if a member has refused, because the client is not the superuser.
    #[must_use]
    pub fn is_forbidden(&self) -> bool {
        matches!(self, Self::Ensemble { reason } if reason.contains(FORBIDDEN))
    }

    /// An error of a member, or of the connection to it.
    pub fn ensemble(reason: impl Display) -> Self {
        let reason = reason.to_string();
        Self::Ensemble { reason }
    }

    /// Moves damage to a list. Any other error stays one.
    pub(crate) fn sift<T>(result: Result<T>, damage: &mut Vec<Self>) -> Result<Option<T>> {
        match result {
            Err(error) if error.is_damage() => {
                damage.push(error);
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    pub(crate) fn damaged(place: impl Display, what: impl Display) -> Self {
        let (place, what) = (place.to_string(), what.to_string());
        Self::Damaged { place, what }
    }

    pub(crate) fn invalid(given: impl Display, what: impl Display) -> Self {
        let (given, what) = (given.to_string(), what.to_string());
        Self::Invalid { given, what }
    }
}

/// The next step after a store's error, unless that is to check address and keys.
pub(crate) fn fix(reason: &str) -> Option<&'static str> {
    let fits = |signs: &[&str]| signs.iter().any(|sign| reason.contains(sign));
    FIXES.iter().find(|(signs, _)| fits(signs)).map(|it| it.1)
}

const FIXES: [(&[&str], &str); 7] = [
    // Without keys, the first request goes to this path of EC2's metadata service.
    (&["/latest/api/token"], GIVE_AWS_KEYS),
    (
        &["UnknownIssuer", "certificate: BadSignature"],
        "Give the CA that has signed the store's certificate: `ca` in the manifest, or a PEM file in AWS_CA_BUNDLE",
    ),
    (
        &["invalid peer certificate"],
        "The store needs a certificate from a CA that is valid today, and names the endpoint's host",
    ),
    (
        &[
            "; the region",
            "PermanentRedirect",
            "IllegalLocationConstraint",
            "InvalidRegion",
            "configured region",
        ],
        "Give the bucket's region: `region` in the manifest, or AWS_REGION",
    ),
    (
        &["NotImplemented", "501 Not Implemented"],
        "Use a store that has conditional writes (If-None-Match). If it only lacks checksums, set AWS_CHECKSUM_ALGORITHM=none",
    ),
    (
        &[NO_HARD_LINK],
        "Use a file system that has hard links, or a bucket",
    ),
    (
        &["timed out"],
        "Check the store, the link to it, and any proxy (HTTPS_PROXY)",
    ),
];

/// `object_store` reads neither `~/.aws` nor a login by SSO.
pub(crate) const GIVE_AWS_KEYS: &str = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. With a profile or SSO, run: eval \"$(aws configure export-credentials --format env)\"";

pub(crate) const NO_HARD_LINK: &str = "the folder has refused a hard link";

pub(crate) type Result<T> = std::result::Result<T, Error>;

pub(crate) const FORBIDDEN: &str =
    "only the superuser may read snapshots and the log. Log in as the superuser";
