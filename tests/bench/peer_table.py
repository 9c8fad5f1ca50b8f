#!/usr/bin/env python3
"""peer_table.py PEER MS OPENSSL: print the turns of peers.sh, from the standard input, as Markdown.

OPENSSL is the version that the cluster "openssl" uses.
MS is the length of a turn with its ramp. A line has these fields between bars: a Column, the four
of a Load, the generator's figures, and the Counters before and after. The loads "rest" and "empty"
measure what is subtracted: the idle services, and the start and end of a client.
Exit 1 if a client has reached another node without the network.
"""

import sys
import textwrap
from collections.abc import Iterable
from statistics import median
from typing import NamedTuple

CLIENTS = {"node": "storage node", "host": "host without disks"}
WAYS = {"vhost": "vhost-user", "socket": "NBD socket", "nbd": "NBD", "ublk": "ublk", "fuse": "FUSE"}
SYSTEMS = {"clear": "clear text", "old": "other build"}
COSTS = {"services_us": ".0f", "segments": ".1f", "network_bytes": ".2f"}


class Column(NamedTuple):
    system: str
    client: str
    way: str


class Load(NamedTuple):
    name: str
    reads: int
    depth: int
    block: int

    def units(self) -> list[str]:
        """The first one decides which system is ahead."""
        if self.depth == 1:
            return ["median us", "p99 us"]
        return ["MiB/s" if self.block > 4096 else "ops/s"]


class Counters(NamedTuple):
    time_us: float
    services_us: float  # CPU of the system that has the turn
    our_clusters_us: float
    flushes: float
    segments: float
    network_bytes: float


class Turn(NamedTuple):
    figures: dict[str, float]
    growth: Counters


def gain(figure: float, unit: str) -> float:
    """Turn a figure or a ratio into one for which more is better."""
    return 1 / figure if unit.endswith(" us") else figure


class Run:
    def __init__(self, peer: str, turn_ms: int, lines: Iterable[str]) -> None:
        self.peer, self.turn_ms = peer, turn_ms
        self.turns: dict[tuple[Load, Column], list[Turn]] = {}
        self.rest: dict[str, Counters] = {}
        self.empty: dict[Column, Counters] = {}
        for line in lines:
            self.add(line.split("|"))
        self.loads = list(dict.fromkeys(load for load, _ in self.turns))
        self.columns = [c for c in self.empty if any(c == used for _, used in self.turns)]

    def add(self, fields: list[str]) -> None:
        column, load = Column(*fields[0].split("/")), Load(fields[1], *map(int, fields[2:5]))
        result, before, after = ([float(word) for word in field.split()] for field in fields[5:])
        growth = Counters(*(end - start for start, end in zip(before, after)))
        if load.name == "rest":
            self.rest[column.system] = growth
        elif load.name == "empty":
            self.empty[column] = growth
        elif result[0] == 0:
            sys.exit(f"{fields[0]} has finished no request in a turn of {load.name}: raise TURN_MS")
        else:
            figures = dict(zip(["ops/s", "median us", "p99 us", "client us"], result))
            figures["MiB/s"] = figures["ops/s"] * load.block / 2**20
            self.turns.setdefault((load, column), []).append(Turn(figures, growth))

    def title(self, column: Column) -> str:
        words = [CLIENTS[column.client], SYSTEMS.get(column.system)]
        if column.system == "peer":
            words = [self.peer, "local reads" if column.client == "node" else None]
        return ", ".join(word for word in [*words, WAYS.get(column.way)] if word)

    def figures(self, load: Load, column: Column, unit: str) -> list[float]:
        return [turn.figures[unit] for turn in self.turns.get((load, column), [])]

    def ratios(self, load: Load, column: Column, unit: str, system: str) -> list[float]:
        """One for each round, to the same front end of the system at its best. May be empty."""
        clients = [column.client, "host"] if system == "peer" else [column.client]
        rivals = [self.figures(load, Column(system, each, column.way), unit) for each in clients]
        if column.system in ("peer", "old") or not any(rivals):
            return []
        best = max(filter(None, rivals), key=lambda figures: gain(median(figures), unit))
        return [ours / theirs for ours, theirs in zip(self.figures(load, column, unit), best)]

    def cost(self, load: Load, column: Column, counter: str) -> float:
        """For each request, but network_bytes for each byte."""
        rest = self.rest[column.system]

        def above_rest(growth: Counters) -> float:
            idle = getattr(rest, counter) * growth.time_us / rest.time_us
            return float(getattr(growth, counter) - idle)

        def of_turn(turn: Turn) -> float:
            requests = turn.figures["ops/s"] * self.turn_ms / 1000
            each = max(0, above_rest(turn.growth) - above_rest(self.empty[column])) / requests
            if counter == "services_us":
                return each + turn.figures["client us"]
            return each / load.block if counter == "network_bytes" else each

        return median(map(of_turn, self.turns[load, column]))


