//! The options for Java. A property counts if Apache's server reads it; options for the heap,
//! logging or agents do not.

use super::{Contract, JAAS_FILE, Setup, Variables, wrong};
use crate::config::ConfigError;

pub(super) fn translate(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    let own = match setup.contract {
        Contract::Official | Contract::Bitnami => "SERVER_JVMFLAGS JVMFLAGS",
        Contract::Confluent => {
            "KAFKA_HEAP_OPTS KAFKA_JVM_PERFORMANCE_OPTS KAFKA_JMX_OPTS KAFKA_LOG4J_OPTS KAFKA_OPTS EXTRA_ARGS"
        }
    };
    // In the order in which Java reads them. The last value counts.
    for name in format!("JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS {own} _JAVA_OPTIONS").split(' ') {
        for word in variables.words(name) {
            if HIDING.iter().any(|start| word.starts_with(start)) {
                return Err(wrong(format!(
                    "{name} has options in quotes or in a file; write each as -Dkey=value, or put it into zoo.cfg"
                )));
            }
            let Some((key, value)) = word.strip_prefix("-D").and_then(|it| it.split_once('='))
            else {
                continue;
            };
            match key.strip_prefix("zookeeper.") {
                Some(key) if !ONLY_IN_FILE.contains(&key) => setup.defaults.set(key, value),
                // A second `=` tells Java to read no other JAAS file.
                None if key == JAAS_FILE => {
                    setup.overrides.set(
                        key,
                        value.trim_start_matches('=').trim_start_matches("file:"),
                    );
                }
                None if WITHOUT_PREFIX.iter().any(|start| key.starts_with(start)) => {
                    setup.overrides.set(key, value);
                }
                Some(_) | None => {}
            }
        }
    }
    Ok(())
}

/// The beginnings of words that may hide a property for protection.
const HIDING: [&str; 4] = ["\"-D", "'-D", "@", "-XX:VMOptionsFile"];

/// The beginnings of the properties that lack `zookeeper.`.
const WITHOUT_PREFIX: [&str; 4] = ["jute.", "readonlymode.", "znode.container.", "fsync."];

/// Keys that Apache ignores as properties, and on which the servers of a mixed ensemble must agree.
const ONLY_IN_FILE: [&str; 8] = [
    "reconfigEnabled",
    "standaloneEnabled",
    "tickTime",
    "peerType",
    "clientPort",
    "dataLogDir",
    "dynamicConfigFile",
    "localSessionsEnabled",
];
