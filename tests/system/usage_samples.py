"""usage_samples.py START: the samples of usage_test.sh, for /api/v1/import. START is a midnight."""
import json
import sys

START = int(sys.argv[1])
GIB = 1 << 30
DAY = 1440
TWO = range(DAY, 2 * DAY)
GAP = range(2 * DAY + 600, 2 * DAY + 960)
SEEN = [minute for minute in range(3 * DAY) if minute not in GAP]


def put(metric, values, second=20, cluster="test", **labels):
    times = [(START + minute * 60 + second) * 1000 for minute in values]
    labels = {"__name__": metric, "cluster": cluster, "job": "sp", **labels}
    print(json.dumps({"metric": labels, "values": list(values.values()), "timestamps": times}))


def told(metric, minutes, value, /, **labels):
    """Management moves at noon of day 2, and both nodes tell of that minute."""
    noon = DAY + 720
    for node, second, part in ("1", 20, range(noon + 1)), ("2", 45, range(noon, 9 * DAY)):
        values = {minute: value for minute in minutes if minute in part}
        if values:
            put(metric, values, second, node=node, **labels)


def volume(id, minutes, size=1, stored=1, tags=None, counted=None, cluster="test", **info):
    info = {"name": id, "kind": "volume", "template": "fast", **info}
    own = {"id": id, "cluster": cluster}
    told("sp_volume_info", minutes, 1, **own, **info)
    told("sp_volume_provisioned_bytes", minutes, size * GIB, **own, kind=info["kind"])
    counted = minutes if counted is None else counted
    told("sp_volume_stored_bytes", counted, stored * GIB, **own, kind=info["kind"])
    for tag, value in (tags or {}).items():
        told("sp_volume_tag", minutes, 1, **own, tag=tag, value=value)


def writes(id, readings, node="1"):
    """readings: for each minute (the minute in which counting began, writes since then)."""
    own = {"id": id, "node": node, "service": "block"}
    factors = {"write_ops": 1, "write_bytes": 4096, "read_ops": 2, "read_bytes": 1024, "discard_ops": 0}
    for name, factor in factors.items():
        put(f"sp_volume_{name}_total", {at: n * factor for at, (_, n) in readings.items()}, **own)
    since = {at: START + began * 60 + 0.125 for at, (began, _) in readings.items()}
    put("sp_volume_counting_since_seconds", since, **own)


silent = range(2 * DAY + 60, 2 * DAY + 120)
put("up", {minute: 1 for minute in SEEN} | {3 * DAY: 0}, node="1")
put("up", {minute: int(minute not in silent) for minute in SEEN}, 45, node="2")
told("sp_part_age_seconds", SEEN, 3, part="space")

volume("steady", SEEN, size=10, stored=2, tags={"tenant": "acme", "(tenant)": "owner"})
writes("steady", {minute: (0, minute * 10) for minute in SEEN})
volume("snap", TWO[:360], size=10, name="steady@a", kind="snapshot", parent="steady")
volume("steady", TWO, size=99, stored=99, cluster="another")
# A volume moves here from a second member at 6:00, and gets a new name.
put("up", {minute: 1 for minute in TWO} | {DAY + 1: 0}, cluster="second", node="1")
told("sp_part_age_seconds", TWO[:1380], 3, part="space", cluster="second")
volume("arrived", TWO[:360], size=2, name="left", tags={"team": "x"}, cluster="second")
volume("arrived", TWO[360:], size=4, tags={"team": "x"})
volume("remote", TWO[:720], size=8, tags={"team": "x"}, cluster="second")
# The hosts of both stay in this cluster. One leaves at 6:00, and gets another tenant there at 12:00.
writes("remote", {DAY + 10: (DAY + 9, 3), DAY + 20: (DAY + 9, 8)})
volume("departed", TWO[:360], tags={"(tenant)": "seller"})
volume("departed", TWO[360:720], tags={"(tenant)": "seller"}, cluster="second")
volume("departed", TWO[720:1380], tags={"(tenant)": "buyer"}, cluster="second")
writes("departed", {minute: (DAY, minute - DAY) for minute in TWO[:1000]})
# A volume of the second member is here for one hour, under another name and template.
volume("back", [*TWO[:60], *TWO[120:180]], name="home", cluster="second")
volume("back", TWO[60:120], name="away", template="visited")
# A volume that has moved here is deleted. Its snapshots then name the id that it would have had here.
AFTER = [minute for minute in SEEN if minute >= 600]
kept = {"kind": "snapshot", "tags": {"tenant": "former"}}
volume("guest", range(600))
volume("guest.1", range(600), parent="guest", **kept)
volume("guest.1", AFTER, parent="local", **kept)
volume("orphan", TWO, name="gone@last", kind="snapshot", parent="gone")

# Counters begin anew: at a lower value, at a higher one, and with a clock that shows no change.
volume("reset", TWO)
writes("reset", {DAY - 1: (0, 1000), DAY: (0, 1100), DAY + 1: (DAY, 30), DAY + 2: (DAY + 1, 500),
                 DAY + 3: (DAY + 1, 7)})
