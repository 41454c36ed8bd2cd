name: notes

x-database: &database
  PGHOST: notes_db
  PGUSER: notes
  PGPASSWORD: ${DB_PASSWORD:?}
  PGDATABASE: postgres

services:
  web:
    image: t/nginx:1
    entrypoint: nginx -p /tmp -e stderr -c /etc/nginx.conf
    ports:
      - "${WEB_PORT:-8080}:80"
    volumes:
      - ./nginx.conf:/etc/nginx.conf:ro
    healthcheck: {test: nc 127.0.0.1 80 </dev/null, interval: 1s}
    depends_on:
      app:
        condition: service_healthy
    networks: [front]

  app:
    image: shop/postgres:1
    entrypoint: [/bin/busybox, httpd, -f, -p, "8000", -h, /srv]
    init: true
    environment:
      <<: *database
      REDIS_HOST: cache
      REDIS_PASSWORD: ${REDIS_PASSWORD}
      GREETING: costs $$5, or $${PRICE} %{ if "quoted" }
    volumes:
      - ./app:/srv:ro
    depends_on:
      migrate:
        condition: service_completed_successfully
      cache:
        condition: service_healthy
    healthcheck: {test: nc 127.0.0.1 8000 </dev/null, interval: 1s}
    networks: [front, back]

  migrate:
    image: shop/postgres:1
    command:
      - exec /usr/lib/postgresql/*/bin/psql -v ON_ERROR_STOP=1 -c 'CREATE TABLE IF NOT EXISTS notes (id serial)'
    environment: *database
    depends_on:
      notes_db:
        condition: service_healthy
    networks: [back]

  notes_db:
    image: shop/postgres:1
    entrypoint: /start.sh
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    ports:
      - 127.0.0.1:5432:5432
    volumes:
      - db_data:/data
      - ./db/start.sh:/start.sh:ro
    shm_size: 128m
    healthcheck:
      test: /usr/lib/postgresql/*/bin/pg_isready -h 127.0.0.1
      interval: 1s
      retries: 60
    networks: [back]

  cache:
    image: t/redis:1
    entrypoint: redis-server
    command: --save "" --requirepass ${REDIS_PASSWORD}
    healthcheck:
      test: [CMD, redis-cli, -e, -a, "${REDIS_PASSWORD}", ping]
      interval: 1s
    networks: [back]

volumes:
  db_data:

networks:
  front:
  back:
    internal: true
