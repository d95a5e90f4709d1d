new:
  metadata:
    generation: 1
  status:
    observedGeneration: -1
quorumless:
  metadata:
    generation: 2
  status:
    conditions:
    - status: 'False'
      type: Ready
    - status: 'True'
      type: Reconciling
    - status: 'False'
      type: Stalled
    - status: 'False'
      type: Available
    - status: 'True'
      type: Degraded
    - status: 'False'
      type: ScaleAllowed
    - status: 'True'
      type: ConfigInSync
    - status: 'True'
      type: QuorumInOneZone
    observedGeneration: 2
    summary:
      health: Down
      reason: NoLeader
ready:
  metadata:
    generation: 2
  status:
    conditions:
    - status: 'True'
      type: Ready
    - status: 'False'
      type: Reconciling
    - status: 'False'
      type: Stalled
    - status: 'True'
      type: Available
    - status: 'False'
      type: Degraded
    - status: 'True'
      type: ScaleAllowed
    - status: 'True'
      type: ConfigInSync
    - status: 'True'
      type: QuorumInOneZone
    observedGeneration: 2
    summary:
      health: Healthy
      reason: AtRest
rolling:
  metadata:
    generation: 2
  status:
    conditions:
    - status: 'False'
      type: Ready
    - status: 'True'
      type: Reconciling
    - status: 'False'
      type: Stalled
    - status: 'True'
      type: Available
    - status: 'True'
      type: Degraded
    - status: 'False'
      type: ScaleAllowed
    - status: 'False'
      type: ConfigInSync
    - status: 'True'
      type: QuorumInOneZone
    observedGeneration: 2
    summary:
      health: Progressing
      reason: Restarting
stalled:
  metadata:
    generation: 2
  status:
    conditions:
    - status: 'False'
      type: Ready
    - status: 'False'
      type: Reconciling
    - status: 'True'
      type: Stalled
    - status: 'True'
      type: Available
    - status: 'True'
      type: Degraded
    - status: 'False'
      type: ScaleAllowed
    - status: 'False'
      type: ConfigInSync
    - status: 'True'
      type: QuorumInOneZone
    observedGeneration: 2
    summary:
      health: Warning
      reason: BadTemplate
suspended:
  metadata:
    generation: 2
  status:
    conditions:
    - status: 'False'
      type: Ready
    - status: 'False'
      type: Reconciling
    - status: 'False'
      type: Stalled
    - status: 'False'
      type: Available
    - status: 'True'
      type: Degraded
    - status: 'False'
      type: ScaleAllowed
    - status: 'False'
      type: ConfigInSync
    observedGeneration: 2
    summary:
      health: Suspended
      reason: Suspended
