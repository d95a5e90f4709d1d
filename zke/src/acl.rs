//! An entry of an ACL as text, as zkCli writes it: `scheme:id:cdrwa`.

use anyhow::{Context, Result, ensure};
use node_client::{Acl, Id, perms};

pub(crate) fn parse(text: &str) -> Result<Acl> {
    let parts = text
        .split_once(':')
        .and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once(':')?)));
    let (scheme, (id, letters)) = parts
        .context("an entry of an ACL is SCHEME:ID:RIGHTS, such as world:anyone:r or auth::cdrwa")?;
    let mut perms = 0;
    for letter in letters.chars() {
        let right = RIGHTS.iter().find(|(known, _)| *known == letter);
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
    // Servers take a password in place of its hash, and then nobody can log in.
    ensure!(
        scheme != "digest" || id.ends_with('='),
        "a digest is USER:HASH, not a password. Log in with --digest, and write auth::{letters}"
    );
    Ok(entry)
}

pub(crate) fn show(entry: &Acl) -> String {
    let rights = RIGHTS.iter().filter(|(_, bit)| entry.perms & bit != 0);
    let letters: String = rights.map(|(letter, _)| letter).collect();
    format!("{}:{}:{letters}", entry.id.scheme, entry.id.id)
}

pub(crate) fn show_all(acl: &[Acl]) -> Vec<String> {
    acl.iter().map(show).collect()
}

/// True if the server has left out the hash, because the client may not change the ACL.
pub(crate) fn is_masked(entry: &Acl) -> bool {
    entry.id.scheme == "digest" && entry.id.id.ends_with(":x")
}

const RIGHTS: [(char, i32); 5] = [
    ('c', perms::CREATE),
    ('d', perms::DELETE),
    ('r', perms::READ),
    ('w', perms::WRITE),
    ('a', perms::ADMIN),
];
