families:
- ssl.
- quorum.auth.
- authProvider.
- X509AuthenticationProvider.
- SASLAuthenticationProvider.
- superUser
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
- admin.commandURL
- admin.enableServer
- admin.forceHttps
- admin.needClientAuth
- admin.rateLimiterIntervalInMS
- admin.serverAddress
- admin.serverPort
- admin.snapshot.enabled
- allowSaslFailedClients
- audit.enable
- audit.file
- audit.format
- autopurge.purgeInterval
- autopurge.snapRetainCount
- client.certReload
- client.portUnification
- clientMemoryLimitInMb
- clientPort
- clientPortAddress
- clientPortListenBacklog
- clientTcpKeepAlive
- closeSessionTxn.enabled
- cnxTimeout
- commitLogCount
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
- initLimit
- intBufferStartingSizeBytes
- jute.maxbuffer
- jute.maxbuffer.extrasize
- largeRequestMaxBytes
- largeRequestThreshold
- leader.ackLoggingFrequency
- leader.maxConcurrentDiffSyncs
- leader.maxConcurrentSnapSyncs
- leader.maxTimeToWaitForEpoch
- leader.nodelay
- leaderConnectDelayDuringRetryMs
- leaderServes
- localSessionsEnabled
- localSessionsUpgradingEnabled
- maxBatchSize
- maxClientCnxns
- maxCnxns
- maxGetChildrenResponseCacheSize
- maxResponseCacheSize
- maxSessionTimeout
- maxWriteQueuePollTime
- metricsProvider.className
- metricsProvider.counterNames
- metricsProvider.exportJvmInfo
- metricsProvider.httpHost
- metricsProvider.httpPort
- minSessionTimeout
- observer.election.DelayMs
- observer.reconnectDelayMs
- observer.syncEnabled
- observerMasterPort
- oraclePath
- peerType
- portUnification
- preAllocSize
- quorum.allowFrom
- quorum.cnxn.threads.size
- quorumCnxnTimeoutMs
- quorumListenOnAllIPs
- readonlymode.enabled
- reconfigEnabled
- secureClientPort
- secureClientPortAddress
- serializeLastProcessedZxid.enabled
- serverCnxnFactory
- sessionRequireClientSASLAuth
- sessionSecret
- skipACL
- skipLearnerRequestToNextProcessor
- snapCount
- snapSizeLimitInKb
- snapshot.compression.method
- snapshot.trust.empty
- snapshotSizeFactor
- sslQuorum
- sslQuorumReloadCertFiles
- standaloneEnabled
- syncEnabled
- syncLimit
- tcpKeepAlive
- tickTime
- txnLogSizeLimitInKb
- watchManagerName
- znode.container.checkIntervalMs
- znode.container.maxNeverUsedIntervalMs
- znode.container.maxPerMinute
missing:
  SASLAuthenticationProvider.: SASL
  authProvider.: authentication plugins
  enforce.auth.: enforced authentication
  ssl.: TLS
owned:
  DigestAuthenticationProvider.digestAlg: it reconfigures the ensemble as the superuser
  DigestAuthenticationProvider.enabled: it reconfigures the ensemble as the superuser
  DigestAuthenticationProvider.superDigest: it reconfigures the ensemble as the superuser
  admin.serverPort: members on the same machine need different ports
  clientPort: all members must have the same client port
  clientPortAddress: members must listen where their Service sends clients
  dataDir: each member's data lives on its own volume
  dataLogDir: each member's data lives on its own volume
  db.autocreate: only the operator knows whether there is already a history
  dynamicConfigFile: the membership changes by reconfiguration only
  electionAlg: the servers have only one election algorithm
  group.: the quorum is the majority of spec.voters.replicas
  metricsProvider.className: metrics are always served, for its alerts
  metricsProvider.httpHost: metrics are always served, for its alerts
  metricsProvider.httpPort: metrics are always served, for its alerts
  metricsProvider.httpsPort: metrics are always served, for its alerts
  peerType: voters come from spec.voters, observers from spec.observers
  quorumListenOnAllIPs: members must listen where the others connect
  reconfigEnabled: the membership changes by reconfiguration only
  secureClientPort: all members must have the same client port
  secureClientPortAddress: members must listen where their Service sends clients
  server.: members join and leave with spec.voters.replicas and spec.observers.replicas
  sessionSecret: it creates one for each ensemble
  standaloneEnabled: one voter is a quorum of one, so that it can grow
  testingonly.initialZxid: it is only for ZooKeeper's own tests
  weight.: the quorum is the majority of spec.voters.replicas
