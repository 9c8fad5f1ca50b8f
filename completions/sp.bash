# Completion of the sp-* commands for bash. Made by completions/generate.sh from commands.tsv: run make completions.

_sp_options() { # command, verb: its options, one a line
  case "$1 $2" in
    "sp-api-proxy ") printf '%s\n' '--config=PATH' --help '--listen=ADDRESS' '--node=N' --show-config '--state=FILE' --version ;;
    "sp-attach ") printf '%s\n' '--client=N' '--config=PATH' --detach --device --exact --force '--format=table|tsv|json' --help --here '--in=MEMBER' '--iscsi=ADDRESS' --json '--libvirt=TARGET' --list --no-header '--node=N' '--nvmf=ADDRESS' --read-only --shared --show-config '--socket=PATH' '--spin=DURATION' '--timeout=DURATION' --verbose --version '--vhost=PATH' '--wait-for-room=DURATION' ;;
    "sp-audit ") printf '%s\n' '--call=NAME' '--config=PATH' '--dir=DIR' --exact '--format=table|tsv|json' --help --json '--limit=N' --no-header '--node=N' --raw --refused --show-config '--since=TIME' '--tenant=NAME' '--timeout=DURATION' '--token=NAME' '--until=TIME' --version '--volume=NAME' ;;
    "sp-audit list") printf '%s\n' --help ;;
    "sp-audit verify") printf '%s\n' '--expect=HASH' --help ;;
    "sp-backup ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' '--rclone-config=PATH' --show-config '--timeout=DURATION' --version ;;
    "sp-backup store") printf '%s\n' --dry-run --help --yes ;;
    "sp-backup check") printf '%s\n' --help ;;
    "sp-backup run") printf '%s\n' --dry-run --full --help --if-active --now ;;
    "sp-backup status") printf '%s\n' --help ;;
    "sp-backup verify") printf '%s\n' --accept-loss --help --if-active --own ;;
    "sp-backup prune") printf '%s\n' --dry-run --help --if-active --yes ;;
    "sp-backup delete") printf '%s\n' --dry-run --help --yes ;;
    "sp-backup list") printf '%s\n' --help ;;
    "sp-backup fetch") printf '%s\n' '--cluster=ID' --dry-run --full --help '--template=NAME' ;;
    "sp-backup extract") printf '%s\n' '--cluster=ID' --help --skip-damaged ;;
    "sp-backup definition") printf '%s\n' '--cluster=ID' --help ;;
    "sp-backup open") printf '%s\n' '--cache-dir=PATH' '--cache-size=SIZE' '--cluster=ID' --help ;;
    "sp-balance ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-balance plan") printf '%s\n' --help ;;
    "sp-balance apply") printf '%s\n' --help --wait ;;
    "sp-balance cancel") printf '%s\n' --help ;;
    "sp-balance status") printf '%s\n' --help --wait ;;
    "sp-beacon ") printf '%s\n' --accept-hardware --bootstrap '--config=PATH' --help '--node=N' --show-config '--spin=DURATION' --verbose --version ;;
    "sp-bench ") printf '%s\n' '--block=SIZE' '--check=FILE' '--config=PATH' '--depth=N' '--direct-writes=auto|on|off' --exact --force '--format=table|tsv|json' '--from=SIZE' --help '--jobs=N' --json --no-header --no-verify '--node=N' '--operations=N' '--pattern=random|sequential' '--ramp=DURATION' '--range=SIZE' '--reads=N' '--record=FILE' --show-config '--spin=DURATION' '--time=DURATION' '--timeout=DURATION' --verbose --version '--vhost=PATH' --yes ;;
    "sp-block ") printf '%s\n' '--config=PATH' --help '--node=N' '--pod=FOLDER' --release --show-config '--spin=DURATION' --verbose --version '--way=ublk|nbd|fuse' ;;
    "sp-cert ") printf '%s\n' '--config=PATH' --help '--node=N' --show-config --version ;;
    "sp-cert list") printf '%s\n' --exact '--format=table|tsv|json' --help --json --no-header ;;
    "sp-cert trust") printf '%s\n' --help ;;
    "sp-cert authorities") printf '%s\n' --help --metrics ;;
    "sp-cert scraper") printf '%s\n' --help ;;
    "sp-check ") printf '%s\n' '--attempts=N' '--config=PATH' --exact '--format=table|tsv|json' --help --json '--mail=ADDRESS' --no-header '--node=N' --quiet '--sendmail=PATH' --show-config '--state=PATH' '--timeout=DURATION' --version ;;
    "sp-check cluster") printf '%s\n' --help ;;
    "sp-check node") printf '%s\n' --help ;;
    "sp-check disk") printf '%s\n' --help ;;
    "sp-check care") printf '%s\n' --help ;;
    "sp-check sites") printf '%s\n' --help ;;
    "sp-check monitor") printf '%s\n' '--alertmanager=ADDRESS' --help '--vmalert=ADDRESS' ;;
    "sp-compare ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--spin=DURATION' '--timeout=DURATION' --verbose --version ;;
    "sp-csi ") printf '%s\n' '--config=PATH' --controller --evict --help '--node=N' --pod '--share-addresses=FIRST-LAST/PREFIX' '--share-client=NET' --share-trust-content --show-config '--socket=PATH' --verbose --version ;;
    "sp-csi join-worker") printf '%s\n' --help '--way=ublk|nbd' ;;
    "sp-csi remove-workers") printf '%s\n' --help ;;
    "sp-csi manifests") printf '%s\n' '--evictor=URL' --group-snapshots --help --no-snapshots '--node-label=KEY' '--policy=NAME' '--registry=PREFIX' '--template=NAME' ;;
    "sp-disk ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-disk drain") printf '%s\n' --cancel --dry-run --force --help --pause --wait ;;
    "sp-disk healing") printf '%s\n' '--after=DURATION' --dry-run '--heal=on|off' --help '--move-rate=SIZE' '--split=on|off' ;;
    "sp-disk list") printf '%s\n' --help ;;
    "sp-disk show") printf '%s\n' --help ;;
    "sp-disk describe") printf '%s\n' --dry-run --help ;;
    "sp-disk eject") printf '%s\n' --dry-run --help ;;
    "sp-disk retest") printf '%s\n' --dry-run --help ;;
    "sp-disk allow-reads") printf '%s\n' --dry-run --help ;;
    "sp-disk retrim") printf '%s\n' --help ;;
    "sp-disk pack") printf '%s\n' --help ;;
    "sp-disk journal") printf '%s\n' --help ;;
    "sp-disk forget") printf '%s\n' --accept-loss --dry-run --force --help '--keep=N' --yes ;;
    "sp-disk accept-outdated") printf '%s\n' --dry-run --help --yes ;;
    "sp-disk-check ") printf '%s\n' --digest --exact '--format=table|tsv|json' --help '--journal=PATH' --json '--locate=VOLUME:OBJECT:BLOCK' --no-data --no-header '--recovery-key=FILE' --summary --version --without-journal ;;
    "sp-disk-init ") printf '%s\n' --as-journal '--cluster=ID' '--config=PATH' --dry-run --encrypt --exact '--force-overwrite=NAME' '--format=table|tsv|json' --help '--id=N' '--journal=PATH' --json --list --no-header '--node=N' '--parts=N' '--recovery-public-key=TEXT' --show-config '--size=SIZE' --sparse --version ;;
    "sp-disk-read ") printf '%s\n' --deleted --exact '--format=table|tsv|json' --help '--journal=PATH' --json --list '--map=PATH' --no-header --outdated '--recovery-key=FILE' '--size=SIZE' --skip-damaged --version --without-journal ;;
    "sp-disk-scan ") printf '%s\n' --exact '--format=table|tsv|json' --help '--journal=PATH' --journals --json --no-header '--recovery-key=FILE' --toml --version --without-journal ;;
    "sp-dr ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-dr list") printf '%s\n' --help ;;
    "sp-dr show") printf '%s\n' --help ;;
    "sp-dr set") printf '%s\n' --dry-run --help ;;
    "sp-dr remove") printf '%s\n' --dry-run --help --yes ;;
    "sp-dr check") printf '%s\n' --help ;;
    "sp-dr rpo") printf '%s\n' --help ;;
    "sp-dr test") printf '%s\n' --all --dry-run --end --gone --help --keep --partial '--point=TIME' ;;
    "sp-dr failover") printf '%s\n' --all --dry-run '--fenced=WHO' --gone --help --partial '--point=TIME' --yes ;;
    "sp-dr rejoin") printf '%s\n' --dry-run --help --yes ;;
    "sp-dr switch") printf '%s\n' --abort --all --dry-run --force --help --partial '--to=SITE' '--wait=DURATION' --yes ;;
    "sp-dr gate") printf '%s\n' --alone --help ;;
    "sp-drive ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--smartctl=PATH' '--sysfs=PATH' '--timeout=DURATION' --version ;;
    "sp-drive list") printf '%s\n' --help ;;
    "sp-drive show") printf '%s\n' --help ;;
    "sp-drive advise") printf '%s\n' --help ;;
    "sp-drive serve") printf '%s\n' '--admin-timeout=DURATION' --help '--interval=DURATION' '--io-timeout=DURATION' '--smartctl-interval=DURATION' --verbose ;;
    "sp-drive release") printf '%s\n' --help ;;
    "sp-drive reset") printf '%s\n' --help --yes ;;
    "sp-encrypt ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-encrypt status") printf '%s\n' --help ;;
    "sp-encrypt start") printf '%s\n' --all --help --wait ;;
    "sp-encrypt pause") printf '%s\n' --help ;;
    "sp-encrypt resume") printf '%s\n' --help ;;
    "sp-encrypt new-recovery-key") printf '%s\n' --help ;;
    "sp-encrypt set-recovery-key") printf '%s\n' --help '--public-key=TEXT' '--recovery-key=FILE' --replace --wait ;;
    "sp-encrypt check-recovery-key") printf '%s\n' --help '--recovery-key=FILE' ;;
    "sp-encrypt public-key") printf '%s\n' --help '--recovery-key=FILE' ;;
    "sp-encrypt new-secret") printf '%s\n' --help ;;
    "sp-encrypt rotate-secret") printf '%s\n' --help --wait ;;
    "sp-encrypt adopt") printf '%s\n' --help '--recovery-key=FILE' ;;
    "sp-encrypt erase") printf '%s\n' --dry-run --force --help --yes ;;
    "sp-find ") printf '%s\n' --exact '--format=table|tsv|json' --help --json --no-header --version ;;
    "sp-grant ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config --version ;;
    "sp-grant list") printf '%s\n' --help ;;
    "sp-grant serve") printf '%s\n' --help ;;
    "sp-grant prepare") printf '%s\n' --help '--user=NAME' ;;
    "sp-host ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-host list") printf '%s\n' --help ;;
    "sp-host add") printf '%s\n' --dry-run --exist-ok '--for=DURATION' --help '--id=N' '--room=NAME' ;;
    "sp-host room") printf '%s\n' --dry-run --help ;;
    "sp-host join") printf '%s\n' --help --replace ;;
    "sp-host invite") printf '%s\n' '--for=DURATION' --help ;;
    "sp-host rotate-key") printf '%s\n' --help ;;
    "sp-host kubernetes") printf '%s\n' --help --rotate --shares '--template=NAME' '--workers=N' ;;
    "sp-host remove") printf '%s\n' --dry-run --force --help --yes ;;
    "sp-iscsi ") printf '%s\n' '--config=PATH' --help '--home-after=DURATION' '--instance=N' '--node=N' --show-config '--spin=DURATION' --verbose --version ;;
    "sp-kv ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-kv list") printf '%s\n' --help ;;
    "sp-kv get") printf '%s\n' --help ;;
    "sp-kv set") printf '%s\n' --dry-run --help '--if-version=N' ;;
    "sp-kv unset") printf '%s\n' --dry-run --help '--if-version=N' ;;
    "sp-kv create") printf '%s\n' --dry-run --exist-ok --help ;;
    "sp-kv delete") printf '%s\n' --dry-run --help --yes ;;
    "sp-mgmt ") printf '%s\n' '--config=PATH' --help --is-active '--node=N' --show-config '--spin=DURATION' '--unlock=PATH' --verbose --version ;;
    "sp-nfs ") printf '%s\n' '--config=PATH' --help '--node=N' --release --show-config '--spin=DURATION' --verbose --version '--way=ublk|nbd|fuse' ;;
    "sp-node ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-node list") printf '%s\n' --help ;;
    "sp-node add") printf '%s\n' --dry-run --exist-ok '--fault-set=NAME' --help --no-vote '--room=NAME' ;;
    "sp-node remove") printf '%s\n' --dry-run --force --help --yes ;;
    "sp-node forget-server") printf '%s\n' --dry-run --help ;;
    "sp-node voting") printf '%s\n' --dry-run --help ;;
    "sp-node raise-level") printf '%s\n' --help --no-healing --no-splitting ;;
    "sp-node check-stop") printf '%s\n' --help '--room=NAME' ;;
    "sp-node maintenance") printf '%s\n' '--description=TEXT' --dry-run --end '--for=DURATION' --force --help '--room=NAME' ;;
    "sp-node networks") printf '%s\n' --help ;;
    "sp-node drain-network") printf '%s\n' --dry-run --end --help ;;
    "sp-node reload") printf '%s\n' --help ;;
    "sp-node jobs") printf '%s\n' --help ;;
    "sp-node keys") printf '%s\n' --help --own ;;
    "sp-node roles") printf '%s\n' --dry-run --help ;;
    "sp-node rotate-key") printf '%s\n' --all --help ;;
    "sp-node revoke") printf '%s\n' --dry-run --force --help --yes ;;
    "sp-node invite") printf '%s\n' '--for=DURATION' --help '--roles=ROLES' ;;
    "sp-node join") printf '%s\n' --help ;;
    "sp-nvmf ") printf '%s\n' '--config=PATH' --help '--home-after=DURATION' '--instance=N' '--node=N' --show-config '--spin=DURATION' --verbose --version ;;
    "sp-placement ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-placement list") printf '%s\n' --help ;;
    "sp-placement show") printf '%s\n' --help ;;
    "sp-placement add") printf '%s\n' --dry-run --exist-ok --force --help ;;
    "sp-placement remove") printf '%s\n' --dry-run --force --help ;;
    "sp-placement rename") printf '%s\n' --dry-run --help ;;
    "sp-placement delete") printf '%s\n' --dry-run --help --yes ;;
    "sp-plan ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-plan hardware") printf '%s\n' '--data=SIZE' '--disk-sets=N' '--drive-speed=SPEED' '--drives=DRIVES' '--file=PATH' --hard-disks --help '--network-speed=SPEED' '--nodes=N' '--racks=RACKS' --two-rooms --witness ;;
    "sp-plan cluster") printf '%s\n' '--data=SIZE' '--disk-sets=N' '--drive-speed=SPEED' '--drives=DRIVES' '--file=PATH' --hard-disks --help '--network-speed=SPEED' '--nodes=N' '--racks=RACKS' --two-rooms --witness ;;
    "sp-replicate ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-replicate key") printf '%s\n' --help '--host-key=PATH' ;;
    "sp-replicate site") printf '%s\n' --dry-run --help --yes ;;
    "sp-replicate run") printf '%s\n' --dry-run '--entity=ENTITY' --full --help --if-active ;;
    "sp-replicate status") printf '%s\n' --help ;;
    "sp-replicate list") printf '%s\n' --help ;;
    "sp-replicate verify") printf '%s\n' --help --if-active ;;
    "sp-replicate fetch") printf '%s\n' --dry-run --help '--template=NAME' ;;
    "sp-replicate expire") printf '%s\n' '--after=DURATION' --dry-run --help ;;
    "sp-replicate serve") printf '%s\n' --help ;;
    "sp-replicate authorized-keys") printf '%s\n' --help ;;
    "sp-replicate receive") printf '%s\n' --help ;;
    "sp-scrub ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-scrub start") printf '%s\n' --dry-run --help --wait ;;
    "sp-scrub pause") printf '%s\n' --dry-run --help ;;
    "sp-scrub continue") printf '%s\n' --dry-run --help ;;
    "sp-scrub status") printf '%s\n' --help ;;
    "sp-security ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-security status") printf '%s\n' --help ;;
    "sp-security check") printf '%s\n' --help ;;
    "sp-security settings") printf '%s\n' --help ;;
    "sp-security require") printf '%s\n' --dry-run --help ;;
    "sp-security allow") printf '%s\n' --dry-run --help ;;
    "sp-security encrypt-data") printf '%s\n' --dry-run --help ;;
    "sp-security cipher") printf '%s\n' --dry-run --help ;;
    "sp-serve ") printf '%s\n' '--config=PATH' --help '--instance=N' '--node=N' --show-config '--spin=DURATION' --verbose --version ;;
    "sp-setup-plan ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-setup-plan new") printf '%s\n' --help ;;
    "sp-setup-plan add") printf '%s\n' '--group=GROUP' --help ;;
    "sp-setup-plan replace") printf '%s\n' '--group=GROUP' --help ;;
    "sp-setup-plan rejoin") printf '%s\n' '--group=GROUP' --help ;;
    "sp-setup-plan remove-disks") printf '%s\n' --help ;;
    "sp-setup-plan retire") printf '%s\n' --dead --help ;;
    "sp-setup-plan servers") printf '%s\n' --help ;;
    "sp-setup-plan node-of") printf '%s\n' --help ;;
    "sp-setup-plan managers") printf '%s\n' --help ;;
    "sp-setup-plan active") printf '%s\n' --help ;;
    "sp-setup-plan users") printf '%s\n' --help ;;
    "sp-setup-plan order") printf '%s\n' --help '--maintenance=TEXT' ;;
    "sp-setup-plan back") printf '%s\n' --help '--since=N' ;;
    "sp-setup-plan level") printf '%s\n' --help ;;
    "sp-setup-plan listed") printf '%s\n' --help ;;
    "sp-setup-plan prove") printf '%s\n' --help ;;
    "sp-setup-plan token") printf '%s\n' --help ;;
    "sp-setup-plan lines") printf '%s\n' --help ;;
    "sp-share ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-share list") printf '%s\n' --help ;;
    "sp-share create") printf '%s\n' '--address=ADDRESS' --any-port '--client=NET' --dry-run '--erase=VOLUME' --exist-ok '--file-system=xfs|ext4' --force --help --no-root-squash --no-wait --own-handles --read-only --trust-content '--volume=VOLUME' ;;
    "sp-share update") printf '%s\n' --any-port '--client=NET' --dry-run --help --no-root-squash --no-wait --privileged-port --read-only --read-write --root-squash '--wait-for-room=DURATION' ;;
    "sp-share move") printf '%s\n' --dry-run --help --no-wait '--to=N' ;;
    "sp-share delete") printf '%s\n' --dry-run --help --yes ;;
    "sp-sim ") printf '%s\n' '--compare=NAME=VALUE' --drawn '--first-seed=N' '--focus=NAME' --help '--jobs=N' --list-focuses --list-knobs --list-planted '--nodes=N' '--plant=NAME' --probes --require-probes --scale '--seeds=N' '--set=NAME=VALUE' --shrink '--time=DURATION' --until-failure --verbose --version '--watch=VOLUME:BLOCK' '--without-faults=NUMBERS' ;;
    "sp-snap ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-snap create") printf '%s\n' --bind '--delete-after=DURATION' --dry-run --exist-ok '--freeze=COMMAND' --help '--tag=NAME=VALUE' ;;
    "sp-snap list") printf '%s\n' --help '--prefix=TEXT' ;;
    "sp-snap space") printf '%s\n' --help ;;
    "sp-snap show") printf '%s\n' --help ;;
    "sp-snap delete") printf '%s\n' --dry-run --help --now --yes ;;
    "sp-snap deleted") printf '%s\n' --help ;;
    "sp-snap undelete") printf '%s\n' '--as=NAME' --dry-run --help ;;
    "sp-snap purge") printf '%s\n' --dry-run --help --yes ;;
    "sp-snap rename") printf '%s\n' --dry-run --help ;;
    "sp-snap tag") printf '%s\n' --dry-run --help ;;
    "sp-snap keep") printf '%s\n' --bind '--delete-after=DURATION' --dry-run --help ;;
    "sp-snap rollback") printf '%s\n' --dry-run --help --yes ;;
    "sp-snap clone") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' --dry-run --exist-ok '--guaranteed-iops=N' --help '--iops=N' '--limits=total|per-gib' '--read-bandwidth=SIZE' '--read-iops=N' '--size=SIZE' '--tag=NAME=VALUE' '--write-bandwidth=SIZE' '--write-iops=N' ;;
    "sp-snap diff") printf '%s\n' --help --total ;;
    "sp-snap send") printf '%s\n' '--from=SNAPSHOT' --help '--resume=TOKEN' ;;
    "sp-snap receive") printf '%s\n' '--delete-after=DURATION' --help '--tag=NAME=VALUE' '--template=NAME' --token ;;
    "sp-snap verify") printf '%s\n' --help ;;
    "sp-stat ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json '--listen=ADDRESS' --no-header '--node=N' '--refresh=DURATION' --show-config '--timeout=DURATION' --version ;;
    "sp-stat print") printf '%s\n' --help '--parts=LIST' ;;
    "sp-stat targets") printf '%s\n' --help ;;
    "sp-stat hosts") printf '%s\n' --help ;;
    "sp-state ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--journal=PATH' --json --no-header '--node=N' '--recovery-key=FILE' --show-config '--timeout=DURATION' --version --without-journal ;;
    "sp-state save") printf '%s\n' '--from=PLACE' --help --overwrite ;;
    "sp-state show") printf '%s\n' --help ;;
    "sp-state diff") printf '%s\n' --help ;;
    "sp-state rebuild") printf '%s\n' '--from=PLACE' --help --outdated --overwrite '--plan=PLAN' '--sole-voter=N' ;;
    "sp-state apply") printf '%s\n' --help --yes ;;
    "sp-status ") printf '%s\n' '--acknowledge=CODE' '--config=PATH' --exact '--for=DURATION' '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --quiet --requests --show-config '--timeout=DURATION' --version '--wait=healthy' ;;
    "sp-system ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-system list") printf '%s\n' --help ;;
    "sp-system card") printf '%s\n' --help ;;
    "sp-system add") printf '%s\n' '--as=NAME' --dry-run --exist-ok --help ;;
    "sp-system join") printf '%s\n' --dry-run --help ;;
    "sp-system leave") printf '%s\n' --dry-run --help ;;
    "sp-system drain") printf '%s\n' --allow-weaker --dry-run --help --merge '--to=MEMBER' ;;
    "sp-system names") printf '%s\n' '--clear=NAME' --help ;;
    "sp-system forget") printf '%s\n' --dry-run --force --help --yes ;;
    "sp-target ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-target add-group") printf '%s\n' '--address=ADDRESS' --dry-run --exist-ok --help '--protocol=nvmf|iscsi' ;;
    "sp-target delete-group") printf '%s\n' --dry-run --help ;;
    "sp-target add-portal") printf '%s\n' --dry-run --exist-ok --fixed --help '--instance=N' '--node=N' ;;
    "sp-target delete-portal") printf '%s\n' --dry-run --help ;;
    "sp-target add-host") printf '%s\n' --dry-run --exist-ok --help '--network=NET' '--secret-file=FILE' '--target-secret-file=FILE' '--target-user=USER' '--user=USER' ;;
    "sp-target update-host") printf '%s\n' --dry-run --help '--network=NET' --no-secret --no-target-secret '--remove-network=NET' '--secret-file=FILE' '--target-secret-file=FILE' '--target-user=USER' '--user=USER' ;;
    "sp-target delete-host") printf '%s\n' --dry-run --help ;;
    "sp-target export") printf '%s\n' --all-hosts --dry-run --force '--group=GROUP' --help '--host=NAME' '--physical-block=512|4096' --read-only --read-write '--wait-for-room=DURATION' ;;
    "sp-target unexport") printf '%s\n' --all-hosts --dry-run --force --help '--host=NAME' ;;
    "sp-target move") printf '%s\n' --dry-run --help '--to=NODE[.K]' ;;
    "sp-target balance") printf '%s\n' --dry-run --help ;;
    "sp-target base-name") printf '%s\n' --dry-run --help ;;
    "sp-target secrets") printf '%s\n' --help ;;
    "sp-target recover-secrets") printf '%s\n' --help '--recovery-key=FILE' ;;
    "sp-target groups") printf '%s\n' --help ;;
    "sp-target portals") printf '%s\n' --help ;;
    "sp-target hosts") printf '%s\n' --help ;;
    "sp-target exports") printf '%s\n' --help ;;
    "sp-target sessions") printf '%s\n' --help --refused ;;
    "sp-template ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-template list") printf '%s\n' --help ;;
    "sp-template status") printf '%s\n' --help ;;
    "sp-template show") printf '%s\n' --help ;;
    "sp-template create") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' '--copies=N' '--disk-sets=N' --dry-run '--erasure-after=DURATION' '--erasure-rate=SIZE' '--erasure=2+2|4+2|8+2|none' --exist-ok '--guaranteed-iops=N' --help '--iops=N' '--limits=total|per-gib' '--min-copies=N' '--place-all=GROUP' '--place-head=GROUP' '--place-tail=GROUP' '--read-bandwidth=SIZE' '--read-iops=N' '--size=SIZE' '--write-bandwidth=SIZE' '--write-iops=N' ;;
    "sp-template update") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' '--copies=N' --dry-run '--erasure-after=DURATION' '--erasure-rate=SIZE' '--erasure=2+2|4+2|8+2|none' --force '--guaranteed-iops=N' --help '--iops=N' '--limits=total|per-gib' '--min-copies=N' '--place-all=GROUP' '--place-head=GROUP' '--place-tail=GROUP' --propagate '--read-bandwidth=SIZE' '--read-iops=N' '--rename=NEW' '--size=SIZE' '--write-bandwidth=SIZE' '--write-iops=N' --yes ;;
    "sp-template sets") printf '%s\n' --help ;;
    "sp-template split") printf '%s\n' --dry-run --help ;;
    "sp-template delete") printf '%s\n' --dry-run --help --yes ;;
    "sp-tenant ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-tenant list") printf '%s\n' --help ;;
    "sp-tenant volumes") printf '%s\n' --help ;;
    "sp-tenant create") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' --dry-run --exist-ok '--generation=N' --help '--hosts=LIST' '--images=LIST' '--iops=N' '--max-size=SIZE' '--max-snapshots=N' '--max-volumes=N' '--nodes=LIST' '--policies=LIST' '--prefix=TEXT' '--read-bandwidth=SIZE' '--read-iops=N' '--set-limits=yes|no' '--templates=LIST' '--write-bandwidth=SIZE' '--write-iops=N' ;;
    "sp-tenant update") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' --dry-run '--generation=N' --help '--hosts=LIST' '--images=LIST' '--iops=N' '--max-size=SIZE' '--max-snapshots=N' '--max-volumes=N' '--nodes=LIST' '--policies=LIST' '--prefix=TEXT' '--read-bandwidth=SIZE' '--read-iops=N' '--set-limits=yes|no' '--templates=LIST' '--write-bandwidth=SIZE' '--write-iops=N' ;;
    "sp-tenant delete") printf '%s\n' --dry-run --force --help --yes ;;
    "sp-tenant assign") printf '%s\n' --dry-run --help --keep-access --merge ;;
    "sp-tenant release") printf '%s\n' --dry-run --help --keep-access --merge ;;
    "sp-token ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-token list") printf '%s\n' --all --help ;;
    "sp-token whoami") printf '%s\n' --help ;;
    "sp-token create") printf '%s\n' '--computer=NODE' --dry-run --exist-ok '--expires=DURATION' --help '--host=NODE' '--networks=LIST' '--output=PATH' --overwrite '--plain-http=yes|no' '--role=viewer|host|volumes|operator|admin' '--rules=default|careful|driver|multi-cluster' '--tenant=NAME' '--volumes=LIST' ;;
    "sp-token update") printf '%s\n' --dry-run '--expires=DURATION' --force --help '--networks=LIST' '--plain-http=yes|no' '--rules=default|careful|driver|multi-cluster' '--volumes=LIST' ;;
    "sp-token rotate") printf '%s\n' --dry-run '--grace=DURATION' --help '--output=PATH' --overwrite ;;
    "sp-token revoke") printf '%s\n' --dry-run --force --help --old --yes ;;
    "sp-token resume") printf '%s\n' --all --dry-run --help ;;
    "sp-top ") printf '%s\n' '--at=TIME' --batch '--config=PATH' '--count=N' --exact '--format=table|tsv|json' --help '--interval=DURATION' --json --no-header '--node=N' '--rows=N' --show-config '--sort=iops|bytes|latency|limited' --version ;;
    "sp-top volumes") printf '%s\n' --help ;;
    "sp-top disks") printf '%s\n' --help ;;
    "sp-top servers") printf '%s\n' --help ;;
    "sp-top nodes") printf '%s\n' --help ;;
    "sp-top threads") printf '%s\n' --help ;;
    "sp-usage ") printf '%s\n' --by-tenant '--config=PATH' --csv '--day=DAY' --exact '--format=table|tsv|json' '--from=TIME' --help --json '--month=MONTH' --no-header '--node=N' --show-config '--timeout=DURATION' '--to=TIME' --version '--with=FILE' ;;
    "sp-usage volumes") printf '%s\n' --help ;;
    "sp-usage tag") printf '%s\n' --help ;;
    "sp-usage tenants") printf '%s\n' --help ;;
    "sp-usage templates") printf '%s\n' --help ;;
    "sp-vcctl ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-vcctl config") printf '%s\n' --dry-run --force --help '--if-version=N' ;;
    "sp-vcctl status") printf '%s\n' --help ;;
    "sp-vcctl plan") printf '%s\n' '--days=N' --help ;;
    "sp-vcctl run") printf '%s\n' --dry-run --help --if-active --yes ;;
    "sp-vcctl tier") printf '%s\n' --dry-run --help --if-active ;;
    "sp-vcctl take") printf '%s\n' --dry-run --help '--hold=REASON' ;;
    "sp-vcctl hold") printf '%s\n' --dry-run --help ;;
    "sp-vcctl release") printf '%s\n' --dry-run --help ;;
    "sp-vcctl revert") printf '%s\n' --dry-run --help --no-undo --yes ;;
    "sp-vcctl clone") printf '%s\n' --dry-run --help --no-tenant '--suffix=TEXT' '--tenant=NAME' ;;
    "sp-vcctl definition") printf '%s\n' --clone --help --original '--suffix=TEXT' ;;
    "sp-vcctl forget") printf '%s\n' --dry-run --help --yes ;;
    "sp-vcctl end") printf '%s\n' --dry-run --help --yes ;;
    "sp-volume ") printf '%s\n' '--config=PATH' --exact '--format=table|tsv|json' --help '--in=MEMBER' --json --no-header '--node=N' --show-config '--timeout=DURATION' --version ;;
    "sp-volume list") printf '%s\n' --help '--machine=ENTITY' --no-tenant '--prefix=TEXT' '--tag=TAG' '--template=NAME' '--tenant=NAME' ;;
    "sp-volume show") printf '%s\n' --help ;;
    "sp-volume status") printf '%s\n' --help ;;
    "sp-volume space") printf '%s\n' --help --total ;;
    "sp-volume info") printf '%s\n' --help ;;
    "sp-volume create") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' --dry-run --exist-ok '--guaranteed-iops=N' --help '--iops=N' '--limits=total|per-gib' '--read-bandwidth=SIZE' '--read-iops=N' '--size=SIZE' '--snapshot=NAME' '--tag=NAME=VALUE' '--template=NAME' '--write-bandwidth=SIZE' '--write-iops=N' ;;
    "sp-volume resize") printf '%s\n' --dry-run --help --yes ;;
    "sp-volume move") printf '%s\n' --allow-weaker '--bandwidth=SIZE' --cancel --dry-run --force --help '--iops=N' --merge '--template=NAME' '--to=MEMBER' --wait ;;
    "sp-volume rebase") printf '%s\n' '--bandwidth=SIZE' --dry-run --force --help '--iops=N' '--snapshot=NAME' --wait ;;
    "sp-volume moving") printf '%s\n' --help ;;
    "sp-volume rename") printf '%s\n' --dry-run --help ;;
    "sp-volume update") printf '%s\n' '--bandwidth=SIZE' '--burst-bandwidth=SIZE' '--burst-iops=N' '--burst-time=DURATION' --dry-run '--for=DURATION' '--guaranteed-iops=N' --help '--iops=N' '--limits=total|per-gib' '--read-bandwidth=SIZE' '--read-iops=N' '--tag=NAME=VALUE' '--write-bandwidth=SIZE' '--write-iops=N' ;;
    "sp-volume freeze") printf '%s\n' '--delete-after=DURATION' --dry-run --help ;;
    "sp-volume delete") printf '%s\n' --dry-run --help --now --yes ;;
    "sp-volume deleted") printf '%s\n' --help ;;
    "sp-volume undelete") printf '%s\n' '--as=NAME' --dry-run --help --merge ;;
    "sp-volume purge") printf '%s\n' --dry-run --help --yes ;;
    "sp-volume export") printf '%s\n' --help '--map=PATH' --overwrite --skip-damaged ;;
    "sp-volume import") printf '%s\n' '--allow-file=PATH' --force '--from=SOURCE' --help '--image-size=SIZE' --raw '--size=SIZE' '--source-format=raw|qcow2|vmdk|vhdx|vpc|vdi|luks|qcow|qed|parallels|dmg|bochs|cloop|vhd' '--source-secret=FILE' '--template=NAME' ;;
    "sp-volume sparsify") printf '%s\n' --help ;;
  esac
}

