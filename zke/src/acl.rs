//! An ACL as text, as zkCli writes it: `scheme:id:cdrwa,scheme:id:r`.

use anyhow::{Context, Result, bail, ensure};
use node_client::{Acl, Id, perms};
use node_core::proto::data::AclList;

/// Reads the entries of an argument.
pub(crate) fn typed(text: &str) -> Result<AclList> {
    let entries = parse(text)?;
    ensure!(
        !entries.is_empty(),
        "it is empty. Write entries like world:anyone:r"
    );
    if let Some(entry) = entries.iter().find(|entry| has_password(entry)) {
        bail!(
            "a digest is USER:HASH, not a password. Log in with --digest, and write auth::{}",
            letters(entry)
        );
    }
    Ok(entries.into())
}

/// Joins the entries of several arguments.
pub(crate) fn joined(lists: &[AclList]) -> AclList {
    lists.iter().flat_map(|it| it.iter().cloned()).collect()
}

/// Reads a list of entries. An id may hold commas and spaces, as in `x509:CN=a,O=b:r`. So these
/// only separate before a known scheme, or after an entry's rights.
pub(crate) fn parse(text: &str) -> Result<Vec<Acl>> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (at, _) in text.match_indices(SEPARATORS) {
        let next = text[at + 1..].split(':').next().unwrap_or_default();
        let is_scheme = text[at + 1..].contains(':') && SCHEMES.contains(&next);
        if is_scheme || !next.contains('=') && entry(&text[start..at]).is_ok() {
            parts.push(&text[start..at]);
            start = at + 1;
        }
    }
    parts.push(&text[start..]);
    let parts = parts.iter().map(|part| part.trim_matches(SEPARATORS));
    parts.filter(|part| !part.is_empty()).map(entry).collect()
}

/// Reads exactly one entry, whatever its id holds.
pub(crate) fn entry(text: &str) -> Result<Acl> {
    let parts = text
        .split_once(':')
        .and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once(':')?)));
    let (scheme, (id, letters)) = parts
        .context("an entry of an ACL is SCHEME:ID:RIGHTS, such as world:anyone:r or auth::cdrwa")?;
    let (letters, others) = letters.split_once('+').unwrap_or((letters, "0"));
    let mut perms: i32 = others
        .parse()
        .context("after + come further bits as a number")?;
    for letter in letters.chars() {
        let right = perms::LETTERS.iter().find(|(known, _)| *known == letter);
        perms |= right.with_context(|| format!("{letter:?} is no right: use c (create), d (delete), r (read), w (write) and a (admin)"))?.1;
    }
    let entry = Acl {
        perms,
        id: Id {
            scheme: scheme.into(),
            id: id.into(),
        },
    };
    ensure!(
        !is_masked(&entry),
        "the server has masked this digest, so nobody could log in. Read it with the right `a`"
    );
    Ok(entry)
}

/// True if a digest has a password in place of its hash. Servers take that, and then nobody can log
/// in.
pub(crate) fn has_password(entry: &Acl) -> bool {
    let hash = entry.id.id.rsplit(':').next().unwrap_or_default();
    // Only hashes of 384 bits have no padding.
    entry.id.scheme == "digest" && !hash.ends_with('=') && hash.len() != 64
}

fn show(entry: &Acl) -> String {
    format!("{}:{}:{}", entry.id.scheme, entry.id.id, letters(entry))
}

/// Servers store bits that are no right, too. Those follow as a number, so that a copy has them.
fn letters(entry: &Acl) -> String {
    let rights = perms::LETTERS
        .iter()
        .filter(|(_, bit)| entry.perms & bit != 0);
    let letters = String::from_iter(rights.map(|(letter, _)| letter));
    match entry.perms & !perms::ALL {
        0 => letters,
        others => format!("{letters}+{others}"),
    }
}

pub(crate) fn show_all(acl: &[Acl]) -> Vec<String> {
    acl.iter().map(show).collect()
}

/// True if the server has left out the hash, because the client may not change the ACL.
pub(crate) fn is_masked(entry: &Acl) -> bool {
    entry.id.scheme == "digest" && entry.id.id.ends_with(":x")
}

const SCHEMES: [&str; 6] = ["world", "auth", "digest", "sasl", "x509", "ip"];
const SEPARATORS: [char; 6] = [',', ';', ' ', '\t', '\r', '\n'];
