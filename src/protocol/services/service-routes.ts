// The routes for services and gateways.

import { z } from "zod";
import { may } from "../access/may.ts";
import { labels, milliseconds, name } from "../fields.ts";
import { codeSchema, environmentSchema } from "../job-spec.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { heartbeatSchema, gatewaysSchema, tableSchema } from "./gateway-views.ts";
import { envNamePattern } from "./names.ts";
import { serviceChangedSchema, serviceDetailSchema } from "./service-views.ts";
import { serviceSchema, serviceWhySchema } from "./service-views.ts";

const servicePath = z.object({ service: z.string().max(128) });
const wait = z.coerce.number().int().min(0).max(300_000).optional();
const ownServices = "A submitter may change only its own services.";
const replicaCount = z.int().min(0).max(limits.replicasMax);
const envName = z.string().regex(envNamePattern, "letters, digits and _");
const thousandths = z
  .int()
  .min(0)
  .max(10 ** 12);

/** Omitted settings keep their current values. */
export const serviceChangeSchema = z.strictObject({
  // A change to any of these fields creates a new version.
  code: codeSchema.optional(),
  /**
   * The environment belongs to `code`, so new code that is sent without one has none. `required` has the `tool.` labels
   * of its installers.
   */
  environment: environmentSchema.extend({ required: labels.optional() }).optional(),
  /** A value of null removes the variable. The others stay. */
  env: z.record(envName, z.string().max(limits.serviceVariableCharsMax).nullable()).optional(),
  /** Each of the three is replaced as a whole. */
  needs: z
    .strictObject({
      amounts: z.record(name, thousandths).optional(),
      required: labels.optional(),
      preferred: labels.optional(),
    })
    .optional(),
  concurrency: z.int().min(1).max(1_000_000).optional(),
  timeoutMs: milliseconds.min(1).optional(),
  startMs: milliseconds.min(1).optional(),
  drainMs: milliseconds.optional(),
  /** An empty path removes the check. */
  health: z
    .string()
    .regex(/^(\/[!-~]{0,1023})?$/, "a path such as /healthz")
    .optional(),
  stopFirst: z.boolean().optional(),
  /** Creates a new version even if nothing has changed. */
  restart: z.boolean().optional(),

  // These fields do not create a version.
  replicas: z
    .strictObject({ min: replicaCount, max: replicaCount })
    .refine(({ min, max }) => min <= max, "min must not exceed max")
    .optional(),
  /** "HOST/PATH", "HOST" or "/PATH". Replaces the entire list. */
  routes: z.array(z.string().max(512)).max(limits.routesMax).optional(),
  /** Rolls back to a retained version. It cannot be combined with the fields that create a new version. */
  version: z.int().min(1).optional(),
});
export type ServiceChangeInput = z.input<typeof serviceChangeSchema>;

export const serviceRoutes = {
  services: {
    may: may.view,
    summary: "All services, sorted by name; on the leader, ?wait=MS waits for the first service",
    query: z.object({ wait }),
    answer: z.object({ items: z.array(serviceSchema) }),
  },
  service: {
    may: may.view,
    summary: "One service with its versions and replicas",
    params: servicePath,
    answer: serviceDetailSchema,
  },
  serviceWhy: {
    may: may.view,
    summary: "Explain what a service is doing or waiting for",
    params: servicePath,
    answer: serviceWhySchema,
  },
  setService: {
    may: may.deploy,
    only: ownServices,
    summary:
      "Create, deploy, scale or roll back a service; ?wait=MS waits up to that long for completion, and &for=N waits for version N without changing anything",
    params: servicePath,
    query: z.strictObject({ wait, for: z.coerce.number().int().min(1).optional() }),
    body: serviceChangeSchema,
    answer: serviceChangedSchema,
  },
  removeService: {
    may: may.deploy,
    only: ownServices,
    summary: "Remove a service; ?wait=MS waits up to that long for its replicas to stop",
    params: servicePath,
    query: z.strictObject({ wait }),
    answer: z.object({ name: z.string(), done: z.boolean() }),
  },
  gateways: {
    may: may.submit,
    summary: "The gateway addresses and the key for calls; ?wait=MS waits for the first gateway",
    query: z.strictObject({ wait }),
    answer: gatewaysSchema,
  },
  gatewayBeat: {
    may: may.heartbeat,
    only: "A gateway token is valid only for the gateway that it was issued to.",
    summary: "Report a gateway's status; ?wait=MS waits up to that long for a newer table",
    params: z.object({ gateway: name }),
    query: z.strictObject({ wait }),
    body: heartbeatSchema,
    /** Null if the gateway has the newest table. */
    answer: z.object({ table: tableSchema.nullable() }),
  },
} as const satisfies Partial<RouteSpecs>;
