{{- $part := dict "root" . "name" "master" "own" .Values.masters "stopSeconds" 30 }}
{{- $_ := set $part "env" (dict "SKEIN_LISTEN" "all" "SKEIN_PROXY_PORT" "7430") }}
{{- $_ = set $part "defaultEnv" (dict "MALLOC_ARENA_MAX" "2" "SKEIN_DISK" "temporary") }}
{{- /* A pod does not start without a key that is named. Without SKEIN_JOURNAL, it would keep a journal on its emptyDir. */}}
{{- $_ = set $part "secrets" (list "SKEIN_JOURNAL" "SKEIN_TOKEN" "SKEIN_KEY" "SKEIN_WORKER_TOKEN" "SKEIN_GATEWAY_TOKEN") }}
{{- if .Values.masters.database }}
{{- $_ = set $part "args" (list "--database") }}
{{- $_ = set $part "secrets" (list "DATABASE_URL") }}
{{- end }}
{{- $_ = set $part "envFrom" (list (dict "secretRef" (dict "name" .Values.existingSecret))) }}
{{- /* Without a limit, a master would size its backlog by the node's memory and be evicted. A small request is not a usable size. */}}
{{- $resources := .Values.masters.resources | default dict }}
{{- $request := dig "requests" "memory" "" $resources | toString }}
{{- if and (not (dig "limits" "memory" "" $resources)) (regexMatch `^([1-9][0-9.]*G|([5-9][0-9]{2}|[0-9]{4,})M)i?$` $request) }}
{{- $_ = set $part.defaultEnv "SKEIN_MASTER_MEMORY" (printf "%sB" $request) }}
{{- end }}
{{- with .Values.masters.cluster }}
{{- $_ = set $part.defaultEnv "SKEIN_CLUSTER" (toString .) }}
{{- end }}
{{- with .Values.masters.featureLevel }}
{{- $_ = set $part.defaultEnv "SKEIN_FEATURE_LEVEL" (toString .) }}
{{- end }}
{{- include "skein.deployment" $part }}
          ports:
            - { name: tls, containerPort: 7420 }
            - { name: http, containerPort: 7430 }
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            # Loading a large snapshot keeps a master from answering for a while.
            failureThreshold: 12
          # With /leaderz, a new pod would never be ready, and a rolling update would never end.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
---
apiVersion: v1
kind: Service
{{ include "skein.metadata" $part }}
spec:
  selector: {{- include "skein.labels" $part | nindent 4 }}
  ports:
    - { name: tls, port: 7420, targetPort: tls }
    - { name: http, port: 7430, targetPort: http }
---
{{ include "skein.budget" $part }}
