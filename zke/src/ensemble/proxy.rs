//! Chooses the proxy for the API server as kubectl does. The library compares `NO_PROXY` with the
//! proxy's address instead.

use std::ffi::{OsStr, OsString};
use std::net::IpAddr;
use std::os::unix::process::CommandExt;
use std::{env, process};

use anyhow::{Context, Result};
use kube::Config;
use kube::config::Kubeconfig;
use zoo::network::Network;

/// Sets the cluster's own `proxy-url`, or else the proxy of the environment.
pub(super) fn choose(config: &mut Config, file: &Kubeconfig, context: Option<&str>) -> Result<()> {
    let url = &config.cluster_url;
    let (name, port) = match url.scheme_str() {
        Some("http") => ("HTTP_PROXY", 80),
        _ => ("HTTPS_PROXY", 443),
    };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let list = format!("{LOOPBACK},{}", variable(NO_PROXY).unwrap_or_default());
    let is_exempt = list
        .split(',')
        .any(|entry| covers(entry, host, url.port_u16().unwrap_or(port)));
    let proxy = own(file, context).or_else(|| variable(name).filter(|_| !is_exempt));
    let proxy = proxy.map(|it| {
        if it.contains("://") {
            it
        } else {
            format!("http://{it}")
        }
    });
    config.proxy_url = proxy
        .map(|it| it.parse())
        .transpose()
        .context("the proxy's address is invalid")?;
    Ok(())
}

/// Starts the program anew if `NO_PROXY` has an empty entry, as `NO_PROXY=$NO_PROXY,host` leaves
/// one. The library refuses that.
pub(crate) fn tidy_no_proxy(program: &OsStr, words: &[OsString]) -> Result<()> {
    let list = variable(NO_PROXY).unwrap_or_else(|| "*".into());
    let (empty, entries): (Vec<_>, Vec<_>) = list.split(',').partition(|it| it.trim().is_empty());
    if empty.is_empty() || variable("HTTPS_PROXY").is_none() {
        return Ok(());
    }
    let mut again = process::Command::new(env::current_exe()?);
    again.envs([NO_PROXY, "no_proxy"].map(|name| (name, entries.join(","))));
    Err(again.arg0(program).args(words).exec())
        .context("cannot mend NO_PROXY. Remove its empty entry")
}

fn own(file: &Kubeconfig, context: Option<&str>) -> Option<String> {
    let name = context.or(file.current_context.as_deref())?;
    let context = file
        .contexts
        .iter()
        .find(|it| it.name == name)?
        .context
        .as_ref()?;
    let cluster = file
        .clusters
        .iter()
        .find(|it| it.name == context.cluster)?
        .cluster
        .as_ref()?;
    cluster.proxy_url.clone().filter(|it| !it.is_empty())
}

/// True if an entry of `NO_PROXY` covers a server: as an address, a network or a domain, perhaps
/// with the port.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    let entry = entry.trim().to_ascii_lowercase();
    let entry = entry
        .strip_suffix(&format!(":{port}"))
        .unwrap_or(&entry)
        .trim_matches(['[', ']']);
    entry == "*"
        || match host.parse::<IpAddr>() {
            Ok(address) => Network::parse(entry).is_some_and(|it| it.contains(address)),
            Err(_) => format!(".{}", host.to_ascii_lowercase())
                .ends_with(&format!(".{}", entry.trim_start_matches(['*', '.']))),
        }
}

fn variable(name: &str) -> Option<String> {
    let mut values = [name.to_owned(), name.to_lowercase()]
        .into_iter()
        .flat_map(env::var);
    values.find(|it| !it.is_empty())
}

const NO_PROXY: &str = "NO_PROXY";
const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_domain_covers_the_hosts_in_it() {
        for entry in [
            "corp.test",
            " .Corp.test",
            "*.corp.test",
            "api.corp.test:6443",
        ] {
            assert!(covers(entry, "api.corp.test", 6443), "{entry}");
        }
        for entry in ["", "orp.test", "corp", "corp.test:443", "10.0.0.0/8"] {
            assert!(!covers(entry, "api.corp.test", 6443), "{entry}");
        }
    }
}
