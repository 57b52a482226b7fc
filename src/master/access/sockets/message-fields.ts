// Validators for the fields of incoming messages, used by worker-messages.ts and peer-checks.ts.

/** An invalid message. The text is meant for the operator or author of the sender. */
export class MessageError extends Error {
  override readonly name = "MessageError";
  readonly code: "bad_request" | "protocol_version";

  /** Use `protocol_version` for a message that may be valid in a newer version. */
  constructor(message: string, code: MessageError["code"] = "bad_request") {
    super(message);
    this.code = code;
  }
}

export type Fields = Readonly<Record<string, unknown>>;

export const textMax = 512;
export const incarnationPattern = /^[0-9a-zA-Z]{1,64}$/;

export function asFields(value: unknown, name: string): Fields {
  const plain = typeof value === "object" && value !== null && !Array.isArray(value);
  if (!plain) throw wrong(name, value, "an object");
  return value as Fields; // any object has fields, all of them unknown
}

export function list(of: Fields, name: string): readonly unknown[] {
  const value = of[name];
  if (!Array.isArray(value)) throw wrong(name, value, "a list");
  return value;
}

export function checkText(of: Fields, name: string, max = textMax): void {
  const value = of[name];
  if (typeof value !== "string" || value.length > max) throw wrong(name, value, "a short string");
}

export function checkWhole(of: Fields, name: string): void {
  if (!isWhole(of[name])) throw wrong(name, of[name], "a non-negative integer");
}

export function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export function wrong(name: string, value: unknown, expected: string): MessageError {
  return new MessageError(`${name} is ${shown(value)}, not ${expected}`);
}

export function shown(value: unknown): string {
  const text = typeof value === "object" && value !== null ? "an object" : String(value);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}
