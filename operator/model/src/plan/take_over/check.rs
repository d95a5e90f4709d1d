//! The check before the first seat: finds what would break a client of the old servers when it
//! meets a member. The operator and `zke move-in` gather the same facts, and both ask here.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use zoo::keys;

use super::declared::{USERS, declared};
use crate::observed::take_over::image_change;
use crate::wanted::desired::desired;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::bytes;

pub use super::declared::config_maps;

/// The users of `spec.sasl`, each with true if the old servers accept its password. The error says
/// why its Secret is of no use.
pub type Logins = Result<BTreeMap<String, bool>, String>;

/// The servers of a StatefulSet, as their clients know them.
#[derive(Clone, Debug)]
pub struct OldServers {
    /// The keys of `zoo.cfg` as far as they are known, among other facts.
    pub settings: BTreeMap<String, String>,
    image_change: Option<String>,
}

impl OldServers {
    /// Combines what the objects declare with what `node_client::probe` has found. The running
    /// server has the last word.
    pub fn new(
        set: &StatefulSet,
        maps: &[ConfigMap],
        mut probed: BTreeMap<String, String>,
    ) -> Self {
        let mut settings = declared(set, maps);
        let mib = |size: &String| Some(keys::number(size)?.unsigned_abs().div_ceil(MIB).min(64));
        let measured = probed.get(MAX_BUFFER).and_then(mib);
        // The probe rounds up, and cannot tell the default from 1 MiB.
        if measured == settings.get(MAX_BUFFER).and_then(mib) {
            probed.remove(MAX_BUFFER);
        } else if measured == Some(1) {
            probed.remove(MAX_BUFFER);
            settings.remove(MAX_BUFFER);
        }
        settings.extend(probed);
        Self {
            settings,
            image_change: image_change(set),
        }
    }

    /// True if a key is set, and not to a value that turns it off.
    pub fn has(&self, key: &str) -> bool {
        let is_off = |it: &str| keys::is_off(it) || it.eq_ignore_ascii_case("no") || it == "-1";
        self.settings.get(key).is_some_and(|it| !is_off(it))
    }

    /// The users that the StatefulSet names for SASL.
    pub fn users(&self) -> Vec<&str> {
        let list = self.settings.get(USERS).filter(|_| self.has("sasl"));
        list.map(|it| items(it)).unwrap_or_default()
    }

    /// The reasons why members with this manifest must not take a seat, each with its fix.
    pub fn obstacles(&self, spec: &ValidSpec, logins: &Logins) -> Vec<String> {
        let or_image = self.image_change.as_ref().map(|it| format!(", or {it}"));
        let or_image = or_image.unwrap_or_default();
        let unshared = UNSHARED.iter().filter(|(key, _)| self.has(key));
        let unshared = unshared.map(|(_, what)| {
            format!(
                "it uses {what}, which members cannot share; turn that off for the move{or_image}"
            )
        });
        unshared
            .chain(self.stricter_settings(spec))
            .chain(self.lack_of_room(spec))
            .chain(self.failing_logins(spec, logins))
            .collect()
    }

    fn stricter_settings(&self, spec: &ValidSpec) -> Vec<String> {
        let desired = desired(spec);
        let mut ours = desired.voter.keys.clone();
        let timeout_max = desired.session_timeout_max().as_millis();
        ours.insert("maxSessionTimeout".into(), timeout_max.to_string());
        // A limit of 0 is none.
        let limit = |text: &str| Some(keys::number(text)?.wrapping_sub(1).cast_unsigned());
        let obstacle = |(name, harm): &(&str, &str)| {
            let (key, old) = (keys::find(name)?, self.settings.get(*name)?);
            let own = ours.get(*name).map_or(key.default, String::as_str);
            let is_stricter = match key.allowed.truth(old) {
                Some(is_on) => is_on && key.allowed.truth(own) != Some(true),
                None => limit(own)? < limit(old)?,
            };
            is_stricter.then(|| {
                format!("members would {harm}; set {name} to {old} in spec.config, as the old servers have it")
            })
        };
        NOTICED.iter().filter_map(obstacle).collect()
    }

    fn lack_of_room(&self, spec: &ValidSpec) -> Option<String> {
        let data: f64 = self
            .settings
            .get("zk_approximate_data_size")?
            .parse()
            .ok()?;
        let voters = &spec.voters;
        let limits = voters.resources.as_ref().and_then(|it| it.limits.as_ref());
        let sizes = [
            ("storage.size", Some(&voters.storage.size)),
            (
                "resources.limits.memory",
                limits.and_then(|it| it.get("memory")),
            ),
        ];
        let mut sizes = sizes.into_iter();
        let (field, _) =
            sizes.find(|(_, size)| size.and_then(bytes).is_some_and(|it| it < data))?;
        let mib = (data / MIB as f64).ceil();
        Some(format!(
            "it holds {mib} MiB of data; raise spec.{field} well above that"
        ))
    }

    fn failing_logins(&self, spec: &ValidSpec, logins: &Logins) -> Option<String> {
        if !self.has("sasl") {
            return None;
        }
        let Some(sasl) = &spec.sasl else {
            return Some("its clients can log in with SASL, and members would refuse them; add spec.sasl with the same users".into());
        };
        let (secret, tried) = match logins {
            Ok(tried) => (&sasl.secret_name, tried),
            Err(why) => return Some(why.clone()),
        };
        if let Some((user, _)) = tried.iter().find(|(_, works)| !**works) {
            return Some(format!(
                "it refuses the password that Secret {secret} has for {user}; copy the old one, and add new users after the first seat"
            ));
        }
        let mut users = self.users().into_iter();
        let user = users.find(|it| !tried.contains_key(*it))?;
        Some(format!(
            "it has the user {user}; add that to Secret {secret}"
        ))
    }
}

/// The items of a list of users or passwords, as Bitnami's image reads it.
pub fn items(list: &str) -> Vec<&str> {
    let items = list.trim().split([',', ';', ' ']);
    items.filter(|it| !it.is_empty()).collect()
}

/// The keys that no mixed ensemble can have.
const UNSHARED: [(&str, &str); 4] = [
    ("sslQuorum", "TLS between servers"),
    ("quorum.auth.enableSasl", "SASL between servers"),
    ("secureClientPort", "a port with TLS for clients"),
    ("client.portUnification", "TLS for clients"),
];
/// The limits and switches that clients may depend on, each with the harm of a stricter member.
const NOTICED: [(&str, &str); 6] = [
    (MAX_BUFFER, "refuse large writes"),
    ("maxSessionTimeout", "shorten sessions"),
    ("maxClientCnxns", "refuse connections"),
    ("skipACL", "enforce ACLs that the old servers ignore"),
    ("extendedTypesEnabled", "refuse TTL nodes"),
    ("readonlymode.enabled", "refuse reads without a quorum"),
];
const MAX_BUFFER: &str = "jute.maxbuffer";
const MIB: u64 = 1 << 20;
