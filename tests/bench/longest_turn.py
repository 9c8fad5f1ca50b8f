"""longest_turn.py PID: follows the turns of a service's reactor until SIGTERM, then prints the longest
in milliseconds: by the CPU time of its thread, and by the wall clock.

A turn lasts from a return of io_uring_enter to the next call of it. The thread is stopped at both
(ptrace), so the kernel's count of its CPU time is exact. The wall clock also counts these stops, and
the time in which others had the CPU.
"""
import ctypes
import os
import signal
import struct
import sys
import time

PTRACE_SYSCALL, PTRACE_SEIZE, PTRACE_INTERRUPT, PTRACE_GET_SYSCALL_INFO = 24, 0x4206, 0x4207, 0x420E
PTRACE_O_TRACESYSGOOD = 1
SYSCALL_STOP = signal.SIGTRAP | 0x80
SYSCALL_ENTRY = 1
SYSCALL_INFO = struct.Struct("=B23xQ")  # of struct ptrace_syscall_info: op, entry.nr
IO_URING_ENTER = 426

libc = ctypes.CDLL(None, use_errno=True)
libc.ptrace.argtypes = [ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p]


def ptrace(request, pid, address=0, data=0):
    if libc.ptrace(request, pid, address, data) < 0:
        sys.exit(f"cannot trace process {pid}: {os.strerror(ctypes.get_errno())}")


def calls(pid):
    """The number of each system call as it begins, and None as it ends. The thread waits meanwhile."""
    info = ctypes.create_string_buffer(SYSCALL_INFO.size)
    ptrace(PTRACE_SEIZE, pid, 0, PTRACE_O_TRACESYSGOOD)
    ptrace(PTRACE_INTERRUPT, pid)
    while True:
        status = os.waitpid(pid, 0)[1]
        if not os.WIFSTOPPED(status):
            sys.exit(f"process {pid} has ended")
        stop, is_event = os.WSTOPSIG(status), status >> 16 != 0
        if stop == SYSCALL_STOP:
            ptrace(PTRACE_GET_SYSCALL_INFO, pid, len(info), info)
            op, number = SYSCALL_INFO.unpack(info)
            yield number if op == SYSCALL_ENTRY else None
        ptrace(PTRACE_SYSCALL, pid, 0, 0 if stop == SYSCALL_STOP or is_event else stop)


def turns(pid):
    """Nanoseconds of each: of CPU, and of the wall clock."""
    schedstat = os.open(f"/proc/{pid}/task/{pid}/schedstat", os.O_RDONLY)

    def clocks():
        return int(os.pread(schedstat, 100, 0).split()[0]), time.monotonic_ns()

    begun, in_ring = None, False
    for number in calls(pid):
        if number == IO_URING_ENTER and begun:
            yield [now - then for now, then in zip(clocks(), begun)]
        elif number is None and in_ring:
            begun = clocks()
        in_ring = number == IO_URING_ENTER


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    cpu_ns = wall_ns = 0
    try:
        for cpu, wall in turns(int(sys.argv[1])):
            cpu_ns, wall_ns = max(cpu_ns, cpu), max(wall_ns, wall)
    except KeyboardInterrupt:
        if cpu_ns == 0:
            sys.exit("no turn was seen, or this kernel does not count the CPU time of threads")
        print(f"{cpu_ns / 1e6:.1f} {wall_ns / 1e6:.1f}")


main()
