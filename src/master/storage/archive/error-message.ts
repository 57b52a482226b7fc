// Extracts the name or the message from the error JSON of a failed outcome or attempt.

/** Returns undefined if the value has no message, for example because it is the hash of a stored payload. */
export function errorMessage(value: Uint8Array | null): string | undefined {
  return errorField(value, "message");
}

export function errorField(
  value: Uint8Array | null,
  field: "name" | "message" | "endedBy" | "usedBatchKey",
): string | undefined {
  if (value === null || value.length === 0) return undefined;
  try {
    const said: unknown = JSON.parse(Buffer.from(value).toString());
    const has = typeof said === "object" && said !== null && field in said;
    return has ? String(Reflect.get(said, field)) : undefined;
  } catch {
    return undefined;
  }
}

export function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? "";
}
