//! Checks `docs/reference/configuration.md` and the end of `docs/reference/metrics.md` against the
//! server's own tables. `UPDATE_EXPECT=1` rewrites them.

use std::fmt::Write as _;

use expect_test::expect_file;
use node::config::CounterNames;
use node::metrics::table::TABLE;
use zoo::keys::{FAMILIES, KEYS, Key, Support};

#[test]
fn the_table_of_metrics_is_fresh() {
    const HEADING: &str = "| metric of a server | type | meaning |\n|---|---|---|\n";
    let file = expect_file!["../../docs/reference/metrics.md"];
    let old = file.data();
    let (before, _) = old.split_once(HEADING).expect("the table is there");
    let mut text = format!("{before}{HEADING}");
    for metric in TABLE {
        let name = &metric.names(CounterNames::Bare)[0];
        row(
            &mut text,
            &format!("`{name}` | {}", metric.type_name()),
            metric.help,
        );
    }
    file.assert_eq(&text);
}

#[test]
fn the_table_of_keys_is_fresh() {
    let mut text = INTRODUCTION.to_owned();
    section(&mut text, USED, |support| support == Support::Used);
    assert!(
        KEYS.iter().all(|key| key.support != Support::NotYet),
        "a key needs an effect or a reason"
    );
    section(&mut text, REFUSED, |support| support == Support::Refused);
    text.push_str(NEVER);
    let fixed = KEYS.iter().filter_map(|key| match key.support {
        Support::Never(why) => Some((key.name.into(), format!("{} | {why}", key.default))),
        _ => None,
    });
    grouped_rows(&mut text, fixed);
    text.push_str(MEANINGLESS);
    let meaningless = KEYS.iter().filter_map(|key| match key.support {
        Support::Meaningless(why) => Some((key.name.into(), why.into())),
        _ => None,
    });
    grouped_rows(&mut text, meaningless);
    text.push_str(FAMILIES_INTRODUCTION);
    let families = FAMILIES.iter().map(|(prefix, support)| {
        let outcome = match support {
            Support::Used => "used",
            Support::NotYet => panic!("{prefix} needs an effect or a reason"),
            Support::Refused => {
                "a warning, or an error for a mistyped key that asks for protection"
            }
            Support::Never(why) | Support::Meaningless(why) => why,
        };
        (format!("{prefix}…"), outcome.into())
    });
    grouped_rows(&mut text, families);
    expect_file!["../../docs/reference/configuration.md"].assert_eq(&text);
}

fn section(text: &mut String, introduction: &str, belongs: impl Fn(Support) -> bool) {
    text.push_str(introduction);
    text.push_str("\n| key | default | allowed | meaning |\n|---|---|---|---|\n");
    for key in KEYS.iter().filter(|key| belongs(key.support)) {
        let Key {
            name,
            default,
            unit,
            allowed,
            meaning,
            support: _,
        } = key;
        let default = if default.is_empty() {
            String::new()
        } else {
            format!("`{default}`")
        };
        // The section's introduction says both once.
        let allowed = allowed.describe(unit).replace("a whole number of ", "");
        let allowed = allowed.replace(&format!(" to {}", i32::MAX), "");
        writeln!(text, "| `{name}` | {default} | {allowed} | {meaning} |")
            .expect("a string takes everything");
    }
}

/// Keys that have the same to say share a row, in the place of the first one.
fn grouped_rows(text: &mut String, keys: impl Iterator<Item = (String, String)>) {
    let mut rows: Vec<(Vec<String>, String)> = Vec::new();
    for (key, said) in keys {
        let key = format!("`{key}`");
        match rows.iter_mut().find(|(_, other)| *other == said) {
            Some((keys, _)) => keys.push(key),
            None => rows.push((vec![key], said)),
        }
    }
    for (keys, said) in rows {
        row(text, &keys.join(", "), &said);
    }
}

fn row(text: &mut String, first: &str, second: &str) {
    writeln!(text, "| {first} | {second} |").expect("a string takes everything");
}

const INTRODUCTION: &str = "\
# Configuration: every key of `zoo.cfg`

A test makes this page from `node/zoo/src/keys.rs`. `UPDATE_EXPECT=1 cargo test -p node is_fresh` writes it anew.

