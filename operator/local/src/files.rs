//! Writes a member's `zoo.cfg`.

use crate::certificates::{Folder, MEMBER_NAME};
use crate::folders::{MemberDir, MemberRecord};
use crate::sites::SiteFolders;
use operator_model::certificates::{CertSecret, TRUST_FILE, key_file};
use operator_model::membership::{Role, Server, ServerId};
use operator_model::wanted::desired::Desired;
use operator_model::wanted::render::{MembershipSource, Place, super_digest, zoo_cfg};
use operator_model::wanted::valid_spec::OBSERVER_PORT;
use operator_reconcile::observed::Observed;
use operator_reconcile::observed::certificates::Holder;
use operator_reconcile::observed::standby::is_standby_file;

/// The text of a member's `zoo.cfg`.
pub(crate) fn render(
    desired: &Desired,
    observed: &Observed,
    (certificates, sites): (&Folder, &SiteFolders),
    super_password: &str,
    member_dir: &MemberDir,
    id: ServerId,
    record: &MemberRecord,
) -> String {
    let (data_dir, secret) = (
        member_dir.data_dir(),
        certificates.secret(CertSecret::Members),
    );
    let (key_store, trust_store) = (
        secret.join(key_file(Holder::Member(id))),
        secret.join(TRUST_FILE),
    );
    let place = Place {
        data_dir: &data_dir.to_string_lossy(),
        log_dir: None,
        client_host: &record.address.host,
        client_port: record.address.client_port,
        metrics_port: record.metrics_port,
        super_digest: &super_digest(super_password),
        secrets_dir: None,
        key_store: &key_store.to_string_lossy(),
        trust_store: &trust_store.to_string_lossy(),
        probes_from: "",
    };
    let mut template = desired.template(record.role).clone();
    // All followers would need the same port of this machine.
    template.keys.remove(OBSERVER_PORT);
    if template.stage.has_tls() {
        // From one voter to three, the new members follow before the membership has them. Only a
        // name lets them in then.
        template.allow_from(MEMBER_NAME);
    }
    if template.keys["admin.enableServer"] != "false" {
        // All members share this machine. The system chooses a port, and the member logs it.
        template.keys.insert("admin.serverPort".into(), "0".into());
        template
            .keys
            .entry("admin.serverAddress".into())
            .or_insert(record.address.host.clone());
    }
    sites.add_keys(observed, record.role, &mut template.keys);
    let (role, list) = observed.as_standby(id, record.role, &mut template.keys);
    let source = list.map_or_else(
        || membership_source(member_dir, record, observed, id),
        MembershipSource::Servers,
    );
    zoo_cfg(&template, &place, role, &source)
}

/// Where a member gets the membership from. The list that it wrote itself is kept, because with
/// another one it might form a quorum unknown to the others. Two kinds of members cannot do that
/// and get the committed membership: those that do not vote, and those that were promoted before
/// they had written their own entry. No server starts without that entry, so it is added to its own
/// list if the committed one is unknown.
fn membership_source(
    member_dir: &MemberDir,
    record: &MemberRecord,
    observed: &Observed,
    id: ServerId,
) -> MembershipSource {
    let lists_source = member_dir
        .read_zoo_cfg()
        .is_some_and(|it| is_standby_file(&it));
    let kept = member_dir
        .kept_membership()
        .filter(|_| record.started && !lists_source);
    let mut membership = observed.known().cloned().unwrap_or_default();
    if let Some((lines, kept)) = kept {
        let committed = observed.committed.as_ref();
        let votes = committed.is_none_or(|committed| committed.role(id) == Some(Role::Voter));
        if votes && kept.role(id).is_some() {
            return MembershipSource::Kept(lines);
        }
        if committed.is_none() {
            membership = kept;
        }
    }
    // A new member that is not in the membership yet begins as an observer.
    let own = Server {
        role: Role::Observer,
        address: record.address.clone(),
    };
    membership.servers.entry(id).or_insert(own);
    if record.role == Role::Observer {
        membership = membership.for_observer(id);
    }
    MembershipSource::Servers(membership)
}
