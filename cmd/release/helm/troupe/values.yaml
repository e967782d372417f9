# Number of brokers. With three, the cluster survives the failure of any one broker. New brokers take their share of the
# replicas by themselves if balance.mode is full, as in a new cluster. Before you lower this number, run "troupe cluster
# remove-broker" for each broker that Kubernetes will stop: the ones with the highest pod index. Their volumes remain. If
# you raise the number again, each of these pods sets its old logs aside, and joins as a new broker.
replicaCount: 3

image:
  repository: ghcr.io/troupe-mq/troupe
  # default: the version of the chart
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Settings of all brokers, with Kafka's keys. They win over the other values. Example: {log.retention.hours: 24}
# A value may be a list, or have several lines. A backslash has the same meaning as in a server.properties, so write it twice.
# $(POD_NAME), $(POD_INDEX) and $(HOST_IP) stand for the name and the index of each pod, and for the address of its machine.
# If you set listeners, each pod advertises its own name for them. The listener on port 9094 is the one for externalAccess.
config: {}
# Variables of the container, for example for passwords from secrets. They win over config.
extraEnvVars: []
extraVolumes: []
extraVolumeMounts: []
# Whether a pod with the new image checks the settings before an upgrade or a rollback changes anything, and at the installation.
# That pod has the variables, secrets and volumes of a broker. Turn it off if a sidecar supplies files, or for an upgrade that creates
# a secret itself.
checkSettings: true

# Encryption for clients and for the console.
tls:
  # A secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. For a release "troupe" in the namespace NS, the certificate
  # needs the names troupe.NS.svc.cluster.local and *.troupe-headless.NS.svc.cluster.local, and the hosts of externalAccess.
  existingSecret: ""
  # With "required", clients and visitors of the console need a certificate that ca.crt has signed. Also: none, requested.
  clientAuth: none

# Logins with SCRAM, and permissions.
auth:
  # A secret with the key "password". A new cluster begins with this user, who may do everything and adds the other users.
  existingSecret: ""
  user: admin

# Protection of the connections between brokers. Set both secrets before the first start.
interBroker:
  # A secret with tls.crt, tls.key and ca.crt. The certificate must be for servers and for clients. Every certificate that ca.crt has
  # signed can join the cluster, so do not use the authority of your clients.
  existingSecret: ""
  # A secret with the key "keys", which has the output of "openssl rand -base64 32". Brokers cannot write to it, so "troupe cluster
  # rotate-gossip-key" does not work.
  gossipSecret: ""

# The console and the metrics, on the admin port.
console:
  # Whether the port uses the certificate in tls.existingSecret, if there is one. The console accepts passwords only with TLS.
  tls: true
  # Host names by which browsers reach the console, for example that of an ingress. If you list any, the console refuses all others
  # except localhost, IP addresses and the names of the service.
  allowedHosts: []

# The built-in schema registry. It has the certificate of tls, and the users of auth. It accepts passwords only with TLS, unless config
# has schema.registry.login.cleartext.
schemaRegistry:
  enabled: false

persistence:
  # Without persistence, a broker loses its records when its pod is deleted, and copies them from the other replicas. That needs
  # three brokers or more, and topics with three replicas.
  enabled: true
  size: 8Gi
  # default: the standard class of the cluster
  storageClass: ""
  accessModes: [ReadWriteOnce]

resources:
  requests:
    cpu: 250m
    memory: 512Mi
  limits:
    memory: 2Gi

service:
  type: ClusterIP
  ports:
    client: 9092
    admin: 9644
    registry: 8081
  annotations: {}

# Access for clients outside of Kubernetes. Each broker gets a service of its own.
externalAccess:
  enabled: false
  # NodePort, or LoadBalancer
  type: NodePort
  # For NodePort: the port of a broker is this number followed by the index of its pod: 32090, 32091, ... So there can be at most ten
  # brokers.
  nodePortPrefix: 3209
  # The name by which clients reach a broker. $(POD_INDEX) stands for the index of its pod, and $(HOST_IP) for the address of its machine.
  # For LoadBalancer, set a name such as broker-$(POD_INDEX).example.com, and let it point to the address of the service.
  host: $(HOST_IP)
  annotations: {}

metrics:
  # Whether the metrics need a login, as the console does. It needs auth and tls.
  login: false
  serviceMonitor:
    # Needs the Prometheus operator.
    enabled: false
    interval: 30s
    labels: {}
    # The fields of the same names in a ServiceMonitor. Set basicAuth for metrics.login, and tlsConfig with a certificate for
    # tls.clientAuth. By default, Prometheus trusts ca.crt in tls.existingSecret.
    basicAuth: {}
    tlsConfig: {}

pdb:
  create: true

serviceAccount:
  create: true
  name: ""
  annotations: {}

clusterDomain: cluster.local
# A stop takes longer with more partitions. A broker whose stop hangs ends by itself, and does not use up this time.
terminationGracePeriodSeconds: 600
# default: the user 65532, or on OpenShift the user that OpenShift assigns
podSecurityContext: {}
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
# default: spread the brokers over machines and zones
topologySpreadConstraints: []
priorityClassName: ""
