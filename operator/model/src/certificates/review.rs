//! Decides what to do for the certificates. Pure: the time is an argument, in seconds since 1970.
//!
//! ```text
//! a new CA ─► TrustingBoth ─► ReplacingCertificates ─► DroppingOld ─► done
//!                          ▲                        ▲
//!        all members and sites trust it           all members report their new certificates
//!        and the clients have had their time      and the clients have had their time
//! ```
//!
//! The phase is not recorded anywhere. It follows from what is stored and what the members report,
//! so neither a restart of the operator nor a lost Secret can confuse it. A silent voter holds a
//! change up, and the old CA renews certificates meanwhile. Only a certificate that is about to
//! expire, and that the old CA cannot renew, does not wait.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use super::member_services::MemberServices;
use super::mint::backdating;
use super::pem::{Certificate, Credential};
use super::{Offer, Request, Store, secret_size};
use crate::membership::{Address, Role, ServerId};
use crate::observed::certificates::{
    Awaited, CertStep, Certificates, Holder, Loaded, Phase, Source,
};
use crate::observed::{Member, Observed};
use crate::stage::Clients;
use crate::wanted::valid_spec::ValidSpec;

/// The certificates that each member has reported, for each kind of connections that has TLS.
pub type Reports = BTreeMap<ServerId, Vec<Loaded>>;

/// Compares the store with what is needed. `services` are further host names for all members, in
/// which `{id}` stands for the id.
pub fn review(
    spec: &ValidSpec,
    store: &Store,
    observed: &Observed,
    reports: &Reports,
    services: &[String],
    now: Timestamp,
) -> Certificates {
    let members = observed.members.iter();
    let users = members.filter(|(id, it)| must_confirm(it, observed.votes(**id)));
    let report = |id: &ServerId| reports.get(id).map_or(&[][..], Vec::as_slice);
    let holders = holders(spec, store, observed, services);
    let mut cx = Review {
        spec,
        store,
        hosts: holders
            .values()
            .filter_map(|it| it.first().cloned())
            .collect(),
        holders,
        member_services: MemberServices::of(spec, observed),
        users: users.map(|(id, _)| (*id, report(id))).collect(),
        sites_are_current: true,
        now: now.as_second(),
    };
    if !spec.tls.is_used() {
        return Certificates {
            chore: cx.cancel(),
            uses_cert_manager: !store.requests.is_empty(),
            ..Certificates::default()
        };
    }
    let sites = store.admissions(spec, observed, &cx.wanted_cas());
    cx.sites_are_current = sites.iter().all(|site| {
        // One that has never called has nothing to lose.
        let had = observed
            .sites
            .record(&site.name)
            .and_then(|it| it.edition.as_ref());
        had.is_none_or(|it| *it == site.edition)
    });
    let steps = [
        Review::shun,
        Review::admit,
        Review::make_ca,
        Review::trust,
        Review::issue,
        Review::distrust,
        Review::forget,
        Review::request,
        Review::cancel,
    ];
    let (phase, time) = (cx.phase(), |second| Timestamp::from_second(second).ok());
    let lacking = cx.holders.keys().filter(|it| cx.valid_leaf(**it).is_none());
    Certificates {
        chore: steps.iter().find_map(|step| step(&cx)),
        has_failed: false,
        waits_for: cx.waits_for(phase),
        lacking: lacking.filter_map(|it| it.id()).collect(),
        phase,
        grace_ends: phase.and_then(|it| cx.grace_ends(it)).and_then(time),
        expiry: cx
            .leaves()
            .map(|it| it.end(store.members.trust.iter()))
            .min()
            .and_then(time),
        trusted: fingerprints(&store.members.trust),
        sites,
        uses_cert_manager: spec.tls.issuer.is_some() || !store.requests.is_empty(),
    }
}

struct Review<'a> {
    spec: &'a ValidSpec,
    store: &'a Store,
    /// The holders that need a certificate, with its host names.
    holders: BTreeMap<Holder, Vec<String>>,
    /// The members' own hosts.
    hosts: BTreeSet<String>,
    /// Further names. A certificate that lacks one is renewed, but serves until then.
    member_services: MemberServices<'a>,
    /// The members that may have certificates loaded, with their reports. That of a silent member
    /// is empty.
    users: BTreeMap<ServerId, &'a [Loaded]>,
    /// True if each site has its current Secret, and so knows the CAs that certificates are to come
    /// from.
    sites_are_current: bool,
    now: i64,
}

