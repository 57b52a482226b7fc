// Finds out what became of each option of options-app.mjs: it was honored, refused with a message, or ignored.

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Skein } from "skein";
import { expect } from "vitest";
import { asError } from "../../src/lib/as-error.ts";
import type { JobView } from "../../src/protocol/views.ts";

interface Probe {
  readonly task: string;
  readonly options?: object;
  readonly isHonored: (calls: readonly string[], job: JobView) => boolean;
}

const waitedTwoSeconds = ([first, second]: readonly string[]) =>
  Number(second) - Number(first) >= 1_900;

const probes = {
  retry: { task: "retried", isHonored: (calls) => calls.length === 3 },
  timeout: { task: "timed", isHonored: (calls) => String(calls) === "aborted" },
  once: { task: "once", isHonored: (calls) => calls.length === 1 },
  taskList: { task: "listed", isHonored: waitedTwoSeconds },
  tenant: { task: "tenanted", isHonored: (_, { tenant }) => tenant === "acme" },
  key: { task: "keyed", isHonored: (_, { concurrencyKey }) => concurrencyKey === "account:7" },
  jobList: {
    task: "plain",
    options: { retry: { attempts: 2, backoff: ["2s"] } },
    isHonored: waitedTwoSeconds,
  },
  delayMax: {
    task: "plain",
    options: { unique: "edits", delay: "5s", delayMax: "100ms" },
    isHonored: (_, { created, due = created }) => Date.parse(due) - Date.parse(created) <= 100,
  },
} satisfies Record<string, Probe>;

export type Option = keyof typeof probes;

/** Creates a job, and resolves to its id. It rejects if the job or its worker is refused. */
export type Start = (task: string, input: object, options: object) => Promise<string>;

export async function probeOptions(skein: Skein, folder: string, start: Start) {
  const verdictOf = async (option: string, { task, options = {}, isHonored }: Probe) => {
    const ledger = join(folder, `ledger-${option}`);
    await writeFile(ledger, "");
    const id = await start(task, { ledger, team: "acme", account: 7 }, options).catch(asError);
    if (id instanceof Error) return `refused: ${id.message}`;
    const view = () => skein.client.job(id);
    await expect.poll(async () => (await view()).ended, { timeout: 60_000 }).not.toBeNull();
    const calls = (await readFile(ledger, "utf8")).split("\n").slice(0, -1);
    if (calls.length > 0) return isHonored(calls, await view()) ? "honored" : "ignored";
    const failure = await skein.job(id).results().then(String, asError);
    return `refused: ${String(failure)}`;
  };
  const verdicts = Object.entries(probes).map(async ([option, probe]) => [
    option,
    await verdictOf(option, probe),
  ]);
  return Object.fromEntries(await Promise.all(verdicts));
}
