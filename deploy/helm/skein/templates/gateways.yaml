{{- if .Values.gateways.replicas }}
{{- $part := dict "root" . "name" "gateway" "own" .Values.gateways "stopSeconds" 45 }}
{{- $_ := set $part "env" (dict "SKEIN_URL" (printf "%s-master:7420" (include "skein.name" .)) "SKEIN_LISTEN" "all") }}
{{- $_ = set $part "secrets" (list "SKEIN_GATEWAY_TOKEN") }}
{{- include "skein.deployment" $part }}
          ports:
            - { name: calls, containerPort: 7480 }
          readinessProbe:
            httpGet: { path: /.skein/ready, port: calls }
            periodSeconds: 2
            timeoutSeconds: 2
---
apiVersion: v1
kind: Service
{{ include "skein.metadata" $part }}
spec:
  selector: {{- include "skein.labels" $part | nindent 4 }}
  ports:
    - { name: calls, port: 7480, targetPort: calls }
---
{{ include "skein.budget" $part }}
{{- end }}
