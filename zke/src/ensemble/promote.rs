//! The guard of `promote`: finds the value for `promoteAt`.
//!
//! A leader tells its last zxid only while it serves, which ends moments after its followers. So
//! the source is watched while a person stops it. Nothing here changes the source.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use futures::future::join_all;
use node_client::Endpoint;
use operator_model::crd::ZooKeeperEnsembleStatus;
use operator_model::crd::follow::{FollowState, FollowStatus, LATEST, source, zxid_in};
use tokio::time::{sleep, timeout};
use zoo::answers::{Mode, Srvr};

use super::change::condition;
use super::place::Place;
use crate::output::{self, Exit, Output, Progress};

/// The flags that say where the source has ended.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Proof {
    /// The source is lost: go on with what the standby has
    #[arg(long, conflicts_with_all = ["last_zxid", "ask"])]
    accept_loss: bool,
    /// The source is already stopped, and this was its leader's last zxid
    #[arg(long, value_name = "ZXID", value_parser = zxid, conflicts_with = "ask")]
    last_zxid: Option<u64>,
    /// The client ports of the source's voters, as this machine reaches them [default: those of
    /// spec.follow]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    ask: Vec<String>,
    /// The last write of a home that this command has stopped.
    #[arg(skip)]
    pub(super) drained: Option<u64>,
}

/// A standby that is to be promoted.
pub(super) struct Guard<'a> {
    pub(super) output: Output,
    pub(super) place: &'a Place,
    pub(super) name: &'a str,
    pub(super) status: &'a ZooKeeperEnsembleStatus,
    pub(super) record: &'a FollowStatus,
    pub(super) max_wait: Duration,
}

impl Guard<'_> {
    /// The value for `promoteAt`, once the source is down and the standby has what it must have.
    pub(super) async fn approval(&self, proof: Proof) -> Result<String> {
        let (name, title) = (self.name, self.place.title());
        if let Some(last) = proof.drained {
            return Ok(self.wait_for(last).await?.zxid.unwrap_or_default());
        }
        if proof.accept_loss {
            let record = self.wait_for(0).await?;
            let (loss, zxid) = (record.loss(), record.zxid.unwrap_or_default());
            output::note(format!("{name} in {title} will go on from {zxid}: {loss}."));
            for id in silent(self.status) {
                output::note(format!(
                    "Member {id} does not answer. If it has newer writes, they are lost unless it returns first."
                ));
            }
            output::note(
                "Make sure that the source's machines are off, and not just out of reach.",
            );
            self.output
                .ask("Type the ensemble's name to go on:", &[name])?;
            return Ok(LATEST.into());
        }
        ensure!(
            self.record.home.is_none() || proof.last_zxid.is_some() || !proof.ask.is_empty(),
            Exit::Usage.because(format!(
                "{name} is a site. Name its home with --home, or use --accept-loss if that is lost"
            ))
        );
        self.output.confirm(&format!(
            "{name} in {title} will leave its source for good. Go on?"
        ))?;
        let last = match proof.last_zxid {
            Some(last) => last,
            None => self.watch(proof.ask).await?,
        };
        Ok(self.wait_for(last).await?.zxid.unwrap_or_default())
    }

    /// Reads the zxid of the source's leader until there is none, and too few voters run to elect
    /// one.
    async fn watch(&self, mut addresses: Vec<String>) -> Result<u64> {
        if addresses.is_empty() {
            let voters = source(&self.record.servers).servers.into_values();
            addresses = voters.map(|it| it.address.client()).collect();
        }
        let progress = Progress::start("asking the source");
        let (mut last, began) = (None, Instant::now());
        loop {
            let answers = join_all(addresses.iter().map(|it| srvr(it))).await;
            let mut leaders = addresses.iter().zip(&answers);
            let leader = leaders
                .find_map(|(address, answer)| Some((address, leader_zxid(answer.as_ref()?)?)));
            match (leader, last) {
                (None, None) => bail!(Exit::Conflict.because(format!(
                    "no leader answers `srvr` at {}. Start the source, or name other addresses with --ask. If it is lost, use --accept-loss",
                    addresses.join(", ")
                ))),
                (None, Some(last)) if answers.iter().flatten().count() <= addresses.len() / 2 => return Ok(last),
                (None, Some(_)) => self.pause(began).await?,
                (Some((address, zxid)), _) => {
                    if last.is_none() {
                        self.check_ready()?;
                    }
                    output::note(format!("Stop the source's followers now, for good. Stop its leader, {address}, last."));
                    progress.set("waiting for the source to stop");
                    last = last.max(Some(zxid));
                    // Only the leader is asked, so that a follower's dead machine delays no
                    // reading.
                    while let Some(zxid) = srvr(address).await.as_deref().and_then(leader_zxid) {
                        last = last.max(Some(zxid));
                        self.pause(began).await?;
                    }
                }
            }
        }
    }

    fn check_ready(&self) -> Result<()> {
        ensure!(
            condition(self.status, "Ready").is_some_and(|it| it.status == "True"),
            Exit::Conflict.because(format!(
                "{} is not ready, so leave the source running: {}",
                self.name, self.status.plan.summary
            ))
        );
        Ok(())
    }

    async fn pause(&self, began: Instant) -> Result<()> {
        ensure!(
            began.elapsed() < self.max_wait,
            "the source was not stopped within --max-wait; nothing was changed"
        );
        sleep(READ_EVERY).await;
        Ok(())
    }

    /// Waits until the operator, too, finds the source down, and the standby has this zxid.
    async fn wait_for(&self, last: u64) -> Result<FollowStatus> {
        let (_progress, began) = (Progress::start("checking the standby"), Instant::now());
        loop {
            let status = self.place.read(self.name).await?.status;
            let record = status.and_then(|it| it.follow).unwrap_or_default();
            let obstacle = match (record.state, zxid_in(&record.zxid)) {
                (FollowState::SourceRuns, _) => "the source still runs. Stop it first".into(),
                (_, None) => "no member answers with a complete history. Start the source again, and see the command `why`".into(),
                (_, Some(own)) if own < last => format!("it ends at {own:#x}, and the source at {last:#x}. Start the source again, and let the standby catch up"),
                (_, Some(_)) => return Ok(record),
            };
            ensure!(
                began.elapsed() < self.max_wait.min(SETTLES_WITHIN),
                Exit::Conflict.because(format!("{} was not promoted: {obstacle}", self.name))
            );
            sleep(POLL).await;
        }
    }
}