impl Review<'_> {
    /// An older copy of a Secret must not bring back a CA whose key may have leaked. The manifest
    /// may well return to an earlier issuer.
    fn shun(&self) -> Option<CertStep> {
        let own = self.store.ca.all.iter().map(|it| &it.certificate);
        let is_offered = |ca| self.store.offers.values().any(|it| it.trust.contains(ca));
        let all = own.chain(&self.store.members.trust);
        let retired = all.filter(|ca| self.spec.tls.retired.contains(&ca.fingerprint));
        let returned = fingerprints(retired.filter(|ca| !is_offered(*ca)));
        (!returned.is_empty()).then_some(CertStep::Distrust(returned))
    }

    fn admit(&self) -> Option<CertStep> {
        self.store.ca.sites.chore(self.spec)
    }

    fn make_ca(&self) -> Option<CertStep> {
        let (tls, secret) = (&self.spec.tls, &self.store.ca);
        let is_due = secret
            .all
            .last()
            .is_none_or(|it| self.is_due(it, tls.ca_lifetime));
        let is_asked = tls.ca_renewed_at.is_some() && tls.ca_renewed_at != secret.renewed_at;
        (tls.issuer.is_none() && (is_due || is_asked || secret.lacks_newest))
            .then_some(CertStep::MakeCa)
    }

    fn trust(&self) -> Option<CertStep> {
        let (trust, client) = (&self.store.members.trust, &self.store.client);
        let own = self.store.ca.all.iter().map(|it| &it.certificate);
        let missing = own
            .chain(self.wanted_cas())
            .filter(|ca| !trust.contains(ca));
        let missing = fingerprints(missing);
        let has_client = self.holders.contains_key(&Holder::Client) && client.leaf.is_some();
        let differs = has_client && (client.trust != *trust || !client.is_whole);
        let differs = differs || self.store.members.is_damaged;
        (differs || !missing.is_empty()).then_some(CertStep::Trust(missing))
    }

    fn issue(&self) -> Option<CertStep> {
        let (orders, _) = self.orders();
        (!orders.is_empty()).then_some(CertStep::Issue(orders))
    }

    /// The certificates that are due, and the observers for whose certificates there is no room.
    fn orders(&self) -> (BTreeMap<Holder, Source>, Vec<ServerId>) {
        let order = |holder: &Holder| Some((*holder, self.source(*holder)?));
        let mut orders = self.holders.keys().filter_map(order).collect();
        let observes = |id| self.member_services.observes(id);
        let left_out = secret_size::leave_out(self.store, &mut orders, observes);
        (orders, left_out)
    }

    fn distrust(&self) -> Option<CertStep> {
        let is_unused = self.phase() == Some(Phase::DroppingOld);
        let old = self
            .old_cas()
            .filter(|ca| is_unused || ca.not_after <= self.now);
        let old = fingerprints(old);
        (!old.is_empty()).then_some(CertStep::Distrust(old))
    }

    fn forget(&self) -> Option<CertStep> {
        let gone = self.store.members.leaves.keys().copied();
        let gone: Vec<Holder> = gone.filter(|it| !self.holders.contains_key(it)).collect();
        (!gone.is_empty()).then_some(CertStep::Forget(gone))
    }

    fn request(&self) -> Option<CertStep> {
        let holders = self.holders.keys();
        let mut new: BTreeMap<_, _> = holders.map(|it| (*it, self.names(*it))).collect();
        new.retain(|holder, names| {
            Request::of(self.spec, names, self.store.offers.get(holder))
                .is_some_and(|it| self.store.requests.get(holder) != Some(&it))
        });
        (!new.is_empty()).then_some(CertStep::Request(new))
    }

    fn cancel(&self) -> Option<CertStep> {
        let is_wanted =
            |it: &Holder| self.spec.tls.issuer.is_some() && self.holders.contains_key(it);
        let requests = self.store.requests.keys().copied();
        let unwanted: Vec<Holder> = requests.filter(|it| !is_wanted(it)).collect();
        (!unwanted.is_empty()).then_some(CertStep::Cancel(unwanted))
    }

    /// The origin of a holder's next certificate, if it is to get one now.
    fn source(&self, holder: Holder) -> Option<Source> {
        let leaf = self.valid_leaf(holder);
        let is_due = leaf.is_none_or(|it| self.needs_renewal(holder, it));
        let own = |ca: &Credential| Source::Own {
            ca: ca.certificate.fingerprint.clone(),
            names: self.names(holder),
        };
        // The certificate that the manifest asks for, and true if nobody can be surprised by it.
        let wanted = match &self.spec.tls.issuer {
            None => self.store.ca.all.last().and_then(|ca| {
                let stays = leaf.is_some_and(|it| it.is_from(&ca.certificate));
                (is_due || !stays).then(|| (own(ca), stays || self.is_known(&ca.certificate)))
            }),
            Some(_) => self
                .offer(holder)
                .filter(|it| Some(&it.leaf) != leaf)
                .map(|offer| {
                    let stays = leaf.is_some_and(|it| self.store.have_same_ca(it, &offer.leaf));
                    let is_known = |ca: &Certificate| offer.leaf.is_from(ca) && self.is_known(ca);
                    (
                        Source::CertManager,
                        stays || offer.trust.iter().any(is_known),
                    )
                }),
        };
        // No client can connect yet, so none needs a stand-in, whose CA would go without a grace
        // period.
        if holder == Holder::Client
            && leaf.is_none()
            && self.spec.tls.stage.clients == Clients::Plain
        {
            return wanted.map(|(source, _)| source);
        }
        let is_urgent = leaf.is_none_or(|it| self.left(it) < self.lifetime_of(it) / 4);
        match (wanted, self.ca_in_use(leaf).filter(|_| is_due)) {
            (Some((source, true)), _) => Some(source),
            (_, Some(ca)) => Some(own(ca)),
            (Some((source, false)), None) if is_urgent => Some(source),
            (_, None) => None,
        }
    }

    /// The operator's CA that can stand in while the wanted one is not known to all: that of
    /// `leaf`, or of any other certificate, or the oldest if all are lost. It must last twice as
    /// long as what is left of `leaf`, or a whole lifetime.
    fn ca_in_use(&self, leaf: Option<&Credential>) -> Option<&Credential> {
        let example = leaf.or_else(|| self.leaves().find(|it| self.is_trusted(it)));
        let lifetime = seconds(self.spec.tls.certificate_lifetime);
        let needed = leaf.map_or(1, |it| lifetime.min(2 * self.left(it)));
        let mut own = self.store.ca.all.iter();
        own.find(|ca| {
            example.is_none_or(|it| it.is_from(&ca.certificate)) && self.left(ca) >= needed
        })
    }

    fn needs_renewal(&self, holder: Holder, leaf: &Credential) -> bool {
        let tls = &self.spec.tls;
        let done = match holder {
            Holder::Client => &self.store.client.renewed_at,
            Holder::Member(_) | Holder::Operator => &self.store.members.renewed_at,
        };
        let is_asked =
            tls.certificates_renewed_at.is_some() && tls.certificates_renewed_at != *done;
        // The clock was ahead, or is behind now. A CA is not replaced for that, because its grace
        // period would be wrong, too.
        let is_early = leaf.certificate.not_before > self.now;
        // cert-manager renews by itself when it is asked for other names.
        let lacks_name = tls.issuer.is_none() && self.lacks_name(holder, leaf);
        is_asked || is_early || lacks_name || self.is_due(leaf, tls.certificate_lifetime)
    }

    fn lacks_name(&self, holder: Holder, leaf: &Credential) -> bool {
        let named = BTreeSet::from_iter(&leaf.certificate.names);
        self.names(holder).iter().any(|name| !named.contains(name))
    }

    /// The names for a holder's next certificate.
    fn names(&self, holder: Holder) -> Vec<String> {
        match (holder.id(), self.holders[&holder].split_at_checked(1)) {
            (Some(id), Some((own, shared))) => {
                [own, &self.member_services.names(id), shared].concat()
            }
            _ => Vec::new(),
        }
    }

    /// True if half of the lifetime is over, or if the manifest has shortened it a lot.
    fn is_due(&self, credential: &Credential, lifetime: Duration) -> bool {
        let lifetime = seconds(lifetime);
        !(lifetime / 2..=lifetime * 2).contains(&self.left(credential))
    }

    /// True if all members and sites have reported that they trust a CA, and the clients have had
    /// their time to do so.
    fn is_known(&self, ca: &Certificate) -> bool {
        let trusts = |_, loaded: &Loaded| loaded.trusted.contains(&ca.fingerprint);
        let clients_have_it = !self.has_clients() || self.store.client.trust.contains(ca);
        self.unconfirmed(trusts).is_empty()
            && self.sites_are_current
            && clients_have_it
            && self.grace_ends(Phase::TrustingBoth).is_none()
    }

    fn phase(&self) -> Option<Phase> {
        let wanted = self.wanted_cas();
        let has_moved = |leaf: &Credential| wanted.iter().any(|ca| leaf.is_from(ca));
        let trust = fingerprints(&self.store.members.trust);
        if wanted.is_empty() {
            None
        } else if self.old_cas().next().is_none() {
            let mut loaded = self
                .users
                .values()
                .flat_map(|it| *it)
                .flat_map(|it| &it.trusted);
            loaded
                .any(|ca| !trust.contains(ca))
                .then_some(Phase::DroppingOld)
        } else if !self.leaves().all(has_moved) {
            Some(Phase::TrustingBoth)
        } else if self
            .unconfirmed(|id, it| self.is_current(id, it))
            .is_empty()
            && self.grace_ends(Phase::ReplacingCertificates).is_none()
        {
            Some(Phase::DroppingOld)
        } else {
            Some(Phase::ReplacingCertificates)
        }
    }

    fn waits_for(&self, phase: Option<Phase>) -> Option<Awaited> {
        // cert-manager renews a certificate when a third of its life is left.
        let is_fresh = |it: &Offer| self.left(&it.leaf) > self.span(&it.leaf) / 3;
        let late = self.holders.keys().copied();
        let late: Vec<Holder> = late
            .filter(|it| {
                self.store.unanswered.contains(it) || !self.offer(*it).is_some_and(is_fresh)
            })
            .collect();
        if self.spec.tls.issuer.is_some() && !late.is_empty() {
            return Some(Awaited::CertManager(late));
        }
        let left_out = self.spec.tls.issuer.as_ref().map(|_| self.orders().1);
        if let Some(ids) = left_out.filter(|it| !it.is_empty()) {
            return Some(Awaited::Room(ids));
        }
        let mut behind = self.unconfirmed(|id, it| self.is_current(id, it));
        // Silence only matters to a change of the CA. Apache's servers never report their
        // certificates.
        behind.retain(|id| phase.is_some() || !self.users[id].is_empty());
        (!behind.is_empty()).then_some(Awaited::Members(behind))
    }

    /// The end of the time that clients get in a phase; `None` if it is over, or if no client can
    /// be using TLS.
    fn grace_ends(&self, phase: Phase) -> Option<i64> {
        let (tls, client) = (&self.spec.tls, &self.store.client);
        let since = match phase {
            Phase::TrustingBoth => client.trusted_at,
            Phase::ReplacingCertificates => client.moved_at,
            Phase::DroppingOld => return None,
        };
        let end = since
            .unwrap_or(self.now)
            .saturating_add(seconds(tls.client_grace));
        (self.has_clients() && end > self.now).then_some(end)
    }

    /// True if clients may be using TLS, or are about to and may have loaded a certificate of an
    /// old CA.
    fn has_clients(&self) -> bool {
        let (tls, client) = (&self.spec.tls, &self.store.client);
        let is_old = |leaf: &Credential| self.old_cas().any(|ca| leaf.is_from(ca));
        let has_old = client.leaf.as_ref().is_some_and(is_old);
        let had_old = client.moved_at > client.trusted_at;
        tls.stage.clients != Clients::Plain || tls.is_used_by_clients() && (has_old || had_old)
    }

    /// The members that have not reported something.
    fn unconfirmed(&self, holds: impl Fn(ServerId, &Loaded) -> bool) -> Vec<ServerId> {
        let confirms = |id: ServerId, report: &[Loaded]| {
            !report.is_empty() && report.iter().all(|it| holds(id, it))
        };
        let others = self
            .users
            .iter()
            .filter(|(id, report)| !confirms(**id, report));
        others.map(|(id, _)| *id).collect()
    }

    /// True if a member uses exactly what is stored for it.
    fn is_current(&self, id: ServerId, loaded: &Loaded) -> bool {
        let leaf = self.store.leaf(Holder::Member(id));
        leaf.is_some_and(|it| it.certificate.fingerprint == loaded.own)
            && loaded
                .trusted
                .iter()
                .eq(&fingerprints(&self.store.members.trust))
    }

    /// The CAs that certificates are to come from. Empty until cert-manager has issued one.
    fn wanted_cas(&self) -> Vec<&Certificate> {
        if self.spec.tls.issuer.is_none() {
            return Vec::from_iter(self.store.ca.all.last().map(|it| &it.certificate));
        }
        let offers = self.holders.keys().filter_map(|it| self.offer(*it));
        offers.flat_map(|it| &it.trust).collect()
    }

    fn old_cas(&self) -> impl Iterator<Item = &Certificate> {
        let wanted = self.wanted_cas();
        let trust = self.store.members.trust.iter();
        trust.filter(move |ca| !wanted.is_empty() && !wanted.contains(ca))
    }

    fn leaves(&self) -> impl Iterator<Item = &Credential> {
        self.holders.keys().filter_map(|it| self.store.leaf(*it))
    }

    fn valid_leaf(&self, holder: Holder) -> Option<&Credential> {
        let leaf = self.store.leaf(holder).filter(|it| self.fits(holder, it))?;
        self.is_trusted(leaf).then_some(leaf)
    }

    fn is_trusted(&self, leaf: &Credential) -> bool {
        self.store.members.trust.iter().any(|ca| leaf.is_from(ca))
    }

    fn offer(&self, holder: Holder) -> Option<&Offer> {
        self.store
            .offers
            .get(&holder)
            .filter(|it| self.fits(holder, &it.leaf))
    }

    /// True if a certificate has not expired, has its holder's names, and could not pass for
    /// another member.
    fn fits(&self, holder: Holder, leaf: &Credential) -> bool {
        let (names, own) = (&leaf.certificate.names, &self.holders[&holder]);
        let is_anothers = |name: &String| self.hosts.contains(name) && !own.contains(name);
        self.left(leaf) > 0
            && own.iter().all(|it| names.contains(it))
            && !names.iter().any(is_anothers)
    }

    fn left(&self, credential: &Credential) -> i64 {
        self.store.end_of(credential) - self.now
    }

    fn span(&self, leaf: &Credential) -> i64 {
        self.store.end_of(leaf) - leaf.certificate.not_before
    }

    /// An issuer may grant less than the manifest asks for.
    fn lifetime_of(&self, leaf: &Credential) -> i64 {
        let granted = self.span(leaf) - backdating(self.spec, &leaf.certificate);
        granted.min(seconds(self.spec.tls.certificate_lifetime))
    }
}

