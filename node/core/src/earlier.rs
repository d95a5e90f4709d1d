//! All that a server does for the releases `fd1aefd` and `f096d7d7`, apart from reading and writing
//! their formats.
//!
//! They do not negotiate a [`FeatureLevel`], but append `sync` or `move` to their first packets.
//! Our learner appends nothing, because a leader of `fd1aefd` would close the connection. It also
//! ignores `move`: both leaders send that, with different meanings, and take our learner for one of
//! Apache's.

use crate::hash::apaches_password;
use crate::proto::feature_level::FeatureLevel;
use crate::proto::quorum::{LeaderInfo, LearnerInfo};
use crate::zxid::SessionId;

/// The feature level to use with a learner of any release. One of `f096d7d7` shows by `sync` that
/// it knows the first.
pub(crate) fn feature_level(learner: &LearnerInfo) -> FeatureLevel {
    match learner.late_syncs {
        true => FeatureLevel::FIRST,
        false => learner.feature_level(),
    }
}

/// The answer to it. Only `sync` gets `move`: a learner of `fd1aefd` would rely on records of moves
/// in another form than ours.
pub(crate) fn answer(learner: &LearnerInfo) -> LeaderInfo {
    LeaderInfo {
        records_moves: learner.late_syncs,
        ..learner.answer()
    }
}

/// The password of a session whose id has the mark of a secret, on a server without one. `fd1aefd`
/// knows no secrets, yet its ids have that mark.
pub(crate) fn password(session: SessionId) -> [u8; 16] {
    apaches_password(session)
}
