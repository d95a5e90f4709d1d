//! Asks over HTTP: the shipper for its state, and a member that does not serve for its data. Only
//! its metrics tell that.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;

use crate::observed::backup::Shipper;
use crate::observed::recovery::Disk;
use crate::observed::{Member, Observed};
use operator_model::membership::ServerId;

/// The body of a page; `None` if it does not come in time.
pub async fn get(address: &str, path: &str) -> Option<String> {
    let answer = tokio::time::timeout(TIMEOUT, web::get(address, path, ANSWER_MAX));
    answer.await.ok()?.ok()
}

/// Asks the members what their disks hold, if the ensemble has a history and none of them serves.
pub async fn ask_disks(
    observed: &Observed,
    metrics: impl AsyncFn(ServerId) -> Option<String>,
) -> BTreeMap<ServerId, Disk> {
    let is_down = observed.was_led() && !observed.members.values().any(Member::serves);
    // The metrics of a member that has yet to see its promotion are those of an observer.
    let is_heard = |it: &Member| it.answer.as_ref().is_some_and(|it| it.standby.is_none());
    let heard = observed
        .members
        .iter()
        .filter(|(_, it)| is_down && is_heard(it));
    let asked = heard.map(async |(id, _)| Some((*id, disk_in(&metrics(*id).await?)?)));
    join_all(asked).await.into_iter().flatten().collect()
}

/// Reads the shipper's answer at `/state`.
pub fn shipper_in(state: Option<String>) -> Option<Shipper> {
    serde_json::from_str(&state?)
        .inspect_err(|error| tracing::warn!(%error, "cannot read the shipper's state; is its image of this release?"))
        .ok()
}

fn disk_in(metrics: &str) -> Option<Disk> {
    let number = |name: &str| {
        let mut lines = metrics.split_inclusive('\n');
        let value =
            lines.find_map(|it| it.strip_prefix(name)?.strip_prefix(' ')?.strip_suffix('\n'))?;
        value.parse::<f64>().ok().map(|it| it as u64)
    };
    Some(Disk {
        can_vote: number("zookeeper_node_can_vote")? == 1,
        is_copy: number("zookeeper_node_is_copy") == Some(1),
        short_of: number("zookeeper_node_short_of_zxid").filter(|zxid| *zxid > 0),
        epoch: number("zookeeper_node_epoch")?,
        zxid: number("zookeeper_node_zxid")?,
        voters: number("quorum_size").unwrap_or_default(),
    })
}

const TIMEOUT: Duration = Duration::from_millis(800);
const ANSWER_MAX: usize = 4 << 20;
