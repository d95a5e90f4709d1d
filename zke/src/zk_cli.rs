//! The words of Apache's zkCli. Arguments that `zke` does not understand get a second try in its
//! own words, or are told the way.

use std::ffi::OsString;
use std::path::Path;

use anyhow::{Result, bail};
use clap::{ArgMatches, Command};

use crate::output::{self, Exit};

/// Parses the arguments, which follow the program's name. Returns `None` if they ask for help,
/// which it prints.
pub(crate) fn parse(mut command: Command, words: &[OsString]) -> Result<Option<ArgMatches>> {
    let mut matches = command.try_get_matches_from_mut(words);
    let texts: Option<Vec<_>> = words.iter().map(|word| word.to_str()).collect();
    if let Some(texts) = texts.filter(|_| matches.as_ref().is_err_and(clap::Error::use_stderr)) {
        let own = translate(&command, &texts)?;
        matches = command.try_get_matches_from_mut(own);
    }
    matches
        .map(Some)
        .or_else(|error| output::usage(&error).map(|()| None))
}

/// Explains a failure that zkCli's `-s` or `-e` may have caused. Outside of the shell, these name
/// the source.
pub(crate) fn explain(words: &[OsString]) {
    let words = Vec::from_iter(words.iter().filter_map(|word| word.to_str()));
    let is_odd = |value: &str| value.starts_with(['/', '-']) && !Path::new(value).exists();
    let is_mistaken = |pair: &[&str]| ["-s", "-e"].contains(&pair[0]) && is_odd(pair[1]);
    let has_such = |word: &&str| ["create", "get", "set", "ls"].contains(word);
    if words.windows(2).any(is_mistaken) && words.iter().any(has_such) {
        output::note(
            "-s and -e name the source. For zkCli's, use --sequential, --ephemeral or `stat`",
        );
    }
}

fn translate(known: &Command, words: &[&str]) -> Result<Vec<String>> {
    let has_source = known.get_arguments().any(|it| it.get_short() == Some('s'));
    let (mut name, mut own, mut rest) = ("", Vec::<String>::new(), words.iter().copied());
    let mut start = 0;
    while let Some(word) = rest.next() {
        let typed = format!("{name} {word}").trim_start().to_owned();
        let takes_value = |flag: &String| flag.starts_with('-') && !SWITCHES.contains(&&**flag);
        match (word, look_up(SAME, &typed), look_up(WAYS, &typed)) {
            ("-server", ..) if has_source => own.push("--source".into()),
            ("-s" | "-e", ..) if has_source => own.push(word.into()),
            _ if name.is_empty() && own.last().is_some_and(takes_value) => own.push(word.into()),
            (.., Some(way)) => {
                bail!(Exit::Usage.because(format!("`{typed}` is zkCli's. Here, use {way}")))
            }
            _ if typed == "create -t" => own.extend(rest.next().map(|ms| format!("--ttl={ms}ms"))),
            _ if typed == "ls -R" => own[start] = "find".into(),
            (_, same, None) => {
                if name.is_empty() && (same.is_some() || known.find_subcommand(word).is_some()) {
                    (name, start) = (word, own.len());
                }
                let ours = same.map_or(vec![word], |it| it.split(' ').collect());
                own.extend(ours.into_iter().map(Into::into));
            }
        }
    }
    // zkCli takes the ACL after the data.
    if let ("create", [.., path, data, last]) = (name, &mut own[..])
        && !(path == name || path.starts_with('-') || data.starts_with('-'))
        && last.matches(':').count() >= 2
    {
        last.insert_str(0, "--acl=");
    }
    Ok(own)
}

fn look_up(table: &'static str, typed: &str) -> Option<&'static str> {
    let mut rows = table.lines().filter_map(|line| line.split_once(": "));
    let row = rows.find(|(theirs, _)| theirs.split(", ").any(|it| it == typed));
    row.map(|(_, ours)| ours)
}

/// The flags before a command that take no value.
const SWITCHES: [&str; 3] = ["-y", "--yes", "--super"];

/// zkCli's commands and flags, and ours for them.
const SAME: &str = "\
delete: rm
deleteall, rmr: rm -r
getAcl, setAcl: acl
config: get /zookeeper/config
addWatch: watch -r
ls2: ls -l
setquota, listquota: quota
delquota: quota --delete
create -s: --sequential
create -e: --ephemeral
create -c: --container
set -v, delete -v: --if-version
setAcl -R: -r
setquota -n: --nodes
setquota -b: --bytes
setquota -N: --hard-nodes
setquota -B: --hard-bytes";

/// zkCli's commands and flags that have no equal, and the way to the same end.
const WAYS: &str = "\
get -s, set -s, ls -s, getAcl -s, setAcl -s, config -s: `stat PATH`
get -w, ls -w, stat -w, config -w, addWatch -m, removewatches, printwatches: `watch PATH`, perhaps with -r; Ctrl-C ends it
get -b, get -x, set -b: `get` into a pipe and `set -f`, which keep all bytes
setAcl -v: `acl PATH ENTRIES`, which has no condition
deleteall -b: `rm -r PATH`, which chooses its own batches
delquota -n, delquota -b, delquota -N, delquota -B: `quota PATH` with `none` for --nodes, --bytes, --hard-nodes or --hard-bytes
getAllChildrenNumber: `du -d 0 PATH`, which counts the node itself, too
getEphemerals: `find --ephemeral`, which lists those of all sessions
addauth, whoami: `zke --digest USER`, with the password in ZKE_PASSWORD or --password-file
sync: any command, since each one syncs first
connect, close: `zke -s HOST:PORT shell` for a new session, and `exit` to end one
redo: the arrow keys, or Ctrl-R
version: `zke --version`
reconfig, config -c: `config` to see the members. To change them, edit the ensemble's manifest, or use zkCli";