/// A server's answer; `None` if it is down or out of reach.
async fn srvr(address: &str) -> Option<String> {
    let server = Endpoint {
        address: address.into(),
        tls: None,
    };
    ask(&server).await
}

/// The last transaction that a server has applied.
pub(super) async fn zxid_at(server: &Endpoint) -> Option<u64> {
    Srvr(&ask(server).await?).zxid()
}

async fn ask(server: &Endpoint) -> Option<String> {
    let answer = timeout(ANSWER_WITHIN, server.four_letter_word("srvr", ANSWER_MAX)).await;
    answer.ok()?.ok().filter(|it| !it.is_empty())
}

fn leader_zxid(answer: &str) -> Option<u64> {
    Srvr(answer)
        .zxid()
        .filter(|_| Srvr(answer).mode() == Some(Mode::Leader))
}

fn zxid(text: &str) -> Result<u64, &'static str> {
    zxid_in(&Some(text.into())).ok_or("write it as `srvr` does, such as 0x1000000e0")
}

const READ_EVERY: Duration = Duration::from_millis(20);
const POLL: Duration = Duration::from_millis(200);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
const ANSWER_MAX: usize = 64 * 1024;
/// Members give up a silent leader after `syncLimit`, which is 10 s by default.
const SETTLES_WITHIN: Duration = Duration::from_secs(20);

/// The members whose data a promotion cannot consider. One without a source says `electing`.
fn silent(status: &ZooKeeperEnsembleStatus) -> impl Iterator<Item = u32> {
    let members = status.members.iter();
    let silent = members.filter(|it| !matches!(it.state.as_str(), "observer" | "electing"));
    silent.map(|it| it.id)
}

#[cfg(test)]
mod tests {
    use operator_model::crd::status::MemberStatus;

    use super::*;

    #[test]
    fn only_members_that_do_not_answer_are_named_before_a_promotion() {
        let member = |(id, state): (u32, &str)| MemberStatus {
            id,
            state: state.into(),
            ..MemberStatus::default()
        };
        let states = [(1, "electing"), (2, "unreachable"), (3, "observer")];
        let status = ZooKeeperEnsembleStatus {
            members: states.map(member).into(),
            ..ZooKeeperEnsembleStatus::default()
        };
        assert_eq!(Vec::from_iter(silent(&status)), [2]);
    }
}
