"""A schema registry with contexts, as far as serializers and the console use one.

Below /as-text, a schema is served as Confluent's registry may hold it: see SERVED_AS.
"""
import json
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote, urlsplit

SERVED_AS = {}  # the text that the console gets, by the registered text
subjects = {}  # (context, subject) -> the one version
ids = {".": {}}  # context -> ID -> version
guids = {}


def split(subject, context):
    return tuple(subject[1:].split(":", 1)) if subject.startswith(":.") else (context, subject)


def register(key, body):
    if key not in subjects:
        known = ids.setdefault(key[0], {})
        name = key[1] if key[0] == "." else f":{key[0]}:{key[1]}"
        subjects[key] = dict(body, subject=name, version=1, id=len(known) + 1, guid=str(uuid.UUID(int=len(guids) + 1)))
        known[len(known) + 1] = guids[subjects[key]["guid"]] = subjects[key]
    return subjects[key]


def by_id(number, context, subject):
    """Looks under the subject in its context, then under it in the others, then at the ID alone."""
    for c in [context] + (list(ids) if context == "." else []):
        if subjects.get((c, subject), {}).get("id") == number:
            return subjects[c, subject]
    return ids.get(context, {}).get(number)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    disable_nagle_algorithm = True

    def do_GET(self):
        url, context, found = urlsplit(self.path), ".", None
        path = [unquote(p) for p in url.path.split("/")[1:]]
        as_text = path[0] == "as-text"
        path = path[as_text:]
        if path[0] == "contexts" and len(path) > 2:
            context, path = path[1], path[2:]
        if self.command == "POST":
            found = register(split(path[1], context), json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        elif path == ["contexts"]:
            found = list(ids)
        elif path[0] == "subjects":
            found = subjects.get(split(path[1], context))
        elif path[:2] == ["schemas", "guids"]:
            found = guids.get(path[2])
        elif path[:2] == ["schemas", "ids"]:
            found = by_id(int(path[2]), *split(parse_qs(url.query).get("subject", [""])[0], context))
        if path[0] == "subjects" and not found and context == ".":
            found = next((subjects[c, path[1]] for c in ids if (c, path[1]) in subjects), None)
        if as_text and isinstance(found, dict):
            found = dict(found, schema=SERVED_AS.get(found["schema"], found["schema"]))
        body = json.dumps(found or {"error_code": 40403, "message": "Schema not found"}).encode()
        self.send_response(200 if found else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_):
        pass


def start():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"
