//! The keys `standby` and `standby.promoteAt`.

use std::path::Path;

use node_core::peer::Standby;
use node_core::zxid::Zxid;
use zoo::site::SITE_DIR;

use super::Role;
use super::dynamic::bare_key;
use super::properties::Entry;
use super::values::{Values, read_file};

/// The last of both keys in a file, without a judgement of their values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Following,
    Promoted,
    /// Neither key, or both.
    Other,
}

impl Stage {
    /// The stage in a `zoo.cfg`; `None` if that cannot be read.
    pub(crate) fn in_file(path: &Path) -> Option<Self> {
        Some(Self::of(&read_file(path).ok()?))
    }

    pub(super) fn of(entries: &[Entry]) -> Self {
        let last = |key| {
            entries
                .iter()
                .rfind(|it| bare_key(it) == key)
                .map_or("", |it| it.value.trim())
        };
        match (
            last(FOLLOWS).eq_ignore_ascii_case("true"),
            last(PROMOTE_AT).is_empty(),
        ) {
            (true, true) => Self::Following,
            (false, false) => Self::Promoted,
            _ => Self::Other,
        }
    }
}

/// Reads both keys. `role` is `None` for a standalone server.
pub(super) fn read(values: &mut Values, role: Option<Role>) -> Standby {
    let (key, problem) = match (values.flag(FOLLOWS), values.text(PROMOTE_AT), role) {
        (false, ..) if values.text(SITE_DIR).is_some() => (
            SITE_DIR,
            "needs standby=true, and a list with this server as an observer; remove it for a promotion",
        ),
        (false, None, _) => return Standby::No,
        (true, None, Some(Role::Observer)) => return Standby::Following,
        (true, None, _) => (
            FOLLOWS,
            "needs a list with the source's voters, and this server as an observer",
        ),
        (true, Some(_), _) => (
            PROMOTE_AT,
            "ends the standby; remove standby=true, and list the new voters",
        ),
        (false, Some(_), None) => (
            PROMOTE_AT,
            "needs an ensemble; list the new voters, and set standaloneEnabled=false if there is only one",
        ),
        (false, Some(text), Some(_)) => match promotion(&text) {
            Some(promoted) => return promoted,
            None => (
                PROMOTE_AT,
                "must be a zxid as srvr shows it, such as 0x1000000e0",
            ),
        },
    };
    values.problem(values.line(key), format!("{key} {problem}"));
    Standby::No
}

fn promotion(text: &str) -> Option<Standby> {
    let zxid = i64::from_str_radix(text.to_ascii_lowercase().strip_prefix("0x")?, 16).ok()?;
    Standby::promoted_at(Zxid(zxid))
}

pub(super) const FOLLOWS: &str = "standby";
const PROMOTE_AT: &str = "standby.promoteAt";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promotion_needs_a_zxid_with_room_above_it() {
        assert_eq!(
            promotion("0x1000000E0"),
            Some(Standby::PromotedAt(Zxid(0x1_0000_00e0)))
        );
        for wrong in [
            "latest",
            "17",
            "0x",
            "0x-1",
            "0x7fffffff00000000",
            "0xffffffffffffffff",
        ] {
            assert_eq!(promotion(wrong), None, "{wrong}");
        }
    }
}
