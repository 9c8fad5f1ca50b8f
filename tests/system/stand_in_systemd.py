#!/usr/bin/python3 -IS
"""systemctl and systemd-run for the computers of computers.sh. It reads the shipped units and their
drop-ins, and runs the services as root and without a sandbox. Timers are enabled, but never fire.
A verb, option or unit that it does not know is an error."""
import fnmatch
import os
import select
import signal
import socket
import sys
import time

SHIPPED = os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../packaging/systemd")
STATE = "/run/units"  # UNIT exists while it is active, and UNIT.main has its process
TRANSIENT = "/run/systemd/transient"
WANTS = {"service": "/etc/systemd/system/multi-user.target.wants",
         "timer": "/etc/systemd/system/timers.target.wants"}
FLAGS = {"-q", "--quiet", "--now", "--no-block", "--plain", "--no-legend", "--no-pager", "--all",
         "--value", "--collect", "--remain-after-exit", "--state=active,activating"}


def read(path):
    try:
        with open(path) as file:
            return file.read()
    except (FileNotFoundError, ProcessLookupError):
        return ""


def write(path, text):
    with open(f"{path}~", "w") as file:
        file.write(str(text))
    os.rename(f"{path}~", path)


def remove(*paths):
    for path in filter(os.path.exists, paths):
        os.remove(path)


def listed(folder):
    return sorted(os.listdir(folder)) if os.path.isdir(folder) else []


def settings(unit):
    """The last value of each key, and all values of Wants."""
    instance = unit.rsplit(".", 1)[0].partition("@")[2]
    text = read(f"{SHIPPED}/{unit.replace('@' + instance, '@')}") or read(f"{TRANSIENT}/{unit}")
    if not text:
        sys.exit(f"Unit {unit} not found.")
    for folder in (f"/etc/systemd/system/{unit}.d", f"/run/systemd/system/{unit}.d"):
        text += "".join(read(f"{folder}/{file}") for file in listed(folder))
    found = {"Wants": ""}
    for line in text.replace("%i", instance).splitlines():
        key, _, value = line.partition("=")
        found[key] = f"{found[key]} {value}" if key == "Wants" else value
    return found


def is_active(unit):
    return os.path.exists(f"{STATE}/{unit}")


def active_units():
    return [unit for unit in listed(STATE) if unit.endswith(".service")]


def link_of(unit):
    return f"{WANTS[unit.rsplit('.', 1)[1]]}/{unit}"


def supervise(unit, unit_settings):
    """UNIT.outcome tells whether the first run of the program became ready."""
    environment = {"PATH": os.environ["PATH"], "NOTIFY_SOCKET": f"{STATE}/{unit}.notify"}
    for line in read(unit_settings.get("EnvironmentFile", "-")[1:]).splitlines():
        environment.update([line.split("=", 1)])
    if "RuntimeDirectory" in unit_settings:
        os.makedirs(f"/run/{unit_settings['RuntimeDirectory']}", exist_ok=True)
    notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notices.bind(environment["NOTIFY_SOCKET"])
    words = unit_settings["ExecStart"].removeprefix("/usr/sbin/").split()

    def tell(outcome):
        if not read(f"{STATE}/{unit}.outcome"):
            write(f"{STATE}/{unit}.outcome", outcome)

    while not os.path.exists(f"{STATE}/{unit}.stop"):
        program = os.posix_spawnp(words[0], words, environment, setsigdef=[signal.SIGPIPE])
        write(f"{STATE}/{unit}.main", program)
        ended = os.pidfd_open(program)
        if unit_settings.get("Type") != "notify":
            tell("ready")
        while notices in select.select([notices, ended], [], [])[0]:
            if b"READY=1" in notices.recv(4096):
                tell("ready")
        os.close(ended)
        remove(f"{STATE}/{unit}.main")
        tell("failed")
        if os.waitpid(program, 0)[1] == 0 or unit_settings.get("Restart") != "on-failure":
            return
        time.sleep(0.2)


