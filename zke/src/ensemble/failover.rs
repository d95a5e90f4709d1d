//! What a site's promotion would lose or break, and the manifest of the new home. No I/O.

use std::collections::BTreeMap;

use kube::ResourceExt;
use operator_model::crd::follow::zxid_in;
use operator_model::crd::sharing::OtherClients;
use operator_model::crd::{BETA_API_VERSION, Setting};
use operator_model::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleSpec, ZooKeeperEnsembleStatus};
use operator_model::wanted::valid_spec::CONFINEMENT;
use serde::Serialize;
use serde_json::{Value, json};
use zoo::keys::HOLD_WRITES;

/// All that could be found out.
pub(super) struct Survey<'a> {
    pub(super) site: &'a ZooKeeperEnsemble,
    pub(super) status: &'a ZooKeeperEnsembleStatus,
    pub(super) home: Option<&'a ZooKeeperEnsemble>,
    pub(super) other_sites: &'a [ZooKeeperEnsemble],
    /// The tenants with a grant and without an access here, or why they are not known.
    pub(super) stranded: Result<Vec<String>, String>,
}

/// One result of a check.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Finding {
    pub(super) check: &'static str,
    pub(super) verdict: Verdict,
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Verdict {
    Ok,
    /// The new home would lack something, or that could not be checked.
    Problem,
    /// A promotion would lose writes that can still be saved.
    Loss,
}

impl Survey<'_> {
    pub(super) fn findings(&self) -> Vec<Finding> {
        let mut all = vec![self.voters(), self.copy()];
        all.extend(self.other_sites());
        all.extend([self.tenants(), self.settings(), self.backup()]);
        all
    }

    /// The settings that are only in the status so far.
    pub(super) fn config(&self) -> BTreeMap<String, Setting> {
        let spec = &self.site.spec;
        let is_implied =
            |key: &str| spec.access.is_some() && [CONFINEMENT, "enforceQuota"].contains(&key);
        let mut config = BTreeMap::new();
        for (key, value) in self.home_settings().filter(|(key, _)| !is_implied(key)) {
            config.insert(key.clone(), Setting::Text(value.clone()));
        }
        // A planned switch has left that on when this was the home.
        if spec.config.contains_key(HOLD_WRITES) {
            config.insert(HOLD_WRITES.into(), Setting::Switch(false));
        }
        config
    }

    /// The object of the new home, once it is promoted.
    pub(super) fn manifest(&self) -> Value {
        let mut spec = self.site.spec.clone();
        spec.follow = None;
        spec.config.extend(self.config());
        let mut spec = without_defaults(&spec);
        let names = [FORMER_HOME].into_iter().chain(self.sibling_names());
        spec["sites"] = names.map(|name| json!({"name": name})).collect();
        let mut metadata = json!({"name": self.site.name_any()});
        if let Some(namespace) = self.site.namespace() {
            metadata["namespace"] = namespace.into();
        }
        let object = json!(self.site);
        json!({"apiVersion": BETA_API_VERSION, "kind": object["kind"], "metadata": metadata, "spec": spec})
    }

    fn voters(&self) -> Finding {
        let (ready, wanted) = (self.status.ready_voters, self.site.spec.voters.replicas);
        let follow = self.site.spec.follow.as_ref();
        let answering = self.status.members.iter();
        let answering = answering.filter(|it| ["observer", "electing"].contains(&&*it.state));
        let answering = answering.filter(|it| it.role == "voter").count() as i32;
        match follow.is_some_and(|it| it.allow_promotion) {
            false => problem(
                "voters",
                "it has none; set spec.follow.allowPromotion while home runs",
            ),
            true if answering.max(ready) > wanted / 2 => {
                ok("voters", format!("{answering} of {wanted} answer"))
            }
            true => problem(
                "voters",
                format!("only {answering} of {wanted} answer; see the command `why`"),
            ),
        }
    }

    fn copy(&self) -> Finding {
        match self.status.sites.first() {
            Some(site) if !site.state.is_trouble() && site.members > 0 => {
                ok("data", site.figures())
            }
            _ => {
                let record = self.status.follow.clone().unwrap_or_default();
                problem(
                    "data",
                    format!("it is not in step with home: {}", record.loss()),
                )
            }
        }
    }

    fn other_sites(&self) -> impl Iterator<Item = Finding> {
        let position = |it: &ZooKeeperEnsembleStatus| zxid_in(&it.follow.as_ref()?.zxid);
        let is_live = |it: &ZooKeeperEnsembleStatus| it.condition("Available", "True").is_some();
        self.sibling_names().map(move |name| {
            let statuses = self.other_sites.iter().flat_map(|it| &it.status);
            let mut named = statuses.filter(|it| it.sites.iter().any(|it| it.name == name));
            let Some(other) = named.next() else {
                let words = format!("{name} was not compared, and may have later writes; name it with --other-site");
                return problem("sites", words);
            };
            match (position(other), position(self.status)) {
                // Two readings of a moving history differ.
                _ if is_live(other) && is_live(self.status) => ok("sites", format!("{name} follows home, too")),
                (None, _) => problem("sites", format!("no member of {name} tells how far it is")),
                (theirs, own) if theirs <= own => ok("sites", format!("{name} has no later write")),
                (Some(theirs), _) => Finding {
                    check: "sites",
                    verdict: Verdict::Loss,
                    message: format!("{name} has writes up to {theirs:#x}, which this site lacks. Promote {name} instead, or save them with `export`. It will keep them, and not follow"),
                },
            }
        })
    }

    fn tenants(&self) -> Finding {
        match &self.stranded {
            Ok(names) if names.is_empty() => {
                ok("tenants", "each has an access here, if there are any")
            }
            Ok(names) => problem(
                "tenants",
                format!(
                    "no ready ZooKeeperAccess here for {}. A password goes on working, but a certificate needs one",
                    names.join(", ")
                ),
            ),
            Err(why) => problem("tenants", format!("they could not be checked: {why}")),
        }
    }

    fn settings(&self) -> Finding {
        let denies = self
            .home_settings()
            .any(|it| it == (&CONFINEMENT.into(), &"all".into()));
        let copied = self.config();
        let is_missing = |key: &&str| {
            !self.site.spec.config.contains_key(*key)
                && !copied.contains_key(*key)
                && *key != HOLD_WRITES
        };
        let homes = self.home.iter().flat_map(|it| it.spec.config.keys());
        let missing = Vec::from_iter(homes.map(String::as_str).filter(is_missing)).join(", ");
        match &self.site.spec.access {
            Some(access) if denies && access.other_clients != OtherClients::Deny => problem(
                "settings",
                "home has access.otherClients: Deny; set that here, too",
            ),
            _ if !missing.is_empty() => problem(
                "settings",
                format!("home has {missing} in spec.config; set that here, too"),
            ),
            _ if self.home.is_some() => ok("settings", "the new home gets all keys of home"),
            _ => ok(
                "settings",
                "the promotion copies the keys that a site shares with home. To compare the others, add --home",
            ),
        }
    }

    fn backup(&self) -> Finding {
        match (&self.site.spec.backup, self.home.map(|it| &it.spec.backup)) {
            (Some(_), _) => ok(
                "backup",
                "one is declared. It begins with the promotion, so its place was not tried",
            ),
            (None, Some(None)) => ok("backup", "home has none either"),
            (None, _) => problem(
                "backup",
                "the new home would have none; add spec.backup here, which waits for the promotion",
            ),
        }
    }

    fn home_settings(&self) -> impl Iterator<Item = (&String, &String)> {
        let home = self.status.follow.iter().flat_map(|it| &it.home);
        home.flat_map(|it| &it.settings)
    }

    fn sibling_names(&self) -> impl Iterator<Item = &str> {
        let siblings = self.status.follow.iter().flat_map(|it| &it.other_sites);
        siblings.map(|(name, _)| name.as_str())
    }
}

