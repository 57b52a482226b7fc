import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { silentLog } from "../../../lib/log.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { MemoryArchive } from "../../storage/archive/memory-archive.fixture.ts";
import { propose } from "../loop/propose.ts";
import { loadState, type LoadStateOptions } from "./load-state.ts";

test("what was freed while a master was away leaves its disk when it starts; what is named again stays", async () => {
  await using world = await ApiWorld.open();
  const source = "export {}";
  const [freed, again] = ["a".repeat(64), createHash("sha256").update(source).digest("hex")];
  await propose(world.master, { kind: "freePayloads", hashes: [freed, again] });
  const type = "application/octet-stream";
  await world.call("PUT", `/v1/payloads/${again}`, { body: source, type });
  await world.submit([1], {}, { code: { kind: "function", bundle: again } });
  const deleted: string[] = [];
  const options: LoadStateOptions = {
    journal: world.journal,
    archive: new MemoryArchive(),
    history: { added: Infinity, add: () => {} } as unknown as LoadStateOptions["history"],
    payloads: { delete: async (hashes) => deleted.push(...hashes) },
    log: silentLog,
    snapshot: async () => undefined,
    incarnation: "x",
  };
  await loadState(options);
  expect(deleted).toEqual([freed]);
  // On a rebuild, the master has already performed these batches.
  await loadState(options);
  expect(deleted).toEqual([freed]);
});
