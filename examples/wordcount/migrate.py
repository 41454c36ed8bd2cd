"""Runs before each release, while the previous one still serves. Each statement must be safe to repeat."""

from storage import connect

with connect() as db:
    db.execute("CREATE TABLE IF NOT EXISTS documents (id bigserial PRIMARY KEY, name text NOT NULL, words integer)")
