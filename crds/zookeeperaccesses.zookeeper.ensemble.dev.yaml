apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zookeeperaccesses.zookeeper.ensemble.dev
spec:
  group: zookeeper.ensemble.dev
  names:
    categories:
    - zookeeper
    kind: ZooKeeperAccess
    plural: zookeeperaccesses
    shortNames:
    - zka
    singular: zookeeperaccess
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[0].status
      name: Ready
      type: string
    - jsonPath: .spec.ensemble.name
      name: Ensemble
      type: string
    - jsonPath: .status.path
      name: Path
      type: string
    - jsonPath: .status.secretName
      name: Secret
      type: string
    - jsonPath: .status.conditions[0].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ZooKeeperAccessSpec via `CustomResource`
        properties:
          spec:
            description: |-
              An application's place in an ensemble: the subtree `/NAMESPACE/NAME`, an identity, a quota, and
              a Secret to connect with.
            properties:
              ensemble:
                description: The ensemble. Its `spec.access` must allow this namespace.
                properties:
                  name:
                    description: Its name.
                    maxLength: 63
                    pattern: ^[a-z0-9][-a-z0-9]*$
                    type: string
                  namespace:
                    description: Its namespace. Defaults to that of the access.
                    maxLength: 63
                    nullable: true
                    pattern: ^[a-z0-9][-a-z0-9]*$
                    type: string
                required:
                - name
                type: object
              identity:
                description: A proof of identity.
                enum:
                - Certificate
                - Password
                nullable: true
                type: string
              quota:
                default: {}
                description: Limits of the subtree. The ensemble's `spec.access.maxQuota` caps them.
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
              secretName:
                description: Name of the Secret that the operator writes in this namespace. Defaults to `NAME-zookeeper`.
                maxLength: 253
                nullable: true
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              whenDeleted:
                default: Retain
                description: Retain or delete the subtree when this object is deleted.
                enum:
                - Retain
                - Delete
                type: string
            required:
            - ensemble
            type: object
          status:
            description: The state of an access.
            nullable: true
            properties:
              conditions:
                default: []
                description: The only condition is `Ready`. If it is false, its message says what to do.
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
              identity:
                description: The identity that was handed out, as `scheme:name`.
                nullable: true
                type: string
              path:
                description: The subtree.
                nullable: true
                type: string
              quota:
                description: The limits in force.
                nullable: true
                properties:
                  bytes:
                    description: Bytes of data.
                    format: int64
                    nullable: true
                    type: integer
                  nodes:
                    description: Number of nodes.
                    format: int64
                    nullable: true
                    type: integer
                type: object
              secretName:
                description: The Secret.
                nullable: true
                type: string
              usage:
                description: How much of them the subtree takes. It is read about once a minute.
                nullable: true
                properties:
                  bytes:
                    description: Bytes of data.
                    format: int64
                    nullable: true
                    type: integer
                  nodes:
                    description: Number of nodes.
                    format: int64
                    nullable: true
                    type: integer
                type: object
            type: object
        required:
        - spec
        title: ZooKeeperAccess
        type: object
        x-kubernetes-validations:
        - message: the name may have at most 63 characters, because it is part of a certificate
          rule: size(self.metadata.name) <= 63
        - message: spec.ensemble cannot change, because the data would stay behind; create another access
          rule: self.spec.ensemble == oldSelf.spec.ensemble
    served: true
    storage: true
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[0].status
      name: Ready
      type: string
    - jsonPath: .spec.ensemble.name
      name: Ensemble
      type: string
    - jsonPath: .status.path
      name: Path
      type: string
    - jsonPath: .status.secretName
      name: Secret
      type: string
    - jsonPath: .status.conditions[0].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ZooKeeperAccessSpec via `CustomResource`
        properties:
          spec:
            description: |-
              An application's place in an ensemble: the subtree `/NAMESPACE/NAME`, an identity, a quota, and
              a Secret to connect with.
            properties:
              ensemble:
                description: The ensemble. Its `spec.access` must allow this namespace.
                properties:
                  name:
                    description: Its name.
                    maxLength: 63
                    pattern: ^[a-z0-9][-a-z0-9]*$
                    type: string
                  namespace:
                    description: Its namespace. Defaults to that of the access.
                    maxLength: 63
                    nullable: true
                    pattern: ^[a-z0-9][-a-z0-9]*$
                    type: string
                required:
                - name
                type: object
              identity:
                description: A proof of identity.
                enum:
                - Certificate
                - Password
                nullable: true
                type: string
              quota:
                default: {}
                description: Limits of the subtree. The ensemble's `spec.access.maxQuota` caps them.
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
              secretName:
                description: Name of the Secret that the operator writes in this namespace. Defaults to `NAME-zookeeper`.
                maxLength: 253
                nullable: true
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              whenDeleted:
                default: Retain
                description: Retain or delete the subtree when this object is deleted.
                enum:
                - Retain
                - Delete
                type: string
            required:
            - ensemble
            type: object
          status:
            description: The state of an access.
            nullable: true
            properties:
              conditions:
                default: []
                description: The only condition is `Ready`. If it is false, its message says what to do.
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
              identity:
                description: The identity that was handed out, as `scheme:name`.
                nullable: true
                type: string
              path:
                description: The subtree.
                nullable: true
                type: string
              quota:
                description: The limits in force.
                nullable: true
                properties:
                  bytes:
                    description: Bytes of data.
                    format: int64
                    nullable: true
                    type: integer
                  nodes:
                    description: Number of nodes.
                    format: int64
                    nullable: true
                    type: integer
                type: object
              secretName:
                description: The Secret.
                nullable: true
                type: string
              usage:
                description: How much of them the subtree takes. It is read about once a minute.
                nullable: true
                properties:
                  bytes:
                    description: Bytes of data.
                    format: int64
                    nullable: true
                    type: integer
                  nodes:
                    description: Number of nodes.
                    format: int64
                    nullable: true
                    type: integer
                type: object
            type: object
        required:
        - spec
        title: ZooKeeperAccess
        type: object
        x-kubernetes-validations:
        - message: the name may have at most 63 characters, because it is part of a certificate
          rule: size(self.metadata.name) <= 63
        - message: spec.ensemble cannot change, because the data would stay behind; create another access
          rule: self.spec.ensemble == oldSelf.spec.ensemble
    served: true
    storage: false
    subresources:
      status: {}
