//! The membership of the ensemble, and the settings of its peers.

use node_core::peer::{PeerConfig, Timing};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{ServerId, Zxid};

/// The voters.
pub(crate) const MEMBERS: [i64; 3] = [1, 2, 3];

/// An observer with a disk. Most tests never start it.
pub(crate) const OBSERVER: i64 = 4;

fn config() -> QuorumConfig {
    let voters = MEMBERS.map(|id| format!("server.{id}=s{id}:1:2:participant\n"));
    let observer = format!("server.{OBSERVER}=s{OBSERVER}:1:2:observer\n");
    QuorumConfig::parse(&(voters.concat() + &observer + "version=0")).unwrap()
}

pub(crate) fn peer_config(id: i64) -> PeerConfig {
    PeerConfig {
        my_id: ServerId(id),
        config: config(),
        timing: Timing {
            tick_ms: 200,
            ..Timing::default()
        },
        last_counter: Zxid::LAST_COUNTER,
        reconfig_enabled: false,
        observer: id == OBSERVER,
        observer_keeps_disk: true,
    }
}
