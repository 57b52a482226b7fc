// Overwrites the bytes of a database file that belong to no row: free pages, and the free space inside pages.
//
// SQLite's `secure_delete` is not enough. It clears a row where it is when it is deleted, but a row that has grown
// or moved before has left copies elsewhere, and some of those stay even if that setting is always on. No
// statement reaches them, so this file writes the zeros itself, by https://www.sqlite.org/fileformat2.html.
//
// Rebuilding the file would erase as well, but it needs free space for a second archive, so erasure would stop on a
// nearly full disk. It would also rewrite the entire archive after every deletion, where a sweep mostly reads.
//
// - The caller owns the only connection, has emptied the WAL, and has no transaction open. The file is then the
//   whole database.
// - Only bytes that SQLite never reads change, so a crash at any point does no harm.
// - The caller then empties SQLite's cache, which would write the old bytes again.

import { fdatasyncSync, readSync, writeSync } from "node:fs";

/** The kinds of pages in the pointer map, which a database with `auto_vacuum` has. */
const pageKinds = { root: 1, free: 2, branchOrLeaf: 5 } as const;
/** The size of a page's header, by its first byte. */
const headerBytes: Readonly<Record<number, number>> = { 2: 12, 5: 12, 10: 8, 13: 8 };
/** Archives have always had this size of page. With some others, a page of the pointer map would be displaced. */
const pageBytes = 16_384;
const pagesPerMap = Math.floor(pageBytes / 5) + 1;
const zeros = Buffer.alloc(pageBytes);

type Range = readonly [from: number, to: number];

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
  let map = { number: 0, bytes: head };
  let hasWritten = false;
  // Page 1 holds the schema, and page 2 is the first of the map. Reading upward lets the system read ahead.
  for (let number = Math.max(2, top - count) + 1; number <= top; number++) {
    const place = (number - 2) % pagesPerMap;
    if (place === 0) continue;
    if (map.number !== number - place) {
      map = { number: number - place, bytes: readPage(fd, number - place) };
    }
    const kind = map.bytes[5 * (place - 1)];
    const isTree = kind === pageKinds.root || kind === pageKinds.branchOrLeaf;
    if (!isTree && kind !== pageKinds.free) continue;
    readPage(fd, number, page);
    for (const [from, to] of isTree ? gapsOf(page) : [freePart(page, trunks.has(number))]) {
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
  const header = headerBytes[page.readUInt8(0)];
  if (header === undefined) throw new RangeError("unknown archive page type");
  let end = page.readUInt16BE(5);
  const gaps: Range[] = [[header + 2 * page.readUInt16BE(3), end]];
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
