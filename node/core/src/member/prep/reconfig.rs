//! `reconfig`: a new configuration of the ensemble as a transaction
//! (docs/internals/protocol.md §6.3).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use zoo::server_list::{Line, Member};

use super::Check;
use crate::proto::code::ErrorCode;
use crate::proto::data::perms;
use crate::proto::txn::Txn;
use crate::quorum::config::QuorumConfig;
use crate::quorum::configs::is_quorum;
use crate::replica::path;
use crate::zxid::{ServerId, Zxid};

/// The leader's view of the ensemble, for checking a reconfiguration.
#[derive(Clone, Debug)]
pub struct ReconfigView<'a> {
    /// `reconfigEnabled`.
    pub enabled: bool,
    /// The committed configuration.
    pub current: &'a QuorumConfig,
    /// True if another one is proposed but not yet committed.
    pub in_progress: bool,
    /// The leader, and the servers that acknowledge its proposals.
    pub synced: &'a BTreeSet<ServerId>,
    /// The fewest voters allowed: 1 if `standaloneEnabled` is false, otherwise 2.
    pub min_voters: usize,
}

/// The change that a client asks for: a whole new list, or a difference.
#[derive(Clone, Debug, Default)]
pub(crate) struct Change {
    pub(crate) joining: Option<String>,
    pub(crate) leaving: Option<String>,
    pub(crate) new_members: Option<String>,
    /// The version that the current configuration must have, or −1 for any.
    pub(crate) from_config: i64,
}

impl Check<'_> {
    pub(super) fn reconfig(
        &mut self,
        change: &Change,
        view: &ReconfigView<'_>,
    ) -> Result<Txn, ErrorCode> {
        self.reach.admit_write(path::CONFIG)?;
        if !view.enabled {
            return Err(ErrorCode::RECONFIG_DISABLED);
        }
        if view.in_progress {
            return Err(ErrorCode::RECONFIG_IN_PROGRESS);
        }
        if change.from_config != -1 && change.from_config != view.current.version.0 {
            return Err(ErrorCode::BAD_VERSION);
        }
        let config = new_config(change, view.current, self.stamp.zxid)?;
        if config.voters().count() < view.min_voters {
            return Err(ErrorCode::BAD_ARGUMENTS);
        }
        if !is_quorum([view.current, &config], |id| view.synced.contains(&id)) {
            return Err(ErrorCode::NEW_CONFIG_NO_QUORUM);
        }
        let node = self.node(path::CONFIG).ok_or(ErrorCode::NO_NODE)?;
        self.permit(&node, perms::WRITE)?;
        let data = Some(Bytes::from(config.to_string()));
        Ok(Txn::Reconfig {
            path: path::CONFIG.to_owned(),
            data,
            version: -1,
        })
    }
}

fn new_config(
    change: &Change,
    current: &QuorumConfig,
    version: Zxid,
) -> Result<QuorumConfig, ErrorCode> {
    let bad = ErrorCode::BAD_ARGUMENTS;
    if let Some(members) = &change.new_members {
        let config = QuorumConfig::parse(&members.replace(',', "\n")).map_err(|_| bad)?;
        return Ok(config.with_version(version));
    }
    if current.is_hierarchical() {
        return Err(bad);
    }
    let mut members: BTreeMap<ServerId, Member> = current
        .members()
        .map(|(id, member)| (id, member.clone()))
        .collect();
    for id in items(change.leaving.as_deref()) {
        let id = id.parse().map_err(|_| ErrorCode::MARSHALLING_ERROR)?;
        members.remove(&ServerId(id));
    }
    for item in items(change.joining.as_deref()) {
        let (key, spec) = item.split_once('=').ok_or(bad)?;
        // Apache reads only the number, and scripts rely on that: some send a literal `\n` before
        // `server.N`.
        let key = format!("server.{}", key.rsplit('.').next().unwrap_or(key).trim());
        let Ok(Some(Line::Server(id, member))) = Line::of(&key, spec.trim()) else {
            return Err(bad);
        };
        if member.client.is_none() && member.secure_client.is_none() {
            return Err(bad);
        }
        members.insert(ServerId(id), member);
    }
    if shares_an_address(&members) {
        return Err(bad);
    }
    Ok(QuorumConfig::new(members, version))
}

fn items(list: Option<&str>) -> impl Iterator<Item = &str> {
    list.unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

/// True if two servers would listen on the same port of the same host.
fn shares_an_address(members: &BTreeMap<ServerId, Member>) -> bool {
    let mut seen = BTreeSet::new();
    members.values().any(|member| {
        let addresses = member.addresses.iter();
        let of_servers =
            addresses.flat_map(|it| [(&it.host, it.quorum_port), (&it.host, it.election_port)]);
        let of_clients = member.client.iter().filter(|it| it.host != "0.0.0.0");
        let mut all = of_servers.chain(of_clients.map(|it| (&it.host, it.port)));
        all.any(|address| !seen.insert(address))
    })
}
