FROM docker.io/library/python:3.13-slim
WORKDIR /app
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY *.py ./
ENV PYTHONUNBUFFERED=1
USER www-data
EXPOSE 8000
CMD ["python3", "-m", "gunicorn", "--bind", ":8000", "--workers", "3", "--preload", "web:app"]
