//! The language of Apache's `zkCli.sh`, as far as scripts use it: its lines, and the texts in which
//! it answers.

use std::collections::BTreeMap;
use std::str::FromStr;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use node_client::{Acl, Error, ErrorCode, Id, Stat, perms};

/// The commands with their syntax, which is also what [`Call::parse`] goes by.
pub(super) const COMMANDS: [(&str, &str); 15] = [
    ("addauth", "scheme auth"),
    ("config", "[-s]"),
    ("create", "[-s] [-e] [-c] [-t ttl] path [data] [acl]"),
    ("delete", "[-v version] path"),
    ("deleteall", "path [-b size]"),
    ("get", "[-s] path"),
    ("getAcl", "[-s] path"),
    ("getAllChildrenNumber", "path"),
    ("ls", "[-s] [-R] path"),
    (
        "reconfig",
        "[-s] [-v version] [-members list] [-add list] [-remove ids]",
    ),
    ("set", "path data [-s] [-v version]"),
    ("setAcl", "[-s] [-v version] [-R] path acl"),
    ("stat", "path"),
    ("sync", "path"),
    ("whoami", ""),
];

/// A command with all the arguments that it needs.
pub(super) struct Call<'a> {
    pub(super) name: &'a str,
    pub(super) arguments: Vec<&'a str>,
    pub(super) flags: BTreeMap<&'a str, &'a str>,
}

impl<'a> Call<'a> {
    pub(super) fn parse(name: &'a str, syntax: &str, words: &[&'a str]) -> Result<Self> {
        let (mut arguments, mut flags) = (Vec::new(), BTreeMap::new());
        let usage = || format!("{name} {syntax}");
        let mut words = words.iter().copied();
        while let Some(word) = words.next() {
            match word.strip_prefix('-') {
                None | Some("") => arguments.push(word),
                Some("-") => arguments.extend(&mut words),
                Some(flag) if syntax.contains(&format!("[-{flag} ")) => {
                    flags.insert(flag, words.next().with_context(usage)?);
                }
                Some(letters) => {
                    for flag in letters.matches(|_| true) {
                        let is_known = syntax.contains(&format!("[-{flag}]"));
                        ensure!(is_known, "Unrecognized option: {word}\n{}", usage());
                        flags.insert(flag, "");
                    }
                }
            }
        }
        let is_needed = |word: &&str| !word.contains(['[', ']']);
        let needed = syntax.split_whitespace().filter(is_needed).count();
        ensure!(arguments.len() >= needed, usage());
        if let Some(path) = arguments.first().filter(|_| syntax.contains("path")) {
            ensure!(path.starts_with('/'), "Path must start with / character");
            let is_whole = *path == "/" || name == "create" && flags.contains_key("s");
            ensure!(
                is_whole || !path.ends_with('/'),
                "Path must not end with / character"
            );
        }
        Ok(Self {
            name,
            arguments,
            flags,
        })
    }

    pub(super) fn has(&self, flag: &str) -> bool {
        self.flags.contains_key(flag)
    }

    pub(super) fn number<T: FromStr>(&self, flag: &str) -> Result<Option<T>> {
        let wrong = |_| anyhow!("-{flag} argument must be a number");
        let text = self.flags.get(flag);
        text.map(|it| it.parse().map_err(wrong)).transpose()
    }

    /// The first argument; empty if there is none.
    pub(super) fn path(&self) -> &'a str {
        self.arguments.first().copied().unwrap_or_default()
    }
}

/// Splits a line. Quotes count only at the start of a word, so JSON without blanks needs none.
pub(super) fn words(line: &str) -> Vec<&str> {
    let (mut words, mut rest) = (Vec::new(), line.trim());
    while !rest.is_empty() {
        let quoted = ['"', '\''].map(|quote| rest.strip_prefix(quote)?.split_once(quote));
        let plain = rest.split_once([' ', '\t']).unwrap_or((rest, ""));
        let (word, after) = quoted.into_iter().flatten().next().unwrap_or(plain);
        words.push(word);
        rest = after.trim_start();
    }
    words
}

/// Reads an ACL. Apache's skips a wrong entry, which can lock people out; here it is an error.
pub(super) fn acl(text: &str) -> Result<Vec<Acl>> {
    let entry = |text: &str| {
        let (scheme, rest) = text.split_once(':').unwrap_or_default();
        let Some((id, letters)) = rest.rsplit_once(':') else {
            bail!("{text} does not have the form scheme:id:perm");
        };
        let mut perms = 0;
        for letter in letters.chars() {
            let right = perms::LETTERS.iter().find(|(known, _)| *known == letter);
            perms |= right.context(format!("Unknown perm type: {letter}"))?.1;
        }
        let (scheme, id) = (scheme.into(), id.into());
        let id = Id { scheme, id };
        Ok(Acl { perms, id })
    };
    text.split_terminator(',').map(entry).collect()
}

pub(super) fn show_acl(Acl { perms, id }: &Acl) -> String {
    let rights = perms::LETTERS.iter().filter(|(_, bit)| perms & bit != 0);
    let letters: String = rights.map(|(letter, _)| letter).collect();
    format!("'{},'{}\n: {letters}\n", id.scheme, id.id)
}

pub(super) fn show_stat(stat: &Stat) -> Result<String> {
    let time =
        |ms| jiff::Timestamp::from_millisecond(ms).map(|it| it.strftime("%a %b %d %T UTC %Y"));
    let (created, changed) = (time(stat.ctime)?, time(stat.mtime)?);
    let Stat {
        czxid,
        mzxid,
        pzxid,
        ..
    } = stat;
    Ok(format!(
        "cZxid = {czxid}\nctime = {created}\nmZxid = {mzxid}\nmtime = {changed}\npZxid = {pzxid}\ncversion = {}\ndataVersion = {}\n\
        aclVersion = {}\nephemeralOwner = {:#x}\ndataLength = {}\nnumChildren = {}\n",
        stat.cversion,
        stat.version,
        stat.aversion,
        stat.ephemeral_owner,
        stat.data_length,
        stat.num_children
    ))
}

/// Apache's words for the failures that scripts look for, and the client's own for the others.
pub(super) fn show_error(error: &Error, path: &str) -> String {
    let words = match error.code() {
        Some(ErrorCode::NO_NODE) => "Node does not exist:",
        Some(ErrorCode::NODE_EXISTS) => "Node already exists:",
        Some(ErrorCode::NOT_EMPTY) => "Node not empty:",
        Some(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS) => "Ephemerals cannot have children:",
        Some(ErrorCode::NOT_READ_ONLY) => "Not a read-only call:",
        Some(ErrorCode::NO_AUTH) => "Insufficient permission :",
        Some(ErrorCode::INVALID_ACL) => "Acl is not valid :",
        Some(ErrorCode::BAD_ARGUMENTS) => "Arguments are not valid :",
        Some(ErrorCode::BAD_VERSION) => "version No is not valid :",
        Some(ErrorCode::QUOTA_EXCEEDED) => "Quota has exceeded :",
        None if !matches!(error, Error::Invalid(_)) => {
            return format!("zookeeper-node: {error}\nKeeperErrorCode = ConnectionLoss for {path}");
        }
        _ => return error.to_string(),
    };
    format!("{words} {path}")
}
