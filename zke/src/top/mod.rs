//! `zke top`: asks every server for its samples, and shows who keeps the ensemble busy.

mod member;
mod show;
mod summary;

use std::io::{self, IsTerminal};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use futures::future::join_all;
use node_backup::Ensemble;
use node_client::ErrorCode;
use node_core::limits::SAMPLING_WINDOW_MS;

use self::member::Member;
use self::summary::Summary;
use crate::context::Context;
use crate::output::{self, Exit};
use crate::time;

#[derive(clap::Args)]
pub(crate) struct Top {
    /// The time that each picture covers
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = time::duration)]
    interval: Duration,
    /// Stop after so many pictures [default: 1, but no end for text in a terminal]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// The most rows in each table [default: 10, or as many as fit the terminal]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    rows: Option<u16>,
}

impl Top {
    pub(crate) async fn run(self, cx: &mut Context) -> Result<()> {
        cx.refuse_point()?;
        ensure!(
            (100..=SAMPLING_WINDOW_MS.into()).contains(&self.interval.as_millis()),
            Exit::Usage.because("--interval must be from 100ms to 1m")
        );
        let servers = cx.servers().await?;
        cx.refuse_chroot()?;
        cx.note_sites();
        let mut addresses = servers.servers().await?;
        addresses.sort();
        addresses.dedup();
        let member = |address: String| {
            let name = cx.reach.as_ref().and_then(|it| it.names.get(&address));
            Member::new(&servers, name.unwrap_or(&address).clone(), address)
        };
        let mut members = Vec::from_iter(addresses.into_iter().map(member));
        members.sort_by(|a, b| a.name.cmp(&b.name));
        let result = tokio::select! {
            result = self.repeat(cx, &mut members) => result,
            _ = tokio::signal::ctrl_c() => Err(Exit::Interrupted.because("").into()),
        };
        join_all(members.iter_mut().map(Member::close)).await;
        result
    }

    async fn repeat(&self, cx: &mut Context, members: &mut [Member<'_>]) -> Result<()> {
        let is_live = io::stdout().is_terminal() && !cx.output.is_json();
        for round in 0..self.count.unwrap_or(if is_live { u64::MAX } else { 1 }) {
            let looks = members.iter_mut().map(|it| it.look(self.interval));
            let (mut answers, _) = tokio::join!(join_all(looks), tokio::time::sleep(self.interval));
            if round == 0 && answers.iter().all(Result::is_err) {
                return refuse(members, answers.drain(..).filter_map(Result::err));
            }
            let fitting = is_live.then(|| show::rows_that_fit(&answers)).flatten();
            let rows = self.rows.map(usize::from).or(fitting).unwrap_or(10);
            let names = members.iter().map(|it| it.name.as_str());
            let mut summary = Summary::new(&Vec::from_iter(names.zip(answers)), rows);
            if let Some(pods) = cx.reach.as_mut().and_then(|it| it.pods.as_mut()) {
                pods.look_up(summary.clients_mut().map(|it| it.host.clone()).collect())
                    .await;
                for client in summary.clients_mut() {
                    client.pod = pods.name(&client.host);
                }
            }
            match (cx.output.is_json(), is_live) {
                (true, _) => output::json(&summary)?,
                (false, true) => show::repaint(&summary)?,
                (false, false) => show::print(&summary)?,
            }
        }
        Ok(())
    }
}

/// Fails with the reason of each member, when none has answered.
fn refuse(members: &[Member<'_>], errors: impl Iterator<Item = anyhow::Error>) -> Result<()> {
    let mut reasons = Vec::new();
    for (member, error) in members.iter().zip(errors) {
        ensure!(
            member::code(&error) != Some(ErrorCode::NO_AUTH),
            Exit::Denied.because("only the superuser may ask. Add --super, and check the password")
        );
        reasons.push(error.context(member.name.clone()));
    }
    let last = reasons.pop().expect("a source has a server");
    for error in reasons {
        output::warn(format!("{error:#}"));
    }
    bail!(last)
}
