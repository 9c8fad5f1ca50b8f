// What drives say, made up in the form of real ones: NVMe pages byte by byte, and smartctl's JSON.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace sp::health::test {

// Offsets are those of the NVMe Base Specification, not of libnvme's types: each checks the other.
struct Page {
  explicit Page(size_t size) : bytes(size) {}
  Page& number(size_t offset, uint64_t value, size_t width) {
    for (size_t i = 0; i < width; ++i) bytes.at(offset + i) = std::byte(value >> (8 * i));
    return *this;
  }
  Page& text(size_t offset, std::string value, size_t width) {
    value.resize(width, ' ');
    for (size_t i = 0; i < width; ++i) bytes.at(offset + i) = std::byte(value[i]);
    return *this;
  }
  std::vector<std::byte> bytes;
};

inline Page identify_page(const std::string& serial) {
  Page page(4096);
  page.text(4, serial, 20).text(24, "Acme DC 3840", 40).text(64, "1.0.7", 8);
  return page.number(266, 343, 2).number(525, 7, 1);  // warns at 70 C; has a volatile cache
}

inline Page smart_page() {
  Page page(512);
  page.number(1, 311, 2).number(3, 97, 1).number(4, 10, 1).number(5, 12, 1);
  return page.number(48, 2000, 8).number(128, 9001, 8).number(144, 17, 8).number(160, 3, 8);
}

inline constexpr char sata_hard_disk[] = R"json({
  "json_format_version": [1, 0],
  "smartctl": {"version": [7, 3], "argv": ["smartctl", "--json", "/dev/sda"], "exit_status": 64},
  "device": {"name": "/dev/sda", "info_name": "/dev/sda [SAT]", "type": "sat", "protocol": "ATA"},
  "model_name": "Acme HD16000-2KK103", "serial_number": "ZL20A1B2", "firmware_version": "SN04",
  "logical_block_size": 512, "physical_block_size": 4096, "rotation_rate": 7200,
  "in_smartctl_database": true, "smart_support": {"available": true, "enabled": true},
  "smart_status": {"passed": true},
  "ata_smart_attributes": {"revision": 10, "table": [
    {"id": 1, "name": "Raw_Read_Error_Rate", "value": 81, "worst": 64, "thresh": 44,
     "when_failed": "", "raw": {"value": 131074912, "string": "131074912"}},
    {"id": 5, "name": "Reallocated_Sector_Ct", "value": 100, "worst": 100, "thresh": 10,
     "when_failed": "", "raw": {"value": 4295098376, "string": "8 (1 2)"}},
    {"id": 187, "name": "Reported_Uncorrect", "value": 98, "worst": 98, "thresh": 0,
     "when_failed": "", "raw": {"value": 2, "string": "2"}},
    {"id": 194, "name": "Temperature_Celsius", "value": 34, "worst": 45, "thresh": 0,
     "when_failed": "", "raw": {"value": 81604378658, "string": "34 (0 19 0 0 0)"}},
    {"id": 197, "name": "Current_Pending_Sector", "value": 100, "worst": 100, "thresh": 0,
     "when_failed": "", "raw": {"value": 16, "string": "16"}},
    {"id": 233, "name": "Media_Wearout_Indicator", "value": 3, "worst": 3, "thresh": 0,
     "when_failed": "", "raw": {"value": 0, "string": "0"}}]},
  "power_on_time": {"hours": 21034}, "temperature": {"current": 34, "op_limit_max": 60},
  "ata_smart_error_log": {"summary": {"revision": 1, "count": 2, "logged_count": 1, "table": [
    {"error_number": 2, "lifetime_hours": 20990,
     "error_description": "Error: UNC at LBA = 0x0fffffff = 268435455"}]}},
  "ata_device_statistics": {"pages": [
    {"number": 1, "name": "General Statistics", "revision": 1, "table": [
      {"offset": 16, "name": "Power-on Hours", "size": 4, "value": 21034},
      {"offset": 24, "name": "Logical Sectors Written", "size": 6, "value": 80000000000,
       "flags": {"value": 192, "string": "V--- ", "valid": true}}]}]}
})json";

