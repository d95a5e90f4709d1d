//! The connection to Kubernetes, chosen by kubectl's flags.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Secret};
use kube::api::{ListParams, Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config, Resource, ResourceExt};
use operator_model::crd::ZooKeeperEnsemble;
use operator_model::crd::maintenance::REPLACE_ANNOTATION;
use serde_json::json;

use super::change::Change;
use super::proxy;
use crate::output::{Exit, Failure, Progress};

/// The flags that every plugin of kubectl has.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
#[command(next_help_heading = "Kubernetes")]
pub(crate) struct Kube {
    /// The ensemble's namespace [default: that of the context]
    #[arg(short, long, global = true)]
    namespace: Option<String>,
    /// Let `status` and `checklist` take the ensembles of all namespaces
    #[arg(short = 'A', long, global = true)]
    pub(super) all_namespaces: bool,
    /// The context in the kubeconfig [default: the current one]
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// The kubeconfig [default: $KUBECONFIG, ~/.kube/config, or the pod's service account]
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The user or service account to impersonate
    #[arg(long = "as", global = true, value_name = "USER")]
    impersonated: Option<String>,
}

impl Kube {
    fn flags(&self) -> Vec<String> {
        let kubeconfig = self.kubeconfig.as_ref().map(|it| it.display().to_string());
        let all = [
            ("-n", self.namespace.clone()),
            ("--context", self.context.clone()),
            ("--kubeconfig", kubeconfig),
            ("--as", self.impersonated.clone()),
        ];
        let given = all
            .into_iter()
            .filter_map(|(flag, it)| Some([flag.into(), it?]));
        given.flatten().collect()
    }

    pub(super) fn with_context(&self, context: &str) -> Self {
        let context = Some(context.to_owned());
        Self {
            context,
            ..self.clone()
        }
    }
}

/// One namespace of a cluster.
pub(crate) struct Cluster {
    pub(super) client: Client,
    /// Namespace and server, for messages.
    pub(super) title: String,
    /// The flags that have led here.
    pub(super) flags: Vec<String>,
}

impl Cluster {
    pub(super) async fn connect(kube: &Kube) -> Result<Self> {
        let mut config = config(kube).await.context("found no cluster; name one with --kubeconfig and --context, or name a folder of `local`, such as demo.zke")?;
        if let Some(namespace) = &kube.namespace {
            config.default_namespace.clone_from(namespace);
        }
        if kube.impersonated.is_some() {
            config.auth_info.impersonate.clone_from(&kube.impersonated);
        }
        let title = format!(
            "namespace {} at {}",
            config.default_namespace, config.cluster_url
        );
        let client = Client::try_from(config)
            .context("cannot use the kubeconfig's credentials or the proxy")?;
        Ok(Self {
            client,
            title,
            flags: kube.flags(),
        })
    }

    pub(super) fn api<K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>>(
        &self,
    ) -> Api<K> {
        Api::default_namespaced(self.client.clone())
    }

    pub(super) async fn list(&self, kube: &Kube) -> Result<Vec<ZooKeeperEnsemble>> {
        let _progress = Progress::start("listing ensembles");
        let api = if kube.all_namespaces {
            Api::all(self.client.clone())
        } else {
            self.api()
        };
        let list = answer(api.list(&ListParams::default())).await;
        let list = list.map_err(|error| if_missing(error, "Check that the operator is installed"));
        Ok(list
            .with_context(|| format!("cannot list ensembles ({})", self.title))?
            .items)
    }

    pub(super) async fn read(&self, name: &str) -> Result<ZooKeeperEnsemble> {
        let advice = format!("`status -A` lists all; a folder of `local` is named like {name}.zke");
        let ensemble = answer(self.api().get(name))
            .await
            .map_err(|error| if_missing(error, &advice));
        ensemble.with_context(|| format!("cannot read ensemble {name} in {}", self.title))
    }

