//! Writes a data directory from which a new history starts safely. Restore, clone and recovery from
//! a lost quorum all use it.
//!
//! ```text
//! dataDir/seed.TOKEN/new/         1. the new files are written here
//!                    ready.json   2. they are complete
//!                    version-2/   3. the old files move here; from then on, a repetition needs no source
//!                                 4. the same in dataLogDir; the membership is saved; new/ becomes dataDir/version-2
//!                    done.json    5. ready.json is renamed; from then on, a repetition does nothing
//! ```

pub(crate) mod fixes;
mod membership;

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use node_core::replica::Replica;
use node_core::replica::tree::Floors;
use node_core::zxid::{Epoch, Zxid};
use node_storage::dirs::{SEED_PREFIX, VERSION_DIR};
use node_storage::files::{Dir, Lock};
use node_storage::snapshot::{SnapshotTrailer, SnapshotWriter};
use node_storage::{StorageError, lock_dir, replace_file, sync_dir};
use serde::{Deserialize, Serialize};

use crate::archive::Tree;
use crate::directory::{Directory, EPOCH_FILES};
use crate::error::{Error, Result};
use crate::format::{decode_note, encode_note, hex};
use crate::record::Point;
use crate::source::{Part, Source};
use crate::work::{Progress, Step, Work};
pub use membership::Voter;
use membership::create_dir;

/// An order to seed a server.
#[derive(Clone, Debug)]
pub struct Seed {
    /// The server's directories. They may be the source, too.
    pub into: Directory,
    /// Names this order, which is carried out once: letters, digits, `.`, `_` and `-`.
    pub token: String,
    /// The only voter; `None` for a standalone server.
    pub voter: Option<Voter>,
    /// The highest epoch that is known from elsewhere, such as other members.
    pub highest_epoch: Epoch,
    /// True if data in the directories is moved to `seed.TOKEN`. Otherwise it is an
    /// [`Error::Occupied`].
    pub set_aside: bool,
    /// True if a bucket without a backup means that the server starts empty. Otherwise it is an
    /// [`Error::NoBackup`].
    pub or_empty: bool,
}

/// The result of [`seed`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The server can start its new history.
    Seeded(Seeded),
    /// There is no backup. The token is used up.
    Empty,
    /// The token was used before. Nothing was read or changed.
    DoneBefore,
}

/// The facts of a seed, as `seed.TOKEN/done.json` holds them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Seeded {
    /// The history that was read.
    pub source: String,
    /// The last transaction that was taken from it.
    #[serde(with = "hex")]
    pub from: Zxid,
    /// The start of the new history.
    #[serde(with = "hex")]
    pub start: Zxid,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of sessions that were ended.
    pub sessions: usize,
    /// The number of ephemeral nodes that went with them.
    pub ephemerals: usize,
    /// Things that a person should be told.
    pub warnings: Vec<String>,
}

/// Seeds a stopped server with the tree at `point`. After a crash, call it again before the server
/// starts.
///
/// A client that is cut off may still trust its lock. So start the server no earlier than
/// `maxSessionTimeout` after the old ensemble has stopped.
pub async fn seed(
    now: Timestamp,
    source: &Source,
    point: Point,
    order: &Seed,
    progress: &Progress,
) -> Result<Outcome> {
    let (source, order) = (source.clone(), order.clone());
    Work::run(progress, move |cx| {
        order.validate()?;
        if order.is_done()? {
            return Ok(Outcome::DoneBefore);
        }
        let _locks = order.lock()?;
        if order.is_done()? {
            return Ok(Outcome::DoneBefore);
        }
        if !exists(&order.path(VERSION_DIR))? {
            let own = order
                .has_data()?
                .then(|| Part::Directory(order.into.clone()));
            if own.is_some() && !order.set_aside {
                return Err(Error::Occupied {
                    dir: order.into.data,
                });
            }
            let may_be_empty = order.or_empty && own.is_none();
            match order.fixed(cx, now, &source, point, own) {
                Err(Error::NoBackup { .. }) if may_be_empty => {
                    create_dir(&order.path(""))?;
                    replace_file(&order.path(DONE), &encode_note(&Seeded::default()))?;
                    return Ok(Outcome::Empty);
                }
                fixed => order.stage(cx, fixed?)?,
            }
        }
        order.install().map(Outcome::Seeded)
    })
    .await
}

impl Seed {
    /// True if the order was carried out. Ask this before opening a source that may be gone by
    /// then.
    pub fn is_done(&self) -> Result<bool> {
        exists(&self.path(DONE))
    }

