FROM debian:13-slim

# The programs that the hook needs.
ARG PACKAGES=""

RUN apt-get update \
 && apt-get install --yes --no-install-recommends keepalived iproute2 iptables curl ca-certificates $PACKAGES \
 && rm -rf /var/lib/apt/lists/*
