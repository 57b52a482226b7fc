// Conformance cases for the facts about attempts, and the cache's index.

import { deepEqual, equal, ok } from "node:assert/strict";
import type { CacheOrigin } from "../../../protocol/compute/facts.ts";
import type { ArchiveEvent } from "./archive.ts";
import type { ArchiveCase } from "./conformance.fixture.ts";
import { endEvent, jobEvent } from "./job-events.fixture.ts";

const key = { code: "c", input: "i" };

function cachedJob(job: number, origin?: CacheOrigin): ArchiveEvent[] {
  const facts = [{ task: 0, attempt: 1, cache: { key, ...(origin && { origin }) } }];
  const event = { kind: "facts", job, by: "ana", facts, payloads: ["f"] } as const;
  return [jobEvent(job), event, endEvent(job, "succeeded"), { kind: "retired", job }];
}

export const factCases: readonly ArchiveCase[] = [
  {
    name: "the origins of reused results outlast a restart and their job, and are read by range, in task order",
    async run({ open }) {
      const reused = (task: number) => ({ task, attempt: 1, reusedFrom: { job: "one", task: 7 } });
      const facts = [3, 0, 2, 1].map(reused);
      const first = await open();
      first.add(1, 5, cachedJob(1));
      first.add(2, 6, [jobEvent(2), { kind: "facts", job: 2, by: "ana", facts, payloads: [] }]);
      first.add(3, 7, [{ kind: "deleted", job: 1 }]);
      await first.flush();
      await first[Symbol.asyncDispose]();
      await using archive = await open();
      deepEqual(await archive.facts(2, 1, 2), [1, 2].map(reused));
      deepEqual(await archive.facts(2, 3), [reused(3)]);
      deepEqual(await archive.facts(2, 4, 2), []);
    },
  },
  {
    name: "a cached result outlasts a restart, moves with a hit, and goes only with the newer job",
    async run({ open }) {
      const first = await open();
      first.add(1, 5, cachedJob(1));
      await first.flush();
      await first[Symbol.asyncDispose]();
      await using archive = await open();
      const entry = await archive.cached("ana", key);
      ok(entry);
      archive.add(2, 6, [...cachedJob(2, entry.origin), { kind: "deleted", job: 1 }]);
      deepEqual(await archive.cached("ana", key), { ...entry, job: 2 });
      archive.add(3, 7, [{ kind: "deleted", job: 2 }]);
      equal(await archive.cached("ana", key), undefined);
    },
  },
  {
    name: "a late hit does not bring back a replaced result, and pruning leaves no facts",
    async run({ open }) {
      await using archive = await open();
      archive.add(1, 5, cachedJob(1));
      const old = await archive.cached("ana", key);
      archive.add(2, 6, [...cachedJob(2), ...cachedJob(3, old?.origin)]);
      equal((await archive.cached("ana", key))?.job, 2);
      equal((await archive.facts(3, 0)).length, 1);
      await archive.prune({ endedBefore: 10 });
      equal(await archive.cached("ana", key), undefined);
      deepEqual(await archive.facts(3, 0), []);
    },
  },
];
