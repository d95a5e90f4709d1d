//! Access control lists (ACLs): the permission check, the schemes, and the cleanup of lists that
//! clients send (docs/internals/protocol.md §2.6).

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use sha1::{Digest as _, Sha1};
use zoo::network::Network;

use crate::limits;
use crate::proto::data::{Acl, AclList, Id};

/// The name of the super user, who passes every check.
pub const SUPER: &str = "super";

/// The scheme of [`any_sasl_id`]. Clients never see it.
pub(crate) const ANY_SASL: &str = "sasl-any";

/// The scheme of [`digest_user`]. No connection has it.
const DIGEST_USER: &str = "digest-user";

/// Up to this number of identities, or of entries in an ACL, all pairs are compared. Hardly any
/// client has more.
const FEW_IDENTITIES: usize = 4;

/// True if a caller with `ids` has one of the permission bits in `wanted` on a node with this ACL.
#[must_use]
pub fn permits(acl: &[Acl], wanted: i32, ids: &[Id]) -> bool {
    if acl.is_empty() || ids.iter().any(|id| id.scheme == SUPER) {
        return true;
    }
    let mut entries = acl.iter().filter(|entry| entry.perms & wanted != 0);
    if ids.len().min(acl.len()) <= FEW_IDENTITIES {
        return entries
            .any(|entry| is_world(&entry.id) || ids.iter().any(|id| matches(&entry.id, id)));
    }
    // Comparing a thousand long entries with each of many long identities would take milliseconds.
    let mut sorted: Vec<_> = ids.iter().map(end_first).collect();
    sorted.sort_unstable();
    let others: Vec<_> = ids.iter().filter(|id| id.scheme != "digest").collect();
    let users: Vec<_> = ids.iter().filter(|id| id.scheme == DIGEST_USER).collect();
    entries.any(|Acl { id: entry, .. }| match entry.scheme.as_str() {
        "digest" | "x509" => {
            sorted.binary_search(&end_first(entry)).is_ok()
                || users.iter().any(|id| matches(entry, id))
        }
        _ => is_world(entry) || others.iter().any(|id| matches(entry, id)),
    })
}

/// Remembers the checks made for one request, by caller and ACL. A request can ask tens of
/// thousands of times about the same ACL, an ACL can have a thousand entries, and a caller can have
/// many identities.
#[derive(Debug)]
pub(crate) struct CheckedAcls<W> {
    answers: BTreeMap<(W, usize), Answer>,
    /// The work that is still allowed; see [`limits::ACL_CHECKED_ENTRIES`].
    entries: usize,
}

/// Keeps the ACL alive, because its address is the key and must not be reused.
type Answer = (AclList, bool);

impl<W: Ord> CheckedAcls<W> {
    /// Allows `scale` times the usual work.
    pub(crate) fn new(scale: usize) -> Self {
        Self {
            answers: BTreeMap::new(),
            entries: limits::ACL_CHECKED_ENTRIES.saturating_mul(scale),
        }
    }

    /// True if the request may cause no more checks.
    pub(crate) fn is_at_limit(&self) -> bool {
        self.entries == 0
    }

    /// Like [`permits`], but remembers the answer. `who` must differ whenever `wanted` or the
    /// identities do.
    pub(crate) fn permits<I: AsRef<[Id]>>(
        &mut self,
        who: W,
        acl: &AclList,
        wanted: i32,
        ids: impl FnOnce() -> I,
    ) -> bool {
        if acl.len() <= FEW_IDENTITIES && world_perms(acl) & wanted != 0 {
            return true;
        }
        let checked = self.answers.entry((who, acl.as_ptr().addr()));
        let answer = checked.or_insert_with(|| {
            let ids = ids();
            let cost = |Acl { id, .. }: &Acl| {
                1 + usize::from(id.scheme == "ip") + id.id.len() / limits::LONG_TEXT_BYTES
            };
            let work = acl.iter().map(cost).sum::<usize>() + ids.as_ref().len();
            self.entries = self.entries.saturating_sub(work);
            (acl.clone(), permits(acl, wanted, ids.as_ref()))
        });
        answer.1
    }
}

/// The permission bits that an ACL gives to everyone.
#[must_use]
pub fn world_perms(acl: &[Acl]) -> i32 {
    let open = acl.iter().filter(|entry| is_world(&entry.id));
    open.fold(0, |perms, entry| perms | entry.perms)
}

/// The reason why an ACL is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It is empty, or an entry is malformed or stands for nobody.
    Invalid,
    /// It is too long, counting the identities that replace `auth`.
    TooLong,
}

