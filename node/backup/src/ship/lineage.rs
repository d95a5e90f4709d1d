//! Decides if an ensemble that cannot continue a backup may begin the next history. That one hides
//! the others from a plain restore, so an empty or foreign ensemble must not.

use std::collections::BTreeSet;

use node_core::replica::{Replica, path};
use node_core::zxid::Zxid;

use crate::archive::{self, Archive};
use crate::error::{Error, Result};
use crate::folder::Folder;
use crate::member::Member;
use crate::record::Point;
use crate::seed::fixes::EPOCH_LEAP;
use crate::stored::Stored;
use crate::work::{Work, wait};

/// The marks of the latest tree that a backup can still give.
#[derive(Debug, Default)]
pub(super) struct Lineage {
    pub(super) last: Zxid,
    /// The oldest nodes below the root: `czxid`, `ctime` and path.
    landmarks: BTreeSet<(Zxid, i64, String)>,
}

impl Lineage {
    /// Reads a backup as far as damage allows.
    pub(super) fn read(cx: &Work, folders: Vec<Folder>) -> Result<Self> {
        let damage = &mut Vec::new();
        for folder in folders.into_iter().rev() {
            let mut not_after = Point::Latest.limit();
            let Some(archive) = Error::sift(wait(Stored::open(folder)), damage)? else {
                continue;
            };
            while let Some(snapshot) = archive.snapshot(not_after)? {
                if let Some((mut replica, _)) =
                    Error::sift(archive::load(cx, &archive, snapshot), damage)?
                {
                    Error::sift(
                        archive::replay(cx, &archive, &mut replica, Point::Latest),
                        damage,
                    )?;
                    return Ok(Self::of(&replica));
                }
                not_after = Point::Before(snapshot).limit();
            }
        }
        Ok(Self::default())
    }

    fn of(replica: &Replica) -> Self {
        let tree = replica.tree();
        let names = tree.get("/").into_iter().flat_map(|root| root.children());
        let paths = names.map(|name| path::join("/", &String::from_utf8_lossy(name)));
        let mut landmarks = BTreeSet::new();
        for path in paths.filter(|path| path != path::ZOOKEEPER) {
            let stat = tree
                .get(&path)
                .map(|node| node.stat())
                .filter(|stat| stat.ephemeral_owner == 0);
            landmarks.extend(stat.map(|stat| (stat.czxid, stat.ctime, path)));
            if landmarks.len() > LANDMARKS {
                landmarks.pop_last();
            }
        }
        Self {
            last: replica.last_zxid(),
            landmarks,
        }
    }

    /// The reason why the ensemble of `member`, which is at `newest`, is no heir of the backup.
    pub(super) async fn objection(
        &self,
        member: &Member,
        newest: Zxid,
    ) -> Result<Option<&'static str>> {
        if self.landmarks.is_empty() || newest.epoch().0 >= self.last.epoch().0 + EPOCH_LEAP {
            return Ok(None);
        }
        let mut is_kin = false;
        for (czxid, ctime, path) in &self.landmarks {
            let stat = member.stat(path.clone()).await?;
            is_kin = stat.is_some_and(|stat| (stat.czxid, stat.ctime) == (*czxid, *ctime));
            if is_kin {
                break;
            }
        }
        Ok(match (is_kin, newest < self.last) {
            (true, false) => None,
            (true, true) if is_leap(newest, self.last) => {
                Some("another ensemble was restored from the backup, and has taken it over")
            }
            (true, true) => Some("it is an older copy, or a copy of it has taken the backup over"),
            (false, _) => Some("it has none of the backup's oldest nodes"),
        })
    }
}

/// True if a seed lies between two zxids. The old ensemble may have had elections since, which make
/// the leap look smaller.
pub(super) fn is_leap(old: Zxid, new: Zxid) -> bool {
    new.epoch().0 >= old.epoch().0 + EPOCH_LEAP / 2
}

const LANDMARKS: usize = 100;
