# Three nodes, all of them issuers. Validated against Kubernetes' schemas, but never run in a cluster.
# Set `image` to your build of packaging/Dockerfile. The first pod founds the cluster, and the others wait for a token:
#   kubectl apply -f kubernetes.yaml && kubectl wait --for=condition=Ready pod/patina-0 --timeout=5m
#   kubectl exec patina-0 -- patina join-token create --issuer --uses 2 |
#     kubectl create secret generic patina-join --from-file=token=/dev/stdin
# Put a new token into the secret before you add pods or replace a volume. Never delete it: without it, a patina-0
# with an empty volume founds another cluster.
apiVersion: v1
kind: Service
metadata: { name: patina-peers }
spec:
  clusterIP: None
  # Nodes become ready by finding each other.
  publishNotReadyAddresses: true
  selector: { app: patina }
  ports:
    - { name: gossip-tcp, port: 8787, protocol: TCP }
    - { name: gossip-udp, port: 8787, protocol: UDP }
---
# Clients need a token that all pods know: put the [[api.tokens]] of `patina token create` into the secret
# patina-config, as config.toml. They replace each pod's own admin token.
apiVersion: v1
kind: Service
metadata: { name: patina }
spec:
  selector: { app: patina }
  # A client that stays with one node reads its own writes.
  sessionAffinity: ClientIP
  ports: [{ name: api, port: 8080 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: patina }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: patina } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: patina }
spec:
  serviceName: patina-peers
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: patina } }
  template:
    metadata: { labels: { app: patina } }
    spec:
      # A stopping node takes up to 25 s to hand over its writes.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: patina } }
      containers:
        - name: patina
          image: example.invalid/patina
          command:
            - sh
            - -ec
            - |
              if [ -f /etc/patina/config.toml ]; then set -- -c /etc/patina/config.toml; fi
              until [ -f patina.toml ] || [ -f /join/token ]; do
                if [ "$HOSTNAME" = patina-0 ]; then exec patina agent --init "$@"; fi
                sleep 2
              done
              exec patina agent --join patina-peers --token-file /join/token "$@"
          env:
            - { name: PATINA__API__ADDR, value: "0.0.0.0:8080" }
            - { name: SQLITE_TMPDIR, value: /var/lib/patina }
          ports: [{ name: api, containerPort: 8080 }]
          startupProbe:
            { httpGet: { path: /livez, port: api }, periodSeconds: 2, failureThreshold: 300 }
          # The API is closed while a node installs a snapshot.
          livenessProbe:
            { httpGet: { path: /livez, port: api }, timeoutSeconds: 5, failureThreshold: 30 }
          readinessProbe:
            { httpGet: { path: /readyz, port: api }, timeoutSeconds: 3, periodSeconds: 5 }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/patina }
            - { name: tmp, mountPath: /tmp }
            - { name: join, mountPath: /join, readOnly: true }
            - { name: config, mountPath: /etc/patina, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: join, secret: { secretName: patina-join, optional: true } }
        - { name: config, secret: { secretName: patina-config, optional: true } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
