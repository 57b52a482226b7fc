// Reads the error with which an attempt has ended.

export function parseError(
  bytes: Uint8Array,
): Partial<
  Record<"name" | "message" | "hint" | "tail" | "fields" | "stepRetry" | "pause", unknown>
> {
  try {
    return { ...(JSON.parse(utf8Text(bytes) ?? "") as object) }; // spreading anything is safe
  } catch {
    return {}; // The end reason alone must do.
  }
}

/** Returns undefined if the bytes are not UTF-8. */
export function utf8Text(bytes: Uint8Array): string | undefined {
  // The core has no TextDecoder, but percent-decoding is also UTF-8 decoding.
  const escaped = Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, "0")}`);
  try {
    return decodeURIComponent(escaped.join(""));
  } catch {
    return undefined;
  }
}
