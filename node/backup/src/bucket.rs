//! The place of one ensemble's backup: a prefix in S3, GCS or Azure, or a folder. It knows nothing
//! of the format.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use node_storage::StorageError;
use object_store::buffered::BufWriter;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{GetOptions, GetResult, GetResultPayload, ObjectStore, ObjectStoreExt, PutMode};
use tokio::io::AsyncWriteExt;
use url::Url;

use crate::cloud;
use crate::error::{Error, GIVE_AWS_KEYS, NO_HARD_LINK, Result, fix};

/// The place of one ensemble's backup. Clones share their connections.
#[derive(Clone)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
    url: String,
}

impl Bucket {
    /// Parses `s3://BUCKET/PATH`, `gs://…`, `az://…`, `file:///PATH` or the path of a folder. Sends
    /// no request. Keys and endpoints come from the variables `AWS_…`, `GOOGLE_…` and `AZURE_…`.
    pub fn open(url: &str) -> Result<Self> {
        let invalid = |error: &dyn std::error::Error| Error::invalid(url, error);
        let (store, prefix): (Arc<dyn ObjectStore>, _) = match folder_of(url) {
            Some(folder) => {
                let prefix = Path::from_absolute_path(resolve(&folder)?);
                (Arc::new(LocalFileSystem::new().with_fsync(true)), prefix)
            }
            None => {
                let parsed = Url::parse(url).map_err(|error| invalid(&error))?;
                (
                    cloud::open(&parsed).map_err(|error| invalid(&*error))?,
                    Path::from_url_path(parsed.path()),
                )
            }
        };
        let prefix = prefix.map_err(|error| invalid(&error))?;
        Ok(Self {
            prefix,
            ..Self::new(store, url)
        })
    }

    /// The whole of any store. `url` is for messages.
    pub fn new(store: Arc<dyn ObjectStore>, url: &str) -> Self {
        Self {
            store,
            prefix: Path::default(),
            url: url.trim_end_matches('/').to_owned(),
        }
    }

    /// The place, as it was given.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    pub(crate) fn below(&self, name: &str) -> Self {
        Self {
            store: self.store.clone(),
            prefix: self.path(name),
            url: self.place(name),
        }
    }

    pub(crate) fn place(&self, name: &str) -> String {
        format!("{}/{name}", self.url)
    }

    /// The names of the folders in it.
    pub(crate) async fn folders(&self) -> Result<Vec<String>> {
        let listed = self.store.list_with_delimiter(Some(&self.prefix)).await;
        let folders = listed.map_err(self.failed("list", ""))?.common_prefixes;
        Ok(folders.iter().map(|path| self.name(path)).collect())
    }

    /// The names and sizes of all objects below it.
    pub(crate) async fn list(&self) -> Result<Vec<(String, u64)>> {
        let objects = self.store.list(Some(&self.prefix));
        let objects = objects.map_ok(|object| (self.name(&object.location), object.size));
        objects.try_collect().await.map_err(self.failed("list", ""))
    }

    /// The content of an object; `None` if the store says that there is none.
    pub(crate) async fn get(&self, name: &str) -> Result<Option<Bytes>> {
        match async { self.read(name).await?.bytes().await }.await {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            got => got.map(Some).map_err(self.failed("read", name)),
        }
    }

    /// The content of a large object.
    pub(crate) async fn download(&self, name: &str) -> Result<BoxStream<'static, Result<Bytes>>> {
        let failed = self.failed("read", name);
        match self.read(name).await {
            Ok(object) => Ok(object.into_stream().map_err(failed).boxed()),
            Err(object_store::Error::NotFound { .. }) => Err(Error::Missing {
                place: self.place(name),
            }),
            Err(error) => Err(failed(error)),
        }
    }

    pub(crate) async fn put(&self, name: &str, content: Bytes) -> Result<()> {
        let put = self.store.put(&self.path(name), content.into()).await;
        put.map(drop).map_err(self.failed("write", name))
    }

    /// Writes an object unless it exists. Returns true if it did not.
    pub(crate) async fn create(&self, name: &str, content: Bytes) -> Result<bool> {
        match self
            .store
            .put_opts(&self.path(name), content.into(), PutMode::Create.into())
            .await
        {
            Err(object_store::Error::AlreadyExists { .. }) => Ok(false),
            // In a folder, this is how `object_store` reports the link that gives the file its
            // name.
            Err(error)
                if let Some((_, why)) = error.to_string().split_once("Unable to rename file") =>
            {
                Err(Error::Bucket {
                    act: "write",
                    place: self.place(name),
                    reason: format!("{NO_HARD_LINK}{why}"),
                })
            }
            put => put.map(|_| true).map_err(self.failed("write", name)),
        }
    }

    /// Writes a large object. It appears whole or not at all.
    pub(crate) async fn upload(
        &self,
        name: &str,
        mut content: BoxStream<'_, Result<Bytes>>,
    ) -> Result<()> {
        let mut upload = BufWriter::with_capacity(self.store.clone(), self.path(name), PART_BYTES)
            .with_max_concurrency(PARTS_IN_FLIGHT);
        let written = async {
            while let Some(bytes) = content.try_next().await? {
                let put = upload.put(bytes).await;
                put.map_err(self.failed("write", name))?;
            }
            Ok(())
        };
        let Err(error) = written.await else {
            return upload.shutdown().await.map_err(self.failed("write", name));
        };
        if let Err(error) = upload.abort().await {
            tracing::warn!(%error, object = self.place(name), "the parts of a failed upload stay in the bucket");
        }
        Err(error)
    }

    /// Deletes objects, in any order. It is no error if one is gone already.
    pub(crate) async fn delete(&self, names: Vec<String>) -> Result<()> {
        let paths: Vec<_> = names.iter().map(|name| self.path(name)).collect();
        let mut results = self
            .store
            .delete_stream(stream::iter(paths).map(Ok).boxed());
        while let Some(result) = results.next().await {
            if !matches!(result, Err(object_store::Error::NotFound { .. })) {
                result.map_err(self.failed("delete old objects in", ""))?;
            }
        }
        Ok(())
    }

    /// Fails if the store lets an object be created twice. The object stays, so that two shippers
    /// can test at once.
    pub(crate) async fn test_create_only(&self) -> Result<()> {
        let create = || {
            self.create(
                "write-test",
                Bytes::from_static(b"This tests conditional writes.\n"),
            )
        };
        if create().await? && create().await? {
            return Err(Error::Overwrites {
                place: self.url.clone(),
            });
        }
        Ok(())
    }

    fn path(&self, name: &str) -> Path {
        name.split('/').fold(self.prefix.clone(), Path::join)
    }

    fn name(&self, path: &Path) -> String {
        Path::from_iter(path.prefix_match(&self.prefix).into_iter().flatten()).into()
    }

    async fn read(&self, name: &str) -> object_store::Result<GetResult> {
        let object = self.store.get(&self.path(name)).await?;
        Ok(resuming(self.store.clone(), self.path(name), object))
    }

    fn failed<E: std::error::Error>(
        &self,
        act: &'static str,
        name: &str,
    ) -> impl Fn(E) -> Error + use<E> {
        let place = self.place(name);
        move |error| {
            // The last cause says "connection refused" or "unknown issuer".
            let mut reason = error.to_string();
            let causes = std::iter::successors(error.source(), |cause| cause.source());
            match causes.last().map(ToString::to_string) {
                // On a laptop the metadata service times out, which says nothing about the store.
                _ if fix(&reason) == Some(GIVE_AWS_KEYS) => {}
                Some(cause) if fix(&cause).is_some() => reason = cause,
                Some(cause) if !reason.contains(&cause) => reason = format!("{reason}: {cause}"),
                _ => {}
            }
            Error::Bucket {
                act,
                place: place.clone(),
                reason: gist(&reason).unwrap_or(reason),
            }
        }
    }
}

