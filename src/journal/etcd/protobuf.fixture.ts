// Writes protobuf by field numbers. Tests use it for messages that Skein does not need, and so that a mock's
// responses do not depend on the schema under test.

import protobuf from "protobufjs";

const [varintType, bytesType] = [0, 2];
const tagged = (field: number, type: number) =>
  protobuf.Writer.create().uint32((field << 3) | type);

export const numberField = (field: number, value: number | bigint): Buffer =>
  Buffer.from(tagged(field, varintType).uint64(String(value)).finish());

export const bytesField = (field: number, value: Uint8Array | string): Buffer =>
  Buffer.from(tagged(field, bytesType).bytes(Buffer.from(value)).finish());

export const messageField = (field: number, ...parts: readonly Uint8Array[]): Buffer =>
  bytesField(field, Buffer.concat(parts));
