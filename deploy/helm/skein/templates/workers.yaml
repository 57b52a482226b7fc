{{- $own := .Values.workers }}
{{- if not (regexMatch "^[0-9]+$" (toString $own.graceSeconds)) }}
{{- fail "Set workers.graceSeconds to a number of seconds without a unit, such as 30." }}
{{- end }}
{{- $args := list "--pool" $own.pool "--cpus" $own.cpus "--memory" $own.memory }}
{{- with $own.healthPort }}{{ $args = concat $args (list "--health-port" .) }}{{ end }}
{{- with $own.app }}{{ $args = concat $args (list "--app" .) }}{{ end }}
{{- range $name, $n := $own.amounts }}{{ $args = concat $args (list "--amount" (printf "%s=%v" $name $n)) }}{{ end }}
{{- range $kind, $names := $own.devices }}{{ $args = concat $args (list "--device" (printf "%s=%s" $kind (join "," $names))) }}{{ end }}
{{- range $name, $value := $own.labels }}{{ $args = concat $args (list "--label" (printf "%s=%v" $name $value)) }}{{ end }}
{{- $part := dict "root" . "name" "worker" "own" $own "args" $args "isScaled" .Values.keda.enabled }}
{{- $_ := set $part "stopSeconds" (add $own.graceSeconds 15) }}
{{- $_ = set $part "env" (dict "SKEIN_URL" (printf "%s-master:7420" (include "skein.name" .)) "SKEIN_GRACE" (printf "%vs" $own.graceSeconds)) }}
{{- /* A replacement has another id, so no volume brings a pod's blobs back. */}}
{{- $_ = set $part "defaultEnv" (dict "SKEIN_DISK" "temporary") }}
{{- $_ = set $part "secrets" (list "SKEIN_WORKER_TOKEN") }}
{{- include "skein.deployment" $part }}
          ports:
            - { name: data, containerPort: 7421 }
          {{- with $own.healthPort }}
            - { name: health, containerPort: {{ . }} }
          # A worker that no leader has registered must not replace one that works.
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 2
            timeoutSeconds: 2
          {{- end }}
---
{{ include "skein.budget" $part }}
