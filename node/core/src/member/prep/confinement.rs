//! Confinement of writes. The rule itself is in
//! [`replica::confinement`](crate::replica::confinement).

use super::Check;
use crate::proto::client::{CreateRequest, Request};
use crate::proto::code::ErrorCode;
use crate::proto::txn::Txn;
use crate::replica::Replica;
use crate::replica::confinement::Grants;
use crate::replica::grant::{Grant, is_grant};
use crate::zxid::Zxid;

/// The grants after the last proposal that changes one. So no write follows the end of its grant in
/// the history.
#[derive(Debug, Default)]
pub(super) struct ProposedGrants(Option<(Zxid, Grants)>);

impl ProposedGrants {
    /// The grants once all proposals are applied; `None` without confinement.
    #[inline]
    pub(super) fn get<'a>(&'a self, replica: &'a Replica) -> Option<&'a Grants> {
        match &self.0 {
            Some((zxid, grants)) if *zxid > replica.last_zxid() && !mutant!(GrantsLag) => {
                Some(grants)
            }
            _ => replica.grants(),
        }
    }

    #[inline]
    pub(super) fn note(&mut self, replica: &Replica, zxid: Zxid, txn: &Txn) {
        if let Some(grants) = self.get(replica).and_then(|it| it.after(txn)) {
            self.0 = Some((zxid, grants));
        }
    }
}

impl Check<'_> {
    /// Refuses an operation that is out of its client's reach, and a grant with a mistake.
    pub(super) fn admit(&self, op: &Request) -> Result<(), ErrorCode> {
        self.reach
            .admit_write(op.path().ok_or(ErrorCode::UNIMPLEMENTED)?)?;
        match op {
            Request::Create(CreateRequest { path, data, .. })
            | Request::SetData { path, data, .. }
                if is_grant(path) && Grant::parse(data.as_deref()).is_malformed =>
            {
                Err(ErrorCode::BAD_ARGUMENTS)
            }
            _ => Ok(()),
        }
    }
}
