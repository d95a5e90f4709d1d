//! `zoo.cfg` files as a person would write them, and free ports to use in them.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Result;

/// Role of a member in the ensemble.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A member with a vote.
    Voter,
    /// A member without a vote, which only learns what the voters have committed.
    Observer,
}

/// The three ports of a member.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    /// Port for clients.
    pub client: u16,
    /// Port on which a leader accepts learners.
    pub quorum: u16,
    /// Port for votes.
    pub election: u16,
}

impl Ports {
    /// Finds three free ports.
    pub fn free() -> Result<Self> {
        Ok(Self {
            client: free_port()?,
            quorum: free_port()?,
            election: free_port()?,
        })
    }
}

/// Location of a member: its address, and what isolates it from the other members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The address at which all others reach the member.
    pub address: Ipv4Addr,
    /// The network namespace of its process, or `None` if it uses the machine's own.
    pub namespace: Option<String>,
    /// The folder for its data, or `None` to keep it next to the member's other files.
    pub data: Option<PathBuf>,
}

impl Place {
    /// On this machine, next to all others.
    pub const LOCAL: Self = Self {
        address: Ipv4Addr::LOCALHOST,
        namespace: None,
        data: None,
    };

    /// The address as a person would write it.
    fn host(&self) -> String {
        if self.address == Ipv4Addr::LOCALHOST {
            "localhost".to_owned()
        } else {
            self.address.to_string()
        }
    }

    /// Free ports at this place. In its own network namespace, a member can use the standard ports.
    pub fn ports(&self) -> Result<Ports> {
        if self.namespace.is_none() {
            return Ports::free();
        }
        Ok(Ports {
            client: 2181,
            quorum: 2888,
            election: 3888,
        })
    }
}

/// The loopback address with this port.
#[must_use]
pub fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// A port that stays free while its server is down.
pub fn free_port() -> Result<u16> {
    Ok(ports::free()?)
}

/// A line of the server list, in the form `server.1:localhost:2888:3888:observer`.
#[must_use]
pub fn server_line(id: u32, role: Role, place: &Place, ports: &Ports) -> String {
    let suffix = if role == Role::Observer {
        ":observer"
    } else {
        ""
    };
    format!(
        "server.{id}:{}:{}:{}{suffix}\n",
        place.host(),
        ports.quorum,
        ports.election
    )
}

/// A member in the form that `reconfig` expects: `server.1=localhost:2888:3888:observer;2181`.
#[must_use]
pub fn joining(id: u32, role: Role, place: &Place, ports: &Ports) -> String {
    let role = match role {
        Role::Voter => "participant",
        Role::Observer => "observer",
    };
    format!(
        "server.{id}={}:{}:{}:{role};{}",
        place.host(),
        ports.quorum,
        ports.election,
        ports.client
    )
}

/// Writes a member's `zoo.cfg` into `dir` and its `myid` into `data`. Returns the path of
/// `zoo.cfg`.
pub fn write(
    dir: &Path,
    data: &Path,
    id: u32,
    role: Role,
    client: u16,
    servers: &str,
    settings: &[String],
) -> Result<PathBuf> {
    fs::create_dir_all(dir)?;
    fs::create_dir_all(data)?;
    fs::write(data.join("myid"), format!("{id}\n"))?;
    let peer_type = if role == Role::Observer {
        "peerType=observer\n"
    } else {
        ""
    };
    let text = format!(
        "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={}\nclientPort={client}\nmaxClientCnxns=0\n\
         admin.enableServer=false\nextendedTypesEnabled=true\n4lw.commands.whitelist=*\n{peer_type}{}{servers}",
        data.display(),
        settings
            .iter()
            .map(|line| format!("{line}\n"))
            .collect::<String>(),
    );
    let path = dir.join("zoo.cfg");
    fs::write(&path, text)?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_line_has_the_form_that_people_write() {
        let ports = Ports {
            client: 2181,
            quorum: 2888,
            election: 3888,
        };
        assert_eq!(
            server_line(1, Role::Observer, &Place::LOCAL, &ports),
            "server.1:localhost:2888:3888:observer\n"
        );
        assert_eq!(
            server_line(2, Role::Voter, &Place::LOCAL, &ports),
            "server.2:localhost:2888:3888\n"
        );
        assert_eq!(
            joining(2, Role::Voter, &Place::LOCAL, &ports),
            "server.2=localhost:2888:3888:participant;2181"
        );
    }
}
