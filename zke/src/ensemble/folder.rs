//! The folder of `zookeeper-operator local`. Changes of the spec go into the manifest that it
//! names.

use std::fs::{self, File, TryLockError};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use kube::ResourceExt;
use operator_model::crd::maintenance::REPLACE_FILE;
use operator_model::crd::{MANIFEST_FILE, ZooKeeperEnsemble};
use tempfile::NamedTempFile;

use super::change::Change;
use super::manifest;
use crate::output::Exit;

pub(crate) struct Folder(pub(crate) PathBuf);

impl Folder {
    pub(super) fn read(&self) -> Result<ZooKeeperEnsemble> {
        let path = self.0.join(STATUS_FILE);
        if matches!(path.try_exists(), Ok(false)) {
            bail!(Exit::NotFound.because(format!(
                "there is no {}; name the folder of `zookeeper-operator local`, such as demo.zke",
                path.display()
            )));
        }
        serde_yaml::from_slice(&self.file(STATUS_FILE)?)
            .with_context(|| format!("{} is damaged", path.display()))
    }

    pub(super) fn file(&self, name: &str) -> Result<Vec<u8>> {
        let path = self.0.join(name);
        fs::read(&path).with_context(|| format!("cannot read {}", path.display()))
    }

    pub(super) fn mark_for_replacement(&self, id: u32, is_wanted: bool) -> Result<()> {
        let path = self.0.join(format!("member-{id}")).join(REPLACE_FILE);
        let done = match is_wanted {
            true => fs::write(&path, ""),
            false if path.exists() => fs::remove_file(&path),
            false => Ok(()),
        };
        done.with_context(|| format!("cannot change {}", path.display()))
    }

    /// Fails if the folder's lock shows that no operator runs.
    pub(super) fn check_operator(&self) -> Result<()> {
        let path = self.0.join("lock");
        let failed = || format!("cannot check {}", path.display());
        let locked = File::open(&path).with_context(failed)?.try_lock_shared();
        match locked {
            Err(TryLockError::WouldBlock) => Ok(()),
            // The operator runs on a file system without locks, too. Nothing tells there if it
            // does.
            Err(TryLockError::Error(_)) => Ok(()),
            Ok(()) => bail!(
                "nothing runs in {}; start `zookeeper-operator local`",
                self.0.display()
            ),
        }
    }
}

/// Edits the manifest of an ensemble, and returns its path.
pub(super) fn change<'a>(ensemble: &'a ZooKeeperEnsemble, change: &Change) -> Result<&'a str> {
    let by_hand = format!(
        "add {} to its spec yourself",
        manifest::flow(&change.patch())
    );
    let path = ensemble.annotations().get(MANIFEST_FILE);
    let path = path.context("the status does not name the manifest; upgrade the operator")?;
    let edited = rewrite(Path::new(path), |text| {
        manifest::edit(text, ensemble, change)
    });
    edited.with_context(|| format!("{path} was not changed ({by_hand})"))?;
    Ok(path)
}

/// Replaces a file in one step. Symbolic links to it, its owner and its mode stay.
fn rewrite(path: &Path, edit: impl Fn(&str) -> Result<String>) -> Result<()> {
    let path = path.canonicalize()?;
    let old = fs::metadata(&path)?;
    ensure!(
        old.is_file() && !old.permissions().readonly(),
        "it is not a writable file"
    );
    let text = fs::read_to_string(&path)?;
    let mut new = NamedTempFile::new_in(path.parent().expect("a file is in a folder"))?;
    new.write_all(edit(&text)?.as_bytes())?;
    fchown(&new, Some(old.uid()), Some(old.gid()))?;
    new.as_file().set_permissions(old.permissions())?;
    new.as_file().sync_all()?;
    ensure!(
        fs::read_to_string(&path)? == text,
        "somebody else is changing it"
    );
    new.persist(&path)?;
    Ok(())
}

const STATUS_FILE: &str = "status.yaml";
