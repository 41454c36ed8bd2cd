# The official image, as in the single-server module, with Patroni and etcd. The tag names the Debian release, because
# another C library can sort text differently, which corrupts indexes.
ARG MAJOR_VERSION=18
FROM docker.io/library/postgres:${MAJOR_VERSION}-trixie

# The base image also has the package repository of the PostgreSQL project. "patroni/trixie" selects Debian's version.
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends patroni/trixie python3-etcd etcd-server openssl \
 && rm -rf /var/lib/apt/lists/*