// `wear`: further attributes; `more`: further members. Each ends with a comma.
inline std::string sata_ssd(const std::string& wear, const std::string& more = "") {
  return R"({
  "json_format_version": [1, 0], "smartctl": {"version": [7, 3], "exit_status": 4},
  "device": {"name": "/dev/sdb", "type": "sat", "protocol": "ATA"},
  "model_name": "Acme SSD 960", "serial_number": "PHYF0123", "firmware_version": "XCV1",
  "logical_block_size": 512, "rotation_rate": 0, "smart_status": {"passed": true},)" +
         more + R"(
  "ata_smart_attributes": {"revision": 1, "table": [)" +
         wear + R"(
    {"id": 174, "name": "Unsafe_Shutdown_Count", "value": 100, "raw": {"value": 9, "string": "9"}},
    {"id": 187, "name": "Uncorrectable_Error_Cnt", "value": 100, "raw": {"value": 0, "string": "0"}},
    {"id": 197, "name": "Current_Pending_Sector", "value": 100, "raw": {"value": 1, "string": "1"}},
    {"id": 241, "name": "Host_Writes_32MiB", "value": 100, "raw": {"value": 64, "string": "64"}}]},
  "temperature": {"current": 27}})";
}

inline constexpr char sas_ssd[] = R"json({
  "json_format_version": [1, 0], "smartctl": {"version": [7, 3], "exit_status": 8},
  "device": {"name": "/dev/sdc", "info_name": "/dev/sdc", "type": "scsi", "protocol": "SCSI"},
  "scsi_vendor": "ACME", "scsi_product": "XS1920", "scsi_model_name": "ACME XS1920",
  "scsi_revision": "0004", "serial_number": "HLJ01XYZ0000822150Z3", "rotation_rate": 0,
  "scsi_transport_protocol": {"name": "SAS (SPL-4)", "value": 6},
  "smart_support": {"available": true, "enabled": true},
  "smart_status": {"passed": false, "scsi": {"asc": 93, "ascq": 16, "ie_string": "FAILURE"}},
  "scsi_percentage_used_endurance_indicator": 41,
  "temperature": {"current": 39, "drive_trip": 65},
  "power_on_time": {"hours": 30111, "minutes": 12}, "scsi_grown_defect_list": 6,
  "scsi_error_counter_log": {
    "read": {"total_errors_corrected": 900, "gigabytes_processed": "99.001",
             "total_uncorrected_errors": 4},
    "write": {"total_errors_corrected": 0, "gigabytes_processed": "51234.567",
              "total_uncorrected_errors": 1},
    "verify": {"total_errors_corrected": 0, "gigabytes_processed": "0.000",
               "total_uncorrected_errors": 2}}
})json";

inline constexpr char bridged_nvme[] = R"({
  "json_format_version": [1, 0], "smartctl": {"version": [7, 4], "exit_status": 8},
  "device": {"name": "/dev/sdd", "type": "sntjmicron", "protocol": "NVMe"},
  "model_name": "Acme M2 512", "serial_number": "21A0042", "firmware_version": "3B2Q",
  "smart_status": {"passed": false, "nvme": {"value": 2, "temperature_above_threshold": true}},
  "nvme_smart_health_information_log": {"critical_warning": 2, "temperature": 85,
    "available_spare": 100, "available_spare_threshold": 10, "percentage_used": 3,
    "data_units_written": 340282366920938463463374607431768211455, "unsafe_shutdowns": 5,
    "media_errors": 0},
  "temperature": {"current": 85}, "power_on_time": {"hours": 70}
})";

inline std::string smartctl_message(const std::string& text) {
  return R"({"json_format_version": [1, 0], "smartctl": {"version": [7, 3], "messages": [
    {"string": ")" +
         text + R"(", "severity": "information"}], "exit_status": 2},
    "device": {"name": "/dev/sda", "type": "sat", "protocol": "ATA"}})";
}

}  // namespace sp::health::test