_sp_verbs() { # command: its verbs
  case "$1" in
    sp-audit) echo list verify ;;
    sp-backup) echo store check run status verify prune delete list fetch extract definition open ;;
    sp-balance) echo plan apply cancel status ;;
    sp-cert) echo list trust authorities scraper ;;
    sp-check) echo cluster node disk care sites monitor ;;
    sp-csi) echo join-worker remove-workers manifests ;;
    sp-disk) echo drain healing list show describe eject retest allow-reads retrim pack journal forget accept-outdated ;;
    sp-dr) echo list show set remove check rpo test failover rejoin switch gate ;;
    sp-drive) echo list show advise serve release reset ;;
    sp-encrypt) echo status start pause resume new-recovery-key set-recovery-key check-recovery-key public-key new-secret rotate-secret adopt erase ;;
    sp-grant) echo list serve prepare ;;
    sp-host) echo list add room join invite rotate-key kubernetes remove ;;
    sp-kv) echo list get set unset create delete ;;
    sp-node) echo list add remove forget-server voting raise-level check-stop maintenance networks drain-network reload jobs keys roles rotate-key revoke invite join ;;
    sp-placement) echo list show add remove rename delete ;;
    sp-plan) echo hardware cluster ;;
    sp-replicate) echo key site run status list verify fetch expire serve authorized-keys receive ;;
    sp-scrub) echo start pause continue status ;;
    sp-security) echo status check settings require allow encrypt-data cipher ;;
    sp-setup-plan) echo new add replace rejoin remove-disks retire servers node-of managers active users order back level listed prove token lines ;;
    sp-share) echo list create update move delete ;;
    sp-snap) echo create list space show delete deleted undelete purge rename tag keep rollback clone diff send receive verify ;;
    sp-stat) echo print targets hosts ;;
    sp-state) echo save show diff rebuild apply ;;
    sp-system) echo list card add join leave drain names forget ;;
    sp-target) echo add-group delete-group add-portal delete-portal add-host update-host delete-host export unexport move balance base-name secrets recover-secrets groups portals hosts exports sessions ;;
    sp-template) echo list status show create update sets split delete ;;
    sp-tenant) echo list volumes create update delete assign release ;;
    sp-token) echo list whoami create update rotate revoke resume ;;
    sp-top) echo volumes disks servers nodes threads ;;
    sp-usage) echo volumes tag tenants templates ;;
    sp-vcctl) echo config status plan run tier take hold release revert clone definition forget end ;;
    sp-volume) echo list show status space info create resize move rebase moving rename update freeze delete deleted undelete purge export import sparsify ;;
  esac
}

