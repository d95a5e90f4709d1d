//! A Kafka broker keeps its topics while its ZooKeeper goes from Apache's server to the image
//! `confluent`, and back.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result};
use e2e::needs;
use e2e::report::say;
use e2e::tools;

use super::COMPOSE;
use super::container::{Network, Process, succeed};

const KAFKA: [[&str; 3]; 2] = [
    ["org.apache.kafka", "kafka_2.13", "3.9.2"],
    ["org.slf4j", "slf4j-simple", "1.7.36"],
];
const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/applications/Topics.java");

/// The file of Confluent's image for [`COMPOSE`], seen from the container's root.
const APACHE: &str = "dataDir=var/lib/zookeeper/data\ndataLogDir=var/lib/zookeeper/log\nclientPort=2181\ntickTime=2000\nadmin.enableServer=false";
const BROKER: &str = "
    broker.id=1
    zookeeper.connect=127.0.0.1:2181
    zookeeper.connection.timeout.ms=120000
    listeners=PLAINTEXT://127.0.0.1:9092
    log.dirs=topics
    log.cleaner.enable=false
    auto.create.topics.enable=false
    auto.include.jmx.reporter=false
    metric.reporters=";

#[test]
fn a_broker_moves_in_and_back() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("Kafka");
    // Confluent's image, too, runs the ZooKeeper that comes with Kafka.
    let jars = tools::class_path("kafka-3-9-1", &KAFKA)?;
    let network = Network::new()?;
    let container = network.container("confluent", COMPOSE)?;
    container.write("apache.properties", APACHE)?;
    container.write("broker.properties", BROKER)?;
    let start = |class: &str, name: &str| {
        let mut java = network.java(&jars);
        java.current_dir(container.path(""))
            .args([class, &format!("{name}.properties")]);
        Process::start(&mut java, &container.path(&format!("{name}.log")))
    };
    let mut rounds = 0;
    let mut round = || {
        rounds += 1;
        let done = succeed(network.java(&jars).args([CLIENT, &rounds.to_string()]));
        done.with_context(|| fs::read_to_string(container.path("broker.log")).unwrap_or_default())
    };
    let mut broker: Option<Process> = None;
    for is_ours in [false, true, false] {
        // In the original, Apache's server runs as this user.
        succeed(
            Command::new("chown")
                .args(["-R", "1000"])
                .arg(container.path("var/lib/zookeeper")),
        )?;
        let server = match is_ours {
            true => container.start()?,
            false => start(
                "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                "apache",
            )?,
        };
        container.run("cub zk-ready localhost:2181 120")?;
        if let Some(running) = broker.take() {
            say(round()?);
            running.stop()?;
        }
        broker = Some(start("kafka.Kafka", "broker")?);
        say(round()?);
        server.stop()?;
    }
    Ok(())
}
