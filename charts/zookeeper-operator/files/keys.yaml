families:
- ssl.
- metricsProvider.ssl.
- quorum.auth.
- authProvider.
- X509AuthenticationProvider.
- superUser.
- kerberos.
- sasl.
- audit.
- metricsProvider.
- admin.
- connection_throttle_
- request_
- multiAddress.
- jvm.
- java.
- sun.
- netty.
- nio.
- commitProcessor.
- pathStats.
- messageTracker.
- watcher
known:
- 4lw.commands.whitelist
- DigestAuthenticationProvider.digestAlg
- DigestAuthenticationProvider.enabled
- DigestAuthenticationProvider.superDigest
- DigestAuthenticationProvider.superDigestPath
- SASLAuthenticationProvider.superPassword
- X509AuthenticationProvider.superUser
- admin.commandURL
- admin.enableServer
- admin.forceHttps
- admin.needClientAuth
- admin.portUnification
- admin.rateLimiterIntervalInMS
- admin.restore.enabled
- admin.serverAddress
- admin.serverPort
- admin.shed.enabled
- admin.snapshot.enabled
- allowSaslFailedClients
- apacheSessionPasswords
- audit.enable
- audit.file
- audit.format
- autopurge.purgeInterval
- autopurge.snapRetainCount
- availabilityZone
- clickHouseExtensions
- client.certReload
- client.plainFrom
- client.portUnification
- clientMemoryLimitInMb
- clientPort
- clientPortAddress
- clientPortListenBacklog
- clientTcpKeepAlive
- clientThreads
- closeSessionTxn.enabled
- cnxTimeout
- commitLogCount
- confinement
- connectToLearnerMasterLimit
- dataDir
- dataLogDir
- datadir.autocreate
- db.autocreate
- digest.enabled
- dynamicConfigFile
- electionAlg
- electionPortBindRetry
- emulate353TTLNodes
- enableEagerACLCheck
- enforce.auth.enabled
- enforce.auth.schemes
- enforceMemoryLimit
- enforceQuota
- ensembleAuthName
- ephemeralLimitInKb
- extendedTypesEnabled
- fastleader.maxNotificationInterval
- fastleader.minNotificationInterval
- fips-mode
- flushDelay
- follower.nodelay
- forceSnapshotSync
- forceSync
- fsync.warningthresholdms
- globalOutstandingLimit
- history.atLeast
- history.ensemble
- holdWrites
- initLimit
- intBufferStartingSizeBytes
- java.security.auth.login.config
- jute.maxbuffer
- jute.maxbuffer.extrasize
- kerberos.removeHostFromPrincipal
- kerberos.removeRealmFromPrincipal
- largeRequestMaxBytes
- largeRequestThreshold
- leader.ackLoggingFrequency
- leader.maxConcurrentDiffSyncs
- leader.maxConcurrentSnapSyncs
- leader.maxTimeToWaitForEpoch
- leader.nodelay
- leaderConnectDelayDuringRetryMs
- leaderServes
- letAnySaslUserDoX
- localSessionsEnabled
- localSessionsUpgradingEnabled
- logLevel
- maxBatchSize
- maxClientCnxns
- maxCnxns
- maxGetChildrenResponseCacheSize
- maxResponseCacheSize
- maxSessionTimeout
- maxWriteQueuePollTime
- memoryLimitInMb
- metricsProvider.className
- metricsProvider.counterNames
- metricsProvider.exportJvmInfo
- metricsProvider.httpHost
- metricsProvider.httpPort
- metricsProvider.httpsPort
- metricsProvider.ssl.ciphersuites
- metricsProvider.ssl.enabledProtocols
- metricsProvider.ssl.keyStore.keyLocation
- metricsProvider.ssl.keyStore.location
- metricsProvider.ssl.keyStore.password
- metricsProvider.ssl.keyStore.passwordPath
- metricsProvider.ssl.keyStore.type
- metricsProvider.ssl.need.client.auth
- metricsProvider.ssl.protocol
- metricsProvider.ssl.trustStore.location
- metricsProvider.ssl.trustStore.password
- metricsProvider.ssl.trustStore.passwordPath
- metricsProvider.ssl.trustStore.type
- metricsProvider.ssl.want.client.auth
- minSessionTimeout
- minSilenceMs
- multiRead.maxOps
- multiRead.maxResponseBytes
- observer.election.DelayMs
- observer.reconnectDelayMs
- observer.syncEnabled
- observerMaster.minObservers
- observerMaster.nearServers
- observerMaster.sizeLimit
- observerMasterPort
- oraclePath
- peerType
- portUnification
- preAllocSize
- quorum.allowFrom
- quorum.auth.enableSasl
- quorum.auth.kerberos.servicePrincipal
- quorum.auth.learner.saslLoginContext
- quorum.auth.learnerRequireSasl
- quorum.auth.server.saslLoginContext
- quorum.auth.serverRequireSasl
- quorum.cnxn.threads.size
- quorumCnxnTimeoutMs
- quorumListenOnAllIPs
- readonlymode.enabled
- reconfigEnabled
- ruok.holdMs
- sasl.bindSessions
- sasl.serverconfig
- secureClientPort
- secureClientPortAddress
- security.auth_to_local
- serializeLastProcessedZxid.enabled
- serverCnxnFactory
- sessionGrace
- sessionJournalLimitInKb
- sessionRequireClientSASLAuth
- sessionSecret
- sessionSecretPath
- shutdownDelayMs
- site.dir
- site.formerHome
- sites
- sites.port
- skipACL
- skipLearnerRequestToNextProcessor
- slowWriteThresholdMs
- snapCount
- snapSizeLimitInKb
- snapshot.compression.method
- snapshot.trust.empty
- snapshotSizeFactor
- ssl.allowReverseDnsLookup
- ssl.authProvider
- ssl.ciphersuites
- ssl.client.keyStore.location
- ssl.client.keyStore.password
- ssl.client.keyStore.passwordPath
- ssl.client.keyStore.type
- ssl.clientAuth
- ssl.clientHostnameVerification
- ssl.context.supplier.class
- ssl.crl
- ssl.enabledProtocols
- ssl.handshakeDetectionTimeoutMillis
- ssl.hostnameVerification
- ssl.keyStore.keyLocation
- ssl.keyStore.location
- ssl.keyStore.password
- ssl.keyStore.passwordPath
- ssl.keyStore.type
- ssl.ocsp
- ssl.protocol
- ssl.quorum.allowReverseDnsLookup
- ssl.quorum.ciphersuites
- ssl.quorum.client.keyStore.location
- ssl.quorum.client.keyStore.password
- ssl.quorum.client.keyStore.passwordPath
- ssl.quorum.client.keyStore.type
- ssl.quorum.clientAuth
- ssl.quorum.clientHostnameVerification
- ssl.quorum.context.supplier.class
- ssl.quorum.crl
- ssl.quorum.enabledProtocols
- ssl.quorum.handshakeDetectionTimeoutMillis
- ssl.quorum.hostnameVerification
- ssl.quorum.keyStore.keyLocation
- ssl.quorum.keyStore.location
- ssl.quorum.keyStore.password
- ssl.quorum.keyStore.passwordPath
- ssl.quorum.keyStore.type
- ssl.quorum.ocsp
- ssl.quorum.protocol
- ssl.quorum.server.trustStore.location
- ssl.quorum.server.trustStore.password
- ssl.quorum.server.trustStore.passwordPath
- ssl.quorum.server.trustStore.type
- ssl.quorum.trustStore.location
- ssl.quorum.trustStore.password
- ssl.quorum.trustStore.passwordPath
- ssl.quorum.trustStore.type
- ssl.server.trustStore.location
- ssl.server.trustStore.password
- ssl.server.trustStore.passwordPath
- ssl.server.trustStore.type
- ssl.sslProvider
- ssl.trustStore.location
- ssl.trustStore.password
- ssl.trustStore.passwordPath
- ssl.trustStore.type
- sslQuorum
- sslQuorumReloadCertFiles
- standaloneEnabled
- standby
- standby.promoteAt
- superUser
- syncEnabled
- syncLimit
- tcpKeepAlive
- tickTime
- trustAnyFileSystem
- txnLogSizeLimitInKb
- watchEventLimit
- watchManagerName
- znode.container.checkIntervalMs
- znode.container.maxNeverUsedIntervalMs
- znode.container.maxPerMinute
missing:
  SASLAuthenticationProvider.: a SASL password outside spec.sasl
  admin.forceHttps: TLS for the AdminServer
  admin.needClientAuth: TLS for the AdminServer
  admin.portUnification: TLS for the AdminServer
  authProvider.: authentication plugins
  enforce.auth.: enforced authentication
  java.security.auth.: a JAAS file other than that of spec.sasl
  metricsProvider.ssl.: TLS for the metrics
  quorum.auth.: SASL between servers
  sessionRequireClientSASLAuth: enforced authentication
