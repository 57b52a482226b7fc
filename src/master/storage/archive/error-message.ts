// Extracts the message from the error JSON of a failed outcome or attempt.

/** Returns undefined if the value has no message, for example because it is the hash of a stored payload. */
export function errorMessage(value: Uint8Array | null): string | undefined {
  if (value === null || value.length === 0) return undefined;
  try {
    const said: unknown = JSON.parse(Buffer.from(value).toString());
    const has = typeof said === "object" && said !== null && "message" in said;
    return has ? String(said.message) : undefined;
  } catch {
    return undefined;
  }
}

export function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? "";
}
