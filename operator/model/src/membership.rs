//! The membership in ZooKeeper's notations: `server.N` lines, the text of `/zookeeper/config`, and
//! the server specifications for `reconfig`.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use zoo::network::is_wildcard;
use zoo::server_list::{HostPort, Line, Member, PeerAddress, bracketed};

/// A server's id (`myid`), from 1 to 254, because a session id carries it in its top byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ServerId(pub u32);

/// Highest server id.
pub const SERVER_ID_MAX: u32 = 254;

/// The role of a server in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Votes. ZooKeeper calls it a `participant`.
    Voter,
    /// Replicates without voting.
    Observer,
}

/// The ids of voters and observers, each with its role.
pub fn with_roles<T: Copy>(voters: &[T], observers: &[T]) -> impl Iterator<Item = (T, Role)> {
    let voters = voters.iter().map(|id| (*id, Role::Voter));
    voters.chain(observers.iter().map(|id| (*id, Role::Observer)))
}

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Voter => "voter",
            Self::Observer => "observer",
        })
    }
}

/// The servers of an ensemble at a certain version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The zxid of the change that made this version, or 0 before the first change. `reconfig`
    /// compares it with the current one.
    pub version: u64,
    /// The servers by id.
    pub servers: BTreeMap<ServerId, Server>,
}

/// One server of the membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    /// Its role.
    pub role: Role,
    /// The address at which the others reach it.
    pub address: Address,
}

/// The address of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Address {
    /// Host name or IP address; an IPv6 address has brackets.
    pub host: String,
    /// Port on which a leader accepts learners (2888).
    pub quorum_port: u16,
    /// Port for elections (3888).
    pub election_port: u16,
    /// Port for clients (2181); 0 if the membership lists none.
    pub client_port: u16,
    /// The name that clients are given, if it is not `host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_host: Option<String>,
}

impl Membership {
    /// The part that an observer needs to find the leader, from which it gets the rest. With all
    /// the other observers in each one's file, the files would grow with the square of their
    /// number.
    #[must_use]
    pub fn for_observer(mut self, id: ServerId) -> Self {
        self.servers
            .retain(|other, it| *other == id || it.role == Role::Voter);
        self
    }

    /// Parses the text of `/zookeeper/config`, or the end of an answer to `conf`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut membership = Self::default();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            match Line::parse(line)? {
                Some(Line::Version(version)) => membership.version = version,
                Some(Line::Server(id, member)) => {
                    let id = u32::try_from(id).map_err(|_| format!("{id} is no server's id"))?;
                    let server = Server::new(&member);
                    membership.servers.insert(ServerId(id), server);
                }
                Some(Line::Group(..) | Line::Weight(..)) | None => {}
            }
        }
        Ok(membership)
    }

    /// The ids of the voters.
    pub fn voters(&self) -> impl Iterator<Item = ServerId> {
        self.with_role(Role::Voter)
    }

    /// The ids of the servers with a certain role.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = ServerId> {
        let servers = self.servers.iter();
        servers
            .filter(move |(_, server)| server.role == role)
            .map(|(id, _)| *id)
    }

    /// The role of a server; `None` if it is not in the membership.
    pub fn role(&self, id: ServerId) -> Option<Role> {
        self.servers.get(&id).map(|server| server.role)
    }

    /// The number of votes that form a majority.
    pub fn quorum(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// The `server.N:host:2888:3888[:observer]` lines of a `zoo.cfg`. They have no client address,
    /// which is a key of its own, and do not name the role of voters: members restart when their
    /// `zoo.cfg` changes.
    pub fn lines(&self) -> Vec<String> {
        let line = |(id, server): (&ServerId, &Server)| {
            let mut member = server.address.member(server.role);
            member.client = None;
            let text = member.to_string();
            format!("server.{id}:{}", text.trim_end_matches(":participant"))
        };
        self.servers.iter().map(line).collect()
    }
}

