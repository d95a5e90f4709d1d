//! `zookeeper-node image`: the work behind the scripts in `node/image`, for the images that stand
//! in for the official one, Bitnami's and Confluent's.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use node_client::{Acl, Client, ErrorCode, Id, Initiator, Password, perms};

use crate::config::image::{self, CONTRACT, Setup};
use crate::probe::{self, Question};
pub use zk_cli::zk_cli;

mod script;
mod zk_cli;

/// Writes the files that the variables describe.
pub fn prepare() -> anyhow::Result<()> {
    image::check_variables()?;
    let setup = Setup::of_this_process()?;
    Ok(setup
        .with_context(|| format!("set {CONTRACT} to official, bitnami or confluent"))?
        .write()?)
}

/// Asks the server that runs with this configuration.
pub fn ask(question: Question, zoo_cfg: &Path) -> anyhow::Result<String> {
    probe::ask(question, &address(zoo_cfg)?, probe::TIMEOUT).map_err(anyhow::Error::msg)
}

/// Begins to give the root of a new tree to the users in the variables, if that is due. Runs beside
/// the server, as its client.
pub fn close_root(zoo_cfg: &Path) -> anyhow::Result<()> {
    if let Some(setup) = Setup::of_this_process()?
        && !setup.owners.is_empty()
        && setup.open_root_note().try_exists()?
    {
        tokio::spawn(keep_trying(
            address(zoo_cfg)?,
            setup.open_root_note(),
            setup.owners,
        ));
    }
    Ok(())
}

async fn keep_trying(address: String, note: PathBuf, owners: Vec<(String, Password)>) {
    while let Err(error) = set_acls(&address, &note, &owners).await {
        tracing::warn!("cannot give / to ZOO_SERVER_USERS yet: {error:#}; trying again");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

async fn set_acls(address: &str, note: &Path, owners: &[(String, Password)]) -> anyhow::Result<()> {
    let (user, password) = owners.first().context("there are none")?.clone();
    let login = Client::builder().sasl(Initiator::Digest(user, password));
    let client = login.connect(address).await?;
    let entry = |(user, _): &(String, Password)| Acl {
        perms: perms::ALL,
        id: Id {
            scheme: "sasl".into(),
            id: user.clone(),
        },
    };
    let acl: Vec<Acl> = owners.iter().map(entry).collect();
    for path in ["/", "/zookeeper", "/zookeeper/quota"] {
        match client.set_acl(path, acl.clone(), Some(0)).await {
            Ok(_) => tracing::info!("only ZOO_SERVER_USERS may use {path}"),
            // Another server or a person has set this ACL, and it stays.
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::BAD_VERSION | ErrorCode::NO_AUTH)
                ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    client.close().await?;
    std::fs::remove_file(note).with_context(|| format!("cannot remove {}", note.display()))
}

/// The client port, as seen from the server's own container.
fn address(zoo_cfg: &Path) -> anyhow::Result<String> {
    let mut client = image::read(zoo_cfg)?.client.context(
        "this needs a port without TLS; set clientPort, with clientPortAddress=127.0.0.1 to keep others out",
    )?;
    if client
        .host
        .parse()
        .is_ok_and(|it: IpAddr| it.is_unspecified())
    {
        "127.0.0.1".clone_into(&mut client.host);
    }
    Ok(client.to_string())
}
