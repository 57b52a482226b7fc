// Overwrites the bytes of a database file that belong to no row: free pages, the free space inside pages, and the
// unused end of overflow pages.
//
// No statement of SQLite does this job, so this file writes the zeros itself, by
// https://www.sqlite.org/fileformat2.html. With SQLite 3.54, after 3,000 of 12,000 jobs were deleted from a 47 MiB
// archive like that of eraser.test.ts:
//
// - `secure_delete` left traces of 328 jobs, and of 6 if it had always been on. It clears a deleted row, but not the
//   copies that the row left when it grew or moved. `REINDEX` and `incremental_vacuum` did not remove those 6.
// - `VACUUM` left none, but wrote 35 MiB to the WAL, and failed on a disk with 4 MiB free. It also blocks the
//   archive while it rewrites the entire file, whereas a sweep runs in slices and mostly reads.
//
// Writing into the file is safe for these reasons:
//
// - The caller owns the only connection, has emptied the WAL, and has no transaction open. The file is then the
//   whole database.
// - Only bytes that SQLite never reads change, so a crash at any point does no harm.
// - The caller then empties SQLite's cache, which would write the old bytes again.

import { fdatasyncSync, readSync, writeSync } from "node:fs";

/** The kinds of pages in the pointer map, which a database with `auto_vacuum` has. */
const pageKinds = {
  root: 1,
  free: 2,
  firstOverflow: 3,
  laterOverflow: 4,
  branchOrLeaf: 5,
} as const;
/** The first byte of a B-tree page. */
const pageTypes = { indexBranch: 2, tableBranch: 5, indexLeaf: 10, tableLeaf: 13 } as const;
/** Archives have always had this size of page. With some others, a page of the pointer map would be displaced. */
const pageBytes = 16_384;
const pagesPerMap = Math.floor(pageBytes / 5) + 1;
/** An overflow page begins with the number of the next one. */
const overflowBytes = pageBytes - 4;
const zeros = Buffer.alloc(pageBytes);

type Range = readonly [from: number, to: number];
type PointerMap = (page: number) => { readonly kind: number; readonly parent: number };

/** Clears `count` pages up to the page `last`. Returns the next page to clear, which is 0 after the first. */
export function clearPages(fd: number, last: number, count: number): number {
  const head = readPage(fd, 1);
  const hasMap = head.readUInt32BE(52) > 0;
  if (head.readUInt16BE(16) !== pageBytes || head[20] !== 0 || !hasMap) {
    throw new RangeError("the archive's pages have an unknown layout");
  }
  const trunks = trunksOf(fd, head.readUInt32BE(32));
  const top = Math.min(last, head.readUInt32BE(28));
  const page = Buffer.alloc(pageBytes);
  const map = pointerMap(fd);
  const unusedOf = (number: number): Range[] => {
    switch (map(number).kind) {
      case pageKinds.root:
      case pageKinds.branchOrLeaf:
        return gapsOf(page);
      case pageKinds.free:
        return [freePart(page, trunks.has(number))];
      case pageKinds.firstOverflow:
      case pageKinds.laterOverflow:
        return page.readUInt32BE(0) === 0 ? [tailOf(fd, map, number)] : [];
      default:
        return [];
    }
  };
  let hasWritten = false;
  // Page 1 holds the schema, and page 2 is the first of the map. Reading upward lets the system read ahead.
  for (let number = Math.max(2, top - count) + 1; number <= top; number++) {
    if ((number - 2) % pagesPerMap === 0) continue;
    readPage(fd, number, page);
    for (const [from, to] of unusedOf(number)) {
      if (page.compare(zeros, from, to, from, to) === 0) continue;
      writeSync(fd, zeros, from, to - from, (number - 1) * pageBytes + from);
      hasWritten = true;
    }
  }
  if (hasWritten) fdatasyncSync(fd);
  return top - count > 2 ? top - count : 0;
}

function readPage(fd: number, number: number, page = Buffer.alloc(pageBytes)): Buffer {
  const read = readSync(fd, page, 0, pageBytes, (number - 1) * pageBytes);
  if (read < pageBytes) throw new RangeError(`the archive's file ends within page ${number}`);
  return page;
}

