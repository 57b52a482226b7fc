// The heartbeat that `skein autoscale` sends to the leader each second, and the leader's response. Each heartbeat has the
// complete state, so a lost or repeated one does no harm, and a new leader needs nothing from the old one.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { may } from "../access/may.ts";
import { labels, name } from "../fields.ts";
import { limits } from "../limits.ts";
import { amountOf, parseMemoryMiB } from "../units/sizes.ts";
import type { RouteSpecs } from "../route.ts";

/** A machine's name becomes a host name in most clouds. */
export const poolNamePattern = /^[A-Za-z0-9][\w.-]{0,47}$/;

const count = z.int().min(0).max(limits.poolMachinesMax);
/** src/autoscaler/machine-names.ts gives each number a name. The upper half is for inherited machines. */
const machine = z
  .int()
  .min(1)
  .max(2 * limits.poolMachinesMax);
const some = <T extends z.ZodType>(item: T) =>
  z.array(item).max(limits.poolMachinesMax).default([]);

const poolHeartbeatSchema = z
  .strictObject({
    /** Identifies one run of `skein autoscale`. `on` is its host. */
    command: name,
    on: name,
    /**
     * `serving`: a leader has granted it the pool's lease, which has not expired. `stopping`: this is its last heartbeat.
     */
    state: z.enum(["waiting", "serving", "stopping"]).default("waiting"),
    /** The tag in the names of its machines. It is absent until a leader has offered one. */
    tag: name.optional(),
    min: count,
    max: count,
    /** What one machine offers, in thousandths. Memory is unlimited unless it is given. */
    amounts: z
      .record(name, z.int().min(0))
      .refine((all) => Object.keys(all).length <= limits.labelsMax, "too many amounts"),
    labels: labels.default({}),
    /** The machines whose `add` script is running, and those that were added but have not joined yet. */
    adding: some(machine),
    asked: some(machine),
    /** Workers whose machines have been removed. The leader removes them, and revokes their tokens. */
    removed: some(z.strictObject({ machine, incarnation: z.string().max(128) })),
    /** The last failure, until it is resolved. */
    trouble: z
      .strictObject({ kind: z.enum(["add", "join", "remove"]), machine })
      .nullable()
      .default(null),
  })
  .refine(({ min, max }) => min <= max, "min must not exceed max");
export type PoolHeartbeat = z.output<typeof poolHeartbeatSchema>;

/** A `closed` worker is drained or cordoned. An `away` one may return, and an `ended` one is to be removed. */
export const memberStates = ["up", "closed", "away", "ended"] as const;
export type MemberState = (typeof memberStates)[number];

const servingSchema = lazyObject(() => ({
  kind: z.literal("serving"),
  /** How long after sending this heartbeat the command may run scripts. */
  leaseMs: z.int(),
  /** The cluster's tag, from feature level 12 on. The other fields refer to the tag of the heartbeat. */
  tag: z.string().optional(),
  /** How many machines should be up or starting. */
  wanted: z.int(),
  workers: z.array(z.object({ machine, incarnation: z.string(), state: z.enum(memberStates) })),
  /** Warnings about machines that differ from what the command has declared. */
  warnings: z.array(z.string()),
}));
export type PoolOrders = z.infer<typeof servingSchema>;

const poolAnswerSchema = z.discriminatedUnion("kind", [
  servingSchema,
  /** `on` is the host of the command that serves the pool, or null if a new leader does not know yet. */
  z.object({ kind: z.literal("waiting"), on: z.string().nullable() }),
]);
export type PoolAnswer = z.infer<typeof poolAnswerSchema>;

/** Reads a parameter as the command line reads the option of the same name. */
const readAs = <T>(expected: string, read: (text: string) => T) =>
  z.string().transform((text, context) => {
    try {
      return read(text);
    } catch {
      context.addIssue(`expected ${expected}`);
      return z.NEVER;
    }
  });
const positive = z.coerce.number().positive();
const pair = z.tuple([z.string().min(1), z.string()]);
const pairsIn = (text: string) =>
  Object.fromEntries(text.split(",").map((one) => pair.parse(one.split(/=(.*)/, 2))));

const demandQuery = z.strictObject({
  pool: name.default("default"),
  max: z.coerce.number().int().min(0).max(limits.poolMachinesMax).default(limits.poolMachinesMax),
  /** These four parameters describe the resources of one worker. They are used only while the pool has no worker. */
  cpus: readAs("cores, such as 2 or 500m", (text) =>
    positive.parse(amountOf("cpu", text)),
  ).optional(),
  memory: readAs("a size, such as 4GiB", parseMemoryMiB).optional(),
  amounts: readAs("a list such as gpu=1,license=2", (text) =>
    z.record(name, positive).parse(pairsIn(text)),
  ).optional(),
  labels: readAs("a list such as zone=a,disk=ssd", (text) =>
    labels.parse(pairsIn(text)),
  ).optional(),
});
export type DemandAsked = z.output<typeof demandQuery>;

const demandSchema = lazyObject(() => ({
  pool: z.string(),
  /** How many workers the pool's work needs. */
  workers: z.int(),
  /** How many take tasks now. */
  up: z.int(),
  /** The worker whose resources are assumed for all of the pool's workers, or null if the pool has none. */
  like: z.string().nullable(),
}));
export type DemandView = z.infer<typeof demandSchema>;

export const poolRoutes = {
  demand: {
    may: may.view,
    summary: "How many workers a pool needs, for a scaler such as KEDA",
    query: demandQuery,
    answer: demandSchema,
  },
  poolBeat: {
    may: may.operate,
    summary: "Report a pool's requested machines, and get its desired size",
    params: z.object({
      pool: z.string().regex(poolNamePattern, "letters, digits and _ . -, at most 48"),
    }),
    body: poolHeartbeatSchema,
    answer: poolAnswerSchema,
  },
} as const satisfies Partial<RouteSpecs>;