/// The code and the first sentence of a store's answer in XML. The rest is long, and may quote the
/// keys' id and the request.
fn gist(answer: &str) -> Option<String> {
    let field = |name: &str| {
        answer
            .split_once(&format!("<{name}>"))?
            .1
            .split(['<', '\n'])
            .next()
    };
    let message = field("Message").unwrap_or_default();
    let sentence = message.split(". ").next()?.trim_end_matches(['.', '\r']);
    let text = format!("the store has answered {}: {sentence}", field("Code")?);
    let text = text.trim_end_matches([':', ' ']);
    Some(text.replace("&#39;", "'").replace("&apos;", "'"))
}

/// The folder that a path or a `file:` URL names.
pub(crate) fn folder_of(url: &str) -> Option<PathBuf> {
    match url.split_once("://") {
        None => Some(url.into()),
        Some(("file", _)) => Url::parse(url).ok()?.to_file_path().ok(),
        Some(_) => None,
    }
}

/// The absolute path, without `..`, of a folder that need not exist yet.
fn resolve(folder: &std::path::Path) -> Result<PathBuf> {
    let folder = std::path::absolute(folder).map_err(StorageError::io("find", folder))?;
    match (
        folder.canonicalize(),
        folder.parent().zip(folder.file_name()),
    ) {
        (Err(error), Some((parent, name))) if error.kind() == std::io::ErrorKind::NotFound => {
            Ok(resolve(parent)?.join(name))
        }
        (found, _) => Ok(found.map_err(StorageError::io("find", &folder))?),
    }
}

/// Goes on where a download breaks, as long as each try brings something. The client itself does
/// that only in the first seconds.
fn resuming(store: Arc<dyn ObjectStore>, path: Path, mut object: GetResult) -> GetResult {
    let GetResultPayload::Stream(body) = object.payload else {
        return object;
    };
    let tag = object.meta.e_tag.clone();
    let resumed = stream::try_unfold((body, 0, 0), move |(mut body, mut began, at)| {
        let (store, path, tag) = (store.clone(), path.clone(), tag.clone());
        async move {
            loop {
                match body.try_next().await {
                    Ok(Some(bytes)) => {
                        let at = at + bytes.len() as u64;
                        return Ok(Some((bytes, (body, began, at))));
                    }
                    Err(_) if at > began => began = at,
                    end => return end.map(|_| None),
                }
                let rest = GetOptions::new().with_range(Some(at..));
                let rest = store.get_opts(&path, rest.with_if_match(tag.clone()));
                body = rest.await?.into_stream();
            }
        }
    });
    object.payload = GetResultPayload::Stream(resumed.boxed());
    object
}

/// The size of an upload's parts. A smaller object takes one request.
const PART_BYTES: usize = 5 << 20;
/// Parts that are uploaded at the same time.
const PARTS_IN_FLIGHT: usize = 4;
