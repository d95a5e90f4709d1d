//! The text of a grant: a subtree, and the identities that may use it (docs/reference/sharing.md).

use std::collections::BTreeSet;

use crate::proto::data::Id;
use crate::replica::acl;
use crate::replica::path::{self, is_within};

/// The data of one child of [`path::GRANTS`].
#[derive(Debug, Default)]
pub(crate) struct Grant {
    pub(super) subtree: Option<String>,
    pub(super) ids: BTreeSet<Id>,
    /// True if a line means nothing. The others still count, so a mistake in an identity leaves the
    /// subtree closed.
    pub(crate) is_malformed: bool,
}

impl Grant {
    pub(crate) fn parse(data: Option<&[u8]>) -> Self {
        let text = String::from_utf8_lossy(data.unwrap_or_default());
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        let mut lines = lines.filter(|line| !line.is_empty());
        let mut grant = Self::default();
        match lines.next() {
            None | Some("-") => {}
            Some(root) if path::validate(root).is_ok() && !is_within(root, path::ZOOKEEPER) => {
                grant.subtree = Some(root.to_owned());
            }
            Some(_) => grant.is_malformed = true,
        }
        for id in lines.map(identity) {
            grant.is_malformed |= id.is_none();
            grant.ids.extend(id);
        }
        grant
    }
}

/// True if the node at this path is a grant.
#[inline]
pub(crate) fn is_grant(path: &str) -> bool {
    path.starts_with(path::GRANTS) && path::parent(path) == path::GRANTS
}

fn identity(line: &str) -> Option<Id> {
    let (scheme, name) = line.split_once(':')?;
    let id = Id {
        scheme: scheme.to_owned(),
        id: name.to_owned(),
    };
    let is_text = !name.is_empty() && !name.contains(char::REPLACEMENT_CHARACTER);
    (is_text && acl::is_authenticated(scheme) && acl::is_well_formed(&id)).then_some(id)
}
