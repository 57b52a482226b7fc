/** Reads a cluster's stored data through the API, in a form that can be compared across versions. */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { JobPhase } from "../../src/protocol/model.ts";
import { fileOf, type Release } from "./releases.ts";

export interface Place {
  readonly url: string;
  readonly token: string;
}

type Items = { readonly items: readonly Readonly<Record<string, unknown>>[] };

/** What a release answered about its data directory, whose journal ends with `lastBatch`. */
export interface Recorded {
  readonly lastBatch: number;
  readonly answers: Readonly<Record<string, unknown>>;
}

export function recordedFor(release: Release): Recorded {
  return JSON.parse(readFileSync(fileOf(release, "answers.json"), "utf8")) as Recorded;
}

/**
 * Returns the responses, keyed by request. Omits values that change over time, texts that may be reworded,
 * and the jobs and events that came after `lastBatch`, such as the run of a schedule.
 */
export async function askAll(place: Place, lastBatch: number): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {};
  const ask = async <T>(path: string): Promise<T> =>
    JSON.parse(await (await get(place, path)).text(), shortened) as T;
  const events = (await ask<Items>("/v1/events?limit=1000")).items;
  const old = events.filter(({ id }) => Number(String(id).split(".")[0]) <= lastBatch);
  answers["events"] = without(old, "text");
  const jobs = (await ask<Items>("/v1/jobs?limit=1000")).items;
  // A running job changes when its worker does not return.
  const quiet = jobs.filter(
    ({ id, state }) => state !== "running" && old.some(({ job }) => job === id),
  );
  // The jobs of a backlog are alike, so the newest and the oldest represent them.
  const sample = quiet.filter((_, at) => at < 10 || at >= quiet.length - 10);
  answers["jobs"] = sample;
  for (const { id, state, app } of sample) {
    const job = `/v1/jobs/${String(id)}`;
    answers[job] = await ask(job);
    answers[`${job}/tasks`] = (await ask<Items>(`${job}/tasks?limit=20`)).items;
    answers[`${job}/tasks/0`] = await ask(`${job}/tasks/0`);
    answers[`${job}/attempts`] = without(
      (await ask<Items>(`${job}/attempts?limit=20`)).items,
      "state",
    );
    answers[`${job}/logs`] = (await ask<Items>(`${job}/logs`)).items;
    if (app !== undefined) answers[`${job}/steps`] = await ask(`${job}/steps`);
    if (state === "succeeded") {
      answers[`${job}/results`] = shortened("", await (await get(place, `${job}/results`)).text());
    }
  }
  const away = ["state", "connected", "used", "assigned", "running", "fault", "lastHour"];
  // A hosted worker, which has places, is forgotten a minute after it was lost.
  const workers = (await ask<Items>("/v1/workers")).items.filter(({ places }) => !places);
  answers["workers"] = without(workers, ...away);
  answers["queues"] = without(
    (await ask<Items>("/v1/queues")).items,
    "assigned",
    "waiting",
    "jobs",
  ).map(withActiveAsReady);
  return answers;
}

/** A running job becomes ready when its worker is lost, and a retrying one when its backoff ends. Only the sum is constant. */
function withActiveAsReady(queue: Items["items"][number]) {
  // Early releases have no phases.
  const phases = queue["phases"] as Record<string, Record<JobPhase, number>> | undefined;
  if (!phases) return queue;
  const merged = Object.entries(phases).map(([unit, counts]) => {
    const ready = counts.ready + counts.running + counts.retrying;
    return [unit, { ...counts, ready, running: 0, retrying: 0 }];
  });
  return { ...queue, phases: Object.fromEntries(merged) };
}

/** Replaces a long string with its start and hash, to keep the file of responses readable. */
function shortened(_: string, value: unknown): unknown {
  if (typeof value !== "string" || value.length < 300) return value;
  return `${value.slice(0, 20)}… sha256 ${hash("sha256", value)}`;
}

async function get({ url, token }: Place, path: string): Promise<Response> {
  const response = await fetch(url + path, { headers: { authorization: `Bearer ${token}` } });
  if (response.ok) return response;
  throw new Error(`${path}: ${response.status} ${await response.text()}`);
}

function without(items: Items["items"], ...names: readonly string[]): Items["items"] {
  return items.map((item) =>
    Object.fromEntries(Object.entries(item).filter(([name]) => !names.includes(name))),
  );
}
