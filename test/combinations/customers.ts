// Generates customers. Each books one seat and keeps editing that booking, and each edit is an order: a job that has
// the customer's combination of features.

import type { NamedJobOptions } from "../../src/client/named/types.ts";
import type { Overlap } from "../../src/protocol/model.ts";
import type { Random } from "../simulator/random.ts";
import { earlySubmits, type Feature, type Part } from "./pairs.ts";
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
  readonly screening?: Screening;
  readonly posting?: Posting;
  readonly batch?: Batch;
  readonly race?: Race;
  readonly payout?: Payout;
  /** Whether the undos have the default policy. Otherwise they give up as early as their tasks. */
  readonly hasLastingUndos?: boolean;
  /** The build under test lacks `undoRetry`, `changes` and `keepFirst`, and behaves as those would ask. */
  readonly isOnOldBuild?: true;
  /** With "inputKeys", the concurrency key comes from this. Each order sends it as a number or as a string. */
  readonly account?: number | string;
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

/** The fraud check. Without "stepRetry", its attempts and delays are those of the job. */
export interface Screening {
  readonly attempts: number;
  /** The shortest wait after each failure. The last one repeats. */
  readonly delaysMs: readonly number[];
  /** Whether the order continues after the last failure. */
  readonly isOptional: boolean;
}

/** The announcement, which is a `once` step. */
export interface Posting {
  /** The order makes the call itself, or through a child. */
  readonly by: "order" | "invoke" | "run";
  readonly hasChildUndo: boolean;
  readonly when: "afterHold" | "afterPayment";
  /** Whether the task catches the step's error. */
  readonly isOptional: boolean;
  /** Whether version 2 has an ordinary step in its place. */
  readonly losesOption: boolean;
  /** Whether the undo asks `mayHaveRun`, instead of reading `begun`. */
  readonly asks?: boolean;
  /** Whether a slow step precedes it, so that a child can fail or be running before it has posted. */
  readonly uploads?: boolean;
  /** With "withdrawals", the step may have its own attempts. */
  readonly attempts?: number | undefined;
}

export interface Batch {
  readonly sellers: number;
  readonly concurrency: number;
  /** A `catch` is around each seller's fee, or around the entire batch. */
  readonly compensates: "nothing" | "each" | "all";
  /** Whether the `catch` ends with an error of its own, which does not mention the one that it has caught. */
  readonly throwsAnother?: boolean;
  /** Whether an outage of the fees may also fail the compensation. */
  readonly mayFailToCompensate?: boolean;
}

export interface Payout {
  readonly by: "invoke" | "run";
  /** Whether the order writes a cheque if the transfer does not succeed. */
  readonly hasFallback: boolean;
}

export interface Race extends Pick<Screening, "attempts" | "delaysMs"> {
  readonly by: "order" | "invoke";
  /** Whose `retry` has the attempts and the delays. */
  readonly policy: "step" | "task";
  readonly rival: "sleep" | "event";
  readonly rivalMs: number;
  readonly stopsWaiting: boolean;
}

export interface Order {
  readonly customer: Customer;
  /** It is the same in all retries. */
  readonly id: string;
  readonly placedAt: number;
}

export const account = 7;
const jobBackoffMs = 300;
const jobDelaysMs = [200, 1_100];

