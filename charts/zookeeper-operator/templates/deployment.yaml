{{- $name := include "operator.fullname" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "operator.metadata" (dict "root" .) | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "operator.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector := include "operator.selector" . | fromYaml }}
        {{- /* Flux gives a chart from Git a new version with each commit, which is no reason for new pods. */}}
        {{- $labels := omit (include "operator.labels" . | fromYaml) "helm.sh/chart" }}
        {{- toYaml (mergeOverwrite $labels .Values.podLabels $selector) | nindent 8 }}
      {{- with mergeOverwrite (dict) .Values.commonAnnotations .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "operator.serviceAccountName" . }}
      automountServiceAccountToken: true
      # Time to finish the running passes and release the lease.
      terminationGracePeriodSeconds: 60
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext:
        {{- include "operator.podSecurityContext" $ | nindent 8 }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "operator.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - run
            {{- range .Values.watchNamespaces }}
            - {{ printf "--namespace=%s" . | quote }}
            {{- end }}
            - {{ printf "--node-image=%s" (include "operator.nodeImage" .) | quote }}
            {{- with .Values.clusterDomain }}
            - {{ printf "--cluster-domain=%s" . | quote }}
            {{- end }}
            - {{ printf "--http-address=%s:8080" .Values.listenAddress | quote }}
            {{- if dig "page" "public" false .Values.AsMap }}
            - --public-page
            {{- end }}
            - {{ printf "--lease-name=%s" $name | quote }}
            - {{ printf "--concurrency=%d" (int .Values.concurrency) | quote }}
            - {{ printf "--updates-at-once=%d" (int (.Values.updatesAtOnce | default 1)) | quote }}
            {{- if include "operator.clusterSetsUsers" . }}
            - --cluster-sets-users
            {{- end }}
            {{- if (.Values.solr | default dict).enabled }}
            - --solr
            {{- end }}
            {{- if .Values.anyPodOverrides }}
            - --any-pod-overrides
            {{- end }}
            - {{ printf "--log-format=%s" .Values.logFormat | quote }}
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: RUST_LOG
              value: {{ .Values.logLevel | quote }}
            {{- if or .Values.zkeImage (not .Values.nodeImage) }}
            # Not a flag, so that an older image of the operator starts, too.
            - name: ZKE_IMAGE
              value: {{ .Values.zkeImage | default (include "operator.releasedImage" (list . "zookeeper-zke")) | quote }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.securityContext }}
          securityContext:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range $key, $weight := dict "kubernetes.io/hostname" 100 "topology.kubernetes.io/zone" 50 }}
            - weight: {{ $weight }}
              podAffinityTerm:
                topologyKey: {{ $key }}
                labelSelector:
                  matchLabels:
                    {{- include "operator.selector" $ | nindent 20 }}
            {{- end }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