/// Turns the ACL that a client sent into the one to store: drops duplicates, replaces `auth` by the
/// caller's identities, and checks that every scheme is known and every id well formed. `room` is
/// the number of bytes that `auth` may still add.
pub fn fix_up(acl: &[Acl], ids: &[Id], room: &mut usize) -> Result<Vec<Acl>, Refusal> {
    fix_up_scaled(1, acl, ids, room)
}

/// The same for an ACL that may have `scale` times the usual entries.
pub(crate) fn fix_up_scaled(
    scale: usize,
    acl: &[Acl],
    ids: &[Id],
    room: &mut usize,
) -> Result<Vec<Acl>, Refusal> {
    let (mut seen, mut fixed) = (BTreeSet::new(), Vec::new());
    for entry in acl {
        if !seen.insert(entry) {
            continue;
        }
        match entry.id.scheme.as_str() {
            "world" if entry.id.id == "anyone" => fixed.push(entry.clone()),
            "auth" => {
                let before = fixed.len();
                for id in ids.iter().filter(|id| is_authenticated(&id.scheme)) {
                    *room = room.checked_sub(id.encoded_len()).ok_or(Refusal::TooLong)?;
                    fixed.push(Acl {
                        perms: entry.perms,
                        id: id.clone(),
                    });
                }
                if fixed.len() == before {
                    return Err(Refusal::Invalid);
                }
            }
            _ if is_well_formed(&entry.id) => fixed.push(entry.clone()),
            _ => return Err(Refusal::Invalid),
        }
        if fixed.len() > scale * limits::ACL_ENTRIES {
            return Err(Refusal::TooLong);
        }
    }
    if fixed.is_empty() {
        Err(Refusal::Invalid)
    } else {
        Ok(fixed)
    }
}

/// The ACL as `getACL` shows it to a caller without ADMIN: with the digests hidden.
#[must_use]
pub fn masked(acl: &[Acl]) -> Vec<Acl> {
    let mask = |entry: &Acl| {
        let mut entry = entry.clone();
        if entry.id.scheme == "digest" {
            let user = entry.id.id.split(':').next().unwrap_or_default();
            entry.id.id = format!("{user}:x");
        }
        entry
    };
    acl.iter().map(mask).collect()
}

/// The stored form of the credential `user:password`, with the usual hash.
#[must_use]
pub fn digest_id(credential: &str) -> String {
    DigestScheme::default().id(credential)
}

/// The identity that passes every check.
#[must_use]
pub fn super_id() -> Id {
    Id {
        scheme: SUPER.into(),
        id: String::new(),
    }
}

/// The identity that `letAnySaslUserDoX` adds for each SASL user. It matches `sasl:NAME`, but
/// `auth` does not stand for it.
#[must_use]
pub fn any_sasl_id(name: &str) -> Id {
    Id {
        scheme: ANY_SASL.into(),
        id: name.into(),
    }
}

/// The identity that matches all entries for the user of a `digest`, whatever their password.
pub(super) fn digest_user(id: &Id) -> Option<Id> {
    let name = id
        .id
        .split_inclusive(':')
        .next()
        .filter(|_| id.scheme == "digest")?;
    Some(Id {
        scheme: DIGEST_USER.into(),
        id: name.into(),
    })
}

/// The settings of the scheme `digest`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DigestScheme {
    /// The hash for credentials.
    pub hash: Hash,
    /// The stored form of the super user's credential, if there is one.
    pub super_digest: Option<String>,
}

/// The values of `digestAlg`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "they are the hashes of these names")]
pub enum Hash {
    #[default]
    Sha1,
    Sha256,
    Sha384,
    Sha512,
    Sha3_256,
    Sha3_384,
    Sha3_512,
}

impl DigestScheme {
    /// The identities that the credential `user:password` proves.
    #[must_use]
    pub fn authenticate(&self, credential: &[u8]) -> Vec<Id> {
        let id = self.id(&String::from_utf8_lossy(credential));
        let all_rights = (self.super_digest.as_ref() == Some(&id)).then(super_id);
        all_rights
            .into_iter()
            .chain([Id {
                scheme: "digest".into(),
                id,
            }])
            .collect()
    }

    fn id(&self, credential: &str) -> String {
        let user = credential.split(':').next().unwrap_or_default();
        let digest = match self.hash {
            Hash::Sha1 => BASE64.encode(Sha1::digest(credential)),
            Hash::Sha256 => BASE64.encode(sha2::Sha256::digest(credential)),
            Hash::Sha384 => BASE64.encode(sha2::Sha384::digest(credential)),
            Hash::Sha512 => BASE64.encode(sha2::Sha512::digest(credential)),
            Hash::Sha3_256 => BASE64.encode(sha3::Sha3_256::digest(credential)),
            Hash::Sha3_384 => BASE64.encode(sha3::Sha3_384::digest(credential)),
            Hash::Sha3_512 => BASE64.encode(sha3::Sha3_512::digest(credential)),
        };
        format!("{user}:{digest}")
    }
}

