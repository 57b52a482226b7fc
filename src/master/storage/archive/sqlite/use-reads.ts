// Reads measured use from the facts about attempts. Each query has an index, so a job's size does not matter.

import { latestUsesMax, type RecordedUse } from "../attempt-facts.ts";
import type { ArchiveConnection } from "./connection.ts";

export function readUse({ db }: ArchiveConnection, jobs: readonly number[]): RecordedUse {
  const select = (what: string, index: string, rest: string) =>
    db.prepare(
      `SELECT ${what} FROM attempt_facts INDEXED BY attempt_facts_${index} WHERE job = ? AND ${rest}`,
    );
  const peak = "json ->> '$.use.peakBytes'";
  const newest = select(
    "json ->> 'use' AS text",
    "use",
    "json ->> 'use' NOTNULL ORDER BY rowid DESC LIMIT ?",
  );
  const highest = select(
    `job, task, ${peak} AS peakBytes`,
    "peak",
    `${peak} NOTNULL ORDER BY ${peak} DESC LIMIT 1`,
  );
  const killed = select("1", "out_of_memory", "json ->> 'outOfMemory' NOTNULL LIMIT 1");
  const use: RecordedUse = { latest: [], largest: undefined, ranOutOfMemory: false };
  for (const job of jobs) {
    for (const { text } of newest.all(job, latestUsesMax - use.latest.length))
      use.latest.push(JSON.parse(String(text)));
    const found = highest.get(job) as RecordedUse["largest"];
    if (found && found.peakBytes > (use.largest?.peakBytes ?? 0)) use.largest = { ...found };
    use.ranOutOfMemory ||= killed.get(job) !== undefined;
  }
  return use;
}
