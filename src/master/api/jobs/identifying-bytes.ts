// Makes the bytes of inputs comparable with those that an SDK of 0.11.0 has sent, which wrote a date as a string.

import { withDatesAsText } from "../../../protocol/data/spellings.ts";

export function identifyingBytes(json: Uint8Array): Uint8Array {
  const bytes = Buffer.from(json.buffer, json.byteOffset, json.byteLength);
  if (!bytes.includes("\\u005a")) return json;
  return Buffer.from(withDatesAsText(bytes.toString("latin1")), "latin1");
}