fn is_world(id: &Id) -> bool {
    id.scheme == "world" && id.id == "anyone"
}

pub(super) fn is_authenticated(scheme: &str) -> bool {
    matches!(scheme, "digest" | "sasl" | "x509")
}

/// A key for comparing identities. Those of one client can have kilobytes in common, but not the
/// hash at their end.
fn end_first(id: &Id) -> (&[u8], &Id) {
    let bytes = id.id.as_bytes();
    (&bytes[bytes.len().saturating_sub(20)..], id)
}

/// True if an ACL entry names the caller's identity.
fn matches(entry: &Id, caller: &Id) -> bool {
    if entry.scheme != caller.scheme {
        return match caller.scheme.as_str() {
            ANY_SASL => entry.scheme == "sasl" && entry.id == caller.id,
            DIGEST_USER => entry.scheme == "digest" && entry.id.starts_with(&caller.id),
            _ => false,
        };
    }
    match entry.scheme.as_str() {
        "digest" | "x509" => end_first(entry) == end_first(caller),
        "sasl" => entry.id == caller.id || caller.id == SUPER,
        "ip" => ip_matches(&entry.id, &caller.id),
        _ => false,
    }
}

/// True if an ACL may name this identity by itself, which `world` and `auth` are not.
#[must_use]
pub fn is_well_formed(id: &Id) -> bool {
    match id.scheme.as_str() {
        "digest" => {
            // Like Java's `split`, this ignores empty parts at the end.
            id.id.trim_end_matches(':').split(':').count() == 2
        }
        "ip" => Network::parse(&id.id).is_some(),
        // Both are allowed even if no client of this leader can prove them. Those of other servers
        // may, while SASL or TLS is turned on.
        "sasl" => id.id.split_once('@').is_none_or(|(name, realm)| {
            name.matches('/').count() <= 1 && !realm.contains(['/', '@'])
        }),
        "x509" => id
            .id
            .split_once('=')
            .is_some_and(|(keyword, _)| !keyword.is_empty()),
        _ => false,
    }
}

fn ip_matches(network: &str, caller: &str) -> bool {
    let both = Network::parse(network).zip(caller.parse().ok());
    both.is_some_and(|(network, caller)| network.contains(caller))
}

/// Lists that wait to be freed. One step can drop thousands of long ones, so later steps free them
/// in parts.
#[derive(Debug, Default)]
pub(crate) struct UnusedAcls(Vec<AclList>);

impl UnusedAcls {
    pub(crate) fn push(&mut self, list: AclList) {
        self.0.push(list);
    }

