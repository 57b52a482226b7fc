// What scripts and monitors read. The previous release is compared with today's version.

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { at, Said } from "../faults/tools.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease, type Installed } from "./releases.ts";

const commands = [
  "version",
  "status",
  "job list",
  "job get JOB",
  "task list JOB",
  "task get JOB/0",
  "why JOB/0",
  "worker list",
  "worker get w1",
  "queue list",
  "master list",
];

let today: ProcessCluster;
let job: string;
beforeAll(async () => {
  today = await ProcessCluster.start({ workers: 1 });
  job = (await skein(cli, "run --detach -- echo hello")).trim();
  await skein(cli, `results ${job}`);
});
afterAll(() => today[Symbol.asyncDispose]());

describe(`since ${previousRelease}`, () => {
  let old: Installed;
  beforeAll(() => {
    old = installRelease(previousRelease);
  });
  afterAll(() => old[Symbol.dispose]());

  // Both read the same cluster, because some fields exist only once a worker has measured its use. That can still happen
  // between the two calls. interface.test.ts compares the fields that the cluster provides.
  test.for(commands)("`%s --json` has lost no field", async (command) => {
    const line = `${command.replace("JOB", job)} --json`;
    const fieldsBy = async (program: string) =>
      fieldsOf(JSON.parse(await skein(program, line)), "");
    await expect.poll(async () => lost(await fieldsBy(old.cli), await fieldsBy(cli))).toEqual([]);
  });

  test("no metric has been removed, or has changed its type", async () => {
    await using cluster = await ProcessCluster.start({ workers: 0, cli: () => old.cli });
    expect(lost(await metricsOf(cluster), await metricsOf(today))).toEqual([]);
  });

  test("no environment variable has left the help", async () => {
    const variablesOf = async (program: string) =>
      (await skein(program, "help environment")).match(/\bSKEIN_\w+/g) ?? [];
    expect(lost(await variablesOf(old.cli), await variablesOf(cli))).toEqual([]);
  });
});

function lost(then: readonly string[], now: readonly string[]): string[] {
  expect(then).not.toEqual([]);
  return then.filter((one) => !now.includes(one));
}

async function skein(program: string, line: string): Promise<string> {
  const said = new Said(line.split(" "), at(today), "ignore", [], [program]);
  expect(await said.ended(), `${line}: ${said.stderr}`).toBe(0);
  return said.stdout;
}

async function metricsOf({ url, token }: ProcessCluster): Promise<string[]> {
  const response = await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${token}` } });
  return (await response.text()).match(/(?<=^# TYPE ).*/gm) ?? [];
}

function fieldsOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) => [
    `${path}.${name}`,
    ...fieldsOf(inner, `${path}.${name}`),
  ]);
}
