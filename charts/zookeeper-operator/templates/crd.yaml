{{- if .Values.crds.install }}
{{- range $file := list "files/crd.yaml" "files/crd-access.yaml" }}
{{- $crd := $.Files.Get $file | fromYaml }}
{{- $annotations := mergeOverwrite (dict) $.Values.commonAnnotations $.Values.crds.annotations }}
{{- if $.Values.crds.keep }}
{{- $_ := set $annotations "helm.sh/resource-policy" "keep" }}
{{- end }}
{{- $_ := set $crd.metadata "annotations" $annotations }}
{{- $_ := set $crd.metadata "labels" (include "operator.labels" $ | fromYaml) }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
