"""nova.py FOLDER: stands in for Keystone and Nova in openstack_clients_test.sh, on loopback with TLS.

FOLDER has cert.pem and key.pem, and gets the files `port` and `requests`. The file `vm` has the status and
the host of the one instance. The file `token` has the token that is valid. Like a cloud with a
shelved_offload_time, it does not offload by itself.
"""
import http.server
import json
import pathlib
import ssl
import sys

FOLDER = pathlib.Path(sys.argv[1])
# For each action: the states that Nova takes it in, and the next state. None keeps the state.
ACTIONS = {
    "shelve": ("ACTIVE SHUTOFF PAUSED SUSPENDED", "SHELVED"),
    "shelveOffload": ("SHELVED", "SHELVED_OFFLOADED"),
    "unshelve": ("SHELVED SHELVED_OFFLOADED", "ACTIVE"),
    "evacuate": ("ACTIVE SHUTOFF", None),
    "os-start": ("SHUTOFF", "ACTIVE"),
    "unpause": ("PAUSED", "ACTIVE"),
    "resume": ("SUSPENDED", "ACTIVE"),
}


def login(url):
    domain = {"id": "d", "name": "d"}
    endpoints = [{"interface": interface, "region": region, "region_id": region, "url": f"{url}/{region}/{interface}"}
                 for region in ("one", "two") for interface in ("public", "internal")]
    return {"token": {"methods": ["password"], "expires_at": "2099-01-01T00:00:00.000000Z", "roles": [],
                      "catalog": [{"type": "compute", "name": "nova", "endpoints": endpoints}],
                      "user": {"id": "u", "name": "u", "domain": domain},
                      "project": {"id": "p", "name": "p", "domain": domain}}}


def compute(path, body):
    status, host = (FOLDER / "vm").read_text().split()
    if path == "os-services":
        return 200, {"services": [{"host": name, "state": state, "status": "enabled"}
                                  for name, state in (("rome", "up"), ("berlin", "down"))]}
    if path == "servers/a1":
        return 200, {"server": {"status": status, "OS-EXT-STS:task_state": None,
                                "OS-EXT-SRV-ATTR:host": None if host == "-" else host}}
    if path == "servers/a1/os-volume_attachments":
        return 200, {"volumeAttachments": [{"device": "/dev/vda", "volumeId": "d1"}]}
    if path != "servers/a1/action":
        return 404, {}
    (action, arguments), = body.items()
    before, after = ACTIONS[action]
    if status not in before.split():
        return 409, {"conflictingRequest": {"message": f"Cannot '{action}' in the state {status}"}}
    if status == "SHELVED_OFFLOADED" and arguments.get("availability_zone", "pinned") is not None:
        return 400, {}
    host = "-" if action == "shelveOffload" else (arguments or {}).get("host", host)
    (FOLDER / "vm").write_text(f"{after or status} {host}\n")
    return 202, {}


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, path, token):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        url = f"https://127.0.0.1:{self.server.server_port}"
        if path == "/v3":
            return 200, {"version": {"id": "v3.14", "status": "stable", "links": [{"rel": "self", "href": url + path}]}}
        if path == "/v3/auth/tokens":
            return 201, login(url)
        if not path.startswith("/two/internal/"):
            return 404, {}
        if self.headers["X-Auth-Token"] != token:
            return 401, {}
        if self.headers["OpenStack-API-Version"] != "compute 2.91":
            return 406, {}
        return compute(path[len("/two/internal/"):], body)

    def serve(self):
        path, token = self.path.split("?")[0].rstrip("/"), (FOLDER / "token").read_text().strip()
        code, answer = self.answer(path, token)
        with open(FOLDER / "requests", "a") as log:
            print(code, path, file=log)
        text = json.dumps(answer).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", len(text))
        self.send_header("X-Subject-Token", token)
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = serve


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(FOLDER / "cert.pem", FOLDER / "key.pem")
server.socket = context.wrap_socket(server.socket, server_side=True)
(FOLDER / "port").write_text(str(server.server_port))
server.serve_forever()