def print_table(head: list[str], rows: list[list[str]]) -> None:
    lines = [f"| {' | '.join(row)} |" for row in [head, *rows]]
    print(lines[0], "|---" * len(head) + "|", *lines[1:], "", sep="\n")


def spread(ratios: list[float]) -> str:
    return f"**{median(ratios):.2f}** ({min(ratios):.2f}-{max(ratios):.2f})" if ratios else ""


def print_speeds(run: Run) -> None:
    def cell(load: Load, column: Column, unit: str) -> str:
        figures, ratios = run.figures(load, column, unit), run.ratios(load, column, unit, "peer")
        return f"{median(figures):.0f}{': ' if ratios else ''}{spread(ratios)}" if figures else ""

    rows = [
        [f"{load.name}: {unit}", *(cell(load, column, unit) for column in run.columns)]
        for load in run.loads
        for unit in load.units()
    ]
    print_table(["load", *map(run.title, run.columns)], rows)


def print_verdicts(run: Run) -> None:
    def cell(load: Load, column: Column, system: str) -> str:
        unit = load.units()[0]
        ratios = run.ratios(load, column, unit, system)
        if not ratios:
            return ""
        won = sum(gain(ratio, unit) > 1 for ratio in ratios)
        text = f"{'ahead' if gain(median(ratios), unit) > 1 else 'behind'}, {won} of {len(ratios)}"
        return f"{text}: {spread(ratios)}" if system == "old" else text

    cells = {
        f"{run.title(column)}, beside {name}": [cell(load, column, system) for load in run.loads]
        for system, name in [("peer", run.peer), ("old", "the other build")]
        for column in run.columns
    }
    shown = {title: texts for title, texts in cells.items() if any(texts)}
    if shown:
        rows = [[load.name, *texts] for load, *texts in zip(run.loads, *shown.values())]
        print_table(["result, and rounds won", *shown], rows)


def print_costs(run: Run) -> None:
    head, costs = "CPU us; TCP segments; network bytes for each byte", COSTS
    if any(turn.growth.flushes for turns in run.turns.values() for turn in turns):
        head, costs = f"{head}; flushes", {**COSTS, "flushes": ".2f"}

    def cell(load: Load, column: Column) -> str:
        if (load, column) not in run.turns:
            return ""
        return "; ".join(format(run.cost(load, column, name), form) for name, form in costs.items())

    rows = [[load.name, *(cell(load, column) for column in run.columns)] for load in run.loads]
    print_table([f"one request: {head}", *map(run.title, run.columns)], rows)


def print_background(run: Run) -> None:
    names = {"sp": "sp", "peer": run.peer, **SYSTEMS}
    shares = (f"{names[s]} {100 * c.services_us / c.time_us:.1f}" for s, c in run.rest.items())
    text = f"CPU of a cluster at rest, in % of a core: {', '.join(shares)}."
    beside = [
        100 * turn.growth.our_clusters_us / turn.growth.time_us
        for (_, column), turns in run.turns.items()
        for turn in turns
        if column.system == "peer"
    ]
    if beside:
        text += f" In the median turn of {run.peer}, our clusters used {median(beside):.0f} %."
    print(textwrap.fill(text, 100))


def check_locality(run: Run) -> None:
    """All nodes share this computer, so a short cut to a foreign node would flatter us."""
    for load, column in run.turns:
        copies_sent = 2 * (100 - load.reads) / 100 + (column.client == "host")
        # The margin is for the requests of the ramp, whose number is an estimate.
        if column.system != "peer" and run.cost(load, column, "network_bytes") < 0.7 * copies_sent:
            sys.exit(f"{run.title(column)}, {load.name}: too little data has crossed the network")


def main() -> None:
    SYSTEMS["openssl"] = f"OpenSSL {sys.argv[3]}"
    run = Run(sys.argv[1], int(sys.argv[2]), sys.stdin)
    print_speeds(run)
    print_verdicts(run)
    print_costs(run)
    print_background(run)
    check_locality(run)


if __name__ == "__main__":
    main()