# Names of what there is, when a management service answers quickly; else nothing.
_sp_names() { # command, verb
  case "$1 $2" in
    "sp-volume undelete" | "sp-snap undelete") "$1" deleted --format=tsv --no-header --timeout 500ms 2>/dev/null | cut -f1; return ;;
    "sp-target unexport" | "sp-target move") set -- sp-target exports ;;
    "sp-target delete-group" | "sp-target add-portal") set -- sp-target groups ;;
    "sp-target delete-portal") set -- sp-target portals ;;
    "sp-target update-host" | "sp-target delete-host") set -- sp-target hosts ;;
    "sp-snap create" | "sp-snap list" | "sp-snap space") set -- sp-volume ;;
    "sp-snap rollback" | "sp-snap diff" | "sp-volume export" | "sp-target export" | "sp-attach "*) _sp_volumes_or_snapshots; return ;;
  esac
  case "$1" in
    sp-balance) sp-template list --format=tsv --no-header --timeout 500ms ;;
    sp-volume | sp-bench) sp-volume list ${word:+--prefix="$word"} --format=tsv --no-header --timeout 500ms ;;
    sp-snap) sp-snap list ${word:+--prefix="$word"} --format=tsv --no-header --timeout 500ms ;;
    sp-replicate) if [ "$2" = site ]; then printf '%s\n' list show set remove; fi; sp-replicate site list --format=tsv --no-header --timeout 500ms ;;
    sp-backup) if [ "$2" = store ]; then printf '%s\n' list show set remove; fi; sp-backup store list --format=tsv --no-header --timeout 500ms ;;
    sp-vcctl) if [ "$2" = config ]; then printf '%s\n' show edit check set; else sp-vcctl status --format=tsv --no-header --timeout 500ms; fi ;;
    sp-dr) sp-dr list --format=tsv --no-header --timeout 500ms ;;
    sp-target) case $2 in groups | portals | hosts | exports) sp-target "$2" --format=tsv --no-header --timeout 500ms ;; esac ;;
    # compgen expands its words, and a drive may call itself anything.
    sp-drive) case $2 in list | advise | serve) ;; *) sp-drive list --format=tsv --no-header --timeout 500ms | cut -f1 | grep -xE '[[:alnum:]_.~-]+' ;; esac ;;
    sp-plan) if [ "$2" = cluster ]; then _sp_names sp-placement ''; fi ;;
    sp-encrypt) if [ "$2" = start ]; then _sp_names sp-disk ''; fi ;;
    sp-host) case $2 in invite | rotate-key | remove) sp-host list --format=tsv --no-header --timeout 500ms | cut -f2 ;; esac ;;
    sp-system) case $2 in leave | forget) sp-system list --format=tsv --no-header --timeout 500ms ;; esac ;;
    sp-scrub) _sp_names sp-disk '' ;;
    sp-check) case $2 in node | disk) _sp_names "sp-$2" '' ;; esac ;;
    sp-template | sp-placement | sp-disk | sp-node | sp-kv | sp-share | sp-tenant | sp-token) "$1" list --format=tsv --no-header --timeout 500ms ;;
  esac 2>/dev/null | cut -f1
}

