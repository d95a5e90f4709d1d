//! The folder of one history in a bucket: its objects, each checked by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use jiff::Timestamp;
use node_core::zxid::Zxid;
use serde::de::DeserializeOwned;

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::format::{self, Head, Mark, Object};
use crate::work::{Progress, Step, Work, prefetch};

#[derive(Clone)]
pub(crate) struct Folder {
    pub(crate) number: u32,
    pub(crate) bucket: Bucket,
}

/// The objects of a folder, by their names.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    pub(crate) snapshots: BTreeSet<Zxid>,
    pub(crate) proofs: BTreeSet<(Zxid, Timestamp)>,
    /// The size of each segment.
    pub(crate) segments: BTreeMap<Zxid, u64>,
    pub(crate) bytes: u64,
}

impl Folder {
    pub(crate) fn new(root: &Bucket, number: u32) -> Self {
        Self {
            number,
            bucket: root.below(&format::folder_name(number)),
        }
    }

    /// The histories of a backup, oldest first. A folder with nothing but snapshots is none: it was
    /// never finished.
    pub(crate) async fn all(root: &Bucket) -> Result<Vec<Self>> {
        let numbers: BTreeSet<u32> = root
            .folders()
            .await?
            .iter()
            .filter_map(|name| format::folder_number(name))
            .collect();
        let mut all = Vec::new();
        for number in numbers {
            let folder = Self::new(root, number);
            if folder.has(Object::Beginning).await?
                || folder.has(Object::Head).await?
                || !folder.list().await?.segments.is_empty()
            {
                all.push(folder);
            }
        }
        Ok(all)
    }

    pub(crate) fn place(&self, object: Object) -> String {
        self.bucket.place(&object.name())
    }

    pub(crate) fn missing(&self, object: Object) -> Error {
        Error::Missing {
            place: self.place(object),
        }
    }

    pub(crate) async fn get(&self, object: Object) -> Result<Option<Bytes>> {
        self.bucket.get(&object.name()).await
    }

    pub(crate) async fn has(&self, note: Object) -> Result<bool> {
        Ok(self.get(note).await?.is_some())
    }

    pub(crate) async fn note<T: DeserializeOwned>(&self, note: Object) -> Result<T> {
        let bytes = self.get(note).await?.ok_or_else(|| self.missing(note))?;
        format::decode_note(&self.place(note), &bytes)
    }

    /// The head. It is written before the first segment, so only a history without segments may
    /// lack it.
    pub(crate) async fn head(&self, first: Mark) -> Result<Head> {
        match self.note(Object::Head).await {
            Err(Error::Missing { .. }) if self.list().await?.segments.is_empty() => {
                Ok(Head::at(first))
            }
            // A shipper may have written both in the meantime.
            Err(Error::Missing { .. }) => self.note(Object::Head).await,
            head => head,
        }
    }

    pub(crate) async fn list(&self) -> Result<Listing> {
        let mut listing = Listing::default();
        for (name, size) in self.bucket.list().await? {
            listing.bytes += size;
            match Object::parse(&name) {
                Some(Object::Snapshot(zxid)) => _ = listing.snapshots.insert(zxid),
                Some(Object::Proof(zxid, at)) => _ = listing.proofs.insert((zxid, at)),
                Some(Object::Segment(zxid)) => _ = listing.segments.insert(zxid, size),
                Some(Object::Beginning | Object::Head) | None => {}
            }
        }
        Ok(listing)
    }

    /// Stores a snapshot file. Download, compression and upload run side by side. A member ends a
    /// download that stalls, so what a slow link has not taken yet waits in memory. That is less
    /// than the tree which the proof needs afterwards.
    pub(crate) async fn put_snapshot(
        &self,
        progress: &Progress,
        zxid: Zxid,
        file: BoxStream<'static, Result<Bytes>>,
    ) -> Result<()> {
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        let compress = Work::run(progress, move |cx| {
            let send = |bytes: Vec<u8>| {
                sender
                    .send(Ok(Bytes::from(bytes)))
                    .map_err(|_| Error::Stopped)
            };
            let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
            for bytes in prefetch(file, 4) {
                let bytes = bytes?;
                cx.count(Step::WriteSnapshot, bytes.len())?;
                gzip.write_all(&bytes).expect("a vector takes everything");
                send(std::mem::take(gzip.get_mut()))?;
            }
            send(gzip.finish().expect("a vector takes everything"))?;
            Ok(Bytes::new())
        });
        let content = stream::select(
            stream::poll_fn(move |cx| receiver.poll_recv(cx)),
            stream::once(compress),
        );
        self.bucket
            .upload(&Object::Snapshot(zxid).name(), content.boxed())
            .await
    }
}
