// Generates customers. Each books one seat and keeps editing that booking, and each edit is an order: a job that has
// the customer's combination of features.

import type { NamedJobOptions } from "../../src/client/named/types.ts";
import type { Overlap } from "../../src/protocol/model.ts";
import type { Random } from "../simulator/random.ts";
import { earlySubmits, type Feature } from "./pairs.ts";
import { drawingOf, drawingNames, type DrawingName } from "./schemas.ts";

/** This is also the input of the customer's jobs. */
export interface Customer {
  /** It also names the customer's queue, id, key and schedule. */
  readonly name: string;
  readonly features: readonly Feature[];
  readonly overlap: Overlap;
  readonly attempts: number;
  readonly sleepMs: number;
  readonly gifts?: Gifts;
  readonly drawing?: DrawingName;
  /** The schema of `drawing` replaces this. */
  readonly drawn?: unknown;
}

export interface Gifts {
  readonly rounds: readonly Round[];
  readonly areParallel: boolean;
  /** Whether a step records the outcomes before the sleep. */
  readonly areNoted: boolean;
}

/** One call of `ctx.skein`. Outside a step, the order waits for a "submit" only just before it ships. */
export interface Round {
  readonly name: string;
  readonly way: "run" | "submit" | "map";
  readonly friends: readonly string[];
  readonly when: "beforeSteps" | "beforeSleep" | "afterSleep";
  readonly isInStep: boolean;
  readonly isTolerant: boolean;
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
  const customer: Customer = {
    name,
    features: groups.flatMap((group) => random.pick(group)).filter((one) => !without.includes(one)),
    overlap: random.pick(["follow", "replace", "replace", "skip"]),
    attempts: random.between(1, 3),
    // The longest one suspends the job.
    sleepMs: random.pick([0, 0, 300, 5_500]),
  };
  const hasDrawing = has(customer, "steps") && random.fork("drawnInput").chance(0.4);
  const hasGifts = random.fork("submits").chance(0.55);
  const drawing =
    hasDrawing && !without.includes("drawnInput")
      ? withDrawing(customer, random.fork("drawing"))
      : customer;
  return hasGifts && !without.includes("submits")
    ? withGifts(drawing, random.fork("gifts"), without)
    : drawing;
}

function withDrawing(customer: Customer, random: Random): Customer {
  const drawing = random.pick(drawingNames);
  const { given } = drawingOf(drawing);
  const features = [...customer.features, "drawnInput"] as const;
  return { ...customer, features, drawing, ...(given !== undefined && { drawn: given }) };
}

function withGifts(customer: Customer, random: Random, without: readonly string[]): Customer {
  const hasSteps = has(customer, "steps");
  const variants: Feature[] = ["equalSubmits", "toleratedFailures", "changedOptions", "childUndo"];
  if (hasSteps) variants.push("submitsInSteps");
  const chosen = variants.filter((one) => random.chance(0.5) && !without.includes(one));
  const areEqual = chosen.includes("equalSubmits");
  const length = random.between(areEqual ? 2 : 1, 3);
  // At least one round has the variant.
  const someRounds = (variant: Feature) => {
    const certain = random.between(0, length - 1);
    return (i: number) => chosen.includes(variant) && (i === certain || random.chance(0.5));
  };
  const [isInStep, isTolerant] = [someRounds("submitsInSteps"), someRounds("toleratedFailures")];
  const drawFriends = () => random.pick([["bob"], ["eve"], ["bob", "eve", "kim"], ["eve", "bob"]]);
  const common = drawFriends();
  const rounds = Array.from({ length }, (_, i): Round => {
    const friends = areEqual ? common : drawFriends().map((friend) => `${friend}${i}`);
    return {
      name: `gifts:${i}`,
      way: friends.length > 1 ? "map" : random.pick(["run", "run", "submit"]),
      friends,
      when: random.pick(["beforeSleep", "beforeSleep", "afterSleep"]),
      isInStep: isInStep(i),
      isTolerant: isTolerant(i),
    };
  });
  const mayBeEarly = has(customer, "drawnInput") && !without.includes(earlySubmits);
  const [first] = rounds;
  // Only the submit can then record what the schema has drawn.
  if (mayBeEarly && first && !first.isInStep && random.fork(earlySubmits).chance(0.6))
    rounds[0] = { ...first, when: "beforeSteps" };
  return {
    ...customer,
    features: [...customer.features, "submits", ...chosen],
    sleepMs: random.pick([customer.sleepMs, 5_500]),
    gifts: { rounds, areParallel: random.chance(0.3), areNoted: hasSteps && random.chance(0.5) },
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
