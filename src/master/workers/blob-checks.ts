// Validates a worker's messages about blobs, for worker-messages.ts.

import type { BlobNews } from "../../protocol/data/blob-messages.ts";
import { blockHashesMax, hashBytes, isHashBlock } from "../../protocol/data/hash-block.ts";
import { hashPattern, namePattern } from "../../protocol/ids.ts";
import {
  asFields,
  checkText,
  checkWhole,
  isWhole,
  list,
  wrong,
  type Fields,
} from "../access/sockets/message-fields.ts";

export function checkBlobNews(kind: BlobNews["kind"], message: Fields): void {
  checkWhole(message, "term");
  switch (kind) {
    case "have":
      return checkHave(message);
    case "made":
      checkHash(message);
      checkWhole(message, "seen");
      checkWhole(message, "size");
      if (message["n"] !== undefined) checkWhole(message, "n");
      return checkFlag(message, "scratch");
    case "seek":
      checkHash(message);
      return checkFlag(message, "slice");
    case "spare":
      if (message["bytes"] !== undefined) checkWhole(message, "bytes");
      return void countHashes(message, "hashes");
    case "release":
      return void countHashes(message, "hashes");
    case "stock":
      return checkStock(message);
  }
}

export function checkOffer(offer: Fields): void {
  checkPort(offer);
  checkFlag(offer, "declined");
  checkRoom(offer);
}

export function checkPort(offer: Fields): void {
  const { port } = offer;
  if (!isWhole(port) || port < 1 || port > 65_535) throw wrong("port", port, "1 to 65535");
  for (const name of ["advertise", "pin"]) if (offer[name] !== undefined) checkText(offer, name);
}

function checkHave(have: Fields): void {
  checkWhole(have, "seen");
  countHashes(have, "gone");
  checkFlag(have, "last");
  const sizes = list(have, "sizes");
  if (sizes.length !== countHashes(have, "hashes") || !sizes.every(isWhole)) {
    throw wrong("sizes", sizes, "one size for each hash");
  }
}

function checkStock(stock: Fields): void {
  checkRoom(stock);
  checkWhole(stock, "sentBytes");
  checkWhole(stock, "receivedBytes");
  for (const item of list(stock, "fetching")) {
    const progress = asFields(item, "fetching");
    checkHash(progress);
    checkWhole(progress, "size");
    checkWhole(progress, "bytes");
    for (const id of list(progress, "from")) {
      if (typeof id !== "string" || !namePattern.test(id)) throw wrong("from", id, "a name");
    }
  }
}

function checkRoom(of: Fields): void {
  const room = asFields(of["room"], "room");
  checkWhole(room, "bytes");
  const { percent } = room;
  if (typeof percent !== "number" || !(percent >= 0 && percent <= 100)) {
    throw wrong("percent", percent, "0 to 100");
  }
}

function countHashes(of: Fields, name: string): number {
  const block = of[name];
  if (!isHashBlock(block)) throw wrong(name, block, `a block of at most ${blockHashesMax} hashes`);
  return block.length / hashBytes;
}

function checkHash({ hash }: Fields): void {
  if (typeof hash !== "string" || !hashPattern.test(hash)) throw wrong("hash", hash, "a hash");
}

function checkFlag(of: Fields, name: string): void {
  const flag = of[name];
  if (flag !== undefined && typeof flag !== "boolean") throw wrong(name, flag, "true or false");
}