open:
- authProvider.
- superUser.
owned:
  DigestAuthenticationProvider.digestAlg: it reconfigures the ensemble as the superuser
  DigestAuthenticationProvider.enabled: it reconfigures the ensemble as the superuser
  DigestAuthenticationProvider.superDigest: it reconfigures the ensemble as the superuser
  DigestAuthenticationProvider.superDigestPath: it reconfigures the ensemble as the superuser
  admin.serverPort: members on the same machine need different ports
  client.plainFrom: spec.tls turns TLS on and off in safe steps
  client.portUnification: spec.tls turns TLS on and off in safe steps
  clientPort: all members must have the same client port
  clientPortAddress: members must listen where their Service sends clients
  dataDir: each member's data lives on its own volume
  dataLogDir: each member's data lives on its own volume
  db.autocreate: only the operator knows whether there is already a history
  dynamicConfigFile: the membership changes by reconfiguration only
  electionAlg: the servers have only one election algorithm
  group.: the quorum is the majority of spec.voters.replicas
  history.: the operator records how far the history has come
  metricsProvider.className: metrics are always served, for its alerts
  metricsProvider.httpHost: metrics are always served, for its alerts
  metricsProvider.httpPort: metrics are always served, for its alerts
  metricsProvider.httpsPort: metrics are always served, for its alerts
  peerType: voters come from spec.voters, observers from spec.observers
  portUnification: spec.tls turns TLS on and off in safe steps
  quorumListenOnAllIPs: members must listen where the others connect
  reconfigEnabled: the membership changes by reconfiguration only
  secureClientPort: all members must have the same client port
  secureClientPortAddress: members must listen where their Service sends clients
  server.: members join and leave with spec.voters.replicas and spec.observers.replicas
  sessionSecret: it creates one for each ensemble
  sessionSecretPath: it creates one for each ensemble
  site.dir: spec.sites and spec.follow connect a site and its home
  site.formerHome: spec.sites and spec.follow connect a site and its home
  sites: spec.sites and spec.follow connect a site and its home
  sites.port: spec.sites and spec.follow connect a site and its home
  ssl.: spec.tls turns TLS on and off in safe steps
  sslQuorum: spec.tls turns TLS on and off in safe steps
  standaloneEnabled: one voter is a quorum of one, so that it can grow
  standby: spec.follow makes and promotes a standby
  standby.promoteAt: spec.follow makes and promotes a standby
  testingonly.initialZxid: it is only for ZooKeeper's own tests
  weight.: the quorum is the majority of spec.voters.replicas
