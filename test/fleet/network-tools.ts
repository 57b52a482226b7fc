/** The tasks and questions with which the tests of networks see whether a cluster works. */
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import type { CheckResult } from "../../src/cli/doctor/check-result.ts";
import type { Said } from "../faults/tools.ts";
import type { Host } from "../tools/hosts.ts";
import { eventually } from "./fleet.ts";

export const noWorkers = ["--workers", "0"];

/** Starts a master without workers for which silence is not enough to lose a worker within a test. */
export async function listenPatiently(host: Host): Promise<void> {
  await host
    .start(["master", "--listen"], { SKEIN_LOST_AFTER_MS: "600000" })
    .says(/master.* ready/);
}

/** A command that runs until the test lets it finish. `skein run` waits for it on the given host. */
export class HeldTask {
  readonly #folder: string;
  readonly #run: Said;

  private constructor(host: Host) {
    const folder = mkdtempSync(join(host.home, "held-"));
    writeFileSync(join(folder, "starts"), "");
    const script = `cd ${folder}; hostname >> starts; echo begun; until [ -e gate ]; do sleep 0.2; done; echo finished`;
    this.#folder = folder;
    this.#run = host.start(["run", "--", "sh", "-c", script]);
  }

  static async start(host: Host): Promise<HeldTask> {
    const task = new HeldTask(host);
    await task.#run.says(/^begun/m);
    return task;
  }

  /** The host of each start so far. */
  get starts(): string[] {
    return readFileSync(join(this.#folder, "starts"), "utf8").split("\n").slice(0, -1);
  }

  async started(times: number): Promise<void> {
    await eventually(async () => this.starts.length >= times);
  }

  /** Checks that the task's output and its success reach the client, and returns `starts`. */
  async finish(): Promise<string[]> {
    writeFileSync(join(this.#folder, "gate"), "");
    expect(await this.#run.ended(240_000), this.#run.stderr).toBe(0);
    expect(this.#run.stdout).toContain("finished");
    return this.starts;
  }
}

/** Checks that a worker can download a bundle and upload a result. Each digit gives another result. */
export async function expectTransfer(master: Host, digit = 1): Promise<void> {
  const file = fileURLToPath(new URL("transfer-program.ts", import.meta.url));
  const program = master.startProgram(file, [String(digit)]);
  await program.ended(240_000);
  expect(program.stdout, program.stderr).toBe("100000\n");
}

/** Runs `skein doctor`, and returns each check's level and words as one line. */
export async function doctor(
  host: Host,
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<Record<string, string>> {
  const { stdout, stderr } = await host.skein(["doctor", "--json", ...args], env);
  expect(stdout + stderr).not.toContain("skn_");
  const { checks } = JSON.parse(stdout) as { readonly checks: readonly CheckResult[] };
  const lineOf = ({ level, what, why = "", todo = "" }: CheckResult) =>
    `${level}: ${what} ${why} ${todo}`.replaceAll("\n", " ").trim();
  return Object.fromEntries(checks.map((finding) => [finding.check, lineOf(finding)]));
}
