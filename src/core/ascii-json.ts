// Writes the JSON that the core itself puts into inputs and errors.

/** The core has no TextEncoder, so other characters are escaped. */
export function asciiJson(value: object, end = ""): Uint8Array {
  const escaped = (letter: string) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const json = JSON.stringify(value).replaceAll(/[^ -~]/g, escaped) + end;
  return Uint8Array.from(json, (letter) => letter.charCodeAt(0));
}
