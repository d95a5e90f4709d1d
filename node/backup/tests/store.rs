//! A store in memory that can fail, lose its answers, and let other tasks overtake.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use node_backup::{Bucket, Origin, ShipOptions, Shipper, Source};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    Result,
};
use parking_lot::Mutex;

use crate::model::Model;

#[derive(Clone, Debug, Default)]
pub(crate) struct Store {
    memory: Arc<InMemory>,
    pub(crate) faults: Arc<Mutex<Faults>>,
    /// An upload in parts waits for this lock.
    pub(crate) link: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// Makes requests and answers slow, and some fail.
    pub(crate) random: Option<fastrand::Rng>,
    /// Everything fails after this many requests and answers.
    pub(crate) left: Option<usize>,
    pub(crate) overwrites: bool,
    pub(crate) listings: usize,
    /// Objects can be neither replaced nor deleted.
    pub(crate) retains: bool,
    /// Each create-only put fails with these words.
    pub(crate) refusal: Option<&'static str>,
    /// A larger put times out.
    pub(crate) most_bytes: Option<usize>,
    /// Each download breaks after this many bytes.
    pub(crate) breaks_after: Option<usize>,
}

impl Store {
    pub(crate) async fn of(objects: BTreeMap<String, Bytes>) -> Self {
        let store = Self::default();
        for (name, content) in objects {
            store
                .memory
                .put(&name.into(), content.into())
                .await
                .unwrap();
        }
        store
    }

    pub(crate) async fn objects(&self) -> BTreeMap<String, Bytes> {
        let read = |object: ObjectMeta| async move {
            Ok((
                object.location.to_string(),
                self.memory.get(&object.location).await?.bytes().await?,
            ))
        };
        self.memory
            .list(None)
            .and_then(read)
            .try_collect()
            .await
            .unwrap()
    }

    /// Deletes the first object whose name ends like this.
    pub(crate) async fn remove(&self, end: &str) {
        let name = self
            .objects()
            .await
            .into_keys()
            .find(|it| it.ends_with(end));
        self.memory.delete(&name.unwrap().into()).await.unwrap();
    }

    pub(crate) fn bucket(&self) -> Bucket {
        Bucket::new(Arc::new(self.clone()), "bucket")
    }

    /// The backup, without faults.
    pub(crate) fn source(&self) -> Source {
        Source::Backup(Bucket::new(self.memory.clone(), "bucket"), None)
    }

    pub(crate) fn shipper(&self, model: &Model) -> Shipper {
        self.shipper_with(model, ShipOptions::default())
    }

    pub(crate) fn shipper_with(&self, model: &Model, options: ShipOptions) -> Shipper {
        Shipper::new(Arc::new(model.clone()), self.bucket(), options)
    }

    pub(crate) async fn origins(&self) -> Vec<Origin> {
        let histories = self.source().histories().await.unwrap();
        histories
            .into_iter()
            .map(|history| history.unwrap().origin.unwrap().1)
            .collect()
    }

    fn luck(&self) -> Result<usize> {
        let mut faults = self.faults.lock();
        let throw = faults.random.as_mut().map(|random| random.usize(..30));
        if faults.left == Some(0) || throw == Some(0) {
            return Err(failure("no answer"));
        }
        faults.left = faults.left.map(|left| left - 1);
        Ok(throw.unwrap_or(0))
    }

    async fn travel(&self) -> Result<()> {
        for _ in 0..self.luck()? / 6 {
            tokio::task::yield_now().await;
        }
        Ok(())
    }
}

fn failure(words: &str) -> object_store::Error {
    object_store::Error::Generic {
        store: "test",
        source: words.into(),
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("test")
    }
}

#[async_trait::async_trait]
impl ObjectStore for Store {
    async fn put_opts(
        &self,
        path: &Path,
        payload: PutPayload,
        mut options: PutOptions,
    ) -> Result<PutResult> {
        self.travel().await?;
        let is_replaced = options.mode != PutMode::Create && self.memory.head(path).await.is_ok();
        match *self.faults.lock() {
            Faults { retains: true, .. } if is_replaced => return Err(failure("it is retained")),
            Faults {
                refusal: Some(words),
                ..
            } if options.mode == PutMode::Create => return Err(failure(words)),
            Faults {
                most_bytes: Some(most),
                ..
            } if payload.content_length() > most => return Err(failure("timed out")),
            _ => {}
        }
        if self.faults.lock().overwrites {
            options = PutOptions::default();
        }
        let answer = self.memory.put_opts(path, payload, options).await;
        self.travel().await.and(answer)
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.travel().await?;
        drop(self.link.lock().await);
        self.memory.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let mut answer = self.memory.get_opts(path, options).await;
        let breaks_after = self.faults.lock().breaks_after;
        if let (Ok(object), Some(most)) = (&mut answer, breaks_after)
            && let GetResultPayload::Stream(body) = &mut object.payload
        {
            let mut bytes = body.try_next().await?.unwrap_or_default();
            let broken = (bytes.len() > most).then(|| Err(failure("reset")));
            bytes.truncate(most);
            *body = futures::stream::iter([Ok(bytes)].into_iter().chain(broken)).boxed();
        }
        self.travel().await.and(answer)
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        if self.faults.lock().retains {
            return paths.map(|_| Err(failure("it is retained"))).boxed();
        }
        self.memory
            .delete_stream(paths.map(move |path| store.luck().and(path)).boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.faults.lock().listings += 1;
        self.memory
            .list(prefix)
            .chain(futures::stream::iter(self.luck().err().map(Err)))
            .boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.faults.lock().listings += 1;
        self.travel().await?;
        self.memory.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.memory.copy_opts(from, to, options).await
    }
}
