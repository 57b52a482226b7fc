// The routes that create, list and revoke tokens. The holder of a token generates its secret, and sends only the hash.

import { z } from "zod";
import { appLabel, hash, milliseconds, name } from "../fields.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { queuePatternShape } from "./app-scope.ts";
import { may } from "./may.ts";
import { endedTokensSchema, joinedSchema, roleSchema } from "./token-views.ts";
import { tokenSchema, whoamiSchema } from "./token-views.ts";

const queuePattern = z
  .string()
  .regex(queuePatternShape, "a queue name, in which * matches any characters");

export const tokenRoutes = {
  whoami: {
    may: [...may.viewOwn, "worker", "gateway", "producer", "invitation"],
    summary: "The name and role of the request's token",
    answer: whoamiSchema,
  },
  join: {
    may: ["invitation"],
    summary: "Use an invitation to register a token by its hash; idempotent",
    body: z.strictObject({
      /** The SHA-256 of the new token's secret. */
      hash,
      /** The id of a worker or master. An invitation that has a name overrides it. */
      name: name.optional(),
      /** The host name of the machine that joins. */
      on: z.string().regex(/^\P{C}{1,255}$/u, "a host name of at most 255 characters"),
    }),
    answer: joinedSchema,
  },
  leave: {
    may: [...may.signIn, "worker"],
    only: "The cluster's own token cannot be revoked.",
    summary: "Revoke the request's token, but not other tokens with the same name",
    body: z.strictObject({}).default({}),
    answer: z.object({ name: z.string(), done: z.literal(true) }),
  },
  tokens: {
    may: may.administer,
    summary: "Valid tokens and invitations, oldest first; all=1 includes revoked and expired ones",
    query: z.strictObject({ all: z.enum(["0", "1"]).default("0") }),
    answer: z.object({ items: z.array(tokenSchema) }),
  },
  makeToken: {
    may: may.operate,
    only: "An operator may only invite workers. A browser session cannot create tokens.",
    status: 201,
    summary: "Register a token or an invitation by its hash; idempotent",
    body: z.strictObject({
      /** The SHA-256 of the new token's secret. */
      hash,
      /** Only an invitation may have no name. Then each machine that joins chooses its own. */
      name: name.optional(),
      role: roleSchema,
      invitation: z.boolean().default(false),
      /** Any number of workers or gateways may use it, under any id that has no token of its own. */
      shared: z.boolean().optional(),
      /** Only for the role "app": the app that it is limited to. Defaults to `name`. */
      app: appLabel.optional(),
      /** Only for the role "app": the queues whose settings it may change. Defaults to none. */
      queues: z.array(queuePattern).max(limits.tokenQueuesMax).optional(),
      /** By default an invitation for workers without a name has no limit, and any other has one use. */
      uses: z.int().min(1).max(1_000_000).optional(),
      /** By default an invitation lasts one hour, and a token lasts until it is revoked. */
      forMs: milliseconds.min(1).optional(),
    }),
    answer: tokenSchema,
  },
  endTokens: {
    may: may.signIn,
    only: "Only an admin may revoke tokens issued to another name.",
    summary:
      "Revoke all tokens issued to a name, and list its remaining jobs and the tokens that it created",
    params: z.object({ name }),
    answer: endedTokensSchema,
  },
} as const satisfies Partial<RouteSpecs>;
