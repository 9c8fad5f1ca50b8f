"""usage_source.py VOLUMES START DAYS: the series of usage.sh, for /api/v1/import.

70 % of the volumes are idle, 20 % light and 10 % busy. Those that work grow in each minute.
"""
import itertools
import json
import random
import sys

VOLUMES, START, DAYS = map(int, sys.argv[1:])
MINUTES = DAYS * 1440
TIMES = ",".join(str((START + minute * 60 + 20) * 1000) for minute in range(MINUTES))


def put(name, values, /, **labels):
    metric = json.dumps({"__name__": name, "cluster": "bench", "job": "sp", "node": "1"} | labels)
    print(f'{{"metric":{metric},"values":[{values}],"timestamps":[{TIMES}]}}')


def growing(first, step=0):
    if not step:
        return ",".join([str(first)] * MINUTES)
    steps = random.choices(range(2 * step), k=MINUTES - 1)
    return ",".join(map(str, itertools.accumulate(steps, initial=first)))


random.seed(1)
put("up", growing(1))
put("sp_part_age_seconds", growing(1), part="space")
for number in range(VOLUMES):
    rate = {7: 1200, 8: 1200, 9: 180_000}.get(number % 10, 0)  # operations a minute
    id = f"bench.b.{number}"
    put("sp_volume_info", growing(1), id=id, name=f"vm{number}", kind="volume", template="fast")
    put("sp_volume_tag", growing(1), id=id, tag="tenant", value=f"t{number % 97}")
    put("sp_volume_provisioned_bytes", growing(1 << 38), id=id, kind="volume")
    put("sp_volume_stored_bytes", growing(1 << 33, rate * 16), id=id, kind="volume")
    put("sp_volume_counting_since_seconds", growing(START), id=id, service="block")
    for name, step in ("read_ops", 1), ("write_ops", 1), ("read_bytes", 16384), ("write_bytes", 16384), ("discard_ops", 0):
        put(f"sp_volume_{name}_total", growing(1000, rate * step), id=id, service="block")
