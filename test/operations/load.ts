// Work that is certain to be unfinished when a fault strikes, and the checks to run afterward.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Skein } from "skein";
import type { StatusView } from "skein/client";
import { expect } from "vitest";
import { until } from "../processes/tools.ts";
import { gatedSquare } from "./load-tasks.ts";

const numbers = Array.from({ length: 60 }, (_, n) => n);

export interface Load {
  /** The process id of a slot that is running one of the tasks. */
  readonly slot: number;
  /** Lets the tasks end. Each must have one outcome with its own result, and the cluster must be healthy. */
  finish(skein: Skein, status?: () => Promise<StatusView | undefined>): Promise<void>;
}

/** Resolves when some tasks have ended, some are running, and the rest wait. */
export async function startLoad(submitter: Skein): Promise<Load> {
  const folder = mkdtempSync(join(tmpdir(), "skein-load-"));
  const gate = join(folder, "gate");
  writeFileSync(gate, "");
  const inputs = numbers.map((n) => ({ n, gate: n < 20 ? null : gate }));
  // The death of a slot counts as a failure of the task that it ran.
  const { id } = await submitter.map(gatedSquare, inputs, { retry: { attempts: 2 } });
  await until(() => readFileSync(gate, "utf8").includes("\n"));
  return {
    slot: Number.parseInt(readFileSync(gate, "utf8"), 10),
    async finish(skein, status = () => skein.client.status()) {
      rmSync(folder, { recursive: true });
      const outcomes = [];
      for await (const outcome of skein.job(id).outcomes()) outcomes.push(outcome);
      expect(outcomes.toSorted((a, b) => a.task - b.task)).toMatchObject(
        numbers.map((n) => ({ task: n, state: "succeeded", value: n * n })),
      );
      await expect.poll(async () => (await status())?.verdict).toMatch(/^Healthy/);
    },
  };
}
