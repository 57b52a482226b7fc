/** Parents for the process tests. Their children note each start in a ledger, and wait for gate files. */
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, SkeinError, type Task } from "skein";

export const nests: Task<number, number> = defineTask({
  name: "nests",
  run: async (levels: number, { skein }): Promise<number> => {
    if (levels === 0) return 1;
    const [a, b] = await Promise.all([0, 1].map(() => skein.run(nests, levels - 1)));
    return (a ?? 0) + (b ?? 0);
  },
});

export interface Files {
  readonly ledger: string;
  readonly gate: string;
}

async function opened(gate: string): Promise<void> {
  while (!existsSync(gate)) await sleep(5);
}

const step = defineTask({
  name: "step",
  run: async ({ ledger, name, gate }: { ledger: string; name: string; gate?: string }) => {
    appendFileSync(ledger, `${name}\n`);
    if (gate !== undefined) await opened(gate);
    return name;
  },
});

/** Its last child runs until the gate opens. */
export const steps = defineTask({
  name: "steps",
  run: async ({ ledger, gate }: Files, { skein, signal }) => {
    const first = await skein.run(step, { ledger, name: "a" }, { signal });
    const many = await skein.map(
      step,
      ["b", "c"].map((name) => ({ ledger, name })),
      { signal },
    );
    const middle = await many.results();
    return [first, ...middle, await skein.run(step, { ledger, name: "last", gate }, { signal })];
  },
});

const idle = defineTask({ name: "idle", run: (n: number) => n });
const later = { delay: "1h" } as const;

/** Submits a child and a job that outlives it, and then throws or waits. */
export const leaves = defineTask({
  name: "leaves",
  run: async (how: "throws" | "waits", { skein, signal, job }) => {
    await skein.submit(idle, 0, { ...later, detached: true, labels: { from: job } });
    const child = await skein.submit(idle, 1, { ...later, signal });
    if (how === "throws") throw new Error("no good");
    await child.result();
  },
});

/** An attempt that makes the child waits for it until its timeout. One that finds the child succeeds. */
export const timesOut = defineTask({
  name: "times-out",
  // On a busy machine, an attempt may time out before it has submitted.
  retry: { attempts: 15, backoff: 0 },
  timeouts: { run: "1500ms" },
  run: async (_: null, { skein, signal }) => {
    const child = await skein.submit(idle, 1, { ...later, signal });
    if (child.isNew) await child.result();
    return child.isNew;
  },
});

/** Its second attempt has another last input, in the last of several parts. */
export const changes = defineTask({
  name: "changes",
  retry: { attempts: 2, backoff: 0 },
  run: async (_: null, { skein, attempt }) => {
    const inputs = Array.from({ length: 60 }, (_, n) =>
      (n < 59 ? "" : `${attempt > 1}`).padEnd(10_000),
    );
    const results = await (await skein.map(trims, inputs)).results();
    if (attempt === 1) throw new Error("once more");
    return { last: results.at(-1), attempt };
  },
});

const trims = defineTask({ name: "trims", run: (text: string) => text.trim() });

/** Returns the code of the refusal. */
export const waitsWrongly = defineTask({
  name: "waits-wrongly",
  concurrency: { key: "db", limit: 1 },
  run: async (unrelated: string | null, { skein }) => {
    const waiting =
      unrelated === null
        ? skein.run(idle, 1, { concurrency: { key: "db", limit: 1 } })
        : skein.job(unrelated).wait();
    return waiting.then(String, (error: unknown) => error instanceof SkeinError && error.code);
  },
});
