# Patroni's dynamic configuration, which all members share. Each member writes it to etcd when it starts, so use the
# input parameters instead of running `patronictl edit-config`.

# Patroni requires that loop_wait + 2 * retry_timeout <= ttl, and that ttl >= 20.
ttl: 20
loop_wait: 2
retry_timeout: 9
primary_start_timeout: 20

# A commit waits for either replica. Once there has been one, database.py also makes it wait without any.
synchronous_mode: quorum

# The primary keeps its role without etcd while it reaches both replicas.
failsafe_mode: true

postgresql:
  use_pg_rewind: true
  remove_data_directory_on_rewind_failure: true
  use_slots: false
  parameters:
    max_connections: 100
    wal_keep_size: 1GB # a member that has missed more takes a new copy
    wal_sender_timeout: 15s
    wal_receiver_timeout: 15s
    wal_retrieve_retry_interval: 500ms
    hot_standby_feedback: "on" # otherwise, a vacuum cancels the dumps of replicas

    # End the sessions of clients on a lost machine, which may hold locks.
    tcp_keepalives_idle: 10
    tcp_keepalives_interval: 3
    tcp_keepalives_count: 4