    /// The UID keeps the change from a new ensemble of the same name.
    pub(super) async fn change(&self, ensemble: &ZooKeeperEnsemble, change: &Change) -> Result<()> {
        let patch =
            Patch::Merge(json!({"metadata": {"uid": ensemble.uid()}, "spec": change.patch()}));
        let (api, name) = (self.api::<ZooKeeperEnsemble>(), ensemble.name_any());
        // An older CRD would drop the field in silence.
        let strict = PatchParams::apply("zke").validation_strict();
        answer(api.patch(&name, &strict, &patch))
            .await
            .with_context(|| format!("cannot change {name} in {}", self.title))?;
        Ok(())
    }

    pub(super) async fn mark_for_replacement(
        &self,
        name: &str,
        id: u32,
        is_wanted: bool,
    ) -> Result<()> {
        let patch = Patch::Merge(
            json!({"metadata": {"annotations": {REPLACE_ANNOTATION: is_wanted.then_some("true")}}}),
        );
        let (claim, params) = (format!("data-{name}-{id}"), PatchParams::apply("zke"));
        let request = async {
            match self
                .api::<PersistentVolumeClaim>()
                .patch(&claim, &params, &patch)
                .await
            {
                // A member without a volume has a ConfigMap in place of its claim.
                Err(kube::Error::Api(it)) if it.code == 404 => self
                    .api::<ConfigMap>()
                    .patch(&format!("{claim}.ephemeral"), &params, &patch)
                    .await
                    .map(drop),
                outcome => outcome.map(drop),
            }
        };
        answer(request)
            .await
            .with_context(|| format!("cannot annotate claim {claim} in {}", self.title))
    }

    /// One key of a Secret.
    pub(super) async fn secret(&self, name: &str, key: &str) -> Result<Vec<u8>> {
        let secret = answer(self.api::<Secret>().get(name)).await;
        let secret =
            secret.with_context(|| format!("cannot read Secret {name} in {}", self.title))?;
        let value = secret.data.unwrap_or_default().remove(key);
        Ok(value
            .with_context(|| format!("Secret {name} has no {key}; see the command `why`"))?
            .0)
    }
}

/// Waits for the API server, and gives its refusals their exit codes.
pub(super) async fn answer<T>(request: impl Future<Output = kube::Result<T>>) -> Result<T> {
    let answered = tokio::time::timeout(TIMEOUT, request).await;
    match answered.context("the API server does not answer")? {
        Err(kube::Error::Api(status)) => {
            let (exit, fix) = match status.code {
                401 => (Exit::Denied, ". Log in to the cluster again"),
                403 => (
                    Exit::Denied,
                    ". Ask for that right, or choose another --context or -n",
                ),
                404 => (Exit::NotFound, ""),
                409 => (Exit::Conflict, ""),
                _ => (Exit::Failed, ""),
            };
            bail!(exit.because(format!("{}{fix}", status.message.trim())))
        }
        Err(error @ kube::Error::Service(_)) => {
            let cause = anyhow::Error::new(error).root_cause().to_string();
            bail!("the API server cannot be reached: {cause}. Check that kubectl reaches it")
        }
        other => Ok(other?),
    }
}

async fn config(kube: &Kube) -> Result<Config> {
    let options = KubeConfigOptions {
        context: kube.context.clone(),
        ..KubeConfigOptions::default()
    };
    let file = kube
        .kubeconfig
        .as_ref()
        .map_or_else(Kubeconfig::read, Kubeconfig::read_from);
    let mut config = match (&kube.kubeconfig, &kube.context) {
        (Some(path), _) => {
            Config::from_custom_kubeconfig(Kubeconfig::read_from(path)?, &options).await?
        }
        (None, Some(_)) => Config::from_kubeconfig(&options).await?,
        (None, None) => Config::infer().await?,
    };
    // Without a file, this is a pod, which needs no proxy.
    if let Ok(file) = file {
        proxy::choose(&mut config, &file, kube.context.as_deref())?;
    }
    Ok(config)
}

/// Adds advice that is only true if the API server has not found the thing.
fn if_missing(error: anyhow::Error, advice: &str) -> anyhow::Error {
    match error.downcast_ref() {
        Some(Failure {
            exit: Exit::NotFound,
            ..
        }) => Exit::NotFound.because(format!("{error}. {advice}")).into(),
        _ => error,
    }
}

const TIMEOUT: Duration = Duration::from_secs(30);
