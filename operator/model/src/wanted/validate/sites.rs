//! Checks `spec.sites`.

use std::collections::BTreeSet;

use super::Problem;
use crate::crd::ZooKeeperEnsembleSpec;
use crate::crd::access::ServiceKind;
use crate::crd::tls::ServersTls;

pub(super) fn check(spec: &ZooKeeperEnsembleSpec, problems: &mut Vec<Problem>) {
    let mut names = BTreeSet::new();
    for (index, site) in spec.sites.iter().enumerate() {
        let mut refuse = |field: &str, words: String| {
            problems.push(Problem::new(&format!("spec.sites[{index}].{field}"), words));
        };
        if !names.insert(&site.name) {
            refuse(
                "name",
                format!("{:?} is listed twice; rename one", site.name),
            );
        }
        match &site.address {
            Some(text) if zoo::site::addresses(text).is_none() => refuse(
                "address",
                format!("{text:?} is not an address; write for example \"zk.example:2889\""),
            ),
            None if spec.services.sites.type_ == ServiceKind::NodePort => refuse(
                "address",
                "is missing; with a NodePort, write a node's address and that port".into(),
            ),
            _ => {}
        }
    }
    let is_plain = spec.tls.iter().any(|it| it.servers == ServersTls::Disabled);
    if is_plain && !spec.sites.is_empty() {
        let words = "needs the servers' certificates; remove spec.tls.servers";
        problems.push(Problem::new("spec.sites", words.into()));
    }
}
