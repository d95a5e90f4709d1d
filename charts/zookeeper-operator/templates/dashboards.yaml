{{- with $values := .Values.monitoring.dashboards }}
{{- if .enabled }}
{{- range $path, $_ := $.Files.Glob "files/dashboards/*.json" }}
{{- $name := printf "%s-dashboard-%s" (include "operator.fullname" $) (base $path | trimSuffix ".json") }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "operator.metadata" (dict "root" $ "name" $name "namespace" $values.namespace "labels" $values.labels "annotations" $values.annotations) | nindent 2 }}
data:
  zookeeper-{{ base $path }}: |
    {{- $.Files.Get $path | trim | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
