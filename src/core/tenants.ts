// The tenants of one queue and priority take turns (S10). Each ready job has a ticket, and wait queues are ordered by
// ticket before age. A ticket stands for the job's first ready task, and its other tasks have the numbers after it.
//
// - Tickets exist from a tenant's first ready job until no job is ready. Meanwhile, jobs without a tenant count as one.
// - A tenant is known only while it has ready jobs. A job that waits in any other way gets its ticket later.
// - Tickets are part of the state. So they never depend on a class's `open` wait queue, which follows the leader's timers.

import type { JobNumber } from "../protocol/ids.ts";
import { limits } from "../protocol/limits.ts";
import { taskState } from "../protocol/model.ts";
import { present } from "./invariants.ts";
import { countTenant } from "./footprint.ts";
import { peekFront, setTickets, sortedNumbersIn } from "./wait-queue.ts";
import { favorsSmallTenants } from "./masters/old-rules.ts";
import { pairs, type Loose } from "./plain.ts";
import type { Job, Queue, State, TaskClass, Tenant, Tickets } from "./state.ts";

/** A tenant with about this many ready tasks is small. The fold depends on it, so it must never change. */
const smallTenantTasks = 32;

/**
 * Called before a job enters its wait queues with `ready` tasks. It gets a ticket after its tenant's last. A job that
 * `isBack` from a worker has had its turn, so it does not go behind its tenant's backlog.
 */
export function takeTicket(state: State, job: Job, ready: number, isBack: boolean): void {
  const { queue: name, priority, tenant } = job.spec;
  const queue = state.queues.get(name);
  if (!queue || (queue.tickets === null && tenant === undefined)) return;
  const known = queue.tickets?.get(priority);
  if (!known && tenant === undefined) return;
  const tickets = known ?? beginTickets(state, queue, priority);
  const own = join(state, tickets, job);
  const isSmall = own.jobs + ready <= smallTenantTasks && favorsSmallTenants(state);
  const served = beingServed(state, queue, tickets, job, isSmall);
  job.ticket = Math.max(1, isBack ? served : Math.max(own.last, served) + 1);
  own.last = Math.max(own.last, job.ticket + ready - 1);
  state.touched.jobs.add(job.number);
}

/**
 * The jobs that are ready get their tickets by age, so every wait queue stays sorted. There may be a million, and the leader
 * must keep its lease meanwhile, so none is unpacked.
 */
function beginTickets(state: State, queue: Queue, priority: number): Tickets {
  const tickets: Tickets = { serving: 0, tenants: new Map() };
  (queue.tickets ??= new Map()).set(priority, tickets);
  const classes = classesAt(state, queue, priority);
  const numbers = sortedNumbersIn(classes);
  if (numbers.length === 0) return tickets;
  // None of them has a tenant, or the tickets would have begun with it.
  const own = { last: 0, jobs: numbers.length };
  tickets.tenants.set("", own);
  countTenant(state, "", 1);
  const given = numbers.map((number) => {
    const job = state.jobs.ifUnpacked(number);
    const ticket = own.last + 1;
    own.last += job ? (job.tasks.counts[taskState.ready] ?? 0) : 1;
    if (job) {
      job.ticket = ticket;
      state.touched.jobs.add(number);
    }
    return ticket;
  });
  const ticketOf = (number: JobNumber) => given[indexIn(numbers, number)] ?? 0;
  state.jobs.giveTickets(numbers, ticketOf);
  for (const { open } of classes) setTickets(open, ticketOf);
  for (const waitQueue of [...state.keyWaitQueues.values()].flat()) {
    if (waitQueue.own.queue !== queue.name || waitQueue.own.priority !== priority) continue;
    setTickets(waitQueue, ticketOf);
    if (waitQueue.admitted) setTickets(waitQueue.admitted, ticketOf);
    waitQueue.shownTicket = ticketOf(waitQueue.shown);
  }
  const keys = new Set(classes.map(({ key }) => key));
  for (const { classKey, members } of state.waiters.lanes.values())
    if (keys.has(classKey)) setTickets(members, ticketOf);
  for (const waitQueue of state.batching.waitQueues.values()) {
    const spec = peekFront(waitQueue)?.kind.spec;
    if (spec?.queue === queue.name && spec.priority === priority) setTickets(waitQueue, ticketOf);
  }
  return tickets;
}

/** Returns -1 if the number is missing. */
function indexIn(sorted: Float64Array, number: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] ?? 0) < number) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === number ? low : -1;
}

function classesAt(state: State, queue: Queue, priority: number): TaskClass[] {
  return [...(state.classesOf.get(queue) ?? [])].filter((own) => own.priority === priority);
}

