// What the API says about tokens. No view contains a token or its hash, except the answer to a new master.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { tokenRoles } from "../model/cluster.ts";

/** Only an invitation can have the role "master". */
export const roleSchema = z.enum(tokenRoles);

export const tokenSchema = lazyObject(() => ({
  name: z.string(),
  /** For an invitation: the role that it grants. */
  role: roleSchema,
  invitation: z.boolean(),
  /** Present if any number of workers or gateways may use the token. */
  shared: z.boolean().optional(),
  /** Only for the role "app": its app, and patterns for the queues whose settings it may change. */
  app: z.string().optional(),
  queues: z.array(z.string()).optional(),
  /** The invitation's remaining uses. Null for a token, or if there is no limit. */
  usesLeft: z.int().nullable(),
  /** The machine that joined with this token. */
  on: z.string().nullable(),
  /** The name of whoever created the token or its invitation. */
  by: z.string(),
  created: z.string(),
  expires: z.string().nullable(),
  state: z.enum(["active", "used", "expired", "ended"]),
  ended: z.object({ by: z.string(), at: z.string() }).nullable(),
}));
export type TokenView = z.output<typeof tokenSchema>;

export const whoamiSchema = lazyObject(() => ({
  ...tokenSchema.pick({
    name: true,
    role: true,
    invitation: true,
    shared: true,
    on: true,
    expires: true,
  }).shape,
  ...tokenSchema.pick({ app: true, queues: true }).shape,
  /** Whether this is the cluster's own token. */
  own: z.boolean(),
  /** Only for a task token: the attempt that it belongs to, with the id of its job. */
  pass: z.object({ job: z.string(), task: z.int(), attempt: z.int() }).optional(),
  journalId: z.string(),
  /** The pin for new tokens, in hex. It is null if the cluster has no key. */
  pin: z.string().nullable(),
  /** The SHA-256 of the cluster's public key in base64, for `curl --pinnedpubkey sha256//…`. */
  fingerprint: z.string().nullable(),
  /** The masters' addresses. Those of the responding master come first. */
  masters: z.array(z.string()),
  /** The `--public-url` of the responding master. */
  publicUrl: z.string().optional(),
  /**
   * How to download /skein.tgz. With `needsFixedName`, the first https address may present the pinned key only to a
   * client that asks for master.skein.internal.
   */
  package: z.object({ needsFixedName: z.boolean() }),
}));
export type WhoamiView = z.output<typeof whoamiSchema>;

export const joinedSchema = lazyObject(() => ({
  role: roleSchema,
  name: z.string(),
  masters: z.array(z.string()),
  journalId: z.string(),
  /** Only for a master: the cluster's own token, its key and certificate as PEM, and its journal. */
  master: z
    .object({ token: z.string(), key: z.string(), certificate: z.string(), journalUrl: z.string() })
    .optional(),
}));
export type JoinedView = z.output<typeof joinedSchema>;

export const endedTokensSchema = lazyObject(() => ({
  name: z.string(),
  /** The tokens and invitations that were revoked. A repeated request lists the same ones. */
  ended: z.array(tokenSchema),
  /** This name's newest unfinished jobs, which keep running. `jobsTotal` counts all of them. */
  jobs: z.array(z.object({ id: z.string(), name: z.string() })),
  jobsTotal: z.int(),
  /** The services whose replicas run under this name. They keep running, but their task tokens are rejected. */
  services: z.array(z.string()).optional(),
  /** The schedules owned by this name. Their runs are skipped while it has no token. Absent if there are none. */
  schedules: z.array(z.string()).optional(),
  /** The tokens and invitations created by this name that are still valid. */
  made: z.array(tokenSchema),
}));
export type EndedTokensView = z.output<typeof endedTokensSchema>;
