//! Writes and reads znodes, each in a session that ends at once.

use std::net::SocketAddr;

use anyhow::Result;
use e2e::client::{Client, Request};
use e2e::servers::MAX_WAIT;
use node_core::proto::data::Acl;

/// Creates a persistent node.
pub(crate) fn create(address: SocketAddr, path: &str) -> Result<()> {
    let mut client = Client::connect(address, MAX_WAIT)?;
    client
        .call(&Request::create(path, b"", &[Acl::open()], 0))?
        .created()?;
    Ok(client.close()?)
}

/// The sorted children of the root, without `zookeeper`.
pub(crate) fn list(address: SocketAddr) -> Result<Vec<String>> {
    let mut client = Client::connect(address, MAX_WAIT)?;
    client.call(&Request::sync("/"))?;
    let (mut names, _) = client.call(&Request::children("/"))?.children()?;
    client.close()?;
    names.retain(|name| name != "zookeeper");
    names.sort();
    Ok(names)
}
