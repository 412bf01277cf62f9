"""A gRPC client of the local socket that shares no code with `shoal`. It runs on a lab host.

    grpc_client.py SOCKET DESCRIPTOR_SET '[[METHOD, REQUEST], ...]'

METHOD is a full name such as "shoal.control.Local.Status". REQUEST is the message as a JSON object,
or raw bytes as a hexadecimal string. For each call, the client prints one line of JSON with the
status code, the error message and the messages that it received.
"""
import faulthandler
import json
import os
import sys
from pathlib import Path

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

TIMEOUT_SECONDS = 30
HUNG_SECONDS = 55  # less than the lab's limit for a command, so that a hang shows its stacks


def call(channel, pool, name, request):
    method = pool.FindMethodByName(name)
    factory = message_factory.MessageFactory(pool)
    if isinstance(request, str):
        data = bytes.fromhex(request)
    else:
        message = factory.GetPrototype(method.input_type)()
        data = json_format.ParseDict(request, message).SerializeToString()
    # On the wire, every kind of call is a pair of streams. This one sends a single message.
    stub = channel.unary_stream(
        f"/{method.containing_service.full_name}/{method.name}",
        response_deserializer=factory.GetPrototype(method.output_type).FromString)
    result = {"code": "OK", "error": "", "messages": []}
    try:
        for reply in stub(data, timeout=TIMEOUT_SECONDS):
            result["messages"].append(json_format.MessageToDict(reply))
    except grpc.RpcError as error:
        result.update(code=error.code().name, error=error.details())
    return result


def main(socket, descriptors, calls):
    faulthandler.dump_traceback_later(HUNG_SECONDS, exit=True)
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(Path(descriptors).read_bytes()).file:
        pool.Add(file)
    channel = grpc.insecure_channel(f"unix:{socket}")
    for name, request in json.loads(calls):
        print(json.dumps(call(channel, pool, name, request)), flush=True)
    # grpcio can deadlock when it closes a channel, and when the interpreter stops its threads.
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