export function drawCustomer(name: string, random: Random, without: readonly string[]): Customer {
  const groups: Feature[][][] = [
    [[], ["steps"], ["steps", "events"], ["steps", "children"], ["steps", "events", "children"]],
    [[], ["undo"], ["undo"]],
    [[], ["unique"], ["reuseId"], ["unique", "reuseId"], ["schedule"]],
    [[], ["key"], ["orderedKey"]],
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
  const giving =
    hasGifts && !without.includes("submits")
      ? withGifts(drawing, random.fork("gifts"), without)
      : drawing;
  const withAll = withOptions(giving, random.fork("options"), without);
  const recovering = has(customer, "steps")
    ? withRecoveries(withAll, random.fork("recoveries"), without)
    : withAll;
  const whole = withOutcomes(recovering, random.fork("outcomes"), without);
  return without.includes("newOptions") ? { ...whole, isOnOldBuild: true } : whole;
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

function withOptions(customer: Customer, random: Random, without: readonly string[]): Customer {
  const hasSteps = has(customer, "steps");
  // Some customers keep to the other features, because each option makes more orders fail early.
  if (random.chance(0.3)) return customer;
  const chances: [Feature, number][] = [
    ["stepRetry", hasSteps ? 0.45 : 0],
    ["stepTimeout", hasSteps ? 0.45 : 0],
    ["once", hasSteps ? 0.7 : 0],
    ["backoffList", hasSteps ? 0.4 : 0],
    ["inputKeys", has(customer, "key", "orderedKey") ? 0.7 : 0.2],
    ["longestWait", has(customer, "unique") && !has(customer, "reuseId") ? 0.9 : 0],
  ];
  const chosen = chances.flatMap(([feature, chance]) =>
    random.chance(chance) && !without.includes(feature) ? feature : [],
  );
  const result = { ...customer, features: [...customer.features, ...chosen] };
  return {
    ...result,
    ...(has(result, "stepRetry", "stepTimeout", "backoffList") && {
      screening: drawScreening(result, random),
    }),
    ...(has(result, "once") && { posting: drawPosting(random) }),
    ...(has(result, "inputKeys") && { account }),
    ...(has(result, "longestWait") && { overlap: "follow" as const }),
  };
}

function drawScreening(customer: Customer, random: Random): Screening {
  const isOwn = has(customer, "stepRetry");
  const [list, first] = isOwn ? [[100, 1_400], 700] : [jobDelaysMs, jobBackoffMs];
  return {
    attempts: isOwn ? random.between(1, 4) : customer.attempts,
    delaysMs: has(customer, "backoffList") ? list : [first],
    isOptional: random.chance(0.5),
  };
}

function drawPosting(random: Random): Posting {
  return {
    by: random.pick(["order", "order", "invoke", "run"]),
    hasChildUndo: random.chance(0.6),
    when: random.pick(["afterHold", "afterHold", "afterPayment"]),
    isOptional: random.chance(0.5),
    losesOption: random.chance(0.25),
  };
}

/** Adds the features in which `once`, retries and recoveries meet. */
function withRecoveries(customer: Customer, random: Random, without: readonly string[]): Customer {
  const draws = (part: Part, chance: number) => random.chance(chance) && !without.includes(part);
  const { posting } = customer;
  const chances: [Feature, number][] = [
    // An order that was undone starts over, so it replays no error.
    ["limiter", has(customer, "undo") ? 0.2 : 0.55],
    ["race", 0.35],
    ["withdrawals", posting ? 0.5 : 0],
    ["addedOnce", posting && !posting.losesOption ? 0.5 : 0],
  ];
  const chosen = chances.flatMap(([feature, chance]) => (draws(feature, chance) ? feature : []));
  const result = { ...customer, features: [...customer.features, ...chosen] };
  const variants = {
    ...((draws("mayHaveRun", 0.5) || has(result, "addedOnce")) && { asks: true }),
    ...(draws("retryBoth", 0.7) && posting?.by !== "order" && { uploads: true }),
    ...(has(result, "withdrawals") && { attempts: random.chance(0.5) ? 2 : undefined }),
  };
  return {
    ...result,
    ...(posting && { posting: { ...posting, ...variants } }),
    ...(has(result, "limiter") && { batch: drawBatch(random) }),
    ...(has(result, "race") && { race: drawRace(result, random, draws("stopWaiting", 0.4)) }),
  };
}

/** Adds the failures that the code handles, and the policy of the undos. */
function withOutcomes(customer: Customer, random: Random, without: readonly string[]): Customer {
  const draws = (part: Part, chance: number) => random.chance(chance) && !without.includes(part);
  const batch = customer.batch && {
    ...customer.batch,
    ...(draws("brokenCompensations", 0.5) && { throwsAnother: true }),
    ...(draws("brokenCompensations", 0.5) && { mayFailToCompensate: true }),
  };
  const posting = customer.posting && { ...customer.posting, asks: true };
  const result = {
    ...customer,
    ...(batch && { batch }),
    ...(draws("lastingUndos", 0.5) && { hasLastingUndos: true, ...(posting && { posting }) }),
  };
  if (!has(customer, "steps") || !draws("payouts", 0.45)) return result;
  const payout = { by: random.pick(["invoke", "run"] as const), hasFallback: random.chance(0.7) };
  return { ...result, features: [...customer.features, "payouts"], payout };
}

function drawBatch(random: Random): Batch {
  return {
    sellers: random.between(3, 5),
    concurrency: random.between(1, 3),
    compensates: random.pick(["nothing", "nothing", "each", "all"]),
  };
}

function drawRace(customer: Customer, random: Random, stopsWaiting: boolean): Race {
  const policy = random.pick(["step", "step", "task"] as const);
  // An order has its own policy, and one with a key may have to wait for that when it wakes.
  const needsChild = policy === "task" || has(customer, "key");
  return {
    by: needsChild ? "invoke" : random.pick(["order", "order", "invoke"]),
    policy,
    attempts: random.between(2, 4),
    delaysMs: random.pick([[4_000], [9_000], [300, 9_000]]),
    rival: random.pick(["sleep", "event"]),
    rivalMs: random.pick([300, 1_000, 1_000, 5_500]),
    stopsWaiting,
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

/** Whether its tasks are defined as in a stored bundle, whose undos get `begun` but do not outlast an outage. */
export function readsBegun(customer: Customer): boolean {
  return has(customer, "once") && !customer.hasLastingUndos;
}

export function taskOf(customer: Customer): string {
  return has(customer, "undo") ? "order" : "finalOrder";
}

/** `givesKey` passes the concurrency key even if the task takes it from the input. */
export function optionsOf(customer: Customer, givesKey = false): NamedJobOptions {
  const { name, overlap } = customer;
  return {
    queue: name,
    retry: retryOf(customer),
    ...(has(customer, "unique") && { unique: name, overlap }),
    ...(has(customer, "reuseId") && { id: name, reuseId: true, ...keepFirstOf(customer) }),
    ...((givesKey || !has(customer, "inputKeys")) && concurrencyOf(customer, keyOf(customer))),
  };
}

export function keepFirstOf({ isOnOldBuild }: Customer) {
  return isOnOldBuild ? undefined : { keepFirst: true };
}

/** The policy of an order's undo, or with `attempts` of a child's. */
export function undoRetryOf(customer: Customer, attempts = customer.attempts) {
  if (customer.hasLastingUndos || customer.isOnOldBuild) return undefined;
  return { undoRetry: retryOf({ ...customer, attempts }) };
}

function retryOf(customer: Customer) {
  const backoff = has(customer, "backoffList") ? jobDelaysMs : jobBackoffMs;
  return { attempts: customer.attempts, backoff };
}

export function keyOf(customer: Customer): string {
  return has(customer, "inputKeys") ? `account:${account}` : customer.name;
}

export function concurrencyOf<Key>(customer: Customer, key: Key) {
  if (has(customer, "key")) return { concurrency: { key, limit: 1 } };
  return has(customer, "orderedKey") ? { concurrency: { key, hold: true } } : undefined;
}

/** Identifies an order by the labels of one of its jobs. */
export function orderOf(customer: Customer, labels: Readonly<Record<string, string>>): Order {
  const time = labels["placed"] ?? labels["scheduled"] ?? "";
  return { customer, id: `${customer.name}@${time.slice(14, -1)}`, placedAt: Date.parse(time) };
}
