//! The bulk of the soak test's tree. Its folders are replaced one by one, with values of other
//! lengths, so that memory that is freed but never used again adds up.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use e2e::client::{Client, Request};
use e2e::report::say;
use e2e::servers::MAX_WAIT;
use node_client::Acl;

const ROOT: &str = "/stock";
const NODES_PER_FOLDER: u32 = 1000;
/// Of a value. They average 100 bytes.
const LENGTHS: std::ops::RangeInclusive<usize> = 20..=180;

pub(super) struct Stock {
    folders: u32,
}

impl Stock {
    pub(super) fn fill(member: SocketAddr, nodes: u32) -> Result<Self> {
        let stock = Self {
            folders: nodes / NODES_PER_FOLDER,
        };
        let mut client = Client::connect(member, MAX_WAIT)?;
        write(&mut client, &[create(ROOT)])?;
        for folder in 0..stock.folders {
            write(&mut client, &[create(&format!("{ROOT}/{folder}"))])?;
            write(&mut client, &for_each_node(folder, create))?;
            if (folder + 1).is_multiple_of(100) {
                say(format!("{} nodes", (folder + 1) * NODES_PER_FOLDER));
            }
        }
        client.close()?;
        Ok(stock)
    }

    pub(super) fn replace_a_folder(&self, member: SocketAddr) -> Result<()> {
        let folder = fastrand::u32(..self.folders);
        let mut client = Client::connect(member, MAX_WAIT)?;
        write(&mut client, &for_each_node(folder, Request::delete))?;
        write(&mut client, &for_each_node(folder, create))?;
        Ok(client.close()?)
    }
}

fn for_each_node(folder: u32, request: fn(&str) -> Request) -> Vec<Request> {
    let nodes = 0..NODES_PER_FOLDER;
    Vec::from_iter(nodes.map(|node| request(&format!("{ROOT}/{folder}/{node}"))))
}

fn create(path: &str) -> Request {
    let value = vec![b'x'; fastrand::usize(LENGTHS)];
    Request::create(path, &value, &[Acl::open()], 0)
}

fn write(client: &mut Client, requests: &[Request]) -> Result<()> {
    for reply in client.pipeline(requests)? {
        ensure!(reply.err == 0, "a write to {ROOT} has code {}", reply.err);
    }
    Ok(())
}
