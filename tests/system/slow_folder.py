#!/usr/bin/python3
"""slow_folder.py FOLDER MOUNT: shows the files of FOLDER at MOUNT.
Each write to FILE waits for the seconds in FILE.delay."""
import os
import sys
import time

import fusepy

folder, mount = sys.argv[1:]


class Slow(fusepy.Operations):
    def getattr(self, path, fh=None):
        found = os.stat(folder + path)
        return {key: getattr(found, key) for key in ("st_mode", "st_size", "st_nlink")}

    def open(self, path, flags):
        return os.open(folder + path, os.O_RDWR)

    def read(self, path, size, offset, fh):
        return os.pread(fh, size, offset)

    def write(self, path, data, offset, fh):
        with open(f"{folder}{path}.delay") as delay:
            time.sleep(float(delay.read() or 0))
        return os.pwrite(fh, data, offset)


fusepy.FUSE(Slow(), mount, foreground=True, big_writes=True, direct_io=True)
