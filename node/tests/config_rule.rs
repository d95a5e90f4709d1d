//! Where Apache starts, this server starts and means the same: with settings as people write them,
//! and files as they save them.

use std::fs;

use node::config::{Config, home};
use zoo::keys::{KEYS, Support};

const ALONE: &str = "clientPort=2181\n";
const LIMITS: &str = "initLimit=5\nsyncLimit=2\n";
const LIST: &str = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n";
const TLS: &str = "secureClientPort=2281\nssl.keyStore.location=k\nssl.trustStore.location=t\nsslQuorum=true\n\
    ssl.quorum.keyStore.location=k\nssl.quorum.trustStore.location=t\nadmin.enableServer=true\n";

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.write("myid", "1\n");
        folder
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.0.path().join(name), content).unwrap();
    }

    /// The meaning of the files, unless they are refused; and all messages.
    fn read(&self) -> (Option<Config>, String) {
        match Config::read(&self.0.path().join("zoo.cfg")) {
            Ok(mut config) => {
                config.shown.clear();
                let said = config
                    .warnings
                    .drain(..)
                    .map(|it| it.problem.text + "\n")
                    .collect();
                (Some(config), said)
            }
            Err(error) => (None, error.to_string()),
        }
    }

    fn with(&self, base: &str, lines: &str) -> (Option<Config>, String) {
        let dir = self.0.path().display();
        self.write(
            "zoo.cfg",
            format!("dataDir={dir}\n{base}{}\n", lines.replace(" & ", "\n")),
        );
        self.read()
    }
}

/// Checks rows of the form `written | meant | part of the message`. `&` separates lines of the
/// file.
fn check(base: &str, rows: &str) {
    let folder = Folder::new();
    for row in rows.trim().lines() {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let (found, said) = folder.with(base, cells[0]);
        let meant = (cells[1] != "refused").then(|| folder.with(base, cells[1]).0.unwrap());
        assert!(found == meant && said.contains(cells[2]), "{row}\n{said}");
    }
}

#[test]
fn a_value_that_is_not_allowed_means_what_it_means_to_apache() {
    let rows = "
        autopurge.snapRetainCount=2 | autopurge.snapRetainCount=3 | counts as 3
        autopurge.purgeInterval=-1 | autopurge.purgeInterval=0 | counts as 0
        maxClientCnxns=-1 | maxClientCnxns=0 | counts as 0
        snapCount=1 | snapCount=2 | counts as 2
        snapCount=${COUNT} | | variables are not replaced
        preAllocSize=64M | | counts as 65536
        jute.maxbuffer= | | has no value
        skipACL=true | skipACL=no | counts as no
        forceSync=false | forceSync=yes | counts as yes
        digest.enabled=1 | digest.enabled=false | counts as false
        enforce.auth.enabled=no | | counts as false
        admin.enableServer=false # 不需要 | | only at the start of a line
        admin.enableServer=yes | admin.enableServer=true | counts as true
        tickTime=x & tickTime=5 | tickTime=5 | this one counts
        superUser.1=a & superUser.1=b | superUser.1=b |
        clientPortAddress=[::1] | clientPortAddress=::1 |
        minSessionTimeout=0 & maxSessionTimeout=9 | minSessionTimeout=9 & maxSessionTimeout=9 |
        enforce.auth.enabled=true & enforce.auth.schemes=ip,own, | enforce.auth.enabled=true & enforce.auth.schemes=ip | own";
    check(ALONE, rows);
}

#[test]
fn the_super_user_may_have_any_name() {
    let (config, said) =
        Folder::new().with(ALONE, "DigestAuthenticationProvider.superDigest=admin:abc=");
    let digest = config.unwrap().access.digest.unwrap().super_digest;
    assert_eq!((digest.as_deref(), said.as_str()), (Some("admin:abc="), ""));
}

