// A borrower may itself wait and lend its permit, and each link of such a chain keeps its process and memory (F15). If
// all chains grew at the same time, they would exhaust the worker before any of them could finish. So the worker's last
// capacity, its headroom, is reserved for a single chain.

import { asleepSlotsMax } from "../../protocol/compute/process-limit.ts";
import { limits } from "../../protocol/limits.ts";
import { isAsleep } from "../flows/families.ts";
import type { AttemptName } from "../flows/flow.ts";
import { loanOf } from "../flows/loans.ts";
import { jobNumbered } from "../invariants.ts";
import { memoryOf } from "../memory/outgrown.ts";
import { awaitedParts } from "../settling/endless-waits.ts";
import { processesOn } from "../slot-limit.ts";
import type { Job, State, Worker } from "../state.ts";
import type { AttemptWaits, Lender } from "./attempt-waits.ts";

/** The number of loans between the attempt and the one that owns its permit. */
export function depthOf({ loans }: Worker, attempt: AttemptName): number {
  let depth = 0;
  for (let link = attempt; depth < limits.childDepthMax; depth++) {
    const loan = loans?.get(link.job);
    if (loan?.task !== link.task || loan.attempt !== link.attempt) break;
    link = loan.lender;
  }
  return depth;
}

/** Whether a loan to the job would take slots, processes or memory that are kept for one chain. */
export function needsHeadroom(worker: Worker, job: Job): boolean {
  const { slotsUsed, slotsMax, used, total, info } = worker;
  const { processesMax = Infinity } = info;
  if (slotsUsed >= slotsMax + limits.asleepMax / 2) return true;
  if (processesOn(worker) >= processesMax - asleepSlotsMax(processesMax)) return true;
  const memory = memoryOf(job);
  return memory > 0 && 4 * ((used.get("memory") ?? 0) + memory) > 5 * (total.get("memory") ?? 0);
}

/** An attempt may await thousands of jobs, so a search checks only the nearest. */
const searchStepsMax = 256;

/** The chain of each worker that may use headroom. It lives for one call of placement. */
export class LeadingChains {
  readonly #state: State;
  readonly #waits: AttemptWaits;
  readonly #chains = new Map<Worker, Set<Lender> | undefined>();

  constructor(state: State, waits: AttemptWaits) {
    this.#state = state;
    this.#waits = waits;
  }

  /** The chain of another worker counts too, or the chains of two workers could wait for each other's headroom. */
  mayUseHeadroom(waiter: Lender, worker: Worker): boolean {
    if (!this.#chainOf(worker)) return true;
    return [...this.#state.workers.values()].some((one) => this.#chainOf(one)?.has(waiter));
  }

  /** Call this after a loan on the worker. */
  forget(worker: Worker): void {
    this.#chains.delete(worker);
  }

  #chainOf(worker: Worker): Set<Lender> | undefined {
    if (!worker.loans || worker.hosted) return undefined;
    if (!this.#chains.has(worker)) {
      const deepest = this.#deepestOn(worker);
      this.#chains.set(worker, deepest && this.#follow(deepest));
    }
    return this.#chains.get(worker);
  }

  /**
   * The oldest of the deepest borrowers. A sleeping borrower is represented by its lender, which lends to that
   * borrower's children.
   */
  #deepestOn(worker: Worker): AttemptName | undefined {
    let deepest: AttemptName | undefined;
    let most = 0;
    for (const number of worker.loans?.keys() ?? []) {
      const job = jobNumbered(this.#state, number);
      const loan = loanOf(worker, job);
      if (!loan) continue;
      const borrower = { job: number, task: loan.task, attempt: loan.attempt };
      const depth = depthOf(worker, borrower);
      const sleeps = isAsleep(job, loan.task);
      if (depth <= most || (sleeps && !this.#waiterFor(loan.lender))) continue;
      [deepest, most] = [sleeps ? loan.lender : borrower, depth];
    }
    return deepest;
  }

  /** One path of waiting attempts, each of which awaits the next. It is empty while the first one is working. */
  #follow(first: AttemptName): Set<Lender> {
    const chain = new Set<Lender>();
    const budget = { steps: searchStepsMax };
    for (let link = this.#waiterFor(first); link && !chain.has(link);) {
      chain.add(link);
      link = this.#nextLink(link, budget);
    }
    return chain;
  }

  #nextLink({ awaited }: Lender, budget: { steps: number }): Lender | undefined {
    for (const number of awaited.keys()) {
      if (budget.steps-- <= 0) break;
      const job = this.#state.jobs.peek(number);
      if (!job || job.ended !== "") continue;
      for (const part of awaitedParts(this.#state, job)) {
        budget.steps--;
        const [next] = this.#waits.waitersIn(part.number);
        if (next) return next;
      }
    }
    return undefined;
  }

  #waiterFor({ job, task, attempt }: AttemptName): Lender | undefined {
    return this.#waits.waitersIn(job).find((one) => one.task === task && one.attempt === attempt);
  }
}