/// The API server has filled in every default, which nobody wants to read or keep.
fn without_defaults(spec: &ZooKeeperEnsembleSpec) -> Value {
    let usual: ZooKeeperEnsembleSpec =
        serde_json::from_value(json!({})).expect("no field is needed");
    let mut spec = json!(spec);
    prune(&mut spec, &json!(usual));
    spec
}

fn prune(value: &mut Value, usual: &Value) {
    if let (Some(fields), Some(usual)) = (value.as_object_mut(), usual.as_object()) {
        fields.retain(|name, it| usual.get(name) != Some(it));
        for (name, inner) in fields {
            prune(inner, usual.get(name).unwrap_or(&Value::Null));
        }
    }
}

fn ok(check: &'static str, message: impl Into<String>) -> Finding {
    Finding {
        check,
        verdict: Verdict::Ok,
        message: message.into(),
    }
}

fn problem(check: &'static str, message: impl Into<String>) -> Finding {
    Finding {
        verdict: Verdict::Problem,
        ..ok(check, message)
    }
}

/// The name of the old home among the new one's sites.
const FORMER_HOME: &str = "old";

#[cfg(test)]
mod tests {
    use super::*;

    fn site(name: &str, zxid: &str, spec: Value) -> ZooKeeperEnsemble {
        let home = json!({"site": name, "settings": {"confinement": "all", "tickTime": "1000"}});
        let follow = json!({"zxid": zxid, "home": home, "otherSites": {"us": "88-107"}});
        let status = json!({"follow": follow, "sites": [{"name": name, "state": "NoContact"}]});
        let object = json!({"metadata": {"name": "demo"}, "spec": spec, "status": status});
        serde_json::from_value(object).unwrap()
    }

    fn survey<'a>(site: &'a ZooKeeperEnsemble, others: &'a [ZooKeeperEnsemble]) -> Survey<'a> {
        Survey {
            site,
            status: site.status.as_ref().unwrap(),
            home: None,
            other_sites: others,
            stranded: Ok(Vec::new()),
        }
    }

    #[test]
    fn another_site_is_a_loss_if_it_is_ahead_and_a_problem_if_it_was_not_compared() {
        let eu = site("eu", "0x20", json!({}));
        let verdict = |others: &[_]| survey(&eu, others).other_sites().next().unwrap().verdict;
        assert_eq!(verdict(&[]), Verdict::Problem);
        assert_eq!(verdict(&[site("us", "0x20", json!({}))]), Verdict::Ok);
        assert_eq!(verdict(&[site("us", "0x21", json!({}))]), Verdict::Loss);
    }

    #[test]
    fn the_manifest_has_homes_settings_and_sites_and_no_defaults() {
        let eu = site(
            "eu",
            "0x20",
            json!({"follow": {"secretName": "s"}, "voters": {"replicas": 5}}),
        );
        let config = json!({"confinement": "all", "tickTime": "1000"});
        let sites = json!([{"name": "old"}, {"name": "us"}]);
        let spec = json!({"config": config, "sites": sites, "voters": {"replicas": 5}});
        assert_eq!(survey(&eu, &[]).manifest()["spec"], spec);
        let open = site("eu", "0x20", json!({"access": {}}));
        assert_eq!(survey(&open, &[]).settings().verdict, Verdict::Problem);
    }
}
