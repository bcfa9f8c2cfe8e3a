# Five nodes with certificates of their own, on one machine:
#   npm pack && docker compose -f packaging/compose.yaml up --build
#   docker compose -f packaging/compose.yaml exec n1 patina exec "INSERT INTO kv VALUES ('a', '1')"
#   docker compose -f packaging/compose.yaml exec n5 patina query "SELECT * FROM kv"
name: patina

x-node: &node
  image: patina
  command: [agent]
  depends_on:
    certificates:
      condition: service_completed_successfully
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]

x-volumes:
  - &certificates certificates:/certificates:ro
  - &schema ./schema.sql:/etc/patina/schema.sql:ro

x-environment: &environment
  PATINA__DB__PATH: /var/lib/patina/state.db
  # Large sorts go on in files: not in /tmp, which is memory here.
  SQLITE_TMPDIR: /var/lib/patina
  PATINA__DB__SCHEMA_PATHS: /etc/patina/schema.sql
  PATINA__GOSSIP__ADDR: 0.0.0.0:8787
  PATINA__GOSSIP__BOOTSTRAP: n1:8787,n2:8787,n3:8787
  PATINA__GOSSIP__TLS__CA_FILE: /certificates/ca.pem
  # The API is reached from inside each container alone. To open it: tokens, and another address.
  PATINA__API__ADDR: 127.0.0.1:8080

services:
  certificates:
    build:
      context: ..
      dockerfile: packaging/Dockerfile
    image: patina
    user: root
    entrypoint: [sh, -ec]
    command:
      - |
        cd /certificates
        test -f ca.pem || patina tls init --dir . --cluster compose
        for name in n1 n2 n3 n4 n5; do
          test -f $$name.pem || patina tls node --dir . --name $$name --address $$name
        done
        chown node: *.pem *.key && chown root: ca.key && chmod 0600 ca.key
    volumes: [certificates:/certificates]

  n1:
    <<: *node
    hostname: n1
    environment:
      <<: *environment
      PATINA__NAME: n1
      PATINA__GOSSIP__EXTERNAL_ADDR: n1:8787
      PATINA__GOSSIP__TLS__CERT_FILE: /certificates/n1.pem
      PATINA__GOSSIP__TLS__KEY_FILE: /certificates/n1.key
    volumes: [*certificates, *schema, "n1:/var/lib/patina"]
  n2:
    <<: *node
    hostname: n2
    environment:
      <<: *environment
      PATINA__NAME: n2
      PATINA__GOSSIP__EXTERNAL_ADDR: n2:8787
      PATINA__GOSSIP__TLS__CERT_FILE: /certificates/n2.pem
      PATINA__GOSSIP__TLS__KEY_FILE: /certificates/n2.key
    volumes: [*certificates, *schema, "n2:/var/lib/patina"]
  n3:
    <<: *node
    hostname: n3
    environment:
      <<: *environment
      PATINA__NAME: n3
      PATINA__GOSSIP__EXTERNAL_ADDR: n3:8787
      PATINA__GOSSIP__TLS__CERT_FILE: /certificates/n3.pem
      PATINA__GOSSIP__TLS__KEY_FILE: /certificates/n3.key
    volumes: [*certificates, *schema, "n3:/var/lib/patina"]
  n4:
    <<: *node
    hostname: n4
    environment:
      <<: *environment
      PATINA__NAME: n4
      PATINA__GOSSIP__EXTERNAL_ADDR: n4:8787
      PATINA__GOSSIP__TLS__CERT_FILE: /certificates/n4.pem
      PATINA__GOSSIP__TLS__KEY_FILE: /certificates/n4.key
    volumes: [*certificates, *schema, "n4:/var/lib/patina"]
  n5:
    <<: *node
    hostname: n5
    environment:
      <<: *environment
      PATINA__NAME: n5
      PATINA__GOSSIP__EXTERNAL_ADDR: n5:8787
      PATINA__GOSSIP__TLS__CERT_FILE: /certificates/n5.pem
      PATINA__GOSSIP__TLS__KEY_FILE: /certificates/n5.key
    volumes: [*certificates, *schema, "n5:/var/lib/patina"]

volumes:
  certificates: {}
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
