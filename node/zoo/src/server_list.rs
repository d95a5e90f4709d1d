//! The list of an ensemble's servers as text (docs/internals/protocol.md §6.1): how each line is
//! read and written.
//!
//! Servers keep it in their files, send it to each other and show it in `/zookeeper/config`; the
//! operator writes it and reads it back. The caller validates the list as a whole.

use std::borrow::Cow;
use std::fmt;

use crate::network::is_wildcard;

/// One line of the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// `server.N=…`: a server's id, and the rest.
    Server(i64, Member),
    /// `group.N=A:B:C`: a group's number, and the ids of its servers.
    Group(i64, Vec<i64>),
    /// `weight.N=W`: a server's id, and how much its vote counts.
    Weight(i64, u32),
    /// `version=HEX`: the zxid of the reconfiguration that made the list.
    Version(u64),
}

/// A server of the ensemble: the right side of `server.N=`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its addresses for the other servers: at least one, sorted by host.
    pub addresses: Vec<PeerAddress>,
    /// Its role.
    pub role: Role,
    /// The address for clients, if the line has one.
    pub client: Option<HostPort>,
    /// The address for clients with TLS, if the line has one.
    pub secure_client: Option<HostPort>,
}

/// The role of a server in its ensemble.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It votes.
    Participant,
    /// It only learns.
    Observer,
}

/// The address of a server for the other servers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PeerAddress {
    /// The host name or IP address as it was written, without brackets.
    pub host: String,
    /// The port for learners.
    pub quorum_port: u16,
    /// The port for elections.
    pub election_port: u16,
}

/// A host with a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HostPort {
    /// The host name or IP address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The form of a server's line, for messages.
const FORM: &str =
    "HOST:QUORUM_PORT:ELECTION_PORT[:participant|:observer][;[CLIENT_HOST:]CLIENT_PORT]";

/// The host for a client address that has only a port.
const ANY_HOST: &str = "0.0.0.0";

/// True for the keys of server, group and weight lines.
#[must_use]
pub fn is_member_key(key: &str) -> bool {
    split_key(key).is_some()
}

fn split_key(key: &str) -> Option<(&str, &str)> {
    key.split_once('.')
        .filter(|(kind, _)| ["server", "group", "weight"].contains(kind))
}

impl Line {
    /// Parses a line whose key and value are separated by `=`, `:` or white space. Ignores
    /// backslashes. `None` if the key is none of a list's.
    pub fn parse(line: &str) -> Result<Option<Self>, String> {
        let end = line.find(|c: char| c == '=' || c == ':' || c.is_whitespace());
        let end = end.ok_or_else(|| format!("{line:?} is not a key with a value"))?;
        let (key, rest) = line.split_at(end);
        let rest = rest.trim_start();
        let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
        Self::of(key, value.replace('\\', "").trim())
    }

    /// The line with this key and value; `None` if the key is none of a list's.
    pub fn of(key: &str, value: &str) -> Result<Option<Self>, String> {
        let wrong = |wanted: &str| format!("{key} is {value:?}, but {wanted}");
        if key == "version" {
            let version = u64::from_str_radix(value, 16);
            let version = version.map_err(|_| wrong("it must be a hexadecimal number"))?;
            return Ok(Some(Self::Version(version)));
        }
        let Some((kind, id)) = split_key(key) else {
            return Ok(None);
        };
        let id = id
            .parse()
            .map_err(|_| format!("{key} must be {kind}.N with a whole number N"))?;
        let line = match kind {
            "server" => Member::parse(value)
                .map(|member| Self::Server(id, member))
                .map_err(|why| wrong(&format!("{why}; it must be {FORM}"))),
            "group" => {
                let ids = value.split(':').map(|id| id.trim().parse());
                ids.collect::<Result<_, _>>()
                    .map(|ids| Self::Group(id, ids))
                    .map_err(|_| wrong("it must be server ids separated by \":\""))
            }
            _ => value
                .parse()
                .map(|weight| Self::Weight(id, weight))
                .map_err(|_| wrong("it must be a whole number, 0 or more")),
        };
        line.map(Some)
    }
}

impl Member {
    /// Parses the right side of `server.N=`. The error completes a sentence about the server.
    pub fn parse(text: &str) -> Result<Self, String> {
        let parts: Vec<&str> = text.split(';').map(str::trim).collect();
        if parts.len() > 3 {
            return Err("it has more than two \";\"".to_owned());
        }
        let addresses = parts[0].split('|').map(parse_address);
        let (mut addresses, roles): (Vec<_>, Vec<_>) = addresses
            .collect::<Result<Vec<_>, _>>()?
            .into_iter()
            .unzip();
        if roles.iter().any(|role| *role != roles[0]) {
            return Err("its addresses have different roles".to_owned());
        }
        addresses.sort();
        let client = |part: usize| match parts.get(part) {
            None | Some(&"") => Ok(None),
            Some(text) => parse_client(text).map(Some),
        };
        let (client, secure_client) = (client(1)?, client(2)?);
        if parts.len() == 2 && client.is_none() {
            return Err("nothing follows its \";\"".to_owned());
        }
        Ok(Self {
            addresses,
            role: roles[0],
            client,
            secure_client,
        })
    }

    /// True if a wildcard stands for its host.
    #[must_use]
    pub fn has_wildcard(&self) -> bool {
        self.addresses.iter().all(|it| is_wildcard(&it.host))
    }
}

impl HostPort {
    /// True if a server that listens here can be reached at `other`.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        self.port == other.port && (self.host == other.host || is_wildcard(&self.host))
    }
}

