# An application with the proxy as a sidecar, for the Helm release `db` in the namespace `prod`. See docs/run/proxy.md
# It needs Kubernetes 1.29 or later, where native sidecars are enabled by default.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  selector:
    matchLabels: { app: app }
  template:
    metadata:
      labels: { app: app }
    spec:
      # The proxy gets what the application leaves of this time, and needs at most 10 s.
      terminationGracePeriodSeconds: 45
      initContainers:
        - name: proxy
          image: registry.example/sherd:0.11.0
          # This makes it a sidecar, which starts before the application and stops after it.
          restartPolicy: Always
          # Clients connect to 127.0.0.1:6379. Probes arrive at the pod's address; with IPv6, use "[::]:7081".
          args: [proxy, --http-listen, "0.0.0.0:7081", --log-format, json]
          env:
            - name: SHERD_URL
              value: "rediss://db-sherd-0.db-sherd-nodes.prod.svc.cluster.local,\
                db-sherd-1.db-sherd-nodes.prod.svc.cluster.local,\
                db-sherd-2.db-sherd-nodes.prod.svc.cluster.local"
            - { name: SHERD_CLIENT_CA, value: /etc/sherd-ca/ca.crt }
            # The proxy uses this password for its own probes. The application still has to log in.
            - name: SHERD_PASSWORD
              valueFrom:
                secretKeyRef: { name: db-password, key: password }
          # The application starts when a node serves. The restart for liveness does not depend on the cluster.
          startupProbe:
            httpGet: { path: /readyz, port: 7081 }
            periodSeconds: 1
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: 7081 }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 50m, memory: 128Mi }
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: sherd-ca, mountPath: /etc/sherd-ca, readOnly: true }
      containers:
        - name: app
          image: registry.example/app
          env:
            - name: REDIS_PASSWORD
              valueFrom:
                secretKeyRef: { name: db-password, key: password }
            - { name: REDIS_URL, value: "redis://:$(REDIS_PASSWORD)@127.0.0.1:6379" }
      volumes:
        # Only the CA is mounted, because this Secret also has the nodes' key.
        - name: sherd-ca
          secret:
            secretName: db-tls
            items: [{ key: ca.crt, path: ca.crt }]
