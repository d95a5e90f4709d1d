//! Which histories of a backup have ended, and which may still grow.
//!
//! No shipper can tell whether another ensemble is gone or merely quiet. So each writes into a
//! history of its own, and a history ends only when a later one says so. While several are open,
//! none is "the backup", and a reader must be told which to take.

use std::collections::BTreeSet;

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::format::{Beginning, Object};

/// The histories of a backup, oldest first.
pub(crate) struct Timelines {
    pub(crate) all: Vec<Timeline>,
    /// Some of these may have been deleted.
    pub(crate) ended: BTreeSet<u32>,
}

pub(crate) struct Timeline {
    pub(crate) folder: Folder,
    /// `None` if it is damaged. The histories that it has ended are open again then.
    pub(crate) beginning: Option<Beginning>,
}

impl Timeline {
    fn ends(&self, history: u32) -> bool {
        match self.beginning.as_ref().map(|it| &it.ends) {
            Some(Some(ends)) => ends.contains(&history),
            Some(None) => history < self.folder.number,
            None => false,
        }
    }
}

impl Timelines {
    pub(crate) async fn read(root: &Bucket) -> Result<Self> {
        let (mut all, mut ended) = (Vec::new(), BTreeSet::new());
        for folder in Folder::all(root).await? {
            let beginning: Option<Beginning> =
                Error::sift(folder.note(Object::Beginning).await, &mut Vec::new())?;
            match beginning.as_ref().map(|it| &it.ends) {
                Some(Some(ends)) => ended.extend(ends),
                Some(None) => ended.extend(1..folder.number),
                None => {}
            }
            all.push(Timeline { folder, beginning });
        }
        Ok(Self { all, ended })
    }

    /// The highest number, or 0.
    pub(crate) fn newest(&self) -> u32 {
        self.all.last().map_or(0, |it| it.folder.number)
    }

    pub(crate) fn open(&self) -> impl DoubleEndedIterator<Item = &Timeline> {
        let all = self.all.iter();
        all.filter(|it| !self.ended.contains(&it.folder.number))
    }

    pub(crate) fn open_numbers(&self) -> Vec<u32> {
        self.open().map(|it| it.folder.number).collect()
    }

    /// The first history that has ended this one.
    pub(crate) fn successor(&self, of: u32) -> Option<u32> {
        let mut all = self.all.iter();
        all.find(|it| it.ends(of)).map(|it| it.folder.number)
    }

    /// This history and the ended ones: all that its shipper looks after.
    pub(crate) fn behind(self, own: u32) -> Vec<Folder> {
        let folders = self.all.into_iter().map(|it| it.folder);
        let is_behind = |it: &Folder| it.number == own || self.ended.contains(&it.number);
        folders.filter(is_behind).collect()
    }
}
