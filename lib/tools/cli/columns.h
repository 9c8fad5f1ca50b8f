// Columns: which members of the API's objects the commands print, and how. One line a table:
// "member TITLE kind, ..."; kinds: text (the default), number, size, boolean, numbers, time, tags,
// time_ms, percent, milliseconds, and up: yes for -1 in tables, the number for programs.
// "key=object.member": a member of a member, under the name that programs know the column by; "-"
// without the object, "unknown" where the member is null. The order of columns is promised to
// scripts: new ones are added at the end.
#pragma once

namespace sp::cli::columns {

inline constexpr char volumes[] =
    "name NAME, size SIZE size, templateName TEMPLATE, replication COPIES number, globalId ID, "
    "creationTimestamp CREATED time, tags TAGS tags";
inline constexpr char volume[] =
    "name NAME, globalId ID, size SIZE size, objectsCount OBJECTS number, templateName TEMPLATE, "
    "replication COPIES number, placeAll PLACE_ALL, placeTail PLACE_TAIL, placeHead PLACE_HEAD, "
    "iops IOPS number, bw BANDWIDTH size, creationTimestamp CREATED time, tags TAGS tags, "
    "parentName PARENT, limitType LIMITS, guaranteedIops GUARANTEED number, "
    "readIops READ_IOPS number, writeIops WRITE_IOPS number, readBw READ_BANDWIDTH size, "
    "writeBw WRITE_BANDWIDTH size, burstIops BURST_IOPS number, burstBw BURST_BANDWIDTH size, "
    "burstSeconds BURST_SECONDS number, temporaryLimits TEMPORARY tags, "
    "temporaryUntil=temporaryLimits.until TEMPORARY_UNTIL time";
inline constexpr char snapshots[] =
    "name NAME, onVolume VOLUME, size SIZE size, creationTimestamp CREATED time, "
    "targetDeleteDate DELETED_AT time, globalId ID, templateName TEMPLATE, tags TAGS tags";
inline constexpr char snapshot[] =
    "name NAME, globalId ID, onVolume VOLUME, parentName PARENT, size SIZE size, "
    "objectsCount OBJECTS number, templateName TEMPLATE, replication COPIES number, "
    "creationTimestamp CREATED time, targetDeleteDate DELETED_AT time, tags TAGS tags, "
    "bound BOUND boolean, keptBy KEPT_BY, lockedFor LOCKED_SECONDS number";
inline constexpr char snapshots_taken[] = "snapshot SNAPSHOT, volume VOLUME, snapshotGlobalId ID";
inline constexpr char volume_status[] =
    "name NAME, status STATUS, decreasedRedundancy DEGRADED boolean, downBytes DOWN size, "
    "syncingMetaObjects SYNCING number, migrating MIGRATING boolean, downDrives DOWN_DISKS "
    "numbers, "
    "missingDrives MISSING_DISKS numbers";
inline constexpr char volume_space[] =
    "name NAME, size SIZE size, storedSize STORED size, spaceUsed FREED size, parentName PARENT, "
    "replication COPIES number, coded=erasure.coded CODED size";
inline constexpr char snapshot_space[] =
    "name NAME, onVolume VOLUME, storedSize STORED size, spaceUsed FREED size, "
    "creationTimestamp CREATED time, replication COPIES number, coded=erasure.coded CODED size, "
    "lockedFor LOCKED_SECONDS number";
inline constexpr char space_total[] =
    "volumes VOLUMES size, snapshots SNAPSHOTS size, deleted DELETED size, storedSize STORED size, "
    "onDiskSize ON_DISKS size, trash TRASH size";
inline constexpr char deleted[] =
    "name NAME, size SIZE size, spaceUsed FREED size, deletedTimestamp DELETED time, "
    "keptUntil KEPT_UNTIL time, globalId ID, templateName TEMPLATE, tags TAGS tags, "
    "storedSize STORED size";
inline constexpr char moves[] =
    "volume NAME, templateName TO, phase PHASE, copied COPIED size, size SIZE size, "
    "startedAt SINCE time, parentName PARENT, waitsFor WAITS_FOR";
inline constexpr char chains[] = "count OBJECTS number, disks DISKS numbers";
inline constexpr char templates[] =
    "name NAME, replication COPIES number, placeAll PLACE_ALL, placeTail PLACE_TAIL, "
    "placeHead PLACE_HEAD, size SIZE size, iops IOPS number, bw BANDWIDTH size, "
    "limitType LIMITS, guaranteedIops GUARANTEED number, erasure=erasure.scheme ERASURE, "
    "erasureAfterMs=erasure.afterMs AFTER milliseconds, erasureRate=erasure.rate RATE size, "
    "minCopies MIN_COPIES number, "
    "readIops READ_IOPS number, writeIops WRITE_IOPS number, readBw READ_BANDWIDTH size, "
    "writeBw WRITE_BANDWIDTH size, burstIops BURST_IOPS number, burstBw BURST_BANDWIDTH size, "
    "burstSeconds BURST_SECONDS number";
inline constexpr char template_status[] =
    "name NAME, volumesCount VOLUMES number, volumesSize VOLUMES_SIZE size, "
    "capacityPlaceAll=stored.capacity CAPACITY size, availablePlaceAll=stored.free FREE size, "
    "replication COPIES number, erasure=erasure.scheme ERASURE, "
    "codedPercent=erasure.codedPercent CODED percent, rawPerByte=erasure.rawPerByte RAW/BYTE, "
    "warm=erasure.warm WARM size, wasted=erasure.wasted WASTED size, "
    "stands=erasure.stands STANDS number, waits=erasure.waits WAITS";
inline constexpr char template_sets[] =
    "name NAME, diskSets SETS number, goal GOAL number, automatic AUTOMATIC boolean, "
    "disks DISKS number, copiesPerDisk COPIES_PER_DISK number, waitsFor WAITS_FOR";
inline constexpr char placement_groups[] = "name NAME, disks DISKS numbers";
inline constexpr char jobs[] =
    "name JOB, running RUNNING boolean, failing FAILING boolean, failures FAILURES number, "
    "lastErrorMs FAILED_AT time_ms, lastError LAST_ERROR";
inline constexpr char nodes[] =
    "id NODE number, name NAME, address ADDRESS, faultSet FAULT_SET, voting VOTING boolean, "
    "status STATUS, maintenanceUntil MAINTENANCE_UNTIL time, maintenance MAINTENANCE";
inline constexpr char disks[] =
    "id DISK number, serverId SERVER number, generationLeft UP up, device DEVICE, "
    "objectsOnDiskSize USED size, entriesCount BLOCKS number, objectsAllocated OBJECTS number, "
    "model MODEL, serial SERIAL, description DESCRIPTION, state STATE, timesOut OUT number, "
    "ioErrors ERRORS number, stateReason REASON, way=drive.way WAY, "
    "wearPercent=drive.wearPercent WEAR percent, celsius=drive.celsius TEMP number, "
    "runsPerMib RUNS number, packing PACKING boolean, journal JOURNAL, "
    "capacity SIZE size, fillPercent FULL percent";
inline constexpr char scrubs[] =
    "id DISK number, scrubbedBytes VERIFIED size, objectsOnDiskSize OF size, "
    "scrubbingBW PER_SECOND size, scrubbingFinishAfter SECONDS_LEFT number, "
    "scrubbingPaused PAUSED boolean, lastScrubCompleted LAST_ENDED time, "
    "blocksRepaired REPAIRED number, blocksLost LOST number, ioErrors ERRORS number, "
    "generationLeft UP up";
inline constexpr char losses[] =
    "volume VOLUME, offset OFFSET number, length LENGTH size, snapshot SNAPSHOT boolean";
inline constexpr char attachments[] =
    "volume VOLUME, client CLIENT number, rights RIGHTS, state STATE, device DEVICE, "
    "generation GENERATION number, way WAY, socket SOCKET";

}  // namespace sp::cli::columns
