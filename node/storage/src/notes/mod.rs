//! The small files beside log and snapshots: their formats, and how they are written. The start
//! judges them.

pub mod epoch;
pub mod identity;
pub mod initialize;
pub mod keeper;
pub mod kept;
pub mod log_ends;
pub mod log_place;
pub mod marks;
pub mod mismatch;
pub mod not_voting;
pub mod standalone;

/// The name of the note in [`not_voting`], whose loss [`log_place`] reveals.
const NOT_VOTING: &str = "zookeeper-node.not-voting";

/// A note as it was found.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Note<T> {
    Missing,
    Damaged,
    Whole(T),
}

impl<T> Note<T> {
    fn parse(content: Option<Vec<u8>>, parse: impl FnOnce(&[u8]) -> Option<T>) -> Self {
        content.map_or(Self::Missing, |content| {
            parse(&content).map_or(Self::Damaged, Self::Whole)
        })
    }

    pub(crate) fn whole(self) -> Option<T> {
        match self {
            Self::Whole(content) => Some(content),
            Self::Missing | Self::Damaged => None,
        }
    }
}
