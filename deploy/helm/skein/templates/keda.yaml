{{- if .Values.keda.enabled }}
{{- $part := dict "root" . "name" "worker" }}
{{- $own := .Values.workers }}
{{- $query := printf "pool=%s&cpus=%v&memory=%v&max=%v" (urlquery $own.pool) $own.cpus $own.memory .Values.keda.maxReplicas }}
{{- $amounts := deepCopy (default dict $own.amounts) }}
{{- range $kind, $names := $own.devices }}{{ $_ := set $amounts $kind (len (splitList "," (join "," $names))) }}{{ end }}
{{- with $amounts }}{{ $query = printf "%s&amounts=%s" $query (include "skein.pairs" . | urlquery) }}{{ end }}
{{- with $own.labels }}{{ $query = printf "%s&labels=%s" $query (include "skein.pairs" . | urlquery) }}{{ end -}}
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
{{ include "skein.metadata" $part }}
spec:
  secretTargetRef:
    - parameter: token
      name: {{ required "Set keda.existingSecret to a Secret with a viewer's SKEIN_TOKEN. Install without KEDA first, and see the notes." .Values.keda.existingSecret | quote }}
      key: SKEIN_TOKEN
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
{{ include "skein.metadata" $part }}
spec:
  scaleTargetRef:
    name: {{ include "skein.name" . }}-worker
  minReplicaCount: {{ .Values.keda.minReplicas }}
  maxReplicaCount: {{ .Values.keda.maxReplicas }}
  pollingInterval: 5
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # One worker leaves at a time, so that its blobs and replicas can move.
        scaleDown:
          policies:
            - { type: Pods, value: 1, periodSeconds: 60 }
  triggers:
    - type: metrics-api
      metricType: AverageValue
      metadata:
        url: {{ printf "%s/v1/demand?%s" (include "skein.proxyUrl" .) $query | quote }}
        valueLocation: workers
        targetValue: "1"
        authMode: bearer
      authenticationRef:
        name: {{ include "skein.name" . }}-worker
{{- end }}
