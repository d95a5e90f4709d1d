//! The stores that Apache 3.10 has for calling and for being called.

use anyhow::{Result, ensure};
use e2e::check::equal_trees;
use e2e::client::Client;
use e2e::pki::{self, Authority};
use e2e::secure::Credentials;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec};

/// One CA signs the certificates with which servers listen, and another all with which somebody
/// calls. So no connection comes about if a server mixes up two of its stores.
#[test]
fn callers_and_listeners_can_have_different_cas() -> Result<()> {
    let _alone = crate::alone("separate stores for calling");
    let (listeners, callers) = (Authority::new("listeners")?, Authority::new("callers")?);
    let second = depth::pick(Kind::Ours, Kind::Apache);
    let mut ensemble =
        Ensemble::prepare(&Spec::new(Kind::Ours, 2, 0).apache(e2e::tools::APACHE_NEWEST))?;
    ensemble.server(2).kind = second;
    for server in &ensemble.servers {
        let (dir, hosts) = (server.dir(), ["localhost", "127.0.0.1"]);
        let own = listeners.issue("server", &hosts)?;
        let mut lines = pki::write_stores(dir, &own, &listeners.pem(), &["ssl.", "ssl.quorum."])?;
        let keys = pki::write_store(dir, "dialing", &callers.issue("server", &hosts)?)?;
        let trusted = pki::write_store(dir, "callers", &callers.pem())?;
        for (store, path) in [
            ("quorum.client.keyStore", &keys),
            ("quorum.server.trustStore", &trusted),
            ("server.trustStore", &trusted),
        ] {
            lines += &format!("ssl.{store}.location={}\n", path.display());
        }
        let for_clients = server.id == 1;
        server.set(&format!(
            "{lines}sslQuorum=true\nclient.portUnification={for_clients}\n"
        ))?;
    }
    ensemble.start_all()?;
    equal_trees(&ensemble.addresses())?;
    for (ca, is_let_in) in [(&callers, true), (&listeners, false)] {
        let tls = Some(pki::caller(&ca.issue("client", &[])?, &listeners.pem())?);
        let (credentials, address) = (
            Credentials { tls, sasl: false },
            ensemble.server(1).address(),
        );
        let client = Client::open_as(&credentials, MAX_WAIT, address, MAX_WAIT, None);
        ensure!(client.is_ok() == is_let_in);
    }
    ensemble.passed()
}
