//! Networks, as ACLs and `quorum.allowFrom` name them.

use std::net::IpAddr;

/// Stands for a server's id in the host names of `quorum.allowFrom`.
pub const ID: &str = "{id}";

/// The longest text of a network. Leading zeros could make it a megabyte, which each check of an
/// ACL would parse.
const TEXT_BYTES: usize = 64;

/// A range of IP addresses, such as `10.0.0.0/8`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    address: IpAddr,
    /// The number of leading bits that count.
    bits: u32,
}

impl Network {
    /// Parses `ADDRESS` or `ADDRESS/BITS`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES {
            return None;
        }
        let (address, bits) = match text.split_once('/') {
            Some((address, bits)) => (address, Some(bits)),
            None => (text, None),
        };
        let address = parse_address(address)?;
        let width = if address.is_ipv4() { 32 } else { 128 };
        let bits = match bits {
            Some(bits) => bits.parse().ok().filter(|bits| *bits <= width)?,
            None => width,
        };
        Some(Self { address, bits })
    }

    /// True if the address is in this network.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        let equal_bits = match (self.address, address) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
            _ => return false,
        };
        equal_bits >= self.bits
    }
}

/// The places from which servers may call although the configuration does not list them there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origins {
    /// Any server may call from these.
    pub networks: Vec<Network>,
    /// Host names, which may contain [`ID`].
    pub hosts: Vec<String>,
}

impl Origins {
    /// Parses a list of networks and host names, separated by commas.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut origins = Self::default();
        for entry in text.split(',').map(str::trim).filter(|it| !it.is_empty()) {
            match Network::parse(entry) {
                Some(network) => origins.networks.push(network),
                None if is_host(entry) => origins.hosts.push(entry.to_owned()),
                None => return None,
            }
        }
        Some(origins)
    }
}

/// The address that a host spells out, with or without brackets; `None` for a name.
#[must_use]
pub fn literal(host: &str) -> Option<IpAddr> {
    let address: IpAddr = host.trim_matches(['[', ']']).parse().ok()?;
    Some(address.to_canonical())
}

/// True for `0.0.0.0` and `::`. A server can listen there, but that does not tell others where it
/// is.
#[must_use]
pub fn is_wildcard(host: &str) -> bool {
    literal(host).is_some_and(|address| address.is_unspecified())
}

/// True for a host name. One without a letter is a mistyped address.
fn is_host(text: &str) -> bool {
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    text.replace(ID, "1").chars().all(fits) && text.chars().any(|c| c.is_ascii_alphabetic())
}

/// The numbers of an IPv4 address may have a sign and leading zeros. IPv6 addresses with an IPv4
/// part are not accepted: callers from such an address are known by their IPv4 address.
fn parse_address(text: &str) -> Option<IpAddr> {
    if !text.contains('.') {
        return text.parse().ok().map(IpAddr::V6);
    }
    let parts: Option<Vec<u8>> = text.split('.').map(|part| part.parse().ok()).collect();
    <[u8; 4]>::try_from(parts?).ok().map(IpAddr::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_network_is_not_taken_for_a_host() {
        let origins = Origins::parse("10.0.0.0/8, ::1,zk-{id}.example.org").unwrap();
        assert_eq!(origins.networks.len(), 2);
        assert_eq!(origins.hosts, ["zk-{id}.example.org"]);
        for wrong in ["10.0.0.0/33", "10.0.0", "*", "zk:2888", "zk-{n}", "a b"] {
            assert_eq!(Origins::parse(wrong), None, "{wrong}");
        }
    }
}
