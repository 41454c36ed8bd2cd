"""Accepts text files, and lists them with the results of the worker."""

from flask import Flask, redirect, render_template_string, request, send_from_directory

from storage import UPLOADS, connect

PAGE = """<!doctype html>
<title>Word count</title>
<h1>Count your words</h1>
<form action="/documents" method="post" enctype="multipart/form-data">
  <input type="file" name="file" required> <button>Upload</button>
</form>
{% for number, name, words in documents %}
<p><a href="/documents/{{ number }}">{{ name }}</a>: {{ "counting" if words is none else words }} words</p>
{% endfor %}
"""

app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 4 * 1024 * 1024


@app.get("/")
def index():
    with connect() as db:
        documents = db.execute("SELECT id, name, words FROM documents ORDER BY id DESC LIMIT 100").fetchall()
    return render_template_string(PAGE, documents=documents)


@app.post("/documents")
def upload():
    file = request.files["file"]
    with connect() as db:  # the worker sees the row only after the file is complete
        (number,) = db.execute("INSERT INTO documents (name) VALUES (%s) RETURNING id", [file.filename]).fetchone()
        file.save(UPLOADS / str(number))
    return redirect("/", 303)


@app.get("/documents/<int:number>")
def download(number):
    return send_from_directory(UPLOADS, str(number), mimetype="text/plain")
