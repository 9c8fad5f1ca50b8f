"""state_load.py PORT TOKEN_FILE fill ROWS | create SECONDS | retag BYTES: calls for state_bench.sh."""
import http.client
import json
import os
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

GROUP = 50  # volumes of one group snapshot


def call(path, body):
    """Repeats what management asks to be repeated."""
    for _ in range(300):
        line = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
        line.request("POST", "/ctrl/1.0/" + path, json.dumps(body), HEADERS)
        error = json.load(line.getresponse()).get("error")
        line.close()
        if not error or error["name"] == "objectExists":
            return
        if not error.get("transient"):
            break
        time.sleep(0.2)
    sys.exit(f"{path}: {error['descr']}")


def tags():
    ids = {key: str(uuid.uuid4()) for key in ("uuid", "cvm", "project")}
    return {"cs": "volume", "vc-policy": "daily", **ids}


def create(_=None):
    name = f"volume-{uuid.uuid4()}"
    call("VolumeCreate", {"name": name, "template": "demo", "size": 1 << 30, "tags": tags()})
    return name


def snapshot(volumes):
    for _ in range(4):
        items = [{"volume": name, "name": f"snapshot-{uuid.uuid4()}"} for name in volumes]
        call("VolumesGroupSnapshot", {"volumes": items, "tags": tags()})


def fill(rows):
    """A fifth of the rows are volumes, each with four snapshots."""
    with ThreadPoolExecutor(8) as pool:
        names = list(pool.map(create, range(rows // 5)))
    for at in range(0, len(names), GROUP):
        snapshot(names[at : at + GROUP])


def create_steadily(seconds):
    for _ in range(seconds * 5):
        create()
        time.sleep(0.2)


def retag(size):
    name = create()
    for _ in range(size // 5600 + 1):
        large = {f"key{i}": os.urandom(100).hex() for i in range(25)}
        call("VolumeUpdate/" + name, {"tags": large})


with open(sys.argv[2], encoding="ascii") as token:
    HEADERS = {"Authorization": "Storpool v1:" + token.read().strip()}
{"fill": fill, "create": create_steadily, "retag": retag}[sys.argv[3]](int(sys.argv[4]))
