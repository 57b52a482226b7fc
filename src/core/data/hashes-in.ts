// Finds the payloads that a piece of JSON mentions, without parsing it (K2). Files, stored inputs and the errors
// of `no_input` all have a field "hash". So may a user's own object, and callers must tolerate that.

const quote = 34;
const digits = 64;

/** Returns the first `most` strings of 64 hex digits. */
export function hashesIn(json: Uint8Array, most = Infinity): string[] {
  const hashes: string[] = [];
  let at = json.indexOf(quote) + 1;
  for (; at > 0 && hashes.length < most; at = json.indexOf(quote, at) + 1) {
    if (json[at + digits] !== quote) continue;
    const text = json.subarray(at, at + digits);
    if (text.every(isHexDigit)) hashes.push(String.fromCharCode(...text));
  }
  return hashes;
}

function isHexDigit(byte: number): boolean {
  return (byte >= 48 && byte <= 57) || (byte >= 97 && byte <= 102);
}
