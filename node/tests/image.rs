//! The variables of the official image, Bitnami's and Confluent's mean what they mean there, and
//! never protect less.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use expect_test::expect;
use node::config::ConfigError;
use node::config::image::{CONTRACT, Contract, Setup, Variables, translate};
use node::config::properties::parse;
use node_client::{Client, CreateMode, ErrorCode, Initiator, Password};
use sasl::jaas::Jaas;
use tempfile::TempDir;

/// The variables of an image, then those in `given`, which are separated by ` & `.
fn variables<'a>(stage: &str, given: &'a str) -> Vec<(&'a str, &'a str)> {
    let (_, stage) = include_str!("../Containerfile")
        .split_once(&format!(" AS {stage}\n"))
        .unwrap();
    let lines = stage.lines().take_while(|line| !line.is_empty());
    let own = lines
        .filter_map(|line| line.strip_prefix("ENV "))
        .flat_map(|it| it.split(' '));
    let mut words: Vec<&str> = own.collect();
    words.extend(given.split_terminator(" & "));
    words
        .into_iter()
        .map(|it| it.split_once('=').unwrap())
        .collect()
}

fn official(given: &str) -> Setup {
    translate(
        Contract::Official,
        &Variables::from_iter(variables("official", given)),
    )
    .unwrap()
}

fn bitnami(given: &str) -> Result<Setup, ConfigError> {
    let variables =
        Variables::from_iter(variables("bitnami", given)).with_files(|path| match path {
            "/secret" => Ok(b"\xef\xbb\xbfone,two\r\n".to_vec()),
            _ => Err(ConfigError::Io {
                act: "read",
                path: path.into(),
                source: std::io::ErrorKind::NotFound.into(),
            }),
        })?;
    translate(Contract::Bitnami, &variables)
}

/// All settings that count beside this `zoo.cfg`.
fn beside(setup: &Setup, zoo_cfg: &str) -> String {
    let entries = setup.around(parse(zoo_cfg.as_bytes()).unwrap()).into_iter();
    entries.map(|it| it.key + "=" + &it.value + "\n").collect()
}

fn written(setup: &Setup) -> String {
    String::from_utf8(setup.zoo_cfg()).unwrap()
}