volume("returned", TWO)
writes("returned", {DAY - 1: (0, 1000), DAY + 1: (DAY, 5), DAY + 2: (0, 1010)})
volume("moved", TWO)
writes("moved", {DAY - 1: (0, 10), DAY + 5: (0, 60), DAY + 6: (0, 60)})
writes("moved", {DAY + 6: (DAY + 5, 20), DAY + 7: (DAY + 5, 70)}, node="2")
# It has counted for weeks when it is first seen.
writes("old", {DAY + 9: (-40 * DAY, 1_000_000), DAY + 10: (-40 * DAY, 1_000_005)})
writes("huge", {DAY - 1: (-40 * DAY, 10**12 + 1), DAY: (-40 * DAY, 10**12 + 4)})
writes("blink", {DAY + 30: (DAY + 29, 9)})

# Renamed, retagged, grown and given another template at 06:00.
volume("changed", TWO[:360], size=4, name="before", tags={"tenant": "acme"})
volume("changed", TWO[360:], size=8, name="after", template="slow", tags={"tenant": "zeta"})
writes("changed", {minute: (-40 * DAY, minute) for minute in range(DAY - 1, 2 * DAY)})
# Two volumes of one name. The first is written to before it is told of, and counted after its end.
volume("first", TWO[60:180], size=3, stored=3, name="twice", tags={"tenant": "brief"})
writes("first", {DAY + 59: (DAY + 58, 5), DAY + 181: (DAY + 58, 12)})
volume("second", TWO[600:660], size=3, stored=3, name="twice", tags={"tenant": "brief"})
volume("frozen", TWO[:360])
volume("frozen", TWO[360:], kind="snapshot")
volume("half", TWO, counted=TWO[:720])
volume("never", TWO, counted=[])

# What the sums of a day must not hide: a counter that falls and overtakes itself, a tag with a hole, space that swells for a
# minute, and samples on both sides of a midnight. Day 1 has no move of management.
ONE = range(DAY)
volume("fallen", ONE)
writes("fallen", {0: (0, 0), 5: (0, 50), 6: (0, 20), 9: (0, 90)})
volume("holed", ONE, template="holed")
told("sp_volume_tag", [minute for minute in ONE if not 60 <= minute < 120], 1, id="holed", tag="tenant", value="holed")
writes("holed", {minute: (0, minute) for minute in ONE})
volume("swollen", ONE, counted=[])
put("sp_volume_stored_bytes", {minute: (5 if minute == 77 else 1) * GIB for minute in ONE}, node="1", id="swollen")
volume("midnight", ONE)
for name in "read_ops", "write_ops", "read_bytes", "write_bytes", "discard_ops":
    put(f"sp_volume_{name}_total", {0: 1, DAY - 1: 3, DAY: 7}, 0, id="midnight", node="1", service="block")
put("sp_volume_counting_since_seconds", {0: START, DAY - 1: START, DAY: START}, 0, id="midnight", node="1", service="block")

# Stores are told of from day 2 on, as after an upgrade. One of them is not counted in the first hour.
told("sp_stores_counted", TWO[:60], 0)
told("sp_stores_counted", TWO[60:], 1)
told("sp_store_bytes", TWO, GIB, store="vault", tenant="owner", template="fast")
told("sp_store_bytes", TWO[720:], 2 * GIB, store="cold", tenant="owner", template="fast")
told("sp_store_bytes", TWO, 3 * GIB, store="vault", tenant="left", template="slow")
told("sp_store_bytes", TWO[:60], GIB, store="vault", template="slow")
# A volume changes hands at 8:00, and its template at 16:00.
for part, tenant, template in (TWO[:480], "giver", "fast"), (TWO[480:960], "taker", "fast"), (TWO[960:], "taker", "cheap"):
    volume("given", part, template=template, tags={"(tenant)": tenant, "vmid": "100"})
volume("namesake", TWO, tags={"(tenant)": "giver", "vmid": "100"})
# It runs on a host that is no node. On day 1 the database does not ask that host in its first 30 minutes.
writes("given", {minute: (DAY - 1, minute - DAY + 1) for minute in range(DAY - 1, 2 * DAY)}, node="3007")
put("sp_cluster_host_up", {minute: 1 for minute in range(2 * DAY)}, node="3007")
put("up", {minute: 1 for minute in range(30, 2 * DAY)}, node="3007", job="sp-host")

odd = ["=1+1", "+1", "-1", "@SUM(A1)", "\tx", "\rx", " =1", "'x", 'a,"b"\nc', "Müller 東京",
       '],"timestamps":[1]}', "007", "1.10", "1e5", "2026-01-02", "12:30", "1234567890123456", "17", "0", "2gq.b"]
for n in range(120):
    tags = {'we"ird\\ {tag}': odd[n]} if n < len(odd) else {}
    volume(f"many.{n}", TWO[:60], tags={"tenant": "many", **tags})
