//! `checklist`: goes through the production checklist for manifests or running ensembles.

mod table;

use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use kube::ResourceExt;
use operator_model::crd::ZooKeeperEnsemble;
use operator_model::wanted::validate::{parse, read_manifest, validate};
use serde_json::json;

use crate::output::{self, Exit, Output};
use table::{ITEMS, Subject};

pub(super) fn read(file: &Path) -> Result<ZooKeeperEnsemble> {
    let text = std::fs::File::open(file).and_then(read_manifest);
    let text = text.with_context(|| format!("cannot read {}", file.display()))?;
    parse(&text).map_err(|problems| anyhow!("{}: {}", file.display(), problems[0]))
}

pub(super) fn run(output: Output, all: &[ZooKeeperEnsemble]) -> Result<()> {
    ensure!(
        !all.is_empty(),
        Exit::NotFound.because("found no ensembles; -A looks in all namespaces")
    );
    let mut count = 0;
    for ensemble in all {
        let (namespace, name) = (ensemble.namespace(), ensemble.name_any());
        let spec = &validate(ensemble).map_err(|it| anyhow!("{name} is not valid: {}", it[0]))?;
        let subject = Subject { ensemble, spec };
        let risks = ITEMS
            .iter()
            .filter_map(|it| Some((it.title, it.check?(&subject)?)));
        let risks = Vec::from_iter(risks);
        count += risks.len();
        if output.is_json() {
            let risks = risks
                .iter()
                .map(|(item, it)| json!({"item": item, "message": it.message, "mend": it.mend}));
            output::json(
                &json!({"namespace": namespace, "name": name, "risks": Vec::from_iter(risks)}),
            )?;
            continue;
        }
        let place = namespace.map(|it| it + "/").unwrap_or_default();
        output::line(format!(
            "{place}{name}: {}",
            output::count(risks.len(), "risk")
        ))?;
        for (item, risk) in risks {
            output::line(format!("  {item}: {}", risk.message))?;
            output::line(format!("    {}", risk.mend))?;
        }
    }
    let by_hand = ITEMS.iter().filter(|it| it.check.is_none()).count();
    output::note(format!(
        "{by_hand} more items of docs/production.md need a person"
    ));
    ensure!(count == 0, Exit::Different.because(""));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_is_fresh() {
        let mut page = String::from(
            "# Production checklist\n\n\
             Begin with [`examples/production.yaml`](../examples/production.yaml). `zke checklist` checks the items with a star, for a manifest (`-f`), \
             one ensemble or all (`-A`). It prints the lines that mend each risk, and exits with 7 if there is one.\n",
        );
        for section in ITEMS.chunk_by(|a, b| a.section == b.section) {
            page += &format!("\n## {}\n\n", section[0].section);
            for it in section {
                let star = if it.check.is_some() { " ★" } else { "" };
                page += &format!("- [ ] **{}.**{star} {}\n", it.title, it.text);
            }
        }
        expect_test::expect_file!["../../../../docs/production.md"].assert_eq(&page);
    }

    #[rustfmt::skip]
    const LOOK_SAFE: [(&str, &str); 9] = [
        ("Three or", "voters: {replicas: 4}, allowEvenVoters: true"),
        ("A node", "pod: {topologySpread: [{topologyKey: kubernetes.io/hostname, maxSkew: 5, whenUnsatisfiable: DoNotSchedule}]}"),
        ("A node", "pod: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [a]}]}]}}}}"),
        ("Who may", "networkPolicy: {enabled: false}, tls: {clients: Optional}"),
        ("Who may", "services: {client: {type: LoadBalancer}}"),
        ("Who may", "networkPolicy: {clients: [{namespaceSelector: {}}]}"),
        ("CPU", "resources: {requests: {cpu: 0}}"),
        ("CPU", "resources: {requests: {cpu: 1}}, observers: {replicas: 1, resources: {limits: {cpu: 1}}}"),
        ("Memory", "resources: {limits: {memory: 1Gi}}, observers: {replicas: 1, resources: {}}"),
    ];

    #[test]
    fn each_mend_is_valid_and_ends_its_risk() {
        let head = "{apiVersion: zookeeper.ensemble.dev/v1beta1, kind: ZooKeeperEnsemble, metadata: {name: demo}, spec:";
        let risk = |item: &table::Item, spec: &str| {
            let ensemble = &parse(&format!("{head} {{{spec}}}}}")).unwrap();
            let spec = &validate(ensemble).unwrap();
            item.check?(&Subject { ensemble, spec })
        };
        let careless = "voters: {replicas: 1}, storage: {ephemeral: true}, resources: {limits: {cpu: 1}}, \
                        podDisruptionBudget: {enabled: false}, networkPolicy: {enabled: false}";
        for item in ITEMS.iter().filter(|it| it.check.is_some()) {
            let found = risk(item, careless).or_else(|| risk(item, ""));
            let mend = found.unwrap_or_else(|| panic!("{}", item.title)).mend;
            assert!(risk(item, &mend).is_none(), "{mend}");
        }
        for (title, spec) in LOOK_SAFE {
            let item = ITEMS.iter().find(|it| it.title.starts_with(title)).unwrap();
            let mend = risk(item, spec).unwrap_or_else(|| panic!("{spec}")).mend;
            assert_eq!(mend.starts_with("observers"), spec.contains("observers"));
        }
    }
}