#[test]
fn the_official_variables_make_a_file() {
    assert!(written(&official("")).contains("server.1=localhost:2888:3888;2181\n"));
    let setup = official(
        "ZOO_MY_ID=0 & ZOO_SERVERS=server.0=0.0.0.0:2888:3888;2181\n server.2=b:2888:3888;2181\r\n & \
        ZOO_4LW_COMMANDS_WHITELIST=* & ZOO_CFG_EXTRA=tickTime=500 snapCount=10",
    );
    assert_eq!(setup.my_id, "0");
    expect![[r#"
        4lw.commands.whitelist=*
        admin.enableServer=true
        autopurge.purgeInterval=0
        autopurge.snapRetainCount=3
        dataDir=/data
        dataLogDir=/datalog
        initLimit=5
        maxClientCnxns=60
        server.0=0.0.0.0:2888:3888;2181
        server.2=b:2888:3888;2181
        snapCount=10
        standaloneEnabled=true
        syncLimit=2
        tickTime=500
    "#]]
    .assert_eq(&written(&setup));
}

#[test]
fn only_the_forms_of_3_4_get_a_client_port() {
    let port = |given: &str| {
        let text = written(&official(given));
        let line = text.lines().find(|it| it.starts_with("clientPort="));
        line.map(str::to_owned)
    };
    let old = "ZOO_SERVERS=server.1=a:2888:3888 server.2=b:2888:3888";
    for (more, wanted) in [
        ("", Some("clientPort=2181")),
        ("ZOO_PORT=2182", Some("clientPort=2182")),
        ("ZOO_PORT=tcp://10.0.0.1:2182", Some("clientPort=2181")),
        ("ZOO_CFG_EXTRA=clientPort=7", Some("clientPort=7")),
        ("ZOO_CFG_EXTRA=secureClientPort=2281", None),
        ("JVMFLAGS=-Dzookeeper.secureClientPort=2281", None),
        (
            "ZOO_PORT=2182 & ZOO_SERVERS=server.1=a:2888:3888;2181",
            None,
        ),
        ("ZOO_SERVERS=a:2888:3888 b:2888:3888", None),
    ] {
        assert_eq!(
            port(&format!("{old} & {more}")).as_deref(),
            wanted,
            "{more}"
        );
    }
    assert!(written(&official("ZOO_PORT=2182")).contains(":3888;2182\n"));
}

#[test]
fn confluents_variables_make_a_file() {
    let given = "ZOOKEEPER_SERVER_ID=2 & ZOOKEEPER_SERVERS=a:2888:3888; b:2888:3888; & ZOOKEEPER_GROUPS=1:2 & ZOOKEEPER_WEIGHTS=1;3 & \
        ZOOKEEPER_SECURE_CLIENT_PORT=2182 & ZOOKEEPER_SYNC_LIMIT=2 & ZOOKEEPER_SSL_KEYSTORE_LOCATION=/keys & ZOOKEEPER_SSL_QUORUM=true & \
        ZOOKEEPER_SSL_QUORUM_OCPS=true & ZOOKEEPER_4LW_COMMANDS_WHITELIST=ruok & ZOOKEEPER_ADMIN_SERVER_PORT=tcp://10.0.0.1:8080 & \
        ZOOKEEPER_SERVICE_HOST=10.0.0.1 & JVMFLAGS=-Dzookeeper.skipACL=yes & EXTRA_ARGS=-Djute.maxbuffer=2 & \
        KAFKA_OPTS=-Djute.maxbuffer=1 -Dzookeeper.admin.enableServer=false";
    let variables = Variables::from_iter(variables("confluent", given));
    let setup = translate(Contract::Confluent, &variables).unwrap();
    assert_eq!(setup.my_id, "2");
    expect![[r#"
        4lw.commands.whitelist=ruok
        dataDir=/var/lib/zookeeper/data
        dataLogDir=/var/lib/zookeeper/log
        group.1=1:2
        initLimit=10
        secureClientPort=2182
        server.1=a:2888:3888
        server.2=b:2888:3888
        ssl.keyStore.location=/keys
        ssl.quorum.ocsp=true
        sslQuorum=true
        syncLimit=2
        weight.1=1
        weight.2=3
        jute.maxbuffer=2
        admin.enableServer=false
        autopurge.purgeInterval=0
        electionPortBindRetry=0
        ruok.holdMs=20000
    "#]]
    .assert_eq(&beside(&setup, &written(&setup)));
}

/// Runs `image prepare` of a tag in this folder. Returns its complaint, which is empty if it has
/// none.
fn prepare(dir: &TempDir, tag: &str, given: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zookeeper-node"));
    command
        .args(["image", "prepare"])
        .current_dir(dir)
        .env_clear();
    command
        .envs(variables(tag, given))
        .envs([("ZOO_CONF_DIR", "."), ("ZOO_DATA_DIR", ".")]);
    let output = command.output().unwrap();
    assert_eq!(output.status.success(), output.stderr.is_empty());
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn the_variables_of_another_image_are_refused_before_anything_is_written() {
    for (tag, given, fix) in [
        ("official", "ZOOKEEPER_CLIENT_PORT=2181", "tag -confluent"),
        (
            "official",
            "ZOO_MY_ID=1 & ZOO_SERVERS=a:1:2,b:1:2",
            "tag -bitnami",
        ),
        (
            "bitnami",
            "ZOO_SERVERS=server.1=a:1:2;2181 server.2=b:1:2;2181",
            "tag -official",
        ),
        (
            "confluent",
            "ZOOKEEPER_CLIENT_PORT=1 & ZOO_SERVERS=server.1=a:1:2 server.2=b:1:2",
            "tag -official instead",
        ),
        (
            "confluent",
            "ZOOKEEPER_CLIENT_PORT=tcp://10.0.0.1:2181",
            "set ZOOKEEPER_CLIENT_PORT",
        ),
        (
            "confluent",
            "ZOOKEEPER_CLIENT_PORT=1 & ZOOKEEPER_SERVERS=a:1:2",
            "ZOOKEEPER_SERVER_ID is needed",
        ),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let said = prepare(&dir, tag, given);
        assert!(said.contains(fix), "{given}: {said}");
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);
    }
}

#[test]
fn a_stray_variable_stops_no_server_that_is_set_up_for_its_image() {
    let services = "ZOOKEEPER_PORT=tcp://10.0.0.1:2181 & ZOOKEEPER_SERVICE_HOST=10.0.0.1 & ZOOKEEPER_CLIENT_PORT=tcp://10.0.0.2:2181";
    for (tag, given, file) in [
        ("official", services, "none"),
        ("bitnami", services, "none"),
        (
            "official",
            "ZOO_MY_ID=1 & ZOOKEEPER_CLIENT_PORT=2181",
            "none",
        ),
        (
            "bitnami",
            "ALLOW_ANONYMOUS_LOGIN=yes & ZOO_SERVERS=server.1=a:1:2",
            "none",
        ),
        ("official", "ZOOKEEPER_CLIENT_PORT=2181", "zoo.cfg"),
        (
            "official",
            "ZOOKEEPER_CLIENT_PORT=2181",
            "version-2/snapshot.0",
        ),
    ] {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("version-2")).unwrap();
        fs::write(dir.path().join(file), "").unwrap();
        assert_eq!(prepare(&dir, tag, given), "", "{given}");
    }
}

#[test]
fn confluents_files_follow_the_variables_at_every_start() {
    let dir = tempfile::tempdir().unwrap();
    for id in [1, 2] {
        let given = format!("ZOOKEEPER_CLIENT_PORT={id} & ZOOKEEPER_SERVER_ID={id}");
        assert_eq!(prepare(&dir, "confluent", &given), "");
    }
    let read = |name| fs::read_to_string(dir.path().join(name)).unwrap();
    assert_eq!(read("myid"), "2\n");
    assert!(read("zookeeper.properties").contains("clientPort=2\n"));
}

#[test]
fn bitnamis_variables_make_a_file() {
    let setup = bitnami(
        "ZOO_SERVERS=a:2888:3888::4, [::1]:2888:3888:observer::7  & ZOO_PORT_NUMBER=2182 & ZOO_DATA_LOG_DIR= & \
        ZOO_LISTEN_ALLIPS_ENABLED=YES & ZOO_ENABLE_PROMETHEUS_METRICS=1 & ZOO_CFG_admin_enableServer=false & ZOO_HEAP_SIZE=1024",
    );
    expect![[r#"
        4lw.commands.whitelist=srvr, mntr
        admin.enableServer=false
        clientPort=2182
        dataDir=/bitnami/zookeeper/data
        initLimit=10
        maxSessionTimeout=40000
        metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
        quorumListenOnAllIPs=true
        reconfigEnabled=false
        server.4=a:2888:3888;2182
        server.7=[::1]:2888:3888:observer;2182
        syncLimit=5
        tickTime=2000
    "#]]
    .assert_eq(&written(&setup.unwrap()));
    assert!(
        written(&bitnami("ZOO_SERVERS=a:1:2;[::1]:1:2").unwrap())
            .contains("server.2=[::1]:1:2;2181\n")
    );
    assert!(!written(&bitnami("ZOO_SERVERS=a:1:2::1").unwrap()).contains("server."));
}

#[test]
fn the_properties_that_apache_reads_count_beside_a_mounted_file() {
    let setup = official(
        "SERVER_JVMFLAGS=-Djute.maxbuffer=1 -Dzookeeper.superUser=root -Djava.security.auth.login.config==/jaas & \
        JVMFLAGS=-Xmx1g -Djute.maxbuffer=4096 -Dzookeeper.snapCount=5 -DskipACL=yes -Dzookeeper.reconfigEnabled=true",
    );
    expect![[r#"
        snapCount=7
        zookeeper.quorum.allowFrom=10.0.0.0/8
        java.security.auth.login.config=/jaas
        jute.maxbuffer=4096
        admin.enableServer=true
        autopurge.purgeInterval=0
        electionPortBindRetry=0
        ruok.holdMs=20000
        superUser=root
    "#]]
    .assert_eq(&beside(
        &setup,
        "snapCount=7\njute.maxbuffer=2\nzookeeper.quorum.allowFrom=10.0.0.0/8",
    ));
}

#[test]
fn a_mounted_file_turns_off_no_protection() {
    let setup = bitnami(
        "ZOO_ENABLE_AUTH=yes & ALLOW_ANONYMOUS_LOGIN=yes & ZOO_ENABLE_QUORUM_AUTH=yes & \
        JVMFLAGS=-Djava.security.auth.login.config=/own & ZOO_TLS_CLIENT_ENABLE=true & ZOO_TLS_CLIENT_KEYSTORE_FILE=/keys & \
        ZOO_TLS_QUORUM_ENABLE=true & ZOO_TLS_QUORUM_TRUSTSTORE_PASSWORD_FILE=/secret & ZOO_TLS_QUORUM_CLIENT_AUTH=none",
    );
    expect![[r#"
        java.security.auth.login.config=/own
        quorum.auth.enableSasl=true
        quorum.auth.learnerRequireSasl=true
        quorum.auth.serverRequireSasl=true
        sslQuorum=true
        admin.enableServer=true
        autopurge.purgeInterval=0
        electionPortBindRetry=0
        ruok.holdMs=20000
        secureClientPort=3181
        ssl.keyStore.location=/keys
        ssl.quorum.clientAuth=none
        ssl.quorum.trustStore.password=one,two
    "#]]
    .assert_eq(&beside(
        &setup.unwrap(),
        "sslQuorum=false\nzookeeper.quorum.auth.enableSasl=false",
    ));
}

#[test]
fn values_stay_text() {
    let password = "a\" b=\"\\n\n};é";
    let setup = bitnami(&format!("ZOO_ENABLE_QUORUM_AUTH=yes & ZOO_QUORUM_SERVER_USERS=a@b,c\" & ZOO_QUORUM_SERVER_PASSWORDS_FILE=/secret & \
        ZOO_QUORUM_LEARNER_USER=a@b & ZOO_QUORUM_LEARNER_PASSWORD={password} & ZOO_SNAPCOUNT=5\nskipACL=yes")).unwrap();
    let jaas = Jaas::parse(&setup.jaas).unwrap();
    assert_eq!(
        jaas.initiator("QuorumLearner"),
        Ok(Initiator::Digest("a@b".into(), Password(password.into())))
    );
    let users =
        [("a@b", "one"), ("c\"", "two")].map(|(user, it)| (user.to_owned(), Password(it.into())));
    assert_eq!(
        jaas.acceptor("QuorumServer"),
        Ok(sasl::Acceptor::Digest(users.into()))
    );
    assert!(
        parse(&setup.zoo_cfg())
            .unwrap()
            .iter()
            .all(|it| it.key != "skipACL")
    );
}

#[test]
fn a_wrong_variable_is_named_with_its_fix() {
    let errors = [
        "ZOO_SERVER_ID=zk-0",
        "ZOO_SERVERS=a:2888",
        "ZOO_SERVERS=a:1:2::2 b:1:2",
        "ZOO_ENABLE_AUTH=on",
        "ZOO_TLS_QUORUM_ENABLE=\"true\"",
        "ALLOW_ANONYMOUS_LOGIN=no",
        "ZOO_ENABLE_AUTH_FILE=/missing",
        "ZOO_ENABLE_AUTH=yes & ZOO_SERVER_USERS=a & ZOO_SERVER_PASSWORDS=top secret",
        "ZOO_ENABLE_QUORUM_AUTH=yes & ZOO_QUORUM_SERVER_USERS=a & ZOO_QUORUM_SERVER_PASSWORDS=b",
        "JVMFLAGS=@/options",
    ];
    expect![[r#"
        environment: ZOO_SERVER_ID is "zk-0", but it must be this server's number in ZOO_SERVERS
        environment: ZOO_SERVERS has "a:2888": "a:2888" has 2 fields instead of 3 or 4; write HOST:2888:3888[:observer][::ID]
        environment: ZOO_SERVERS has server 2 twice; give each its own ::ID
        environment: ZOO_ENABLE_AUTH is "on", but it must be yes or no
        environment: ZOO_TLS_QUORUM_ENABLE is "\"true\"", but it must be yes or no
        environment: ALLOW_ANONYMOUS_LOGIN asks for logins, but they are off; set ZOO_ENABLE_AUTH=yes, or ALLOW_ANONYMOUS_LOGIN=yes
        environment: ZOO_ENABLE_AUTH_FILE: cannot read /missing: entity not found
        environment: ZOO_SERVER_USERS lists 1 and ZOO_SERVER_PASSWORDS 2; give at least one user, and for each a password without commas, semicolons or blanks
        environment: ZOO_QUORUM_LEARNER_USER is needed, but has no value; set it
        environment: JVMFLAGS has options in quotes or in a file; write each as -Dkey=value, or put it into zoo.cfg"#]].assert_eq(
        &errors
            .map(|it| bitnami(it).err().unwrap().to_string())
            .join("\n"),
    );
}

/// The program with Bitnami's variables, in a temporary folder.
struct Container {
    dir: TempDir,
    given: &'static str,
    port: u16,
    server: Option<Child>,
}

impl Container {
    fn prepare(given: &'static str) -> Self {
        let port = ports::free().unwrap();
        let container = Self {
            dir: tempfile::tempdir().unwrap(),
            given,
            port,
            server: None,
        };
        assert!(
            container
                .command("image prepare")
                .status()
                .unwrap()
                .success()
        );
        container
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zookeeper-node"));
        command
            .args(arguments.split(' '))
            .current_dir(&self.dir)
            .env_clear();
        command
            .envs(variables("bitnami", self.given))
            .env("ZOO_PORT_NUMBER", self.port.to_string());
        command.envs([
            ("ZOO_CONF_DIR", "."),
            ("ZOO_DATA_DIR", "data"),
            ("ZOO_ENABLE_ADMIN_SERVER", "no"),
            ("ZOO_CFG_clientPortAddress", "127.0.0.1"),
        ]);
        command
    }

    /// Starts the server, and waits until it has closed the root. Returns its address.
    fn start(&mut self) -> String {
        let server = self
            .command("serve zoo.cfg")
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let log = BufReader::new(self.server.insert(server).stderr.as_mut().unwrap());
        let mut lines = log
            .lines()
            .take(50)
            .map(Result::unwrap)
            .inspect(|line| println!("{line}"));
        assert!(lines.any(|line| line.contains("may use /zookeeper/quota")));
        format!("127.0.0.1:{}", self.port)
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        if let Some(server) = &mut self.server {
            server.kill().unwrap();
            server.wait().unwrap();
        }
    }
}

#[tokio::test]
async fn with_logins_only_the_users_can_write() {
    for (given, may_stay) in [
        (
            "ZOO_ENABLE_AUTH=yes & ZOO_SERVER_USERS=a,b & ZOO_SERVER_PASSWORDS=x,y & JVMFLAGS=-Dzookeeper.sessionRequireClientSASLAuth=true",
            false,
        ),
        (
            "ZOO_ENABLE_AUTH=yes & ZOO_SERVER_USERS=a,b & ZOO_SERVER_PASSWORDS=x,y & ALLOW_ANONYMOUS_LOGIN=no",
            true,
        ),
    ] {
        let mut container = Container::prepare(given);
        let address = container.start();
        let login = Client::builder().sasl(Initiator::Digest("b".into(), Password("y".into())));
        let user = login.connect(&address).await.unwrap();
        user.create("/open", "", CreateMode::Persistent)
            .await
            .unwrap();
        let stranger = Client::builder()
            .single_connection()
            .connect(&address)
            .await
            .unwrap();
        assert_eq!(stranger.get("/open").await.is_ok(), may_stay);
        let refusal = stranger
            .create("/own", "", CreateMode::Persistent)
            .await
            .unwrap_err();
        assert_eq!(refusal.code() == Some(ErrorCode::NO_AUTH), may_stay);
        assert_eq!(
            container
                .command("image status zoo.cfg")
                .output()
                .unwrap()
                .stdout,
            b"Mode: standalone\n"
        );
    }
}

#[test]
fn an_added_server_leaves_the_root_as_it_is() {
    let container = Container::prepare(
        "ZOO_SERVER_ID=4 & ZOO_ENABLE_AUTH=yes & ZOO_SERVER_USERS=a & ZOO_SERVER_PASSWORDS=x",
    );
    let files = fs::read_dir(container.dir.path().join("data")).unwrap();
    let names: Vec<_> = files.map(|it| it.unwrap().file_name()).collect();
    assert_eq!(names, ["myid"]);
}

#[test]
fn files_that_exist_stay() {
    let container = Container::prepare("ZOO_SERVER_ID=2 & ZOO_TICK_TIME=7");
    let mut again = container.command("image prepare");
    assert!(
        again
            .envs([("ZOO_SERVER_ID", "3"), ("ZOO_TICK_TIME", "8")])
            .status()
            .unwrap()
            .success()
    );
    let read = |name| fs::read_to_string(container.dir.path().join(name)).unwrap();
    assert_eq!(read("data/myid"), "2\n");
    assert!(read("zoo.cfg").contains("tickTime=7\n"));
}

#[test]
fn the_environment_counts_only_with_a_contract() {
    let container = Container::prepare("JVMFLAGS=-Dzookeeper.enforce.auth.enabled=true");
    let mut ask = container.command("image alive zoo.cfg");
    let said = String::from_utf8(ask.output().unwrap().stderr).unwrap();
    assert!(
        said.starts_with("zookeeper-node: environment: enforce.auth.enabled needs"),
        "{said}"
    );
    let said = String::from_utf8(ask.env_remove(CONTRACT).output().unwrap().stderr).unwrap();
    assert!(!said.contains("enforce.auth"), "{said}");
}
