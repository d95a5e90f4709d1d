//! Opens sessions: addresses, TLS and logins. Files are read anew for each session, so they may be
//! renewed.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use node_backup::{Ensemble, Member};
use node_client::{Builder, Client, Endpoint, Initiator, Password, Tls};
use node_core::replica::acl::SUPER;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};
use tls::Store;
use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::output::{self, Exit, Progress};
use crate::{text, time};

/// The flags for TLS and identities. None takes a password, which other users could see.
#[derive(Clone, clap::Args)]
#[command(next_help_heading = "Login")]
pub(crate) struct Login {
    /// Log in as the superuser, who may read the past, back up and restore
    #[arg(long = "super", global = true)]
    pub(crate) is_super: bool,
    /// Log in with the scheme `digest`
    #[arg(long, global = true, value_name = "USER")]
    digest: Option<String>,
    /// Log in with SASL (DIGEST-MD5)
    #[arg(long, global = true, value_name = "USER")]
    sasl: Option<String>,
    /// The file with the password [default: the password in ZKE_PASSWORD]
    #[arg(long, global = true, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Use TLS, and trust these certificates (PEM)
    #[arg(long, global = true, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The client's certificate (PEM)
    #[arg(long, global = true, value_name = "FILE")]
    cert: Option<PathBuf>,
    /// Its private key (PEM) [default: in the file of --cert]
    #[arg(long, global = true, value_name = "FILE")]
    key: Option<PathBuf>,
    /// The name in the servers' certificates [default: their host]
    #[arg(long, global = true, value_name = "NAME")]
    server_name: Option<String>,
    /// The time limit for finding a server
    #[arg(long, global = true, value_name = "DURATION", default_value = "5s", value_parser = time::duration)]
    connect_timeout: Duration,
}

impl Login {
    /// The superuser alone, for an ensemble that knows none of the user's own identities.
    pub(crate) fn only_super(&self) -> Self {
        Self {
            is_super: true,
            digest: None,
            sasl: None,
            ca: None,
            cert: None,
            key: None,
            server_name: None,
            ..self.clone()
        }
    }

    fn password(&self) -> Result<String> {
        let Some(file) = &self.password_file else {
            let missing = |_| {
                Exit::Usage.because(
                    "the login needs a password: give --password-file, or set ZKE_PASSWORD",
                )
            };
            return Ok(std::env::var("ZKE_PASSWORD").map_err(missing)?);
        };
        let text = text::read(file)?;
        let lines = Vec::from_iter(text.split(['\r', '\n']).filter(|it| !it.trim().is_empty()));
        // With `digest`, a misread password would be another identity, and no error.
        let [password] = lines[..] else {
            bail!(Exit::Usage.because(format!(
                "{} must hold one line, with only the password",
                file.display()
            )));
        };
        if password != password.trim() {
            output::warn(format!(
                "the spaces around the password in {} count",
                file.display()
            ));
        }
        Ok(password.to_owned())
    }

    fn tls(&self) -> Result<Option<Arc<ClientConfig>>> {
        ensure!(
            self.key.is_none() || self.cert.is_some(),
            Exit::Usage.because("--key needs --cert")
        );
        let Some(ca) = &self.ca else {
            ensure!(
                self.cert.is_none() && self.server_name.is_none(),
                Exit::Usage.because("TLS needs --ca")
            );
            return Ok(None);
        };
        let mut roots = RootCertStore::empty();
        for certificate in certificates(ca)? {
            roots
                .add(certificate)
                .with_context(|| format!("cannot trust {}", ca.display()))?;
        }
        let config = ClientConfig::builder_with_provider(Arc::new(tls::provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots);
        let Some(cert) = &self.cert else {
            return Ok(Some(Arc::new(config.with_no_client_auth())));
        };
        let file = self.key.as_ref().unwrap_or(cert);
        let key = pem(file)?.into_parts().1.into_iter().next();
        let key = key.with_context(|| {
            format!(
                "{} has no key in the format PEM. Name one with --key",
                file.display()
            )
        })?;
        let config = config.with_client_auth_cert(certificates(cert)?, key);
        Ok(Some(Arc::new(config.with_context(|| {
            format!(
                "cannot use {} with the key in {}",
                cert.display(),
                file.display()
            )
        })?)))
    }
}

/// The servers of one ensemble, and the way into them.
#[derive(Clone)]
pub(crate) struct Servers {
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) login: Login,
    /// The superuser's password, if the operator keeps it.
    pub(crate) super_password: Option<String>,
}

impl Servers {
    /// Parses `host:port,host:port`.
    pub(crate) fn parse(hosts: &str, login: Login) -> Result<Self> {
        let endpoint = |address: &str| {
            let is_valid = address
                .rsplit_once(':')
                .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
            ensure!(
                is_valid,
                Exit::Usage.because(format!(
                    "{address:?} is not an address like zk:2181 or [::1]:2181"
                ))
            );
            Ok(Endpoint {
                address: address.into(),
                tls: None,
            })
        };
        let endpoints = hosts
            .split(',')
            .map(str::trim)
            .map(endpoint)
            .collect::<Result<_>>()?;
        Ok(Self {
            endpoints,
            login,
            super_password: None,
        })
    }