impl Server {
    /// Takes what the operator needs to know of a member: its role, its first address and its port
    /// for clients.
    fn new(member: &Member) -> Self {
        let at = &member.addresses[0];
        let client_host = member.client.as_ref().map(|client| &client.host);
        let client_host = client_host.filter(|it| **it != at.host && !is_wildcard(it));
        Self {
            role: match member.role {
                zoo::server_list::Role::Participant => Role::Voter,
                zoo::server_list::Role::Observer => Role::Observer,
            },
            address: Address {
                host: bracketed(&at.host).into_owned(),
                quorum_port: at.quorum_port,
                election_port: at.election_port,
                client_port: member.client.as_ref().map_or(0, |client| client.port),
                client_host: client_host.map(|it| bracketed(it).into_owned()),
            },
        }
    }
}

impl Server {
    /// A server in a forecast.
    pub(crate) fn imagined(id: ServerId, role: Role) -> Self {
        let address = Address::imagined(id).for_clients_like(None);
        Self { role, address }
    }
}

impl Address {
    /// An address in a forecast. Nobody connects to it, members only have to differ.
    pub(crate) fn imagined(id: ServerId) -> Self {
        Self {
            host: format!("member-{id}"),
            quorum_port: 2888,
            election_port: 3888,
            client_port: 2181,
            client_host: None,
        }
    }

    /// `host:port` for clients.
    pub fn client(&self) -> String {
        format!("{}:{}", self.host_for_clients(), self.client_port)
    }

    fn host_for_clients(&self) -> &str {
        self.client_host.as_ref().unwrap_or(&self.host)
    }

    /// The same server, with the address for clients that `listed` has; with none if there is no
    /// such line.
    pub(crate) fn for_clients_like(self, listed: Option<&Self>) -> Self {
        Self {
            client_port: listed.map_or(0, |it| it.client_port),
            client_host: listed.and_then(|it| it.client_host.clone()),
            ..self
        }
    }

    /// True if both lead to the same server. The hosts may differ in the cluster's domain, which
    /// can change.
    pub fn is_same_place(&self, other: &Self) -> bool {
        let place = |address: &Self| {
            let host = address.host.split(".svc.").next().map(str::to_owned);
            (host, address.quorum_port, address.election_port)
        };
        place(self) == place(other)
    }

    /// The specification of a server for `reconfig`, with the client address if there is one.
    pub fn reconfig_spec(&self, id: ServerId, role: Role) -> String {
        format!("server.{id}={}", self.member(role))
    }

    /// The server at this address as a member of an ensemble.
    fn member(&self, role: Role) -> Member {
        let bare = |host: &str| host.trim_matches(['[', ']']).to_owned();
        Member {
            addresses: vec![PeerAddress {
                host: bare(&self.host),
                quorum_port: self.quorum_port,
                election_port: self.election_port,
            }],
            role: match role {
                Role::Voter => zoo::server_list::Role::Participant,
                Role::Observer => zoo::server_list::Role::Observer,
            },
            client: (self.client_port != 0).then_some(HostPort {
                host: bare(self.host_for_clients()),
                port: self.client_port,
            }),
            secure_client: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_apache_prints() {
        let text = "server.1=127.0.0.1:2888:3888:participant\n\
                    server.4=[::1]:2889:3889:observer;0.0.0.0:2184\nversion=100000002";
        let membership = Membership::parse(text).unwrap();
        assert_eq!(membership.version, 0x1_0000_0002);
        assert_eq!(membership.role(ServerId(1)), Some(Role::Voter));
        assert_eq!(membership.role(ServerId(4)), Some(Role::Observer));
        assert_eq!(membership.servers[&ServerId(4)].address.host, "[::1]");
        assert_eq!(membership.servers[&ServerId(4)].address.client_port, 2184);
        assert_eq!(membership.quorum(), 1);
        assert_eq!(
            membership.lines(),
            [
                "server.1:127.0.0.1:2888:3888",
                "server.4:[::1]:2889:3889:observer"
            ]
        );
    }

    #[test]
    fn refuses_what_is_not_a_membership() {
        assert!(Membership::parse("server.x=a:1:2").is_err());
        assert!(Membership::parse("server.1=a:1").is_err());
        assert!(Membership::parse("nonsense").is_err());
    }
}