# Each volume can have hundreds of snapshots. So those are offered when at most one volume fits the word.
_sp_volumes_or_snapshots() {
  local volumes
  volumes=$(compgen -W "$(_sp_names sp-volume '')" -- "$word")
  [[ $volumes == *$'\n'* ]] || _sp_names sp-snap ''
  printf '%s\n' "$volumes"
}

# The words up to the cursor, as the command gets them: names have '@' and ':' in them, where readline parts words, and options have '='.
_sp_words() {
  local rest=$COMP_LINE at piece
  words=()
  for ((at = 0; at <= COMP_CWORD; at++)); do
    piece=${COMP_WORDS[at]}
    if ((at > 0)) && [[ $rest == [![:space:]]* ]]; then words[-1]+=$piece; else words+=("$piece"); fi
    rest=${rest#"${rest%%[![:space:]]*}"}
    rest=${rest#"$piece"}
  done
}

# What _sp_offer finds, without what lies before the part of the word that readline replaces.
_sp_complete() { # command, that part
  local words word previous
  _sp_words
  word=${words[-1]} previous=${words[-2]}
  if [[ $word == --*=* ]]; then previous=${word%%=*} word=${word#*=}; fi
  _sp_offer
  COMPREPLY=("${COMPREPLY[@]#"${word%"${2-$word}"}"}")
}

_sp_offer() {
  local command=${words[0]##*/} verb='' verbs at options line
  verbs=" $(_sp_verbs "$command") "
  for ((at = 1; at < ${#words[@]} - 1; at++)); do
    [[ $verbs == *" ${words[at]} "* ]] && { verb=${words[at]}; break; }
  done
  options=$(_sp_options "$command" ''; [ -z "$verb" ] || _sp_options "$command" "$verb")
  COMPREPLY=()
  # The value of an option: words to choose from, or a path.
  line=$(grep -E -- "^$previous=" <<<"$options" | head -1)
  if [[ $previous == --* && -n $line ]]; then
    case $previous in
      --template) line==TEMPLATE ;;
      --snapshot | --from) line==SNAPSHOT ;;
      --group | --host) [ "$command" != sp-target ] || line==TARGET ;;
    esac
    case ${line#*=} in
      *"|"*) mapfile -t COMPREPLY < <(compgen -W "$(tr '|' ' ' <<<"${line#*=}")" -- "$word") ;;
      TEMPLATE) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-template '')" -- "$word") ;;
      MEMBER) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-system leave)" -- "$word") ;;
      SNAPSHOT) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-snap '')" -- "$word") ;;
      TARGET) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-target "${previous#--}s")" -- "$word") ;;
      PATH | DEVICE | FILE | SOURCE) mapfile -t COMPREPLY < <(compgen -f -- "$word") ;;
    esac
    return
  fi
  if [[ $word == -* ]]; then
    mapfile -t COMPREPLY < <(compgen -W "$(sed 's/=.*//' <<<"$options")" -- "$word")
  elif [ -z "$verb" ] && [ -n "${verbs// /}" ]; then
    mapfile -t COMPREPLY < <(compgen -W "$verbs" -- "$word")
  elif [[ $command == sp-disk-* || $command == sp-compare || "$command $verb $previous" == "sp-vcctl config "@(set|check) || ( "$command $verb" == "sp-dr set" && $previous != set ) || "$command $verb" == "sp-snap verify" || "$command $verb" == "sp-system "@(add|join) || "$command $verb" == "sp-volume import" ]]; then
    mapfile -t COMPREPLY < <(compgen -f -- "$word")
  else
    mapfile -t COMPREPLY < <(compgen -W "$(_sp_names "$command" "$verb")" -- "$word")
  fi
}

