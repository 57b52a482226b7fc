// Stands in for a hotel's API, and writes each request to a ledger. A real one must ignore a repeated key.
import { appendFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const ledger = process.env["HOTEL_LEDGER"] ?? join(tmpdir(), "hotel-ledger.txt");

/** Returns the number of the room. */
export async function book(key: string): Promise<number> {
  await appendFile(ledger, `book ${key}\n`);
  return 204;
}

export async function release(key: string): Promise<void> {
  await appendFile(ledger, `release ${key}\n`);
}