def detach(unit, unit_settings):
    """Like a real service, it survives its caller, and holds none of the caller's files."""
    os.setsid()
    os.closerange(0, 1024)
    os.set_inheritable(os.open("/dev/null", os.O_RDONLY), True)
    os.set_inheritable(os.open(f"/var/log/{unit}.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND), True)
    os.dup2(1, 2)
    try:
        write(f"{STATE}/{unit}", "")
        supervise(unit, unit_settings)
    except OSError as error:
        os.write(2, f"{error}\n".encode())
        write(f"{STATE}/{unit}.outcome", "failed")
    finally:
        remove(f"{STATE}/{unit}.notify", f"{STATE}/{unit}")
        os._exit(0)


def start(unit, waits):
    unit_settings = settings(unit)
    unless = unit_settings.get("ConditionPathExists", "")
    if not unit.endswith(".service") or unless.startswith("!") and os.path.exists(unless[1:]):
        return
    if "sp-beacon.service" in unit_settings["Wants"].split():
        start("sp-beacon.service", False)
    if is_active(unit):
        return
    outcome = f"{STATE}/{unit}.outcome"
    remove(outcome, f"{STATE}/{unit}.stop")
    if os.fork() == 0:
        detach(unit, unit_settings)
    while not read(outcome) and (waits or not is_active(unit)):
        time.sleep(0.01)
    if waits and read(outcome) != "ready":
        sys.exit(f"Job for {unit} failed.")


def stop(units, by=signal.SIGTERM):
    for unit in units:
        write(f"{STATE}/{unit}.stop", "")
    signalled = {""}
    while any(map(is_active, units)):
        for program in {read(f"{STATE}/{unit}.main") for unit in units} - signalled:
            signalled.add(program)
            try:
                os.kill(int(program), by)
            except ProcessLookupError:
                pass
        time.sleep(0.01)


def show(unit, key):
    if key == "ActiveState":
        return "active" if is_active(unit) else "inactive"
    if key == "MainPID":
        return read(f"{STATE}/{unit}.main") or 0
    return settings(unit)[key]


def control(verb, units, flags, values):
    waits = "--no-block" not in flags
    if verb in ("is-active", "list-units"):
        found = [one for unit in units for one in fnmatch.filter(active_units(), unit)]
        if "-q" not in flags:
            print("".join(f"{unit} loaded active running\n" for unit in found), end="")
        sys.exit(0 if found or verb == "list-units" else 3)
    elif verb == "is-enabled":
        sys.exit(0 if any(os.path.exists(link_of(unit)) for unit in units) else 1)
    elif verb == "show":
        print(show(units[0], values["-p"]))
    elif verb == "enable":
        for unit in filter(settings, units):
            write(link_of(unit), "")
        if "--now" in flags:
            control("start", units, flags, values)
    elif verb == "disable":
        remove(*map(link_of, units))
        if "--now" in flags:
            stop(units)
    elif verb == "start":
        for unit in units:
            start(unit, waits)
    elif verb == "stop":
        stop(units)
    elif verb in ("restart", "try-restart"):
        units = [unit for unit in units if verb == "restart" or is_active(unit)]
        stop(units)
        control("start", units, flags, values)
    elif verb == "poweroff":
        stop(active_units(), signal.SIGKILL)
    elif verb == "default":
        control("start", listed(WANTS["service"]), {"--no-block"}, values)
    elif verb not in ("daemon-reload", "reset-failed"):
        sys.exit(f"systemctl {verb} has no stand-in")


def main():
    arguments, words, flags, values = iter(sys.argv[1:]), [], set(), {}
    for word in arguments:
        if word in ("-p", "--unit"):
            values[word] = next(arguments)
        elif word in FLAGS:
            flags.add(word)
        elif word.startswith("-"):
            sys.exit(f"the option {word} has no stand-in")
        else:
            words.append(word)
    os.makedirs(STATE, exist_ok=True)
    if sys.argv[0].endswith("systemd-run"):
        os.makedirs(TRANSIENT, exist_ok=True)
        write(f"{TRANSIENT}/{values['--unit']}.service", f"ExecStart={' '.join(words)}\n")
        words = ["start", values["--unit"]]
    units = [word if "." in word else f"{word}.service" for word in words[1:]]
    control(words[0], units, flags, values)


main()
