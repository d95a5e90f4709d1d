//! ZooKeeper atomic broadcast (docs/internals/protocol.md §4): replicates one history of
//! transactions to all servers.
//!
//! A transaction is only an id and bytes here.

use crate::proto::quorum::Proposal;
use crate::quorum::config::QuorumConfig;

pub(crate) mod history;
pub(crate) mod leader;
pub(crate) mod learner;
pub(crate) mod learner_link;
mod lease;
pub(crate) mod observer_master;
pub(crate) mod proposals;
mod snapshot_queue;
pub(crate) mod sync;

/// The configuration in a proposal, or `None` if it is no reconfiguration.
fn reconfig(proposal: &Proposal) -> Result<Option<QuorumConfig>, String> {
    let Some(text) = proposal
        .reconfig()
        .map_err(|e| format!("reconfiguration {}: {e}", proposal.zxid))?
    else {
        return Ok(None);
    };
    QuorumConfig::parse(&text)
        .map(Some)
        .map_err(|e| format!("reconfiguration {}: {e}", proposal.zxid))
}
