//! Access to the cluster for clients outside of it, with `kubectl port-forward`.
//!
//! It ends together with the pod that it leads to. A load that must outlive the members runs inside
//! the cluster instead (`load`).

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Stdio};

use anyhow::{Context, Result, bail};

use crate::kube::namespace::Namespace;

/// A forwarded port, which exists as long as this value.
#[derive(Debug)]
pub struct Forward {
    /// The port's address on this machine.
    pub address: SocketAddr,
    child: Child,
}

impl Forward {
    /// Forwards a free local port to `port` of a target, for example `service/demo-client`.
    pub fn start(namespace: &Namespace<'_>, target: &str, port: u16) -> Result<Self> {
        let port = format!(":{port}");
        let arguments = [
            "--namespace",
            &namespace.name,
            "port-forward",
            target,
            &port,
            "--address=127.0.0.1",
        ];
        let mut child = namespace
            .cluster
            .command("kubectl", &arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .context("cannot run kubectl")?;
        let stdout = child.stdout.take().expect("stdout is piped");
        let mut lines = BufReader::new(stdout);
        let mut line = String::new();
        lines.read_line(&mut line)?;
        // The line has the form "Forwarding from 127.0.0.1:40123 -> 2181".
        let Some(address) = line
            .split_whitespace()
            .nth(2)
            .and_then(|address| address.parse().ok())
        else {
            let output = child.wait_with_output()?;
            let errors = String::from_utf8_lossy(&output.stderr).into_owned();
            bail!("cannot forward a port to {target}: {line}{errors}");
        };
        // kubectl prints a line for each connection. Read them, because it blocks when the pipe is
        // full.
        std::thread::spawn(move || lines.lines().map_while(Result::ok).for_each(drop));
        let stderr = child.stderr.take().expect("stderr is piped");
        std::thread::spawn(move || {
            BufReader::new(stderr)
                .lines()
                .map_while(Result::ok)
                .for_each(drop);
        });
        Ok(Self { address, child })
    }
}

impl Drop for Forward {
    fn drop(&mut self) {
        // The process may already have ended together with the pod.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
