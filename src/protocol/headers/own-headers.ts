// What Skein's own clients and masters put into HTTP headers: positions in the journal (Skein-Position,
// Skein-Seen), the step of a task (Skein-Step), and idempotency keys.

import type { JournalPosition } from "../model/cluster.ts";

/** The newest batch that the response may be based on. */
export const positionHeader = "skein-position";
/** The newest position that the client has received. */
export const seenHeader = "skein-seen";
/** The journal's id and the time of the election, which complete the position: "ID.WALL". */
export const electionHeader = "skein-election";
/**
 * The "POSITION.ELECTION" of an earlier response. The leader uses it to detect lost commits. It never causes a request to
 * fail (X30).
 */
export const witnessHeader = "skein-witness";
/** The checkpoint number of a value that a task has saved. */
export const stepHeader = "skein-step";
/** The version of the master. Masters of 0.11.0 omit this header. */
export const versionHeader = "skein-version";
/** Indicates to clients of 0.11.0 that every retry of a request gets the outcome of its first try (K16). */
export const receiptsHeader = "skein-receipts";
/** This stream carries data or a heartbeat every `pulseMs`, so silence means a dead connection (I15). */
export const pulseHeader = "skein-pulse";
export const pulseMs = 1_500;
/** A client does not reuse an HTTP connection that has been idle for this long, because a router may have dropped it. */
export const idleMs = 4_000;
/** A reader that accepts this type gets spaces between lines as heartbeats. They could break other readers. */
export const pulsedLinesType = "application/x-ndjson;pulse=1";

export function positionText({ term, incarnation, index }: JournalPosition): string {
  return `${term}.${incarnation}.${index}`;
}

/** Returns undefined if the header is missing or malformed. */
export function parsePositionText(text: unknown): JournalPosition | undefined {
  const witness = typeof text === "string" ? parseWitnessText(text) : undefined;
  return witness?.journalId === undefined ? witness?.position : undefined;
}

/** Reads a position, and what `witnessText` has appended to it. */
export function parseWitnessText(text: string) {
  const [, term, incarnation = "", index, journalId, wall = ""] = witnessPattern.exec(text) ?? [];
  if (term === undefined) return undefined;
  return { position: { term: Number(term), incarnation, index: Number(index) }, journalId, wall };
}

/** Returns the value of `witnessHeader` for a response, or undefined if it has no position. */
export function witnessText(header: (name: string) => string | null | undefined) {
  const position = header(positionHeader);
  return position ? `${position}.${header(electionHeader) ?? ""}` : undefined;
}

const witnessPattern = /^(\d{1,15})\.([0-9a-zA-Z]{1,64})\.(\d{1,15})(?:$|\.([^.]*)\.?([^.]*))/;

// The idempotency keys of Skein's own clients: "skein:<client id>:<n>" (K8). They are stored differently from
// user keys such as "order:3", so their prefix is reserved.

export const clientKeyPrefix = "skein:";
export const clientIdPattern = /^[A-Za-z0-9_-]{1,64}$/;
// A client with many requests in flight numbers them under "id", "id.1", "id.2" …
const clientKey = /^skein:([A-Za-z0-9_-]{1,64}(?:\.\d{1,4})?):([1-9]\d{0,14})$/;

export interface ClientKey {
  readonly client: string;
  readonly n: number;
}

export function clientKeyText({ client, n }: ClientKey): string {
  return `${clientKeyPrefix}${client}:${n}`;
}

export function parseClientKey(text: string): ClientKey | undefined {
  const [, client, n] = clientKey.exec(text) ?? [];
  return client === undefined ? undefined : { client, n: Number(n) };
}

/**
 * Common firewalls block a request without a User-Agent. A producer cannot read package.json, so a test compares this
 * version with it.
 */
export const userAgent = "skein/0.12.0";

/**
 * Adds the User-Agent, except in a browser. A browser sends its own, and overriding it would cause a CORS preflight for
 * requests to another master.
 */
export function withUserAgent(
  headers: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  // This layer has no types for any runtime.
  const { navigator } = globalThis as { navigator?: { userAgent?: string } };
  if (navigator?.userAgent?.startsWith("Mozilla/")) return headers;
  return { "user-agent": userAgent, ...headers };
}
