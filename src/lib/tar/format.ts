// The POSIX tar format: ustar headers, with pax records for long names and for sizes from 8 GiB on.
//
// Stored folders need less than the `tar` package offers: files, folders and symbolic links,
// with their modes and the order of their times.
//
// Real times would give equal folders different hashes. So an entry has an age, which counts steps back from
// the folder's newest file, and is dated that many seconds before the year 2000.

import { isLocalName } from "../platform/paths.ts";
import { isWindows } from "../platform.ts";

export const blockBytes = 512;

/** A folder cannot be packed, or an archive cannot be unpacked. The message names the entry. */
export class TarError extends Error {
  override readonly name = "TarError";
  readonly hint: string;
  /** The path of a link that was refused because it leaves the folder. */
  readonly link: string | undefined;

  constructor(message: string, hint: string, link?: string) {
    super(message);
    this.hint = hint;
    this.link = link;
  }
}

export const entryType = {
  file: "0",
  hardLink: "1",
  link: "2",
  folder: "5",
  pax: "x",
  globalPax: "g",
  gnuName: "L",
  gnuTarget: "K",
} as const;

export interface TarEntry {
  readonly type: string;
  readonly path: string;
  readonly size: number;
  readonly mode: number;
  readonly age: number;
  /** Where a link points. Empty for other entries. */
  readonly target: string;
}

/** The offset and length of each field in a header. */
const fields = {
  path: [0, 100],
  mode: [100, 8],
  owner: [108, 8],
  group: [116, 8],
  size: [124, 12],
  time: [136, 12],
  sum: [148, 8],
  type: [156, 1],
  target: [157, 100],
  magic: [257, 8],
  prefix: [345, 155],
} as const;
type Field = keyof typeof fields;

const magic = "ustar\x0000";
const octalSizeMax = 8 ** 11 - 1;
/** 1 January 2000. Entries from before version 0.7.0 have this date, and so the age 0. */
const newestSeconds = 946_684_800;

/**
 * The part of a mode that travels. The right of others to write depends on a machine's umask, and a setuid
 * bit must not come from another machine. The owner can always read a file, and change a folder.
 */
export function keptMode(mode: number, isFolder = false): number {
  // Windows reports no permission to enter a folder.
  if (isFolder && isWindows) return 0o755;
  return (mode & 0o755) | (isFolder ? 0o700 : 0o400);
}

export function encodeHeader(entry: TarEntry): Buffer {
  const fits = (text: string) => /^[ -~]{0,100}$/.test(text);
  const records =
    (fits(entry.path) ? "" : paxRecord("path", entry.path)) +
    (fits(entry.target) ? "" : paxRecord("linkpath", entry.target)) +
    (entry.size <= octalSizeMax ? "" : paxRecord("size", String(entry.size)));
  if (records === "") return headerBlock(entry);
  const body = Buffer.from(records);
  const pax = { type: entryType.pax, path: "PaxHeader", mode: 0o644, age: 0, target: "" };
  const padding = Buffer.alloc(paddingOf(body.length));
  const first = headerBlock({ ...pax, size: body.length });
  return Buffer.concat([first, body, padding, headerBlock(entry)]);
}