function join(state: State, { tenants }: Tickets, { spec: { tenant = "" } }: Job): Tenant {
  let own = tenants.get(tenant);
  if (!own) {
    tenants.set(tenant, (own = { last: 0, jobs: 0 }));
    countTenant(state, tenant, 1);
  }
  own.jobs++;
  return own;
}

/**
 * The ticket from which a new tenant starts. `serving` follows the fastest wait queue, and may be far ahead of the jobs
 * that wait for the same key or the same workers as this job. The new tenant must not end up behind all of those jobs.
 *
 * Other classes may wait for the same workers too, but only a small tenant starts from their tickets. If those classes
 * actually wait for other workers, the tenant overtakes its own class by as many tasks as they lag behind.
 */
function beingServed(
  state: State,
  queue: Queue,
  { serving }: Tickets,
  job: Job,
  isSmall: boolean,
): number {
  const { concurrency, priority } = job.spec;
  let least = Infinity;
  for (const waitQueue of (concurrency && state.keyWaitQueues.get(concurrency.key)) ?? []) {
    const first = peekFront(waitQueue);
    // A job with `batch` is in such a wait queue only while its batch is due, which follows the leader's timers.
    if (
      waitQueue.own.queue === queue.name &&
      waitQueue.own.priority === priority &&
      !first?.kind.spec.batch
    )
      least = Math.min(least, first?.ticket ?? Infinity);
  }
  if (least === Infinity) least = oldestTicket(state.classes.get(job.apartKey ?? job.classKey));
  if (least < Infinity && !isSmall) return Math.min(serving, least);
  for (const own of state.classesOf.get(queue) ?? []) {
    // A class that fits on no worker would keep its ticket forever.
    if (own.priority === priority && state.time - own.headSince < limits.reserveAfterMs)
      least = Math.min(least, oldestTicket(own));
  }
  return Math.min(serving, least);
}

/**
 * The ticket of the class's first job. A job with a key is ignored, because it may lag far behind only because of that
 * key.
 */
function oldestTicket(own: TaskClass | undefined): number {
  const job = own && peekFront(own);
  return job && (job.kind.spec.concurrency === null || job.kind.spec.batch) ? job.ticket : Infinity;
}

/** Called when more tasks of a job with a ticket become ready. */
export function extendTicket(state: State, job: Job, added: number): void {
  tenantOf(ticketsOf(state, job), job).last += added;
}

/**
 * Called when `count` tasks of a job with a ticket are assigned. Serving one high ticket does not advance `serving`
 * past all lower ones.
 */
export function noteServed(state: State, job: Job, count: number): void {
  const tickets = ticketsOf(state, job);
  tickets.serving = Math.max(
    tickets.serving,
    Math.min(tickets.serving + 1, job.ticket) + count - 1,
  );
}

/** Called after a job with a ticket has left its wait queues. */
export function dropTicket(state: State, job: Job): void {
  const tickets = ticketsOf(state, job);
  job.ticket = 0;
  if (--tenantOf(tickets, job).jobs > 0) return;
  tickets.tenants.delete(job.spec.tenant ?? "");
  countTenant(state, job.spec.tenant ?? "", -1);
  if (tickets.tenants.size > 0) return;
  const queue = present(state.queues.get(job.spec.queue), "queue");
  queue.tickets?.delete(job.spec.priority);
  if (queue.tickets?.size === 0) queue.tickets = null;
}

function ticketsOf({ queues }: State, { spec }: Job): Tickets {
  return present(queues.get(spec.queue)?.tickets?.get(spec.priority), "tickets of a queue");
}

function tenantOf({ tenants }: Tickets, { spec }: Job): Tenant {
  return present(tenants.get(spec.tenant ?? ""), "tenant of a ticket");
}

/** For the digest. A tenant's last ticket is left out, because it shows in the ticket of its next job. */
export function describeTickets({ tickets }: Queue): number[][] {
  if (tickets === null) return [];
  const all = [...tickets].map(([priority, one]) => [priority, one.serving, one.tenants.size]);
  return all.toSorted(([a = 0], [b = 0]) => a - b);
}

export function decodeTickets(stored: unknown): Queue["tickets"] {
  if (stored === undefined) return null;
  const all = new Map<number, Tickets>();
  for (const [priority, { serving, tenants }] of pairs<number, Loose>(stored)) {
    const copies = pairs<string, Tenant>(tenants).map(([name, own]) => [name, { ...own }] as const);
    all.set(priority, { serving: Number(serving), tenants: new Map(copies) });
  }
  return all;
}
