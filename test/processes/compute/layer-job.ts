// A cached command with a layer, for tests of what outlasts the disks of all masters and workers.

import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { expect } from "vitest";
import type { Client } from "../../../src/client/index.ts";

/** Computes one result, and sets a schedule whose layer no worker has built. Returns the check for the new cluster. */
export async function leaveLayerJobs(before: Client): Promise<(after: Client) => Promise<void>> {
  const cached = { ...(await specWithLayer(before, 40_000)), cache: { ageMs: 3_600_000 } };
  const run = (client: Client) => client.submit({ spec: cached, inputs: [1] }, { waitMs: 30_000 });
  expect(await run(before)).toMatchObject({ state: "succeeded", cache: { computed: 1 } });
  // This file is large enough to be a blob.
  const spec = await specWithLayer(before, 5 * 2 ** 20);
  await before.setSchedule("layered", { everyMs: 86_400_000, spec });
  return async (after) => {
    expect(await run(after)).toMatchObject({ state: "succeeded", cache: { reused: 1 } });
    const { id } = await after.runSchedule("layered");
    expect(await after.job(id, { waitMs: 30_000 })).toMatchObject({ state: "succeeded" });
  };
}

async function specWithLayer(client: Client, size: number) {
  const bytes = randomBytes(size);
  const { hash } = await client.upload({ open: () => Readable.from([bytes]) });
  const files = [{ name: "data", hash, size, encoding: "bytes" as const }];
  const argv = ["sh", "-c", `test $(wc -c < "$SKEIN_LAYERS/data") = ${size}`];
  const environment = { layers: [{ name: "files", files }] };
  return { task: "layered", code: { kind: "command" as const, argv }, environment };
}
