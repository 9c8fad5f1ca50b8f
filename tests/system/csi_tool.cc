// csi_tool SOCKET: a client of sp-csi. Each line of its input is "METHOD JSON", with a message of
// csi.proto. It prints each answer, also of a stream, as a line of JSON. At the first error, it
// prints the message and exits with the status code of gRPC.
#include <google/protobuf/util/json_util.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>

#include <iostream>

#include "csi.pb.h"

namespace {

namespace protobuf = google::protobuf;

grpc::Status call(grpc::GenericStub& stub, const std::string& path, const std::string& json,
                  protobuf::Message&& request, protobuf::Message&& answer) {
  if (const auto parsed = protobuf::util::JsonStringToMessage(json, &request); !parsed.ok())
    return {grpc::UNKNOWN, parsed.ToString()};
  grpc::Slice bytes(request.SerializeAsString());
  grpc::ClientContext context;
  grpc::CompletionQueue queue;
  void* tag = &queue;
  const auto succeeds = [&] {
    bool ok = false;
    return queue.Next(&tag, &ok) && ok;
  };
  // On the wire, a call with one answer is a stream too. Finish() tells why a step has failed.
  const auto stream = stub.PrepareCall(&context, path, &queue);
  const grpc::ByteBuffer sent(&bytes, 1);
  stream->StartCall(tag);
  if (succeeds()) {
    stream->WriteLast(sent, {}, tag);
    succeeds();
    grpc::ByteBuffer received;
    for (stream->Read(&received, tag); succeeds(); stream->Read(&received, tag)) {
      std::string text;
      if (!received.DumpToSingleSlice(&bytes).ok() ||
          !answer.ParseFromArray(bytes.begin(), static_cast<int>(bytes.size())) ||
          !protobuf::util::MessageToJsonString(answer, &text).ok())
        return {grpc::UNKNOWN, "the answer is malformed"};
      std::cout << text << std::endl;
    }
  }
  grpc::Status status;
  stream->Finish(&status, tag);
  return succeeds() ? status : grpc::Status(grpc::UNKNOWN, "the call has no status");
}

grpc::Status call(grpc::GenericStub& stub, const std::string& method, const std::string& json) {
#define SP_METHOD(service, name, request, answer) \
  if (method == #name)                            \
    return call(stub, "/" service "/" #name, json, sp::csi::pb::request(), sp::csi::pb::answer());
#include "tools/csi/methods.def"
  return {grpc::UNKNOWN, "there is no method " + method};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return grpc::UNKNOWN;
  grpc::GenericStub stub(
      grpc::CreateChannel(std::string("unix:") + argv[1], grpc::InsecureChannelCredentials()));
  for (std::string method, json; std::cin >> method && std::getline(std::cin, json);) {
    const grpc::Status status = call(stub, method, json);
    if (status.ok()) continue;
    std::cerr << method << ": " << status.error_message() << '\n';
    return status.error_code();
  }
}
