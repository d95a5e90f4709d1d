//! The further images start and pass their probes as people's Compose files, manifests and charts
//! run the originals.

mod container;
mod kafka;
mod zk_cli;

use std::fs;

use anyhow::Result;

use container::Network;

/// The variables of a usual Compose file.
const COMPOSE: &str = "ZOOKEEPER_CLIENT_PORT=2181 & ZOOKEEPER_TICK_TIME=2000";

#[test]
fn confluents_health_checks_pass_only_while_it_serves() -> Result<()> {
    let _alone = crate::alone("the image confluent");
    let network = Network::new()?;
    let variables = format!("{COMPOSE} & KAFKA_OPTS=-Dzookeeper.4lw.commands.whitelist=ruok");
    let container = network.container("confluent", &variables)?;
    let checks = [
        "nc -z localhost 2181",
        "echo ruok | nc localhost 2181 | grep imok",
        "echo srvr | nc localhost 2181 | grep -i 'zookeeper version'",
        "zookeeper-shell localhost:2181 ls / | grep -x '.zookeeper.'",
        "echo 'ls /' | zookeeper-shell localhost:2181 | grep SyncConnected",
        "curl -f http://localhost:8080/commands/ruok",
    ];
    for check in checks.iter().chain(&["cub zk-ready localhost:2181 1"]) {
        assert!(container.run(check).is_err(), "{check}");
    }
    let server = container.start()?;
    container.run("cub zk-ready localhost:2181 120 && test $(whoami) = appuser")?;
    for check in checks {
        container.wait(check)?;
    }
    container.run("zookeeper-shell localhost:2181 create /kept")?;
    server.stop()?;
    container.run("ls /var/lib/zookeeper/{data/version-2/snapshot.*,log/version-2/log.*}")?;

    container.write("etc/confluent/docker/zookeeper.properties.template", "")?;
    assert!(container.refusal()?.contains("KAFKA_OPTS"));
    Ok(())
}

#[test]
fn the_forms_of_3_4_give_clients_a_port() -> Result<()> {
    let _alone = crate::alone("the forms of 3.4");
    let network = Network::new()?;
    let alone = network.container(
        "official",
        "ZOO_MY_ID=1 & ZOO_SERVERS=server.1=0.0.0.0:2888:3888",
    )?;
    let server = alone.serve()?;
    alone.run("echo ruok | nc localhost 2181 | grep imok && ./bin/zkCli.sh ls /")?;
    server.stop()?;

    let list = [1, 2, 3]
        .map(|id| format!("server.{id}=zk-{id}.zk.test:288{id}:388{id}"))
        .join(" ");
    let mut members = Vec::new();
    for id in 1..=3 {
        let variables = format!(
            "ZOO_MY_ID={id} & ZOO_PORT=218{id} & ZOO_SERVERS={list} & ZOO_ADMINSERVER_ENABLED=false"
        );
        let member = network.container("official", &variables)?;
        members.push((member.start()?, member));
    }
    for (id, (_, member)) in (1..).zip(&members) {
        member.wait(&format!(
            "echo stat | nc localhost 218{id} | grep -E 'Mode: (leader|follower)'"
        ))?;
    }
    Ok(())
}

#[test]
fn the_wrong_tag_names_the_right_one() -> Result<()> {
    let _alone = crate::alone("wrong tags");
    let network = Network::new()?;
    let images = [
        ("official", "ZOO_MY_ID=1", "data", "/docker-entrypoint.sh"),
        (
            "bitnami",
            "ALLOW_ANONYMOUS_LOGIN=yes",
            "bitnami/zookeeper/data",
            "/entrypoint.sh",
        ),
        (
            "confluent",
            COMPOSE,
            "var/lib/zookeeper/data",
            "/etc/confluent/docker/run",
        ),
    ];
    for (tag, _, own, _) in images {
        let mut container = network.container(tag, "")?;
        let usual = container.start.clone();
        for (right, variables, data, start) in images.into_iter().filter(|it| it.0 != tag) {
            let fix = format!("use the tag -{right} instead of -{tag}");
            for command in [
                format!("env {} {usual}", variables.replace(" & ", " ")),
                start.into(),
            ] {
                container.start = command;
                let said = container.refusal()?;
                assert!(said.contains(&fix), "{said}");
            }
            container.start.clone_from(&usual);
            container.write(&format!("{data}/version-2/snapshot.0"), "")?;
            let said = container.refusal()?;
            assert!(said.contains(&fix) && said.contains(data), "{said}");
            assert!(!container.path(own).join("version-2").exists());
            fs::remove_dir_all(container.path(data))?;
            container.run("rm -f $ZOO_CONF_DIR/zoo.cfg")?;
        }
    }
    Ok(())
}

