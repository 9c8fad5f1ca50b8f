"""failing_proxy.py PORT UPSTREAM_PORT: an HTTP proxy on loopback that fails every twentieth request.

It prints one line for each failure. The kinds take turns.
"""
import http.client
import http.server
import itertools
import sys

KINDS = ("SlowDown", "cut", "InternalError", "lost")
numbers = itertools.count(1)


class Proxy(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def handle_expect_100(self):
        self.wfile.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        return True

    def refuse(self, status, code):
        body = f"<Error><Code>{code}</Code></Error>".encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def serve(self):
        turn, rest = divmod(next(numbers), 20)
        kind = KINDS[turn % len(KINDS)] if rest == 0 else ""
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if kind:
            print(kind, self.command, "large" if len(body) > 1 << 20 else "small", flush=True)
        if kind in ("SlowDown", "InternalError"):
            self.refuse(503 if kind == "SlowDown" else 500, kind)
            return
        upstream = http.client.HTTPConnection("127.0.0.1", int(sys.argv[2]))
        headers = {name: value for name, value in self.headers.items() if name != "Expect"}
        upstream.request(self.command, self.path, body, headers)
        answer = upstream.getresponse()
        content = answer.read()
        self.close_connection = True
        if kind == "lost":
            return
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            if name.lower() not in ("transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(content[:len(content) // 2] if kind == "cut" else content)

    protocol_version = "HTTP/1.1"
    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Proxy).serve_forever()
