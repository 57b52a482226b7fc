// Gives the steps of a seed limits on calls, and is their provider. It counts the calls in true time, and never reads the ledger (S19).

import { attemptOf, isTerminating, stateOf } from "../../../src/core/columns.ts";
import { undoneName } from "../../../src/protocol/apps/undos.ts";
import type { Limit, LimitUse } from "../../../src/options/limit-types.ts";
import { taskState } from "../../../src/protocol/model.ts";
import { defineLimit } from "../../../src/sdk/define-limit.ts";
import { exempt } from "../../exemptions.ts";
import { Random } from "../random.ts";
import type { SimApps } from "../world.ts";
import type { FlowOptions } from "./flow.ts";

/** The tasks have these two in their manifests (knobs.ts). Steps also use the rate. */
const mails = defineLimit({ name: "mails", rate: "4/1s" });
const customer = defineLimit({ name: "customer", concurrency: 1, per: "tenant" });
const tokens = defineLimit({ name: "tokens", rate: "20/2s" });
const host = defineLimit({ name: "host", concurrency: 1, per: "key" });
const rates = { mails: [4, 1_000], tokens: [20, 2_000] } as const;

export interface Use {
  readonly limit: Limit;
  readonly cost?: number;
  readonly key?: string;
}

interface Call {
  readonly bucket: string;
  readonly cost: number;
  readonly at: number;
  readonly attempt: FlowOptions;
  isOver: boolean;
}

export class SimLimits {
  readonly counts = { limitedCalls: 0, limitWaits: 0, limitPauses: 0, fullLimits: 0 };
  readonly #apps: SimApps;
  #calls: Call[] = [];
  /** A deploy changes this limit, and the provider allows the most that any worker has declared. */
  #poolMax = 0;

  constructor(apps: SimApps) {
    this.#apps = apps;
  }

  /** They follow from the job's input, apart from the size of the pool. */
  usesOf(attempt: FlowOptions, step: string): (Use & LimitUse)[] {
    const { input, given, code } = attempt;
    const own = this.ownUses(attempt)[0]?.limit;
    const random = new Random(`${input.flow ?? given.job.id} ${step}`);
    const concurrency = code.startsWith("v2") || code.startsWith("v4") ? 2 : 1;
    this.#poolMax = Math.max(this.#poolMax, concurrency);
    const all = [
      { limit: defineLimit({ name: "pool", concurrency }) },
      { limit: host, key: random.pick(["x", "y"]) },
      { limit: tokens, cost: random.pick([1, 5, 20]) },
      { limit: mails },
    ];
    return all.filter(({ limit }) => random.chance(0.4) && limit !== own);
  }

  /** The limits of the task itself. */
  ownUses({ given }: FlowOptions): Use[] {
    const task = undoneName(given.job.task) ?? given.job.task;
    return task === "order" ? [{ limit: customer }] : task === "mail" ? [{ limit: mails }] : [];
  }

  /** Returns a function that ends the call. */
  call(attempt: FlowOptions, uses: readonly Use[]): () => void {
    const { timeline, checker } = this.#apps.world;
    const tenant = checker.shadow.jobs.get(attempt.given.job.number)?.spec.tenant ?? "";
    this.#calls = this.#calls.filter((one) => this.#runs(one) || one.at > timeline.now - 2_000);
    if (exempt("lost holder", !this.#isCurrent(attempt))) return () => {};
    const calls = uses.map(({ limit, cost = 1, key = "" }) => {
      const bucket = `${limit.name} ${limit.per === "tenant" ? tenant : key}`;
      const call = { bucket, cost, at: timeline.now, attempt, isOver: false };
      this.#calls.push(call);
      this.#check(limit, call);
      return call;
    });
    this.counts.limitedCalls += calls.length;
    return () => calls.forEach((one) => (one.isOver = true));
  }

  #check({ name }: Limit, { bucket, at }: Call): void {
    const own = this.#calls.filter((one) => one.bucket === bucket);
    const [count, perMs] = name === "mails" || name === "tokens" ? rates[name] : [];
    const most = count ?? (name === "pool" ? this.#poolMax : 1);
    const counted = own.filter((one) => (perMs ? one.at > at - perMs : this.#runs(one)));
    const used = counted.reduce((sum, { cost }) => sum + cost, 0);
    const jobs = counted.map(({ attempt }) => attempt.given.job.number).join();
    this.#apps.world.check(used <= most, `S19: ${bucket} gets ${used} from the jobs ${jobs}`);
    if (used === most) this.counts.fullLimits++;
  }

  #runs({ isOver, attempt }: Call): boolean {
    return !isOver && attempt.isRunning() && !exempt("lost holder", !this.#isCurrent(attempt));
  }

  /** An attempt that still runs is over for the masters only if they have given up its worker. */
  #isCurrent({ given: { job, task, attempt } }: FlowOptions): boolean {
    const tasks = this.#apps.world.checker.shadow.jobs.get(job.number)?.tasks;
    if (!tasks || attemptOf(tasks, task) !== attempt) return false;
    return stateOf(tasks, task) === taskState.assigned || isTerminating(tasks, task);
  }
}
