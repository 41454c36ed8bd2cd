"""Inserts rows through a pool of libpq connections with default settings, and logs each attempt."""

import os
import time
import uuid

import psycopg2
import psycopg2.pool

pool = None
with open("/results/pool.log", "a", buffering=1) as log:
    while True:
        start, item, confirmed = time.time_ns(), str(uuid.uuid4()), False
        try:
            pool = pool or psycopg2.pool.SimpleConnectionPool(2, 2, os.environ["DATABASE_URL"])
            connection = pool.getconn()
            try:
                with connection:
                    connection.cursor().execute("INSERT INTO pooled VALUES (%s)", [item])
                confirmed = True
            finally:
                pool.putconn(connection)  # the pool discards it only if it is broken
        except psycopg2.Error as error:
            print(error, flush=True)
        log.write(f"{start} {time.time_ns()} {item} {confirmed}\n")
        time.sleep(1)
