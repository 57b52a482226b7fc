// Who may use a route or a socket (D7). Each of them names one of these lists, or a list of its own.

import type { May } from "../route.ts";

export const may = {
  view: ["viewer", "submitter", "operator", "admin", "pass"],
  submit: ["submitter", "operator", "admin", "pass"],
  /** A producer has only these calls, and only on named jobs. */
  produce: ["producer", "submitter", "operator", "admin", "pass"],
  /** Without passes: a replica that is broken into must not make itself last, or lock its person out. */
  signIn: ["viewer", "submitter", "operator", "admin"],
  deploy: ["submitter", "operator", "admin"],
  operate: ["operator", "admin"],
  administer: ["admin"],
  work: ["worker", "master"],
  beat: ["gateway", "master"],
  replicate: ["master"],
} as const satisfies Record<string, May>;
