// The service's jobs. They embed and summarize each document within the provider's limits, and then announce it.
import { createWorker, defineLimit, defineTask, defineTopic } from "skein/worker";
import type { TaskContext } from "skein/worker";
import { z } from "zod";
import { save } from "./store.ts";

const providerUrl = process.env["PROVIDER_URL"] ?? "http://127.0.0.1:3001";
const requests = defineLimit({ name: "provider-requests", concurrency: 4 });
const words = defineLimit({ name: "provider-words", rate: "20000/1s" });
const summaries = defineLimit({ name: "summaries", concurrency: 2, per: "tenant" });

const usual = { retry: { attempts: 5 }, timeouts: { run: "1m" } } as const;
const name = z.string().regex(/^[\w-]{1,64}$/);
const wordsPerChunk = 40;

async function callProvider<Result>(
  ctx: Pick<TaskContext, "signal" | "retryAfter">,
  path: string,
  key: string,
  texts: readonly string[],
): Promise<Result[]> {
  const response = await fetch(providerUrl + path, {
    method: "POST",
    headers: { "idempotency-key": key },
    body: JSON.stringify(texts),
    signal: ctx.signal,
  });
  // Somebody else may be using the same account.
  if (response.status === 429)
    throw ctx.retryAfter(response.headers.get("retry-after"), { pause: words });
  if (!response.ok) throw new Error(`The provider has responded with ${response.status}.`);
  return (await response.json()) as Result[];
}

// A batch has the chunks of several documents of one customer. If it is interrupted, it restarts with the same key.
const embed = defineTask({
  ...usual,
  name: "embed",
  input: z.object({ text: z.string(), words: z.number() }),
  batch: { size: 50, wait: "500ms" },
  uses: [requests, { limit: words, cost: { from: "words" } }],
  run: (chunks, ctx) => {
    const texts = chunks.map(({ text }) => text);
    return callProvider<number[]>(ctx, "/embed", ctx.idempotencyKey, texts);
  },
});

const ready = defineTopic({
  name: "document.ready",
  input: z.object({ customer: name, document: name, summary: z.string(), words: z.number() }),
});

// Its children and the jobs of its message inherit the tenant.
const ingest = defineTask({
  ...usual,
  name: "ingest",
  input: z.object({ customer: name, document: name, text: z.string().trim().min(1) }),
  tenant: { from: "customer" },
  run: async ({ customer, document, text }, ctx): Promise<string> => {
    const all = text.split(/\s+/);
    const chunks = Array.from({ length: Math.ceil(all.length / wordsPerChunk) }, (_, n) => {
      const own = all.slice(n * wordsPerChunk, (n + 1) * wordsPerChunk);
      return { text: own.join(" "), words: own.length };
    });
    const vectors = await ctx.invokeAll("embed", embed, chunks);
    await ctx.step("save", () => save(customer, `${document}.vectors`, vectors));
    ctx.progress(80, "summarizing");

    const opening = all.slice(0, wordsPerChunk);
    const [summary = ""] = await ctx.step(
      "summarize",
      () => callProvider<string>(ctx, "/summarize", ctx.stepKey("summarize"), [opening.join(" ")]),
      { uses: [summaries, requests, { limit: words, cost: opening.length }] },
    );
    await worker.jobs.publish(ready, { customer, document, summary, words: all.length });
    return summary;
  },
});

// Neither subscriber is known to `ingest`, and either could be in another app.
const index = defineTask({
  ...usual,
  name: "index",
  subscribe: ready,
  run: ({ customer, document, summary }) => save(customer, `${document}.summary`, summary),
});
const bill = defineTask({
  ...usual,
  name: "bill",
  subscribe: ready,
  run: (message) => save(message.customer, `${message.document}.bill`, { words: message.words }),
});

export const worker = createWorker({
  app: "documents",
  version: process.env["COMMIT"] ?? "development",
  ...(process.env["SKEIN_URL"] === undefined && { data: true }),
})
  .handle(ingest)
  .handle(embed)
  .handle(index)
  .handle(bill);