function pointerMap(fd: number): PointerMap {
  const bytes = Buffer.alloc(pageBytes);
  let loaded = 0;
  return (page) => {
    const index = (page - 2) % pagesPerMap;
    if (loaded !== page - index) readPage(fd, (loaded = page - index), bytes);
    const at = 5 * (index - 1);
    return { kind: bytes.readUInt8(at), parent: bytes.readUInt32BE(at + 1) };
  };
}

/** The free pages that list the others. */
function trunksOf(fd: number, first: number): Set<number> {
  const trunks = new Set<number>();
  for (let next = first; next > 0 && !trunks.has(next); next = readPage(fd, next).readUInt32BE(0)) {
    trunks.add(next);
  }
  return trunks;
}

function freePart(page: Buffer, isTrunk: boolean): Range {
  return [isTrunk ? 8 + 4 * page.readUInt32BE(4) : 0, pageBytes];
}

/** The space between a page's pointers and its rows, and the holes among the rows without their own headers. */
function gapsOf(page: Buffer): Range[] {
  let end = page.readUInt16BE(5);
  const gaps: Range[] = [[headerOf(page) + 2 * page.readUInt16BE(3), end]];
  for (let hole = page.readUInt16BE(1); hole > 0; hole = page.readUInt16BE(hole)) {
    if (hole < end) throw new RangeError("free blocks in an archive page overlap");
    end = hole + Math.max(4, page.readUInt16BE(hole + 2));
    gaps.push([hole + 4, end]);
  }
  if (gaps.some(([from, to]) => from > to || to > pageBytes)) {
    throw new RangeError("a free block lies outside its archive page");
  }
  return gaps;
}

/** The size of a B-tree page's header. */
function headerOf(page: Buffer): number {
  const type = page.readUInt8(0);
  if (type === pageTypes.indexBranch || type === pageTypes.tableBranch) return 12;
  if (type === pageTypes.indexLeaf || type === pageTypes.tableLeaf) return 8;
  throw new RangeError("unknown archive page type");
}

/** The space after a long row in its last overflow page. SQLite may have reused that page without clearing it. */
function tailOf(fd: number, map: PointerMap, last: number): Range {
  const chain = new Set([last]);
  let first = last;
  while (map(first).kind === pageKinds.laterOverflow && !chain.has(map(first).parent)) {
    first = map(first).parent;
    chain.add(first);
  }
  const spilled = spilledBytes(readPage(fd, map(first).parent), first);
  const unused = chain.size * overflowBytes - spilled;
  if (unused >= 0 && unused < overflowBytes) return [pageBytes - unused, pageBytes];
  throw new RangeError("a row of the archive does not match its overflow pages");
}

/** The number of bytes that the row whose overflow pages begin with `first` keeps outside its own page. */
function spilledBytes(page: Buffer, first: number): number {
  const type = page.readUInt8(0);
  const share = (part: number) => Math.floor(((pageBytes - 12) * part) / 255) - 23;
  const [localMin, localMax] = [
    share(32),
    type === pageTypes.tableLeaf ? pageBytes - 35 : share(64),
  ];
  for (let cell = 0; cell < page.readUInt16BE(3); cell++) {
    const start = page.readUInt16BE(headerOf(page) + 2 * cell);
    const size = varintAt(page, type === pageTypes.indexBranch ? start + 4 : start);
    if (size.value <= localMax) continue;
    const row = type === pageTypes.tableLeaf ? varintAt(page, size.end).end : size.end;
    const rest = localMin + ((size.value - localMin) % overflowBytes);
    const local = rest <= localMax ? rest : localMin;
    if (page.readUInt32BE(row + local) === first) return size.value - local;
  }
  throw new RangeError("an overflow page of the archive belongs to no row");
}

/** The value is exact up to eight bytes. Only row ids take nine, and those are just skipped. */
function varintAt(page: Buffer, start: number): { value: number; end: number } {
  for (let value = 0, end = start + 1; ; end++) {
    const byte = page.readUInt8(end - 1);
    value = value * 128 + (byte & 127);
    if (byte < 128 || end === start + 9) return { value, end };
  }
}