    /// Frees lists, up to [`limits::ACL_FREED_ENTRIES`].
    pub(crate) fn free_some(&mut self) {
        let mut freed = 0;
        while freed < limits::ACL_FREED_ENTRIES
            && let Some(list) = self.0.pop()
        {
            freed += list.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::data::perms;

    fn id(scheme: &str, id: &str) -> Id {
        Id {
            scheme: scheme.into(),
            id: id.into(),
        }
    }

    fn acl(perms: i32, scheme: &str, name: &str) -> Acl {
        Acl {
            perms,
            id: id(scheme, name),
        }
    }

    #[test]
    fn the_digest_is_the_one_that_zookeeper_stores() {
        assert_eq!(
            digest_id("super:admin"),
            "super:xQJmxLMiHGwaqBvst5y6rkB6HQs="
        );
        assert_eq!(digest_id("bob:secret"), "bob:fyVmFCwVbTJYrznoSu1koqYEYF0=");
    }

    #[test]
    fn a_check_passes_for_the_world_the_named_and_the_super_user() {
        let list = [
            acl(perms::READ, "world", "anyone"),
            acl(perms::ALL, "digest", "bob:x"),
        ];
        assert!(permits(&list, perms::READ, &[]));
        assert!(!permits(
            &list,
            perms::WRITE,
            &[id("digest", "eve:x"), id("ip", "bob:x")]
        ));
        assert!(permits(&list, perms::WRITE, &[id("digest", "bob:x")]));
        assert!(permits(&list, perms::WRITE, &[id("super", "")]));
        assert!(
            permits(&list, perms::READ | perms::ADMIN, &[]),
            "any common bit suffices"
        );
        assert!(permits(&[], perms::ADMIN, &[]));
    }

    #[test]
    fn a_check_does_not_depend_on_the_number_of_other_identities() {
        let list = [
            acl(perms::READ, "ip", "10.0.0.0/8"),
            acl(perms::WRITE, "digest", "bob:x"),
            acl(perms::READ, "digest", "eve:x"),
        ];
        let callers = [
            (id("ip", "10.1.2.3"), perms::READ),
            (id("ip", "11.1.2.3"), 0),
            (id("digest", "bob:x"), perms::WRITE),
            (id("digest", "bob"), 0),
            (digest_user(&id("digest", "bob:y")).unwrap(), perms::WRITE),
            (digest_user(&id("digest", "bo:x")).unwrap(), 0),
        ];
        for (caller, may) in callers {
            for others in [0, FEW_IDENTITIES, 60] {
                let others = (0..others).map(|n| id("digest", &format!("{n}:x")));
                let ids: Vec<Id> = others.chain([caller.clone()]).collect();
                for wanted in [perms::READ, perms::WRITE] {
                    assert_eq!(permits(&list, wanted, &ids), may == wanted, "{ids:?}");
                }
            }
        }
    }

    #[test]
    fn networks_match_by_their_leading_bits() {
        let cases = [
            ("127.0.0.0/8", "127.9.9.9", true),
            ("127.0.0.0/8", "128.0.0.1", false),
            ("10.0.0.1", "10.0.0.1", true),
            ("10.0.0.1", "10.0.0.2", false),
            ("0.0.0.0/0", "1.2.3.4", true),
            ("::1", "0:0:0:0:0:0:0:1", true),
            ("fe80::/10", "fe80:0:0:0:0:0:0:1%eth0", false),
            ("fe80::/10", "febf::1", true),
            ("::/0", "1.2.3.4", false),
            ("0127.0.+0.01", "127.0.0.1", true),
            ("::ffff:1.2.3.4", "1.2.3.4", false),
            ("1.2.3", "1.2.3.0", false),
        ];
        for (network, caller, expected) in cases {
            assert_eq!(ip_matches(network, caller), expected, "{network} {caller}");
        }
    }

    #[test]
    fn a_list_is_fixed_up_or_refused() {
        let bob = id("digest", "bob:x");
        let ids = [id("ip", "127.0.0.1"), bob.clone()];
        let open = acl(31, "world", "anyone");
        let fix_up = |list: &[Acl], ids: &[Id]| fix_up(list, ids, &mut 100);
        assert_eq!(fix_up(&[open.clone(), open.clone()], &[]), Ok(vec![open]));
        let auth = [acl(31, "auth", "ignored")];
        assert_eq!(fix_up(&auth, &ids), Ok(vec![Acl { perms: 31, id: bob }]));
        let refused = [
            vec![],
            auth.to_vec(),
            vec![acl(31, "world", "else")],
            vec![acl(31, "super", "")],
            vec![acl(31, "", "")],
            vec![acl(31, "digest", "nocolon")],
            vec![acl(31, "digest", "user:")],
            vec![acl(31, "digest", "a:b:c")],
            vec![acl(31, "sasl", "a@b@c")],
            vec![acl(31, "x509", "nobody")],
            vec![acl(31, "ip", "300.0.0.1")],
            vec![acl(31, "ip", "10.0.0.0/33")],
        ];
        for list in refused {
            assert_eq!(fix_up(&list, &ids[..1]), Err(Refusal::Invalid), "{list:?}");
        }
    }

    #[test]
    fn a_list_is_bounded_with_what_auth_stands_for() {
        let entries = |scheme, count| -> Vec<Acl> {
            let numbers = 0..count;
            numbers.map(|n| acl(n, scheme, "1.2.3.4")).collect()
        };
        let most = limits::ACL_ENTRIES as i32;
        let long = |list: &[Acl], ids: &[Id], mut room| fix_up(list, ids, &mut room).is_err();
        assert!(!long(&entries("ip", most), &[], 0));
        assert!(long(&entries("ip", most + 1), &[], 0));
        let two = [id("digest", "a:b"), id("digest", "c:d")];
        assert!(!long(&entries("auth", most / 2), &two, usize::MAX));
        assert!(long(&entries("auth", most / 2 + 1), &two, usize::MAX));
        let bytes = 10 * two.iter().map(Id::encoded_len).sum::<usize>();
        assert!(!long(&entries("auth", 10), &two, bytes));
        assert!(long(&entries("auth", 10), &two, bytes - 1));
    }

    #[test]
    fn digests_are_masked_and_nothing_else() {
        let list = [acl(31, "digest", "bob:fyV="), acl(1, "ip", "::1")];
        assert_eq!(
            masked(&list),
            [acl(31, "digest", "bob:x"), acl(1, "ip", "::1")]
        );
    }

    #[test]
    fn the_super_digest_gives_the_super_identity() {
        let digest = digest_id("super:test");
        let scheme = DigestScheme {
            super_digest: Some(digest.clone()),
            ..Default::default()
        };
        assert_eq!(
            scheme.authenticate(b"super:test"),
            [id("super", ""), id("digest", &digest)]
        );
        assert_eq!(scheme.authenticate(b"a:b").len(), 1);
    }
}
