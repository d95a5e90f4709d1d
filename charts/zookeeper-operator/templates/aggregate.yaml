{{- if .Values.rbac.aggregate }}
{{- $name := include "operator.fullname" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "operator.clusterMetadata" (dict "root" . "name" (printf "%s-view" $name) "labels" (dict
    "rbac.authorization.k8s.io/aggregate-to-view" "true" "rbac.authorization.k8s.io/aggregate-to-edit" "true"
    "rbac.authorization.k8s.io/aggregate-to-admin" "true")) | nindent 2 }}
rules:
  - apiGroups: [zookeeper.ensemble.dev]
    resources: [zookeeperensembles, zookeeperensembles/status, zookeeperensembles/scale, zookeeperaccesses, zookeeperaccesses/status]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "operator.clusterMetadata" (dict "root" . "name" (printf "%s-edit" $name) "labels" (dict
    "rbac.authorization.k8s.io/aggregate-to-edit" "true" "rbac.authorization.k8s.io/aggregate-to-admin" "true")) | nindent 2 }}
rules:
  - apiGroups: [zookeeper.ensemble.dev]
    resources: [zookeeperensembles, zookeeperaccesses]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [zookeeper.ensemble.dev]
    resources: [zookeeperensembles/scale]
    verbs: [update, patch]
{{- end }}
