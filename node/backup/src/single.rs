//! One snapshot file as a source, under any name. It has one point, and no log.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use jiff::Timestamp;
use node_core::zxid::Zxid;
use node_storage::StorageError;
use node_storage::files::Dir;
use node_storage::snapshot::{self, SnapshotTrailer};

use crate::archive::{self, Archive, Body, Records};
use crate::error::{Error, Result};
use crate::work::Work;

#[derive(Clone)]
pub(crate) struct Single {
    path: PathBuf,
    place: String,
    is_gzip: bool,
    zxid: Zxid,
}

impl Single {
    /// Reads the whole file, because only its end tells the zxid. Damage shows when it is read
    /// again.
    pub(crate) fn open(cx: &Work, path: &Path) -> Result<Self> {
        let (place, mut magic) = (path.display().to_string(), Vec::new());
        File::open(path)
            .and_then(|file| file.take(4).read_to_end(&mut magic))
            .map_err(StorageError::io("read", path))?;
        let is_gzip = magic.starts_with(b"\x1f\x8b");
        if !is_gzip && magic != b"ZKSN" && !place.ends_with(".snappy") {
            let what = "it is no snapshot. Name a snapshot, or the folder of a server or a backup";
            return Err(Error::invalid(place, what));
        }
        let mut single = Self {
            path: path.into(),
            place,
            is_gzip,
            zxid: Zxid::ZERO,
        };
        let loaded = archive::load(cx, &single, Zxid::ZERO);
        if let Some((replica, trailer)) = Error::sift(loaded, &mut Vec::new())? {
            single.zxid = archive::exact_from(replica.tree(), trailer);
        }
        Ok(single)
    }
}

impl Archive for Single {
    fn place(&self) -> &str {
        &self.place
    }

    fn oldest(&self) -> Zxid {
        self.zxid
    }

    fn snapshot(&self, not_after: Zxid) -> Result<Option<Zxid>> {
        Ok(Some(self.zxid).filter(|zxid| *zxid <= not_after))
    }

    fn read(&self, _: Zxid, body: &mut Body<'_>) -> Result<SnapshotTrailer> {
        let path = &self.path;
        if !self.is_gzip {
            return Ok(snapshot::read(&Dir::real(path), path, body)?);
        }
        let file = File::open(path).map_err(StorageError::io("read", path))?;
        Ok(snapshot::read_from(
            Box::new(MultiGzDecoder::new(file)),
            path,
            body,
        )?)
    }

    fn records(&self, _: Zxid) -> Result<Records<'_>> {
        Ok(Box::new(std::iter::empty()))
    }

    fn time_of(&self, _: Zxid) -> Result<Option<Timestamp>> {
        Ok(None)
    }

    fn until(&self) -> Option<Timestamp> {
        None
    }
}
