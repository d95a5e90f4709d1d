{{- /* The rules are the plain files in files/rules. This template only applies the user's settings to them. */ -}}
{{- with $values := .Values.monitoring.prometheusRule }}
{{- if include "operator.hasRules" $ }}
{{- $threshold := "([<>]=?) [0-9.]+$" }}
{{- $alerts := .alerts | default dict }}
{{- $unknown := deepCopy $alerts }}
{{- $groups := list }}
{{- range $path, $_ := $.Files.Glob (ternary "files/rules/*.yaml" "files/{rules,notices}/*.yaml" (not .plannedLeaderChanges)) }}
  {{- range $group := ($.Files.Get $path | fromYaml).groups }}
    {{- $rules := list }}
    {{- range $rule := $group.rules }}
      {{- $own := dict }}
      {{- if $rule.alert }}
        {{- $own = get $alerts $rule.alert | default dict }}
        {{- $_ := unset $unknown $rule.alert }}
        {{- $_ := mergeOverwrite $rule.labels $values.alertLabels (pick $own "severity") }}
        {{- $_ := mergeOverwrite $rule (pick $own "for") }}
        {{- $_ := set $rule.annotations "runbook_url" (printf "%s/%s.md" (trimSuffix "/" $values.runbookUrl) $rule.alert) }}
        {{- if hasKey $own "threshold" }}
          {{- if not (regexMatch $threshold $rule.expr) }}
            {{- fail (printf "monitoring.prometheusRule.alerts: %s has no threshold" $rule.alert) }}
          {{- end }}
          {{- $_ := set $rule "expr" (regexReplaceAll $threshold $rule.expr (printf "${1} %v" $own.threshold)) }}
        {{- end }}
      {{- end }}
      {{- if dig "enabled" true $own }}
        {{- $rules = append $rules $rule }}
      {{- end }}
    {{- end }}
    {{- if $rules }}
      {{- $groups = append $groups (set $group "rules" $rules) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if .exportedNamespace }}
  {{- /* A recording rule copies each of the operator's metrics with the right label, and all other rules read the copies. */}}
  {{- $text := toYaml $groups }}
  {{- $copies := list }}
  {{- range regexFindAll "zookeeper_operator_[a-z_]+" $text -1 | uniq | sortAlpha }}
    {{- $expr := printf `label_replace(%s, "namespace", "$1", "exported_namespace", "(.+)")` . }}
    {{- $copies = append $copies (dict "record" (printf "exported:%s" .) "expr" (printf "max without (exported_namespace) (%s)" $expr)) }}
  {{- end }}
  {{- $groups = $text | replace "zookeeper_operator_" "exported:zookeeper_operator_" | fromYamlArray }}
  {{- $groups = prepend $groups (dict "name" "zookeeper-namespaces" "interval" "10s" "rules" $copies) }}
{{- end }}
{{- with $unknown }}
  {{- fail (printf "monitoring.prometheusRule.alerts: there is no alert %s" (keys . | sortAlpha | join ", ")) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "operator.monitoringMetadata" (dict "root" $ "labels" .labels) | nindent 2 }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- end }}
