//! Puts the servers of an ensemble at their places, and under their conditions.

use std::collections::BTreeSet;
use std::ffi::OsString;

use anyhow::Result;

use super::{Server, Spec};
use crate::conditions::{SlowLink, lab_namespace};
use crate::config::Place;

impl Spec {
    /// The words before a server's command. Each program there replaces itself with the next, so
    /// the child process is the server.
    pub(super) fn wrappers(&self, place: &Place) -> Result<Vec<OsString>> {
        let mut words = Vec::new();
        if let Some(namespace) = &place.namespace {
            words.extend(
                ["nsenter", &format!("--net=/run/netns/{namespace}"), "--"].map(OsString::from),
            );
        }
        words.extend(self.conditions.wrappers()?);
        Ok(words)
    }

    /// Slows all ports on which these servers talk to each other.
    pub(super) fn slow_links(&self, servers: &[Server]) -> Result<Vec<SlowLink>> {
        if !self.conditions.slows_links() {
            return Ok(Vec::new());
        }
        let mut ports = BTreeSet::from_iter(
            servers
                .iter()
                .flat_map(|it| [it.ports.quorum, it.ports.election]),
        );
        for line in self.settings.iter().flat_map(|text| text.lines()) {
            if let Some(port) = line.strip_prefix("observerMasterPort=") {
                ports.insert(port.parse()?);
            }
        }
        let lab = lab_namespace()?;
        let namespaces = BTreeSet::from_iter(
            servers
                .iter()
                .map(|it| it.place.namespace.as_ref().unwrap_or(&lab)),
        );
        let start = |namespace: &String| {
            SlowLink::start(
                self.conditions,
                namespace,
                ports.iter().map(|&port| port..=port),
            )
        };
        namespaces.into_iter().map(start).collect()
    }
}
