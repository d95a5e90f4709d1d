//! The Certificates that ask cert-manager to issue. cert-manager defines that kind, so a cluster
//! may lack it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Scope, names};
use crate::certificates::{Request, common_name};
use crate::crd::ZooKeeperEnsemble;
use crate::observed::certificates::Holder;
use crate::wanted::valid_spec::ValidSpec;

/// Asks for the certificate of one holder, in a Secret of the same name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Certificate {
    metadata: ObjectMeta,
    spec: Value,
    #[serde(default, skip_serializing)]
    status: Value,
}

impl Certificate {
    pub(crate) fn new(
        ensemble: &ZooKeeperEnsemble,
        spec: &ValidSpec,
        holder: Holder,
        request: &Request,
    ) -> Self {
        let name = names::certificate(&spec.name, holder);
        let common_name = common_name(spec, holder);
        Self::named(
            ensemble,
            spec,
            name,
            (&spec.namespace, &common_name),
            request,
        )
    }

    /// The same for any subject. Only a request with host names is for a server.
    pub(crate) fn named(
        ensemble: &ZooKeeperEnsemble,
        valid_spec: &ValidSpec,
        name: String,
        (organization, common_name): (&str, &str),
        request: &Request,
    ) -> Self {
        let mut usages = vec!["digital signature", "client auth"];
        usages.extend(request.names.first().map(|_| "server auth"));
        let mut labels = valid_spec.labels.clone();
        labels.extend(names::labels(&valid_spec.name));
        let mut spec = json!({
            "secretName": name,
            "secretTemplate": {"labels": labels, "annotations": BTreeMap::from(names::NOT_ARGOS)},
            "issuerRef": request.issuer,
            "commonName": common_name,
            "subject": {"organizations": [organization]},
            "duration": format!("{}s", request.lifetime_s),
            "usages": usages,
            "privateKey": {"algorithm": "ECDSA", "size": 256, "encoding": "PKCS8", "rotationPolicy": "Always"},
        });
        if let Some(seconds) = request.renew_before_s {
            spec["renewBefore"] = json!(format!("{seconds}s"));
        }
        let names = request.names.iter();
        let (hosts, addresses): (Vec<_>, Vec<_>) =
            names.partition(|it| it.parse::<IpAddr>().is_err());
        for (field, names) in NAME_FIELDS.into_iter().zip([hosts, addresses]) {
            if !names.is_empty() {
                spec[field] = json!(names);
            }
        }
        let metadata = Scope {
            ensemble,
            spec: valid_spec,
        }
        .metadata(name);
        Self {
            metadata,
            spec,
            status: Value::Null,
        }
    }

    /// True if cert-manager has seen the current spec, and says that the Secret matches it.
    pub(crate) fn is_ready(&self) -> bool {
        let mut conditions = self.status["conditions"].as_array().into_iter().flatten();
        conditions.any(|it| {
            it["type"] == "Ready"
                && it["status"] == "True"
                && it["observedGeneration"].as_i64() == self.metadata.generation
        })
    }

    /// The request that it makes; `None` if it lacks a part, and must be applied again.
    pub(crate) fn request(&self) -> Option<Request> {
        self.spec["secretTemplate"].get("annotations")?;
        let lists = NAME_FIELDS.into_iter();
        let names = lists.filter_map(|it| self.spec[it].as_array()).flatten();
        // cert-manager may write a duration back as `2160h0m0s`.
        let seconds = |field: &str| {
            let duration: SignedDuration = self.spec[field].as_str()?.parse().ok()?;
            Some(duration.as_secs().unsigned_abs())
        };
        Some(Request {
            issuer: serde_json::from_value(self.spec["issuerRef"].clone()).ok()?,
            names: names.filter_map(Value::as_str).map(str::to_owned).collect(),
            lifetime_s: seconds("duration")?,
            renew_before_s: seconds("renewBefore"),
        })
    }
}

const NAME_FIELDS: [&str; 2] = ["dnsNames", "ipAddresses"];

foreign_resource!(Certificate, "cert-manager.io", "certificates");
