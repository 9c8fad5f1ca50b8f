#!/usr/bin/env python3
"""feature_table.py: turn the lines of features.sh on standard input into its tables.

A line is row|column|kind|request|volume|rate. The column "base" is the divisor.
"""

import sys
from collections import defaultdict
from collections.abc import Iterable
from statistics import median

TITLES = {
    "library": "library",
    "vhost": "vhost-user",
    "socket": "NBD socket",
    "ublk": "ublk",
    "nbd": "NBD device",
    "fuse": "FUSE device",
    "nvmf": "NVMe/TCP",
    "iscsi": "iSCSI",
}
SIZES = ("small", "large")
Load = tuple[str, str, str]  # kind, request, volume
Cell = tuple[str, str, str, str, str]  # row, column, and a load


def read_turns(lines: Iterable[str]) -> tuple[dict[Cell, float], dict[Load, float]]:
    """Return the ratio of each cell, and the median rate of each plain load."""
    rates: dict[Cell, list[float]] = defaultdict(list)
    plain: dict[Load, list[float]] = defaultdict(list)
    for line in lines:
        row, column, kind, request, volume, rate = line.split("|")
        load = (kind, request, volume)
        (plain[load] if column == "base" else rates[(row, column, *load)]).append(float(rate))
    bases = {load: median(values) for load, values in plain.items()}
    return {cell: median(values) / bases[cell[2:]] for cell, values in rates.items()}, bases


def print_row(fields: Iterable[str]) -> None:
    print(f"| {' | '.join(fields)} |")


def print_table(ratios: dict[Cell, float], bases: dict[Load, float], kind: str) -> None:
    rows = dict.fromkeys(cell[0] for cell in ratios)
    columns = dict.fromkeys(cell[1] for cell in ratios)
    loads = [(kind, request, volume) for request in SIZES for volume in SIZES]
    cell = "{}, {} / {}, {}"
    print_row([f"{kind}s", *(TITLES[column] for column in columns)])
    print("|---" * (len(columns) + 1) + "|")
    rates = cell.format(*(f"{bases[load]:.0f}" for load in loads))
    print_row(["the divisor, ops/s", rates, *[""] * (len(columns) - 1)])
    for row in rows:
        cells = ((f"{ratios[(row, way, *load)]:.2f}" for load in loads) for way in columns)
        print_row([row, *(cell.format(*figures) for figures in cells)])
    print()


def main() -> None:
    ratios, bases = read_turns(sys.stdin)
    if not ratios:
        return
    for kind in dict.fromkeys(load[0] for load in bases):
        print_table(ratios, bases, kind)
    print("| the worst cells | interface | load | ratio |\n|---|---|---|---|")
    worst: dict[tuple[str, str], Cell] = {}
    for cell in sorted(ratios, key=ratios.__getitem__):
        worst.setdefault(cell[:2], cell)
    for cell in list(worst.values())[:5]:
        row, way, kind, request, volume = cell
        print_row([row, TITLES[way], f"{request} {kind}s, {volume} volume", f"{ratios[cell]:.2f}"])


if __name__ == "__main__":
    main()