#[test]
fn the_variables_of_another_image_stop_no_client() -> Result<()> {
    let _alone = crate::alone("a client's container");
    let network = Network::new()?;
    let container = network.container("official", COMPOSE)?;
    assert_eq!(container.run("/docker-entrypoint.sh echo ran")?, "ran\n");
    let server =
        container.run("/docker-entrypoint.sh timeout 60 zkServer.sh start-foreground || echo $?");
    assert_eq!(server?, "2\n");
    Ok(())
}

/// Altinity's manifest does this.
#[test]
fn a_script_may_keep_the_data_in_the_folder_of_another_image() -> Result<()> {
    let _alone = crate::alone("a start script");
    let network = Network::new()?;
    let mut container = network.container("official", "ZOOKEEPER_PORT=tcp://10.0.0.1:2181")?;
    container.run("mkdir -p /var/lib/zookeeper && chown zookeeper /var/lib/zookeeper")?;
    container.user = "1000".into();
    container
        .run("printf '%s\\n' clientPort=2181 dataDir=/var/lib/zookeeper/data > /conf/zoo.cfg")?;
    container.start = "zkServer.sh start-foreground".into();
    for command in ["create /kept", "get /kept"] {
        let server = container.serve()?;
        container.run(&format!("./bin/zkCli.sh {command}"))?;
        server.stop()?;
    }
    Ok(())
}

#[test]
fn bitnamis_generated_stores_serve_clients_and_the_quorum() -> Result<()> {
    // All servers share one certificate with a wildcard, as in the chart.
    const CERTIFICATES: &str = "cd /tmp
        new='openssl req -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -x509'
        $new -subj /CN=ca -addext basicConstraints=CA:true -keyout ca.key -out ca.crt
        $new -subj /CN=zk -addext 'subjectAltName=DNS:*.zk.test' -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt";
    const STORES: &str = "cd /tmp
        openssl pkcs12 -export -inkey tls.key -in tls.crt -passout pass:secret -out own.p12
        keytool -importkeystore -srckeystore own.p12 -srcstoretype PKCS12 -srcstorepass secret -deststorepass secret -destkeystore key.jks
        keytool -import -file ca.crt -keystore trust.jks -storepass other -noprompt";
    let _alone = crate::alone("Bitnami's TLS");
    let network = Network::new()?;
    let issuer = network.container("bitnami", "")?;
    issuer.run(CERTIFICATES)?;
    let tls = ["ZOO_TLS_CLIENT", "ZOO_TLS_QUORUM"].map(|it| {
        format!(
            "{it}_ENABLE=true & {it}_KEYSTORE_FILE=/tmp/key.jks & {it}_KEYSTORE_PASSWORD=secret & \
            {it}_TRUSTSTORE_FILE=/tmp/trust.jks & {it}_TRUSTSTORE_PASSWORD=other"
        )
    });
    let mut members = Vec::new();
    for id in 1..=2 {
        let variables = format!(
            "{} & ZOO_SERVER_ID={id} & ZOO_SERVERS=zk-1.zk.test:2881:3881::1 zk-2.zk.test:2882:3882::2 & ZOO_PORT_NUMBER=218{id} & \
            ZOO_TLS_PORT_NUMBER=318{id} & ZOO_ENABLE_ADMIN_SERVER=no & ZOO_ENABLE_AUTH=yes & ZOO_SERVER_USERS=ann & \
            ZOO_SERVER_PASSWORDS=pass & ZOO_CLIENT_USER=ann & ZOO_CLIENT_PASSWORD=pass",
            tls.join(" & ")
        );
        let member = network.container("bitnami", &variables)?;
        for file in ["tmp/ca.crt", "tmp/tls.crt", "tmp/tls.key"] {
            member.write(file, &fs::read_to_string(issuer.path(file))?)?;
        }
        member.run(STORES)?;
        members.push((member.start()?, member));
    }
    let (_, first) = &members[0];
    first.wait("cd /tmp; echo srvr | openssl s_client -quiet -connect localhost:3181 -cert tls.crt -key tls.key -CAfile ca.crt -verify_return_error | grep Mode:")?;
    first.wait("/opt/bitnami/zookeeper/bin/zkCli.sh whoami | grep -x 'sasl: ann'")
}