    /// Opens a session that moves on if its server fails. A read-only server is the last resort.
    pub(crate) async fn session(&self) -> Result<Client> {
        let _progress = Progress::start("looking for a server");
        let (builder, endpoints) = (self.builder()?, self.secured()?);
        match builder.clone().connect_to(endpoints.clone()).await {
            Err(error @ node_client::Error::Connect { .. }) => {
                let reader = builder.read_only().single_connection();
                Ok(reader.connect_to(endpoints).await.map_err(|_| error)?)
            }
            connected => Ok(connected?),
        }
    }

    /// The endpoints with TLS as the flags ask for it, and the name that each must prove.
    pub(crate) fn secured(&self) -> Result<Vec<Endpoint>> {
        let (config, mut endpoints) = (self.login.tls()?, self.endpoints.clone());
        for Endpoint { address, tls } in &mut endpoints {
            let (own_config, own_name) = tls.take().map(|it| (it.config, it.server_name)).unzip();
            let host = address
                .rsplit_once(':')
                .map(|(host, _)| host.trim_matches(['[', ']']).to_owned());
            let server_name = self
                .login
                .server_name
                .clone()
                .or(own_name.flatten())
                .or(host);
            *tls = config.clone().or(own_config).map(|config| Tls {
                config,
                server_name,
            });
        }
        Ok(endpoints)
    }

    pub(crate) fn builder(&self) -> Result<Builder> {
        let login = &self.login;
        let mut builder = Client::builder().connect_timeout(login.connect_timeout);
        if let Some(user) = &login.sasl {
            builder = builder.sasl(Initiator::Digest(user.clone(), Password(login.password()?)));
        }
        if let Some(user) = &login.digest {
            ensure!(!user.contains(':'), Exit::Usage.because("--digest takes only the user. Give the password by --password-file or ZKE_PASSWORD"));
            builder = builder.digest(user, &login.password()?);
        }
        if login.is_super {
            builder = builder.digest(
                SUPER,
                &self
                    .super_password
                    .clone()
                    .map_or_else(|| login.password(), Ok)?,
            );
        }
        Ok(builder)
    }

    /// Connects to one of the names that [`Ensemble::servers`] gives.
    pub(crate) async fn only(&self, server: &str) -> Result<Client> {
        let only = vec![self.endpoint(server)?];
        Ok(self.builder()?.single_connection().connect_to(only).await?)
    }

    fn endpoint(&self, server: &str) -> Result<Endpoint> {
        let (given, address) = server.split_once(AT).unwrap_or((server, server));
        let endpoint = self
            .secured()?
            .into_iter()
            .find(|it| it.address == given)
            .expect("it was listed");
        Ok(Endpoint {
            address: address.into(),
            ..endpoint
        })
    }
}

impl Ensemble for Servers {
    /// A name may stand for several members, and each may have another part of the log.
    fn servers(&self) -> BoxFuture<'_, Result<Vec<String>, node_backup::Error>> {
        let lookups = self
            .endpoints
            .iter()
            .map(|it| members(&it.address, self.login.connect_timeout));
        join_all(lookups).map(|all| Ok(all.concat())).boxed()
    }

    fn connect<'a>(&'a self, server: &'a str) -> BoxFuture<'a, Result<Member, node_backup::Error>> {
        let explain = |error| node_backup::Error::ensemble(format!("{error:#}"));
        let way = self
            .builder()
            .and_then(|it| Ok((it, self.endpoint(server)?)));
        let way = way.map_err(explain);
        async move {
            let (builder, endpoint) = way?;
            Member::connect(builder, endpoint).await
        }
        .boxed()
    }
}

async fn members(name: &str, time_limit: Duration) -> Vec<String> {
    let found = match timeout(time_limit, lookup_host(name)).await {
        Ok(Ok(found)) => found
            .map(|address| format!("{name}{AT}{address}"))
            .collect(),
        // The attempt to connect reports the reason.
        Ok(Err(_)) | Err(_) => Vec::new(),
    };
    if found.len() > 1 {
        found
    } else {
        vec![name.to_owned()]
    }
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let (all, _) = pem(file)?.into_parts();
    ensure!(
        !all.is_empty(),
        "{} has no certificate in the format PEM",
        file.display()
    );
    Ok(all)
}

fn pem(file: &Path) -> Result<Store> {
    // Comments between the sections may have any encoding.
    let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    match Store::from_pem(&encoding_rs::UTF_8.decode(&bytes).0, "") {
        Err(tls::Error::Password) => bail!(
            "the key in {} is encrypted. Decrypt it with `openssl pkey`",
            file.display()
        ),
        read => read.with_context(|| format!("cannot use {}", file.display())),
    }
}

const AT: &str = " at ";