#[test]
fn keys_of_an_unused_feature_stop_nothing() {
    let rows = "
        quorum.auth.learner.loginContext=QuorumLearner & quorum.auth.server.loginContext=QuorumServer | | saslLoginContext?
        sslQuorum=false & ssl.quorum.hostnameVerification=false | | has no effect
        ssl.crl=true | | no port for clients uses TLS
        ssl.quorum.ocsp=true | | no port for servers uses TLS
        quorum.auth.enableSasl=true | | runs alone
        initLimit=0 | | runs alone
        security.auth_to_local=RULE:x | | cannot use SASL
        admin.serverPort=8181 | | set admin.enableServer=true
        admin.needClientAuth=true | | AdminServer is off";
    check(ALONE, rows);
}

#[test]
fn the_only_server_line_gives_the_client_port() {
    let rows = "
        standaloneEnabled=true & server.1=localhost:2888:3888;2181 | clientPort=2181 | standalone
        clientPort=5 & server.1=a:1:2;6 | clientPort=5 | standalone
        clientPort=5 & server.1=a:1:2;a:5 | clientPort=5 & clientPortAddress=a | standalone
        clientPort=5 & server.2=a:1:2;a:5 | clientPort=5 | standalone";
    check(LIMITS, rows);
}

#[test]
fn a_list_of_servers_is_read_as_by_apache() {
    let rows = "
        server.1=a:1:2 | | already set on line 5
        server.3=broken & server.3=c:1:2 | | this one counts
        server.3=c:1:2; | |
        server.3=c:1:2:;:7 | server.3=c:1:2;localhost:7 |
        group.1=1:2 & group.1=1:2:3 | group.1=1:2:3 | this one counts
        server.3=b:1:2 | server.3=b:1:2:participant | only one of them can run
        server.1=a:1:2;a:2181 & clientPortAddress=::1 | server.1=a:1:2;a:2181 & clientPortAddress=[::1] | listens on [::1]:2181
        server.1=a:1:2;2181 & clientPortAddress=localhost | refused | keep one of them
        cnxTimeout=0 | | counts as 5000
        fastleader.minNotificationInterval=70000 | fastleader.minNotificationInterval=60000 | the maximum counts";
    check(&format!("{ALONE}{LIMITS}{LIST}"), rows);
}

#[test]
fn less_protection_than_the_file_asks_for_is_refused_and_more_is_not() {
    let rows = "
        ssl.crl=true | refused | revocation
        ssl.quorum.ocsp=yes | refused | revocation
        ssl.authProvider=own | refused | Java classes
        ssl.protocol='TLSv1.3' | refused | quotes
        ssl.cipherSuites=TLS_AES_256_GCM_SHA384 | refused | did you mean ssl.ciphersuites?
        quorum.auth.enableSASL=true | refused | did you mean quorum.auth.enableSasl?
        sessionRequireClientSASLAuth=yes | refused | true or false
        admin.forceHttps=true # always | refused | start of a line
        metricsProvider.httpsPort=x | refused | whole number
        DigestAuthenticationProvider.digestAlg=MD5 | refused | one of
        oraclePath=oracle | refused | not supported
        ssl.crl=true & ssl.crl=false | | this one counts
        ssl.crl=no | | has no effect
        ssl.protocol=TLSv1.1 | | counts as TLS
        ssl.clientAuth= | | counts as need
        ssl.client.enable=true | | unknown
        quorum.auth.server.loginContext=Other | | unknown
        ssl.quorum.clientAuth=none | | could claim any id
        ssl.quorum.hostnameVerification=false | | subject alternative name";
    check(&format!("{ALONE}{LIMITS}{LIST}{TLS}"), rows);
}

