"""etcd's calls and messages, read from the protobuf descriptors that the reference program contains. So the list of calls and
fields is complete, and independent of raftd's own tables."""

import collections
import re
import zlib

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.message import DecodeError

from comparison import ETCD

PACKAGES = ["mvccpb", "authpb", "etcdserverpb", "v3lockpb", "v3electionpb"]  # Each depends only on earlier ones.
GZIP_HEADER = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\xff"

Method = collections.namedtuple("Method", "rpc path request response streams")


def read_descriptors():
    """Returns the descriptor of each of PACKAGES. Generated Go code holds them compressed."""
    with open(ETCD, "rb") as file:
        program = memoryview(file.read())
    found = {}
    for match in re.finditer(re.escape(GZIP_HEADER), program):
        try:
            descriptor = descriptor_pb2.FileDescriptorProto.FromString(zlib.decompressobj(31).decompress(program[match.start():][:1 << 16]))
        except (zlib.error, DecodeError):
            continue
        if descriptor.service or descriptor.package in PACKAGES[:2]:
            found[descriptor.package] = descriptor
    return [found[package] for package in PACKAGES]


def add_status_fields(descriptor):
    """Adds the fields that etcd 3.6 added to Status. raftd sends them, and the reference does not know them."""
    field = descriptor_pb2.FieldDescriptorProto
    for message in descriptor.message_type:
        if message.name == "StatusResponse":
            for number, name, kind in ((11, "storageVersion", field.TYPE_STRING), (12, "dbSizeQuota", field.TYPE_INT64),
                                       (13, "downgradeInfo", field.TYPE_BYTES)):
                if all(known.number != number for known in message.field):
                    message.field.add(name=name, number=number, type=kind, label=field.LABEL_OPTIONAL)


def read_methods():
    """Returns all methods by their short name."""
    pool, methods, names = descriptor_pool.DescriptorPool(), {}, []
    factory = message_factory.MessageFactory(pool)
    for descriptor in read_descriptors():
        descriptor.dependency[:] = names  # Drops the files that only define options.
        names.append(descriptor.name)
        add_status_fields(descriptor)
        pool.Add(descriptor)
        for service in descriptor.service:
            for method in service.method:
                path = re.search(rb'"(.)(/v3/.*)', method.options.SerializeToString(), re.DOTALL)  # The field `post` of google.api.http.
                types = [factory.GetPrototype(pool.FindMessageTypeByName(name[1:])) for name in (method.input_type, method.output_type)]
                methods[method.name] = Method(f"/{descriptor.package}.{service.name}/{method.name}", path[2][:path[1][0]].decode(), *types,
                                              method.server_streaming)
    return methods


METHODS = read_methods()


def encode(name, request):
    """Returns the protobuf encoding of a request that is given in JSON's form."""
    return json_format.ParseDict(request, METHODS[name].request()).SerializeToString()


def decode(name, data):
    """Returns a protobuf response in JSON's form. Fields that etcd does not define show as the member `unknown`."""
    message = METHODS[name].response.FromString(data)
    size = len(message.SerializeToString())
    message.DiscardUnknownFields()
    unknown = {"unknown": data.hex()} if len(message.SerializeToString()) != size else {}
    return {**json_format.MessageToDict(message, preserving_proto_field_name=True), **unknown}
