# Everything on one machine: a control plane, a node, Redis, MinIO, Ollama, Prometheus and Grafana.
# docs/containers.md explains it. `make up` starts it, `make down` removes it with all data.
#
# The service secrets makes all passwords at the first start. Each service sees only its own.
name: tunemesh

x-tunemesh: &tunemesh
  image: ${TUNEMESH_IMAGE:-localhost/tunemesh}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

x-health: &health
  interval: 5s
  timeout: 10s
  retries: 24

services:
  secrets:
    image: docker.io/library/redis:7
    entrypoint: [sh, /secrets.sh]
    user: root
    network_mode: none
    volumes:
      - ./compose/secrets.sh:/secrets.sh:ro
      - secrets-tunemesh:/secrets/tunemesh
      - secrets-redis:/secrets/redis
      - secrets-minio:/secrets/minio
      - secrets-grafana:/secrets/grafana
      - controlplane:/controlplane

  redis:
    image: docker.io/library/redis:7
    command: [redis-server, /secrets/redis.conf]
    depends_on:
      secrets: {condition: service_completed_successfully}
    volumes:
      - secrets-redis:/secrets:ro
      - redis:/data
    restart: unless-stopped
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "redis-cli ping | grep -E 'PONG|NOAUTH'"]

  minio:
    # The last image of the free edition, which gets no more security fixes: see docs/object-stores.md.
    image: quay.io/minio/minio:RELEASE.2025-09-07T16-13-09Z
    command: [server, /data, --address, ":9000", --console-address, ":9001"]
    environment:
      MINIO_CONFIG_ENV_FILE: /secrets/minio.env
    depends_on:
      secrets: {condition: service_completed_successfully}
    ports:
      - 127.0.0.1:9000:9000
      - 127.0.0.1:9001:9001
    volumes:
      - secrets-minio:/secrets:ro
      - minio:/data
    restart: unless-stopped
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "curl -fsS http://localhost:9000/minio/health/live || mc ready local"]

  ollama:
    image: docker.io/ollama/ollama:0.40.4
    ports:
      - 127.0.0.1:11434:11434
    volumes:
      - ollama:/root/.ollama
    restart: unless-stopped
    healthcheck:
      <<: *health
      test: [CMD, ollama, list]

  controlplane:
    <<: *tunemesh
    command: [controlplane]
    environment:
      TUNEMESH_CONFIG: /secrets/controlplane.yaml
      TUNEMESH_BOOTSTRAP: "true"
      TUNEMESH_NAME: controlplane
      # Only this machine reaches the published port, so there is no TLS.
      TUNEMESH_PLAIN_HTTP: "true"
      TUNEMESH_PUBLIC_METRICS: "true"
      TUNEMESH_HTTP_ADDR: 0.0.0.0:7700
      TUNEMESH_ADVERTISE: controlplane
      TUNEMESH_URL: http://localhost:7700
      TUNEMESH_S3_ENDPOINT: minio:9000
      TUNEMESH_S3_PUBLIC_ENDPOINT: localhost:9000
      TUNEMESH_OLLAMA_URL: http://ollama:11434
    depends_on:
      redis: {condition: service_healthy}
      minio: {condition: service_healthy}
    ports:
      - 127.0.0.1:7700:7700
    volumes:
      - secrets-tunemesh:/secrets:ro
      - controlplane:/var/lib/tunemesh
    healthcheck:
      <<: *health
      test: [CMD, /tunemesh, health]

  # Gives the agent the token for nodes, and not the one for administrators beside it. It waits for the
  # control plane itself: Podman 4 cannot start what depends on an ended service with dependencies.
  token:
    image: docker.io/library/redis:7
    entrypoint: [sh, -c, "until cp /from/controlplane/node.token /to/; do sleep 1; done 2> /dev/null; chmod 444 /to/node.token"]
    user: root
    network_mode: none
    volumes:
      - controlplane:/from:ro
      - token-agent:/to

  agent:
    <<: *tunemesh
    command: [nodeagent]
    # Links to files begin with http://localhost:9000, for you and for the agent. So the agent shares the
    # network of MinIO.
    network_mode: service:minio
    environment:
      TUNEMESH_SERVER: http://controlplane:7700
      TUNEMESH_TOKEN_FILE: /token/node.token
      TUNEMESH_NAME: agent
    depends_on:
      controlplane: {condition: service_healthy}
      token: {condition: service_completed_successfully}
    volumes:
      - token-agent:/token:ro
      - agent:/var/lib/tunemesh
    healthcheck:
      <<: *health
      test: [CMD, /tunemesh, health, "http://minio:7704/metrics"]

  prometheus:
    image: docker.io/prom/prometheus:v2.55.1
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    ports:
      - 127.0.0.1:9090:9090
    volumes:
      - ./compose/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus/rules:/etc/prometheus/rules:ro
      - prometheus:/prometheus
    restart: unless-stopped
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "wget -q -O /dev/null http://localhost:9090/-/healthy"]

  grafana:
    image: docker.io/grafana/grafana:11.6.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /secrets/admin.password
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    depends_on:
      secrets: {condition: service_completed_successfully}
    ports:
      - 127.0.0.1:3000:3000
    volumes:
      - secrets-grafana:/secrets:ro
      - ./compose/grafana-datasource.yml:/etc/grafana/provisioning/datasources/tunemesh.yml:ro
      - ./grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ./grafana/dashboards:/var/lib/grafana/dashboards/tunemesh:ro
      - grafana:/var/lib/grafana
    restart: unless-stopped
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "wget -q -O /dev/null http://localhost:3000/api/health"]

volumes: # no name may be the beginning of another one: Podman would mix them up
  secrets-tunemesh:
  secrets-redis:
  secrets-minio:
  secrets-grafana:
  token-agent:
  redis:
  minio:
  ollama:
  controlplane:
  agent:
  prometheus:
  grafana:
