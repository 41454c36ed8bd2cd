"""Where the application keeps its data."""

import os
from pathlib import Path

import psycopg

UPLOADS = Path("/uploads")


def connect():
    return psycopg.connect(os.environ["DATABASE_URL"], connect_timeout=5)
