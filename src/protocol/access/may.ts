// Who may use a route or a socket (D7). Each of them names one of these lists, or a list of its own.

import type { Role } from "../model.ts";

/** A token's role, an invitation, or "master": the cluster's own token, which is also an admin. */
export type Party = Role | "invitation" | "master";

/** The list cannot be empty, and whoever is not in it is refused. The weakest role comes first. */
export type May = readonly [Party, ...Party[]];

export const may = {
  view: ["viewer", "submitter", "operator", "admin"],
  submit: ["submitter", "operator", "admin"],
  operate: ["operator", "admin"],
  administer: ["admin"],
  work: ["worker", "master"],
  replicate: ["master"],
} as const satisfies Record<string, May>;
