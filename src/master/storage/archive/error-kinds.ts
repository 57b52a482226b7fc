// Groups errors into kinds. Users retry all jobs of a kind together, so a declined payment must never be grouped with an
// outage. Only text that identifies a job's subject is ignored, and text that could be an error code is kept.

import { causePrefix, endReason, type TaskError } from "../../../protocol/model.ts";
import { storedBit } from "../../../protocol/outcome-block.ts";
import { firstLine } from "./error-message.ts";

export interface DescribedError {
  readonly reason: string;
  readonly name: string | null;
  /** The first line of the message. */
  readonly message: string;
  /** The whole message on one line, with its codes, its causes and a command's last line of output. */
  readonly detailed: string;
  /** Equal for errors of one kind. */
  readonly kind: string;
}

const nameCharsMax = 100;
const shownCharsMax = 300;
const comparedCharsMax = 4_000;

/** `value` is the error's JSON. It may instead be empty, or the hash of a stored payload. */
export function describeError(code: number, value: Uint8Array | null): DescribedError {
  const { name: reason, text } = endReason(code & ~storedBit);
  const error = parse(value);
  const name = error.name?.slice(0, nameCharsMax) ?? null;
  const whole = oneLine(error.message ?? text);
  const codes = Object.entries(error.fields ?? {}).filter(
    // A worker of another implementation may send any JSON.
    ([field, one]) => codeField.test(field) && typeof one !== "object",
  );
  const lastLine = error.tail?.trimEnd().split("\n").at(-1);
  const context = [...causesIn(error.stack), ...(lastLine ? [lastLine] : [])].map(oneLine);
  const shown = abridged(whole);
  const newCodes = codes.filter(([, one]) => !shown.includes(String(one)));
  const details = [...newCodes.map(([field, one]) => `${field} ${one}`), ...context];
  const suffix = details.length > 0 ? ` (${abridged(details.join("; "))})` : "";
  return {
    reason,
    name,
    message: shortened(firstLine((error.message ?? text).trimStart())),
    detailed: shown + suffix,
    kind: JSON.stringify([reason, name, codes, ...[whole, ...context].map(withoutIdentifiers)]),
  };
}

const codeField = /(?:code|status|state|type|errno)$/i;

/** Each cause without its frames. Its message may have several lines, of which Prisma's first is empty. */
function causesIn(stack = ""): string[] {
  const causes = `\n${stack}`.split(`\n${causePrefix}`).slice(1);
  return causes.map((cause) => causePrefix + cause.split(/\n[ \t]+at /, 1).join(""));
}

function parse(value: Uint8Array | null): Partial<TaskError> {
  try {
    const parsed: Partial<Record<keyof TaskError, unknown>> = JSON.parse(
      utf8.decode(value ?? undefined),
    );
    const textOf = (one: unknown) => (typeof one === "string" ? one : undefined);
    const [name, message, stack, tail] = [
      parsed.name,
      parsed.message,
      parsed.stack,
      parsed.tail,
    ].map(textOf);
    return { name, message, stack, tail, fields: Object(parsed.fields) } as Partial<TaskError>;
  } catch {
    return {};
  }
}

const utf8 = new TextDecoder();

function oneLine(text: string): string {
  return abridged(text, comparedCharsMax).replaceAll(/\s+/g, " ").trim();
}

function shortened(text: string): string {
  return text.length > shownCharsMax ? `${text.slice(0, shownCharsMax)}…` : text;
}

/** Keeps both ends, because a long message often gives its reason last. */
function abridged(text: string, charsMax = shownCharsMax): string {
  const half = charsMax / 2;
  return text.length > charsMax ? `${text.slice(0, half)}…${text.slice(-half)}` : text;
}

const identifiers = [
  // An email address, and a file's path or quoted name.
  /(?<![\w.+-])[\w.+-]+@[\w.-]+/g,
  /(?<=^|[\s"'`=(])(?:\.{0,2}\/|[a-z]:\\)[^\s"'`]*\.[a-z]\w{0,3}\b/gi,
  /(?<=["'`])[^\s"'`]+\.[a-z]\w{0,2}(?=["'`])/gi,
  // A time, a UUID, and the address of a host, which varies between its replicas. Its port stays.
  /\b\d{4}-\d\d-\d\d(?:[T ][\d:.]+Z?)?|\b\d\d:\d\d:\d\d\b/g,
  /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b/gi,
  /\b\d{1,3}(?:\.\d{1,3}){3}\b/g,
];

/**
 * What comes before a code: the start of the text, a bracket, a colon, a word that announces one, or a verb such as
 * "returned" or "failed with". An id follows the noun that it identifies instead.
 */
const beforeCode =
  /(?:^|[([]|#:|[a-z]:|(?:code|status|state|err(?:or|no)?|http|exit|signal|port|reason|response|result|failure|[a-z]{2}ed)(?: is| was| with)?\W{0,4})$/i;
/** Codes such as E11000, P2002, 40P01 and SMTP's 5.1.1. */
const codeShape = /^(?:[A-Z]{1,6}\d{1,5}|\d{1,2}[A-Z]\d\d|[45]\.\d+\.\d+)$/;

function withoutIdentifiers(text: string): string {
  const masked = identifiers.reduce((rest, pattern) => rest.replaceAll(pattern, "#"), text);
  return masked.replaceAll(/\d\.\d+\.\d+|\w+/g, (word, at: number) => {
    if (!/\d/.test(word) || codeShape.test(word)) return word;
    const before = masked.slice(Math.max(0, at - 20), at);
    const isFailedStatus = /^[45]\d\d$/.test(word);
    const isAnnounced = /^(?:\d+|0x[\da-f]+)$/i.test(word) && beforeCode.test(before);
    const hasPrefix = /\b[A-Z]{3}-$/.test(before) && word.length === 5;
    if (isFailedStatus || isAnnounced || hasPrefix) return word;
    // Words such as `invalid_3ds` and `http_402` are codes, but `ch_3MtwBwLkdIwHu7ix` and `30ms` are not.
    return word.replaceAll(/[^_]+/g, (part) => (isCodePart(part, word) ? part : "#"));
  });
}

function isCodePart(part: string, word: string): boolean {
  if (!/\d/.test(part)) return true;
  return part !== word && /^(?:[45]\d\d|\d?[a-z]+\d?)$/i.test(part) && part.length < 8;
}
