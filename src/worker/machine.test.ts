import { expect, test } from "vitest";
import type { Log } from "../lib/log.ts";
import { detectAmounts, warnWithoutInit } from "./machine.ts";

const container = {
  cpus: 8,
  memoryBytes: 16 * 2 ** 30,
  cgroupCpus: 1.5,
  cgroupMemoryBytes: 500 * 2 ** 20,
};

test("in a container a worker offers what the container may use, not what the machine has", () => {
  expect(detectAmounts({}, container)).toEqual({ cpu: 1_500, memory: 400_000 });
  expect(detectAmounts({ cpu: 4_000, gpu: 1_000 }, container)).toMatchObject({ cpu: 4_000 });
});

test("without an init a worker says at its start what will become of ended processes", () => {
  const said: string[] = [];
  const log = { warn: (message: string) => said.push(message) } as unknown as Log;
  warnWithoutInit(log, "tini");
  warnWithoutInit(log, "node");
  expect(said).toEqual([expect.stringMatching(/zombies.*--init/)]);
});