    fn validate(&self) -> Result<()> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if !(1..=200).contains(&self.token.len()) || !self.token.chars().all(is_plain) {
            return Err(Error::invalid(
                &self.token,
                "a token has 1 to 200 letters, digits, dots, underscores and hyphens",
            ));
        }
        self.voter
            .iter()
            .try_for_each(|voter| voter.config(Zxid::ZERO).map(drop))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.own_dir(&self.into.data).join(name)
    }

    fn own_dir(&self, parent: &Path) -> PathBuf {
        parent.join(format!("{SEED_PREFIX}{}", self.token))
    }

    /// Fails if our server runs there. Apache's takes no lock.
    fn lock(&self) -> Result<Vec<Lock>> {
        let mut dirs = Vec::new();
        for dir in self.into.both() {
            create_dir(dir)?;
            dirs.push(dir.canonicalize().map_err(StorageError::io("find", dir))?);
        }
        dirs.dedup();
        dirs.iter().map(|dir| Ok(lock_dir(dir)?)).collect()
    }

    fn has_data(&self) -> Result<bool> {
        for dir in self.into.both().map(|dir| dir.join(VERSION_DIR)) {
            if exists(&dir)? && !Dir::real(dir).names()?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads the tree, and makes it safe. `own` is the data that it replaces.
    fn fixed(
        &self,
        cx: &Work,
        now: Timestamp,
        source: &Source,
        point: Point,
        own: Option<Part>,
    ) -> Result<(Replica, Seeded)> {
        let part = source.part_at(cx, point)?;
        let Tree {
            mut replica,
            mut warnings,
        } = part.tree_at(cx, point)?;
        let mut known = match source {
            Source::Backup(bucket, _) => Source::Backup(bucket.clone(), None).parts(cx)?,
            Source::Directory(_) | Source::Ensemble(_) => vec![part.clone()],
        };
        known.extend(own.filter(|own| own.place() != part.place()));
        let from = replica.last_zxid();
        let (mut highest, mut floors, mut damage) = (
            self.highest_epoch.max(from.epoch()),
            Floors::default(),
            Vec::new(),
        );
        for other in &known {
            highest = highest.max(other.highest_epoch()?);
        }
        let later = known
            .iter()
            .skip_while(|other| other.place() != part.place());
        for other in later.skip((point == Point::Latest).into()) {
            let read = other.each_after(cx, Point::Zxid(from), |entry, _| {
                floors.note_if(&entry.txn, &|path| replica.tree().get(path).is_some());
                highest = highest.max(entry.header.zxid.epoch());
                Ok(())
            });
            Error::sift(read, &mut damage)?;
        }
        warnings.extend(damage.iter().map(|error| {
            format!(
                "versions and sequence numbers of later writes may be given again, because {error}"
            )
        }));
        let start = fixes::start_above(highest)?;
        let (sessions, ephemerals) = (replica.sessions().len(), replica.tree().ephemeral_count());
        fixes::end_sessions(now, &mut replica, start);
        fixes::raise(&mut replica, &floors);
        replica.set_config(&self.config_text(start)?, start, now.as_millisecond());
        warnings.extend(fixes::certificate_warning(replica.tree()));
        let nodes = replica.tree().node_count() - 1;
        Ok((
            replica,
            Seeded {
                source: part.place(),
                from,
                start,
                nodes,
                sessions,
                ephemerals,
                warnings,
            },
        ))
    }

    fn config_text(&self, version: Zxid) -> Result<String> {
        match &self.voter {
            Some(voter) => Ok(voter.config(version)?.to_string()),
            None => Ok(String::new()),
        }
    }

    fn stage(&self, cx: &Work, (mut replica, seeded): (Replica, Seeded)) -> Result<()> {
        let new = self.path(NEW);
        if exists(&new)? {
            fs::remove_dir_all(&new).map_err(StorageError::io("remove", &new))?;
        }
        create_dir(&new)?;
        let mut file = SnapshotWriter::create(&Dir::real(&new), seeded.start)?;
        let (id, mut chunk, mut is_last) = (replica.begin_snapshot(), Vec::new(), false);
        while !is_last {
            chunk.clear();
            is_last = replica.snapshot_chunk(id, 4096, &mut chunk);
            file.write(&chunk)?;
            cx.count(Step::WriteSnapshot, chunk.len())?;
        }
        file.finish(SnapshotTrailer::new(
            seeded.start,
            replica.tree().digest(),
            true,
        ))?;
        for name in EPOCH_FILES {
            replace_file(&new.join(name), seeded.start.epoch().to_string().as_bytes())?;
        }
        Ok(replace_file(&self.path(READY), &encode_note(&seeded))?)
    }

    /// Swaps the staged files in. Each step can be repeated. No rename replaces a directory that
    /// has files.
    fn install(&self) -> Result<Seeded> {
        let (ready, new) = (self.path(READY), self.path(NEW));
        let note = fs::read(&ready).map_err(StorageError::io("read", &ready))?;
        let seeded: Seeded = decode_note(&ready.to_string_lossy(), &note)?;
        if exists(&new)? {
            for dir in self.into.both() {
                let (old, aside) = (dir.join(VERSION_DIR), self.own_dir(dir).join(VERSION_DIR));
                if !exists(&aside)? {
                    create_dir(&old)?;
                    create_dir(&self.own_dir(dir))?;
                    rename(&old, &aside)?;
                }
                create_dir(&old)?;
            }
            // A server was started in between, or the log's disk has seen this token before.
            if self.has_data()? {
                return Err(Error::invalid(
                    &self.token,
                    "data has appeared since this seed began. Use another token",
                ));
            }
            if let Some(voter) = &self.voter {
                voter.save(&self.into.data, &self.path(""), seeded.start)?;
            }
            rename(&new, &self.into.data.join(VERSION_DIR))?;
        }
        rename(&ready, &self.path(DONE))?;
        Ok(seeded)
    }
}

fn exists(path: &Path) -> Result<bool> {
    Ok(path.try_exists().map_err(StorageError::io("read", path))?)
}

fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).map_err(StorageError::io("rename to", to))?;
    Ok([to, from]
        .into_iter()
        .filter_map(Path::parent)
        .try_for_each(sync_dir)?)
}

const NEW: &str = "new";
const READY: &str = "ready.json";
const DONE: &str = "done.json";
