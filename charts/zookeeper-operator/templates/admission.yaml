{{- /* CEL: true if `name` and the given lower-case text differ in one place only, which is `width` characters wide. */ -}}
{{- define "operator.isNear" -}}
name.size() - {{ . }}.size() in [-1, 0, 1] && {{ until 48 | toJson }}.exists(at, at + width <= {{ . }}.size() &&
name.lowerAscii().startsWith({{ . }}.substring(0, at)) && name.lowerAscii().endsWith({{ . }}.substring(at + width)))
{{- end -}}
{{- if and (dig "enabled" true (.Values.admissionPolicy | default dict)) (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
{{- $keys := .Files.Get "files/keys.yaml" | fromYaml }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "operator.clusterMetadata" (dict "root" .) | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [zookeeper.ensemble.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [zookeeperensembles]
  # Only changes of the spec are checked: an ensemble that was invalid before can still be labelled and deleted.
  matchConditions:
    - name: other-spec
      expression: oldObject == null || object.spec != oldObject.spec
  variables:
    - name: known
      expression: {{ toJson $keys.known | quote }}
    - name: families
      expression: {{ toJson $keys.families | quote }}
    - name: owned
      expression: {{ toJson $keys.owned | quote }}
    - name: missing
      expression: {{ toJson $keys.missing | quote }}
    # Paths of the keys that are new or have another value. An earlier release may have accepted more.
    - name: given
      expression: >-
        {{- range $at, $part := list "" ".voters" ".observers" }}
        {{- $config := printf "spec%s.?config.orValue({})" (replace "." ".?" $part) }}
        {{ if $at }}+ {{ end }}object.{{ $config }}.filter(key, oldObject == null || !(key in oldObject.{{ $config }}) ||
        oldObject.{{ $config }}[key] != object.{{ $config }}[key]).map(key,
        'spec{{ $part }}.config.' + key)
        {{- end }}
    # Paths of the invalid keys, for example spec.config.tickTme. A family admits unknown keys, unless they look like typos.
    - name: wrong
      expression: >-
        variables.given.filter(path, [path.substring(path.indexOf('.config.') + 8)]
        .map(written, written.startsWith('zookeeper.') ? written.substring(10) : written).exists(key,
        !key.matches('^[A-Za-z0-9._-]*$') ||
        variables.owned.exists(own, key == own || own.endsWith('.') && key.startsWith(own)) ||
        variables.missing.exists(family, key.startsWith(family)) ||
        !(key in variables.known) && !{{ toJson $keys.open }}.exists(family, key.startsWith(family)) &&
        variables.families.all(family, !key.startsWith(family) ||
        variables.known.exists(name, name.startsWith(family) && [2].exists(width,
        {{- include "operator.isNear" "key.lowerAscii()" | nindent 8 }})))))
    - name: key
      expression: >-
        [variables.wrong[0].substring(variables.wrong[0].indexOf('.config.') + 8)]
        .map(written, written.startsWith('zookeeper.') ? written.substring(10) : written)[0]
    - name: owner
      expression: >-
        variables.owned.filter(own, variables.key == own || own.endsWith('.') && variables.key.startsWith(own))
    - name: lacking
      expression: variables.missing.filter(family, variables.key.startsWith(family))
    - name: typed
      expression: variables.key.lowerAscii()
    # Lists of the keys that may have been meant, the nearest first. CEL cannot compute the operator's edit distance, so these
    # are the keys that differ in one place, which is up to two characters wide.
    - name: near
      expression: >-
        [0, 1, 2].map(width, variables.known.filter(name,
        {{- include "operator.isNear" "variables.typed" | nindent 8 }}))
        .filter(names, names.size() > 0)
    - name: overrides
      expression: >-
        [object.spec.?pod.?overrides, object.spec.?voters.?pod.?overrides, object.spec.?observers.?pod.?overrides]
    - name: overridesBefore
      expression: >-
        oldObject == null ? [optional.none(), optional.none(), optional.none()] :
        [oldObject.spec.?pod.?overrides, oldObject.spec.?voters.?pod.?overrides, oldObject.spec.?observers.?pod.?overrides]
    # Even without keys, a URL is read with the rights of the node.
    {{- range $name, $object := dict "bucket" "object" "bucketBefore" "oldObject" }}
    - name: {{ $name }}
      expression: >-
        {{ $object }} == null ? ['', '', '', '', '', '', '', ''] : [
        {{- range $at, $field := list "backup.?url" "backup.?envFrom" "backup.?serviceAccountName" "backup.?ca.?secretName" "restore.?url" "restore.?envFrom" "restore.?serviceAccountName" "restore.?ca.?secretName" }}
        {{ if $at }}, {{ end }}string({{ $object }}.spec.?{{ $field }}.orValue(''))
        {{- end }}]
    {{- end }}
  validations:
    - expression: >-
        !has(object.spec.takeOver) || oldObject != null && oldObject.spec.?takeOver == object.spec.?takeOver ||
        authorizer.group('apps').resource('statefulsets').subresource('scale').namespace(object.metadata.namespace).check('patch').allowed()
      reason: Forbidden
      message: "takeOver: only users who may scale StatefulSets in this namespace may change it"
    - expression: >-
        !has(object.spec.aliases) || oldObject != null && oldObject.spec.?aliases == object.spec.?aliases ||
        authorizer.group('').resource('services').namespace(object.metadata.namespace).check('patch').allowed()
      reason: Forbidden
      message: "aliases: only users who may change Services in this namespace may change them"
    - expression: variables.wrong.size() == 0
      reason: Invalid
      messageExpression: >-
        variables.wrong[0] + ': ' + (variables.owner.size() > 0 ?
        'managed by the operator, because ' + variables.owned[variables.owner[0]] + '; remove it' :
        !variables.key.matches('^[A-Za-z0-9._-]*$') ? 'keys of zoo.cfg consist of letters, digits, ".", "_" and "-"' :
        variables.lacking.size() > 0 ?
        'the operator does not support ' + variables.missing[variables.lacking[0]] + '; remove it' :
        variables.near.size() > 0 ? 'zoo.cfg has no such key; did you mean "' + variables.near[0][0] + '"?' :
        'zoo.cfg has no such key')
    - expression: >-
        variables.overrides == variables.overridesBefore ||
        authorizer.group('').resource('pods').namespace(object.metadata.namespace).check('create').allowed()
      reason: Forbidden
      message: "pod.overrides: only users who may create pods in this namespace may change them"
    - expression: >-
        variables.bucket == variables.bucketBefore ||
        authorizer.group('').resource('pods').namespace(object.metadata.namespace).check('create').allowed()
      reason: Forbidden
      message: "url, envFrom, serviceAccountName and ca.secretName of backup and restore: only users who may create pods in this namespace may change them"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  {{- include "operator.clusterMetadata" (dict "root" .) | nindent 2 }}
spec:
  policyName: {{ include "operator.fullname" . }}
  validationActions: [Deny]
{{- end }}
