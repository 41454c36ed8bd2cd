# The official image with more packages.
ARG MAJOR_VERSION=18
FROM docker.io/library/postgres:${MAJOR_VERSION}-trixie

ARG PACKAGES
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${PACKAGES} \
 && rm -rf /var/lib/apt/lists/*
