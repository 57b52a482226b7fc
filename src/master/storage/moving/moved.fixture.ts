// A data directory whose journal has moved. Repeating that move succeeds without an etcd.

import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { openJournal } from "../../../journal/engines.ts";
import { endSqliteJournal } from "../../../journal/sqlite/end.ts";
import { writeJournalUrl } from "../../../locations/journal-file.ts";
import { silentLog as log } from "../../../lib/log.ts";
import { prepareLastBatch } from "./last-batch.ts";

export const movedUrl = "etcd://a.invalid:2379/skein";

export async function makeMovedDir(): Promise<void> {
  const dataDir = resolve("moved");
  mkdirSync(join(dataDir, "masters", "m1"), { recursive: true });
  const [path, to] = [join(dataDir, "journal.db"), { cluster: "7", prefix: "/skein/" }];
  await (
    await openJournal(`sqlite:${path}`, { journalId: "ckqyr7wmahypc9kknwhn" })
  )[Symbol.asyncDispose]();
  endSqliteJournal(
    path,
    await prepareLastBatch({ dataDir, url: `sqlite:${path}`, ids: ["m1"], to, log }),
  );
  writeJournalUrl(dataDir, movedUrl);
}
