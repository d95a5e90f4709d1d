//! The variables of Confluent's image.

use super::{Settings, Setup, Variables, WHITELIST, wrong};
use crate::config::ConfigError;

pub(super) fn translate(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    if variables.get(ID).is_some() {
        setup.my_id = variables.id(ID)?;
    }
    let file = &mut setup.file;
    file.set("dataDir", variables.required("ZOO_DATA_DIR")?);
    file.set("dataLogDir", variables.required("ZOO_DATA_LOG_DIR")?);
    if variables.get(SERVERS).is_some() {
        file.set("initLimit", "10");
        file.set("syncLimit", "5");
    }
    copy(variables, "", "", KEYS, file);
    copy(variables, "SSL_", "ssl.", TLS_KEYS, file);
    copy(variables, "SSL_QUORUM_", "ssl.quorum.", TLS_KEYS, file);
    for kind in ["server", "group", "weight"] {
        let list = variables.get(&format!("ZOOKEEPER_{}S", kind.to_uppercase()));
        let items = (1..).zip(list.unwrap_or_default().split(';').map(str::trim));
        for (number, item) in items.filter(|(_, item)| !item.is_empty()) {
            file.set(&format!("{kind}.{number}"), item);
        }
    }
    // The original ignores this one, but many people set it for their health check.
    if let Some(words) = variables.get("ZOOKEEPER_4LW_COMMANDS_WHITELIST")
        && !setup.defaults.has(WHITELIST)
    {
        file.set(WHITELIST, words);
    }
    Ok(())
}

/// Checks the variables that a start needs. A probe may lack them, because a start script can set
/// them.
pub(super) fn check(variables: &Variables) -> Result<(), ConfigError> {
    let ports = ["ZOOKEEPER_CLIENT_PORT", "ZOOKEEPER_SECURE_CLIENT_PORT"];
    if ports.iter().all(|name| variables.get(name).is_none()) {
        let names = ports.join(" or ");
        return Err(wrong(format!(
            "clients have no port; set {names}. In place of an image other than Confluent's, use the tag -official or -bitnami"
        )));
    }
    if variables.get(SERVERS).is_some() {
        variables.required(ID)?;
    }
    Ok(())
}

fn copy(variables: &Variables, start: &str, family: &str, table: &str, file: &mut Settings) {
    for (name, key) in table.split_whitespace().filter_map(|it| it.split_once('=')) {
        if let Some(value) = variables.get(&format!("ZOOKEEPER_{start}{name}")) {
            file.set(&format!("{family}{key}"), value);
        }
    }
}

const ID: &str = "ZOOKEEPER_SERVER_ID";
const SERVERS: &str = "ZOOKEEPER_SERVERS";

/// The variables, without `ZOOKEEPER_`, and their keys.
const KEYS: &str = "
    CLIENT_PORT=clientPort CLIENT_PORT_ADDRESS=clientPortAddress SECURE_CLIENT_PORT=secureClientPort
    CLIENT_PORT_UNIFICATION=client.portUnification MAX_CLIENT_CNXNS=maxClientCnxns JUTE_MAX_BUFFER=jute.maxbuffer
    GLOBAL_OUTSTANDING_LIMIT=globalOutstandingLimit MIN_SESSION_TIMEOUT=minSessionTimeout MAX_SESSION_TIMEOUT=maxSessionTimeout
    TICK_TIME=tickTime INIT_LIMIT=initLimit SYNC_LIMIT=syncLimit CNX_TIMEOUT=cnxTimeout ELECTION_ALG=electionAlg
    LEADER_SERVES=leaderServes SYNC_ENABLED=syncEnabled QUORUM_LISTEN_ON_ALL_IPS=quorumListenOnAllIPs
    PRE_ALLOC_SIZE=preAllocSize SNAP_COUNT=snapCount FORCE_SYNC=forceSync FSYNC_WARNING_THRESHOLDMS=fsync.warningthresholdms
    AUTOPURGE_PURGE_INTERVAL=autopurge.purgeInterval AUTOPURGE_SNAP_RETAIN_COUNT=autopurge.snapRetainCount
    SKIP_ACL=skipACL AUTH_PROVIDER_SASL=authProvider.sasl AUTH_PROVIDER_X509=authProvider.x509 SSL_QUORUM=sslQuorum
    SSL_AUTH_PROVIDER=ssl.authProvider X509_AUTHENTICATION_PROVIDER_SUPER_USER=X509AuthenticationProvider.superUser
    ADMIN_ENABLE_SERVER=admin.enableServer ADMIN_SERVER_ADDRESS=admin.serverAddress ADMIN_SERVER_PORT=admin.serverPort
    ADMIN_COMMAND_URL=admin.commandURL ADMIN_IDLE_TIMEOUT=admin.idleTimeout TRACE_FILE=traceFile
    SERVER_CNXN_FACTORY=serverCnxnFactory SERVER_CNXN_SOCKET=serverCnxnSocket CLIENT_CNXN_SOCKET=clientCnxnSocket";

/// The same for the two families of TLS. `OCPS` is the original's spelling.
const TLS_KEYS: &str = "
    KEYSTORE_LOCATION=keyStore.location KEYSTORE_PASSWORD=keyStore.password KEYSTORE_TYPE=keyStore.type
    TRUSTSTORE_LOCATION=trustStore.location TRUSTSTORE_PASSWORD=trustStore.password TRUSTSTORE_TYPE=trustStore.type
    CLIENT_AUTH=clientAuth HOSTNAME_VERIFICATION=hostnameVerification CRL=crl OCPS=ocsp
    ENABLED_PROTOCOLS=enabledProtocols CIPHER_SUITES=ciphersuites CONTEXT_SUPPLIER_CLASS=context.supplier.class
    HANDSHAKE_DETECTION_TIMEOUT_MILLIS=handshakeDetectionTimeoutMillis";
