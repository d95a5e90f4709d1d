//! TLS and SASL on all ports. Other people's clients are in `e2e/clients`.

mod change;
mod clients;
mod refusals;
mod separate_stores;
mod watchers;

use std::net::Ipv4Addr;

use anyhow::Result;
use e2e::config::Place;
use e2e::servers::{Server, Spec, four_letter_word};

/// Gives each member an address of its own, so that a certificate can tell them apart.
fn apart(spec: Spec) -> Spec {
    let place = |id| Place {
        address: Ipv4Addr::new(127, 0, 1, id),
        ..Place::LOCAL
    };
    spec.at((1..=9).map(place).collect())
}

fn host(server: &Server) -> String {
    server.place.address.to_string()
}

/// The line of `conf` with this key.
fn conf(server: &Server, key: &str) -> Result<String> {
    let text = four_letter_word(server.address(), "conf")?;
    Ok(text.lines().filter(|line| line.starts_with(key)).collect())
}
