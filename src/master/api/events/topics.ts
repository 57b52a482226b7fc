// Parses the topics of an event stream, and tracks which of them have changed since the last push.

import type { Effect } from "../../../core/effect.ts";
import type { Note } from "../../../core/note.ts";
import type { State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { eventTopics, type EventTopic, type listTopics } from "../../../protocol/event.ts";
import { limits } from "../../../protocol/limits.ts";
import type { ChangedView } from "../../../protocol/views.ts";

export type ListTopic = (typeof listTopics)[number];

/** The subscriptions of one reader. */
export interface Subscriptions {
  readonly topics: ReadonlySet<EventTopic>;
  readonly jobs: ReadonlySet<number>;
}

const jobPrefix = "job:";

/** @throws SkeinError `bad_request`, or the error that `find` throws */
export async function parseTopics(
  text: string,
  find: (ref: string) => Promise<number>,
): Promise<Subscriptions> {
  const topics = new Set<EventTopic>();
  const jobs = new Set<number>();
  for (const word of text.split(",").map((each) => each.trim())) {
    if (word === "") continue;
    const topic = eventTopics.find((each) => each === word);
    if (topic) topics.add(topic);
    else if (word.startsWith(jobPrefix)) {
      if (jobs.size >= limits.viewerJobsMax) {
        const most = `topics: at most ${limits.viewerJobsMax} jobs can be followed individually`;
        throw new SkeinError("bad_request", most, { hint: 'Follow "jobs" instead.' });
      }
      // oxlint-disable-next-line no-await-in-loop -- few, and the first that is wrong is named
      jobs.add(await find(word.slice(jobPrefix.length)));
    } else {
      const known = [...eventTopics, "job:ID"].join(", ");
      throw new SkeinError(
        "bad_request",
        `topics: unknown topic "${word}"; valid topics are ${known}`,
      );
    }
  }
  if (topics.size + jobs.size > 0) return { topics, jobs };
  throw new SkeinError("bad_request", "topics: specify at least one");
}

/** If more items than this have changed, the message has `all` instead of their ids. */
const namedMax = 200;

/** Accumulates the changes of batches between two pushes. */
export class Changes {
  readonly jobs = new Set<number>();
  readonly #workers = new Set<number>();
  readonly #workerIds = new Set<string>();
  readonly #queues = new Set<string>();
  readonly #services = new Set<string>();
  readonly #schedules = new Set<string>();
  #masters = false;
  /** A deleted job cannot be named, because the state no longer has its id. */
  #hasDeleted = false;
  /** Set when batches were missed, so anything may have changed. */
  all = false;

  batch(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if ("job" in effect) this.jobs.add(effect.job);
      if ("worker" in effect && effect.worker !== 0) this.#workers.add(effect.worker);
      if (effect.kind === "masters" || effect.kind === "resigned") this.#masters = true;
      else if (effect.kind === "deleted") this.#hasDeleted = true;
      else if (effect.kind === "service") this.#services.add(effect.name);
      else if (effect.kind === "schedule") this.#schedules.add(effect.name);
      else if (effect.kind === "note") this.#note(effect.note);
    }
  }

  #note(note: Note): void {
    if ("worker" in note) this.#workerIds.add(note.worker);
    else if ("queue" in note) this.#queues.add(note.queue);
    else if ("job" in note) this.jobs.add(note.job);
  }

  /** Returns undefined if nothing in the topic has changed. */
  of(topic: ListTopic, state: State): ChangedView | undefined {
    const isAll = this.all || (topic === "jobs" && this.#hasDeleted);
    const ids = isAll ? undefined : this.#ids(topic, state);
    if (ids?.size === 0) return undefined;
    const all = ids === undefined || ids.size > namedMax;
    return { changed: all ? [] : [...ids], all, index: state.index };
  }

  #ids(topic: ListTopic, state: State): Set<string> {
    switch (topic) {
      case "jobs":
        return named(this.jobs, (job) => state.jobs.get(job)?.id);
      case "workers": {
        const ids = named(this.#workers, (worker) => state.workers.get(worker)?.info.id);
        return new Set([...ids, ...this.#workerIds]);
      }
      case "queues": {
        const ids = named(this.jobs, (job) => state.jobs.get(job)?.spec.queue);
        return new Set([...ids, ...this.#queues]);
      }
      case "masters":
        return new Set(this.#masters ? state.masters.keys() : []);
      case "services":
        return this.#services;
      case "schedules":
        return this.#schedules;
      default:
        return topic satisfies never;
    }
  }
}

/** Maps numbers to ids. Skips items that have left the state, since they no longer change. */
function named(numbers: Iterable<number>, id: (number: number) => string | undefined): Set<string> {
  const ids = new Set<string>();
  for (const number of numbers) {
    const found = id(number);
    if (found !== undefined) ids.add(found);
  }
  return ids;
}
