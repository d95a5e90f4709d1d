{{- $solr := .Values.solr | default dict }}
{{- if and $solr.enabled .Values.rbac.create }}
{{- $name := printf "%s-solr" (include "operator.fullname" .) }}
{{- range $namespace := .Values.watchNamespaces | default (list "") }}
{{- $kind := ternary "ClusterRole" "Role" (empty $namespace) }}
{{- $metadata := include (ternary "operator.clusterMetadata" "operator.metadata" (empty $namespace)) (dict "root" $ "name" $name "namespace" $namespace) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- $metadata | nindent 2 }}
rules:
  {{- toYaml ($.Files.Get "files/rbac.yaml" | fromYaml).solr | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
  {{- include "operator.subjects" $ | nindent 2 }}
{{- end }}
{{- end }}
{{- if $solr.installCrd }}
---
# It keeps unknown fields: Solr's operator would write a dropped one again and again.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zookeeperclusters.zookeeper.pravega.io
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    {{- toYaml (mergeOverwrite (dict) .Values.commonAnnotations .Values.crds.annotations (dict "helm.sh/resource-policy" "keep")) | nindent 4 }}
spec:
  group: zookeeper.pravega.io
  names: {kind: ZookeeperCluster, plural: zookeeperclusters, singular: zookeepercluster}
  scope: Namespaced
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
      additionalPrinterColumns:
        - {name: Replicas, type: integer, jsonPath: .spec.replicas}
        - {name: Ready, type: integer, jsonPath: .status.readyReplicas}
        - {name: Reason, type: string, jsonPath: ".status.conditions[0].reason"}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
{{- end }}
