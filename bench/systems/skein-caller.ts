/** Skein's callers. They use `skein/producer`, and give each job its own id. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as current from "skein/producer";
import * as app from "../lib/application.ts";
import type { Caller, Setup } from "./system.ts";

export interface Address {
  readonly url: string;
  readonly token: string;
  /** The schema of a journal on PostgreSQL. */
  readonly schema: string;
}

export async function openSkeinCaller({ url, token }: Address, setup: Setup): Promise<Caller> {
  const { work } = setup;
  const { createProducer } = await producerOf(setup);
  // The other systems have no timeout either, so a stall costs time and does not end the run.
  const jobs = createProducer({ url, token, callTimeout: "1m" });
  if (work === "published") return publisherOn(jobs);
  const tasks = app.taskNamesOf(work);
  const later = work === "delayed" && { delay: app.delayMs };
  const check = async (n: number, id: string) =>
    app.checkResult(work, n, await jobs.job(app.pick(tasks, n), id).result());
  return {
    async send(n) {
      const id = app.keyOf(n);
      const labels = work !== "ordinary" && { labels: app.labelsOf(n) };
      await jobs.enqueue(app.pick(tasks, n), app.inputOf(n), { id, ...labels, ...later });
      if (app.isAwaited(work)) await check(n, id);
      return id;
    },
    check,
  };
}

function publisherOn(jobs: current.Producer): Caller {
  const topic = current.defineTopic({ name: app.topic });
  return {
    async send(n) {
      const options = { id: app.keyOf(n), labels: app.labelsOf(n) };
      return (await jobs.publish(topic, app.inputOf(n), options)).id;
    },
    async check(n, id) {
      for (const task of app.subscribers)
        app.checkResult("published", n, await jobs.job(task, `topic/${app.topic}/${id}`).result());
    },
  };
}

export async function producerOf({ release }: Pick<Setup, "release">): Promise<typeof current> {
  if (!release) return current;
  const file = pathToFileURL(join(release.folder, "dist/producer/node.js"));
  return (await import(file.href)) as typeof current; // The benchmark calls only what the release has.
}
