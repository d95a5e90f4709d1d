//! The certificate of a `ZooKeeperAccess`. It follows the ensemble's shared one for clients: it
//! trusts the same CAs, comes from the same CA, and is renewed when that one is. So it goes through
//! a change of the CA in the same phases.

use k8s_openapi::jiff::Timestamp;

use super::pem::{Credential, bundle};
use super::secrets::ClientSecret;
use super::{Files, MintError, Offer, Store, TRUST_FILE, mint};
use crate::password::new_password;
use crate::tenant::Tenant;
use crate::wanted::valid_spec::ValidSpec;

impl Store {
    /// The files that a tenant should have in place of those it `has`. `None` while there is no
    /// certificate for it. An `offer` is that of cert-manager.
    pub fn tenant_files(
        &self,
        spec: &ValidSpec,
        tenant: &Tenant,
        has: &Files,
        offer: Option<&Offer>,
        now: Timestamp,
    ) -> Result<Option<Files>, MintError> {
        let Some(shared) = &self.client.leaf else {
            return Ok(None);
        };
        let is_valid = |it: &Credential| {
            it.end(self.client.trust.iter()) > now.as_second()
                && self.client.trust.iter().any(|ca| it.is_from(ca))
        };
        let before = ClientSecret::read(has);
        let mut next = before.clone();
        next.leaf = next.leaf.filter(is_valid);
        // A Secret that was copied from another access is replaced, too.
        let edition = Some(format!(
            "{} {}",
            tenant.user(),
            shared.certificate.fingerprint
        ));
        if let Some(ca) = self
            .ca
            .all
            .iter()
            .find(|ca| shared.is_from(&ca.certificate))
        {
            if next.leaf.is_none() || next.renewed_at != edition {
                let subject = (tenant.namespace(), tenant.name());
                next.leaf = Some(mint::leaf(spec, ca, subject, &[], now)?);
                next.renewed_at = edition;
            }
        } else if let Some(offer) =
            offer.filter(|it| is_valid(&it.leaf) && self.have_same_ca(shared, &it.leaf))
        {
            next.leaf = Some(offer.leaf.clone());
        }
        if next.leaf.is_none() {
            return Ok(None);
        }
        next.follow(&self.client.trust, now.as_second());
        if next.password.is_empty() {
            next.password = new_password()?;
        }
        match next == before {
            true => Ok(Some(has.clone())),
            false => next.files().map(Some),
        }
    }

    /// The file with the CAs that clients trust, if they have TLS.
    pub fn client_trust(&self) -> Option<(String, Vec<u8>)> {
        let trust = &self.client.trust;
        (!trust.is_empty()).then(|| (TRUST_FILE.into(), bundle(trust)))
    }
}
