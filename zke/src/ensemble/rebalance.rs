//! `zke rebalance`: takes the operator's rounds once, by talking to the members. Nothing in the
//! manifest changes.

use anyhow::{Context, Result, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use futures::future::try_join_all;
use kube::ResourceExt;
use node_client::{Client, Endpoint, Request};
use node_core::replica::acl::SUPER;
use operator_model::crd::ZooKeeperEnsemble;
use operator_model::crd::rebalance::{KeepOff, RebalanceState, RebalanceStatus};
use operator_model::membership::{Role, ServerId};
use operator_model::plan::rebalance::{CANNOT_SHED, Host, SETTLE, Shed, next_round, shares};
use serde_json::json;
use tokio::time::{sleep, timeout};
use zoo::answers::{Mode, Srvr};
use zoo::usage::Usage;

use super::reach::Reach;
use super::show::status_of;
use crate::output::{self, Exit, Output};

/// The flags of the command.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Spread {
    /// Leave no clients on these members, unless there are no others [default:
    /// spec.rebalance.keepOff]
    #[arg(long, value_name = "MEMBERS", ignore_case = true, value_parser = PossibleValuesParser::new(["leader", "voters"]).map(keep_off))]
    keep_off: Option<KeepOff>,
}

impl Spread {
    pub(super) async fn run(
        self,
        output: Output,
        ensemble: &ZooKeeperEnsemble,
        reach: &Reach,
    ) -> Result<()> {
        check_calm(ensemble)?;
        let keep_off = self.keep_off.or_else(|| ensemble.spec.rebalance?.keep_off);
        let password = reach.password.as_deref().expect("it was asked for");
        let members = reach.members.iter().zip(&reach.endpoints);
        let members = members.filter(|(member, _)| member.state != "retired");
        let members = Vec::from_iter(members.map(|(member, it)| (ServerId(member.id), it)));
        let before = count(&members).await?;
        let (mut record, mut hosts) = (RebalanceStatus::default(), before.clone());
        loop {
            let round = next_round(&mut record, &hosts, keep_off);
            if round.is_empty() {
                break;
            }
            output::note(&record.message);
            let told = members
                .iter()
                .filter_map(|(id, endpoint)| Some(shed(*id, endpoint, password, *round.get(id)?)));
            try_join_all(told).await?;
            sleep(SETTLE).await;
            hosts = count(&members).await?;
        }
        print(output, &record, [&before, &hosts], keep_off)?;
        ensure!(record.state == RebalanceState::Balanced, record.message);
        output::note(&record.message);
        Ok(())
    }
}

fn keep_off(word: String) -> KeepOff {
    match word.eq_ignore_ascii_case("leader") {
        true => KeepOff::Leader,
        false => KeepOff::Voters,
    }
}

/// Fails while something else moves clients.
fn check_calm(ensemble: &ZooKeeperEnsemble) -> Result<()> {
    let (name, status) = (ensemble.name_any(), status_of(ensemble)?);
    ensure!(
        status.condition("Ready", "True").is_some(),
        Exit::Conflict.because(format!("{name} is not at rest; see the command `why`"))
    );
    let state = status.rebalance.as_ref().map(|it| it.state);
    ensure!(
        state != Some(RebalanceState::Moving),
        Exit::Conflict.because(format!("the operator is rebalancing {name}; see `status`"))
    );
    Ok(())
}

/// The members that take clients, by id.
async fn count(members: &[(ServerId, &Endpoint)]) -> Result<Vec<Host>> {
    let asked = members.iter().map(async |(id, endpoint)| {
        let srvr = timeout(SETTLE, endpoint.four_letter_word("srvr", ANSWER_MAX)).await;
        let srvr = srvr.unwrap_or_else(|late| Err(late.into()));
        let srvr = srvr.with_context(|| format!("member {id} does not answer"))?;
        let mode = Srvr(&srvr).mode();
        let mode = mode.with_context(|| format!("member {id} does not serve"))?;
        let sessions = Usage::parse(&srvr).context(CANNOT_SHED)?.sessions;
        anyhow::Ok(sessions.map(|sessions| Host {
            id: *id,
            role: match mode == Mode::Observer {
                true => Role::Observer,
                false => Role::Voter,
            },
            leads: mode == Mode::Leader,
            sessions,
        }))
    });
    let mut hosts = Vec::from_iter(try_join_all(asked).await?.into_iter().flatten());
    hosts.sort_by_key(|it| it.id);
    Ok(hosts)
}

async fn shed(id: ServerId, endpoint: &Endpoint, password: &str, order: Shed) -> Result<()> {
    let failed = || format!("cannot tell member {id} to let clients go");
    let builder = Client::builder().single_connection();
    let open = builder.digest(SUPER, password);
    let client = open.connect_to(vec![endpoint.clone()]).await;
    let (client, Shed { count, newest }) = (client.with_context(failed)?, order);
    let answer = client.request(Request::ShedClients { count, newest }).await;
    // Otherwise the session expires by itself.
    drop(timeout(SETTLE, client.close()).await);
    answer.map(drop).with_context(failed)
}

fn print(
    output: Output,
    record: &RebalanceStatus,
    [before, after]: [&[Host]; 2],
    keep_off: Option<KeepOff>,
) -> Result<()> {
    let shares = shares(after, keep_off);
    let rows = after.iter().map(|host| {
        let before = before.iter().find(|it| it.id == host.id);
        let numbers = [
            before.map_or(0, |it| it.sessions),
            host.sessions,
            shares[&host.id],
        ];
        match host.leads {
            true => (host.id.0, "leader".to_owned(), numbers),
            false => (host.id.0, host.role.to_string(), numbers),
        }
    });
    if output.is_json() {
        let members = Vec::from_iter(rows.map(|(id, role, [before, after, share])| {
            json!({"id": id, "role": role, "before": before, "after": after, "share": share})
        }));
        return output::json(
            &json!({"state": record.state, "rounds": record.rounds, "reconnects": record.reconnects, "members": members}),
        );
    }
    let rows = rows.map(|(id, role, numbers)| {
        [
            [id.to_string(), role].as_slice(),
            &numbers.map(|it| it.to_string()),
        ]
        .concat()
    });
    output::table(&["MEMBER", "ROLE", "BEFORE", "AFTER", "SHARE"], rows)
}

const ANSWER_MAX: usize = 64 * 1024;
