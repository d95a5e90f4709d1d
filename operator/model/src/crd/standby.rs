//! `spec.follow` and `status.follow`: a standby of an ensemble elsewhere, and its promotion.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;
use super::sites::Home;
use crate::membership::{Membership, Role, SERVER_ID_MAX, Server, ServerId};

/// The source of a standby.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FollowSpec {
    /// The Secret that the source has made for this site, copied into this namespace. With `local`,
    /// a folder beside the manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,

    /// With `secretName`: also run `spec.voters`, without a vote, so that the site can be promoted.
    /// Otherwise it has only observers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_promotion: bool,

    /// In place of a Secret: all voters of the source by server id, each as `host:2888:3888`. Add
    /// `;PORT` if its client port is not 2181.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub servers: BTreeMap<String, String>,

    /// With `servers`: the lowest server id for new members. Defaults to 51, 101 and so on, above
    /// the source's. Two standbys must not share ids.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 1, max = SERVER_ID_MAX))]
    pub first_id: Option<u32>,

    /// Become an ensemble of its own, for good: the stopped source's last zxid in quotes, or
    /// `latest` to accept a loss. `zke promote` sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 18), regex(pattern = "^(latest|0x[0-9a-f]+)$"))]
    pub promote_at: Option<String>,
}

/// The state of a standby. It stays as it was at the promotion.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FollowStatus {
    /// `SourceDown` if no server of either side serves, and most of the source's do not answer.
    /// `Promoted` is recorded before any member is.
    pub state: FollowState,
    /// The source's voters. They stay in force if `spec.follow` is removed.
    pub servers: BTreeMap<String, String>,
    /// On a site: the name of its Secret. It stays in force, too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,
    /// True if `spec.follow` was removed after the promotion. If that is set again, the members
    /// stop.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub detached: bool,
    /// On a site: what its Secret has said.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<Home>,
    /// On a site: the id of the ensemble that answers as its home.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home_ensemble: Option<String>,
    /// On a site: the server ids of home's other sites. They keep them after a promotion.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub other_sites: BTreeMap<String, String>,
    /// True if the members of a promoted site tell their former home so.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tells_home: bool,
    /// The last transaction of the source that a member has on disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zxid: Option<String>,
    /// The last transaction that the source was seen to have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_zxid: Option<String>,
    /// When that was.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_seen_at: Option<Time>,
    /// The standby is known to have every write up to this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub complete_until: Option<Time>,
    /// The value of `promoteAt`, once it has been used, or seen while the source ran. It approves
    /// nothing any more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spent_consent: Option<String>,
}

/// The relation of a standby to its source.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FollowState {
    /// The source serves, or could elect a leader.
    #[default]
    SourceRuns,
    /// The source has stopped, or is out of reach.
    SourceDown,
    /// The standby has become an ensemble of its own.
    Promoted,
}

impl FollowStatus {
    /// True until the promotion.
    pub fn is_standby(&self) -> bool {
        self.state != FollowState::Promoted
    }

    /// The loss of a promotion, in words. The source may have gone on unseen, so a number is a
    /// lower bound.
    pub fn loss(&self) -> String {
        let (own, source) = (zxid_in(&self.zxid), zxid_in(&self.source_zxid));
        let known = match own.zip(source).filter(|(own, source)| own < source) {
            Some((own, source)) if own >> 32 == source >> 32 => {
                format!(
                    "it lacks at least {} of the source's transactions, up to {source:#x}",
                    source - own
                )
            }
            Some((_, source)) => {
                format!("it lacks the source's transactions up to {source:#x} at least")
            }
            None => "no loss is known".into(),
        };
        match &self.complete_until {
            Some(Time(at)) => format!("{known}; any write after {at:.0} may be lost"),
            None => format!(
                "{known}; it was never seen level with the source, so any write may be lost"
            ),
        }
    }
}

/// The source's voters, without entries that validation refuses.
pub fn source(servers: &BTreeMap<String, String>) -> Membership {
    let servers = servers.iter().filter_map(|(id, text)| voter(id, text));
    Membership {
        version: 0,
        servers: servers.collect(),
    }
}

/// The lowest id for a member. The gap leaves room for the source's observers and replacements.
pub(crate) fn first_id(spec: Option<&FollowSpec>, source: &Membership) -> u32 {
    let highest = source.voters().max().map_or(0, |id| id.0);
    spec.and_then(|it| it.first_id)
        .unwrap_or((highest / 50 + 1) * 50 + 1)
}

/// Parses one entry of `servers`.
pub(crate) fn voter(id: &str, text: &str) -> Option<(ServerId, Server)> {
    let id = id.parse::<u8>().ok().filter(|it| it.to_string() == id)?;
    let fits = |c: char| c.is_ascii_alphanumeric() || ".-_:;[]".contains(c);
    let text = Some(text.trim()).filter(|it| it.chars().all(fits))?;
    let mut parsed = Membership::parse(&format!("server.{id}={text}")).ok()?;
    let (id, mut server) = parsed.servers.pop_first()?;
    // The host in a line for clients is often one that only the server itself can use.
    server.address.client_host = None;
    if server.address.client_port == 0 {
        server.address.client_port = 2181;
    }
    let is_wildcard = ["0.0.0.0", "[::]"].contains(&server.address.host.as_str());
    (server.role == Role::Voter && !is_wildcard).then_some((id, server))
}

/// The number in a field such as `0x100000002`.
pub fn zxid_in(field: &Option<String>) -> Option<u64> {
    u64::from_str_radix(field.as_ref()?.strip_prefix("0x")?, 16).ok()
}

/// The value of `promoteAt` that accepts a loss.
pub const LATEST: &str = "latest";
/// The condition that says why `promoteAt` has no effect.
pub const PROMOTION_REFUSED: &str = "PromotionRefused";
