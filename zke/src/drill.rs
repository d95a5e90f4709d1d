//! `drill`: restores a backup into a throw-away ensemble, and compares that with its source. The
//! source is only read.
//!
//! It rehearses a disaster at the moment of the last status, which has the ends of both the backup
//! and the ensemble.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use futures::TryStreamExt;
use jiff::Timestamp;
use kube::ResourceExt;
use node_backup::Point;
use node_client::Zxid;
use operator_model::crd::ZooKeeperEnsembleStatus;
use operator_model::wanted::drill;
use operator_model::wanted::valid_spec::ValidSpec;
use operator_model::wanted::validate::validate;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use crate::context::Context;
use crate::data::Diff;
use crate::ensemble::{Place, ThrowAway, current};
use crate::output::{self, Exit, Progress, count};
use crate::time;
use crate::view::{Root, View};

#[derive(clap::Args)]
pub(crate) struct Command {
    /// A name on Kubernetes, or a folder of `zookeeper-operator local`, such as demo.zke or ./state
    /// [default: that of -e]
    #[arg(value_name = "NAME|FOLDER")]
    name: Option<String>,
    /// Give up if the copy does not serve after this time
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = time::duration)]
    max_wait: Duration,
}

/// The backup's end, and what a restore of it must give.
struct Drill {
    url: String,
    zxid: Zxid,
    /// The source at that zxid.
    tree: View,
    loss: Loss,
}

/// The transactions that the source had, and the backup did not.
struct Loss {
    at: Timestamp,
    transactions: usize,
    /// The age of the oldest one.
    seconds: i64,
}

impl Command {
    pub(crate) async fn run(self, cx: &mut Context) -> Result<()> {
        let given = self.name.or(cx.place.ensemble.take());
        let given = given
            .ok_or_else(|| Exit::Usage.because("name an ensemble, or a folder such as demo.zke"))?;
        let (place, ensemble) = Place::find(&cx.place.kube, &given).await?;
        (cx.place.ensemble, cx.login.is_super) = (Some(given), true);
        let name = ensemble.name_any();
        let cluster = validate(&ensemble)
            .map_err(|problems| anyhow!("the manifest of {name} is invalid: {}", problems[0]))?;
        let url = backup_url(&place, &cluster)?;
        let status = current(&ensemble).with_context(|| {
            format!("the operator has not seen the latest spec of {name}; try again")
        })?;
        let drill = Drill::prepare(cx, url, status).await?;
        let copy = drill::copy(&ensemble, &cluster, &drill.url, &drill.zxid.to_string());
        let stop = catch_signals()?;
        let began = Instant::now();
        let mut copy = ThrowAway::create(place, &copy).await?;
        output::note(format!(
            "restoring {} up to {} into {}",
            drill.url,
            drill.zxid,
            copy.name()
        ));
        let work = async {
            copy.wait_until_ready(self.max_wait).await?;
            drill
                .judge(cx.other_ensemble(copy.name()), began.elapsed())
                .await
        };
        let result = tokio::select! {
            result = work => result,
            () = stop => Err(Exit::Interrupted.because("the drill was interrupted").into()),
        };
        let removed = copy.remove().await;
        if let (Err(_), Err(error)) = (&result, &removed) {
            output::warn(format!("{error:#}"));
        }
        result.and(removed)?;
        // An old backup that restores well must not keep a scheduled drill green.
        match status.condition("BackedUp", "False") {
            Some(it) => bail!(
                "the backup restores, but it is failing: {}. See the command `why`",
                it.message
            ),
            None => Ok(()),
        }
    }
}

impl Drill {
    /// Reads the source first, because its members may purge their logs during a long restore.
    async fn prepare(
        cx: &mut Context,
        url: String,
        status: &ZooKeeperEnsembleStatus,
    ) -> Result<Self> {
        let end = status.backup.as_ref().and_then(|it| it.zxid.as_ref());
        let end = end.ok_or_else(|| {
            Exit::NotFound.because(format!(
                "the status knows of no upload to {url}; see the command `why`"
            ))
        })?;
        if let Some(it) = status.condition("BackedUp", "False") {
            output::warn(format!(
                "the backup is not up to date. {}: {}",
                it.reason, it.message
            ));
        }
        let zxid = time::zxid(end)?;
        let tree = cx.replica(Point::Zxid(zxid)).await;
        let tree = tree
            .with_context(|| format!("cannot read the source at {zxid}, where its backup ends"))?;
        Ok(Self {
            url,
            zxid,
            tree: View::Stored(tree, Root::default()),
            loss: Loss::after(cx, zxid, status).await?,
        })
    }

