apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zookeeperensembles.zookeeper.ensemble.dev
spec:
  group: zookeeper.ensemble.dev
  names:
    categories:
    - zookeeper
    kind: ZooKeeperEnsemble
    plural: zookeeperensembles
    shortNames:
    - zke
    singular: zookeeperensemble
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.summary.voters
      name: Voters
      type: string
    - jsonPath: .status.summary.observers
      name: Observers
      type: string
    - jsonPath: .status.summary.leader
      name: Leader
      type: integer
    - jsonPath: .status.summary.version
      name: Version
      type: string
    - jsonPath: .status.summary.reason
      name: Reason
      type: string
    - jsonPath: .status.summary.health
      name: Health
      priority: 1
      type: string
    - jsonPath: .status.epoch
      name: Epoch
      priority: 1
      type: integer
    - jsonPath: .status.plan.summary
      name: Operation
      priority: 1
      type: string
    - jsonPath: .status.summary.sites
      name: Sites
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ZooKeeperEnsembleSpec via `CustomResource`
        properties:
          spec:
            description: 'A ZooKeeper ensemble: voters form the quorum, observers serve reads and never vote.'
            properties:
              access:
                description: |-
                  Let applications ask for a subtree with a `ZooKeeperAccess`. Adding this restarts the
                  members one by one. So does removing it, after which only ACLs protect the subtrees.
                nullable: true
                properties:
                  maxQuota:
                    default: {}
                    description: The largest quota of an access, and that of one that names none.
                    properties:
                      bytes:
                        description: Data of all nodes together, for example `100Mi`.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      nodes:
                        description: Number of nodes, including the subtree's root.
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                    type: object
                  namespaces:
                    description: |-
                      Namespaces that may ask, besides the ensemble's own; `*` stands for all. Removing one locks
                      its applications out.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 4096
                    type: array
                  otherClients:
                    default: Allow
                    description: 'Clients without an access: `Allow` leaves them the rest of the tree, and `Deny` nothing.'
                    enum:
                    - Allow
                    - Deny
                    type: string
                type: object
              aliases:
                description: |-
                  Other Services and host names that lead to the members, such as those of the servers that
                  they replace.
                items:
                  description: Another Service of this namespace that leads to the members.
                  properties:
                    advertise:
                      description: |-
                        List the voters under these host names in `/zookeeper/config`. Solr expects that, and
                        Curator moves to them.
                      type: boolean
                    hosts:
                      description: |-
                        For a headless Service: with `zk`, the host names `zk-0`, `zk-1` and so on each lead to a
                        voter.
                      maxLength: 61
                      minLength: 1
                      nullable: true
                      type: string
                    service:
                      description: |-
                        Name of the Service. If it exists, the members are added to its endpoints. Otherwise the
                        operator creates it.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - service
                  type: object
                maxItems: 16
                type: array
              allowEvenVoters:
                default: false
                description: Allow an even number of voters.
                type: boolean
              annotations:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: |-
                  Annotations of all objects that the operator makes, also of the claims. A change restarts no
                  member. Narrower fields win.
                maxProperties: 100
                type: object
              backup:
                description: |-
                  Copy every committed transaction to a bucket or a volume. Adding or removing this restarts
                  the members one by one.
                nullable: true
                properties:
                  abandonHistory:
                    description: |-
                      End the history with this number, which is another ensemble's, so that a restore does not
                      ask for it. It stays readable.
                    format: int32
                    maximum: 999999.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  allowGap:
                    description: |-
                      Let a voter be replaced or removed even if only its log has transactions that the backup
                      lacks. The time of the backup's outage can then never be restored.
                    type: boolean
                  ca:
                    description: The certificates of a private CA that signs the bucket's endpoint.
                    nullable: true
                    properties:
                      configMapName:
                        description: Name of the ConfigMap that has it.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                      key:
                        default: ca.crt
                        description: The key.
                        maxLength: 253
                        minLength: 1
                        type: string
                      secretName:
                        description: Name of the Secret that has it. Set either this or `configMapName`.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    type: object
                  envFrom:
                    description: |-
                      Name of a Secret with the bucket's keys as environment variables. A change takes effect
                      within a minute. `local` passes on its own environment in place of this, `region` and `ca`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  interval:
                    default: 5s
                    description: Time between two uploads. A disaster loses about this much.
                    maxLength: 8
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  keep:
                    default: 7d
                    description: How far back a restore can reach, apart from gaps in the backup.
                    maxLength: 8
                    pattern: ^[0-9]+(s|m|h|d)$
                    type: string
                  podLabels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: |-
                      Additional labels of the pods that use the bucket, such as
                      `azure.workload.identity/use: "true"`.
                    maxProperties: 100
                    type: object
                  region:
                    description: |-
                      The region of an S3 bucket. It wins over `envFrom`, and over the cluster's own region that
                      EKS sets.
                    maxLength: 64
                    nullable: true
                    pattern: ^[-_a-zA-Z0-9]+$
                    type: string
                  resources:
                    description: |-
                      CPU and memory of the shipper, and of a restore if the voters name none. A proof takes the
                      memory of one member.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  serviceAccountName:
                    description: |-
                      The service account that has access to the bucket. It must be called `NAME-backup`, unless
                      the operator allows any pod overrides.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  url:
                    description: |-
                      The bucket: `s3://BUCKET/PATH`, `gs://…` or `az://…`; with `local` also a folder. The backup
                      is at `URL/NAMESPACE/NAME`.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                  volume:
                    description: |-
                      A volume in place of a bucket. Its claim `backup-NAME` outlives the ensemble. With `local`
                      it is `DIR/backup`.
                    nullable: true
                    properties:
                      size:
                        description: Size of the volume. It can grow.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: Storage class of a new claim. Defaults to the cluster's default class.
                        maxLength: 253
                        nullable: true
                        type: string
                    required:
                    - size
                    type: object
                type: object
                x-kubernetes-validations:
                - message: set either url or volume
                  rule: has(self.url) != has(self.volume)
              config:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: |-
                  Settings of `zoo.cfg` for every member, for example `tickTime: 2000`. Keys that the operator
                  manages are refused. A change restarts the members one at a time, except for `logLevel`.
                maxProperties: 200
                type: object
              follow:
                description: |-
                  Be a site or a standby of an ensemble elsewhere: copy its data and serve clients, without
                  voting. Only a new ensemble can begin this.
                nullable: true
                properties:
                  allowPromotion:
                    description: |-
                      With `secretName`: also run `spec.voters`, without a vote, so that the site can be promoted.
                      Otherwise it has only observers.
                    type: boolean
                  firstId:
                    description: |-
                      With `servers`: the lowest server id for new members. Defaults to 51, 101 and so on, above
                      the source's. Two standbys must not share ids.
                    format: int32
                    maximum: 254.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  promoteAt:
                    description: |-
                      Become an ensemble of its own, for good: the stopped source's last zxid in quotes, or
                      `latest` to accept a loss. `zke promote` sets it.
                    maxLength: 18
                    nullable: true
                    pattern: ^(latest|0x[0-9a-f]+)$
                    type: string
                  secretName:
                    description: |-
                      The Secret that the source has made for this site, copied into this namespace. With `local`,
                      a folder beside the manifest.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  servers:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: |-
                      In place of a Secret: all voters of the source by server id, each as `host:2888:3888`. Add
                      `;PORT` if its client port is not 2181.
                    maxProperties: 100
                    type: object
                type: object
              image:
                description: Container image of the members. Defaults to the image that this operator was released with.
                maxLength: 512
                minLength: 1
                nullable: true
                type: string
              imagePullPolicy:
                description: When a node pulls the image.
                enum:
                - Always
                - IfNotPresent
                - Never
                nullable: true
                type: string
              imagePullSecrets:
                description: Secrets for pulling the image.
                items:
                  properties:
                    name:
                      maxLength: 253
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
              labels:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: |-
                  Labels of all objects that the operator makes, also of the claims. A change restarts no
                  member. Narrower fields win.
                maxProperties: 100
                type: object
              moveLeaderOfEpoch:
                description: Set this to `status.epoch` to let the leader hand over. In any other epoch it has no effect.
                format: int64
                nullable: true
                type: integer
              moveLeaderTo:
                description: |-
                  With `moveLeaderOfEpoch`: the server id of the next leader. By default the operator chooses
                  a voter.
                format: int32
                maximum: 254.0
                minimum: 1.0
                nullable: true
                type: integer
              networkPolicy:
                default:
                  enabled: true
                description: Restrictions on who may connect to the members.
                properties:
                  clients:
                    description: Further peers that may connect to the client port. Members and the operator always may.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                      type: object
                    maxItems: 64
                    type: array
                  enabled:
                    default: true
                    description: |-
                      Create a NetworkPolicy: only members may connect to each other, and clients only to the
                      client port.
                    type: boolean
                  extraIngress:
                    description: |-
                      Further ingress rules, for the port of a sidecar or the tunnel of a service mesh. A tunnel
                      also reaches the server ports.
                    items:
                      properties:
                        from:
                          items:
                            properties:
                              ipBlock:
                                properties:
                                  cidr:
                                    type: string
                                  except:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - cidr
                                type: object
                              namespaceSelector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          type: string
                                        operator:
                                          type: string
                                        values:
                                          items:
                                            type: string
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                type: object
                              podSelector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          type: string
                                        operator:
                                          type: string
                                        values:
                                          items:
                                            type: string
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                type: object
                            type: object
                          type: array
                        ports:
                          items:
                            properties:
                              endPort:
                                format: int32
                                type: integer
                              port:
                                nullable: true
                                x-kubernetes-int-or-string: true
                              protocol:
                                type: string
                            type: object
                          type: array
                      type: object
                    maxItems: 64
                    type: array
                  ownNamespace:
                    description: |-
                      Admit the pods of the ensemble's namespace, and of `access.namespaces`, to the client port.
                      That is the default of a new ensemble, unless `clients` chooses among the namespace's pods.
                      One that was taken over, or has run under 0.6.0, admits everyone until this or `clients` is
                      set.
                    nullable: true
                    type: boolean
                type: object
              observers:
                default:
                  replicas: 0
                description: |-
                  The members that replicate without voting and serve reads. `kubectl scale` sets their
                  number.
                properties:
                  config:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Settings of `zoo.cfg` for observers only. They override `spec.config`.
                    maxProperties: 200
                    type: object
                  external:
                    description: |-
                      Server ids of observers that run elsewhere and that you add with `reconfig`. The operator
                      leaves them in the membership, and gives these ids to no new member. It removes any other
                      server that it does not know.
                    items:
                      format: int32
                      maximum: 254.0
                      minimum: 1.0
                      type: integer
                    maxItems: 64
                    type: array
                  pod:
                    description: Settings of the observers' pods. They override `spec.pod`.
                    properties:
                      affinity:
                        description: Replaces the default, by which members of the same role prefer separate nodes.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the pods.
                        maxProperties: 100
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels of the pods.
                        maxProperties: 100
                        type: object
                      nodeSelector:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Labels that a node must have to run members.
                        maxProperties: 100
                        type: object
                      overrides:
                        description: |-
                          A pod template (`metadata` and `spec`) that is merged over the generated pod as
                          `kubectl patch` does, with containers and volumes matched by name. The server's container is
                          called `zookeeper`.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods, for example one with a sandbox.
                        maxLength: 253
                        nullable: true
                        type: string
                      securityContext:
                        description: |-
                          Merged over the default: user and group 1000, not root, the runtime's default seccomp
                          profile.
                        properties:
                          appArmorProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          fsGroup:
                            format: int64
                            type: integer
                          fsGroupChangePolicy:
                            type: string
                          runAsGroup:
                            format: int64
                            type: integer
                          runAsNonRoot:
                            type: boolean
                          runAsUser:
                            format: int64
                            type: integer
                          seLinuxChangePolicy:
                            type: string
                          seLinuxOptions:
                            properties:
                              level:
                                type: string
                              role:
                                type: string
                              type:
                                type: string
                              user:
                                type: string
                            type: object
                          seccompProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          supplementalGroups:
                            items:
                              format: int64
                              type: integer
                            type: array
                          supplementalGroupsPolicy:
                            type: string
                          sysctls:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            type: array
                          windowsOptions:
                            properties:
                              gmsaCredentialSpec:
                                type: string
                              gmsaCredentialSpecName:
                                type: string
                              hostProcess:
                                type: boolean
                              runAsUserName:
                                type: string
                            type: object
                        type: object
                      tolerations:
                        description: Taints that the pods tolerate.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpread:
                        description: |-
                          Replaces the default, by which the members of a role are spread over zones if possible. A
                          constraint without `labelSelector` applies to the members of the role.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 64
                        type: array
                    type: object
                  replicas:
                    default: 0
                    description: Number of observers.
                    format: int32
                    maximum: 200.0
                    minimum: 0.0
                    type: integer
                  resources:
                    description: CPU and memory of each observer. Replaces `spec.resources`.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  storage:
                    description: The volume of each observer. Fields left out are taken from `spec.storage`.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the claims. They are merged over the common ones.
                        maxProperties: 100
                        type: object
                      ephemeral:
                        description: |-
                          Use no volume, but an `emptyDir`. Voters can then lose all data; see
                          `spec.storage.ephemeral`.
                        nullable: true
                        type: boolean
                      log:
                        description: The volume of the transaction log.
                        nullable: true
                        properties:
                          size:
                            description: Size of the volume.
                            maxLength: 24
                            pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                            type: string
                          storageClass:
                            description: Storage class.
                            maxLength: 253
                            nullable: true
                            type: string
                          volumeAttributesClass:
                            description: |-
                              VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                              place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      size:
                        description: Size of the volume.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: Storage class.
                        maxLength: 253
                        nullable: true
                        type: string
                      volumeAttributesClass:
                        description: |-
                          VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                          place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      whenDeleted:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                      whenScaledDown:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                    type: object
                  viaFollowers:
                    description: |-
                      Let the followers serve the observers however few they are, on port 2191. Eight or more use
                      them anyway. ZooKeeper calls this "observer masters". Changing it restarts the members one
                      by one. It has no effect with `local`, whose members cannot share a port.
                    type: boolean
                type: object
              pod:
                description: Scheduling and metadata of the pods.
                properties:
                  affinity:
                    description: Replaces the default, by which members of the same role prefer separate nodes.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                    type: object
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional annotations of the pods.
                    maxProperties: 100
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional labels of the pods.
                    maxProperties: 100
                    type: object
                  nodeSelector:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Labels that a node must have to run members.
                    maxProperties: 100
                    type: object
                  overrides:
                    description: |-
                      A pod template (`metadata` and `spec`) that is merged over the generated pod as
                      `kubectl patch` does, with containers and volumes matched by name. The server's container is
                      called `zookeeper`.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  priorityClassName:
                    description: Priority class of the pods.
                    maxLength: 253
                    nullable: true
                    type: string
                  runtimeClassName:
                    description: Runtime class of the pods, for example one with a sandbox.
                    maxLength: 253
                    nullable: true
                    type: string
                  securityContext:
                    description: |-
                      Merged over the default: user and group 1000, not root, the runtime's default seccomp
                      profile.
                    properties:
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      fsGroup:
                        format: int64
                        type: integer
                      fsGroupChangePolicy:
                        type: string
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxChangePolicy:
                        type: string
                      seLinuxOptions:
                        properties:
                          level:
                            type: string
                          role:
                            type: string
                          type:
                            type: string
                          user:
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                      supplementalGroupsPolicy:
                        type: string
                      sysctls:
                        items:
                          properties:
                            name:
                              type: string
                            value:
                              type: string
                          required:
                          - name
                          - value
                          type: object
                        type: array
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            type: string
                          gmsaCredentialSpecName:
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            type: string
                        type: object
                    type: object
                  tolerations:
                    description: Taints that the pods tolerate.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  topologySpread:
                    description: |-
                      Replaces the default, by which the members of a role are spread over zones if possible. A
                      constraint without `labelSelector` applies to the members of the role.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                        maxSkew:
                          format: int32
                          type: integer
                        minDomains:
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 64
                    type: array
                type: object
              podDisruptionBudget:
                default:
                  enabled: true
                description: PodDisruptionBudgets that keep node drains from breaking the quorum.
                properties:
                  enabled:
                    default: true
                    description: |-
                      Create PodDisruptionBudgets that let one voter and one observer go at a time. A single voter
                      gets none.
                    type: boolean
                type: object
              podMonitor:
                description: |-
                  Create a PodMonitor for this ensemble. The PodMonitor of the operator's chart then leaves it
                  out.
                nullable: true
                properties:
                  intervalSeconds:
                    description: |-
                      Seconds between two scrapes. Defaults to the interval of Prometheus. The alert rules need at
                      least one a minute.
                    format: int32
                    maximum: 60.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Labels by which your Prometheus selects it. It gets none from the operator's chart.
                    maxProperties: 100
                    type: object
                type: object
              preferredLeaderZone:
                description: |-
                  The zone in which the leader should be. It is moved there without a restart, once the
                  ensemble has been ready for a minute or more.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              rebalance:
                description: |-
                  Spread the clients evenly after scaling and rollouts; `{}` turns it on. Those that move
                  reconnect, and keep their sessions.
                nullable: true
                properties:
                  keepOff:
                    description: The members that get no share of the clients, unless there are no others.
                    enum:
                    - Leader
                    - Voters
                    nullable: true
                    type: string
                type: object
              repair:
                default:
                  replaceDamaged: true
                description: Automatic replacement of members that cannot recover on their own.
                properties:
                  adoptClaimsOf:
                    description: |-
                      Take over volumes that were restored from a backup: the UID of the ensemble that they
                      belonged to, as its status names it. Not needed for volumes that a deleted ensemble of the
                      same name has left in place.
                    maxLength: 64
                    nullable: true
                    type: string
                  afterNodeLost:
                    description: |-
                      Replace a member whose node has not been ready for this long, for example `10m`. By default
                      the operator only reports it. The member's volume may be on that node; its replacement
                      copies all data from the others.
                    maxLength: 8
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  recoverFrom:
                    description: |-
                      After `QuorumLost`: begin a new history from one of `status.copies`. Writes that it lacks
                      are lost, and all sessions end. It counts once, and not at all if the ensemble has had a
                      leader since it was set.
                    nullable: true
                    properties:
                      member:
                        description: The member that has the copy. Leave it out for the backup.
                        format: int32
                        maximum: 254.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      zxid:
                        description: The copy's last transaction as `status.copies` shows it, in quotes.
                        maxLength: 18
                        pattern: ^0x[0-9a-f]+$
                        type: string
                    required:
                    - zxid
                    type: object
                  replaceDamaged:
                    default: true
                    description: |-
                      Replace a member whose volume is lost or damaged, provided that the others form a quorum
                      without it.
                    type: boolean
                type: object
              resources:
                description: |-
                  CPU and memory of each member. By default it requests 50m and 128Mi where there is room for
                  that; `{}` requests nothing. A change resizes the pods in place if the cluster can do that.
                properties:
                  claims:
                    items:
                      properties:
                        name:
                          type: string
                        request:
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  limits:
                    additionalProperties:
                      x-kubernetes-int-or-string: true
                    type: object
                  requests:
                    additionalProperties:
                      x-kubernetes-int-or-string: true
                    type: object
                type: object
              restartedAt:
                description: Change this value to restart the members one by one; the current time is a good value.
                maxLength: 64
                nullable: true
                type: string
              restore:
                description: |-
                  Begin with the data of a backup; `{}` means the ensemble's own, if there is one. It has no
                  effect on an ensemble that has volumes.
                nullable: true
                properties:
                  ca:
                    description: The private CA of `url`. Defaults to `backup.ca`.
                    nullable: true
                    properties:
                      configMapName:
                        description: Name of the ConfigMap that has it.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                      key:
                        default: ca.crt
                        description: The key.
                        maxLength: 253
                        minLength: 1
                        type: string
                      secretName:
                        description: Name of the Secret that has it. Set either this or `configMapName`.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    type: object
                  envFrom:
                    description: Name of a Secret with the keys for `url`. Defaults to `backup.envFrom`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  history:
                    description: |-
                      The history of the ensemble's own backup to restore. Needed if a copy has shipped there,
                      too. It counts once: it is refused after a later history has taken its place.
                    format: int32
                    maximum: 999999.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  podLabels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional labels of the pod that reads `url`. They are merged over `backup.podLabels`.
                    maxProperties: 100
                    type: object
                  region:
                    description: The region of `url`. Defaults to `backup.region`.
                    maxLength: 64
                    nullable: true
                    pattern: ^[-_a-zA-Z0-9]+$
                    type: string
                  serviceAccountName:
                    description: |-
                      The service account that has access to `url`. It has the default and the rule of
                      `backup.serviceAccountName`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  until:
                    description: |-
                      The last point to restore: a past time with its zone, such as `2026-12-27T14:02:00Z`, or a
                      zxid such as `"0x500001a2c"`. Defaults to the end.
                    maxLength: 64
                    nullable: true
                    type: string
                  url:
                    description: |-
                      The backup to clone, with namespace and name: `s3://backups/zookeeper/prod/demo`. If the
                      ensemble has a backup of its own, too, it waits for you to choose.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              sasl:
                description: Let clients log in with SASL. Adding or removing this restarts the members one by one.
                nullable: true
                properties:
                  kerberosPrincipal:
                    description: |-
                      Use Kerberos, with this principal for all members. The default image then has `-kerberos` at
                      the end of its tag.
                    maxLength: 512
                    nullable: true
                    type: string
                  secretName:
                    description: |-
                      A Secret with the label `zookeeper.ensemble.dev/ensemble: NAME`. Each key is a user, and its
                      value the password. For Kerberos, the keys are `keytab` and `krb5.conf`. Members follow its
                      changes.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - secretName
                type: object
              services:
                description: The Services for clients and for sites.
                properties:
                  advertiseMembers:
                    description: |-
                      List the members' client addresses in `/zookeeper/config`. Curator then uses them in place
                      of the address that it was given. Defaults to false if there are `externalNames`, or if a
                      Service is not `ClusterIP` or has a `trafficDistribution`. Otherwise a new ensemble lists
                      none, and one that lists some lists all. Beyond twelve members, one entry with the address
                      of their Service stands for all observers.
                    nullable: true
                    type: boolean
                  client:
                    description: '`NAME-client`: all members that are ready.'
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations, for example for a load balancer.
                        maxProperties: 100
                        type: object
                      externalTrafficPolicy:
                        description: Where a node sends traffic from outside the cluster.
                        enum:
                        - Cluster
                        - Local
                        nullable: true
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels.
                        maxProperties: 100
                        type: object
                      loadBalancerClass:
                        description: Class of the load balancer.
                        maxLength: 253
                        nullable: true
                        type: string
                      loadBalancerSourceRanges:
                        description: Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
                        items:
                          maxLength: 64
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: |-
                          The port on every node, from the cluster's range (usually 30000 to 32767). By default
                          Kubernetes chooses one.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      trafficDistribution:
                        description: The members that a Service prefers.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        nullable: true
                        type: string
                      type:
                        default: ClusterIP
                        description: |-
                          Reachability: only from the cluster, or also from outside through a port on every node or a
                          load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'loadBalancerClass needs type: LoadBalancer'
                      rule: '!has(self.loadBalancerClass) || self.type == ''LoadBalancer'''
                    - message: 'externalTrafficPolicy needs type: LoadBalancer or NodePort'
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: 'nodePort needs type: LoadBalancer or NodePort'
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                  externalNames:
                    description: |-
                      Host names and IP addresses under which clients outside the cluster reach the Services. The
                      members' certificates get them.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 64
                    type: array
                  observers:
                    description: |-
                      `NAME-observers`: the observers that are ready. It is the last address of `connect`. Without
                      observers it leads to the voters.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations, for example for a load balancer.
                        maxProperties: 100
                        type: object
                      externalTrafficPolicy:
                        description: Where a node sends traffic from outside the cluster.
                        enum:
                        - Cluster
                        - Local
                        nullable: true
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels.
                        maxProperties: 100
                        type: object
                      loadBalancerClass:
                        description: Class of the load balancer.
                        maxLength: 253
                        nullable: true
                        type: string
                      loadBalancerSourceRanges:
                        description: Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
                        items:
                          maxLength: 64
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: |-
                          The port on every node, from the cluster's range (usually 30000 to 32767). By default
                          Kubernetes chooses one.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      trafficDistribution:
                        description: The members that a Service prefers.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        nullable: true
                        type: string
                      type:
                        default: ClusterIP
                        description: |-
                          Reachability: only from the cluster, or also from outside through a port on every node or a
                          load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'loadBalancerClass needs type: LoadBalancer'
                      rule: '!has(self.loadBalancerClass) || self.type == ''LoadBalancer'''
                    - message: 'externalTrafficPolicy needs type: LoadBalancer or NodePort'
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: 'nodePort needs type: LoadBalancer or NodePort'
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                  sites:
                    description: |-
                      `NAME-sites`: the voters that are ready, on port 2889, for `spec.sites`. It takes only TLS,
                      and only the keys of those sites.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations, for example for a load balancer.
                        maxProperties: 100
                        type: object
                      externalTrafficPolicy:
                        description: Where a node sends traffic from outside the cluster.
                        enum:
                        - Cluster
                        - Local
                        nullable: true
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels.
                        maxProperties: 100
                        type: object
                      loadBalancerClass:
                        description: Class of the load balancer.
                        maxLength: 253
                        nullable: true
                        type: string
                      loadBalancerSourceRanges:
                        description: Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
                        items:
                          maxLength: 64
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: |-
                          The port on every node, from the cluster's range (usually 30000 to 32767). By default
                          Kubernetes chooses one.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      trafficDistribution:
                        description: The members that a Service prefers.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        nullable: true
                        type: string
                      type:
                        default: ClusterIP
                        description: |-
                          Reachability: only from the cluster, or also from outside through a port on every node or a
                          load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'loadBalancerClass needs type: LoadBalancer'
                      rule: '!has(self.loadBalancerClass) || self.type == ''LoadBalancer'''
                    - message: 'externalTrafficPolicy needs type: LoadBalancer or NodePort'
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: 'nodePort needs type: LoadBalancer or NodePort'
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                type: object
              sites:
                description: |-
                  Observers in other clusters. Each site gets a Secret to copy there. Adding or removing one
                  restarts no member.
                items:
                  description: A group of observers in another cluster.
                  properties:
                    address:
                      description: |-
                        `HOST:PORT` under which the site reaches `services.sites`, or several with commas. Defaults
                        to the address of that Service's load balancer, or to its name. A `NodePort` needs this
                        field.
                      maxLength: 1024
                      minLength: 1
                      nullable: true
                      type: string
                    keyRenewedAt:
                      description: |-
                        Change this value to revoke the site's Secret, and to get a new one; the current time is a
                        good value.
                      maxLength: 64
                      nullable: true
                      type: string
                    maxMembers:
                      default: 20
                      description: The most members that the site may have. So many server ids are reserved for it.
                      format: int32
                      maximum: 254.0
                      minimum: 1.0
                      type: integer
                    maySucceed:
                      description: |-
                        If false, the news that this site was promoted only raises an alarm. By default it stops
                        this ensemble.
                      nullable: true
                      type: boolean
                    name:
                      description: The site's name. Its Secret is `ENSEMBLE-site-NAME`.
                      maxLength: 20
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 64
                type: array
              storage:
                default:
                  size: 10Gi
                  whenDeleted: Retain
                  whenScaledDown: Delete
                description: The volume of each member.
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional annotations of the claims, including those that exist and those of the log.
                    maxProperties: 100
                    type: object
                  ephemeral:
                    description: |-
                      Use no volume, but an `emptyDir`: a member loses its data with its pod, and gets it back
                      from the others. If most voters lose their pods at once, the ensemble stops. If all do, or
                      the only one restarts, ALL DATA IS LOST. The other fields here have no effect then.
                    type: boolean
                  log:
                    description: |-
                      A separate volume for the transaction log, so that writing snapshots does not slow it down.
                      Adding or removing it replaces the members one at a time.
                    nullable: true
                    properties:
                      size:
                        default: 10Gi
                        description: |-
                          Size of the volume. A larger size expands it. A size below its capacity replaces the members
                          one at a time.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: |-
                          Storage class. Defaults to the cluster's default class. A change replaces the members one at
                          a time.
                        maxLength: 253
                        nullable: true
                        type: string
                      volumeAttributesClass:
                        description: |-
                          VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                          place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  size:
                    default: 10Gi
                    description: |-
                      Size of the volume. A larger size expands it. A size below its capacity replaces the members
                      one at a time.
                    maxLength: 24
                    pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                    type: string
                  storageClass:
                    description: |-
                      Storage class. Defaults to the cluster's default class. A change replaces the members one at
                      a time.
                    maxLength: 253
                    nullable: true
                    type: string
                  volumeAttributesClass:
                    description: |-
                      VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                      place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  whenDeleted:
                    default: Retain
                    description: Delete or retain the data when the ensemble is deleted.
                    enum:
                    - Delete
                    - Retain
                    type: string
                  whenScaledDown:
                    default: Delete
                    description: Delete or retain the data of a member that is scaled down or replaced.
                    enum:
                    - Delete
                    - Retain
                    type: string
                type: object
              suspended:
                description: Stop all members, and keep their volumes and Services. Sessions do not time out meanwhile.
                type: boolean
              takeOver:
                description: Replace the servers of a running StatefulSet one by one. Only a new ensemble can begin this.
                nullable: true
                properties:
                  dnsWait:
                    description: |-
                      How long DNS, clients and servers together may remember an address. After a name has moved,
                      no server stops for this long. By default `90s`.
                    maxLength: 8
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  finish:
                    default: false
                    description: |-
                      Once all seats are taken, make this an ordinary ensemble. After that no seat can be given
                      back.
                    type: boolean
                  seats:
                    description: |-
                      How many of its servers to replace. Raise it to go on, lower it to go back. By default none,
                      or all with `finish`.
                    format: int32
                    maximum: 9.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  statefulSet:
                    description: Name of the StatefulSet, in this namespace.
                    maxLength: 61
                    minLength: 1
                    type: string
                required:
                - statefulSet
                type: object
              tls:
                description: |-
                  TLS between the servers and with clients; `{}` turns on both. Without this field clients
                  connect without TLS, and the servers use it among themselves unless the ensemble is older
                  than this feature.
                nullable: true
                properties:
                  allowAnonymousClients:
                    default: false
                    description: Accept TLS clients that show no certificate.
                    type: boolean
                  caLifetime:
                    description: |-
                      Lifetime of the operator's CA, at least three times that of the certificates, and twice the
                      sum of theirs and the grace period. Defaults to `87600h`, which is ten years.
                    maxLength: 7
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  caRenewedAt:
                    description: Change this value to replace the operator's CA; the current time is a good value.
                    maxLength: 64
                    nullable: true
                    type: string
                  certificateLifetime:
                    description: Lifetime of the certificates of members and clients. Defaults to `2160h`, which is 90 days.
                    maxLength: 7
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  certificatesRenewedAt:
                    description: |-
                      Change this value to have the operator's CA issue new certificates; the current time is a
                      good value.
                    maxLength: 64
                    nullable: true
                    type: string
                  clientGracePeriod:
                    description: |-
                      Time that clients get to load their changed Secret, in each of two phases of a change of the
                      CA. Defaults to `24h`.
                    maxLength: 7
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  clients:
                    default: Required
                    description: |-
                      TLS with clients. `Optional` accepts both kinds on the same port, so that applications can
                      move one by one.
                    enum:
                    - Required
                    - Optional
                    - Disabled
                    type: string
                  issuerRef:
                    description: |-
                      Get the certificates from this issuer of cert-manager. By default the operator has a CA for
                      this ensemble alone.
                    nullable: true
                    properties:
                      group:
                        default: cert-manager.io
                        description: API group of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                      kind:
                        default: Issuer
                        description: '`Issuer`, `ClusterIssuer`, or the kind of an external issuer.'
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  servers:
                    default: Required
                    description: TLS between the servers.
                    enum:
                    - Required
                    - Disabled
                    type: string
                type: object
              updatePolicy:
                default:
                  minReadySeconds: 30
                  pause: false
                description: How changes are rolled out.
                properties:
                  maxObserversAtOnce:
                    description: |-
                      How many observers a rollout restarts, and drains evict, at a time: 1 to 50, or a percentage
                      such as `10%`, which is rounded up. By default 25%. Observers that cannot start do not
                      count. Voters always go one by one.
                    maxLength: 4
                    maximum: 50.0
                    minimum: 1.0
                    nullable: true
                    pattern: ^(100|[1-9][0-9]?)%$
                    x-kubernetes-int-or-string: true
                  minReadySeconds:
                    default: 30
                    description: |-
                      How long the first pod with a new image or new settings must stay ready before the next
                      member gets them. A restarted container stops the rollout for ten times as long. 0 turns
                      both off. It has no effect with `local`.
                    format: int32
                    maximum: 3600.0
                    minimum: 0.0
                    type: integer
                  pause:
                    default: false
                    description: |-
                      Stop all actions (starts, restarts, changes of the membership) and only report the status,
                      until this is false again.
                    type: boolean
                type: object
              voters:
                default:
                  replicas: 3
                description: The members that vote. Writes need a majority of them.
                properties:
                  config:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Settings of `zoo.cfg` for voters only. They override `spec.config`.
                    maxProperties: 200
                    type: object
                  pod:
                    description: Settings of the voters' pods. They override `spec.pod`.
                    properties:
                      affinity:
                        description: Replaces the default, by which members of the same role prefer separate nodes.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the pods.
                        maxProperties: 100
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels of the pods.
                        maxProperties: 100
                        type: object
                      nodeSelector:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Labels that a node must have to run members.
                        maxProperties: 100
                        type: object
                      overrides:
                        description: |-
                          A pod template (`metadata` and `spec`) that is merged over the generated pod as
                          `kubectl patch` does, with containers and volumes matched by name. The server's container is
                          called `zookeeper`.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods, for example one with a sandbox.
                        maxLength: 253
                        nullable: true
                        type: string
                      securityContext:
                        description: |-
                          Merged over the default: user and group 1000, not root, the runtime's default seccomp
                          profile.
                        properties:
                          appArmorProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          fsGroup:
                            format: int64
                            type: integer
                          fsGroupChangePolicy:
                            type: string
                          runAsGroup:
                            format: int64
                            type: integer
                          runAsNonRoot:
                            type: boolean
                          runAsUser:
                            format: int64
                            type: integer
                          seLinuxChangePolicy:
                            type: string
                          seLinuxOptions:
                            properties:
                              level:
                                type: string
                              role:
                                type: string
                              type:
                                type: string
                              user:
                                type: string
                            type: object
                          seccompProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          supplementalGroups:
                            items:
                              format: int64
                              type: integer
                            type: array
                          supplementalGroupsPolicy:
                            type: string
                          sysctls:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            type: array
                          windowsOptions:
                            properties:
                              gmsaCredentialSpec:
                                type: string
                              gmsaCredentialSpecName:
                                type: string
                              hostProcess:
                                type: boolean
                              runAsUserName:
                                type: string
                            type: object
                        type: object
                      tolerations:
                        description: Taints that the pods tolerate.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpread:
                        description: |-
                          Replaces the default, by which the members of a role are spread over zones if possible. A
                          constraint without `labelSelector` applies to the members of the role.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 64
                        type: array
                    type: object
                  replicas:
                    default: 3
                    description: 'Number of voters: 1 for trials, 3 to tolerate one failure, 5 to tolerate two.'
                    format: int32
                    maximum: 9.0
                    minimum: 1.0
                    type: integer
                  resources:
                    description: CPU and memory of each voter. Replaces `spec.resources`.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  storage:
                    description: The volume of each voter. Fields left out are taken from `spec.storage`.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the claims. They are merged over the common ones.
                        maxProperties: 100
                        type: object
                      ephemeral:
                        description: |-
                          Use no volume, but an `emptyDir`. Voters can then lose all data; see
                          `spec.storage.ephemeral`.
                        nullable: true
                        type: boolean
                      log:
                        description: The volume of the transaction log.
                        nullable: true
                        properties:
                          size:
                            description: Size of the volume.
                            maxLength: 24
                            pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                            type: string
                          storageClass:
                            description: Storage class.
                            maxLength: 253
                            nullable: true
                            type: string
                          volumeAttributesClass:
                            description: |-
                              VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                              place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      size:
                        description: Size of the volume.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: Storage class.
                        maxLength: 253
                        nullable: true
                        type: string
                      volumeAttributesClass:
                        description: |-
                          VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                          place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      whenDeleted:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                      whenScaledDown:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                    type: object
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'voters.replicas must be odd: an even number tolerates no more failures than one voter less; set allowEvenVoters to allow it anyway'
              rule: self.allowEvenVoters || self.voters.replicas % 2 == 1
          status:
            default:
              observedGeneration: -1
            description: The last observed state of the ensemble, and the operator's next steps.
            nullable: true
            properties:
              acceptedSpec:
                description: |-
                  The last valid spec with its defaults, as JSON. The operator follows it while `spec` is
                  invalid.
                nullable: true
                type: string
              advice:
                description: Why the verdict is not `Healthy`, and what to do about each cause.
                items:
                  description: One cause of a verdict that is not `Healthy`, with its remedies.
                  properties:
                    cause:
                      description: What is wrong, for example `DiskFull`. Later releases may add values.
                      type: string
                    member:
                      description: The affected member, if it is a single one.
                      format: int32
                      nullable: true
                      type: integer
                    message:
                      description: The cause and its remedies in words.
                      type: string
                    remedies:
                      description: The ways to end the cause, for example `GrowVolumes`. One is enough. `Wait` needs no action.
                      items:
                        type: string
                      type: array
                    target:
                      description: The object that the remedies act on, such as `pvc/data-demo-1`, or the value that they need.
                      nullable: true
                      type: string
                  required:
                  - cause
                  - message
                  - remedies
                  type: object
                type: array
              backup:
                description: The state of the backup, if the manifest asks for one.
                nullable: true
                properties:
                  beganEmptyAt:
                    description: |-
                      The time at which `spec.restore` found no backup in this place, so that the ensemble began
                      empty.
                    format: date-time
                    nullable: true
                    type: string
                  checkedAt:
                    description: The last time at which it was found to lack nothing.
                    format: date-time
                    nullable: true
                    type: string
                  completeUntil:
                    description: |-
                      It has every write that was acknowledged before this time, and can be restored to it. While
                      nobody writes, it lags by a minute.
                    format: date-time
                    nullable: true
                    type: string
                  continuedBy:
                    description: The voters that had joined before the backup's end, so that their logs can continue it.
                    items:
                      format: int32
                      type: integer
                    type: array
                  history:
                    description: Number of its newest history.
                    format: int32
                    nullable: true
                    type: integer
                  oldest:
                    description: The earliest time that can be restored.
                    format: date-time
                    nullable: true
                    type: string
                  provedAt:
                    description: Time of the last proof by a replay.
                    format: date-time
                    nullable: true
                    type: string
                  url:
                    description: Its place, with namespace and name. Not set for a volume.
                    nullable: true
                    type: string
                  wipedAt:
                    description: The last time at which all earlier points were found deleted.
                    format: date-time
                    nullable: true
                    type: string
                  zxid:
                    description: Its last transaction.
                    nullable: true
                    type: string
                type: object
              boundStorage:
                description: |-
                  The storage whose claims are all bound, so that `ephemeral` cannot change: `voters`,
                  `voters.log`, `observers`, `observers.log`.
                items:
                  maxLength: 16
                  type: string
                maxItems: 4
                type: array
              claimsOf:
                description: |-
                  UID of the earlier ensemble of this name whose volumes this one has taken over. Recorded
                  before any of them is used.
                nullable: true
                type: string
              clients:
                description: Who may connect to the client port.
                nullable: true
                properties:
                  admitted:
                    default: ''
                    description: That in words.
                    type: string
                  closedByDefault:
                    default: false
                    description: True if `networkPolicy.ownNamespace` defaults to true.
                    type: boolean
                  open:
                    description: A reason why everyone may connect.
                    enum:
                    - HadClients
                    - ServiceExposed
                    - NoNetworkPolicy
                    nullable: true
                    type: string
                type: object
              conditions:
                default: []
                description: |-
                  `Ready`, `Available`, `Reconciling`, `Stalled`, `Degraded`, `ScaleAllowed`, `ConfigInSync`.
                  Only while they apply: `OpenToAll`, `WritesLost`, `HistoryShort`, `MemoryPressure`,
                  `MemoryUnlimited`, `UpdateFailing`,
                  `ObserversIdle`, `ExpansionPending`, `QuorumOnOneNode`, `QuorumInOneZone`, `LeaderNotMoved`,
                  `Ephemeral`, `BackedUp`, `NotRestored`, `RecoveryRefused`, `OldStatefulSet`, `Standby`,
                  `PromotionRefused`, `FollowIgnored`, `SourceReturned`, `SiteTrouble`, `WritesHeld`.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configVersion:
                description: Version of the committed membership, in hexadecimal as ZooKeeper prints it.
                nullable: true
                type: string
              connectString:
                description: |-
                  The recommended connect string, which leads to every member. It is the `connect` of the
                  ConfigMap. With `local` it has the voters and the first observers, twelve members at most.
                nullable: true
                type: string
              copies:
                description: |-
                  The copies of the data, the best one first. Only after `QuorumLost`, until the recovery is
                  done.
                items:
                  description: A copy of the data.
                  properties:
                    epoch:
                      description: The epoch of its history.
                      format: int64
                      nullable: true
                      type: integer
                    member:
                      description: The member that has it. Not set for the backup.
                      format: int32
                      nullable: true
                      type: integer
                    role:
                      default: ''
                      description: '`voter`, `observer` or `backup`.'
                      type: string
                    state:
                      default: ''
                      description: |-
                        `intact`, `incomplete` (it was catching up after a loss), `unknown` (no answer), `empty`,
                        `damaged` or `gone`.
                      type: string
                    until:
                      description: The time until which the backup is complete.
                      format: date-time
                      nullable: true
                      type: string
                    zxid:
                      description: Its last transaction. Only an `intact` copy can be chosen.
                      nullable: true
                      type: string
                  type: object
                type: array
              dataSize:
                description: The size of the data when members last reported it. Smaller limits and volumes must hold it.
                nullable: true
                properties:
                  diskBytes:
                    default: 0
                    description: The size of snapshots and logs.
                    format: int64
                    type: integer
                  treeBytes:
                    default: 0
                    description: The memory of znodes and sessions.
                    format: int64
                    type: integer
                type: object
              epoch:
                description: The leader's epoch.
                format: int64
                nullable: true
                type: integer
              follow:
                description: The state of a standby, or the record of its promotion.
                nullable: true
                properties:
                  completeUntil:
                    description: The standby is known to have every write up to this time.
                    format: date-time
                    nullable: true
                    type: string
                  detached:
                    description: |-
                      True if `spec.follow` was removed after the promotion. If that is set again, the members
                      stop.
                    type: boolean
                  home:
                    description: 'On a site: what its Secret has said.'
                    nullable: true
                    properties:
                      address:
                        default: ''
                        description: The address that the members call.
                        type: string
                      edition:
                        default: ''
                        description: The edition of the Secret.
                        type: string
                      ids:
                        default: ''
                        description: The server ids that they may have.
                        type: string
                      sessionHash:
                        description: A hash of home's session secret. Members restart when it changes.
                        nullable: true
                        type: string
                      settings:
                        additionalProperties:
                          type: string
                        default: {}
                        description: |-
                          Home's settings of `zoo.cfg` that all servers must share. After a promotion, they count
                          unless the spec has others.
                        type: object
                      site:
                        default: ''
                        description: The site's name at home.
                        type: string
                    type: object
                  homeEnsemble:
                    description: 'On a site: the id of the ensemble that answers as its home.'
                    nullable: true
                    type: string
                  otherSites:
                    additionalProperties:
                      type: string
                    description: 'On a site: the server ids of home''s other sites. They keep them after a promotion.'
                    type: object
                  secretName:
                    description: 'On a site: the name of its Secret. It stays in force, too.'
                    nullable: true
                    type: string
                  servers:
                    additionalProperties:
                      type: string
                    default: {}
                    description: The source's voters. They stay in force if `spec.follow` is removed.
                    type: object
                  sourceSeenAt:
                    description: When that was.
                    format: date-time
                    nullable: true
                    type: string
                  sourceZxid:
                    description: The last transaction that the source was seen to have.
                    nullable: true
                    type: string
                  spentConsent:
                    description: |-
                      The value of `promoteAt`, once it has been used, or seen while the source ran. It approves
                      nothing any more.
                    nullable: true
                    type: string
                  state:
                    default: SourceRuns
                    description: |-
                      `SourceDown` if no server of either side serves, and most of the source's do not answer.
                      `Promoted` is recorded before any member is.
                    enum:
                    - SourceRuns
                    - SourceDown
                    - Promoted
                    type: string
                  tellsHome:
                    description: True if the members of a promoted site tell their former home so.
                    type: boolean
                  zxid:
                    description: The last transaction of the source that a member has on disk.
                    nullable: true
                    type: string
                type: object
              history:
                description: How far the history has come. Only a recovery goes on from less.
                nullable: true
                properties:
                  ensemble:
                    default: ''
                    description: The id of the ensemble. No member starts on the disk of another.
                    type: string
                  zxid:
                    default: ''
                    description: The last transaction that the operator has seen. No voter leads with less.
                    type: string
                type: object
              initial:
                description: |-
                  The members that the ensemble was first started with. Recorded before any of them is
                  created.
                nullable: true
                properties:
                  observers:
                    description: Server ids of the observers.
                    items:
                      format: int32
                      type: integer
                    type: array
                  version:
                    description: Version in hexadecimal; not set before the first change.
                    nullable: true
                    type: string
                  voters:
                    default: []
                    description: Server ids of the voters.
                    items:
                      format: int32
                      type: integer
                    type: array
                type: object
              keeper:
                description: The operator that manages this ensemble.
                nullable: true
                properties:
                  askedAt:
                    description: When the other operator asked.
                    format: date-time
                    nullable: true
                    type: string
                  askedBy:
                    description: Another operator that is asking whether this one is still running.
                    nullable: true
                    type: string
                  operator:
                    default: ''
                    description: '`NAMESPACE/LEASE` of the operator.'
                    type: string
                type: object
              leader:
                description: Server id of the leader, if there is one.
                format: int32
                nullable: true
                type: integer
              leaderChanges:
                default:
                  planned: 0
                  unplanned: 0
                description: How often the leader has changed since the ensemble was created, and why.
                properties:
                  causes:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: |-
                      Number of changes by cause. Planned: `restart`, `move`, `scaling`, `drain`. Unplanned:
                      `crash`, `partition`, `pressure`, `unknown`.
                    type: object
                  expectedAfterEpoch:
                    description: |-
                      The epoch in which the operator disturbed the leader. The leader change that ends this epoch
                      counts as planned.
                    format: int64
                    nullable: true
                    type: integer
                  expectedCause:
                    description: The cause of that planned change; `restart` if it is not set.
                    nullable: true
                    type: string
                  history:
                    description: The last ten changes, oldest first.
                    items:
                      description: A leader change as the operator saw it.
                      properties:
                        cause:
                          description: '`restart`, `move`, `scaling`, `drain`, `crash`, `partition`, `pressure` or `unknown`.'
                          type: string
                        count:
                          description: Number of changes that this entry stands for. More than 1 only if no operator was watching.
                          format: int64
                          type: integer
                        epoch:
                          description: The new leader's epoch.
                          format: int64
                          type: integer
                        leaderlessMs:
                          description: |-
                            Milliseconds from the first pass that saw no leader to the first that saw the new one. Not
                            set if no pass fell between the two leaders.
                          format: int64
                          nullable: true
                          type: integer
                        newLeader:
                          description: Server id of the new leader; not set if no operator saw it lead.
                          format: int32
                          nullable: true
                          type: integer
                        oldEpoch:
                          description: The old leader's epoch.
                          format: int64
                          type: integer
                        oldLeader:
                          description: Server id of the old leader; not set if no operator saw it lead.
                          format: int32
                          nullable: true
                          type: integer
                        time:
                          description: When the operator first saw the new leader.
                          format: date-time
                          type: string
                      required:
                      - cause
                      - count
                      - epoch
                      - oldEpoch
                      - time
                      type: object
                    type: array
                  lastLeader:
                    description: The last leader. Unlike `leader`, it is kept while there is no leader.
                    format: int32
                    nullable: true
                    type: integer
                  leaderlessSince:
                    description: When the operator first missed the last leader. Not set while there is a leader.
                    format: date-time
                    nullable: true
                    type: string
                  planned:
                    default: 0
                    description: Number of changes that the operator, a drain or a handover caused.
                    format: int64
                    type: integer
                  stoppedInEpoch:
                    description: |-
                      The last epoch whose leader was seen to be stopped, evicted or deleted. Until then, an
                      expected restart may not have begun.
                    format: int64
                    nullable: true
                    type: integer
                  suspectedCause:
                    description: |-
                      The cause of the next change if it is not planned, judging by what has happened to the last
                      leader.
                    nullable: true
                    type: string
                  undecided:
                    description: |-
                      A change that is not counted yet, because the old leader's fate is not known. That takes a
                      few seconds at most.
                    nullable: true
                    properties:
                      cause:
                        description: '`restart`, `move`, `scaling`, `drain`, `crash`, `partition`, `pressure` or `unknown`.'
                        type: string
                      count:
                        description: Number of changes that this entry stands for. More than 1 only if no operator was watching.
                        format: int64
                        type: integer
                      epoch:
                        description: The new leader's epoch.
                        format: int64
                        type: integer
                      leaderlessMs:
                        description: |-
                          Milliseconds from the first pass that saw no leader to the first that saw the new one. Not
                          set if no pass fell between the two leaders.
                        format: int64
                        nullable: true
                        type: integer
                      newLeader:
                        description: Server id of the new leader; not set if no operator saw it lead.
                        format: int32
                        nullable: true
                        type: integer
                      oldEpoch:
                        description: The old leader's epoch.
                        format: int64
                        type: integer
                      oldLeader:
                        description: Server id of the old leader; not set if no operator saw it lead.
                        format: int32
                        nullable: true
                        type: integer
                      time:
                        description: When the operator first saw the new leader.
                        format: date-time
                        type: string
                    required:
                    - cause
                    - count
                    - epoch
                    - oldEpoch
                    - time
                    type: object
                  unplanned:
                    default: 0
                    description: Number of all other changes.
                    format: int64
                    type: integer
                type: object
              members:
                default: []
                description: The members, by server id.
                items:
                  description: A member as last observed.
                  properties:
                    clientAddress:
                      description: Address for clients.
                      type: string
                    configVersion:
                      description: Version of the membership that it has.
                      nullable: true
                      type: string
                    id:
                      description: Server id (`myid`).
                      format: int32
                      type: integer
                    lag:
                      description: Number of transactions that it is behind the leader.
                      format: int64
                      nullable: true
                      type: integer
                    node:
                      description: Node of its pod.
                      nullable: true
                      type: string
                    outgoing:
                      description: 'Why it is to be replaced once its successor has caught up: `Storage` or `Requested`.'
                      nullable: true
                      type: string
                    pendingUpdate:
                      description: The update that its pod was waiting for while it still served.
                      nullable: true
                      properties:
                        restarts:
                          description: How often its container had been restarted by then.
                          format: int32
                          type: integer
                        templateHash:
                          description: Hash of the new configuration.
                          type: string
                      required:
                      - restarts
                      - templateHash
                      type: object
                    pod:
                      description: Name of its pod.
                      nullable: true
                      type: string
                    podUID:
                      description: UID of its pod.
                      nullable: true
                      type: string
                    restarts:
                      description: How often its container has been restarted in place.
                      format: int32
                      nullable: true
                      type: integer
                    role:
                      description: 'The role it should have: `voter` or `observer`.'
                      type: string
                    slowWrite:
                      description: The last slow write that it has logged since its start.
                      nullable: true
                      properties:
                        applyMs:
                          description: Milliseconds from then to its answer.
                          format: int64
                          type: integer
                        at:
                          description: The time of its answer.
                          format: date-time
                          type: string
                        flushMs:
                          description: Milliseconds from then until this member had flushed it.
                          format: int64
                          type: integer
                        queueMs:
                          description: Milliseconds from its arrival to its proposal.
                          format: int64
                          type: integer
                        quorumMs:
                          description: Milliseconds from then to its commit.
                          format: int64
                          type: integer
                      required:
                      - applyMs
                      - at
                      - flushMs
                      - queueMs
                      - quorumMs
                      type: object
                    state:
                      description: |-
                        `leader`, `follower` or `observer`; otherwise why it is none of these: `starting`,
                        `electing`, `stopped`, `unreachable`, `failed`, …
                      type: string
                    templateHash:
                      description: Hash of the configuration that it runs with.
                      nullable: true
                      type: string
                    trouble:
                      description: Why it does not serve, and what to do about it.
                      nullable: true
                      type: string
                    usage:
                      description: Its load, while it serves.
                      nullable: true
                      properties:
                        diskBytes:
                          default: 0
                          description: The size of its snapshots and logs.
                          format: int64
                          type: integer
                        diskFreeBytes:
                          description: The room that is left for them.
                          format: int64
                          nullable: true
                          type: integer
                        latencyMicros:
                          default: 0
                          description: The mean time of a read or write, in microseconds.
                          format: int64
                          type: integer
                        memoryBytes:
                          default: 0
                          description: Its resident memory.
                          format: int64
                          type: integer
                        memoryLimitBytes:
                          description: The memory that it may take.
                          format: int64
                          nullable: true
                          type: integer
                        readsPerSecond:
                          default: 0
                          description: Reads in a second, pings included.
                          format: int64
                          type: integer
                        sessions:
                          default: 0
                          description: Its clients, without the superuser, and so without the operator and the shipper.
                          format: int64
                          type: integer
                      type: object
                    zone:
                      description: Zone of its node.
                      nullable: true
                      type: string
                    zxid:
                      description: Last transaction that it has applied, for example `0x100000002`.
                      nullable: true
                      type: string
                  required:
                  - clientAddress
                  - id
                  - role
                  - state
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              membership:
                description: The last membership that the leader reported.
                nullable: true
                properties:
                  observers:
                    description: Server ids of the observers.
                    items:
                      format: int32
                      type: integer
                    type: array
                  version:
                    description: Version in hexadecimal; not set before the first change.
                    nullable: true
                    type: string
                  voters:
                    default: []
                    description: Server ids of the voters.
                    items:
                      format: int32
                      type: integer
                    type: array
                type: object
              observedAt:
                description: |-
                  When the members were last queried. It is written with other changes, and every 30 s, so it
                  may lag behind.
                format: date-time
                nullable: true
                type: string
              observedGeneration:
                description: The generation of the spec that this status refers to.
                format: int64
                nullable: true
                type: integer
              observersBeforeUpdate:
                description: |-
                  Number of observers that served when no update was under way. An update stops if it leaves
                  fewer, and does not wait for the others.
                format: int32
                nullable: true
                type: integer
              observersReplicas:
                default: 0
                description: Number of observers that exist (for `kubectl scale`).
                format: int32
                type: integer
              observersSelector:
                description: Label selector of the observers' pods (for `kubectl scale`).
                nullable: true
                type: string
              operation:
                description: The change in progress. Recorded before it begins.
                nullable: true
                properties:
                  cause:
                    description: Why a member is disturbed, for example `SpecChanged`.
                    nullable: true
                    type: string
                  configVersionBefore:
                    description: Version of the membership before the change.
                    nullable: true
                    type: string
                  kind:
                    description: The kind of step, for example `RestartMember`.
                    type: string
                  member:
                    description: The affected member, if it is a single one.
                    format: int32
                    nullable: true
                    type: integer
                  message:
                    description: The change in words.
                    type: string
                  startedAt:
                    description: When it began.
                    format: date-time
                    type: string
                required:
                - kind
                - message
                - startedAt
                type: object
              plan:
                default:
                  summary: ''
                description: The operator's next steps, or the reason why it is waiting.
                properties:
                  blockedBy:
                    description: 'Members with problems: what is wrong with each, and what to do about it.'
                    items:
                      type: string
                    type: array
                  lastError:
                    description: Why the last step failed, until it succeeds.
                    nullable: true
                    type: string
                  next:
                    description: The step that is being taken now.
                    nullable: true
                    type: string
                  summary:
                    default: ''
                    description: One line that sums it up; `At rest` when there is nothing to do.
                    type: string
                  upcoming:
                    description: The steps that will follow.
                    items:
                      type: string
                    type: array
                  waiting:
                    description: Why no step can be taken now.
                    nullable: true
                    type: string
                type: object
              progress:
                description: The latest steps of the change in progress, which show if it goes round in circles.
                nullable: true
                properties:
                  at:
                    description: When the plan last had a step that was not among them, or waited on purpose.
                    format: date-time
                    type: string
                  steps:
                    description: The last few different steps, the oldest first.
                    items:
                      type: string
                    type: array
                required:
                - at
                - steps
                type: object
              readyObservers:
                default: 0
                description: Number of observers that serve.
                format: int32
                type: integer
              readyVoters:
                default: 0
                description: Number of voters that serve.
                format: int32
                type: integer
              rebalance:
                description: The last rebalancing of the clients, if the manifest asks for that.
                nullable: true
                properties:
                  at:
                    description: When it began, or took its last round.
                    format: date-time
                    nullable: true
                    type: string
                  batchRounds:
                    default: 0
                    description: Number of rounds in the current batch, which moves the same clients on.
                    format: int64
                    type: integer
                  error:
                    description: Why the last round failed.
                    nullable: true
                    type: string
                  message:
                    default: ''
                    description: Its progress in words.
                    type: string
                  misplaced:
                    default: 0
                    description: The least number of clients beyond their members' shares that a batch has begun with.
                    format: int64
                    type: integer
                  occasion:
                    default: ''
                    description: Hash of the members and the setting that it is for. Only another hash begins a new one.
                    type: string
                  reconnects:
                    default: 0
                    description: Connections that members were told to close, in all rounds.
                    format: int64
                    type: integer
                  rounds:
                    default: 0
                    description: Number of rounds.
                    format: int64
                    type: integer
                  state:
                    default: Moving
                    description: Its progress.
                    enum:
                    - Moving
                    - Balanced
                    - GaveUp
                    type: string
                  wasted:
                    default: 0
                    description: A measure of the reconnects since the last batch that helped.
                    format: int64
                    type: integer
                type: object
              recovery:
                description: The last recovery or restore. Each phase is recorded before it begins.
                nullable: true
                properties:
                  aboveEpoch:
                    description: The highest epoch that the operator knows of the old history.
                    format: int64
                    type: integer
                  formerMembers:
                    description: Members of earlier histories. They are never started, and no new member gets their ids.
                    items:
                      format: int32
                      type: integer
                    type: array
                  from:
                    description: The chosen copy. Not set for `spec.restore`.
                    nullable: true
                    properties:
                      member:
                        description: The member that has the copy. Leave it out for the backup.
                        format: int32
                        maximum: 254.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      zxid:
                        description: The copy's last transaction as `status.copies` shows it, in quotes.
                        maxLength: 18
                        pattern: ^0x[0-9a-f]+$
                        type: string
                    required:
                    - zxid
                    type: object
                  history:
                    description: The ensemble's history in that backup at the beginning, unless several were open.
                    format: int32
                    nullable: true
                    type: integer
                  member:
                    description: The first voter of the new history.
                    format: int32
                    type: integer
                  phase:
                    description: Its progress.
                    enum:
                    - Stopping
                    - Seeding
                    - Waiting
                    - Done
                    type: string
                  prefersOwnBackup:
                    description: |-
                      True if the ensemble's own backup is restored in place of `spec.restore.url`. Only a status
                      of format 3 says so.
                    type: boolean
                  servesAt:
                    description: The time by which all old sessions have timed out. No member starts before.
                    format: date-time
                    nullable: true
                    type: string
                  token:
                    description: Name of the order to seed it, which is carried out once.
                    type: string
                required:
                - aboveEpoch
                - member
                - phase
                - token
                type: object
              serverIds:
                description: The role that the address of each server id stands for, also after its member has left.
                nullable: true
                properties:
                  observers:
                    default: []
                    description: The ids of present and former observers.
                    items:
                      format: int32
                      type: integer
                    type: array
                  voters:
                    default: []
                    description: The ids of present and former voters.
                    items:
                      format: int32
                      type: integer
                    type: array
                type: object
              sites:
                description: The sites of this ensemble. A site lists itself.
                items:
                  description: A site as last observed. Home lists each of its sites, and a site lists itself.
                  properties:
                    address:
                      description: The address that it calls. Its Secret may have a longer or a shorter list by now.
                      nullable: true
                      type: string
                    completeUntil:
                      description: The site is known to have every write up to this time.
                      format: date-time
                      nullable: true
                      type: string
                    edition:
                      description: The edition of the Secret that its members last had.
                      nullable: true
                      type: string
                    formerIds:
                      description: |-
                        The ids that it has had before `maxMembers` changed. They are admitted until no member uses
                        them.
                      items:
                        type: string
                      type: array
                    ids:
                      description: 'The server ids that are reserved for it: `108-127`.'
                      nullable: true
                      type: string
                    lag:
                      description: Number of transactions that the slowest of them lacks.
                      format: int64
                      nullable: true
                      type: integer
                    lastContact:
                      description: When one of its members and home last heard each other.
                      format: date-time
                      nullable: true
                      type: string
                    members:
                      default: 0
                      description: Number of its members that serve, and are in contact with home.
                      format: int32
                      type: integer
                    message:
                      default: ''
                      description: Its state in a sentence.
                      type: string
                    name:
                      default: ''
                      description: The site's name.
                      type: string
                    secretName:
                      default: ''
                      description: The name of its Secret.
                      type: string
                    state:
                      default: Waiting
                      description: Its state in one word.
                      enum:
                      - InSync
                      - Behind
                      - NotFollowing
                      - NoContact
                      - NeedsSecret
                      - Promoted
                      - Waiting
                      type: string
                  type: object
                type: array
              spentConsent:
                description: |-
                  The value of `spec.repair.recoverFrom`, once it has been used or refused. It approves
                  nothing any more.
                nullable: true
                properties:
                  member:
                    description: The member that has the copy. Leave it out for the backup.
                    format: int32
                    maximum: 254.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  zxid:
                    description: The copy's last transaction as `status.copies` shows it, in quotes.
                    maxLength: 18
                    pattern: ^0x[0-9a-f]+$
                    type: string
                required:
                - zxid
                type: object
              summary:
                default:
                  health: Unknown
                  message: ''
                  observers: ''
                  reason: ''
                  version: ''
                  voters: ''
                description: The columns of `kubectl get`.
                properties:
                  health:
                    default: Unknown
                    description: The verdict that follows from it.
                    enum:
                    - Healthy
                    - Progressing
                    - Suspended
                    - Warning
                    - Down
                    - Unknown
                    type: string
                  leader:
                    description: Server id of the leader, while one is observed.
                    format: int32
                    nullable: true
                    type: integer
                  message:
                    default: ''
                    description: The message of that condition.
                    type: string
                  observers:
                    default: ''
                    description: The same for observers.
                    type: string
                  observersOverview:
                    description: The observers at a glance, if there are more than ten.
                    nullable: true
                    properties:
                      moreNotable:
                        default: 0
                        description: The number of further ones.
                        format: int32
                        type: integer
                      notable:
                        description: Up to five that do not serve, lag behind or have restarted, the most urgent first.
                        items:
                          description: An observer that stands out.
                          properties:
                            id:
                              default: 0
                              description: Its server id.
                              format: int32
                              type: integer
                            why:
                              default: ''
                              description: What sets it apart.
                              type: string
                          type: object
                        type: array
                      summary:
                        default: ''
                        description: 'Their numbers by state and by zone: `98 serving, 2 starting; 50 in a, 50 in b`.'
                        type: string
                    type: object
                  reason:
                    default: ''
                    description: The reason of the most urgent condition; `AtRest` if all is well.
                    type: string
                  sites:
                    description: The state, the lag and the last contact of each site.
                    nullable: true
                    type: string
                  version:
                    default: ''
                    description: |-
                      The version of the members that serve, or served last. During an upgrade there are several,
                      separated by commas.
                    type: string
                  voters:
                    default: ''
                    description: |-
                      Voters that serve, of those that the manifest asks for: `2/3`. It is `?` while the members
                      cannot be observed.
                    type: string
                type: object
              tls:
                description: |-
                  The state of TLS. Not set for an ensemble that is older than this feature and does not use
                  it.
                nullable: true
                properties:
                  byDefault:
                    default: false
                    description: |-
                      True if the servers use TLS among themselves even without `spec.tls`. Decided when the
                      ensemble is created.
                    type: boolean
                  caChange:
                    description: 'The phase of a change of the CA: `TrustingBoth`, `ReplacingCertificates` or `DroppingOld`.'
                    nullable: true
                    type: string
                  certManager:
                    description: True while the ensemble has Certificates of cert-manager.
                    type: boolean
                  certificatesExpireAt:
                    description: When the first of the certificates expires.
                    format: date-time
                    nullable: true
                    type: string
                  clients:
                    default: Plain
                    description: The connections of clients that members are started with.
                    enum:
                    - Plain
                    - AcceptBoth
                    - TlsOnly
                    type: string
                  retired:
                    description: |-
                      Those of the last CAs that were given up. An older copy of a Secret does not bring them
                      back.
                    items:
                      type: string
                    type: array
                  servers:
                    default: Plain
                    description: |-
                      The connections between servers that members are started with. Recorded before any of them
                      is restarted.
                    enum:
                    - Plain
                    - AcceptBoth
                    - DialTls
                    - TlsOnly
                    type: string
                  trusted:
                    description: SHA-256 fingerprints of the trusted CAs.
                    items:
                      type: string
                    type: array
                  waitsForClientsUntil:
                    description: |-
                      The end of the time that clients get to load their Secret. The change of the CA continues
                      then.
                    format: date-time
                    nullable: true
                    type: string
                type: object
              updating:
                description: |-
                  True while members are being restarted for a new release of the operator. Other ensembles
                  wait until all are back.
                type: boolean
              workingTemplate:
                description: |-
                  The image and settings that the members were last ready with, as JSON. While a rollout is
                  stopped, a pod that has to be made again gets these.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: ZooKeeperEnsemble
        type: object
        x-kubernetes-validations:
        - message: the name may have at most 40 characters, because pod names are derived from it
          rule: size(self.metadata.name) <= 40
        - message: the name must consist of lower-case letters, digits and "-", start with a letter and not end with "-", because host names are derived from it
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
        - message: storage.ephemeral of the voters cannot change once they have a place for their data; create a new ensemble instead
          rule: '!(has(oldSelf.status) && has(oldSelf.status.boundStorage) && ''voters'' in oldSelf.status.boundStorage) || (has(self.spec.voters.storage) && has(self.spec.voters.storage.ephemeral) ? self.spec.voters.storage.ephemeral : has(self.spec.storage.ephemeral) ? self.spec.storage.ephemeral : false) == (has(oldSelf.spec.voters.storage) && has(oldSelf.spec.voters.storage.ephemeral) ? oldSelf.spec.voters.storage.ephemeral : has(oldSelf.spec.storage.ephemeral) ? oldSelf.spec.storage.ephemeral : false)'
        - message: storage.ephemeral of the observers cannot change once they have a place for their data; create a new ensemble instead
          rule: '!(has(oldSelf.status) && has(oldSelf.status.boundStorage) && ''observers'' in oldSelf.status.boundStorage) || (has(self.spec.observers.storage) && has(self.spec.observers.storage.ephemeral) ? self.spec.observers.storage.ephemeral : has(self.spec.storage.ephemeral) ? self.spec.storage.ephemeral : false) == (has(oldSelf.spec.observers.storage) && has(oldSelf.spec.observers.storage.ephemeral) ? oldSelf.spec.observers.storage.ephemeral : has(oldSelf.spec.storage.ephemeral) ? oldSelf.spec.storage.ephemeral : false)'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.observersSelector
        specReplicasPath: .spec.observers.replicas
        statusReplicasPath: .status.observersReplicas
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.summary.voters
      name: Voters
      type: string
    - jsonPath: .status.summary.observers
      name: Observers
      type: string
    - jsonPath: .status.summary.leader
      name: Leader
      type: integer
    - jsonPath: .status.summary.version
      name: Version
      type: string
    - jsonPath: .status.summary.reason
      name: Reason
      type: string
    - jsonPath: .status.summary.health
      name: Health
      priority: 1
      type: string
    - jsonPath: .status.epoch
      name: Epoch
      priority: 1
      type: integer
    - jsonPath: .status.plan.summary
      name: Operation
      priority: 1
      type: string
    - jsonPath: .status.summary.sites
      name: Sites
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ZooKeeperEnsembleSpec via `CustomResource`
        properties:
          spec:
            description: 'A ZooKeeper ensemble: voters form the quorum, observers serve reads and never vote.'
            properties:
              access:
                description: |-
                  Let applications ask for a subtree with a `ZooKeeperAccess`. Adding this restarts the
                  members one by one. So does removing it, after which only ACLs protect the subtrees.
                nullable: true
                properties:
                  maxQuota:
                    default: {}
                    description: The largest quota of an access, and that of one that names none.
                    properties:
                      bytes:
                        description: Data of all nodes together, for example `100Mi`.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      nodes:
                        description: Number of nodes, including the subtree's root.
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                    type: object
                  namespaces:
                    description: |-
                      Namespaces that may ask, besides the ensemble's own; `*` stands for all. Removing one locks
                      its applications out.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 4096
                    type: array
                  otherClients:
                    default: Allow
                    description: 'Clients without an access: `Allow` leaves them the rest of the tree, and `Deny` nothing.'
                    enum:
                    - Allow
                    - Deny
                    type: string
                type: object
              aliases:
                description: |-
                  Other Services and host names that lead to the members, such as those of the servers that
                  they replace.
                items:
                  description: Another Service of this namespace that leads to the members.
                  properties:
                    advertise:
                      description: |-
                        List the voters under these host names in `/zookeeper/config`. Solr expects that, and
                        Curator moves to them.
                      type: boolean
                    hosts:
                      description: |-
                        For a headless Service: with `zk`, the host names `zk-0`, `zk-1` and so on each lead to a
                        voter.
                      maxLength: 61
                      minLength: 1
                      nullable: true
                      type: string
                    service:
                      description: |-
                        Name of the Service. If it exists, the members are added to its endpoints. Otherwise the
                        operator creates it.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - service
                  type: object
                maxItems: 16
                type: array
              allowEvenVoters:
                default: false
                description: Allow an even number of voters.
                type: boolean
              annotations:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: |-
                  Annotations of all objects that the operator makes, also of the claims. A change restarts no
                  member. Narrower fields win.
                maxProperties: 100
                type: object
              backup:
                description: |-
                  Copy every committed transaction to a bucket or a volume. Adding or removing this restarts
                  the members one by one.
                nullable: true
                properties:
                  abandonHistory:
                    description: |-
                      End the history with this number, which is another ensemble's, so that a restore does not
                      ask for it. It stays readable.
                    format: int32
                    maximum: 999999.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  allowGap:
                    description: |-
                      Let a voter be replaced or removed even if only its log has transactions that the backup
                      lacks. The time of the backup's outage can then never be restored.
                    type: boolean
                  ca:
                    description: The certificates of a private CA that signs the bucket's endpoint.
                    nullable: true
                    properties:
                      configMapName:
                        description: Name of the ConfigMap that has it.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                      key:
                        default: ca.crt
                        description: The key.
                        maxLength: 253
                        minLength: 1
                        type: string
                      secretName:
                        description: Name of the Secret that has it. Set either this or `configMapName`.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    type: object
                  envFrom:
                    description: |-
                      Name of a Secret with the bucket's keys as environment variables. A change takes effect
                      within a minute. `local` passes on its own environment in place of this, `region` and `ca`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  interval:
                    default: 5s
                    description: Time between two uploads. A disaster loses about this much.
                    maxLength: 8
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  keep:
                    default: 7d
                    description: How far back a restore can reach, apart from gaps in the backup.
                    maxLength: 8
                    pattern: ^[0-9]+(s|m|h|d)$
                    type: string
                  podLabels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: |-
                      Additional labels of the pods that use the bucket, such as
                      `azure.workload.identity/use: "true"`.
                    maxProperties: 100
                    type: object
                  region:
                    description: |-
                      The region of an S3 bucket. It wins over `envFrom`, and over the cluster's own region that
                      EKS sets.
                    maxLength: 64
                    nullable: true
                    pattern: ^[-_a-zA-Z0-9]+$
                    type: string
                  resources:
                    description: |-
                      CPU and memory of the shipper, and of a restore if the voters name none. A proof takes the
                      memory of one member.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  serviceAccountName:
                    description: |-
                      The service account that has access to the bucket. It must be called `NAME-backup`, unless
                      the operator allows any pod overrides.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  url:
                    description: |-
                      The bucket: `s3://BUCKET/PATH`, `gs://…` or `az://…`; with `local` also a folder. The backup
                      is at `URL/NAMESPACE/NAME`.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                  volume:
                    description: |-
                      A volume in place of a bucket. Its claim `backup-NAME` outlives the ensemble. With `local`
                      it is `DIR/backup`.
                    nullable: true
                    properties:
                      size:
                        description: Size of the volume. It can grow.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: Storage class of a new claim. Defaults to the cluster's default class.
                        maxLength: 253
                        nullable: true
                        type: string
                    required:
                    - size
                    type: object
                type: object
                x-kubernetes-validations:
                - message: set either url or volume
                  rule: has(self.url) != has(self.volume)
              config:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: |-
                  Settings of `zoo.cfg` for every member, for example `tickTime: 2000`. Keys that the operator
                  manages are refused. A change restarts the members one at a time, except for `logLevel`.
                maxProperties: 200
                type: object
              follow:
                description: |-
                  Be a site or a standby of an ensemble elsewhere: copy its data and serve clients, without
                  voting. Only a new ensemble can begin this.
                nullable: true
                properties:
                  allowPromotion:
                    description: |-
                      With `secretName`: also run `spec.voters`, without a vote, so that the site can be promoted.
                      Otherwise it has only observers.
                    type: boolean
                  firstId:
                    description: |-
                      With `servers`: the lowest server id for new members. Defaults to 51, 101 and so on, above
                      the source's. Two standbys must not share ids.
                    format: int32
                    maximum: 254.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  promoteAt:
                    description: |-
                      Become an ensemble of its own, for good: the stopped source's last zxid in quotes, or
                      `latest` to accept a loss. `zke promote` sets it.
                    maxLength: 18
                    nullable: true
                    pattern: ^(latest|0x[0-9a-f]+)$
                    type: string
                  secretName:
                    description: |-
                      The Secret that the source has made for this site, copied into this namespace. With `local`,
                      a folder beside the manifest.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  servers:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: |-
                      In place of a Secret: all voters of the source by server id, each as `host:2888:3888`. Add
                      `;PORT` if its client port is not 2181.
                    maxProperties: 100
                    type: object
                type: object
              image:
                description: Container image of the members. Defaults to the image that this operator was released with.
                maxLength: 512
                minLength: 1
                nullable: true
                type: string
              imagePullPolicy:
                description: When a node pulls the image.
                enum:
                - Always
                - IfNotPresent
                - Never
                nullable: true
                type: string
              imagePullSecrets:
                description: Secrets for pulling the image.
                items:
                  properties:
                    name:
                      maxLength: 253
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
              labels:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: |-
                  Labels of all objects that the operator makes, also of the claims. A change restarts no
                  member. Narrower fields win.
                maxProperties: 100
                type: object
              moveLeaderOfEpoch:
                description: Set this to `status.epoch` to let the leader hand over. In any other epoch it has no effect.
                format: int64
                nullable: true
                type: integer
              moveLeaderTo:
                description: |-
                  With `moveLeaderOfEpoch`: the server id of the next leader. By default the operator chooses
                  a voter.
                format: int32
                maximum: 254.0
                minimum: 1.0
                nullable: true
                type: integer
              networkPolicy:
                default:
                  enabled: true
                description: Restrictions on who may connect to the members.
                properties:
                  clients:
                    description: Further peers that may connect to the client port. Members and the operator always may.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                      type: object
                    maxItems: 64
                    type: array
                  enabled:
                    default: true
                    description: |-
                      Create a NetworkPolicy: only members may connect to each other, and clients only to the
                      client port.
                    type: boolean
                  extraIngress:
                    description: |-
                      Further ingress rules, for the port of a sidecar or the tunnel of a service mesh. A tunnel
                      also reaches the server ports.
                    items:
                      properties:
                        from:
                          items:
                            properties:
                              ipBlock:
                                properties:
                                  cidr:
                                    type: string
                                  except:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - cidr
                                type: object
                              namespaceSelector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          type: string
                                        operator:
                                          type: string
                                        values:
                                          items:
                                            type: string
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                type: object
                              podSelector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          type: string
                                        operator:
                                          type: string
                                        values:
                                          items:
                                            type: string
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                type: object
                            type: object
                          type: array
                        ports:
                          items:
                            properties:
                              endPort:
                                format: int32
                                type: integer
                              port:
                                nullable: true
                                x-kubernetes-int-or-string: true
                              protocol:
                                type: string
                            type: object
                          type: array
                      type: object
                    maxItems: 64
                    type: array
                  ownNamespace:
                    description: |-
                      Admit the pods of the ensemble's namespace, and of `access.namespaces`, to the client port.
                      That is the default of a new ensemble, unless `clients` chooses among the namespace's pods.
                      One that was taken over, or has run under 0.6.0, admits everyone until this or `clients` is
                      set.
                    nullable: true
                    type: boolean
                type: object
              observers:
                default:
                  replicas: 0
                description: |-
                  The members that replicate without voting and serve reads. `kubectl scale` sets their
                  number.
                properties:
                  config:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Settings of `zoo.cfg` for observers only. They override `spec.config`.
                    maxProperties: 200
                    type: object
                  external:
                    description: |-
                      Server ids of observers that run elsewhere and that you add with `reconfig`. The operator
                      leaves them in the membership, and gives these ids to no new member. It removes any other
                      server that it does not know.
                    items:
                      format: int32
                      maximum: 254.0
                      minimum: 1.0
                      type: integer
                    maxItems: 64
                    type: array
                  pod:
                    description: Settings of the observers' pods. They override `spec.pod`.
                    properties:
                      affinity:
                        description: Replaces the default, by which members of the same role prefer separate nodes.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the pods.
                        maxProperties: 100
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels of the pods.
                        maxProperties: 100
                        type: object
                      nodeSelector:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Labels that a node must have to run members.
                        maxProperties: 100
                        type: object
                      overrides:
                        description: |-
                          A pod template (`metadata` and `spec`) that is merged over the generated pod as
                          `kubectl patch` does, with containers and volumes matched by name. The server's container is
                          called `zookeeper`.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods, for example one with a sandbox.
                        maxLength: 253
                        nullable: true
                        type: string
                      securityContext:
                        description: |-
                          Merged over the default: user and group 1000, not root, the runtime's default seccomp
                          profile.
                        properties:
                          appArmorProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          fsGroup:
                            format: int64
                            type: integer
                          fsGroupChangePolicy:
                            type: string
                          runAsGroup:
                            format: int64
                            type: integer
                          runAsNonRoot:
                            type: boolean
                          runAsUser:
                            format: int64
                            type: integer
                          seLinuxChangePolicy:
                            type: string
                          seLinuxOptions:
                            properties:
                              level:
                                type: string
                              role:
                                type: string
                              type:
                                type: string
                              user:
                                type: string
                            type: object
                          seccompProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          supplementalGroups:
                            items:
                              format: int64
                              type: integer
                            type: array
                          supplementalGroupsPolicy:
                            type: string
                          sysctls:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            type: array
                          windowsOptions:
                            properties:
                              gmsaCredentialSpec:
                                type: string
                              gmsaCredentialSpecName:
                                type: string
                              hostProcess:
                                type: boolean
                              runAsUserName:
                                type: string
                            type: object
                        type: object
                      tolerations:
                        description: Taints that the pods tolerate.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpread:
                        description: |-
                          Replaces the default, by which the members of a role are spread over zones if possible. A
                          constraint without `labelSelector` applies to the members of the role.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 64
                        type: array
                    type: object
                  replicas:
                    default: 0
                    description: Number of observers.
                    format: int32
                    maximum: 200.0
                    minimum: 0.0
                    type: integer
                  resources:
                    description: CPU and memory of each observer. Replaces `spec.resources`.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  storage:
                    description: The volume of each observer. Fields left out are taken from `spec.storage`.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the claims. They are merged over the common ones.
                        maxProperties: 100
                        type: object
                      ephemeral:
                        description: |-
                          Use no volume, but an `emptyDir`. Voters can then lose all data; see
                          `spec.storage.ephemeral`.
                        nullable: true
                        type: boolean
                      log:
                        description: The volume of the transaction log.
                        nullable: true
                        properties:
                          size:
                            description: Size of the volume.
                            maxLength: 24
                            pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                            type: string
                          storageClass:
                            description: Storage class.
                            maxLength: 253
                            nullable: true
                            type: string
                          volumeAttributesClass:
                            description: |-
                              VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                              place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      size:
                        description: Size of the volume.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: Storage class.
                        maxLength: 253
                        nullable: true
                        type: string
                      volumeAttributesClass:
                        description: |-
                          VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                          place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      whenDeleted:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                      whenScaledDown:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                    type: object
                  viaFollowers:
                    description: |-
                      Let the followers serve the observers however few they are, on port 2191. Eight or more use
                      them anyway. ZooKeeper calls this "observer masters". Changing it restarts the members one
                      by one. It has no effect with `local`, whose members cannot share a port.
                    type: boolean
                type: object
              pod:
                description: Scheduling and metadata of the pods.
                properties:
                  affinity:
                    description: Replaces the default, by which members of the same role prefer separate nodes.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                  type: object
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                        type: object
                    type: object
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional annotations of the pods.
                    maxProperties: 100
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional labels of the pods.
                    maxProperties: 100
                    type: object
                  nodeSelector:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Labels that a node must have to run members.
                    maxProperties: 100
                    type: object
                  overrides:
                    description: |-
                      A pod template (`metadata` and `spec`) that is merged over the generated pod as
                      `kubectl patch` does, with containers and volumes matched by name. The server's container is
                      called `zookeeper`.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  priorityClassName:
                    description: Priority class of the pods.
                    maxLength: 253
                    nullable: true
                    type: string
                  runtimeClassName:
                    description: Runtime class of the pods, for example one with a sandbox.
                    maxLength: 253
                    nullable: true
                    type: string
                  securityContext:
                    description: |-
                      Merged over the default: user and group 1000, not root, the runtime's default seccomp
                      profile.
                    properties:
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      fsGroup:
                        format: int64
                        type: integer
                      fsGroupChangePolicy:
                        type: string
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxChangePolicy:
                        type: string
                      seLinuxOptions:
                        properties:
                          level:
                            type: string
                          role:
                            type: string
                          type:
                            type: string
                          user:
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                      supplementalGroupsPolicy:
                        type: string
                      sysctls:
                        items:
                          properties:
                            name:
                              type: string
                            value:
                              type: string
                          required:
                          - name
                          - value
                          type: object
                        type: array
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            type: string
                          gmsaCredentialSpecName:
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            type: string
                        type: object
                    type: object
                  tolerations:
                    description: Taints that the pods tolerate.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  topologySpread:
                    description: |-
                      Replaces the default, by which the members of a role are spread over zones if possible. A
                      constraint without `labelSelector` applies to the members of the role.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                        maxSkew:
                          format: int32
                          type: integer
                        minDomains:
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 64
                    type: array
                type: object
              podDisruptionBudget:
                default:
                  enabled: true
                description: PodDisruptionBudgets that keep node drains from breaking the quorum.
                properties:
                  enabled:
                    default: true
                    description: |-
                      Create PodDisruptionBudgets that let one voter and one observer go at a time. A single voter
                      gets none.
                    type: boolean
                type: object
              podMonitor:
                description: |-
                  Create a PodMonitor for this ensemble. The PodMonitor of the operator's chart then leaves it
                  out.
                nullable: true
                properties:
                  intervalSeconds:
                    description: |-
                      Seconds between two scrapes. Defaults to the interval of Prometheus. The alert rules need at
                      least one a minute.
                    format: int32
                    maximum: 60.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Labels by which your Prometheus selects it. It gets none from the operator's chart.
                    maxProperties: 100
                    type: object
                type: object
              preferredLeaderZone:
                description: |-
                  The zone in which the leader should be. It is moved there without a restart, once the
                  ensemble has been ready for a minute or more.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              rebalance:
                description: |-
                  Spread the clients evenly after scaling and rollouts; `{}` turns it on. Those that move
                  reconnect, and keep their sessions.
                nullable: true
                properties:
                  keepOff:
                    description: The members that get no share of the clients, unless there are no others.
                    enum:
                    - Leader
                    - Voters
                    nullable: true
                    type: string
                type: object
              repair:
                default:
                  replaceDamaged: true
                description: Automatic replacement of members that cannot recover on their own.
                properties:
                  adoptClaimsOf:
                    description: |-
                      Take over volumes that were restored from a backup: the UID of the ensemble that they
                      belonged to, as its status names it. Not needed for volumes that a deleted ensemble of the
                      same name has left in place.
                    maxLength: 64
                    nullable: true
                    type: string
                  afterNodeLost:
                    description: |-
                      Replace a member whose node has not been ready for this long, for example `10m`. By default
                      the operator only reports it. The member's volume may be on that node; its replacement
                      copies all data from the others.
                    maxLength: 8
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  recoverFrom:
                    description: |-
                      After `QuorumLost`: begin a new history from one of `status.copies`. Writes that it lacks
                      are lost, and all sessions end. It counts once, and not at all if the ensemble has had a
                      leader since it was set.
                    nullable: true
                    properties:
                      member:
                        description: The member that has the copy. Leave it out for the backup.
                        format: int32
                        maximum: 254.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      zxid:
                        description: The copy's last transaction as `status.copies` shows it, in quotes.
                        maxLength: 18
                        pattern: ^0x[0-9a-f]+$
                        type: string
                    required:
                    - zxid
                    type: object
                  replaceDamaged:
                    default: true
                    description: |-
                      Replace a member whose volume is lost or damaged, provided that the others form a quorum
                      without it.
                    type: boolean
                type: object
              resources:
                description: |-
                  CPU and memory of each member. By default it requests 50m and 128Mi where there is room for
                  that; `{}` requests nothing. A change resizes the pods in place if the cluster can do that.
                properties:
                  claims:
                    items:
                      properties:
                        name:
                          type: string
                        request:
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  limits:
                    additionalProperties:
                      x-kubernetes-int-or-string: true
                    type: object
                  requests:
                    additionalProperties:
                      x-kubernetes-int-or-string: true
                    type: object
                type: object
              restartedAt:
                description: Change this value to restart the members one by one; the current time is a good value.
                maxLength: 64
                nullable: true
                type: string
              restore:
                description: |-
                  Begin with the data of a backup; `{}` means the ensemble's own, if there is one. It has no
                  effect on an ensemble that has volumes.
                nullable: true
                properties:
                  ca:
                    description: The private CA of `url`. Defaults to `backup.ca`.
                    nullable: true
                    properties:
                      configMapName:
                        description: Name of the ConfigMap that has it.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                      key:
                        default: ca.crt
                        description: The key.
                        maxLength: 253
                        minLength: 1
                        type: string
                      secretName:
                        description: Name of the Secret that has it. Set either this or `configMapName`.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    type: object
                  envFrom:
                    description: Name of a Secret with the keys for `url`. Defaults to `backup.envFrom`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  history:
                    description: |-
                      The history of the ensemble's own backup to restore. Needed if a copy has shipped there,
                      too. It counts once: it is refused after a later history has taken its place.
                    format: int32
                    maximum: 999999.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  podLabels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional labels of the pod that reads `url`. They are merged over `backup.podLabels`.
                    maxProperties: 100
                    type: object
                  region:
                    description: The region of `url`. Defaults to `backup.region`.
                    maxLength: 64
                    nullable: true
                    pattern: ^[-_a-zA-Z0-9]+$
                    type: string
                  serviceAccountName:
                    description: |-
                      The service account that has access to `url`. It has the default and the rule of
                      `backup.serviceAccountName`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  until:
                    description: |-
                      The last point to restore: a past time with its zone, such as `2026-12-27T14:02:00Z`, or a
                      zxid such as `"0x500001a2c"`. Defaults to the end.
                    maxLength: 64
                    nullable: true
                    type: string
                  url:
                    description: |-
                      The backup to clone, with namespace and name: `s3://backups/zookeeper/prod/demo`. If the
                      ensemble has a backup of its own, too, it waits for you to choose.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              sasl:
                description: Let clients log in with SASL. Adding or removing this restarts the members one by one.
                nullable: true
                properties:
                  kerberosPrincipal:
                    description: |-
                      Use Kerberos, with this principal for all members. The default image then has `-kerberos` at
                      the end of its tag.
                    maxLength: 512
                    nullable: true
                    type: string
                  secretName:
                    description: |-
                      A Secret with the label `zookeeper.ensemble.dev/ensemble: NAME`. Each key is a user, and its
                      value the password. For Kerberos, the keys are `keytab` and `krb5.conf`. Members follow its
                      changes.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - secretName
                type: object
              services:
                description: The Services for clients and for sites.
                properties:
                  advertiseMembers:
                    description: |-
                      List the members' client addresses in `/zookeeper/config`. Curator then uses them in place
                      of the address that it was given. Defaults to false if there are `externalNames`, or if a
                      Service is not `ClusterIP` or has a `trafficDistribution`. Otherwise a new ensemble lists
                      none, and one that lists some lists all. Beyond twelve members, one entry with the address
                      of their Service stands for all observers.
                    nullable: true
                    type: boolean
                  client:
                    description: '`NAME-client`: all members that are ready.'
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations, for example for a load balancer.
                        maxProperties: 100
                        type: object
                      externalTrafficPolicy:
                        description: Where a node sends traffic from outside the cluster.
                        enum:
                        - Cluster
                        - Local
                        nullable: true
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels.
                        maxProperties: 100
                        type: object
                      loadBalancerClass:
                        description: Class of the load balancer.
                        maxLength: 253
                        nullable: true
                        type: string
                      loadBalancerSourceRanges:
                        description: Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
                        items:
                          maxLength: 64
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: |-
                          The port on every node, from the cluster's range (usually 30000 to 32767). By default
                          Kubernetes chooses one.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      trafficDistribution:
                        description: The members that a Service prefers.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        nullable: true
                        type: string
                      type:
                        default: ClusterIP
                        description: |-
                          Reachability: only from the cluster, or also from outside through a port on every node or a
                          load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'loadBalancerClass needs type: LoadBalancer'
                      rule: '!has(self.loadBalancerClass) || self.type == ''LoadBalancer'''
                    - message: 'externalTrafficPolicy needs type: LoadBalancer or NodePort'
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: 'nodePort needs type: LoadBalancer or NodePort'
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                  externalNames:
                    description: |-
                      Host names and IP addresses under which clients outside the cluster reach the Services. The
                      members' certificates get them.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 64
                    type: array
                  observers:
                    description: |-
                      `NAME-observers`: the observers that are ready. It is the last address of `connect`. Without
                      observers it leads to the voters.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations, for example for a load balancer.
                        maxProperties: 100
                        type: object
                      externalTrafficPolicy:
                        description: Where a node sends traffic from outside the cluster.
                        enum:
                        - Cluster
                        - Local
                        nullable: true
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels.
                        maxProperties: 100
                        type: object
                      loadBalancerClass:
                        description: Class of the load balancer.
                        maxLength: 253
                        nullable: true
                        type: string
                      loadBalancerSourceRanges:
                        description: Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
                        items:
                          maxLength: 64
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: |-
                          The port on every node, from the cluster's range (usually 30000 to 32767). By default
                          Kubernetes chooses one.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      trafficDistribution:
                        description: The members that a Service prefers.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        nullable: true
                        type: string
                      type:
                        default: ClusterIP
                        description: |-
                          Reachability: only from the cluster, or also from outside through a port on every node or a
                          load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'loadBalancerClass needs type: LoadBalancer'
                      rule: '!has(self.loadBalancerClass) || self.type == ''LoadBalancer'''
                    - message: 'externalTrafficPolicy needs type: LoadBalancer or NodePort'
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: 'nodePort needs type: LoadBalancer or NodePort'
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                  sites:
                    description: |-
                      `NAME-sites`: the voters that are ready, on port 2889, for `spec.sites`. It takes only TLS,
                      and only the keys of those sites.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations, for example for a load balancer.
                        maxProperties: 100
                        type: object
                      externalTrafficPolicy:
                        description: Where a node sends traffic from outside the cluster.
                        enum:
                        - Cluster
                        - Local
                        nullable: true
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels.
                        maxProperties: 100
                        type: object
                      loadBalancerClass:
                        description: Class of the load balancer.
                        maxLength: 253
                        nullable: true
                        type: string
                      loadBalancerSourceRanges:
                        description: Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
                        items:
                          maxLength: 64
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: |-
                          The port on every node, from the cluster's range (usually 30000 to 32767). By default
                          Kubernetes chooses one.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      trafficDistribution:
                        description: The members that a Service prefers.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        nullable: true
                        type: string
                      type:
                        default: ClusterIP
                        description: |-
                          Reachability: only from the cluster, or also from outside through a port on every node or a
                          load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'loadBalancerClass needs type: LoadBalancer'
                      rule: '!has(self.loadBalancerClass) || self.type == ''LoadBalancer'''
                    - message: 'externalTrafficPolicy needs type: LoadBalancer or NodePort'
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: 'nodePort needs type: LoadBalancer or NodePort'
                      rule: '!has(self.nodePort) || self.type != ''ClusterIP'''
                type: object
              sites:
                description: |-
                  Observers in other clusters. Each site gets a Secret to copy there. Adding or removing one
                  restarts no member.
                items:
                  description: A group of observers in another cluster.
                  properties:
                    address:
                      description: |-
                        `HOST:PORT` under which the site reaches `services.sites`, or several with commas. Defaults
                        to the address of that Service's load balancer, or to its name. A `NodePort` needs this
                        field.
                      maxLength: 1024
                      minLength: 1
                      nullable: true
                      type: string
                    keyRenewedAt:
                      description: |-
                        Change this value to revoke the site's Secret, and to get a new one; the current time is a
                        good value.
                      maxLength: 64
                      nullable: true
                      type: string
                    maxMembers:
                      default: 20
                      description: The most members that the site may have. So many server ids are reserved for it.
                      format: int32
                      maximum: 254.0
                      minimum: 1.0
                      type: integer
                    maySucceed:
                      description: |-
                        If false, the news that this site was promoted only raises an alarm. By default it stops
                        this ensemble.
                      nullable: true
                      type: boolean
                    name:
                      description: The site's name. Its Secret is `ENSEMBLE-site-NAME`.
                      maxLength: 20
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 64
                type: array
              storage:
                default:
                  size: 10Gi
                  whenDeleted: Retain
                  whenScaledDown: Delete
                description: The volume of each member.
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: Additional annotations of the claims, including those that exist and those of the log.
                    maxProperties: 100
                    type: object
                  ephemeral:
                    description: |-
                      Use no volume, but an `emptyDir`: a member loses its data with its pod, and gets it back
                      from the others. If most voters lose their pods at once, the ensemble stops. If all do, or
                      the only one restarts, ALL DATA IS LOST. The other fields here have no effect then.
                    type: boolean
                  log:
                    description: |-
                      A separate volume for the transaction log, so that writing snapshots does not slow it down.
                      Adding or removing it replaces the members one at a time.
                    nullable: true
                    properties:
                      size:
                        default: 10Gi
                        description: |-
                          Size of the volume. A larger size expands it. A size below its capacity replaces the members
                          one at a time.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: |-
                          Storage class. Defaults to the cluster's default class. A change replaces the members one at
                          a time.
                        maxLength: 253
                        nullable: true
                        type: string
                      volumeAttributesClass:
                        description: |-
                          VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                          place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  size:
                    default: 10Gi
                    description: |-
                      Size of the volume. A larger size expands it. A size below its capacity replaces the members
                      one at a time.
                    maxLength: 24
                    pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                    type: string
                  storageClass:
                    description: |-
                      Storage class. Defaults to the cluster's default class. A change replaces the members one at
                      a time.
                    maxLength: 253
                    nullable: true
                    type: string
                  volumeAttributesClass:
                    description: |-
                      VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                      place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  whenDeleted:
                    default: Retain
                    description: Delete or retain the data when the ensemble is deleted.
                    enum:
                    - Delete
                    - Retain
                    type: string
                  whenScaledDown:
                    default: Delete
                    description: Delete or retain the data of a member that is scaled down or replaced.
                    enum:
                    - Delete
                    - Retain
                    type: string
                type: object
              suspended:
                description: Stop all members, and keep their volumes and Services. Sessions do not time out meanwhile.
                type: boolean
              takeOver:
                description: Replace the servers of a running StatefulSet one by one. Only a new ensemble can begin this.
                nullable: true
                properties:
                  dnsWait:
                    description: |-
                      How long DNS, clients and servers together may remember an address. After a name has moved,
                      no server stops for this long. By default `90s`.
                    maxLength: 8
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  finish:
                    default: false
                    description: |-
                      Once all seats are taken, make this an ordinary ensemble. After that no seat can be given
                      back.
                    type: boolean
                  seats:
                    description: |-
                      How many of its servers to replace. Raise it to go on, lower it to go back. By default none,
                      or all with `finish`.
                    format: int32
                    maximum: 9.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  statefulSet:
                    description: Name of the StatefulSet, in this namespace.
                    maxLength: 61
                    minLength: 1
                    type: string
                required:
                - statefulSet
                type: object
              tls:
                description: |-
                  TLS between the servers and with clients; `{}` turns on both. Without this field clients
                  connect without TLS, and the servers use it among themselves unless the ensemble is older
                  than this feature.
                nullable: true
                properties:
                  allowAnonymousClients:
                    default: false
                    description: Accept TLS clients that show no certificate.
                    type: boolean
                  caLifetime:
                    description: |-
                      Lifetime of the operator's CA, at least three times that of the certificates, and twice the
                      sum of theirs and the grace period. Defaults to `87600h`, which is ten years.
                    maxLength: 7
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  caRenewedAt:
                    description: Change this value to replace the operator's CA; the current time is a good value.
                    maxLength: 64
                    nullable: true
                    type: string
                  certificateLifetime:
                    description: Lifetime of the certificates of members and clients. Defaults to `2160h`, which is 90 days.
                    maxLength: 7
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  certificatesRenewedAt:
                    description: |-
                      Change this value to have the operator's CA issue new certificates; the current time is a
                      good value.
                    maxLength: 64
                    nullable: true
                    type: string
                  clientGracePeriod:
                    description: |-
                      Time that clients get to load their changed Secret, in each of two phases of a change of the
                      CA. Defaults to `24h`.
                    maxLength: 7
                    nullable: true
                    pattern: ^[0-9]+(s|m|h)$
                    type: string
                  clients:
                    default: Required
                    description: |-
                      TLS with clients. `Optional` accepts both kinds on the same port, so that applications can
                      move one by one.
                    enum:
                    - Required
                    - Optional
                    - Disabled
                    type: string
                  issuerRef:
                    description: |-
                      Get the certificates from this issuer of cert-manager. By default the operator has a CA for
                      this ensemble alone.
                    nullable: true
                    properties:
                      group:
                        default: cert-manager.io
                        description: API group of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                      kind:
                        default: Issuer
                        description: '`Issuer`, `ClusterIssuer`, or the kind of an external issuer.'
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  servers:
                    default: Required
                    description: TLS between the servers.
                    enum:
                    - Required
                    - Disabled
                    type: string
                type: object
              updatePolicy:
                default:
                  minReadySeconds: 30
                  pause: false
                description: How changes are rolled out.
                properties:
                  maxObserversAtOnce:
                    description: |-
                      How many observers a rollout restarts, and drains evict, at a time: 1 to 50, or a percentage
                      such as `10%`, which is rounded up. By default 25%. Observers that cannot start do not
                      count. Voters always go one by one.
                    maxLength: 4
                    maximum: 50.0
                    minimum: 1.0
                    nullable: true
                    pattern: ^(100|[1-9][0-9]?)%$
                    x-kubernetes-int-or-string: true
                  minReadySeconds:
                    default: 30
                    description: |-
                      How long the first pod with a new image or new settings must stay ready before the next
                      member gets them. A restarted container stops the rollout for ten times as long. 0 turns
                      both off. It has no effect with `local`.
                    format: int32
                    maximum: 3600.0
                    minimum: 0.0
                    type: integer
                  pause:
                    default: false
                    description: |-
                      Stop all actions (starts, restarts, changes of the membership) and only report the status,
                      until this is false again.
                    type: boolean
                type: object
              voters:
                default:
                  replicas: 3
                description: The members that vote. Writes need a majority of them.
                properties:
                  config:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Settings of `zoo.cfg` for voters only. They override `spec.config`.
                    maxProperties: 200
                    type: object
                  pod:
                    description: Settings of the voters' pods. They override `spec.pod`.
                    properties:
                      affinity:
                        description: Replaces the default, by which members of the same role prefer separate nodes.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                      type: object
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            type: string
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: string
                                                  operator:
                                                    type: string
                                                  values:
                                                    items:
                                                      type: string
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                type: string
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            type: string
                                          type: array
                                        topologyKey:
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the pods.
                        maxProperties: 100
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional labels of the pods.
                        maxProperties: 100
                        type: object
                      nodeSelector:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Labels that a node must have to run members.
                        maxProperties: 100
                        type: object
                      overrides:
                        description: |-
                          A pod template (`metadata` and `spec`) that is merged over the generated pod as
                          `kubectl patch` does, with containers and volumes matched by name. The server's container is
                          called `zookeeper`.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods, for example one with a sandbox.
                        maxLength: 253
                        nullable: true
                        type: string
                      securityContext:
                        description: |-
                          Merged over the default: user and group 1000, not root, the runtime's default seccomp
                          profile.
                        properties:
                          appArmorProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          fsGroup:
                            format: int64
                            type: integer
                          fsGroupChangePolicy:
                            type: string
                          runAsGroup:
                            format: int64
                            type: integer
                          runAsNonRoot:
                            type: boolean
                          runAsUser:
                            format: int64
                            type: integer
                          seLinuxChangePolicy:
                            type: string
                          seLinuxOptions:
                            properties:
                              level:
                                type: string
                              role:
                                type: string
                              type:
                                type: string
                              user:
                                type: string
                            type: object
                          seccompProfile:
                            properties:
                              localhostProfile:
                                type: string
                              type:
                                type: string
                            required:
                            - type
                            type: object
                          supplementalGroups:
                            items:
                              format: int64
                              type: integer
                            type: array
                          supplementalGroupsPolicy:
                            type: string
                          sysctls:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            type: array
                          windowsOptions:
                            properties:
                              gmsaCredentialSpec:
                                type: string
                              gmsaCredentialSpecName:
                                type: string
                              hostProcess:
                                type: boolean
                              runAsUserName:
                                type: string
                            type: object
                        type: object
                      tolerations:
                        description: Taints that the pods tolerate.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpread:
                        description: |-
                          Replaces the default, by which the members of a role are spread over zones if possible. A
                          constraint without `labelSelector` applies to the members of the role.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 64
                        type: array
                    type: object
                  replicas:
                    default: 3
                    description: 'Number of voters: 1 for trials, 3 to tolerate one failure, 5 to tolerate two.'
                    format: int32
                    maximum: 9.0
                    minimum: 1.0
                    type: integer
                  resources:
                    description: CPU and memory of each voter. Replaces `spec.resources`.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  storage:
                    description: The volume of each voter. Fields left out are taken from `spec.storage`.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Additional annotations of the claims. They are merged over the common ones.
                        maxProperties: 100
                        type: object
                      ephemeral:
                        description: |-
                          Use no volume, but an `emptyDir`. Voters can then lose all data; see
                          `spec.storage.ephemeral`.
                        nullable: true
                        type: boolean
                      log:
                        description: The volume of the transaction log.
                        nullable: true
                        properties:
                          size:
                            description: Size of the volume.
                            maxLength: 24
                            pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                            type: string
                          storageClass:
                            description: Storage class.
                            maxLength: 253
                            nullable: true
                            type: string
                          volumeAttributesClass:
                            description: |-
                              VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                              place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      size:
                        description: Size of the volume.
                        maxLength: 24
                        pattern: ^[0-9]+(\.[0-9]+)?(k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$
                        type: string
                      storageClass:
                        description: Storage class.
                        maxLength: 253
                        nullable: true
                        type: string
                      volumeAttributesClass:
                        description: |-
                          VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
                          place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      whenDeleted:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                      whenScaledDown:
                        description: The choice between deleting and retaining data that no member uses any more.
                        enum:
                        - Delete
                        - Retain
                        nullable: true
                        type: string
                    type: object
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'voters.replicas must be odd: an even number tolerates no more failures than one voter less; set allowEvenVoters to allow it anyway'
              rule: self.allowEvenVoters || self.voters.replicas % 2 == 1
          status:
            default:
              observedGeneration: -1
            description: The last observed state of the ensemble, and the operator's next steps.
            nullable: true
            properties:
              acceptedSpec:
                description: |-
                  The last valid spec with its defaults, as JSON. The operator follows it while `spec` is
                  invalid.
                nullable: true
                type: string
              advice:
                description: Why the verdict is not `Healthy`, and what to do about each cause.
                items:
                  description: One cause of a verdict that is not `Healthy`, with its remedies.
                  properties:
                    cause:
                      description: What is wrong, for example `DiskFull`. Later releases may add values.
                      type: string
                    member:
                      description: The affected member, if it is a single one.
                      format: int32
                      nullable: true
                      type: integer
                    message:
                      description: The cause and its remedies in words.
                      type: string
                    remedies:
                      description: The ways to end the cause, for example `GrowVolumes`. One is enough. `Wait` needs no action.
                      items:
                        type: string
                      type: array
                    target:
                      description: The object that the remedies act on, such as `pvc/data-demo-1`, or the value that they need.
                      nullable: true
                      type: string
                  required:
                  - cause
                  - message
                  - remedies
                  type: object
                type: array
              backup:
                description: The state of the backup, if the manifest asks for one.
                nullable: true
                properties:
                  beganEmptyAt:
                    description: |-
                      The time at which `spec.restore` found no backup in this place, so that the ensemble began
                      empty.
                    format: date-time
                    nullable: true
                    type: string
                  checkedAt:
                    description: The last time at which it was found to lack nothing.
                    format: date-time
                    nullable: true
                    type: string
                  completeUntil:
                    description: |-
                      It has every write that was acknowledged before this time, and can be restored to it. While
                      nobody writes, it lags by a minute.
                    format: date-time
                    nullable: true
                    type: string
                  continuedBy:
                    description: The voters that had joined before the backup's end, so that their logs can continue it.
                    items:
                      format: int32
                      type: integer
                    type: array
                  history:
                    description: Number of its newest history.
                    format: int32
                    nullable: true
                    type: integer
                  oldest:
                    description: The earliest time that can be restored.
                    format: date-time
                    nullable: true
                    type: string
                  provedAt:
                    description: Time of the last proof by a replay.
                    format: date-time
                    nullable: true
                    type: string
                  url:
                    description: Its place, with namespace and name. Not set for a volume.
                    nullable: true
                    type: string
                  wipedAt:
                    description: The last time at which all earlier points were found deleted.
                    format: date-time
                    nullable: true
                    type: string
                  zxid:
                    description: Its last transaction.
                    nullable: true
                    type: string
                type: object
              boundStorage:
                description: |-
                  The storage whose claims are all bound, so that `ephemeral` cannot change: `voters`,
                  `voters.log`, `observers`, `observers.log`.
                items:
                  maxLength: 16
                  type: string
                maxItems: 4
                type: array
              claimsOf:
                description: |-
                  UID of the earlier ensemble of this name whose volumes this one has taken over. Recorded
                  before any of them is used.
                nullable: true
                type: string
              clients:
                description: Who may connect to the client port.
                nullable: true
                properties:
                  admitted:
                    default: ''
                    description: That in words.
                    type: string
                  closedByDefault:
                    default: false
                    description: True if `networkPolicy.ownNamespace` defaults to true.
                    type: boolean
                  open:
                    description: A reason why everyone may connect.
                    enum:
                    - HadClients
                    - ServiceExposed
                    - NoNetworkPolicy
                    nullable: true
                    type: string
                type: object
              conditions:
                default: []
                description: |-
                  `Ready`, `Available`, `Reconciling`, `Stalled`, `Degraded`, `ScaleAllowed`, `ConfigInSync`.
                  Only while they apply: `OpenToAll`, `WritesLost`, `HistoryShort`, `MemoryPressure`,
                  `MemoryUnlimited`, `UpdateFailing`,
                  `ObserversIdle`, `ExpansionPending`, `QuorumOnOneNode`, `QuorumInOneZone`, `LeaderNotMoved`,
                  `Ephemeral`, `BackedUp`, `NotRestored`, `RecoveryRefused`, `OldStatefulSet`, `Standby`,
                  `PromotionRefused`, `FollowIgnored`, `SourceReturned`, `SiteTrouble`, `WritesHeld`.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configVersion:
                description: Version of the committed membership, in hexadecimal as ZooKeeper prints it.
                nullable: true
                type: string
              connectString:
                description: |-
                  The recommended connect string, which leads to every member. It is the `connect` of the
                  ConfigMap. With `local` it has the voters and the first observers, twelve members at most.
                nullable: true
                type: string
              copies:
                description: |-
                  The copies of the data, the best one first. Only after `QuorumLost`, until the recovery is
                  done.
                items:
                  description: A copy of the data.
                  properties:
                    epoch:
                      description: The epoch of its history.
                      format: int64
                      nullable: true
                      type: integer
                    member:
                      description: The member that has it. Not set for the backup.
                      format: int32
                      nullable: true
                      type: integer
                    role:
                      default: ''
                      description: '`voter`, `observer` or `backup`.'
                      type: string
                    state:
                      default: ''
                      description: |-
                        `intact`, `incomplete` (it was catching up after a loss), `unknown` (no answer), `empty`,
                        `damaged` or `gone`.
                      type: string
                    until:
                      description: The time until which the backup is complete.
                      format: date-time
                      nullable: true
                      type: string
                    zxid:
                      description: Its last transaction. Only an `intact` copy can be chosen.
                      nullable: true
                      type: string
                  type: object
                type: array
              dataSize:
                description: The size of the data when members last reported it. Smaller limits and volumes must hold it.
                nullable: true
                properties:
                  diskBytes:
                    default: 0
                    description: The size of snapshots and logs.
                    format: int64
                    type: integer
                  treeBytes:
                    default: 0
                    description: The memory of znodes and sessions.
                    format: int64
                    type: integer
                type: object
              epoch:
                description: The leader's epoch.
                format: int64
                nullable: true
                type: integer
              follow:
                description: The state of a standby, or the record of its promotion.
                nullable: true
                properties:
                  completeUntil:
                    description: The standby is known to have every write up to this time.
                    format: date-time
                    nullable: true
                    type: string
                  detached:
                    description: |-
                      True if `spec.follow` was removed after the promotion. If that is set again, the members
                      stop.
                    type: boolean
                  home:
                    description: 'On a site: what its Secret has said.'
                    nullable: true
                    properties:
                      address:
                        default: ''
                        description: The address that the members call.
                        type: string
                      edition:
                        default: ''
                        description: The edition of the Secret.
                        type: string
                      ids:
                        default: ''
                        description: The server ids that they may have.
                        type: string
                      sessionHash:
                        description: A hash of home's session secret. Members restart when it changes.
                        nullable: true
                        type: string
                      settings:
                        additionalProperties:
                          type: string
                        default: {}
                        description: |-
                          Home's settings of `zoo.cfg` that all servers must share. After a promotion, they count
                          unless the spec has others.
                        type: object
                      site:
                        default: ''
                        description: The site's name at home.
                        type: string
                    type: object
                  homeEnsemble:
                    description: 'On a site: the id of the ensemble that answers as its home.'
                    nullable: true
                    type: string
                  otherSites:
                    additionalProperties:
                      type: string
                    description: 'On a site: the server ids of home''s other sites. They keep them after a promotion.'
                    type: object
                  secretName:
                    description: 'On a site: the name of its Secret. It stays in force, too.'
                    nullable: true
                    type: string
                  servers:
                    additionalProperties:
                      type: string
                    default: {}
                    description: The source's voters. They stay in force if `spec.follow` is removed.
                    type: object
                  sourceSeenAt:
                    description: When that was.
                    format: date-time
                    nullable: true
                    type: string
                  sourceZxid:
                    description: The last transaction that the source was seen to have.
                    nullable: true
                    type: string
                  spentConsent:
                    description: |-
                      The value of `promoteAt`, once it has been used, or seen while the source ran. It approves
                      nothing any more.
                    nullable: true
                    type: string
                  state:
                    default: SourceRuns
                    description: |-
                      `SourceDown` if no server of either side serves, and most of the source's do not answer.
                      `Promoted` is recorded before any member is.
                    enum:
                    - SourceRuns
                    - SourceDown
                    - Promoted
                    type: string
                  tellsHome:
                    description: True if the members of a promoted site tell their former home so.
                    type: boolean
                  zxid:
                    description: The last transaction of the source that a member has on disk.
                    nullable: true
                    type: string
                type: object
              history:
                description: How far the history has come. Only a recovery goes on from less.
                nullable: true
                properties:
                  ensemble:
                    default: ''
                    description: The id of the ensemble. No member starts on the disk of another.
                    type: string
                  zxid:
                    default: ''
                    description: The last transaction that the operator has seen. No voter leads with less.
                    type: string
                type: object
              initial:
                description: |-
                  The members that the ensemble was first started with. Recorded before any of them is
                  created.
                nullable: true
                properties:
                  observers:
                    description: Server ids of the observers.
                    items:
                      format: int32
                      type: integer
                    type: array
                  version:
                    description: Version in hexadecimal; not set before the first change.
                    nullable: true
                    type: string
                  voters:
                    default: []
                    description: Server ids of the voters.
                    items:
                      format: int32
                      type: integer
                    type: array
                type: object
              keeper:
                description: The operator that manages this ensemble.
                nullable: true
                properties:
                  askedAt:
                    description: When the other operator asked.
                    format: date-time
                    nullable: true
                    type: string
                  askedBy:
                    description: Another operator that is asking whether this one is still running.
                    nullable: true
                    type: string
                  operator:
                    default: ''
                    description: '`NAMESPACE/LEASE` of the operator.'
                    type: string
                type: object
              leader:
                description: Server id of the leader, if there is one.
                format: int32
                nullable: true
                type: integer
              leaderChanges:
                default:
                  planned: 0
                  unplanned: 0
                description: How often the leader has changed since the ensemble was created, and why.
                properties:
                  causes:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: |-
                      Number of changes by cause. Planned: `restart`, `move`, `scaling`, `drain`. Unplanned:
                      `crash`, `partition`, `pressure`, `unknown`.
                    type: object
                  expectedAfterEpoch:
                    description: |-
                      The epoch in which the operator disturbed the leader. The leader change that ends this epoch
                      counts as planned.
                    format: int64
                    nullable: true
                    type: integer
                  expectedCause:
                    description: The cause of that planned change; `restart` if it is not set.
                    nullable: true
                    type: string
                  history:
                    description: The last ten changes, oldest first.
                    items:
                      description: A leader change as the operator saw it.
                      properties:
                        cause:
                          description: '`restart`, `move`, `scaling`, `drain`, `crash`, `partition`, `pressure` or `unknown`.'
                          type: string
                        count:
                          description: Number of changes that this entry stands for. More than 1 only if no operator was watching.
                          format: int64
                          type: integer
                        epoch:
                          description: The new leader's epoch.
                          format: int64
                          type: integer
                        leaderlessMs:
                          description: |-
                            Milliseconds from the first pass that saw no leader to the first that saw the new one. Not
                            set if no pass fell between the two leaders.
                          format: int64
                          nullable: true
                          type: integer
                        newLeader:
                          description: Server id of the new leader; not set if no operator saw it lead.
                          format: int32
                          nullable: true
                          type: integer
                        oldEpoch:
                          description: The old leader's epoch.
                          format: int64
                          type: integer
                        oldLeader:
                          description: Server id of the old leader; not set if no operator saw it lead.
                          format: int32
                          nullable: true
                          type: integer
                        time:
                          description: When the operator first saw the new leader.
                          format: date-time
                          type: string
                      required:
                      - cause
                      - count
                      - epoch
                      - oldEpoch
                      - time
                      type: object
                    type: array
                  lastLeader:
                    description: The last leader. Unlike `leader`, it is kept while there is no leader.
                    format: int32
                    nullable: true
                    type: integer
                  leaderlessSince:
                    description: When the operator first missed the last leader. Not set while there is a leader.
                    format: date-time
                    nullable: true
                    type: string
                  planned:
                    default: 0
                    description: Number of changes that the operator, a drain or a handover caused.
                    format: int64
                    type: integer
                  stoppedInEpoch:
                    description: |-
                      The last epoch whose leader was seen to be stopped, evicted or deleted. Until then, an
                      expected restart may not have begun.
                    format: int64
                    nullable: true
                    type: integer
                  suspectedCause:
                    description: |-
                      The cause of the next change if it is not planned, judging by what has happened to the last
                      leader.
                    nullable: true
                    type: string
                  undecided:
                    description: |-
                      A change that is not counted yet, because the old leader's fate is not known. That takes a
                      few seconds at most.
                    nullable: true
                    properties:
                      cause:
                        description: '`restart`, `move`, `scaling`, `drain`, `crash`, `partition`, `pressure` or `unknown`.'
                        type: string
                      count:
                        description: Number of changes that this entry stands for. More than 1 only if no operator was watching.
                        format: int64
                        type: integer
                      epoch:
                        description: The new leader's epoch.
                        format: int64
                        type: integer
                      leaderlessMs:
                        description: |-
                          Milliseconds from the first pass that saw no leader to the first that saw the new one. Not
                          set if no pass fell between the two leaders.
                        format: int64
                        nullable: true
                        type: integer
                      newLeader:
                        description: Server id of the new leader; not set if no operator saw it lead.
                        format: int32
                        nullable: true
                        type: integer
                      oldEpoch:
                        description: The old leader's epoch.
                        format: int64
                        type: integer
                      oldLeader:
                        description: Server id of the old leader; not set if no operator saw it lead.
                        format: int32
                        nullable: true
                        type: integer
                      time:
                        description: When the operator first saw the new leader.
                        format: date-time
                        type: string
                    required:
                    - cause
                    - count
                    - epoch
                    - oldEpoch
                    - time
                    type: object
                  unplanned:
                    default: 0
                    description: Number of all other changes.
                    format: int64
                    type: integer
                type: object
              members:
                default: []
                description: The members, by server id.
                items:
                  description: A member as last observed.
                  properties:
                    clientAddress:
                      description: Address for clients.
                      type: string
                    configVersion:
                      description: Version of the membership that it has.
                      nullable: true
                      type: string
                    id:
                      description: Server id (`myid`).
                      format: int32
                      type: integer
                    lag:
                      description: Number of transactions that it is behind the leader.
                      format: int64
                      nullable: true
                      type: integer
                    node:
                      description: Node of its pod.
                      nullable: true
                      type: string
                    outgoing:
                      description: 'Why it is to be replaced once its successor has caught up: `Storage` or `Requested`.'
                      nullable: true
                      type: string
                    pendingUpdate:
                      description: The update that its pod was waiting for while it still served.
                      nullable: true
                      properties:
                        restarts:
                          description: How often its container had been restarted by then.
                          format: int32
                          type: integer
                        templateHash:
                          description: Hash of the new configuration.
                          type: string
                      required:
                      - restarts
                      - templateHash
                      type: object
                    pod:
                      description: Name of its pod.
                      nullable: true
                      type: string
                    podUID:
                      description: UID of its pod.
                      nullable: true
                      type: string
                    restarts:
                      description: How often its container has been restarted in place.
                      format: int32
                      nullable: true
                      type: integer
                    role:
                      description: 'The role it should have: `voter` or `observer`.'
                      type: string
                    slowWrite:
                      description: The last slow write that it has logged since its start.
                      nullable: true
                      properties:
                        applyMs:
                          description: Milliseconds from then to its answer.
                          format: int64
                          type: integer
                        at:
                          description: The time of its answer.
                          format: date-time
                          type: string
                        flushMs:
                          description: Milliseconds from then until this member had flushed it.
                          format: int64
                          type: integer
                        queueMs:
                          description: Milliseconds from its arrival to its proposal.
                          format: int64
                          type: integer
                        quorumMs:
                          description: Milliseconds from then to its commit.
                          format: int64
                          type: integer
                      required:
                      - applyMs
                      - at
                      - flushMs
                      - queueMs
                      - quorumMs
                      type: object
                    state:
                      description: |-
                        `leader`, `follower` or `observer`; otherwise why it is none of these: `starting`,
                        `electing`, `stopped`, `unreachable`, `failed`, …
                      type: string
                    templateHash:
                      description: Hash of the configuration that it runs with.
                      nullable: true
                      type: string
                    trouble:
                      description: Why it does not serve, and what to do about it.
                      nullable: true
                      type: string
                    usage:
                      description: Its load, while it serves.
                      nullable: true
                      properties:
                        diskBytes:
                          default: 0
                          description: The size of its snapshots and logs.
                          format: int64
                          type: integer
                        diskFreeBytes:
                          description: The room that is left for them.
                          format: int64
                          nullable: true
                          type: integer
                        latencyMicros:
                          default: 0
                          description: The mean time of a read or write, in microseconds.
                          format: int64
                          type: integer
                        memoryBytes:
                          default: 0
                          description: Its resident memory.
                          format: int64
                          type: integer
                        memoryLimitBytes:
                          description: The memory that it may take.
                          format: int64
                          nullable: true
                          type: integer
                        readsPerSecond:
                          default: 0
                          description: Reads in a second, pings included.
                          format: int64
                          type: integer
                        sessions:
                          default: 0
                          description: Its clients, without the superuser, and so without the operator and the shipper.
                          format: int64
                          type: integer
                      type: object
                    zone:
                      description: Zone of its node.
                      nullable: true
                      type: string
                    zxid:
                      description: Last transaction that it has applied, for example `0x100000002`.
                      nullable: true
                      type: string
                  required:
                  - clientAddress
                  - id
                  - role
                  - state
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              membership:
                description: The last membership that the leader reported.
                nullable: true
                properties:
                  observers:
                    description: Server ids of the observers.
                    items:
                      format: int32
                      type: integer
                    type: array
                  version:
                    description: Version in hexadecimal; not set before the first change.
                    nullable: true
                    type: string
                  voters:
                    default: []
                    description: Server ids of the voters.
                    items:
                      format: int32
                      type: integer
                    type: array
                type: object
              observedAt:
                description: |-
                  When the members were last queried. It is written with other changes, and every 30 s, so it
                  may lag behind.
                format: date-time
                nullable: true
                type: string
              observedGeneration:
                description: The generation of the spec that this status refers to.
                format: int64
                nullable: true
                type: integer
              observersBeforeUpdate:
                description: |-
                  Number of observers that served when no update was under way. An update stops if it leaves
                  fewer, and does not wait for the others.
                format: int32
                nullable: true
                type: integer
              observersReplicas:
                default: 0
                description: Number of observers that exist (for `kubectl scale`).
                format: int32
                type: integer
              observersSelector:
                description: Label selector of the observers' pods (for `kubectl scale`).
                nullable: true
                type: string
              operation:
                description: The change in progress. Recorded before it begins.
                nullable: true
                properties:
                  cause:
                    description: Why a member is disturbed, for example `SpecChanged`.
                    nullable: true
                    type: string
                  configVersionBefore:
                    description: Version of the membership before the change.
                    nullable: true
                    type: string
                  kind:
                    description: The kind of step, for example `RestartMember`.
                    type: string
                  member:
                    description: The affected member, if it is a single one.
                    format: int32
                    nullable: true
                    type: integer
                  message:
                    description: The change in words.
                    type: string
                  startedAt:
                    description: When it began.
                    format: date-time
                    type: string
                required:
                - kind
                - message
                - startedAt
                type: object
              plan:
                default:
                  summary: ''
                description: The operator's next steps, or the reason why it is waiting.
                properties:
                  blockedBy:
                    description: 'Members with problems: what is wrong with each, and what to do about it.'
                    items:
                      type: string
                    type: array
                  lastError:
                    description: Why the last step failed, until it succeeds.
                    nullable: true
                    type: string
                  next:
                    description: The step that is being taken now.
                    nullable: true
                    type: string
                  summary:
                    default: ''
                    description: One line that sums it up; `At rest` when there is nothing to do.
                    type: string
                  upcoming:
                    description: The steps that will follow.
                    items:
                      type: string
                    type: array
                  waiting:
                    description: Why no step can be taken now.
                    nullable: true
                    type: string
                type: object
              progress:
                description: The latest steps of the change in progress, which show if it goes round in circles.
                nullable: true
                properties:
                  at:
                    description: When the plan last had a step that was not among them, or waited on purpose.
                    format: date-time
                    type: string
                  steps:
                    description: The last few different steps, the oldest first.
                    items:
                      type: string
                    type: array
                required:
                - at
                - steps
                type: object
              readyObservers:
                default: 0
                description: Number of observers that serve.
                format: int32
                type: integer
              readyVoters:
                default: 0
                description: Number of voters that serve.
                format: int32
                type: integer
              rebalance:
                description: The last rebalancing of the clients, if the manifest asks for that.
                nullable: true
                properties:
                  at:
                    description: When it began, or took its last round.
                    format: date-time
                    nullable: true
                    type: string
                  batchRounds:
                    default: 0
                    description: Number of rounds in the current batch, which moves the same clients on.
                    format: int64
                    type: integer
                  error:
                    description: Why the last round failed.
                    nullable: true
                    type: string
                  message:
                    default: ''
                    description: Its progress in words.
                    type: string
                  misplaced:
                    default: 0
                    description: The least number of clients beyond their members' shares that a batch has begun with.
                    format: int64
                    type: integer
                  occasion:
                    default: ''
                    description: Hash of the members and the setting that it is for. Only another hash begins a new one.
                    type: string
                  reconnects:
                    default: 0
                    description: Connections that members were told to close, in all rounds.
                    format: int64
                    type: integer
                  rounds:
                    default: 0
                    description: Number of rounds.
                    format: int64
                    type: integer
                  state:
                    default: Moving
                    description: Its progress.
                    enum:
                    - Moving
                    - Balanced
                    - GaveUp
                    type: string
                  wasted:
                    default: 0
                    description: A measure of the reconnects since the last batch that helped.
                    format: int64
                    type: integer
                type: object
              recovery:
                description: The last recovery or restore. Each phase is recorded before it begins.
                nullable: true
                properties:
                  aboveEpoch:
                    description: The highest epoch that the operator knows of the old history.
                    format: int64
                    type: integer
                  formerMembers:
                    description: Members of earlier histories. They are never started, and no new member gets their ids.
                    items:
                      format: int32
                      type: integer
                    type: array
                  from:
                    description: The chosen copy. Not set for `spec.restore`.
                    nullable: true
                    properties:
                      member:
                        description: The member that has the copy. Leave it out for the backup.
                        format: int32
                        maximum: 254.0
                        minimum: 0.0
                        nullable: true
                        type: integer
                      zxid:
                        description: The copy's last transaction as `status.copies` shows it, in quotes.
                        maxLength: 18
                        pattern: ^0x[0-9a-f]+$
                        type: string
                    required:
                    - zxid
                    type: object
                  history:
                    description: The ensemble's history in that backup at the beginning, unless several were open.
                    format: int32
                    nullable: true
                    type: integer
                  member:
                    description: The first voter of the new history.
                    format: int32
                    type: integer
                  phase:
                    description: Its progress.
                    enum:
                    - Stopping
                    - Seeding
                    - Waiting
                    - Done
                    type: string
                  prefersOwnBackup:
                    description: |-
                      True if the ensemble's own backup is restored in place of `spec.restore.url`. Only a status
                      of format 3 says so.
                    type: boolean
                  servesAt:
                    description: The time by which all old sessions have timed out. No member starts before.
                    format: date-time
                    nullable: true
                    type: string
                  token:
                    description: Name of the order to seed it, which is carried out once.
                    type: string
                required:
                - aboveEpoch
                - member
                - phase
                - token
                type: object
              serverIds:
                description: The role that the address of each server id stands for, also after its member has left.
                nullable: true
                properties:
                  observers:
                    default: []
                    description: The ids of present and former observers.
                    items:
                      format: int32
                      type: integer
                    type: array
                  voters:
                    default: []
                    description: The ids of present and former voters.
                    items:
                      format: int32
                      type: integer
                    type: array
                type: object
              sites:
                description: The sites of this ensemble. A site lists itself.
                items:
                  description: A site as last observed. Home lists each of its sites, and a site lists itself.
                  properties:
                    address:
                      description: The address that it calls. Its Secret may have a longer or a shorter list by now.
                      nullable: true
                      type: string
                    completeUntil:
                      description: The site is known to have every write up to this time.
                      format: date-time
                      nullable: true
                      type: string
                    edition:
                      description: The edition of the Secret that its members last had.
                      nullable: true
                      type: string
                    formerIds:
                      description: |-
                        The ids that it has had before `maxMembers` changed. They are admitted until no member uses
                        them.
                      items:
                        type: string
                      type: array
                    ids:
                      description: 'The server ids that are reserved for it: `108-127`.'
                      nullable: true
                      type: string
                    lag:
                      description: Number of transactions that the slowest of them lacks.
                      format: int64
                      nullable: true
                      type: integer
                    lastContact:
                      description: When one of its members and home last heard each other.
                      format: date-time
                      nullable: true
                      type: string
                    members:
                      default: 0
                      description: Number of its members that serve, and are in contact with home.
                      format: int32
                      type: integer
                    message:
                      default: ''
                      description: Its state in a sentence.
                      type: string
                    name:
                      default: ''
                      description: The site's name.
                      type: string
                    secretName:
                      default: ''
                      description: The name of its Secret.
                      type: string
                    state:
                      default: Waiting
                      description: Its state in one word.
                      enum:
                      - InSync
                      - Behind
                      - NotFollowing
                      - NoContact
                      - NeedsSecret
                      - Promoted
                      - Waiting
                      type: string
                  type: object
                type: array
              spentConsent:
                description: |-
                  The value of `spec.repair.recoverFrom`, once it has been used or refused. It approves
                  nothing any more.
                nullable: true
                properties:
                  member:
                    description: The member that has the copy. Leave it out for the backup.
                    format: int32
                    maximum: 254.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  zxid:
                    description: The copy's last transaction as `status.copies` shows it, in quotes.
                    maxLength: 18
                    pattern: ^0x[0-9a-f]+$
                    type: string
                required:
                - zxid
                type: object
              summary:
                default:
                  health: Unknown
                  message: ''
                  observers: ''
                  reason: ''
                  version: ''
                  voters: ''
                description: The columns of `kubectl get`.
                properties:
                  health:
                    default: Unknown
                    description: The verdict that follows from it.
                    enum:
                    - Healthy
                    - Progressing
                    - Suspended
                    - Warning
                    - Down
                    - Unknown
                    type: string
                  leader:
                    description: Server id of the leader, while one is observed.
                    format: int32
                    nullable: true
                    type: integer
                  message:
                    default: ''
                    description: The message of that condition.
                    type: string
                  observers:
                    default: ''
                    description: The same for observers.
                    type: string
                  observersOverview:
                    description: The observers at a glance, if there are more than ten.
                    nullable: true
                    properties:
                      moreNotable:
                        default: 0
                        description: The number of further ones.
                        format: int32
                        type: integer
                      notable:
                        description: Up to five that do not serve, lag behind or have restarted, the most urgent first.
                        items:
                          description: An observer that stands out.
                          properties:
                            id:
                              default: 0
                              description: Its server id.
                              format: int32
                              type: integer
                            why:
                              default: ''
                              description: What sets it apart.
                              type: string
                          type: object
                        type: array
                      summary:
                        default: ''
                        description: 'Their numbers by state and by zone: `98 serving, 2 starting; 50 in a, 50 in b`.'
                        type: string
                    type: object
                  reason:
                    default: ''
                    description: The reason of the most urgent condition; `AtRest` if all is well.
                    type: string
                  sites:
                    description: The state, the lag and the last contact of each site.
                    nullable: true
                    type: string
                  version:
                    default: ''
                    description: |-
                      The version of the members that serve, or served last. During an upgrade there are several,
                      separated by commas.
                    type: string
                  voters:
                    default: ''
                    description: |-
                      Voters that serve, of those that the manifest asks for: `2/3`. It is `?` while the members
                      cannot be observed.
                    type: string
                type: object
              tls:
                description: |-
                  The state of TLS. Not set for an ensemble that is older than this feature and does not use
                  it.
                nullable: true
                properties:
                  byDefault:
                    default: false
                    description: |-
                      True if the servers use TLS among themselves even without `spec.tls`. Decided when the
                      ensemble is created.
                    type: boolean
                  caChange:
                    description: 'The phase of a change of the CA: `TrustingBoth`, `ReplacingCertificates` or `DroppingOld`.'
                    nullable: true
                    type: string
                  certManager:
                    description: True while the ensemble has Certificates of cert-manager.
                    type: boolean
                  certificatesExpireAt:
                    description: When the first of the certificates expires.
                    format: date-time
                    nullable: true
                    type: string
                  clients:
                    default: Plain
                    description: The connections of clients that members are started with.
                    enum:
                    - Plain
                    - AcceptBoth
                    - TlsOnly
                    type: string
                  retired:
                    description: |-
                      Those of the last CAs that were given up. An older copy of a Secret does not bring them
                      back.
                    items:
                      type: string
                    type: array
                  servers:
                    default: Plain
                    description: |-
                      The connections between servers that members are started with. Recorded before any of them
                      is restarted.
                    enum:
                    - Plain
                    - AcceptBoth
                    - DialTls
                    - TlsOnly
                    type: string
                  trusted:
                    description: SHA-256 fingerprints of the trusted CAs.
                    items:
                      type: string
                    type: array
                  waitsForClientsUntil:
                    description: |-
                      The end of the time that clients get to load their Secret. The change of the CA continues
                      then.
                    format: date-time
                    nullable: true
                    type: string
                type: object
              updating:
                description: |-
                  True while members are being restarted for a new release of the operator. Other ensembles
                  wait until all are back.
                type: boolean
              workingTemplate:
                description: |-
                  The image and settings that the members were last ready with, as JSON. While a rollout is
                  stopped, a pod that has to be made again gets these.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: ZooKeeperEnsemble
        type: object
        x-kubernetes-validations:
        - message: the name may have at most 40 characters, because pod names are derived from it
          rule: size(self.metadata.name) <= 40
        - message: the name must consist of lower-case letters, digits and "-", start with a letter and not end with "-", because host names are derived from it
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
        - message: storage.ephemeral of the voters cannot change once they have a place for their data; create a new ensemble instead
          rule: '!(has(oldSelf.status) && has(oldSelf.status.boundStorage) && ''voters'' in oldSelf.status.boundStorage) || (has(self.spec.voters.storage) && has(self.spec.voters.storage.ephemeral) ? self.spec.voters.storage.ephemeral : has(self.spec.storage.ephemeral) ? self.spec.storage.ephemeral : false) == (has(oldSelf.spec.voters.storage) && has(oldSelf.spec.voters.storage.ephemeral) ? oldSelf.spec.voters.storage.ephemeral : has(oldSelf.spec.storage.ephemeral) ? oldSelf.spec.storage.ephemeral : false)'
        - message: storage.ephemeral of the observers cannot change once they have a place for their data; create a new ensemble instead
          rule: '!(has(oldSelf.status) && has(oldSelf.status.boundStorage) && ''observers'' in oldSelf.status.boundStorage) || (has(self.spec.observers.storage) && has(self.spec.observers.storage.ephemeral) ? self.spec.observers.storage.ephemeral : has(self.spec.storage.ephemeral) ? self.spec.storage.ephemeral : false) == (has(oldSelf.spec.observers.storage) && has(oldSelf.spec.observers.storage.ephemeral) ? oldSelf.spec.observers.storage.ephemeral : has(oldSelf.spec.storage.ephemeral) ? oldSelf.spec.storage.ephemeral : false)'
    served: true
    storage: false
    subresources:
      scale:
        labelSelectorPath: .status.observersSelector
        specReplicasPath: .spec.observers.replicas
        statusReplicasPath: .status.observersReplicas
      status: {}
