// Generates customers. Each books one seat and keeps editing that booking, and each edit is an order: a job that has
// the customer's combination of features.

import type { NamedJobOptions } from "../../src/client/named/types.ts";
import type { Overlap } from "../../src/protocol/model.ts";
import type { Random } from "../simulator/random.ts";
import type { Feature } from "./pairs.ts";

/** This is also the input of the customer's jobs. */
export interface Customer {
  /** It also names the customer's queue, id, key and schedule. */
  readonly name: string;
  readonly features: readonly Feature[];
  readonly overlap: Overlap;
  readonly attempts: number;
  readonly sleepMs: number;
}

export interface Order {
  readonly customer: Customer;
  /** It is the same in all retries. */
  readonly id: string;
  readonly placedAt: number;
}

export function drawCustomer(name: string, random: Random, without: readonly string[]): Customer {
  const groups: Feature[][][] = [
    [[], ["steps"], ["steps", "events"], ["steps", "children"], ["steps", "events", "children"]],
    [[], ["undo"], ["undo"]],
    [[], ["unique"], ["reuseId"], ["unique", "reuseId"], ["schedule"]],
    [[], ["key"], ["heldKey"]],
  ];
  return {
    name,
    features: groups.flatMap((group) => random.pick(group)).filter((one) => !without.includes(one)),
    overlap: random.pick(["follow", "replace", "replace", "skip"]),
    attempts: random.between(1, 3),
    // The longest one suspends the job.
    sleepMs: random.pick([0, 0, 300, 5_500]),
  };
}

/** Whether the customer's jobs have any of these features. */
export function has({ features }: Customer, ...wanted: Feature[]): boolean {
  return wanted.some((feature) => features.includes(feature));
}

/** Whether a new order supersedes the earlier ones. */
export function supersedes(customer: Customer): boolean {
  return has(customer, "unique", "reuseId", "schedule");
}

export function taskOf(customer: Customer): string {
  return has(customer, "undo") ? "order" : "finalOrder";
}

export function optionsOf(customer: Customer): NamedJobOptions {
  const { name, overlap, attempts } = customer;
  return {
    queue: name,
    retry: { attempts, backoff: "300ms" },
    ...(has(customer, "unique") && { unique: name, overlap }),
    ...(has(customer, "reuseId") && { id: name, reuseId: true }),
    ...(has(customer, "key") && { concurrency: { key: name, limit: 1 } }),
    ...(has(customer, "heldKey") && { concurrency: { key: name, hold: true } }),
  };
}

/** Identifies an order by the labels of one of its jobs. */
export function orderOf(customer: Customer, labels: Readonly<Record<string, string>>): Order {
  const time = labels["placed"] ?? labels["scheduled"] ?? "";
  return { customer, id: `${customer.name}@${time.slice(14, -1)}`, placedAt: Date.parse(time) };
}
