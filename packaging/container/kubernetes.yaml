# Three gateways that form one cluster. Before `kubectl apply -f kubernetes.yaml`:
#
# 1. Build the image as rollcall:local and load it into your cluster, or set `image` to your registry.
# 2. Set --origin to the site whose pages connect. Browsers on other sites get 403.
# 3. Create two secrets: a certificate for the links, and the key that signs your clients' tokens.
#
#     rollcall-certs certs rollcall
#     kubectl create secret generic rollcall-tls --from-file=tls.crt=certs/rollcall.pem \
#       --from-file=tls.key=certs/rollcall.key --from-file=ca.crt=certs/ca.pem
#     openssl rand -base64 32 >secret && kubectl create secret generic rollcall-tokens --from-file=secret
#
# A cert-manager secret has the same keys; request the usages "server auth" and "client auth". Pods
# load a renewed secret by themselves. Your ingress terminates TLS for browsers. Each pod keeps
# the bans on a volume of the default storage class.
apiVersion: v1
kind: Service
metadata:
  name: rollcall-nodes
spec: # resolves to all pods, also to those that are not ready: they find each other by it
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rollcall}
  ports: [{name: links, port: 4001}]
---
apiVersion: v1
kind: Service
metadata:
  name: rollcall
spec: # for clients: pods that are ready
  selector: {app: rollcall}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rollcall
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: rollcall}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rollcall
spec:
  podSelector: {matchLabels: {app: rollcall}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8080}]
    - ports: [{port: 4001}]
      from: [{podSelector: {matchLabels: {app: rollcall}}}]
    - ports: [{port: 9100}] # no authentication: narrow this to the namespace of your Prometheus
      from: [{namespaceSelector: {}}]
---
apiVersion: apps/v1
kind: StatefulSet # a pod keeps its name, so a restarted node is known to the others
metadata:
  name: rollcall
spec:
  replicas: 3
  serviceName: rollcall-nodes
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: rollcall}}
  template:
    metadata:
      labels: {app: rollcall}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9100"}
    spec:
      enableServiceLinks: false # variables such as ROLLCALL_PORT would look like options
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: rollcall}}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # or each start would open the bans to the group
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: rollcall
          image: rollcall:local
          imagePullPolicy: IfNotPresent
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          args:
            - gateway
            - --name=$(POD_NAME)
            - --cluster-name=rollcall.$(POD_NAMESPACE) # must not change in a rolling update
            - --listen=[$(POD_IP)]:4001 # the brackets suit IPv4 and IPv6
            - --seed=rollcall-nodes:4001
            - --wait-for-dns # even the first pod finds itself under that name
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            - --tls-ca=/tls/ca.crt
            - --tls-any-name # all pods share one certificate
            - --max-connections-per-certificate=8192
            - --http=[::]:8080 # IPv4 and IPv6; write 0.0.0.0 if the kernel has no IPv6
            - --origin=https://app.example.org
            - --insecure-http
            - --jwt-secret-file=/tokens/secret
            - --health=[::]:9100
          ports:
            - {name: links, containerPort: 4001}
            - {name: http, containerPort: 8080}
            - {name: health, containerPort: 9100}
          readinessProbe: # no clients before the node knows who is there, nor while it stops
            httpGet: {path: /ready, port: health}
            periodSeconds: 2
            failureThreshold: 1
          livenessProbe:
            httpGet: {path: /health, port: health}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi} # covers full queues; add to it for many clients or presences
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: # without subPath, which would keep renewed secrets from the pod
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: tokens, mountPath: /tokens, readOnly: true}
            - {name: state, mountPath: /var/lib/rollcall}
      volumes:
        - name: tls
          secret: {secretName: rollcall-tls, defaultMode: 0440}
        - name: tokens
          secret: {secretName: rollcall-tokens, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