    /// Compares the copy, and reports.
    async fn judge(self, mut copy: Context, took: Duration) -> Result<()> {
        let Self {
            url,
            zxid,
            tree,
            loss,
        } = self;
        let restored = copy
            .replica(Point::Latest)
            .await
            .context("cannot read the copy")?;
        let nodes = restored.tree().node_count() - 1;
        let differs =
            Diff::of_restore(&copy, tree, View::Stored(restored, Root::default())).await?;
        let is_json = copy.output.is_json();
        copy.close().await;
        if is_json {
            output::json(&json!({
                "backup": url, "zxid": zxid.to_string(), "nodes": nodes, "equal": !differs, "restoreSeconds": took.as_secs(),
                "at": loss.at, "lostTransactions": loss.transactions, "lostSeconds": loss.seconds,
            }))?;
        } else {
            let verdict = if differs {
                "DIFFERENT from"
            } else {
                "equal to"
            };
            let lost = match loss.transactions {
                0 => "nothing".into(),
                some => format!(
                    "{}, of the last {} s",
                    count(some, "transaction"),
                    loss.seconds
                ),
            };
            let rows = [
                (
                    "tree",
                    format!("{}, {verdict} the source at {zxid}", count(nodes, "node")),
                ),
                (
                    "loss",
                    format!("a disaster at {:.0} would have lost {lost}", loss.at),
                ),
                (
                    "time",
                    format!("one voter served after {} s", took.as_secs()),
                ),
            ];
            output::table(&[], rows.map(|(name, text)| vec![name.into(), text]))?;
        }
        ensure!(
            !differs,
            Exit::Different.because(format!(
                "{url} does not give the source's tree; keep the volumes, and run `check` on it"
            ))
        );
        Ok(())
    }
}

impl Loss {
    async fn after(cx: &mut Context, end: Zxid, status: &ZooKeeperEnsembleStatus) -> Result<Self> {
        let at = status
            .observed_at
            .as_ref()
            .context("the status has no time")?
            .0;
        let members = status.members.iter().flat_map(|it| &it.zxid);
        let newest = members.filter_map(|it| time::zxid(it).ok()).max();
        let (source, progress) = (cx.source().await?, Progress::start("counting the loss"));
        let mut later = source.transactions(Point::Zxid(end), &progress.steps());
        let (mut transactions, mut seconds) = (0, 0);
        while let Some(entry) = later.try_next().await?
            && newest.is_none_or(|newest| entry.header.zxid <= newest)
        {
            transactions += 1;
            // The status drops fractions of a second.
            seconds = seconds.max(at.as_second() + 1 - entry.header.time / 1000);
        }
        Ok(Self {
            at,
            transactions,
            seconds,
        })
    }
}

fn backup_url(place: &Place, cluster: &ValidSpec) -> Result<String> {
    let Some(backup) = &cluster.backup else {
        bail!(Exit::NotFound.because(format!("{} has no backup; add spec.backup", cluster.name)));
    };
    match (backup.url(), place) {
        (Some(url), _) => Ok(url),
        (None, Place::Folder(folder)) => {
            Ok(format!("{}/backup/{}", folder.0.display(), backup.folder))
        }
        (None, Place::Cluster(_)) => {
            bail!("no other ensemble can read a backup on a volume; a drill needs spec.backup.url")
        }
    }
}

/// Keeps signals from ending the program. The result is ready after the first one.
fn catch_signals() -> Result<impl Future<Output = ()>> {
    let (mut interrupt, mut terminate, mut hangup) = (
        signal(SignalKind::interrupt())?,
        signal(SignalKind::terminate())?,
        signal(SignalKind::hangup())?,
    );
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    })
}