/// True if a change of the CA must wait for a member's report. A pod without a node has loaded
/// nothing. No quorum needs an observer that is down, and it loads the current files when it is
/// back. One that has just started, or whose pod is ready, may only have lost its answer.
fn must_confirm(member: &Member, votes: bool) -> bool {
    let uses_tls = member.may_run() && member.stages.iter().any(|it| it.has_tls());
    let has_no_node = member.pod.name.is_some() && member.pod.node.is_none();
    let may_serve = member.answer.is_some() || member.is_unheard() || member.pod.is_joining;
    let is_needed = votes || member.role == Role::Voter;
    !member.retired && uses_tls && (may_serve || is_needed && !has_no_node)
}

/// The holders that need a certificate. A member's names begin with its own host. Clients get none.
fn holders(
    spec: &ValidSpec,
    store: &Store,
    observed: &Observed,
    services: &[String],
) -> BTreeMap<Holder, Vec<String>> {
    let mut holders = BTreeMap::new();
    let needs_one = |it: &Member| spec.tls.is_used() && (!it.retired || it.may_run());
    for (id, member) in observed.members.iter().filter(|(_, it)| needs_one(it)) {
        let (holder, own) = (Holder::Member(*id), &member.address);
        // If the cluster's domain has changed, the others know it by its old name until the
        // membership is updated.
        let known: Vec<&String> = match &observed.committed {
            Some(committed) => Vec::from_iter(committed.servers.get(id).map(|it| &it.address.host)),
            None => store
                .leaf(holder)
                .into_iter()
                .flat_map(|it| &it.certificate.names)
                .collect(),
        };
        let is_alias = |host: &&String| {
            let host = (*host).clone();
            host != own.host
                && own.is_same_place(&Address {
                    host,
                    ..own.clone()
                })
        };
        let names = std::iter::once(&own.host).chain(known.into_iter().filter(is_alias));
        let services = services
            .iter()
            .chain(&spec.outside.names)
            .map(|it| it.replace(zoo::network::ID, &id.to_string()));
        holders.insert(holder, names.cloned().chain(services).collect());
    }
    if spec.tls.is_used_by_clients() {
        holders.extend([Holder::Operator, Holder::Client].map(|it| (it, Vec::new())));
    }
    holders
}

/// Sorted, and each once.
fn fingerprints<'a>(cas: impl IntoIterator<Item = &'a Certificate>) -> Vec<String> {
    let all: BTreeSet<&String> = cas.into_iter().map(|it| &it.fingerprint).collect();
    all.into_iter().cloned().collect()
}

fn seconds(duration: Duration) -> i64 {
    duration.as_secs().cast_signed()
}