fn parse_address(text: &str) -> Result<(PeerAddress, Role), String> {
    let fields = split_host(text.trim())?;
    let (host, quorum, election, role) = match fields[..] {
        [host, quorum, election] => (host, quorum, election, "participant"),
        [host, quorum, election, role] => (host, quorum, election, role),
        _ => {
            let count = fields.len();
            return Err(format!("{text:?} has {count} fields instead of 3 or 4"));
        }
    };
    let roles = [Role::Participant, Role::Observer];
    let role = roles
        .into_iter()
        .find(|known| known.name().eq_ignore_ascii_case(role))
        .ok_or_else(|| format!("its role {role:?} is neither participant nor observer"))?;
    let address = PeerAddress {
        host: parse_host(host)?,
        quorum_port: parse_port(quorum)?,
        election_port: parse_port(election)?,
    };
    if address.quorum_port == address.election_port {
        return Err(format!(
            "its quorum port and its election port are both {}",
            address.quorum_port
        ));
    }
    Ok((address, role))
}

fn parse_client(text: &str) -> Result<HostPort, String> {
    let (host, port) = match split_host(text)?[..] {
        [port] => (ANY_HOST, port),
        [host, port] => (host, port),
        _ => {
            return Err(format!(
                "its client part {text:?} is neither PORT nor HOST:PORT"
            ));
        }
    };
    Ok(HostPort {
        host: parse_host(host)?,
        port: parse_port(port)?,
    })
}

/// Splits at colons, except within brackets. Removes the brackets.
fn split_host(text: &str) -> Result<Vec<&str>, String> {
    let Some(rest) = text.strip_prefix('[') else {
        return Ok(text.split(':').map(str::trim).collect());
    };
    let Some((host, rest)) = rest.split_once(']') else {
        return Err(format!("the \"[\" in {text:?} is never closed"));
    };
    let mut fields = vec![host];
    match rest.strip_prefix(':') {
        Some(rest) => fields.extend(rest.split(':').map(str::trim)),
        None if rest.is_empty() => {}
        None => return Err(format!("a \":\" is missing after the \"]\" in {text:?}")),
    }
    Ok(fields)
}

fn parse_host(text: &str) -> Result<String, String> {
    match text {
        "" => Err("its host is empty".to_owned()),
        host => Ok(host.to_owned()),
    }
}

fn parse_port(text: &str) -> Result<u16, String> {
    text.parse()
        .map_err(|_| format!("{text:?} is not a port (0 to 65535)"))
}

/// A host as it is written before a port: an IPv6 address gets brackets.
#[must_use]
pub fn bracketed(host: &str) -> Cow<'_, str> {
    match host.contains(':') {
        true => format!("[{host}]").into(),
        false => host.into(),
    }
}

impl Role {
    const fn name(self) -> &'static str {
        match self {
            Self::Participant => "participant",
            Self::Observer => "observer",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = bracketed(&self.host);
        write!(f, "{host}:{}:{}", self.quorum_port, self.election_port)
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", bracketed(&self.host), self.port)
    }
}

/// The canonical form, as in `/zookeeper/config`.
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
        write!(f, "{}:{}", addresses.join("|"), self.role)?;
        match (&self.client, &self.secure_client) {
            (None, None) => Ok(()),
            (Some(client), None) => write!(f, ";{client}"),
            (Some(client), Some(secure)) => write!(f, ";{client};{secure}"),
            (None, Some(secure)) => write!(f, ";;{secure}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn explains(line: &str, problem: &str) {
        assert_eq!(Line::parse(line), Err(problem.to_owned()));
    }

    #[test]
    fn a_member_is_read_and_written() {
        let text = "[::1]:2888:3888|b:2888:3888:participant;0.0.0.0:2181;[::]:2281";
        let member = Member::parse("b:2888:3888 | [::1]:2888:3888; 2181; [::]:2281").unwrap();
        assert_eq!(member.addresses[0].host, "::1");
        assert_eq!(member.to_string(), text);
        assert_eq!(Member::parse(text), Ok(member));
    }

    #[test]
    fn every_separator_of_a_properties_file_is_known() {
        let member = Member::parse("a:1:2:observer").unwrap();
        for line in [
            "server.3=a:1:2:observer",
            "server.3:a:1:2:observer",
            "server.3 a:1:2:observer",
            "server.3 = a\\:1\\:2\\:observer",
        ] {
            let parsed = Line::parse(line);
            assert_eq!(parsed, Ok(Some(Line::Server(3, member.clone()))), "{line}");
        }
    }

    #[test]
    fn the_other_lines_are_read() {
        for (text, line) in [
            ("group.1=1:2", Some(Line::Group(1, vec![1, 2]))),
            ("weight.3=0", Some(Line::Weight(3, 0))),
            ("version=10000000a", Some(Line::Version(0x1_0000_000a))),
            ("tickTime=2000", None),
        ] {
            assert_eq!(Line::parse(text), Ok(line), "{text}");
        }
    }

    #[test]
    fn an_error_names_the_key_and_what_is_wrong_with_its_value() {
        explains("nonsense", "\"nonsense\" is not a key with a value");
        explains(
            "server.x=a",
            "server.x must be server.N with a whole number N",
        );
        explains(
            "server.3=:1:2",
            &format!("server.3 is \":1:2\", but its host is empty; it must be {FORM}"),
        );
        explains(
            "group.1=1,2",
            "group.1 is \"1,2\", but it must be server ids separated by \":\"",
        );
        explains(
            "weight.1=-1",
            "weight.1 is \"-1\", but it must be a whole number, 0 or more",
        );
        explains(
            "version=x",
            "version is \"x\", but it must be a hexadecimal number",
        );
    }
}
