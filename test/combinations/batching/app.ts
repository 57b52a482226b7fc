// A batch task with random options, and a workflow that invokes it and has an undo.

import { z } from "zod";
import { defineLimit } from "../../../src/sdk/define-limit.ts";
import { defineTask } from "../../../src/sdk/define-task.ts";
import type { Random } from "../../simulator/random.ts";
import type { Caller } from "../providers.ts";
import type { Report } from "../report.ts";
import { tokensOf, type Chunk, type Provider } from "./provider.ts";

export interface Plan {
  /** In the first and the second version. */
  readonly sizes: readonly [number, number];
  readonly waitMs: number;
  readonly hasKey: boolean;
  readonly mixTenants: boolean;
  /** The most requests that may be in flight, or 0. */
  readonly limit: number;
  /** Whether that is a limit in `uses`, and not a concurrency key. */
  readonly isDefined: boolean;
  /** The most tokens per second, or 0. */
  readonly rate: number;
  readonly attempts: number;
  readonly places: number;
}

export function drawPlan(random: Random): Plan {
  const size = random.between(2, 6);
  return {
    sizes: [size, random.pick([size, size, size + 2, size - 1])],
    waitMs: random.pick([0, 300, 2_000]),
    hasKey: random.chance(0.5),
    mixTenants: random.chance(0.5),
    limit: random.pick([0, 1, 2]),
    attempts: random.pick([2, 4, 8]),
    places: random.between(1, 3),
    isDefined: random.chance(0.5),
    rate: random.pick([0, 10, 40]),
  };
}

export interface Outside {
  readonly provider: Provider;
  readonly report: Report;
  /** When the undo of each document began. */
  readonly undone: Map<string, number>;
  /** The key of each chunk, and the chunk of each key. */
  readonly keys: Map<string, string>;
}

const chunkSchema = z.object({
  name: z.string().min(1),
  model: z.string(),
  tenant: z.string(),
  tokens: z.number(),
});

export function tasksOf(caller: Caller, plan: Plan, outside: Outside) {
  const embed = embedTask(caller, plan, outside);
  const ingest = defineTask({
    name: "ingest",
    tenant: { from: "tenant" },
    run: ({ chunks }: { name: string; tenant: string; chunks: Chunk[] }, ctx) =>
      ctx.invokeAll("embed", embed, chunks),
    undo({ name }) {
      if (!caller.isDead && !outside.undone.has(name)) outside.undone.set(name, Date.now());
    },
  });
  return [embed, ingest];
}

function embedTask(caller: Caller, plan: Plan, { provider, report, keys }: Outside) {
  const { waitMs: wait, hasKey, mixTenants, limit, isDefined, rate, attempts } = plan;
  const calls = defineLimit({ name: "calls", concurrency: limit || 1 });
  const tokens = defineLimit({ name: "tokens", rate: `${rate || 1}/1s` });
  const size = caller.version === 1 ? plan.sizes[0] : plan.sizes[1];
  return defineTask({
    name: "embed",
    input: chunkSchema,
    tenant: { from: "tenant" },
    batch: { size, wait, mixTenants, key: hasKey ? { from: "model" } : undefined },
    concurrency: limit > 0 && !isDefined ? { key: "provider", limit } : undefined,
    uses: [
      ...(limit > 0 && isDefined ? [calls] : []),
      ...(rate > 0 ? [{ limit: tokens, cost: { from: "tokens" } } as const] : []),
    ],
    retry: { attempts, backoff: 200, backoffMax: 2_000 },
    timeouts: { run: 3_000 },
    async run(chunks, ctx) {
      const distinct = (field: keyof Chunk) => new Set(chunks.map((chunk) => chunk[field])).size;
      const isMixed = (hasKey && distinct("model") > 1) || (!mixTenants && distinct("tenant") > 1);
      const isMislabelled = chunks.some(({ tenant }, at) => ctx.members[at]?.tenant !== tenant);
      const hasOwnTenant = ctx.tenant === (mixTenants ? undefined : chunks[0]?.tenant);
      if (chunks.length > size || isMixed || isMislabelled || !hasOwnTenant)
        report.fault("key violated", `a batch has ${JSON.stringify(chunks)}`);
      for (const [at, { name }] of chunks.entries()) {
        const key = ctx.members[at]?.idempotencyKey ?? "";
        if (keys.getOrInsert(name, key) !== key || keys.getOrInsert(key, name) !== name)
          report.fault("wrong key", `${name} has the key ${key}`);
      }
      if (distinct("tenant") > 1) report.situations.push("mixed tenants");
      if (ctx.members.some(({ isDiscarded }) => isDiscarded))
        report.situations.push("discarded member");
      const replies = await provider
        .embed(caller, ctx.idempotencyKey, chunks, ctx.signal)
        .catch((error: unknown) => {
          throw Object(error).status === 429
            ? ctx.retryAfter("1s", rate > 0 ? { pause: tokens } : {})
            : error;
        });
      if (rate > 0) ctx.setCost(tokens, tokensOf(chunks) + 1);
      return replies.map((reply) => reply ?? new Error("the chunk was rejected"));
    },
  });
}