#[test]
fn every_wrong_value_is_named_and_every_key_that_stops_a_start_is_in_the_manual() {
    let manual = expect_test::expect_file!["../../docs/reference/configuration.md"].data();
    let (_, refusals) = manual.split_once("## What stops a start").unwrap();
    let (refusals, _) = refusals.split_once("\n## ").unwrap();
    let (folder, base) = (Folder::new(), format!("{ALONE}{LIMITS}{LIST}{TLS}"));
    for key in KEYS {
        let is_wrong = |value: &&str| {
            !key.allowed.admits(value)
                || matches!(key.support, Support::Never(_)) && key.is_refused(value)
        };
        for value in ["", "-7", "yes", "64M", "true # on", "99999999999"]
            .into_iter()
            .filter(is_wrong)
        {
            let (config, said) = folder.with(&base, &format!("{}={value}", key.name));
            let listed = format!("`{}`", key.name.replace("ssl.quorum.", "ssl."));
            assert!(said.contains(key.name), "{}={value}: {said}", key.name);
            assert!(config.is_some() || refusals.contains(&listed), "{said}");
        }
    }
}

/// The text in every layout, with every line end, in every encoding.
fn saved(text: &str) -> Vec<Vec<u8>> {
    let layouts = [
        text.to_owned(),
        text.replace('\n', " \t\n"),
        format!("\n  {}", text.replace('\n', "\n\n\t")),
        text.replace('=', " = "),
        text.replace('=', ": "),
        text.replace('\n', "\n# Büro 不需要\n"),
        text.repeat(2),
    ];
    let texts = layouts
        .iter()
        .flat_map(|text| ["\n", "\r\n", "\r", "\r\r\n"].map(|end| text.replace('\n', end)));
    let texts = texts.flat_map(|text| {
        [
            format!("\u{feff}{text}"),
            format!("\u{feff}{}", text.trim_end()),
            text,
        ]
    });
    let encoded = texts.flat_map(|text| {
        let marked = format!("\u{feff}{}", text.trim_start_matches('\u{feff}'));
        [
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            text.into_bytes(),
        ]
    });
    encoded.collect()
}

#[test]
fn files_as_people_save_them_mean_the_same_or_get_a_message_with_the_cause() {
    let folder = Folder::new();
    let dir = folder.0.path().display();
    let zoo_cfg =
        format!("tickTime=1234\ndataDir={dir}\ndynamicConfigFile={dir}/list\n{ALONE}{LIMITS}");
    let files = [
        ("zoo.cfg", zoo_cfg.as_str()),
        ("list", LIST),
        ("myid", "1\n"),
    ];
    for (name, text) in files {
        folder.write(name, text);
    }
    let clean = Some(folder.read().0.unwrap());
    for (name, text) in files {
        for bytes in saved(text) {
            folder.write(name, &bytes);
            let (config, said) = folder.read();
            assert!(config == clean, "{}\n{said}", bytes.escape_ascii());
        }
        folder.write(
            name,
            text.encode_utf16()
                .flat_map(u16::to_be_bytes)
                .collect::<Vec<_>>(),
        );
        let (config, said) = folder.read();
        assert!(
            config.is_none() && (said.contains("UTF-16") || name == "myid"),
            "{said}"
        );
        for (before, after, cause) in [
            ("", " # why", "start of a line"),
            ("", "\u{a0}", "outside ASCII"),
            ("\u{a0}", "", "outside ASCII"),
            ("", "\u{200b}", "outside ASCII"),
        ] {
            for line in text.lines() {
                folder.write(name, text.replace(line, &format!("{before}{line}{after}")));
                let (config, said) = folder.read();
                let cause = if name == "myid" {
                    "myid: it holds"
                } else {
                    cause
                };
                assert!(config == clean || said.contains(cause), "{line}: {said}");
            }
        }
        folder.write(name, text);
    }
}

#[test]
fn the_id_of_another_server_is_not_overwritten_however_it_was_saved() {
    let folder = Folder::new();
    folder.with(ALONE, "");
    for bytes in saved("2\n") {
        folder.write("myid", bytes);
        let error = home::claim(&folder.0.path().join("zoo.cfg"), 1).unwrap_err();
        assert!(error.to_string().contains("another server"), "{error}");
    }
}
