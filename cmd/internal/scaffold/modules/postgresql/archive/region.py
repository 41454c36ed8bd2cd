"""Finds the bucket's region by the same request as restic. pgBackRest needs the region, and cannot find it."""

import hashlib
import hmac
import http.client
import os
import re
import ssl
import tempfile
import time
from pathlib import Path
from urllib.parse import quote, urlsplit

DEFAULT = "us-east-1"


class Unknown(Exception):
    """The service has not named a region. The text is its response, if there was one."""


def configure():
    """Writes the endpoint and the region into pgBackRest's configuration. Returns a response that lacks the region."""
    settings = Path(os.environ["PGBACKREST_CONFIG_PATH"], "conf.d/region.conf")
    endpoint = os.environ["ARCHIVE_ENDPOINT"]
    try:
        write(settings, endpoint, os.environ["ARCHIVE_REGION"] or ask(endpoint))
    except Unknown as response:
        if not settings.exists():  # a brief failure of the service must not replace its earlier answer
            write(settings, endpoint, DEFAULT)
        return str(response)
    return ""


def write(settings, endpoint, region):
    # Amazon's global endpoint redirects to the bucket's region, and pgBackRest follows no redirect.
    endpoint = re.sub(r"^(https://)?s3\.amazonaws\.com$", f"https://s3.{region}.amazonaws.com", endpoint)

    settings.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile("w", dir=settings.parent, suffix=".new", delete=False) as file:
        file.write(f"[global]\nrepo1-s3-endpoint={endpoint}\nrepo1-s3-region={region}\n")
    os.replace(file.name, settings)


def ask(endpoint):
    """Returns the region that the service names."""
    url = urlsplit(endpoint if "://" in endpoint else f"https://{endpoint}")
    path = f"/{quote(os.environ['PGBACKREST_REPO1_S3_BUCKET'])}/"
    try:
        connection = connect(url)
        connection.request("GET", f"{path}?location=", headers=signed_headers(url.netloc, path))
        with connection.getresponse() as response:
            body = response.read(64 << 10).decode(errors="replace")
    except (OSError, ValueError, http.client.HTTPException):
        raise Unknown() from None  # pgBackRest meets the same failure, and reports it

    # A regional endpoint refuses the signature, and names the region that it expects.
    named = re.search(r"<(?:LocationConstraint|Region)\b[^>]*>([\w.:-]+)</", body)
    region = named[1] if named else response.getheader("x-amz-bucket-region")
    if not region:
        raise Unknown(body)
    return "eu-west-1" if region == "EU" else region


def connect(url):
    if url.scheme == "http":
        return http.client.HTTPConnection(url.netloc, timeout=10)
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # Python's default context refuses some CAs that pgBackRest accepts
    if ca := os.environ.get("PGBACKREST_REPO1_STORAGE_CA_FILE"):
        trust.load_verify_locations(ca)
    else:
        trust.load_default_certs()
    return http.client.HTTPSConnection(url.netloc, timeout=10, context=trust)


def signed_headers(host, path):
    """Returns the headers of GetBucketLocation, with a signature of version 4 for the default region."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/{DEFAULT}/s3/aws4_request"
    headers = {"host": host, "x-amz-content-sha256": sha256(""), "x-amz-date": now}
    names = ";".join(headers)
    lines = "".join(f"{name}:{value}\n" for name, value in headers.items())
    request = "\n".join(["GET", path, "location=", lines, names, sha256("")])
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, sha256(request)])

    key = ("AWS4" + os.environ.get("PGBACKREST_REPO1_S3_KEY_SECRET", "")).encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    signature = hmac.digest(key, text.encode(), "sha256").hex()

    credential = f"{os.environ.get('PGBACKREST_REPO1_S3_KEY', '')}/{scope}"
    headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, Signature={signature}"
    return headers


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()
