FROM docker.io/library/python:3.13-slim
WORKDIR /app
COPY *.py ./
EXPOSE 8000
CMD ["python3", "-m", "gunicorn", "--bind", ":8000", "--threads", "16", "--preload", "web:app"]
