//! The two homes of an ensemble. The spelling alone decides, so a stray folder never stands in for
//! a cluster, nor the other way round.

use anyhow::{Result, bail};
use kube::ResourceExt;
use operator_model::crd::ZooKeeperEnsemble;

use super::change::Change;
use super::cluster::{Cluster, Kube};
use super::folder::{self, Folder};
use super::manifest::flow;
use crate::output::{self, Exit, Progress};

pub(crate) enum Place {
    Cluster(Cluster),
    Folder(Folder),
}

impl Place {
    /// Finds an ensemble. No name on Kubernetes has a dot or a slash.
    pub(crate) async fn find(kube: &Kube, name: &str) -> Result<(Self, ZooKeeperEnsemble)> {
        let place = match name.contains(['.', '/']) {
            _ if kube.all_namespaces => bail!(Exit::Usage.because("-A is for `status` without a name; choose a namespace with -n")),
            true if *kube != Kube::default() => bail!(Exit::Usage.because(format!("{name} means a folder; leave out -n, --context, --as and --kubeconfig, or give the bare name"))),
            true => Self::Folder(Folder(name.into())),
            false => Self::Cluster(Cluster::connect(kube).await?),
        };
        let _progress = Progress::start(format!("reading {name}"));
        let ensemble = place.read(name).await?;
        Ok((place, ensemble))
    }

    pub(super) fn title(&self) -> String {
        match self {
            Self::Cluster(cluster) => cluster.title.clone(),
            Self::Folder(folder) => folder.0.display().to_string(),
        }
    }

    /// The arguments by which another command reaches this ensemble, as typed into a shell.
    pub(super) fn arguments(&self, ensemble: &ZooKeeperEnsemble) -> String {
        let words = match self {
            Self::Cluster(cluster) => [vec![ensemble.name_any()], cluster.flags.clone()].concat(),
            Self::Folder(_) => vec![self.title()],
        };
        shlex::try_join(words.iter().map(String::as_str)).expect("no argument has a NUL")
    }

    pub(super) async fn read(&self, name: &str) -> Result<ZooKeeperEnsemble> {
        match self {
            Self::Cluster(cluster) => cluster.read(name).await,
            Self::Folder(folder) => folder.read(),
        }
    }

    /// Fails if it is certain that no operator runs.
    pub(super) fn check_operator(&self) -> Result<()> {
        match self {
            Self::Cluster(_) => Ok(()),
            Self::Folder(folder) => folder.check_operator(),
        }
    }

    /// Changes the manifest, and says so.
    pub(super) async fn change(&self, ensemble: &ZooKeeperEnsemble, change: &Change) -> Result<()> {
        let subject = match self {
            Self::Cluster(cluster) => {
                cluster.change(ensemble, change).await?;
                ensemble.name_any()
            }
            Self::Folder(_) => folder::change(ensemble, change)?.to_owned(),
        };
        output::note(format!(
            "set {} in the spec of {subject}",
            flow(&change.patch())
        ));
        Ok(())
    }

    /// Puts the request on a member's home, or takes it away.
    pub(super) async fn mark_for_replacement(
        &self,
        name: &str,
        id: u32,
        is_wanted: bool,
    ) -> Result<()> {
        match self {
            Self::Cluster(cluster) => cluster.mark_for_replacement(name, id, is_wanted).await,
            Self::Folder(folder) => folder.mark_for_replacement(id, is_wanted),
        }
    }

    pub(super) async fn super_password(&self, name: &str) -> Result<Vec<u8>> {
        match self {
            Self::Cluster(cluster) => cluster.secret(&format!("{name}-super"), "password").await,
            Self::Folder(folder) => folder.file("super-password"),
        }
    }

    /// One of the files for TLS that applications get.
    pub(super) async fn client_file(&self, name: &str, file: &str) -> Result<Vec<u8>> {
        match self {
            Self::Cluster(cluster) => cluster.secret(&format!("{name}-tls-client"), file).await,
            Self::Folder(folder) => folder.file(&format!("tls/client/{file}")),
        }
    }
}
