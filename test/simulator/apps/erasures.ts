// What a seed with erasures adds: an operator who erases tenants, and a ledger of whose jobs exist (A20). The operator's
// calls run the leader's rounds, so some rounds overlap, and some outlast an election.

import type { Entry, JobAdded } from "../../../src/core/entry.ts";
import { erasureKey, type Erasure } from "../../../src/core/tenancy/erasure.ts";
import { erasureRound } from "../../../src/master/controllers/erasure/rounds.ts";
import { propose } from "../../../src/master/deciding/loop/propose.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import type { SimApps } from "../world.ts";
import { SimCaller } from "./caller.ts";

interface Owned {
  readonly tenant: string;
  /** It is an undo, or descends from one. */
  readonly isOfUndo: boolean;
}

export class SimErasures {
  readonly counts = { erasures: 0, erasedJobs: 0, undosInErasures: 0, waivers: 0 };
  readonly #apps: SimApps;
  readonly #caller: SimCaller;
  readonly #pause: (ms: number) => Promise<void>;
  readonly #jobs = new Map<number, Owned>();
  /** By tenant, whether its undos are waived. */
  readonly #open = new Map<string, boolean>();
  readonly #driven = new Set<string>();
  #calls = 0;

  constructor(apps: SimApps) {
    const { timeline } = apps.world;
    this.#apps = apps;
    this.#pause = (ms) =>
      new Promise((resolve) => void timeline.after(ms, "the erasure continues", resolve));
    this.#caller = new SimCaller(apps, "operator", this.#pause);
  }

  act(): void {
    const { world, random, tenants } = this.#apps;
    const tenant = world.calm ? "" : random.pick(tenants);
    if (tenant !== "") this.#apps.watch(this.#begin(tenant, random.chance(0.3)));
  }

  async #begin(tenant: string, waivesUndos: boolean): Promise<void> {
    const call = String(++this.#calls);
    const request = { kind: "beginErasure", tenant, app: null, waivesUndos, call } as const;
    await this.#caller.call(({ context }) => propose(context.master, request)).catch(ifExpected);
  }

  async #drive(tenant: string): Promise<void> {
    const key = erasureKey({ tenant, app: null });
    this.#driven.add(tenant);
    while (this.#open.has(tenant)) {
      await this.#pause(300);
      const round = this.#caller.call(({ context }) => erasureRound(context.master, key));
      const obstacle = await round.catch(ifExpected);
      if (obstacle?.error) await this.#begin(tenant, true);
    }
    this.#driven.delete(tenant);
  }

  /** Call this before the checker of ids, which must know that a deletion was asked for. */
  before(entry: Entry): void {
    if (entry.kind !== "jobsDeleted") return;
    const { world, checker, undos } = this.#apps;
    const erased = entry.jobs.filter((job) => this.#open.has(this.#jobs.get(job)?.tenant ?? ""));
    for (const job of erased.filter((one) => !checker.ids.isDoomed(one)))
      world.check(!undos?.checker.isUnreversed(job), `A20: job ${job} is erased before its undo`);
    for (const job of erased) checker.ids.mayDelete(job);
    this.counts.erasedJobs += erased.length;
  }

  after(entry: Entry): void {
    if (entry.kind === "jobAdded") this.#added(entry);
    else if (entry.kind === "erasureSet") this.#set(entry.erasure);
  }

  #added({ job }: JobAdded): void {
    const { world, checker } = this.#apps;
    const { shadow, numbers } = world.checker;
    const { tenant, childOf, undoOf, retryOf } = shadow.jobs.get(job)?.spec ?? {};
    const source = this.#jobs.get(numbers.get(childOf?.job ?? undoOf?.job ?? retryOf ?? "") ?? 0);
    world.check(!source || source.tenant === tenant, `K19: job ${job} loses its tenant`);
    if (tenant === undefined) return;
    const isOfUndo = undoOf !== undefined || (childOf !== undefined && source?.isOfUndo === true);
    this.#jobs.set(job, { tenant, isOfUndo });
    if (!this.#open.has(tenant)) return;
    world.check(isOfUndo, `A20: job ${job} is created while its tenant is being erased`);
    if (this.#open.get(tenant)) checker.ids.mayDelete(job);
    this.counts.undosInErasures++;
  }

  #set({ tenant, waivesUndos, ended }: Erasure): void {
    const { world, checker } = this.#apps;
    const own = [...this.#jobs].flatMap(([job, one]) => (one.tenant === tenant ? job : []));
    if (!ended) {
      if (waivesUndos && !this.#open.get(tenant)) this.counts.waivers++;
      if (waivesUndos) for (const job of own) checker.ids.mayDelete(job);
      this.#open.set(tenant, waivesUndos);
      if (!this.#driven.has(tenant)) this.#apps.watch(this.#drive(tenant));
      return;
    }
    for (const job of own) {
      const isGone = checker.ids.deleted.has(job) && !world.checker.shadow.jobs.has(job);
      world.check(isGone, `A20: the erasure of ${tenant} ends, and leaves job ${job}`);
      this.#jobs.delete(job);
    }
    this.#open.delete(tenant);
    this.counts.erasures++;
  }

  unsettled(): string[] {
    return [...this.#open.keys()].map((tenant) => `tenant ${tenant} is being erased`);
  }
}

/** The cluster may be below the level, and an archive may have a gap. */
function ifExpected(error: unknown): undefined {
  if (error instanceof SkeinError && ["not_yet", "archive_gone"].includes(error.code)) return;
  throw error;
}