/** A record starts with its own length, which includes the digits of that length. */
function paxRecord(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`;
  const bytes = Buffer.byteLength(rest);
  return `${bytes + String(bytes + String(bytes).length).length}${rest}`;
}

function headerBlock({ type, path, size, mode, age, target }: TarEntry): Buffer {
  const block = Buffer.alloc(blockBytes);
  const text = (field: Field, value: string) =>
    block.write(value, fields[field][0], fields[field][1]);
  const octal = (field: Field, value: number) =>
    text(field, value.toString(8).padStart(fields[field][1] - 1, "0"));
  text("path", path);
  octal("mode", mode);
  octal("owner", 0);
  octal("group", 0);
  octal("size", size <= octalSizeMax ? size : 0);
  octal("time", newestSeconds - age);
  text("type", type);
  text("target", target);
  text("magic", magic);
  octal("sum", checksum(block));
  return block;
}

/** Returns undefined if the block is not a valid header. */
export function decodeHeader(block: Buffer): TarEntry | undefined {
  const raw = (field: Field) =>
    block.subarray(fields[field][0], fields[field][0] + fields[field][1]);
  const size = numberOf(raw("size"));
  if (numberOf(raw("sum")) !== checksum(block) || !Number.isSafeInteger(size)) return undefined;
  // GNU's format has other fields in the place of the prefix.
  const prefix = raw("magic").toString("latin1") === magic ? textOf(raw("prefix")) : "";
  return {
    type: textOf(raw("type")) || entryType.file,
    path: (prefix && `${prefix}/`) + textOf(raw("path")),
    size,
    mode: numberOf(raw("mode")) & 0o777,
    // Another program's archive has real times, and so negative ages.
    age: newestSeconds - numberOf(raw("time")) || 0,
    target: textOf(raw("target")),
  };
}

/** Returns what pax records say about the next entry, or undefined if they are not valid. */
export function decodePax(body: Buffer): Partial<TarEntry> | undefined {
  const said: { path?: string; target?: string; size?: number } = {};
  for (let at = 0; at < body.length;) {
    const end = at + Number.parseInt(body.toString("latin1", at, at + 8), 10);
    if (!(end > at && end <= body.length)) return undefined;
    const [, key, value = ""] = /^\d+ ([^=]+)=(.*)\n$/s.exec(body.toString("utf8", at, end)) ?? [];
    // A sparse file would be unpacked with the wrong bytes.
    if (key === undefined || key.startsWith("GNU.sparse.")) return undefined;
    if (key === "size" && !/^\d{1,15}$/.test(value)) return undefined;
    if (key === "size") said.size = Number(value);
    else if (key === "path") said.path = value;
    else if (key === "linkpath") said.target = value;
    at = end;
  }
  return said;
}

export function textOf(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return bytes.toString("utf8", 0, end < 0 ? bytes.length : end);
}

/** A number is octal text. GNU writes large ones in binary, after the byte 0x80. */
function numberOf(bytes: Buffer): number {
  if (bytes[0] === 0x80) return bytes.subarray(1).reduce((sum, byte) => sum * 256 + byte, 0);
  const text = textOf(bytes).trim();
  return /^[0-7]+$/.test(text) ? Number.parseInt(text, 8) : NaN;
}

/** The checksum's own field counts as spaces. */
function checksum(block: Buffer): number {
  const [from, length] = fields.sum;
  let sum = 0;
  for (let i = 0; i < blockBytes; i++) sum += i >= from && i < from + length ? 32 : (block[i] ?? 0);
  return sum;
}

export function paddingOf(size: number): number {
  return (blockBytes - (size % blockBytes)) % blockBytes;
}

/**
 * Whether the link at `path` stays inside the folder, whatever other such links it passes. Its target may go
 * up only at the start, because in `a/..` the part `a` could be a link to the top.
 */
export function staysInside(path: string, target: string): boolean {
  if (target === "" || target.startsWith("/") || !isLocalName(target)) return false;
  const parts = partsOf(target);
  const ups = parts.lastIndexOf("..") + 1;
  return ups < partsOf(path).length && parts.slice(0, ups).every((part) => part === "..");
}

export function partsOf(path: string): string[] {
  return path.split("/").filter((part) => part !== "" && part !== ".");
}

/** Quotes a name for a message. The result cannot control a terminal. */
export function quoted(name: string): string {
  const short = name.length > 200 ? `${name.slice(0, 100)}…${name.slice(-99)}` : name;
  return JSON.stringify(short).replace(/[\p{Cc}\p{Cf}]/gu, "\ufffd");
}
