//! A real registry without TLS, which ends with its terminal.

use std::net::SocketAddr;

use anyhow::Result;

use super::add_programs;
use crate::terminal::Terminal;

pub(super) const USER: &str = "user";
pub(super) const PASSWORD: &str = "open-sesame";
/// The registry reads only bcrypt.
const HASH: &str = "$2b$04$KX3YLtxC1djDBr9.GXg8SOuL9ievJEh.vLqj4aqpecKl6UGz8p5DC";

/// Who may push and pull.
#[derive(Clone, Copy)]
pub(crate) enum Access {
    Open,
    /// Only [`USER`].
    Login,
}

/// Starts it in the terminal's folder. The terminal also gets the programs that talk to it.
pub(super) fn start(terminal: &mut Terminal, address: SocketAddr, access: Access) -> Result<()> {
    add_programs(terminal, &["docker-registry", "helm", "skopeo"])?;
    let login = match access {
        Access::Open => "",
        Access::Login => "auth: {htpasswd: {realm: test, path: logins}}",
    };
    terminal.shell(&format!(
        "echo '{USER}:{HASH}' > logins
cat > registry.yaml << END
version: 0.1
http: {{addr: '{address}'}}
storage: {{filesystem: {{rootdirectory: '$PWD/registry'}}}}
{login}
END
OTEL_TRACES_EXPORTER=none docker-registry serve registry.yaml &> registry.log &"
    ))?;
    terminal.until("grep -q 'listening on' registry.log")
}
