// The fake cluster's answers about kept values and their files.

import { createHash } from "node:crypto";
import type { FreedView, NameDetailView, NameView } from "../../protocol/data/data-views.ts";
import { fileTag } from "../../protocol/data/values.ts";
import { noon, type FakeRoutes } from "../fakes.fixture.ts";

/** The content of square.ts, which is in the folder of every case. */
export const square = `import { defineTask } from "skein";
export const square = defineTask({ name: 'square', run: async (n) => n * n });
`;

function fileOf(name: string, text: string) {
  const hash = createHash("sha256").update(text).digest("hex");
  return fileTag({ hash, size: text.length, encoding: "bytes", name });
}

const source = fileOf("square.ts", square);
const first = fileOf("part.db", "GATTACA\n");
const second = fileOf("part.db", "CAT\n");
const in90Days = "2027-02-18T12:00:00.000Z";
const genome: NameView = {
  name: "genome.fa",
  kind: "file",
  size: 3 * 2 ** 30,
  files: 1,
  by: "ana",
  kept: "2026-11-18T09:00:00.000Z",
  until: null,
};
const shards: NameView = { ...genome, name: "shards", kind: "value", files: 2, until: in90Days };

export const dataRoutes: FakeRoutes = {
  [`PUT /v1/payloads/${source.hash}`]: () => ({ hash: source.hash, size: source.size }),
  "PUT /v1/data/square.ts": (): NameView => ({
    ...genome,
    name: source.name,
    size: source.size,
    kept: noon,
    until: in90Days,
  }),
  [`GET /v1/payloads/${first.hash}`]: () => "GATTACA\n",
  [`GET /v1/payloads/${second.hash}`]: () => "CAT\n",
  "GET /v1/data": () => ({ items: [genome, shards], total: 2, nextCursor: null }),
  "GET /v1/data/genome.fa": () => ({ ...first, name: genome.name }),
  "GET /v1/data/shards": () => ({ rows: { $skein: "BigInt", of: "12" }, parts: [first, second] }),
  "GET /v1/data/shards/info": (): NameDetailView => ({
    ...shards,
    payloads: [
      {
        hash: first.hash,
        name: "a.db",
        size: 2 ** 31,
        workers: ["w1", "w2"],
        masters: [],
        away: [],
      },
      {
        hash: second.hash,
        name: "b.db",
        size: 2 ** 30,
        workers: [],
        masters: ["m1"],
        away: ["w3"],
      },
    ],
    jobs: ["77aa00112233ffee"],
  }),
  "DELETE /v1/data/genome.fa": () => ({ name: genome.name, done: true }),
  "DELETE /v1/jobs/4f2a/results": (): FreedView => ({
    job: "4f2a91c0d1e2f3a4",
    payloads: 12,
    shared: 1,
    bytes: 2 ** 31,
  }),
};
