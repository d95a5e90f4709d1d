//! Tells another server where this one sees the others. If servers 1 and 2 have both got new
//! addresses, and DNS still has the old ones, neither can call the other. Server 3 is connected to
//! both.
//!
//! The list follows a notification in its message, as `\0at 1=10.0.0.7 2=10.0.0.8`. Apache's
//! servers read a notification up to the end of its configuration, and ignore the rest.

use std::net::IpAddr;

use node_core::zxid::ServerId;

/// A server and its address.
pub(super) type Sighting = (ServerId, IpAddr);

pub(super) fn encode(sightings: impl Iterator<Item = Sighting>) -> String {
    let entries = sightings.map(|(id, address)| format!(" {id}={address}"));
    format!("\0{MARK}{}", entries.collect::<String>())
}

/// The list at the end of a message; empty if there is none. The text of a configuration has no
/// zero byte.
pub(super) fn decode(message: &[u8]) -> Vec<Sighting> {
    let end = message.rsplit(|byte| *byte == 0).next().unwrap_or_default();
    let list = str::from_utf8(end)
        .ok()
        .and_then(|it| it.strip_prefix(MARK));
    let parse = |entry: &str| {
        let (id, address) = entry.split_once('=')?;
        Some((ServerId(id.parse().ok()?), address.parse().ok()?))
    };
    list.unwrap_or_default()
        .split(' ')
        .filter_map(parse)
        .collect()
}

const MARK: &str = "at";

#[cfg(test)]
mod tests {
    use node_core::proto::election::{Notification, PeerState};
    use node_core::zxid::{Epoch, Zxid};

    use super::*;

    #[test]
    fn a_notification_reads_the_same_with_a_list_behind_it() {
        let vote = Notification {
            state: PeerState::Leading,
            leader: ServerId(3),
            zxid: Zxid::ZERO,
            round: 1,
            peer_epoch: Epoch(0),
            version: Notification::VERSION,
            config: "server.3=a:1:2:participant\nversion=0".into(),
            card: None,
        };
        let seen = [(1, "10.0.0.7"), (2, "fd00::8")];
        let seen = seen.map(|(id, address)| (ServerId(id), address.parse().unwrap()));
        let message = [&vote.encode(), encode(seen.into_iter()).as_bytes()].concat();
        assert_eq!(decode(&message), seen);
        assert_eq!(decode(&vote.encode()), []);
        assert_eq!(decode(b"\0at 1= x=::1 =="), []);
        assert_eq!(Notification::decode(message.into()).unwrap(), vote);
    }
}
