//! `promote` for a site: gathers the facts for a [`Survey`].

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use kube::{Api, ResourceExt};
use node_client::{Client, ErrorCode};
use node_core::replica::acl::SUPER;
use operator_model::crd::Setting;
use operator_model::crd::ZooKeeperEnsemble;
use operator_model::crd::sharing::ZooKeeperAccess;
use operator_model::tenant::{GRANT_PREFIX, GRANTS, Tenant};
use serde_json::json;

use super::cluster::{Kube, answer};
use super::failover::{Finding, Survey, Verdict};
use super::place::Place;
use super::{reach, show};
use crate::output::{self, Exit, Output, Progress};

/// The flags that name the ensembles around a site.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Around {
    /// Change nothing: check if a site could replace its home, and print the new home's manifest
    #[arg(long, conflicts_with_all = ["accept_loss", "last_zxid", "ask"])]
    pub(super) dry_run: bool,
    /// The site's home, which still runs: stop its writes, and then suspend it, so that none is
    /// lost
    #[arg(long, value_name = "[CONTEXT:]NAME", conflicts_with_all = ["accept_loss", "last_zxid", "ask", "no_wait"])]
    home: Option<String>,
    /// Another site of that home, which may have later writes
    #[arg(long, value_name = "[CONTEXT:]NAME")]
    other_site: Vec<String>,
}

/// A site that was checked.
pub(super) struct Checked {
    findings: Vec<Finding>,
    manifest: serde_json::Value,
    /// The keys that the promotion adds to its manifest.
    pub(super) config: BTreeMap<String, Setting>,
    pub(super) home: Option<(Place, ZooKeeperEnsemble)>,
}

impl Around {
    pub(super) fn is_used(&self) -> bool {
        self.dry_run || self.home.is_some() || !self.other_site.is_empty()
    }

    pub(super) async fn check(
        &self,
        kube: &Kube,
        place: &Place,
        site: &ZooKeeperEnsemble,
    ) -> Result<Checked> {
        let status = show::status_of(site)?;
        let home = match &self.home {
            Some(name) => Some(find(kube, name).await?),
            None => None,
        };
        if let Some((place, home)) = &home {
            let own = status
                .follow
                .as_ref()
                .and_then(|it| it.home_ensemble.as_ref());
            let theirs = show::status_of(home)?.history.as_ref();
            ensure!(
                own.is_some() && own == theirs.map(|it| &it.ensemble),
                Exit::Conflict.because(format!(
                    "{} in {} is not known to be this site's home. Check --home, and upgrade both",
                    home.name_any(),
                    place.title()
                ))
            );
        }
        let mut other_sites = Vec::new();
        for name in &self.other_site {
            other_sites.push(find(kube, name).await?.1);
        }
        let _progress = Progress::start("checking the tenants");
        let survey = Survey {
            site,
            status,
            home: home.as_ref().map(|it| &it.1),
            other_sites: &other_sites,
            stranded: stranded(place, site).await.map_err(|it| format!("{it:#}")),
        };
        Ok(Checked {
            findings: survey.findings(),
            manifest: survey.manifest(),
            config: survey.config(),
            home,
        })
    }
}

impl Checked {
    /// The result of `--dry-run`. The findings are notes, so that the output is a manifest.
    pub(super) fn print(&self, output: Output) -> Result<()> {
        if output.is_json() {
            output::json(&json!({"findings": self.findings, "manifest": self.manifest}))?;
        } else {
            self.findings.iter().for_each(tell);
            let manifest = serde_yaml::to_string(&self.manifest)?;
            manifest.lines().try_for_each(output::line)?;
        }
        ensure!(
            self.findings.iter().all(|it| it.verdict == Verdict::Ok),
            Exit::Different.because("a failover to this site would not be complete")
        );
        Ok(())
    }

    /// Before a promotion. On that day only a loss that can be avoided is worth a refusal.
    pub(super) fn warn(&self) -> Result<()> {
        let flaws = self.findings.iter().filter(|it| it.verdict != Verdict::Ok);
        flaws.clone().for_each(tell);
        ensure!(
            flaws.clone().all(|it| it.verdict != Verdict::Loss),
            Exit::Conflict.because(
                "another site has later writes. To go on without them, leave out its --other-site"
            )
        );
        Ok(())
    }
}

fn tell(finding: &Finding) {
    let verdict = format!("{:?}", finding.verdict).to_lowercase();
    output::note(format!("{verdict:8}{:9}{}", finding.check, finding.message));
}

/// A zxid that the site has reached, and that no write which home has taken so far comes after.
pub(super) async fn last_write((place, site): (&Place, &ZooKeeperEnsemble)) -> Result<u64> {
    let _progress = Progress::start("waiting for the site to have all writes");
    let reach = reach::reach_at(place, site, false).await?;
    let client = Client::builder().connect_to(reach.endpoints.clone()).await;
    let client = client.context("the site does not reach its home")?;
    client.sync("/").await?;
    let mut last = None;
    for endpoint in &reach.endpoints {
        last = last.max(super::promote::zxid_at(endpoint).await);
    }
    client.close().await?;
    last.context("no member of the site tells its zxid")
}

/// The tenants that have a grant, but no access here that works.
async fn stranded(place: &Place, site: &ZooKeeperEnsemble) -> Result<Vec<String>> {
    let reach = reach::reach_at(place, site, true).await?;
    let password = reach.password.as_deref().unwrap_or_default();
    let builder = Client::builder().read_only().digest(SUPER, password);
    let client = builder.connect_to(reach.endpoints.clone()).await?;
    let names = match client.children(GRANTS).await {
        Err(error) if error.code() == Some(ErrorCode::NO_NODE) => Vec::new(),
        names => names?.0,
    };
    let mut stranded = Vec::new();
    for name in names {
        let Some(tenant) = name.strip_prefix(GRANT_PREFIX).and_then(Tenant::of_user) else {
            continue;
        };
        let is_withdrawn = client.get(&format!("{GRANTS}/{name}")).await?.0 == tenant.path();
        if !is_withdrawn && !has_access(place, site, &tenant).await? {
            stranded.push(format!("{}/{}", tenant.namespace(), tenant.name()));
        }
    }
    // Without home, the session expires by itself.
    drop(client.close());
    Ok(stranded)
}

async fn has_access(place: &Place, site: &ZooKeeperEnsemble, tenant: &Tenant) -> Result<bool> {
    let Place::Cluster(cluster) = place else {
        return Ok(false);
    };
    let api: Api<ZooKeeperAccess> = Api::namespaced(cluster.client.clone(), tenant.namespace());
    let access = answer(api.get_opt(tenant.name())).await?;
    let access = access.filter(|it| it.spec.ensemble.name == site.name_any());
    Ok(access.is_some_and(|it| it.status.is_some_and(|it| it.path.is_some())))
}

async fn find(kube: &Kube, name: &str) -> Result<(Place, ZooKeeperEnsemble)> {
    match name.rsplit_once(':') {
        Some((context, name)) => Place::find(&kube.with_context(context), name).await,
        None => Place::find(kube, name).await,
    }
}
