/** The calls that a fault strikes. Each must have the result and the effect that it has on a healthy connection. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { numbered, parked, type Api } from "./api.ts";
import type { Site } from "./site.ts";

export interface Prepared {
  /** The default is the case's id. */
  readonly argument?: string;
  /** Recognizes the request to strike. */
  readonly request: RegExp;
  /** Recognizes the part of the response to strike. The default is its first chunk. */
  readonly response?: RegExp;
  /** Runs when the master has responded to the first try, before the caller can know that. */
  readonly meanwhile?: () => Promise<unknown>;
  /** A new leader cannot tell who has sent an event, because the journal does not record that. */
  readonly check: (returned: unknown, isNewLeader: boolean) => void | Promise<void>;
}

export interface Moments {
  /** The master may now have something to respond with. */
  readonly asked: Promise<void>;
  /** The fault is over. */
  readonly struck: Promise<void>;
}

type Prepare = (site: Site, id: string, moments: Moments) => Promise<Prepared>;

const bulkJobs = 30;

export const calls: Partial<Record<keyof Api, Prepare>> = {
  enqueue: async ({ jobs }, id) => ({
    request: new RegExp(`"${id}"`),
    async check(returned) {
      const job = await jobs.job("idle", id).view();
      expect(returned).toMatchObject({ created: true, jobId: job.id });
    },
  }),

  burst: async (site, id) => ({
    request: new RegExp(`"${id}-1"`),
    async check(returned) {
      expect(returned).toEqual(numbered(id).map(() => true));
      expect(await idsOf(site, `label.burst=${id}`)).toEqual(numbered(id));
    },
  }),

  async send({ jobs }, id) {
    await jobs.enqueue("idle", null, { id, ...parked });
    return {
      request: /events\/paid/,
      check: (returned, isNewLeader) =>
        expect(returned).toBe(isNewLeader ? "duplicate" : "accepted"),
    };
  },

  async deleteAll(site, queue) {
    await park(site, queue, numbered(queue, bulkJobs));
    let newer: string[] = [];
    return {
      request: bulkChange,
      meanwhile: () => park(site, queue, (newer = [`${queue}-newer`])),
      async check(returned) {
        expect(await idsOf(site, `queue:${queue}`), "the remaining jobs").toEqual(newer);
        expect(returned).toHaveProperty("done", bulkJobs);
      },
    };
  },

  async retryAll(site, queue) {
    const older = numbered(queue, bulkJobs);
    await failAll(site, { queue, tenant: queue }, older);
    await site.jobs.queue(queue).set({ paused: true });
    const late = `${queue}-late`;
    return {
      request: bulkChange,
      meanwhile: () => failAll(site, { queue: late, tenant: queue }, [late]),
      async check(returned) {
        const retries = await idsOf(site, `queue:${queue} state:unfinished`);
        expect(retries.toSorted(), "the retries").toEqual(older.toSorted());
        expect(await idsOf(site, `queue:${late} retried:true`), "newer jobs").toEqual([]);
        expect(returned).toHaveProperty("done", bulkJobs);
      },
    };
  },

  async result(site, id, { asked }) {
    await site.startGated(id, asked);
    return {
      request: /^(?!.*\/v1\/enqueue).*gated/s,
      response: /result of/,
      check: (returned) => expect(returned).toBe(`result of ${id}`),
    };
  },

  async stream(site, id, { struck }) {
    await site.startGated(id, struck);
    return {
      request: /\/stream/,
      response: /early-5/,
      check: (returned) => expect(returned).toEqual([...numbered("early"), ...numbered("late")]),
    };
  },

  async steps({ cluster }, id) {
    const ledger = join(cluster.dir, `${id}.ledger`);
    return {
      argument: ledger,
      request: /step-7/,
      check(returned) {
        expect(returned).toEqual(numbered("step"));
        expect(readFileSync(ledger, "utf8").trim().split("\n")).toEqual(numbered("step"));
      },
    };
  },
};

const bulkChange = /^(?!.*"dryRun":true).*"(filter|ids)"/s;

function park({ jobs }: Site, queue: string, ids: readonly string[]): Promise<unknown> {
  return jobs.enqueueMany(ids.map((id) => ({ task: "idle", id, queue, ...parked })));
}

async function failAll(site: Site, where: object, ids: readonly string[]): Promise<void> {
  const retry = { attempts: 1 };
  await site.jobs.enqueueMany(ids.map((id) => ({ task: "broken", id, ...where, retry })));
  await Promise.allSettled(ids.map((id) => site.jobs.job("broken", id).result()));
}

/** Returns the callers' ids, oldest first. */
async function idsOf({ admin }: Site, filter: string): Promise<string[]> {
  const { items } = await admin.jobs({ filter, sort: "created", limit: 100 }, { strong: true });
  return items.map(({ callerId }) => callerId ?? "");
}
