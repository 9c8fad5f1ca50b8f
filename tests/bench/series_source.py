"""The load of series.sh: volumes with 15 series each, of which 70 % are idle, 20 % light and 10 % busy.

series_source.py serve PORT VOLUMES NODES      answers scrapes of /NODE on loopback
series_source.py past VOLUMES START STEP COUNT  prints samples for /api/v1/import
"""
import http.server
import json
import random
import sys
import time

SLOW = [("slow_total", {"op": op, "over": over}) for op in ("read", "write") for over in ("0.01", "0.1", "1")]
SERIES = [(f"{op}_{what}_total", {}) for op in ("read", "write") for what in ("ops", "bytes", "seconds")]
SERIES += [("discard_ops_total", {}), ("inflight", {}), ("oldest_request_seconds", {})] + SLOW


class Volume:
    def __init__(self, number, node):
        self.rate = {7: 20, 8: 20, 9: 3000}.get(number % 10, 0)  # operations a second
        self.labels = {"cluster": "bench", "node": str(node), "service": "block", "id": f"bench.b.{number}"}
        self.values = [random.randrange(10**6) for _ in SERIES]
        self.values[7:9] = 0, 0

    def advance(self, seconds):
        if not self.rate:
            return
        values = self.values
        for at in 0, 3:
            operations = int(self.rate * seconds * random.random())
            values[at] += operations
            values[at + 1] += 4096 * int(operations * (1 + 7 * random.random()))
            values[at + 2] = round(values[at + 2] + operations * (1 + random.random()) / 4000, 6)
        if self.rate > 100:
            values[7:9] = random.randrange(32), random.randrange(2000) / 1e6
            values[12] += int(seconds * 1.2 * random.random())


def template_of(volume):
    def labels(more):
        return ",".join(f'{name}="{value}"' for name, value in (volume.labels | more).items())

    return "".join(f"sp_volume_{name}{{{labels(more)}}} %s\n" for name, more in SERIES)


def serve(port, count, nodes):
    volumes = [Volume(number, number // 10 % nodes) for number in range(count)]
    pages = {}
    for node in range(nodes):
        own = [(volume, template_of(volume)) for volume in volumes if volume.labels["node"] == str(node)]
        idle = "".join(template % tuple(volume.values) for volume, template in own if not volume.rate)
        pages[f"/{node}"] = [idle, [pair for pair in own if pair[0].rate], time.monotonic()]

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            text = ""
            if "space" not in self.path:
                page = pages[self.path.partition("?")[0]]
                seconds, page[2] = time.monotonic() - page[2], time.monotonic()
                for volume, _ in page[1]:
                    volume.advance(seconds)
                text = page[0] + "".join(template % tuple(volume.values) for volume, template in page[1])
            self.send_response(200)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text.encode())

    http.server.ThreadingHTTPServer.request_queue_size = 256
    http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()


def past(count, start, step, samples):
    times = json.dumps([(start + step * n) * 1000 for n in range(samples)], separators=(",", ":"))

    def put(name, labels, values):
        metric = json.dumps({"__name__": name, "cluster": "bench", "job": "sp"} | labels)
        print(f'{{"metric":{metric},"values":[{",".join(map(str, values))}],"timestamps":{times}}}')

    for volume in (Volume(number, 1) for number in range(count)):
        rows = []
        for _ in range(samples):
            volume.advance(step)
            rows.append(tuple(volume.values))
        for (name, more), values in zip(SERIES, zip(*rows)):
            put(f"sp_volume_{name}", volume.labels | more, values)


random.seed(1)
{"serve": serve, "past": past}[sys.argv[1]](*map(int, sys.argv[2:]))
