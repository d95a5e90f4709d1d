//! The far side of sites. For a home, that is one member of each site, with the Secret that was
//! last carried there. For a site, the source is its home.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use operator::certificates::{Certificate, Files, seal_site_secret};
use serde_json::{Value, json};
use zoo::site::{Admission, Hello, HomeContact, MemberState, Progress, Reception, Reply, Visit};

use super::ensemble::{Kind, Mode, Server, value_in};
use super::store::Key;
use super::world::World;

/// The sites of a home.
#[derive(Clone, Debug, Default)]
pub struct Sites {
    /// The Secret that each has.
    carried: BTreeMap<String, Value>,
    /// True if no tool carries a new Secret over.
    pub are_served_by_hand: bool,
    pub are_cut_off: bool,
    /// The site that has become an ensemble of its own.
    pub promoted: Option<String>,
}

impl World {
    /// Copies the Secrets to their sites. False if none is new.
    pub fn carry_secrets(&mut self) -> bool {
        let secret = |name: String| {
            let found =
                self.store
                    .find(&Key::new("secrets", "ns", &format!("demo-site-{name}")))?;
            found["data"]["edition"]
                .is_string()
                .then(|| (name, Value::clone(found)))
        };
        let carried = BTreeMap::from_iter(self.site_names().into_iter().filter_map(secret));
        std::mem::replace(&mut self.sites.carried, carried) != self.sites.carried
    }

    /// Checks that a site that home has heard can go on trusting each voter, however long its next
    /// Secret takes.
    pub fn tick_sites(&mut self) {
        if !self.sites.are_served_by_hand {
            self.carry_secrets();
        }
        let Some(status) = self.ensemble_object().map(|it| &it["status"]) else {
            return;
        };
        let heard = status["sites"].as_array().into_iter().flatten();
        let heard = heard.filter(|it| it["edition"].is_string());
        let mut secrets = heard.filter_map(|it| self.sites.carried.get(it["name"].as_str()?));
        let voters = || self.voters().into_iter().filter_map(|id| self.server(id));
        if secrets.any(|it| voters().any(|voter| trusts(it, voter) == Some(false)))
            && self.sites.are_served_by_hand
            && !self.tls_may_break
        {
            self.violation("a site does not trust a voter's certificate");
        }
    }

    /// The lines that sites have sent to a server.
    pub fn visits_at(&self, server: &Server) -> Vec<Visit> {
        if self.sites.carried.is_empty() || self.sites.are_cut_off || !self.is_serving(server) {
            return Vec::new();
        }
        let list = self.file_at(server).and_then(|it| value_in(it, "sites"));
        let admitted = Admission::parse_all(list.unwrap_or_default()).unwrap();
        let visit = |site: Admission| {
            let secret = self.sites.carried.get(&site.name)?;
            let key = Self::certificates_in(secret, "keystore.pem").pop()?;
            let id = *zoo::site::ids(&text(secret, "ids"))?.start();
            let hello = Hello {
                learns: false,
                id: Some(id).filter(|it| site.ids.contains(it))?,
                edition: text(secret, "edition"),
                progress: match self.sites.promoted == Some(site.name.clone()) {
                    true => Progress {
                        state: MemberState::Promoted,
                        ..progress(true, 0)
                    },
                    false => progress(true, 0),
                },
            };
            (key.fingerprint == site.fingerprint && trusts(secret, server)?).then_some(Visit {
                site: site.name,
                age_ms: 0,
                hello,
            })
        };
        admitted.into_iter().filter_map(visit).collect()
    }

    /// Gives a site the Secret that its home has made last.
    pub fn bring_secret(&mut self) {
        let (first, last) = self.ids_at_home().into_inner();
        let ids = format!("{first}-{last}");
        let files = secret_with_ids("eu", self.source.edition, &ids).into_iter();
        let data = BTreeMap::from_iter(files.map(|(key, it)| (key, BASE64_STANDARD.encode(it))));
        self.store.remove(&site_secret());
        let secret = json!({"metadata": {}, "data": data});
        self.store.create(&site_secret(), secret).unwrap();
    }

    fn ids_at_home(&self) -> std::ops::RangeInclusive<u8> {
        match self.source.has_other_ids {
            true => 61..=68,
            false => 51..=58,
        }
    }