`zoo.cfg` is a Java properties file: `=`, `:` or a blank between key and value, `#` at the start of a comment line. Each key may be
written with or without `zookeeper.` before it, so what Apache takes as a Java system property stands in the file too.
The encoding is ISO 8859-1, with `\\uXXXX` for other characters. UTF-16 with a byte order mark, a mark of UTF-8 and all line ends are read too, also in the
dynamic file and in `myid`.

The membership is not in the tables: `server.N=host:2888:3888[:participant|:observer][;[address:]2181]`, `group.N=a:b:c`
and `weight.N=n`, in `zoo.cfg` or in the file that `dynamicConfigFile` names. With `serve ZOO_CFG --home DIR` the server keeps
it in `DIR/conf`, see [the server](server.md#read-only-zoocfg).

## What causes a warning

Where Apache 3.9 starts, this server starts and means the same ([differences](compatibility.md#configuration)). It warns where Apache
is silent, and says what counts. The operator is stricter: a new manifest must keep to the tables below.

| in the file | what counts |
|---|---|
| an unknown key | nothing; the warning suggests a key |
| a key or a server line twice | the last one |
| a word other than `true` or `false` | `false`; for `admin.enableServer`, `true` unless it is `no`, `off` or `0` |
| a number below the least, where that has a meaning: `autopurge.snapRetainCount=2`, `maxClientCnxns=-1` | the least |
| another value that is not allowed: `preAllocSize=64M`, `skipACL=true` | the default |
| a comment or quotes in a text | all of it, as the value |
| a key of an unused feature: `ssl.crl` without TLS, `oraclePath` without an ensemble | nothing |

## What stops a start

All causes are reported at once, with file and line, and the exit code is 2. As with Apache, these are:

- a missing `dataDir`, a broken server list, a wrong `myid`, or keys that contradict each other;
- a value without a meaning for `clientPort`, `secureClientPort`, `tickTime`, `initLimit`, `syncLimit`, `minSessionTimeout`,
  `maxSessionTimeout`, `maxClientCnxns`, `peerType`, `syncEnabled`, `electionAlg`, `quorumListenOnAllIPs`, `standaloneEnabled`,
  `reconfigEnabled`, `sslQuorum`, `portUnification`, `autopurge.snapRetainCount`, `autopurge.purgeInterval`,
  `quorum.auth.enableSasl`, `quorum.auth.learnerRequireSasl` or `quorum.auth.serverRequireSasl`.

Apache may start in the following cases, and this server does not. `ssl.` also stands for `ssl.quorum.`.

| cause | keys |
|---|---|
| Protection that this server lacks | `ssl.crl`, `ssl.ocsp`, `ssl.authProvider`, `ssl.context.supplier.class`, `oraclePath`; another `DigestAuthenticationProvider.digestAlg` |
| Protection without what it needs | TLS without usable stores, versions or suites; SASL without a usable JAAS file, or with a wrong rule in `security.auth_to_local`; a short or unreadable secret; `admin.needClientAuth` without `admin.forceHttps`; `client.plainFrom` without `client.portUnification` |
| A wrong value that seems to ask for protection, such as `yes` for `true` | `sessionRequireClientSASLAuth`, `sasl.bindSessions`, `confinement`, `standby`, `enforce.auth.enabled`, `admin.forceHttps`, `admin.needClientAuth`, `ssl.protocol`, `ssl.hostnameVerification`, `ssl.clientHostnameVerification`, `metricsProvider.httpsPort`, `metricsProvider.ssl.need.client.auth`, `quorum.allowFrom`, `client.plainFrom`, `sites` |
| A mistyped key that asks for protection, without the right one beside it | in the [families](#families) of TLS and SASL, such as `quorum.auth.enableSASL=true` |
| Signs of a file that was cut off | a standalone server without any client port; a dynamic file that is empty or fails its checksum (exit code 3) |
";

const USED: &str = "
## Used

An amount is a whole number, and at most 2147483647 unless its row says otherwise.
";

const REFUSED: &str = "
## Refused

This server has no oracle. Going on without it would be unsafe, so asking for one is an error in an ensemble.
";

const NEVER: &str = "
## Fixed

Another value [stops the start](#what-stops-a-start) if it asks for more protection. Otherwise it causes a warning.

| key | value | why |
|---|---|---|
";

const MEANINGLESS: &str = "
## Without a meaning here

These have no effect, and cause a note in the log.

| key | why |
|---|---|
";

const FAMILIES_INTRODUCTION: &str = "
## Families

Keys that are not listed and begin like this:

| keys | here |
|---|---|
";
