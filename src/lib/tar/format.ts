// Writes the POSIX tar format: ustar headers, with pax records for long names and for sizes from 8 GiB on.
//
// These bytes must never change. A folder's hash is part of cache keys, of environments, and of the inputs by which a
// replay recognizes its children, so a new encoding would repeat finished work. That rules out a library: `tar`,
// `tar-stream` and `modern-tar` each encode even a plain header differently, and none promises stable bytes.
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
export const fields = {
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
} as const;
type Field = keyof typeof fields;

const magic = "ustar\x0000";
const octalSizeMax = 8 ** 11 - 1;
/** 1 January 2000. Entries from before version 0.7.0 have this date, and so the age 0. */
const newestSeconds = 946_684_800;

/**
 * The permission bits that an archive preserves. Write permission for others depends on a machine's umask, and a setuid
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
  // The checksum's own field counts as spaces.
  octal(
    "sum",
    block.reduce((sum, byte) => sum + byte, fields.sum[1] * 32),
  );
  return block;
}

/** Another program's archive has real times, and so negative ages. */
export function ageOfDate(date: Date | undefined): number {
  return newestSeconds - Math.floor(Number(date) / 1_000) || 0;
}

export function paddingOf(size: number): number {
  return (blockBytes - (size % blockBytes)) % blockBytes;
}

/**
 * Whether the link at `path` stays inside the folder, whichever other such links it traverses. Its target may contain
 * `..` only at the start, because in `a/..` the part `a` could be a link to the top folder.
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
