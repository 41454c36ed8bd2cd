"""Counts the words of new documents. Several workers can run at once."""

import logging
import signal
import sys
import time

import psycopg

from storage import UPLOADS, connect


def count_words():
    with connect() as db:
        for (number,) in db.execute("SELECT id FROM documents WHERE words IS NULL LIMIT 100 FOR UPDATE SKIP LOCKED"):
            try:
                words = len((UPLOADS / str(number)).read_bytes().split())
            except FileNotFoundError:  # the backup of the uploads can be older than that of the database
                logging.warning("document %d has no file", number)
                words = 0
            db.execute("UPDATE documents SET words = %s WHERE id = %s", [words, number])


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
while True:
    try:
        count_words()
    except psycopg.OperationalError as error:
        logging.warning("the database is unavailable: %s", error)
    time.sleep(1)
