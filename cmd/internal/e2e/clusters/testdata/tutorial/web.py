"""The application of the tutorials' reader. Its front page, which Berth probes, needs the database."""

import os

import flask
import psycopg

app = flask.Flask(__name__)


def query(statement, *values):
    with psycopg.connect(os.environ["DATABASE_URL"], connect_timeout=3, tcp_user_timeout=5000) as db:
        return [row[0] for row in db.execute(statement, values)]


@app.get("/")
def front_page():
    return " ".join(["first-release", os.environ["LOG_LEVEL"], os.environ["API_KEY"], *query("SELECT name FROM items")])


@app.post("/")
def add_item():
    return query("INSERT INTO items VALUES (%s) RETURNING name", flask.request.form["item"])
