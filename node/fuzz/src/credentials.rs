//! Stores, certificates, JAAS files and SASL tokens.

use std::sync::Arc;

use sasl::jaas::Jaas;
use sasl::{Acceptor, Initiator, Password, Service, Step};
use sha1::{Digest, Sha1};
use tls::{ClientAuth, Endpoint, Rules, Store, Version};

/// Reads any bytes as each of those. No token may pass without the password.
pub fn credentials(data: &[u8]) {
    let store = with_jks_checksum(data);
    let read = || Store::read(&store, PASSWORD).ok();
    if let Some((keys, trusted)) = read().zip(read()) {
        let rules = Rules {
            versions: vec![Version::Tls13],
            suites: None,
            client_auth: ClientAuth::Need,
        };
        drop(Endpoint::new(keys, Some(trusted), &rules));
    }
    drop((
        tls::subject(&data.into()),
        tls::names_host(&data.into(), "localhost"),
    ));
    if let Ok(jaas) = Jaas::parse(&String::from_utf8_lossy(data)) {
        drop((jaas.acceptor("Server"), jaas.initiator("QuorumLearner")));
    }
    let password = || Password("unguessable".into());
    let server =
        Arc::new(Acceptor::Digest([("bob".into(), password())].into())).begin(Service::Clients);
    let client = Initiator::Digest("bob".into(), password()).begin(Service::Servers, "");
    for exchange in [server, client] {
        let mut exchange = exchange.expect("the system has random numbers");
        for _ in 0..3 {
            assert!(!matches!(exchange.step(data), Ok(Step::Done { .. })));
        }
    }
}

/// Otherwise no changed JKS file would get past its checksum.
fn with_jks_checksum(data: &[u8]) -> Vec<u8> {
    if !data.starts_with(&[0xfe, 0xed]) {
        return data.into();
    }
    let password: Vec<u8> = PASSWORD.encode_utf16().flat_map(u16::to_be_bytes).collect();
    [
        data,
        &Sha1::digest([&password, &b"Mighty Aphrodite"[..], data].concat()),
    ]
    .concat()
}

const PASSWORD: &str = "changeit";
