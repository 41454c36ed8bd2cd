# Patroni's local configuration, in which database.py fills in the variables. It has no bootstrap section, so Patroni
# never creates a database.
scope: postgresql
name: "$name"

watchdog:
  mode: "off"

# Patroni uses only the etcd in its own pod, so it never waits for one on a lost machine.
etcd3:
  hosts: [127.0.0.1:2379]
  use_proxies: true
  protocol: https
  cacert: $key
  cert: $key
  key: $key

restapi:
  listen: 0.0.0.0:8008
  connect_address: $address:8008
  authentication:
    username: patroni
    password: "$api_password"

postgresql:
  listen: 0.0.0.0:5432
  connect_address: $address:5432
  data_dir: $data
  bin_dir: $programs
  pgpass: /tmp/pgpass
  use_unix_socket: true
  use_unix_socket_repl: true

  authentication:
    superuser: &member
      username: postgres
      sslmode: verify-ca
      sslrootcert: $key
      sslcert: $key
      sslkey: $key
    replication: *member

  pg_hba:
    - local all,replication all trust
    - hostssl all,replication postgres all cert
    - host all all all scram-sha-256

  parameters:
    unix_socket_directories: /tmp
    ssl: "on"
    ssl_ca_file: $key
    ssl_cert_file: $key
    ssl_key_file: $key

  create_replica_methods: [copy]
  copy:
    command: sh /module/copy.sh

  callbacks:
    on_start: sh /module/promoted.sh
    on_role_change: sh /module/promoted.sh
