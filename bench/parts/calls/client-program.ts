/** A program that makes one system's calls and times them, so that no system pays for the garbage of another. */
import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { serveParent } from "../../lib/program.ts";
import type { BullmqStore } from "../../peers/bullmq-api.ts";
import { launchDbos, type DbosSettings } from "../../peers/dbos-api.ts";
import { producerOf, type Address } from "../../systems/skein-caller.ts";
import type { Setup } from "../../systems/system.ts";
import { bullmqClient, startBullmqWorkers } from "./bullmq-client.ts";
import { numbersTo, type Client } from "./client.ts";
import { runFlow, type Flow } from "./flow.ts";
import { skeinClient } from "./skein-client.ts";

export type TimedCall = Exclude<keyof Client, "echo" | "pause" | "census" | "reset">;

let client: Client;
let startFlow: (flow: Flow) => Promise<unknown>;

const methods = {
  async openSkein({ url, token }: Address, setup: Pick<Setup, "release">) {
    const jobs = (await producerOf(setup)).createProducer({ url, token, callTimeout: "1m" });
    client = skeinClient(jobs);
    startFlow = async (flow) => {
      const id = randomUUID();
      await jobs.enqueue("flow", flow, { id });
      return jobs.job("flow", id).result();
    };
  },

  async openBullmq(connection: BullmqStore) {
    client = await bullmqClient(connection);
  },

  /** DBOS runs a workflow in the caller's process, which is its fastest way. */
  async openDbos(settings: DbosSettings) {
    const { dbos, workflow } = await launchDbos(settings, (api) => {
      return (flow: Flow) => runFlow(flow, (name, run) => api.runStep(run, { name }));
    });
    startFlow = async (flow) =>
      (await dbos.startWorkflow(workflow, { workflowID: randomUUID() })(flow)).getResult();
  },

  startBullmqWorkers,

  time: (call: TimedCall, numbers: readonly number[]) => meanMs(numbers, (n) => client[call](n)),

  /** The text is random, because Skein stores a large value only once. */
  timeEchoes(bytes: number, times: number) {
    const texts = numbersTo(times).map(() => randomBytes(bytes / 2).toString("hex"));
    return meanMs(texts, (text) => client.echo(text));
  },

  timeFlows: (flow: Flow, times: number) =>
    meanMs(numbersTo(times), async () =>
      assert.deepEqual(await startFlow(flow), numbersTo(flow.steps)),
    ),

  pause: () => client.pause(),
  census: () => client.census(),
  reset: () => client.reset(),
};
export type ClientProgram = typeof methods;

/** Makes one call after another, and returns their mean duration. */
async function meanMs<T>(all: readonly T[], call: (one: T) => Promise<void>): Promise<number> {
  const began = performance.now();
  for (const one of all) await call(one);
  return (performance.now() - began) / all.length;
}

serveParent(methods);