# sp itself: a command or a topic, and after a command whatever completes that command.
_sp_front() { # sp, the part of the word that readline replaces, the word before
  local command=sp-${COMP_WORDS[1]} offers='' how
  COMPREPLY=()
  if ((COMP_CWORD == 1)); then
    if [[ $2 == -* ]]; then offers='--commands --help --topics --version'; else offers="help $("${COMP_WORDS[0]}" --commands 2>/dev/null)"; fi
  elif [ "$command" = sp-help ]; then
    ((COMP_CWORD > 2)) || offers=$("${COMP_WORDS[0]}" --topics 2>/dev/null)
  else
    if ! complete -p "$command" &>/dev/null && declare -F _completion_loader >/dev/null; then _completion_loader "$command"; fi
    how=$(complete -p "$command" 2>/dev/null)
    if [[ $how =~ -F\ ([^ ]+) ]]; then
      local line=${COMP_LINE#*"${COMP_WORDS[0]}"} at=$((COMP_CWORD - 1)) rest=("${COMP_WORDS[@]:2}")
      local COMP_LINE=sp-${line#"${line%%[![:space:]]*}"} COMP_CWORD=$at COMP_WORDS=("$command" "${rest[@]}")
      "${BASH_REMATCH[1]}" "$command" "$2" "${COMP_WORDS[at - 1]}"
      return
    fi
    [[ $how =~ -W\ \'(.*)\' ]] && offers=${BASH_REMATCH[1]}
  fi
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$2")
}

complete -F _sp_front sp
complete -F _sp_complete sp-api-proxy sp-attach sp-audit sp-backup sp-balance sp-beacon sp-bench sp-block sp-cert sp-check sp-compare sp-csi sp-disk sp-disk-check sp-disk-init sp-disk-read sp-disk-scan sp-dr sp-drive sp-encrypt sp-find sp-grant sp-host sp-iscsi sp-kv sp-mgmt sp-nfs sp-node sp-nvmf sp-placement sp-plan sp-replicate sp-scrub sp-security sp-serve sp-setup-plan sp-share sp-sim sp-snap sp-stat sp-state sp-status sp-system sp-target sp-template sp-tenant sp-token sp-top sp-usage sp-vcctl sp-volume