    /// How home takes the calls of a site's member. `None` for any other server.
    pub fn reception(&self, server: &Server) -> Option<Reception> {
        value_in(self.file_at(server)?, "site.dir")?;
        let own = self.store.find(&Key::new("secrets", "ns", "demo-servers"));
        let edition = own.and_then(|it| text(it, "edition").parse::<u32>().ok());
        let is_admitted = self.ids_at_home().any(|id| u32::from(id) == server.id);
        Some(match edition {
            _ if !self.source.is_heard() || self.source.unheard == Some(server.id) => {
                Reception::Unreachable
            }
            None => Reception::Unreachable,
            Some(it) if it < self.source.revoked_before || !is_admitted => Reception::Refused,
            Some(it) if it < self.source.edition => Reception::Outdated,
            Some(_) => Reception::Welcome,
        })
    }

    /// True if this is a site's member with data, which stays ready without its home.
    pub fn takes_readers(&self, server: &Server) -> bool {
        let has_data = self
            .volumes
            .get(&server.volume)
            .is_some_and(|it| it.disk.zxid > 0);
        server.kind == Kind::Standby
            && server.mode == Mode::Looking
            && has_data
            && self.reception(server).is_some()
    }

    /// What a site's member says about its home.
    pub fn home_contact(&self, server: &Server) -> Option<HomeContact> {
        let (reception, (at, zxid)) = (self.reception(server)?, server.heard.unwrap_or_default());
        let age_ms = (self.store.now.as_second() - at).cast_unsigned() * 1000;
        Some(HomeContact {
            reply: Reply { reception, zxid },
            age_ms: server.heard.map(|_| age_ms),
            progress: progress(self.is_serving(server), age_ms),
        })
    }

    fn file_at(&self, server: &Server) -> Option<&str> {
        let pod = self.store.find(&Self::pod_key(server.id))?;
        self.runs
            .get(pod["metadata"]["uid"].as_str()?)?
            .mounted
            .as_deref()
    }

    fn site_names(&self) -> Vec<String> {
        let sites = self
            .ensemble_object()
            .and_then(|it| it["spec"]["sites"].as_array());
        let name = |it: &Value| it["name"].as_str().map(str::to_owned);
        sites.into_iter().flatten().filter_map(name).collect()
    }
}

/// The content of a Secret that a home has made.
pub fn secret_of(site: &str, edition: u32) -> Files {
    secret_with_ids(site, edition, "51-58")
}

fn secret_with_ids(site: &str, edition: u32, ids: &str) -> Files {
    let key = rcgen::generate_simple_self_signed(["home.example".to_owned()]).unwrap();
    let certificate = key.cert.pem();
    let all = [
        ("site", site),
        ("ids", ids),
        ("settings", "tickTime=1000\nconfinement=all\n"),
        ("address", "home.example:2889"),
        ("serverName", "home.example"),
        ("ca.crt", &certificate),
        (
            "keystore.pem",
            &(key.signing_key.serialize_pem() + &certificate),
        ),
        ("edition", &edition.to_string()),
    ];
    let mut files = Files::from(all.map(|(key, it)| (key.into(), it.into())));
    // Each second edition is that of a home that was created anew.
    seal_site_secret(&mut files, &format!("session secret {}", edition / 2));
    files
}

/// The Secret that a site's manifest names.
pub fn site_secret() -> Key {
    Key::new("secrets", "ns", "from-home")
}

fn trusts(secret: &Value, voter: &Server) -> Option<bool> {
    let shown = &voter.tls.loaded.as_ref()?.own;
    let is_its = |ca: &Certificate| shown.is_from(ca);
    Some(World::certificates_in(secret, "ca.crt").iter().any(is_its))
}

fn text(secret: &Value, key: &str) -> String {
    let encoded = secret["data"][key].as_str().unwrap_or_default();
    String::from_utf8(BASE64_STANDARD.decode(encoded).unwrap()).unwrap()
}

fn progress(serves: bool, behind_ms: u64) -> Progress {
    Progress {
        serves,
        lag: 0,
        behind_ms,
        state: match serves {
            true => MemberState::InSync,
            false => MemberState::CutOff,
        },
    }
}
